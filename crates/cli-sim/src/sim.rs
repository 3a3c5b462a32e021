//! `quorate sim`: campaigns of scenarios.

use std::num::NonZeroUsize;

use clap::Args;
use quorate_cli_core::Error;
use quorate_cli_core::campaign::{self, CampaignArgs, Extras, Pairs};
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::output::Output;
use quorate_sim::campaign::{feature_pairs, pairs};
use quorate_sim::scenario::Scenario;

use crate::mistake_arg::MistakeArg;

/// A campaign of this size has to reach every mark, and all shipped scenarios together take a few
/// minutes.
const DEFAULT_SEEDS: u64 = 200;

const EXAMPLES: &str = "\
Examples:
  quorate sim                                      the shipped scenarios, a few minutes
  quorate sim swarm --seeds 10000 --from 1         these seeds of one scenario
  quorate sim swarm --from 1 --for 8h --shard 1/4  as many as fit, on one machine of four
  quorate sim smoke --verbose                      with statistics on faults and coverage
  quorate sim --resume                             resume the last campaign after ^C
  quorate sim --merge one/out two/out              merge the results of several machines
  quorate sim my-scenario.toml --seed 0x2a         one seed of your own scenario";

/// Simulate quorate's own key-value store under faults, and check every step
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
#[command(mut_arg("mistake", |arg| arg.conflicts_with_all(["resume", "merge"])))]
pub struct SimArgs {
    /// Names of shipped scenarios, or scenario files [default: all shipped scenarios]
    #[arg(value_name = "SCENARIO")]
    scenarios: Vec<String>,
    #[command(flatten)]
    mistake: MistakeArg,
    #[command(flatten)]
    campaign: CampaignArgs,
}

/// Runs the campaign, and prints its summary.
pub(crate) fn run(args: &SimArgs, output: &Output) -> Result<Exit, Error> {
    let names = match &args.scenarios[..] {
        [] => Scenario::shipped_names().map(str::to_owned).collect(),
        named => named.to_vec(),
    };
    let names = names.iter().map(|name| args.mistake.plant_in(name)).collect();
    let mut campaign = args.campaign.clone();
    if args.mistake.is_given() {
        // There is one bug to find.
        campaign.max_failures.get_or_insert(NonZeroUsize::MIN);
    }
    let pairs = Pairs { inputs: |reached| pairs(reached).collect(), features: feature_pairs };
    let extras = Extras { pairs, ..Extras::default() };
    campaign::run(
        names,
        DEFAULT_SEEDS,
        &|name, _| Ok(Scenario::find(name)?),
        &campaign,
        extras,
        output,
    )
}
