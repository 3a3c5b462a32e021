//! `quorate run`: campaigns of unchanged programs.

use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use quorate_run::{Cluster, Plan};
use quorate_sim::engine::campaign::{self as engine, Subject as _, repro};
use quorate_sim::engine::{WorldTime, files};
use serde_json::json;

use crate::campaign::{self, CampaignArgs, Subject};
use crate::error::Error;
use crate::exit::Exit;
use crate::output::Output;
use crate::program;
use crate::replay::{ReplayArgs, repro_file};

const EXAMPLES: &str = "\
A cluster file says how nodes and clients start (docs/testing/any-program.md has all fields):

  [nodes]
  count = 3
  command = \"python3 server.py --id {id} --listen {address}:7000 --peers {addresses} --data {data}\"

  [clients]
  model = \"register\"
  command = \"python3 client.py {addresses}\"

Examples:
  quorate run cluster.toml                  100 seeds
  quorate run cluster.toml --for 1h         as many as fit
  quorate run cluster.toml --seed 42        one seed
  quorate replay out/cluster-42 --until 2s  a failure's files and core dumps at that time";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, mut_arg("seeds", |seeds| seeds
    .help("How many seeds of each cluster to run [default: 100; with --for, no limit]")
    .long_help(None)))]
pub(crate) struct RunArgs {
    /// Cluster files
    #[arg(id = "scenarios", value_name = "CLUSTER", required_unless_present_any = ["resume", "merge"])]
    clusters: Vec<String>,
    /// Give a placeholder of the table 'vary' this value in all runs; give it again with --resume
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_setting, conflicts_with = "merge")]
    set: Vec<(String, String)>,
    #[command(flatten)]
    campaign: CampaignArgs,
}

fn parse_setting(text: &str) -> Result<(String, String), &'static str> {
    let (name, value) = text.split_once('=').ok_or("write NAME=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}

impl Subject for Cluster {
    const DEFAULT_SEEDS: u64 = 100;

    fn find(name: &str) -> Result<Cluster, Error> {
        let path = Path::new(name);
        let text = files::read(path).map_err(|error| Error::unreadable(path, &error))?;
        let cluster = Cluster::from_text(path, &text)?;
        quorate_run::check_machine().map_err(|reason| Error::of_sentence(&reason))?;
        Ok(cluster)
    }

    fn writing_to(self, out: &Path) -> Cluster {
        self.without_listing(out)
    }
}

pub(crate) fn run(args: &RunArgs, output: &Output) -> Result<Exit, Error> {
    let clusters = args.clusters.iter().map(|file| Cluster::find(file));
    let mut clusters = clusters.collect::<Result<Vec<_>, _>>()?;
    for (name, value) in &args.set {
        // `--resume` names no cluster files.
        if !clusters.is_empty() && !clusters.iter_mut().any(|cluster| cluster.set(name, value)) {
            return Err(Error::with_remedy(
                format!("there is no placeholder '{name}' to set in {}", args.clusters.join(", ")),
                "name one of the table [vary]",
            ));
        }
    }
    let find = |file: &str| {
        let mut cluster = Cluster::find(file)?;
        for (name, value) in &args.set {
            cluster.set(name, value);
        }
        Ok(cluster)
    };
    campaign::run(args.clusters.clone(), &find, &args.campaign, output)
}

/// Whether a file is a cluster file rather than a scenario.
pub(crate) fn is_cluster_file(name: &str) -> bool {
    files::read(Path::new(name)).is_ok_and(|text| Cluster::is_meant_by(&text))
}

/// Stops a run at `time`, and writes each node's files and core dumps.
pub(crate) fn replay_until(
    args: &ReplayArgs,
    time: Duration,
    output: &Output,
) -> Result<Exit, Error> {
    let plan = match args.seed {
        Some(seed) => Cluster::find(&args.what)?.schedule(seed),
        None => repro::read::<Plan>(&repro_file(&args.what))?.0,
    };
    let folder = args.out.clone().unwrap_or_else(|| PathBuf::from("out/stopped"));
    if folder.join("n0").exists() {
        let what = format!("{} has the nodes of another run", folder.display());
        return Err(Error::with_remedy(what, "remove it, or name another folder with --out"));
    }
    let time = WorldTime::from_nanos(u64::try_from(time.as_nanos()).unwrap_or(u64::MAX));
    let (outcome, cores) =
        plan.run_until(time, &folder).map_err(|reason| Error::of_sentence(&reason))?;
    engine::write(&folder, &plan, &outcome, &program::current())
        .map_err(|error| Error::unwritable(&folder, &error))?;
    let stopped = WorldTime::ZERO + outcome.lived;
    if output.is_json() {
        let cores: Vec<_> = cores
            .iter()
            .map(|(program, core)| json!({ "program": program, "core": core }))
            .collect();
        output.json(&json!({ "virtual_ns": stopped, "folder": folder, "cores": cores }));
        return Ok(Exit::Well);
    }
    let how = if stopped < time { "the run has ended" } else { "stopped" };
    output.data(format_args!(
        "{how} at {stopped}; each node's files are in {}",
        folder.join("NAME/data").display()
    ));
    for (program, core) in cores {
        output.data(format_args!("  gdb {} {}", quoted(&program), quoted(&core)));
    }
    Ok(Exit::Well)
}

/// Quotes a path for a shell, if necessary.
fn quoted(path: &Path) -> String {
    let text = path.display().to_string();
    let is_plain = text.chars().all(|it| it.is_alphanumeric() || "/._-+".contains(it));
    if is_plain { text } else { format!("'{}'", text.replace('\'', r"'\''")) }
}
