//! The steps that stand out: those of a new kind, and those that should happen only once.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::evidence::{Evidence, Steps, few_of_each_kind};
use crate::explanation::differences::MAX_OCCASIONAL;
use crate::explanation::observation::{Category, Observation};

/// A request that is sent twice is shown with so many earlier ones of its sender, which may tell why.
const EARLIER_REQUESTS: usize = 2;

/// The first step of each kind that occurs neither before the faults nor in the twin's own part.
/// Without a fault, each kind of trouble counts.
pub(super) fn novelties<'a>(evidence: &Evidence<'a>) -> Steps<'a> {
    let Some(first_fault) = evidence.faults().next() else {
        return few_of_each_kind(evidence.before(evidence.end).filter(|it| it.is_trouble), 1)
            .collect();
    };
    let at_start =
        BTreeSet::from_iter(evidence.before(first_fault.position).map(Observation::kind));
    let in_twin = |step: &Observation| {
        evidence.twin.is_some_and(|it| {
            step.position >= it.shared && !it.only_failing.contains(&step.position)
        })
    };
    // A service may complain while it waits for another to start, and then again after a fault.
    let is_new =
        |it: &&Observation| !in_twin(it) && (it.is_trouble || !at_start.contains(&it.kind()));
    let later = evidence.after(first_fault.position).filter(|it| it.category != Category::Fault);
    let mut steps = Vec::from_iter(few_of_each_kind(later.filter(is_new), 1));
    // One talkative node must not crowd the others out.
    let mut counts = BTreeMap::new();
    steps.sort_by_key(|it| (!it.is_trouble, at_start.contains(&it.kind())));
    let mut numbered = Vec::from_iter(steps.into_iter().map(|step| {
        let count = counts.entry((step.node, step.category)).or_insert(0);
        *count += 1;
        (*count, step)
    }));
    numbered.sort_by_key(|(number, it)| (!it.is_trouble, *number, it.category));
    let (troubles, others) = numbered.into_iter().map(|it| it.1).partition(|it| it.is_trouble);
    super::evidence::in_turns([troubles, others])
}

/// Groups of equal requests, of a kind whose requests mostly differ: a charge that is retried, or two
/// writes of the same new balance. The kind with the fewest such groups comes first.
pub(super) fn repeats<'a>(evidence: &Evidence<'a>) -> Vec<Steps<'a>> {
    let mut shapes: BTreeMap<&str, BTreeMap<&str, Steps<'a>>> = BTreeMap::new();
    for step in evidence.steps.iter().filter(|it| it.category == Category::Request) {
        shapes.entry(&step.shape).or_default().entry(&step.action).or_default().push(step);
    }
    let is_only_here = |group: &Steps<'_>| {
        evidence
            .twin
            .is_none_or(|twin| group.iter().any(|it| twin.only_failing.contains(&it.position)))
    };
    let mut repeats = Vec::new();
    for groups in shapes.into_values() {
        let (single, repeated): (Vec<_>, Vec<_>) =
            groups.into_values().partition(|it| it.len() == 1);
        let Some(rarity) = single.len().checked_div(repeated.len()) else { continue };
        let unusual =
            repeated.into_iter().filter(|it| it.len() <= MAX_OCCASIONAL && is_only_here(it));
        repeats.extend(
            unusual.filter(|_| rarity > 0 || evidence.twin.is_some()).map(|it| (rarity, it)),
        );
    }
    repeats.sort_by_key(|(rarity, group)| (Reverse(*rarity), group[0].position));
    repeats.into_iter().map(|(_, group)| group).collect()
}

/// The first of the repeats that has to do with the failure, and the requests that led to each copy.
pub(super) fn with_their_reads<'a>(
    evidence: &Evidence<'a>,
    repeats: &[Steps<'a>],
    mentions: &[&Observation],
) -> Steps<'a> {
    let is_related = |group: &&Steps<'_>| {
        mentions.is_empty() || mentions.iter().any(|it| it.identity() == group[0].identity())
    };
    let Some(group) = repeats.iter().find(is_related) else { return Vec::new() };
    let mut steps = group.clone();
    for distance in 0..EARLIER_REQUESTS {
        steps.extend(group.iter().filter_map(|copy| {
            let earlier = || evidence.before(copy.position).filter(|it| it.connection.is_some());
            let on_connection =
                earlier().filter(|it| it.connection == copy.connection).nth(distance);
            on_connection.or_else(|| earlier().filter(|it| it.node == copy.node).nth(distance))
        }));
    }
    steps
}
