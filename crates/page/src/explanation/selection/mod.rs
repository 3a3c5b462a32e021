//! Chooses the steps that explain a failure, without any knowledge of the system.
//!
//! It asks the questions that an engineer would ask of the logs. Each gives a list of steps, the
//! most telling first. The lists then take turns, so that no question needs a weight. The faults
//! and the subject of the failure have two turns in each round.
//!
//! | module | questions |
//! | --- | --- |
//! | `failure` | Where does it show, and which messages led there? What did the servers do last? |
//! | `faults` | Which faults struck? What did they interrupt, and what followed? |
//! | `values` | What happened to the order, key or file that the failure names? |
//! | `anomalies` | What happened neither in the twin nor before the faults? What twice, or rarely? |
//! | `omissions` | What did only the twin do? |

mod anomalies;
mod causal_past;
mod evidence;
mod failure;
mod faults;
mod omissions;
mod values;

use std::collections::BTreeSet;

pub(super) use self::evidence::{Evidence, TwinEvidence};
use self::evidence::{Steps, in_turns};
pub(super) use self::omissions::choose as choose_omissions;
use super::differences::MAX_OCCASIONAL;
use super::observation::{Category, Observation};
use crate::trace::Kind;

/// A page shows at most this many steps, and a terminal as many of them as fit.
const MAX_STEPS: usize = 26;
/// The very same step is shown at most so often.
const MAX_COPIES: usize = 2;
/// A step that succeeds counts as a loop only after so many rounds.
const MIN_ROUNDS_OF_LOOP: usize = 10;
/// At most so many operations of a disk, before and after a chosen one, join its step.
const MAX_JOINED_OPERATIONS: usize = 40;

/// A step of an explanation.
#[derive(Debug)]
pub(super) struct Chosen {
    pub(super) position: usize,
    /// The events that its sentence tells of, in their order. Operations of a disk that follow each
    /// other are one step.
    pub(super) events: Vec<usize>,
    /// How often its node has taken such a step, if it repeats without end.
    pub(super) times: Option<usize>,
}

/// The steps, the most telling first.
pub(super) fn choose(evidence: &Evidence<'_>) -> Vec<Chosen> {
    // A trace of notes alone is an account that its subject has already chosen.
    let events = evidence.links.events;
    if events.iter().all(|event| matches!(event.kind, Kind::Note { .. })) {
        let last = (0..events.len()).rev().take(MAX_STEPS);
        return last
            .map(|position| Chosen { position, events: vec![position], times: None })
            .collect();
    }
    let repeats = anomalies::repeats(evidence);
    let mentions = values::mentions(evidence, &repeats);
    let faults = faults::by_relevance(evidence, &mentions);
    let struck = faults::with_restarts(evidence, &faults);
    // The operations of an invalid history tell more than other steps with their keys.
    let subject = [failure::work_for_operations(evidence), mentions.clone()].concat();
    let symptoms = failure::symptoms(evidence);
    let answers = in_turns([
        failure::causes(evidence, &symptoms),
        struck.clone(),
        faults::losses(evidence, &faults),
        faults::interrupted_work(evidence, &faults),
        subject.clone(),
        anomalies::novelties(evidence),
        faults::consequences(evidence, &faults),
        anomalies::with_their_reads(evidence, &repeats, &mentions),
        struck,
        subject,
        values::origins(evidence),
        anomalies::rare_transitions(evidence),
        failure::last_steps(evidence),
        failure::end_of_workload(evidence),
    ]);
    let context = requests_around(evidence, &mentions);

    let mut chosen = Vec::new();
    let mut shown: Vec<&Observation> = Vec::new();
    let mut covered = BTreeSet::new();
    for step in symptoms.into_iter().chain(answers).chain(context) {
        let times = times(evidence, step);
        let copies = shown.iter().filter(|it| is_copy(it, step)).count();
        let is_shown_enough = match (times, step.category) {
            (Some(_), _) => copies > 0,
            (None, Category::Fault | Category::Lifecycle | Category::FileData) => false,
            (None, _) => copies >= MAX_COPIES,
        };
        if covered.contains(&step.position) || is_shown_enough {
            continue;
        }
        let events = with_adjacent_disk_operations(evidence, step);
        covered.extend(events.iter().copied());
        shown.push(step);
        chosen.push(Chosen { position: step.position, events, times });
        if chosen.len() == MAX_STEPS {
            break;
        }
    }
    chosen
}

fn is_copy(one: &Observation, other: &Observation) -> bool {
    one.nodes().eq(other.nodes())
        && one.identity() == other.identity()
        && one.answer == other.answer
        && one.outcome == other.outcome
}

/// How often a step occurs between the faults before and after it, if that is often and may be a
/// sign of a loop.
fn times(evidence: &Evidence<'_>, step: &Observation) -> Option<usize> {
    let is_no_fault = |it: &&Observation| it.category != Category::Fault || is_copy(it, step);
    let earlier = evidence.before(step.position).take_while(is_no_fault);
    let later = evidence.after(step.position).take_while(is_no_fault);
    let count = 1 + earlier.chain(later).filter(|it| is_copy(it, step)).count();
    let is_after_faults = evidence
        .faults()
        .next_back()
        .map_or(step.category == Category::Transition, |it| it.position <= step.position);
    let is_loop =
        step.is_trouble && count > MAX_OCCASIONAL || is_after_faults && count >= MIN_ROUNDS_OF_LOOP;
    (is_loop && !step.is_on_disk()).then_some(count)
}

/// The requests before and after these on their connections, such as `BEGIN` and `COMMIT`.
fn requests_around<'a>(evidence: &Evidence<'a>, steps: &[&'a Observation]) -> Steps<'a> {
    let neighbours = steps.iter().filter(|it| it.connection.is_some()).flat_map(|step| {
        let is_beside = |it: &&Observation| it.connection == step.connection;
        [
            evidence.before(step.position).find(is_beside),
            evidence.after(step.position).find(is_beside),
        ]
    });
    neighbours.flatten().collect()
}

/// A node's operations on its disk belong together until it does anything else, or a fault strikes.
fn with_adjacent_disk_operations(evidence: &Evidence<'_>, step: &Observation) -> Vec<usize> {
    if !step.is_on_disk() {
        return vec![step.position];
    }
    let events = &evidence.links.events[..evidence.end];
    let is_own = |at: &usize| match events[*at].kind {
        Kind::Fault { .. } => true,
        Kind::Message { .. } => false,
        _ => events[*at].node == step.node,
    };
    let is_on_disk = |at: &usize| evidence.at(*at).is_some_and(Observation::is_on_disk);
    let earlier = (0..step.position).rev().filter(is_own).take_while(is_on_disk);
    let later = (step.position..events.len()).filter(is_own).take_while(is_on_disk);
    let mut joined = Vec::from_iter(earlier.take(MAX_JOINED_OPERATIONS));
    joined.reverse();
    joined.extend(later.take(MAX_JOINED_OPERATIONS));
    joined
}

#[cfg(test)]
mod tests;
