//! `quorate maelstrom test`: writes Maelstrom's flags as a cluster file, and runs its campaign.

mod flags;
mod report;

use std::cell::RefCell;
use std::path::Path;

use clap::{Args, Subcommand};
use quorate_base::{Error, files};
use quorate_cli_core::campaign::{self, CampaignArgs, CampaignFindings};
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::output::Output;
use quorate_engine::campaign::{Record, Report};
use quorate_run_core::{Cluster, ClusterFindings, assurance_of};

use self::flags::Flags;
use self::report::Logs;
use super::cluster_args::read_cluster;
use super::known_failures::KnownFailureArgs;

const EXAMPLES: &str = "\
Examples:
  quorate maelstrom test -w echo --bin ./node --node-count 1 --time-limit 10
  quorate maelstrom test -w broadcast --bin ./node --time-limit 20 --nemesis partition --runs 100
  quorate replay out/maelstrom-broadcast-42

The exit code is 0 for a pass, 1 for any failure, 2 for bad input, and 3 if nothing was tested.
In quorate's source repository, docs/guides/maelstrom.md has more.";

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, disable_help_subcommand = true)]
pub(crate) struct MaelstromArgs {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Test a node with one of Maelstrom's workloads
    Test(Box<TestArgs>),
    /// Explain where to find a run's HTML page, which needs no server
    Serve {
        #[arg(hide = true, allow_hyphen_values = true)]
        _ignored: Vec<String>,
    },
}

#[derive(Debug, Args)]
#[command(after_help = EXAMPLES, args_override_self = true,
    mut_arg("seeds", |seeds| seeds
        .visible_alias("test-count")
        .help("The number of runs [default: 1; with --for, no limit]")
        .long_help(None)),
    mut_arg("merge", |merge| merge.conflicts_with("names")),
    mut_arg("seed", |seed| seed.help("Run this one seed, decimal or 0x…")))]
struct TestArgs {
    #[command(flatten)]
    flags: Flags,
    #[command(flatten, next_help_heading = "Campaign")]
    campaign: CampaignArgs,
    #[command(flatten)]
    logs: Logs,
    #[command(flatten)]
    known_failures: KnownFailureArgs,
}

pub(crate) fn run(args: &MaelstromArgs, output: &Output) -> Result<Exit, Error> {
    match &args.command {
        Command::Test(args) => {
            args.campaign.recording_errors("maelstrom", output, || test(args, output))
        }
        Command::Serve { .. } => {
            output.message(
                "quorate needs no server: open the file index.html in a failure's folder below out. \
                 A test that passes prints the command that writes its page.",
            );
            Ok(Exit::Success)
        }
    }
}

fn test(args: &TestArgs, output: &Output) -> Result<Exit, Error> {
    let mut names = Vec::new();
    if let Some(bin) = &args.flags.bin {
        args.flags.ignored().iter().for_each(|text| output.warning(text));
        let out = &args.campaign.out_directory();
        let file = out.join(format!("maelstrom-{}.toml", args.flags.workload));
        let text = args.flags.cluster_file(bin, out)?;
        files::write(&file, text.as_bytes()).map_err(|error| {
            let what = format!("{}: cannot write this file: {error}", file.display());
            Error::with_remedy(what, "name another directory with --out")
        })?;
        names.push(file.display().to_string());
    }
    let found = RefCell::new(None::<(String, Cluster)>);
    let find = |file: &str, out: &Path, resumed: Option<&Record>| {
        let mut cluster = read_cluster(file.as_ref(), output)?.without_listing(out);
        // Its nodes have no certificates, and a seed should give the same run on any day.
        cluster.set_today(quorate_run_test::Today::default());
        if let Some(file) = &args.campaign.junit {
            cluster = cluster.without_listing_file(file);
        }
        args.known_failures.apply(&mut cluster, resumed)?;
        found.replace(Some((file.to_owned(), cluster.clone())));
        Ok(cluster)
    };
    let repeated = args.known_failures.repeated();
    let show = |campaign: &Report| match &*found.borrow() {
        Some((file, cluster)) => {
            report::show(campaign, file, &repeated, cluster, args.logs, output)
        }
        None => Ok(()),
    };
    let findings = CampaignFindings::<ClusterFindings>::default();
    let extras = campaign::Extras {
        show: &show,
        repeated: &repeated,
        findings: Some(&findings),
        assurance: &|report| assurance_of(report, &|name| findings.of(name), args.campaign.verbose),
        ..Default::default()
    };
    let exit = campaign::run(names, 1, &find, &args.campaign, extras, output)?;
    // Maelstrom has one code for all failures.
    Ok(if exit == Exit::Liveness { Exit::Violation } else { exit })
}
