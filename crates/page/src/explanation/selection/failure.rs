//! The steps in which a failure shows, and those just before them.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use quorate_history::Step;

use super::evidence::{Evidence, Steps, few_of_each_kind, in_turns};
use crate::explanation::observation::Category;
use crate::explanation::symptom::{MAX_OPERATIONS, steps_of};

/// A question about one moment gives at most so many steps.
const MAX_STEPS: usize = 4;

/// The answers that contradict each other, or else the last step of a witness. A wrong notification
/// of a watch comes with the one before it.
pub(super) fn symptoms<'a>(evidence: &Evidence<'a>) -> Steps<'a> {
    let operations = operations(evidence);
    let mut steps = Vec::from_iter(operations.iter().filter_map(|it| evidence.at(*it.end())));
    let notifications = steps_of(evidence.links, evidence.finding).filter(|(_, id, step)| {
        evidence.finding.wrong == Some(*id) && matches!(step, Step::Watch(_))
    });
    let notifications = Vec::from_iter(notifications.filter_map(|it| evidence.at(it.0)));
    steps.extend(notifications.into_iter().nth_back(1));
    if steps.is_empty() {
        steps.extend(last_steps(evidence).first());
    }
    steps
}

/// The requests of those operations, and what the servers did before they answered.
pub(super) fn work_for_operations<'a>(evidence: &Evidence<'a>) -> Steps<'a> {
    in_turns(operations(evidence).into_iter().map(|operation| {
        let client = evidence.links.events[*operation.end()].node;
        let during =
            evidence.before(*operation.end()).take_while(|it| operation.contains(&it.position));
        let work = during.filter(|it| match it.category {
            Category::Request => it.node == client,
            category => category != Category::Operation,
        });
        let mut work = Vec::from_iter(few_of_each_kind(work, 1));
        // The operation's own step says nearly the same as its request.
        work.sort_by_key(|it| it.category == Category::Request);
        work.truncate(MAX_STEPS);
        work
    }))
}

/// What the witnesses did last, if no wrong answer shows the failure.
pub(super) fn last_steps<'a>(evidence: &Evidence<'a>) -> Steps<'a> {
    if !operations(evidence).is_empty() {
        return Vec::new();
    }
    let witnesses = &evidence.witnesses;
    let own =
        evidence.before(evidence.end).filter(|it| witnesses.is_empty() || it.involves(witnesses));
    few_of_each_kind(own, 1).take(MAX_STEPS).collect()
}

/// The positions at which the finding's operations begin and end: the wrong one, and then the latest.
fn operations(evidence: &Evidence<'_>) -> Vec<RangeInclusive<usize>> {
    let mut spans = BTreeMap::new();
    for (position, id, _) in steps_of(evidence.links, evidence.finding) {
        spans.entry(id).or_insert((position, position)).1 = position;
    }
    let mut spans = Vec::from_iter(spans);
    spans.sort_by_key(|(id, (_, last))| Reverse((evidence.finding.wrong == Some(*id), *last)));
    spans.into_iter().take(MAX_OPERATIONS).map(|(_, (first, last))| first..=last).collect()
}
