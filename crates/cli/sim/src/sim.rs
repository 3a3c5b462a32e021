//! `quorate sim`: campaigns of scenarios.

use std::num::{NonZeroU64, NonZeroUsize};

use clap::Args;
use quorate_base::Error;
use quorate_cli_core::campaign::{self, CampaignArgs, CampaignFindings, Extras, Pairs};
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::flag_value_parsers::parse_count;
use quorate_cli_core::output::Output;
use quorate_sim::campaign::{feature_pairs, pairs};
use quorate_sim::scenario::Scenario;
use serde_json::json;

use crate::questions::QuestionArgs;
use crate::variant_args::VariantArgs;

/// The runs of a scenario that the user names. A campaign of this size has to reach every mark.
const DEFAULT_SEEDS: u64 = 200;
/// The runs of all shipped scenarios together, which take less than a minute.
const DEFAULT_RUNS: NonZeroU64 = NonZeroU64::new(1_000).expect("it is not zero");

const MAX_FAILURES_HELP: &str =
    "Stop after this many different failures [default: 10; with --mistake, 1]";
const EXAMPLES: &str = "\
Examples:
  quorate sim                                      1,000 runs of the shipped scenarios
  quorate sim --mistake stale-read                 plant a bug, and see it caught
  quorate sim swarm --runs 10000 --from 1          10,000 runs of one scenario
  quorate sim swarm --from 1 --for 8h --shard 1/4  as many as fit, on one machine of four
  quorate sim smoke --verbose                      with statistics on faults and coverage
  quorate sim smoke --vary cluster.members=3,5,7   compare what the clients feel
  quorate sim --resume                             resume the last campaign after ^C
  quorate sim --merge one/out two/out              merge the results of several machines
  quorate sim my-scenario.toml --seed 0x2a         one seed of your own scenario";

/// Simulate quorate's own key-value store under faults, and check every step
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
#[command(mut_arg("mistake", |arg| arg.conflicts_with_all(["resume", "merge"])))]
#[command(mut_arg("only", |arg| arg.conflicts_with_all(["resume", "merge"])))]
#[command(mut_arg("without", |arg| arg.conflicts_with_all(["resume", "merge"])))]
#[command(mut_arg("seeds", |arg| arg.long("runs-per-scenario").hide_short_help(true)))]
#[command(mut_arg("max_failures", |arg| arg.help(MAX_FAILURES_HELP)))]
pub struct SimArgs {
    #[arg(value_name = "SCENARIO", help = scenarios_help())]
    scenarios: Vec<String>,
    /// Say what each scenario tests, and run nothing
    #[arg(long, conflicts_with = "junit")]
    list: bool,
    #[command(flatten)]
    variant: VariantArgs,
    /// The number of runs in all, which the scenarios share by their weights [default: 1,000;
    /// 200 for each scenario that is named; with --for, no limit]
    ///
    /// With 1,000 or more, a scenario that misses a required coverage point gets extra runs.
    #[arg(long, value_name = "N", value_parser = parse_count::<NonZeroU64>)]
    #[arg(conflicts_with_all = ["seeds", "seed", "resume", "merge"])]
    runs: Option<NonZeroU64>,
    #[command(flatten)]
    campaign: CampaignArgs,
    #[command(flatten)]
    questions: QuestionArgs,
}

impl SimArgs {
    fn scenario_names(&self) -> Result<Vec<String>, Error> {
        // A mistake is planted in the cluster, and the drills check rules.
        let has_drills = !self.variant.has_mistake() && self.variant.only.is_none();
        let shipped = Scenario::shipped_names().filter(|name| *name != "components" || has_drills);
        match &self.scenarios[..] {
            [] => shipped.map(|name| self.variant.name_of(name)).collect(),
            named if self.variant.only.is_some() && named.iter().any(|it| it == "components") => {
                let what = "'components' has only drills, which --only leaves out";
                Err(Error::with_remedy(what, "leave out this scenario, or --only"))
            }
            named => {
                let variants =
                    |name: &String| self.questions.variants_of(&self.variant.name_of(name)?);
                Ok(named.iter().map(variants).collect::<Result<Vec<_>, _>>()?.concat())
            }
        }
    }

    /// The campaign's options, with the defaults of this command.
    fn campaign(&self) -> CampaignArgs {
        let mut args = self.campaign.clone();
        let has_size = args.seeds.is_some() || args.seed.is_some() || args.time_limit.is_some();
        args.runs = self.runs.or((self.scenarios.is_empty() && !has_size).then_some(DEFAULT_RUNS));
        if self.variant.has_mistake() && args.seed.is_none() {
            // There is one bug to find.
            args.max_failures.get_or_insert(NonZeroUsize::MIN);
        }
        args
    }
}

fn scenarios_help() -> String {
    let names = Vec::from_iter(Scenario::shipped_names()).join(", ");
    format!("Scenario files, or some of the shipped scenarios: {names} [default: all of these]")
}

/// Runs the campaign, and prints its summary.
pub(crate) fn run(args: &SimArgs, output: &Output) -> Result<Exit, Error> {
    let names = args.scenario_names()?;
    if args.list {
        return list(&names, output);
    }
    let pairs = Pairs { inputs: |reached| pairs(reached).collect(), features: feature_pairs };
    let measured = &CampaignFindings::default();
    let show = &|report: &_| {
        args.questions.answer(&names, report, measured, args.campaign.verbose, output)
    };
    let findings = Some(measured);
    let extras = Extras { pairs, show, findings, measured: findings, ..Extras::default() };
    let find = &|name: &str, _: &_, _: Option<&_>| Ok(Scenario::find(name)?);
    let exit = args.campaign.recording_errors("sim", output, || {
        campaign::run(names.clone(), DEFAULT_SEEDS, find, &args.campaign(), extras, output)
    })?;
    if args.variant.has_mistake() && exit == Exit::Success && !args.scenarios.is_empty() {
        output.message("the mistake has not shown; it may need more members or other faults, so try without naming a scenario");
    }
    Ok(exit)
}

fn list(names: &[String], output: &Output) -> Result<Exit, Error> {
    for name in names {
        let scenario = Scenario::find(name)?;
        if output.is_json() {
            output.json(&json!({ "scenario": scenario.name(), "about": scenario.about() }));
        } else {
            output.data(format_args!(
                "{}\n  {}",
                output.paint().bold(scenario.name()),
                scenario.about()
            ));
        }
    }
    Ok(Exit::Success)
}
