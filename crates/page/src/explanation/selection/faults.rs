//! The faults, the work that they interrupted, and what the affected nodes did next.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::evidence::{Evidence, Steps, few_of_each_kind, in_turns};
use crate::explanation::observation::{Category, Observation};
use crate::trace::Kind;

/// A run that was not shrunk has many faults, and only so many get their surroundings shown.
const MAX_EXAMINED_FAULTS: usize = 2;
/// A question about one fault gives at most so many steps.
const MAX_STEPS: usize = 6;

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
    few_of_each_kind(faults, MAX_EXAMINED_FAULTS).collect()
}

/// The faults, and the next start of each process that the first ones have ended.
pub(super) fn with_restarts<'a>(evidence: &Evidence<'a>, faults: &[&'a Observation]) -> Steps<'a> {
    let restarts = faults.iter().take(MAX_EXAMINED_FAULTS).filter_map(|fault| {
        let struck = struck_by(evidence, fault);
        let mut later = evidence.after(fault.position).filter(|it| it.involves(&struck));
        later.find(|it| matches!(evidence.links.events[it.position].kind, Kind::Boot { .. }))
    });
    let (first, others) = faults.split_at(faults.len().min(2 * MAX_EXAMINED_FAULTS));
    first.iter().copied().chain(restarts).chain(others.iter().copied()).collect()
}

/// The last writes that the faults have undone, and the requests that they have cut off or delayed.
pub(super) fn losses<'a>(evidence: &Evidence<'a>, faults: &[&Observation]) -> Steps<'a> {
    for_each_fault(faults, |fault| {
        let undone = evidence.before(fault.position).filter(|step| {
            evidence.links.undone.get(&step.position).is_some_and(|it| it.0 == fault.position)
        });
        let mut undone = Vec::from_iter(few_of_each_kind(undone, 1));
        undone.sort_by_key(|it| it.category);
        let requests = disturbed_requests(evidence, fault).into_iter();
        in_turns([undone, requests.filter(|it| !evidence.repeats_an_operation(it)).collect()])
    })
}

/// The last steps of the affected nodes before the faults.
pub(super) fn interrupted_work<'a>(evidence: &Evidence<'a>, faults: &[&Observation]) -> Steps<'a> {
    for_each_fault(faults, |fault| {
        // A service may begin its work while others still start.
        let requests =
            evidence.before(fault.position).filter(|it| it.category == Category::Request);
        work_of_affected(evidence, fault, evidence.work_before(fault.position).chain(requests))
    })
}

/// The first steps of the affected nodes after the faults, but for what they print at each start.
pub(super) fn consequences<'a>(evidence: &Evidence<'a>, faults: &[&Observation]) -> Steps<'a> {
    for_each_fault(faults, |fault| {
        let struck = struck_by(evidence, fault);
        let known = BTreeSet::from_iter(evidence.before(fault.position).map(Observation::kind));
        let is_news = |it: &&Observation| {
            it.category != Category::Output
                || !known.contains(&it.kind())
                || it.is_trouble && !it.involves(&struck)
        };
        let mut steps =
            work_of_affected(evidence, fault, evidence.after(fault.position).filter(is_news));
        // The first complaint says how the program has understood the fault.
        if let Some(index) =
            steps.iter().position(|it| it.category == Category::Output && it.is_trouble)
        {
            steps[..=index].rotate_right(1);
        }
        steps
    })
}

/// The first kinds of `steps` that a fault's nodes take, and the nodes whose requests it disturbs.
/// What they ask of others tells most. Their other steps take turns with that, since a database
/// writes many files for one statement.
pub(super) fn work_of_affected<'a>(
    evidence: &Evidence<'_>,
    fault: &Observation,
    steps: impl Iterator<Item = &'a Observation>,
) -> Steps<'a> {
    let struck = struck_by(evidence, fault);
    let steps = Vec::from_iter(steps.filter(|it| {
        it.category != Category::Fault
            && !evidence.repeats_an_operation(it)
            && !evidence.is_periodic(it)
            && !it.is_between_replicas
    }));
    let is_outgoing =
        |step: &Observation| step.category == Category::Request && !step.is_at(&step.targets);
    // A node that asks nobody is a database or a mock, and the logic lies with those who ask it.
    let mut affected = struck.clone();
    if !evidence.steps.iter().any(|it| is_outgoing(it) && it.is_at(&struck)) {
        let disturbed = disturbed_requests(evidence, fault).into_iter();
        affected.extend(
            disturbed.filter(|it| !evidence.repeats_an_operation(it)).flat_map(|it| it.node),
        );
    }
    let is_work = |step: &&Observation| match affected.len() > struck.len() {
        true => step.is_at(&affected[struck.len()..]),
        false if step.category == Category::Transition => step.is_at(&struck),
        false => step.involves(&struck),
    };
    let work = few_of_each_kind(steps.into_iter().filter(is_work), 1);
    let (requests, others): (Steps<'a>, _) =
        work.partition(|it| is_outgoing(it) && it.is_at(&affected));
    in_turns([requests.clone(), requests, others])
}

/// The requests from or to the struck nodes that were under way at a fault, or else the first that
/// fails after it.
fn disturbed_requests<'a>(evidence: &Evidence<'a>, fault: &Observation) -> Steps<'a> {
    let struck = struck_by(evidence, fault);
    let is_near = |it: &&Observation| it.category == Category::Request && it.involves(&struck);
    let is_under_way = |step: &&Observation| match step.ended_at {
        Some(end) => end > fault.position,
        None => step.is_trouble,
    };
    let recent = evidence.before(fault.position).take_while(|it| it.category != Category::Fault);
    let under_way = recent.filter(is_near).filter(is_under_way);
    let failed = evidence
        .after(fault.position)
        .filter(is_near)
        .find(|it| it.is_trouble && !it.is_between_replicas);
    // Replicas keep many streams open, and the last request tells enough of them.
    let (of_replicas, mut requests): (Steps<'a>, _) =
        few_of_each_kind(under_way, 1).partition(|it| it.is_between_replicas);
    requests.extend(of_replicas.first());
    if requests.is_empty() { Vec::from_iter(failed) } else { requests }
}

/// Asks a question of the first faults. The very first has two turns for one of each other.
fn for_each_fault<'a>(
    faults: &[&Observation],
    question: impl Fn(&Observation) -> Steps<'a>,
) -> Steps<'a> {
    let mut answers =
        Vec::from_iter(faults.iter().take(MAX_EXAMINED_FAULTS).map(|it| question(it)));
    answers.iter_mut().for_each(|steps| steps.truncate(MAX_STEPS));
    answers.extend(answers.first().cloned());
    in_turns(answers)
}

/// The nodes that a fault strikes. One that names none strikes all.
pub(super) fn struck_by(evidence: &Evidence<'_>, fault: &Observation) -> Vec<u32> {
    match fault.nodes().next() {
        Some(_) => fault.nodes().collect(),
        None => evidence.links.nodes.iter().copied().collect(),
    }
}
