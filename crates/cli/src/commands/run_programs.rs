//! `quorate run`: campaigns of unchanged programs.

use std::cell::RefCell;
use std::path::{Path, PathBuf};

use clap::Args;
use quorate_cli_core::campaign::{self, CampaignArgs, ClusterDetail};
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::output::Output;
use quorate_engine::campaign::Report;
use quorate_history::Error;
use quorate_history::user_text::{shell_path, shell_word};
use quorate_run::Cluster;
use quorate_run::test_command::NODE_WAS_A_TEST;

use super::cluster_args::{ClusterArgs, cluster_names};
use super::known_failures::KnownFailureArgs;

const DEFAULT_SEEDS: u64 = 100;

const SEED_HELP: &str = "Run each cluster once, with this seed (decimal or 0x…). To repeat a \
    failure, use 'quorate replay' instead: most runs of a campaign branch off earlier runs";

const EXAMPLES: &str = "\
A cluster file says how nodes and clients start. In quorate's source repository,
docs/tutorials/missing-fsync.md has a whole example, and docs/reference/cluster-file.md all fields.

  [nodes]
  count = 3
  command = \"python3 server.py --id {id} --listen {address}:7000 --peers {addresses} --data {data}\"

  [clients]
  model = \"register\"
  command = \"python3 client.py {addresses}\"

A Compose file runs as it is. Its key x-quorate takes the same fields; see
docs/reference/x-quorate.md.

Examples:
  quorate run compose.yaml                  an application in its images
  quorate run cluster.toml                  100 runs
  quorate run cluster.toml --for 1h         as many as fit
  quorate run cluster.toml --seed 42        one seed
  quorate replay out/cluster-42 --until 2s  a failure's files and core dumps at that time";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, mut_arg("seeds", |seeds| seeds
    .help("The number of runs for each cluster [default: 100; with --for, no limit]")
    .long_help(None)),
    mut_arg("seed", |seed| seed.help(SEED_HELP)))]
pub(crate) struct RunArgs {
    /// Cluster files, Compose files, or a folder with a compose.yaml. Several Compose files are merged
    #[arg(id = "scenarios", value_name = "CLUSTER", required_unless_present_any = ["resume", "merge", "file"])]
    clusters: Vec<String>,
    /// A Compose file, as with 'docker compose -f'
    #[arg(short, long, value_name = "FILE", conflicts_with_all = ["resume", "merge"])]
    file: Vec<String>,
    #[command(flatten)]
    reading: ClusterArgs,
    /// Set a placeholder from the 'vary' table to this value in all runs; repeat it with --resume
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_setting, conflicts_with = "merge")]
    set: Vec<(String, String)>,
    /// Start the search from the corpus of the campaign in DIR, such as another shard; may be
    /// given several times
    #[arg(long, value_name = "DIR", conflicts_with_all = ["merge", "seed"])]
    pool: Vec<PathBuf>,
    /// Write the project's line and function coverage to this file, in LCOV format
    #[arg(long, value_name = "FILE", conflicts_with = "shared")]
    lcov: Option<PathBuf>,
    #[command(flatten)]
    known_failures: KnownFailureArgs,
    #[command(flatten)]
    campaign: CampaignArgs,
}

fn parse_setting(text: &str) -> Result<(String, String), &'static str> {
    let (name, value) = text.split_once('=').ok_or("write NAME=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}

/// Whether quorate adds this coverage point itself, as it does for each script of a test template.
fn is_built_in(mark: &str) -> bool {
    mark == NODE_WAS_A_TEST || mark.strip_suffix(" succeeds").is_some_and(|it| it.contains('/'))
}

pub(crate) fn run(args: &RunArgs, output: &Output) -> Result<Exit, Error> {
    let names = cluster_names(args.clusters.iter().chain(&args.file).cloned());
    let read = |name: &str| args.reading.read(name.as_ref(), &|line| output.message(line));
    let clusters = names.iter().map(|name| read(name)).collect::<Result<Vec<_>, _>>()?;
    clusters.iter().flat_map(Cluster::warnings).for_each(|warning| output.warning(warning));
    for (name, value) in &args.set {
        // `--resume` names no cluster files.
        if !clusters.is_empty() && !clusters.iter().any(|cluster| cluster.clone().set(name, value))
        {
            return Err(Error::with_remedy(
                format!("there is no placeholder '{name}' to set in {}", names.join(", ")),
                "name one of the table [vary]",
            ));
        }
    }
    let scopes = RefCell::new(Vec::new());
    let find = |file: &str, out: &Path| {
        // Reading a file again would build its images again.
        let known = names.iter().position(|name| name == file);
        let mut cluster = known.map_or_else(|| read(file), |it| Ok(clusters[it].clone()))?;
        scopes.borrow_mut().extend(cluster.scope().map(str::to_owned));
        for (name, value) in &args.set {
            cluster.set(name, value);
        }
        args.known_failures.apply(&mut cluster, &args.campaign)?;
        if let Some(file) = &args.lcov {
            cluster = cluster.without_listing_file(file);
        }
        Ok(cluster.without_listing(out))
    };
    let words = args.set.iter().map(|(name, value)| shell_word(format!("{name}={value}")));
    let mut repeated = words
        .fold(args.reading.repeated() + &args.known_failures.repeated(), |text, word| {
            text + " --set " + &word
        });
    // `quorate replay` takes none of the options that change a run.
    let can_replay = names.len() == 1 && repeated.is_empty() && args.pool.is_empty();
    let replay_name = can_replay.then(|| names[0].as_str());
    let cluster = Some(ClusterDetail { replay_name, is_built_in });
    repeated.extend(args.lcov.iter().map(|it| format!(" --lcov {}", shell_path(it))));
    let lcov_file = args.lcov.as_deref();
    let RunArgs { campaign, pool, .. } = args;
    let show = &|report: &Report| {
        scopes.borrow().iter().for_each(|scope| output.message(scope));
        if report.total().reached.contains_key(NODE_WAS_A_TEST) {
            output.warning(
                "the node's command ends without serving, so it met no faults, and only its exit code \
                 was judged; a test gets a better search from: quorate test -- COMMAND",
            );
        }
        Ok(())
    };
    let extras = campaign::Extras {
        repeated: &repeated,
        show,
        pool,
        lcov_file,
        cluster,
        ..Default::default()
    };
    campaign::run(names.clone(), DEFAULT_SEEDS, &find, campaign, extras, output)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_success_of_a_script_is_no_coverage_point_of_the_user() {
        assert!(is_built_in("tests/eventually_kept.py succeeds"));
        assert!(!is_built_in("a retry succeeds"));
    }
}
