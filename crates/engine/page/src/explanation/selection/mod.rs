//! Chooses the steps that explain a failure, without any knowledge of the system.
//!
//! 1. `evidence` drops the steps that cannot have led to the failure.
//! 2. The questions that an engineer would ask of the logs each give a list of steps, the most
//!    telling first.
//! 3. `turns` merges the lists into one ranking.
//! 4. `folding` takes steps from its top, and folds those that a reader would take for one.
//!
//! | module | questions |
//! | --- | --- |
//! | `failure` | Where does it show, and which messages led there? What did the servers do last? |
//! | `faults` | Which faults struck? What did they interrupt, and what followed? |
//! | `values` | What happened to the order, key or file that the failure names? |
//! | `writes` | Which write brought the wrong value, and what became of the right one? |
//! | `anomalies` | What happened neither in the twin nor before the faults? What twice, or rarely? |
//! | `omissions` | What did only the twin do? |
//!
//! The steps in which the failure shows come first, followed by two deciding writes. The priorities
//! of the other lists were chosen by hand.

mod anomalies;
mod causal_past;
mod evidence;
mod failure;
mod faults;
mod folding;
mod named_value;
mod omissions;
mod sought_data;
mod turns;
mod values;
mod writes;

use self::evidence::Steps;
pub(super) use self::evidence::{Evidence, TwinEvidence};
pub(super) use self::folding::Chosen;
use self::named_value::NamedValue;
use self::turns::Priority::{High, Low, Normal};
use self::writes::DecidingWrite;
use crate::trace::Kind;

/// A page shows at most this many steps, and a terminal as many of them as fit.
const MAX_STEPS: usize = 26;
/// So many writes go before all other answers: those of the wrong and the right value, or a write
/// and its duplicate.
const LEADING_WRITES: usize = 2;

/// The steps of each run, the most telling first.
pub(super) struct Selection {
    pub(super) failing: Vec<Chosen>,
    pub(super) passing: Vec<Chosen>,
}

pub(super) fn choose(evidence: &Evidence<'_>) -> Selection {
    let values = values::of_failure(evidence);
    let events = evidence.links.events;
    let failing = if events.iter().all(|event| matches!(event.kind, Kind::Note { .. })) {
        // A trace of notes alone is an account that its subject has already chosen.
        (0..events.len()).rev().take(MAX_STEPS).map(Chosen::single).collect()
    } else {
        let writes = writes::deciding(evidence, &values);
        folding::fold(evidence, rank(evidence, &values, &writes), &writes).take(MAX_STEPS).collect()
    };
    let omissions = omissions::choose(evidence, &values);
    Selection { failing, passing: omissions.iter().map(|it| Chosen::single(it.position)).collect() }
}

/// The answers to all questions, the most telling first.
fn rank<'a>(
    evidence: &Evidence<'a>,
    values: &[NamedValue],
    writes: &[DecidingWrite<'a>],
) -> Steps<'a> {
    let symptoms = failure::symptoms(evidence);
    let repeats = anomalies::repeats(evidence);
    let mentions = values::mentions(evidence, values, &repeats);
    let faults = faults::by_relevance(evidence, &mentions);
    // The operations of an invalid history tell more than other steps with their keys.
    let subject = [failure::work_for_operations(evidence), mentions.clone()].concat();
    let mut writes = writes.iter().map(|it| it.step);
    let leading_writes = Vec::from_iter(writes.by_ref().take(LEADING_WRITES));

    // A shrunk run needs each of its faults, and the failure itself names its subject. So those two
    // lists surely matter, while the others only may.
    let answers = turns::by_priority([
        (Normal, failure::causes(evidence, &symptoms)),
        (High, faults::with_restarts(evidence, &faults)),
        (Normal, faults::losses(evidence, &faults)),
        (Normal, faults::interrupted_work(evidence, &faults)),
        (High, subject),
        (Normal, anomalies::novelties(evidence)),
        (Normal, faults::consequences(evidence, &faults)),
        (Normal, anomalies::with_their_reads(evidence, &repeats, &mentions)),
        (Normal, writes.collect()),
        (Low, values::origins(evidence, values)),
        (Low, anomalies::rare_transitions(evidence)),
        (Low, failure::last_steps(evidence)),
        (Low, failure::end_of_workload(evidence)),
    ]);
    // Even the shortest report has to show the failure. The context only fills what room is left.
    [symptoms, leading_writes, answers, values::requests_around(evidence, &mentions)].concat()
}

#[cfg(test)]
mod tests;
