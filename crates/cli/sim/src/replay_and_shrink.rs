//! `quorate replay` and `quorate shrink`, for runs of the simulator and counterexamples of models.

use quorate_base::Error;
use quorate_cli_core::commands::replay::{Replay, RunArgs, Wording, repro_file};
use quorate_cli_core::commands::shrink::{self, ShrinkArgs};
use quorate_cli_core::exit_codes::Exit;
use quorate_cli_core::output::Output;
use quorate_engine::campaign::{repro, subject};
use quorate_sim::repro::is_steered;
use quorate_sim::scenario::Scenario;
use quorate_sim::schedule::{Schedule, Steered};
use serde::de::DeserializeOwned;

use crate::model::counterexample::CounterexampleFile;
use crate::variant_args::VariantArgs;

/// Runs a schedule or follows a counterexample again, and reports whether the outcome is the same.
pub fn replay(args: &RunArgs, variant: &VariantArgs, output: &Output) -> Result<Exit, Error> {
    let name = args.what.to_string_lossy();
    if args.seed.is_none() && args.what.exists() {
        variant.refuse_mistake()?;
        if let Some(counterexample) = CounterexampleFile::read(&args.what)? {
            variant.refuse()?;
            return counterexample.replay(&name, args.out.as_deref(), output);
        }
    }
    let file = repro_file(&args.what);
    if args.seed.is_none() && is_steered(&file) {
        let (mut steered, expected) = repro::load::<Steered>(&file)?;
        variant.narrow(&mut steered.plan.checks)?;
        return Ok(report(&Replay::run(args, steered, Some(expected), None, false)?, "", output));
    }
    let options = variant.to_words();
    let (mut schedule, expected) =
        args.load(|_| Ok(Scenario::find(&variant.name_of(&name)?)?), &options)?;
    if expected.is_some() {
        variant.narrow(&mut schedule.checks)?;
    }
    Ok(report(&Replay::run(args, schedule, expected, None, false)?, &options, output))
}

fn report<S: subject::Schedule>(replay: &Replay<'_, S>, options: &str, output: &Output) -> Exit {
    if output.is_json() {
        output.json(&replay.to_json());
    } else {
        output.data(replay.to_text(&Wording::default(), output.paint()));
    }
    replay.explain_seed(options, output);
    replay.exit()
}

/// Finds a smaller schedule that fails in the same way, and writes its files.
pub fn shrink(args: &ShrinkArgs, output: &Output) -> Result<Exit, Error> {
    if CounterexampleFile::read(&args.repro)?.is_some() {
        let name = args.repro.display();
        let what = format!("{name} is a model's counterexample, not a schedule of the simulator");
        return Err(Error::with_remedy(what, "it is already minimal"));
    }
    match is_steered(&repro_file(&args.repro)) {
        true => shrink_as::<Steered>(args, output),
        false => shrink_as::<Schedule>(args, output),
    }
}

fn shrink_as<S: subject::Schedule + DeserializeOwned>(
    args: &ShrinkArgs,
    output: &Output,
) -> Result<Exit, Error> {
    let (schedule, expected) = repro::load::<S>(&repro_file(&args.repro))?;
    shrink::run(
        args,
        schedule,
        expected,
        shrink::Description::usual,
        shrink::USUAL_ACTIVITY,
        output,
    )
}
