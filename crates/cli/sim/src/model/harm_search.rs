//! Searches a model again after a rule of the design has broken, to see whether harm follows.

use quorate_base::counts::plural;
use quorate_cli_core::output::Output;
use quorate_models::{Error, Report, RunOptions, Trail, Verdict, is_rule, run};

/// The counterexample is what was asked for, so this search has to be short.
const MAX_STATES: u64 = 1_000_000;

/// Says what a search for harm finds, if only rules are violated in `report`.
pub(super) fn report(report: &Report, options: &RunOptions, output: &Output) -> Result<(), Error> {
    if violations(report).next().is_none() || !violations(report).all(|(name, _)| is_rule(name)) {
        return Ok(());
    }
    let options = RunOptions {
        sizes: report.sizes.clone(),
        only_harm: true,
        walk: options.walk.or(report.walks.map(|_| 1)),
        state_limit: Some(options.state_limit.map_or(MAX_STATES, |limit| limit.min(MAX_STATES))),
        ..options.clone()
    };
    let further = run(report.model, &options)?;
    let verdict = match violations(&further).next() {
        Some((name, trail)) => {
            let steps = plural(trail.steps.len() as u64, "step");
            format!("Harm follows: {name} is violated in {steps}, which --only harm shows")
        }
        None => "No harm followed in a short search at this size; --only harm searches on".into(),
    };
    output.data(format_args!("This is a rule of the design. {verdict}."));
    Ok(())
}

fn violations(report: &Report) -> impl Iterator<Item = (&'static str, &Trail)> {
    report.properties.iter().filter_map(|property| match &property.verdict {
        Verdict::Violated { counterexample } => Some((property.name, counterexample)),
        _ => None,
    })
}
