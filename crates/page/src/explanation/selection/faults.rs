//! The faults, the work that they interrupted, and what the struck nodes did next.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::evidence::{Evidence, Steps, few_of_each_kind, in_turns};
use crate::explanation::observation::{Category, Observation};
use crate::trace::Kind;

/// A run that was not shrunk has many faults, and only so many get their surroundings shown.
const MAX_EXAMINED_FAULTS: usize = 2;
/// A question about one fault gives at most so many steps.
const MAX_STEPS: usize = 5;

/// The faults: first the one that the twin lacks, then those that strike a node just after it has
/// dealt with the failure's values, and then the latest.
pub(super) fn by_relevance<'a>(evidence: &Evidence<'a>, mentions: &[&Observation]) -> Steps<'a> {
    let deciding = evidence.deciding_fault().map(|it| it.position);
    let distance = |fault: &Observation| {
        let struck = struck_by(evidence, fault);
        let related = mentions.iter().filter(|it| it.involves(&struck));
        related.filter_map(|it| fault.time.checked_sub(it.time)).min().unwrap_or(u64::MAX)
    };
    // A disk that is full fails again and again, and only the first time is news.
    let mut failures = BTreeSet::new();
    let is_news = |fault: &&'a Observation| {
        evidence.links.events[fault.position].kind != Kind::Run
            || failures.insert((fault.node, fault.kind()))
    };
    let mut faults = Vec::from_iter(evidence.faults().filter(is_news));
    faults.sort_by_cached_key(|it| {
        (Some(it.position) != deciding, distance(it), Reverse(it.position))
    });
    faults
}

/// Each fault, followed by the next start of a process that it has ended.
pub(super) fn with_restarts<'a>(evidence: &Evidence<'a>, faults: &[&'a Observation]) -> Steps<'a> {
    let examined = faults.iter().take(MAX_EXAMINED_FAULTS);
    let restarts = examined.clone().filter_map(|fault| {
        let struck = struck_by(evidence, fault);
        let mut later = evidence.after(fault.position).filter(|it| it.involves(&struck));
        later.find(|it| matches!(evidence.links.events[it.position].kind, Kind::Boot { .. }))
    });
    examined.copied().chain(restarts).chain(faults.iter().copied()).collect()
}

/// The last writes that the faults have undone, and the last steps of the struck nodes.
pub(super) fn interrupted_work<'a>(evidence: &Evidence<'a>, faults: &[&Observation]) -> Steps<'a> {
    in_turns(faults.iter().take(MAX_EXAMINED_FAULTS).map(|fault| {
        let struck = struck_by(evidence, fault);
        let is_undone = |step: &&Observation| {
            evidence.links.undone.get(&step.position).is_some_and(|it| it.0 == fault.position)
        };
        let mut undone =
            Vec::from_iter(few_of_each_kind(evidence.before(fault.position).filter(is_undone), 1));
        undone.sort_by_key(|it| it.category);
        let own = evidence.before(fault.position).filter(|it| it.involves(&struck));
        let mut steps = in_turns([undone, varied(own)]);
        steps.truncate(MAX_STEPS);
        steps
    }))
}

/// The first steps of the struck nodes after the faults, but for what they print at each start.
pub(super) fn consequences<'a>(evidence: &Evidence<'a>, faults: &[&Observation]) -> Steps<'a> {
    in_turns(faults.iter().take(MAX_EXAMINED_FAULTS).map(|fault| {
        let struck = struck_by(evidence, fault);
        let known = BTreeSet::from_iter(evidence.before(fault.position).map(Observation::kind));
        let own = evidence.after(fault.position).filter(|it| it.involves(&struck));
        varied(own.filter(|it| it.category != Category::Output || !known.contains(&it.kind())))
    }))
}

/// The nodes that a fault strikes. One that names none strikes all.
pub(super) fn struck_by(evidence: &Evidence<'_>, fault: &Observation) -> Vec<u32> {
    match fault.nodes().next() {
        Some(_) => fault.nodes().collect(),
        None => evidence.links.nodes.iter().copied().collect(),
    }
}

/// The first few kinds of steps. Requests and other steps take turns, since a database writes many
/// files for one statement.
pub(super) fn varied<'a>(steps: impl Iterator<Item = &'a Observation>) -> Steps<'a> {
    let steps = few_of_each_kind(steps.filter(|it| it.category != Category::Fault), 1);
    let (requests, others) = steps.partition(|it| it.category == Category::Request);
    let mut steps = in_turns([requests, others]);
    steps.truncate(MAX_STEPS);
    steps
}
