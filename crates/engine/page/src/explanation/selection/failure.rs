//! The steps in which a failure shows, and those just before them.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use quorate_history::{OperationId, Step};

use super::evidence::{Evidence, Steps, few_of_each_kind};
use super::turns::in_turns;
use crate::explanation::observation::{Category, Observation};
use crate::explanation::symptom::{MAX_OPERATIONS, steps_of};
use crate::trace::Kind;

/// A question about one moment gives at most so many steps.
const MAX_STEPS: usize = 4;
/// The end of a workload is taken to be so many steps, which is some rounds of a few clients.
const MAX_RECENT_STEPS: usize = 40;

/// The answers that contradict each other, or else the last step of a failing node.
pub(super) fn symptoms<'a>(evidence: &Evidence<'a>) -> Steps<'a> {
    let operations = operations(evidence);
    let mut steps = Vec::from_iter(operations.iter().filter_map(|it| evidence.at(*it.end())));
    steps.extend(previous_notification(evidence));
    if steps.is_empty() {
        steps.extend(violating_step(evidence).or_else(|| last_steps(evidence).first().copied()));
    }
    steps
}

/// A gap or a repetition in a watch shows only beside the notification before the wrong one.
fn previous_notification<'a>(evidence: &Evidence<'a>) -> Option<&'a Observation> {
    let notifications = steps_of(evidence.links, evidence.finding)
        .filter(|(_, id, step)| {
            evidence.finding.wrong == Some(*id) && matches!(step, Step::Watch(_))
        })
        .filter_map(|(position, ..)| evidence.at(position));
    Vec::from_iter(notifications).into_iter().nth_back(1)
}

/// An invariant of state machines is checked after each step, so the one at its time has broken it.
fn violating_step<'a>(evidence: &Evidence<'a>) -> Option<&'a Observation> {
    let last = *evidence.steps.last()?;
    (!evidence.links.has_machines() && Some(last.time) == evidence.finding.at).then_some(last)
}

/// What the servers did for those operations, their requests, and the requests of other clients that
/// overlap the wrong one.
pub(super) fn work_for_operations<'a>(evidence: &Evidence<'a>) -> Steps<'a> {
    let operations = operations(evidence);
    let mut steps = in_turns(operations.iter().map(|it| work_for(evidence, it)));
    if let Some(wrong) = operations.first() {
        let requests = evidence.before(*wrong.end()).filter(|it| evidence.repeats_an_operation(it));
        steps.extend(requests.filter(|it| it.ended_at > Some(*wrong.start())).take(MAX_STEPS));
    }
    steps
}

fn work_for<'a>(evidence: &Evidence<'a>, operation: &RangeInclusive<usize>) -> Steps<'a> {
    let client = evidence.links.events[*operation.end()].node;
    let during =
        evidence.before(*operation.end()).take_while(|it| operation.contains(&it.position));
    let (mut requests, others): (Steps<'a>, _) =
        during.partition(|it| evidence.repeats_an_operation(it));
    requests.retain(|it| it.involves(client.as_slice()));
    let asked = Vec::from_iter(requests.iter().flat_map(|it| it.nodes()));
    let work = others.into_iter().filter(|it| {
        it.category != Category::Operation && (asked.is_empty() || it.involves(&asked))
    });
    let mut work = Vec::from_iter(few_of_each_kind(work, 1));
    work.sort_by_key(|it| it.is_between_replicas);
    // The operation's own step says nearly the same as its requests, so they come last.
    work.into_iter().chain(requests).take(MAX_STEPS).collect()
}

/// The chains of messages and disk operations by which state machines came to these steps.
pub(super) fn causes<'a>(evidence: &Evidence<'a>, steps: &[&Observation]) -> Steps<'a> {
    in_turns(steps.iter().map(|step| {
        std::iter::successors(cause_of(evidence, step.position), |at| cause_of(evidence, *at))
            .take(MAX_STEPS)
            .filter_map(|at| evidence.at(at))
            .filter(|it| !evidence.repeats_an_operation(it))
            .collect()
    }))
}

/// Most timers are armed again and again by steps that have nothing to do with them, so a chain
/// ends at one.
fn cause_of(evidence: &Evidence<'_>, position: usize) -> Option<usize> {
    match evidence.links.events[position].kind {
        Kind::Timer { .. } => None,
        _ => evidence.links.causes[position],
    }
}

/// What the failing nodes did last, if no wrong answer shows the failure.
pub(super) fn last_steps<'a>(evidence: &Evidence<'a>) -> Steps<'a> {
    if !operations(evidence).is_empty() {
        return Vec::new();
    }
    let failing_nodes = &evidence.failing_nodes;
    let own = evidence
        .before(evidence.end)
        .filter(|it| failing_nodes.is_empty() || it.involves(failing_nodes));
    let mut steps = Vec::from_iter(few_of_each_kind(own, 1).take(MAX_STEPS));
    // What a machine did before it started the command that failed is another command's work.
    let began = steps
        .iter()
        .skip(1)
        .position(|it| it.category == Category::Step && !evidence.is_periodic(it));
    steps.truncate(began.map_or(MAX_STEPS, |index| index + 1));
    steps
}

/// The last work of programs, if neither a fault nor an operation shows where to look. Shrinking has cut the
/// workload short, so that it ends soon after the race. A race has two parties, so
/// there are two steps of each kind.
pub(super) fn end_of_workload<'a>(evidence: &Evidence<'a>) -> Steps<'a> {
    let has_lead = evidence.faults().next().is_some() || !evidence.finding.operations.is_empty();
    if has_lead || !evidence.links.has_machines() {
        return Vec::new();
    }
    let events = &evidence.links.events[..evidence.end];
    let end = events.iter().position(|it| matches!(it.kind, Kind::Healed { .. }));
    let work = evidence.work_before(end.unwrap_or(evidence.end)).filter(|it| evidence.is_work(it));
    let mut steps = Vec::from_iter(few_of_each_kind(work.take(MAX_RECENT_STEPS), 2));
    steps.sort_by_key(|it| matches!(it.category, Category::Output | Category::FileData));
    steps
}

/// The positions at which the finding's operations begin and end: the wrong one, and then the latest.
fn operations(evidence: &Evidence<'_>) -> Vec<RangeInclusive<usize>> {
    operations_with_ids(evidence).into_iter().map(|(_, span)| span).collect()
}

pub(super) fn operations_with_ids(
    evidence: &Evidence<'_>,
) -> Vec<(OperationId, RangeInclusive<usize>)> {
    let mut spans = BTreeMap::new();
    for (position, id, _) in steps_of(evidence.links, evidence.finding) {
        spans.entry(id).or_insert((position, position)).1 = position;
    }
    let mut spans = Vec::from_iter(spans);
    spans.sort_by_key(|(id, (_, last))| Reverse((evidence.finding.wrong == Some(*id), *last)));
    spans.into_iter().take(MAX_OPERATIONS).map(|(id, (first, last))| (id, first..=last)).collect()
}
