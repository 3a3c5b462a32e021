//! The faults, the work that they interrupted, and what the affected nodes did next.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use super::evidence::{Evidence, Steps, few_of_each_kind};
use super::turns::{Priority, by_priority, in_turns};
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
    let mut faults = distinct_faults(evidence);
    faults.sort_by_cached_key(|it| {
        let delay = time_since_mention(evidence, it, mentions).unwrap_or(u64::MAX);
        (Some(it.position) != deciding, delay, Reverse(it.position))
    });
    few_of_each_kind(faults, MAX_EXAMINED_FAULTS).collect()
}

/// A disk that is full fails again and again, and only the first time is news.
fn distinct_faults<'a>(evidence: &Evidence<'a>) -> Steps<'a> {
    let mut failed_calls = BTreeSet::new();
    Vec::from_iter(evidence.faults().filter(|fault| {
        let is_failed_call = evidence.links.events[fault.position].kind == Kind::Run;
        !is_failed_call || failed_calls.insert((fault.node, fault.kind()))
    }))
}

fn time_since_mention(
    evidence: &Evidence<'_>,
    fault: &Observation,
    mentions: &[&Observation],
) -> Option<u64> {
    let struck = struck_by(evidence, fault);
    let related = mentions.iter().filter(|it| it.involves(&struck));
    related.filter_map(|it| fault.time.checked_sub(it.time)).min()
}

/// The faults, and the next start of each process that the first ones have ended.
pub(super) fn with_restarts<'a>(evidence: &Evidence<'a>, faults: &[&'a Observation]) -> Steps<'a> {
    let restarts = faults.iter().take(MAX_EXAMINED_FAULTS).filter_map(|fault| {
        let struck = struck_by(evidence, fault);
        let mut later = evidence.after(fault.position).filter(|it| it.involves(&struck));
        later.find(|it| matches!(evidence.links.events[it.position].kind, Kind::Boot { .. }))
    });
    // A long list of faults must not push the restarts out of the report.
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
        let news = evidence.after(fault.position).filter(|it| {
            let is_known_line = it.category == Category::Output && known.contains(&it.kind());
            // Other nodes have not started again, so their complaints are about the fault.
            !is_known_line || it.is_trouble && !it.involves(&struck)
        });
        let mut steps = work_of_affected(evidence, fault, news);
        // The first complaint says how the program has understood the fault.
        if let Some(index) =
            steps.iter().position(|it| it.category == Category::Output && it.is_trouble)
        {
            steps[..=index].rotate_right(1);
        }
        steps
    })
}

/// The first kinds of `steps` at the nodes whose logic has to cope with a fault.
pub(super) fn work_of_affected<'a>(
    evidence: &Evidence<'_>,
    fault: &Observation,
    steps: impl Iterator<Item = &'a Observation>,
) -> Steps<'a> {
    let struck = struck_by(evidence, fault);
    let callers = affected_callers(evidence, fault);
    let work = steps.filter(|it| it.category != Category::Fault && evidence.is_work(it));
    let work = work.filter(|step| match step.category {
        _ if !callers.is_empty() => step.is_at(&callers),
        // A state machine sends to all its peers, so nearly each step involves the struck one.
        Category::Transition => step.is_at(&struck),
        _ => step.involves(&struck),
    });
    let (requests, others) = few_of_each_kind(work, 1)
        .partition(|it| asks_another_node(it) && (it.is_at(&struck) || it.is_at(&callers)));
    // What they ask of others tells most, and a database writes many files for one statement.
    by_priority([(Priority::High, requests), (Priority::Low, others)])
}

/// A node that asks nobody is a database or a mock. If a fault strikes only such nodes, the logic
/// lies with those whose requests it disturbs.
fn affected_callers(evidence: &Evidence<'_>, fault: &Observation) -> Vec<u32> {
    let struck = struck_by(evidence, fault);
    if evidence.steps.iter().any(|it| asks_another_node(it) && it.is_at(&struck)) {
        return Vec::new();
    }
    let disturbed = disturbed_requests(evidence, fault).into_iter();
    disturbed.filter(|it| !evidence.repeats_an_operation(it)).filter_map(|it| it.node).collect()
}

fn asks_another_node(step: &Observation) -> bool {
    step.category == Category::Request && !step.is_at(&step.targets)
}

/// The requests from or to the struck nodes that were under way at a fault, or else the first that
/// fails after it.
fn disturbed_requests<'a>(evidence: &Evidence<'a>, fault: &Observation) -> Steps<'a> {
    let struck = struck_by(evidence, fault);
    let is_near = |it: &&Observation| it.category == Category::Request && it.involves(&struck);
    let recent = evidence.before(fault.position).take_while(|it| it.category != Category::Fault);
    let under_way = recent.filter(is_near).filter(|it| ends_after(it, fault));
    // Replicas keep many streams open, and the last request tells enough of them.
    let (of_replicas, mut requests): (Steps<'a>, _) =
        few_of_each_kind(under_way, 1).partition(|it| it.is_between_replicas);
    requests.extend(of_replicas.first());
    if requests.is_empty() {
        let mut later = evidence.after(fault.position).filter(is_near);
        requests.extend(later.find(|it| it.is_trouble && !it.is_between_replicas));
    }
    requests
}

/// A request without an end has either lost its answer, which is a trouble, or expects none.
fn ends_after(request: &Observation, fault: &Observation) -> bool {
    request.ended_at.map_or(request.is_trouble, |end| end > fault.position)
}

/// Asks a question of the most relevant faults, and gives the first one's answer the most room.
fn for_each_fault<'a>(
    faults: &[&Observation],
    question: impl Fn(&Observation) -> Steps<'a>,
) -> Steps<'a> {
    by_priority(faults.iter().take(MAX_EXAMINED_FAULTS).enumerate().map(|(index, fault)| {
        let mut steps = question(fault);
        steps.truncate(MAX_STEPS);
        (if index == 0 { Priority::High } else { Priority::Normal }, steps)
    }))
}

/// The nodes that a fault strikes. One that names none strikes all.
fn struck_by(evidence: &Evidence<'_>, fault: &Observation) -> Vec<u32> {
    match fault.nodes().next() {
        Some(_) => fault.nodes().collect(),
        None => evidence.links.nodes.iter().copied().collect(),
    }
}
