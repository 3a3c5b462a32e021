//! The steps that stand out: those of a new kind, and those that should happen only once.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::evidence::{Evidence, Steps, few_of_each_kind, in_turns};
use crate::explanation::differences::MAX_OCCASIONAL;
use crate::explanation::observation::{Category, Observation};
use crate::explanation::tokens;
use crate::trace::Entity;

/// A request that is sent twice is shown with so many earlier ones of its sender, which may tell why.
const EARLIER_REQUESTS: usize = 2;

/// One talkative node must not crowd the others out, so it adds at most so many new steps of a category.
const MAX_NOVELTIES_OF_NODE: usize = 3;
/// Shorter words are mostly those of any sentence.
const MIN_WORD_LETTERS: usize = 4;

/// The first step of each kind that occurs neither before the faults nor in the twin's own part.
/// Troubles take turns with the others. Of each, those come first that share words with the failure
/// or with the struck files.
pub(super) fn novelties<'a>(evidence: &Evidence<'a>) -> Steps<'a> {
    let Some(first_fault) = evidence.faults().next() else { return Vec::new() };
    let at_start =
        BTreeSet::from_iter(evidence.before(first_fault.position).map(Observation::kind));
    let is_in_twin = |step: &Observation| {
        evidence.twin.is_some_and(|it| {
            step.position >= it.shared && !it.only_failing.contains(&step.position)
        })
    };
    // A service may complain while it waits for another to start, and then again after a fault.
    let is_new =
        |it: &&Observation| !is_in_twin(it) && (it.is_trouble || !at_start.contains(&it.kind()));
    let later = evidence.after(first_fault.position).filter(|it| match it.category {
        Category::Request | Category::Transition => {
            !evidence.repeats_an_operation(it) && !it.is_between_replicas
        }
        Category::Lifecycle | Category::FileName | Category::Output => true,
        Category::Fault | Category::Operation | Category::Step | Category::FileData => false,
    });
    let mut steps = Vec::from_iter(few_of_each_kind(later.filter(is_new), 1));
    let struck = Vec::from_iter(evidence.faults().flat_map(Observation::nodes));
    let words = words_of_failure(evidence);
    steps.sort_by_cached_key(|step| {
        let text = step.action.to_lowercase();
        let shared = words.iter().filter(|word| text.contains(*word)).count();
        (at_start.contains(&step.kind()), Reverse(shared), !step.involves(&struck), step.category)
    });
    let mut counts = BTreeMap::new();
    steps.retain(|step| {
        let count = counts.entry((step.node, step.category, step.is_trouble)).or_insert(0);
        *count += 1;
        *count <= MAX_NOVELTIES_OF_NODE
    });
    let (troubles, others): (_, Steps<'a>) = steps.into_iter().partition(|it| it.is_trouble);
    // A request that gets a new answer comes with the last time that it got the old one.
    let with_contrast = others.into_iter().flat_map(|step| {
        let is_contrast =
            |it: &&Observation| it.identity() == step.identity() && it.outcome != step.outcome;
        [Some(step), evidence.work_before(step.position).find(is_contrast)]
    });
    in_turns([troubles, with_contrast.flatten().collect()])
}

fn words_of_failure(evidence: &Evidence<'_>) -> BTreeSet<String> {
    let texts = evidence.about.iter().filter_map(|entity| match entity {
        Entity::Text(text) => Some(text),
        _ => None,
    });
    let words = texts.chain(evidence.faults().map(|it| &it.action)).flat_map(|it| tokens::of(it));
    words.filter(|it| it.len() >= MIN_WORD_LETTERS).map(str::to_lowercase).collect()
}

/// The last steps of a rare kind at the state machines that the failure names: an election, a
/// snapshot, a change of the group.
pub(super) fn rare_transitions<'a>(evidence: &Evidence<'a>) -> Steps<'a> {
    let transitions =
        || evidence.before(evidence.end).filter(|it| it.category == Category::Transition);
    let mut counts = BTreeMap::new();
    transitions().for_each(|it| *counts.entry(it.kind()).or_insert(0) += 1);
    let failing_nodes = &evidence.failing_nodes;
    let own = transitions().filter(|it| failing_nodes.is_empty() || it.is_at(failing_nodes));
    let rare =
        own.filter(|it| counts[&it.kind()] <= MAX_OCCASIONAL && !evidence.repeats_an_operation(it));
    few_of_each_kind(rare, 1).take(2 * MAX_NOVELTIES_OF_NODE).collect()
}

/// Groups of equal requests, of a kind whose requests mostly differ: a charge that is retried, or two
/// writes of the same new balance. The kind with the fewest such groups comes first.
pub(super) fn repeats<'a>(evidence: &Evidence<'a>) -> Vec<Steps<'a>> {
    let mut shapes: BTreeMap<&str, BTreeMap<&str, Steps<'a>>> = BTreeMap::new();
    let requests = evidence.steps.iter().filter(|it| it.category == Category::Request);
    for step in requests.filter(|it| !evidence.repeats_an_operation(it) && !it.is_between_replicas)
    {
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
        // What a service sends at each start is repeated too, but has no other values to stand out from.
        let stands_out = rarity > 0 || evidence.twin.is_some() && !single.is_empty();
        repeats.extend(unusual.filter(|_| stands_out).map(|it| (rarity, it)));
    }
    repeats.sort_by_key(|(rarity, group)| (Reverse(*rarity), group[0].position));
    repeats.into_iter().map(|(_, group)| group).collect()
}

/// A repeat, if possible one with a value of the failure, and the requests that led to each copy.
pub(super) fn with_their_reads<'a>(
    evidence: &Evidence<'a>,
    repeats: &[Steps<'a>],
    mentions: &[&Observation],
) -> Steps<'a> {
    let is_related =
        |group: &&Steps<'_>| mentions.iter().any(|it| it.identity() == group[0].identity());
    // A total that is wrong is mentioned only where it is read, which tells nothing of the cause.
    let Some(group) = repeats.iter().find(is_related).or(repeats.first()) else {
        return Vec::new();
    };
    let mut steps = group.clone();
    for distance in 0..EARLIER_REQUESTS {
        steps.extend(group.iter().filter_map(|copy| {
            let earlier =
                || evidence.work_before(copy.position).filter(|it| it.connection.is_some());
            let on_connection =
                earlier().filter(|it| it.connection == copy.connection).nth(distance);
            on_connection.or_else(|| earlier().filter(|it| it.node == copy.node).nth(distance))
        }));
    }
    steps
}
