//! Searches on from a broken rule of the design, to see whether harm follows.
//!
//! A change of the protocol breaks rules whether it is safe or not. Only harm tells which.

use std::io;
use std::path::Path;
use std::sync::Arc;

use quorate_base::Cancellation;
use quorate_base::counts::plural;
use quorate_engine::campaign::subject::{RunFor, Schedule as _};
use quorate_engine::campaign::{
    Failure, FailureKind, Outcome, Program, ShrinkLimits, shrink_schedule, write_run,
};
use quorate_engine::{Nanos, Seed, WorldTime};

use crate::schedule::{Only, Steered};
use crate::{continuation, invariants};

/// The folder of the run with harm, within that of the failure.
pub(crate) const FOLDER: &str = "harm";
/// Together they take about as long as the shrinking did.
const CONTINUATIONS: u64 = 100;
/// How many election timeouts the faults of a continuation last.
const TIMEOUTS: u64 = 8;

/// Says whether harm follows the failure in `outcome`, if that is a broken rule.
pub(crate) fn report(
    run: &Steered,
    outcome: &Outcome,
    limits: ShrinkLimits,
    folder: &Path,
    program: &Program,
) -> io::Result<Option<String>> {
    let broken = outcome.failure.as_ref().filter(|it| is_rule(it) && limits.reruns > 1);
    let Some(broken) = broken else { return Ok(None) };
    let mut tried = 0;
    for variant in variants(run, broken.at).take_while(|_| !Cancellation::current().is_due()) {
        let variant = Arc::new(variant);
        // It may have too many interventions.
        let Ok(outcome) = variant.run(RunFor::Verdict) else { continue };
        tried += 1;
        let Some(harm) = outcome.failure.filter(|it| it.kind != FailureKind::Undecided) else {
            continue;
        };
        let shrunk = shrink_schedule(&*variant, &harm, limits).map_err(io::Error::other)?;
        let folder = folder.join(FOLDER);
        write_run(&folder, &*shrunk.schedule, &shrunk.outcome, program)?;
        let headline = shrunk.failure.headline();
        return Ok(Some(format!("This rule prevents harm (saved in {FOLDER}/): {headline}")));
    }
    Ok((tried > 0).then(|| {
        format!(
            "This is a rule of the design. No harm followed in {} from here; --only harm \
             searches on.",
            plural(tried, "run")
        )
    }))
}

fn is_rule(failure: &Failure) -> bool {
    let name = &failure.violation;
    invariants::names().any(|it| it == name) && !invariants::is_harm(name)
}

/// The run itself, and others that are the same until `broken_at`. Only harm ends them.
fn variants(run: &Steered, broken_at: WorldTime) -> impl Iterator<Item = Steered> {
    let mut same = run.clone();
    same.plan.checks.only = Some(Only::Harm);
    let lasts = run.plan.cluster.election_timeout * TIMEOUTS;
    // A rule that breaks during the recovery would not break if that came later.
    let has_faults_left = broken_at < WorldTime::ZERO + run.plan.phases.heal_at;
    let seeds = 0..if has_faults_left { CONTINUATIONS } else { 0 };
    std::iter::once(same.clone()).chain(seeds.map(move |seed| {
        let mut other = same.clone();
        let end: Nanos = broken_at.since(WorldTime::ZERO) + lasts;
        other.plan.phases.heal_at = other.plan.phases.heal_at.max(end);
        let more = continuation::draw(&other.plan.cluster, broken_at, lasts, Seed(seed));
        other.interventions.extend(more);
        other
    }))
}
