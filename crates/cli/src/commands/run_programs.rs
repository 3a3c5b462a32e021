//! `quorate run`: campaigns of unchanged programs.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::Path;

use clap::Args;
use quorate_base::Error;
use quorate_base::advice::Setting;
use quorate_base::user_text::shell_path;
use quorate_cli_core::campaign::{
    self, CampaignArgs, CampaignFindings, ClusterDetail, SummaryList,
};
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::help::heading;
use quorate_cli_core::output::Output;
use quorate_cli_core::progress::Progress;
use quorate_engine::campaign::subject::Subject as _;
use quorate_engine::campaign::{Record, Report};
use quorate_run_core::{Cluster, ClusterFindings, LiveStatus, assurance_of};
use quorate_run_test::Today;

use super::caller_args::{announce_real_day, chosen_day};
use super::cluster_args::{ClusterArgs, ImageArgs, cluster_names};
use super::coverage_args::CoverageArgs;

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
  quorate run . --workload 'pytest e2e'     the same, under its end-to-end tests
  quorate run cluster.toml                  100 runs
  quorate run cluster.toml --for 1h         as many as fit
  quorate run cluster.toml --seed 42        one seed
  quorate replay out/cluster-42 --until 2s  a failure's files and core dumps at that time";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, mut_arg("seeds", |seeds| seeds
    .help("The number of runs for each cluster [default: 100; with --for, no limit]")
    .long_help(None)),
    mut_arg("seed", |seed| seed.help(SEED_HELP)),
    mut_arg("merge", |merge| merge
        .conflicts_with_all(["images", "profile", "env_file", "workload", "upgrade_to", "rollback", "set", "today", "names"])))]
pub(crate) struct RunArgs {
    /// Cluster files, Compose files, or a folder with a compose.yaml. Several Compose files are merged
    #[arg(id = "scenarios", value_name = "CLUSTER", required_unless_present_any = ["resume", "merge", "file"])]
    clusters: Vec<String>,
    /// A Compose file, as with 'docker compose -f'
    #[arg(short, long, value_name = "FILE", conflicts_with_all = ["resume", "merge"])]
    #[arg(help_heading = heading::PROGRAMS)]
    file: Vec<String>,
    #[command(flatten)]
    images: ImageArgs,
    #[command(flatten)]
    cluster: ClusterArgs,
    #[command(flatten)]
    campaign: CampaignArgs,
    #[command(flatten)]
    coverage: CoverageArgs,
}

pub(crate) fn run(args: &RunArgs, output: &Output) -> Result<Exit, Error> {
    // A single run of a cluster can take minutes.
    Progress::add_detail(|| LiveStatus::of_oldest_run().map(|status| status.to_string()));
    args.campaign.recording_errors("run", output, || run_campaign(args, output))
}

fn run_campaign(args: &RunArgs, output: &Output) -> Result<Exit, Error> {
    let RunArgs { campaign, coverage: CoverageArgs { lcov, pool }, .. } = args;
    let names = cluster_names(args.clusters.iter().chain(&args.file).cloned());
    let today = chosen_day(args.cluster.today, campaign)?;
    let read = |name: &str, resumed: Option<&Record>| {
        args.cluster.resuming(resumed).read(name.as_ref(), &args.images, output)
    };
    let clusters = names.iter().map(|name| read(name, None)).collect::<Result<Vec<_>, _>>()?;
    clusters.iter().flat_map(Cluster::warnings).for_each(|warning| output.warning(warning));
    // `--resume` names no cluster files.
    if !clusters.is_empty() {
        args.cluster.check_placeholders(&clusters, &names.join(", "))?;
    }
    let is_dated = clusters.iter().any(|it| it.description.machines.year.is_none());
    // The author of a Rust test has no flags with which to repeat a campaign.
    let announces = is_dated && Setting::TODAY.is_flag();
    let today = today
        .unwrap_or_else(|| if announces { announce_real_day(output) } else { Today::on_host() });
    let found = RefCell::new(Vec::new());
    let find = |file: &str, out: &Path, resumed: Option<&Record>| {
        // Reading a file again would build its images again.
        let known = names.iter().position(|name| name == file);
        let mut cluster =
            known.map_or_else(|| read(file, resumed), |it| Ok(clusters[it].clone()))?;
        args.cluster.apply(&mut cluster, resumed)?;
        cluster.set_today(today);
        for file in campaign.junit.iter().chain(lcov) {
            cluster = cluster.without_listing_file(file);
        }
        let cluster = cluster.without_listing(out);
        found.borrow_mut().push(cluster.clone());
        Ok(cluster)
    };
    let repeated = args.images.to_words() + &args.cluster.to_words();
    // With a pool, the first run depends on more than its seed.
    let can_replay = names.len() == 1 && pool.is_empty();
    let replay_words = can_replay.then(|| format!("{}{repeated}", shell_path(&names[0])));
    let findings = CampaignFindings::<ClusterFindings>::default();
    let lists = &|| service_lists(&findings.total());
    let cluster = Some(ClusterDetail {
        lists,
        replay_words: replay_words.as_deref(),
        has_failed_start: |runs| runs.faults.contains_key(quorate_run_core::START_FAILED),
    });
    let show = &|_: &Report| {
        found.borrow().iter().filter_map(Cluster::scope).for_each(|scope| output.message(scope));
        Ok(())
    };
    let complete = &|report: &Report| {
        for cluster in found.borrow().iter() {
            let name = cluster.name();
            findings.add(name, cluster.make_control(report.from, &findings.of(name)));
        }
    };
    let extras = campaign::Extras {
        repeated: &repeated,
        today: Some(&today.to_string()),
        show,
        pool,
        lcov_file: lcov.as_deref(),
        cluster,
        findings: Some(&findings),
        complete,
        assurance: &|report| assurance_of(report, &|name| findings.of(name), campaign.verbose),
        ..Default::default()
    };
    campaign::run(names.clone(), DEFAULT_SEEDS, &find, campaign, extras, output)
}

fn service_lists(findings: &ClusterFindings) -> Vec<SummaryList> {
    vec![
        SummaryList {
            entries: BTreeMap::clone(&findings.restarted_services),
            field: "restarted_services",
            label: "restarted",
            heading: "services that ended by themselves and were restarted",
        },
        SummaryList {
            entries: BTreeMap::clone(&findings.unchecked_services),
            field: "unchecked_services",
            label: "unchecked",
            heading: "services that may not work, since they have no health check",
        },
    ]
}
