//! The steps that stand out: those of a new kind, and those that should happen only once.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::evidence::{Evidence, Steps, few_of_each, few_of_each_kind};
use super::turns::in_turns;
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
pub(super) fn novelties<'a>(evidence: &Evidence<'a>) -> Steps<'a> {
    let Some(first_fault) = evidence.faults().next() else { return Vec::new() };
    let at_start =
        BTreeSet::from_iter(evidence.before(first_fault.position).map(Observation::kind));
    let new = evidence
        .after(first_fault.position)
        .filter(|it| may_be_novelty(evidence, it) && !is_in_own_part_of_twin(evidence, it))
        // A service may complain while it waits for another to start, and then again after a fault.
        .filter(|it| it.is_trouble || !at_start.contains(&it.kind()));
    let mut steps = Vec::from_iter(few_of_each_kind(new, 1));
    sort_by_relevance(evidence, &mut steps);
    steps.sort_by_key(|it| at_start.contains(&it.kind()));
    let steps =
        few_of_each(steps, MAX_NOVELTIES_OF_NODE, |it| (it.node, it.category, it.is_trouble));
    // Each fault causes errors, which must not hide the quiet step that is wrong.
    let (troubles, others): (_, Steps<'a>) = steps.partition(|it| it.is_trouble);
    let others = others.into_iter().flat_map(|it| [Some(it), contrast_to(evidence, it)]);
    in_turns([troubles, others.flatten().collect()])
}

fn may_be_novelty(evidence: &Evidence<'_>, step: &Observation) -> bool {
    match step.category {
        Category::Request | Category::Transition => !evidence.is_echo(step),
        Category::Lifecycle | Category::FileName | Category::Output => true,
        // The first two have their own questions, and the others tell little by their kind.
        Category::Fault | Category::Operation | Category::Step | Category::FileData => false,
    }
}

fn is_in_own_part_of_twin(evidence: &Evidence<'_>, step: &Observation) -> bool {
    evidence.twin.is_some_and(|twin| !twin.shares(step) && !twin.lacks(step))
}

/// Those steps come first that share words with the failure or with the struck files, and then
/// those of the struck nodes.
fn sort_by_relevance(evidence: &Evidence<'_>, steps: &mut [&Observation]) {
    let struck = Vec::from_iter(evidence.faults().flat_map(Observation::nodes));
    let words = words_of_failure(evidence);
    steps.sort_by_cached_key(|step| {
        let text = step.action.to_lowercase();
        let shared = words.iter().filter(|word| text.contains(*word)).count();
        (Reverse(shared), !step.involves(&struck), step.category)
    });
}

/// The last time that the same request got another answer, which shows what is new about this one.
fn contrast_to<'a>(evidence: &Evidence<'a>, step: &Observation) -> Option<&'a Observation> {
    let mut earlier = evidence.work_before(step.position);
    earlier.find(|it| it.identity() == step.identity() && it.outcome != step.outcome)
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
    let transitions = Vec::from_iter(evidence.all_of(Category::Transition).rev());
    let mut counts = BTreeMap::new();
    transitions.iter().for_each(|it| *counts.entry(it.kind()).or_insert(0) += 1);
    let failing_nodes = &evidence.failing_nodes;
    let own =
        transitions.into_iter().filter(|it| failing_nodes.is_empty() || it.is_at(failing_nodes));
    let rare =
        own.filter(|it| counts[&it.kind()] <= MAX_OCCASIONAL && !evidence.repeats_an_operation(it));
    few_of_each_kind(rare, 1).take(2 * MAX_NOVELTIES_OF_NODE).collect()
}

/// Groups of equal requests, of a kind whose requests mostly differ: a charge that is retried, or two
/// writes of the same new balance. The kind with the fewest such groups comes first.
pub(super) fn repeats<'a>(evidence: &Evidence<'a>) -> Vec<Steps<'a>> {
    let mut shapes: BTreeMap<&str, BTreeMap<&str, Steps<'a>>> = BTreeMap::new();
    for step in evidence.all_of(Category::Request).filter(|it| !evidence.is_echo(it)) {
        shapes.entry(&step.shape).or_default().entry(&step.action).or_default().push(step);
    }
    let mut repeats = Vec::new();
    for groups in shapes.into_values() {
        let (single, repeated): (Vec<_>, Vec<_>) =
            groups.into_values().partition(|it| it.len() == 1);
        let Some(rarity) = single.len().checked_div(repeated.len()) else { continue };
        let unusual = repeated.into_iter().filter(|it| is_unusual_repeat(evidence, it));
        // What a service sends at each start is repeated too, but has no other values to stand out from.
        let stands_out = rarity > 0 || evidence.twin.is_some() && !single.is_empty();
        repeats.extend(unusual.filter(|_| stands_out).map(|it| (rarity, it)));
    }
    repeats.sort_by_key(|(rarity, group)| (Reverse(*rarity), group[0].position));
    repeats.into_iter().map(|(_, group)| group).collect()
}

/// Many copies are polling, and copies that the twin has too do no harm.
fn is_unusual_repeat(evidence: &Evidence<'_>, copies: &[&Observation]) -> bool {
    copies.len() <= MAX_OCCASIONAL
        && evidence.twin.is_none_or(|twin| copies.iter().any(|it| twin.lacks(it)))
}

/// A repeat, if possible one with a value of the failure, and the requests that led to each copy.
pub(super) fn with_their_reads<'a>(
    evidence: &Evidence<'a>,
    repeats: &[Steps<'a>],
    mentions: &[&Observation],
) -> Steps<'a> {
    let related =
        repeats.iter().find(|group| mentions.iter().any(|it| it.identity() == group[0].identity()));
    // A total that is wrong is mentioned only where it is read, which tells nothing of the cause.
    let Some(group) = related.or(repeats.first()) else {
        return Vec::new();
    };
    let mut steps = group.clone();
    for distance in 0..EARLIER_REQUESTS {
        steps.extend(group.iter().filter_map(|copy| request_before(evidence, copy, distance)));
    }
    steps
}

/// An earlier request on the same connection, or else of the same node, which may connect anew for each.
fn request_before<'a>(
    evidence: &Evidence<'a>,
    request: &Observation,
    distance: usize,
) -> Option<&'a Observation> {
    let earlier = || evidence.work_before(request.position).filter(|it| it.connection.is_some());
    let on_connection = earlier().filter(|it| it.connection == request.connection).nth(distance);
    on_connection.or_else(|| earlier().filter(|it| it.node == request.node).nth(distance))
}
