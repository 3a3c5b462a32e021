//! Follows the values that a failure names, such as the 17 of "order 17 was charged 2 times".

use std::collections::BTreeSet;

use super::evidence::{Evidence, Steps, few_of_each_kind};
use super::named_value::NamedValue;
use super::turns::{Priority, by_priority, in_turns};
use crate::explanation::differences::MAX_OCCASIONAL;
use crate::explanation::observation::{Category, Observation};
use crate::explanation::tokens;
use crate::trace::{Entity, log_message};

/// A failure is followed by at most so many of its values.
const MAX_VALUES: usize = 3;
/// They are chosen among so many, since each takes a search of the whole run.
const MAX_CANDIDATES: usize = 16;
/// A value gives at most so many steps.
const MAX_STEPS: usize = 14;

struct Candidate<'a> {
    value: NamedValue,
    mentions: Steps<'a>,
}

/// The values that identify something in this run, or else the best guesses.
pub(super) fn of_failure(evidence: &Evidence<'_>) -> Vec<NamedValue> {
    let (values, words) = named_by(evidence.about).partition(|it| tokens::is_value(&it.value));
    let (mut chosen, doubtful): (Vec<_>, Vec<_>) =
        candidates(evidence, values).partition(|it| it.value.is_certain_in(&it.mentions));
    // A sentence names its subject first, but operations and invariants list common keys and terms too.
    if !evidence.finding.operations.is_empty() || !evidence.links.has_machines() {
        chosen.sort_by_key(|it| it.mentions.len());
    }
    if chosen.is_empty() {
        chosen.extend(likeliest_name(candidates(evidence, words)));
        chosen.extend(doubtful.into_iter().next());
    }
    chosen.into_iter().take(MAX_VALUES).map(|it| it.value).collect()
}

/// Each value once.
pub(super) fn named_by(about: &[Entity]) -> impl Iterator<Item = NamedValue> {
    let mut seen = BTreeSet::new();
    about
        .iter()
        .filter(|it| !matches!(it, Entity::Topic(_) | Entity::Node(_) | Entity::ExitCode(_)))
        .flat_map(|it| NamedValue::all_in(&log_message(&it.to_text())))
        .filter(move |it| seen.insert(it.value.clone()))
}

/// The values that lead somewhere. A program's only mention of one is mostly the check that reads it.
fn candidates<'a>(
    evidence: &Evidence<'a>,
    values: Vec<NamedValue>,
) -> impl Iterator<Item = Candidate<'a>> {
    values.into_iter().take(MAX_CANDIDATES).filter_map(|value| {
        let mentions = value.mentions(&evidence.steps);
        let is_lead = mentions.len() > 1 || count_of(Category::Transition, &mentions) > 0;
        is_lead.then_some(Candidate { value, mentions })
    })
}

/// A name such as "alice" is in many requests, but in fewer than the words of their syntax.
fn likeliest_name<'a>(words: impl Iterator<Item = Candidate<'a>>) -> Option<Candidate<'a>> {
    words
        .filter(|it| count_of(Category::Request, &it.mentions) > MAX_OCCASIONAL)
        .min_by_key(|it| it.mentions.len())
}

fn count_of(category: Category, steps: &[&Observation]) -> usize {
    steps.iter().filter(|it| it.category == category).count()
}

/// The steps that mention the values. Those come first that are nearest to where things went wrong.
pub(super) fn mentions<'a>(
    evidence: &Evidence<'a>,
    values: &[NamedValue],
    repeats: &[Steps<'a>],
) -> Steps<'a> {
    in_turns(values.iter().map(|value| {
        let mut all = value.mentions(&evidence.steps);
        all.retain(|it| !evidence.repeats_an_operation(it) && !evidence.is_periodic(it));
        let near = outward_from(turning_point(evidence, &all, repeats), &all);
        // The last write of a value may lie far from there, but it decides what the check reads.
        let last = few_of_each_kind(all.into_iter().rev(), 1).collect();
        let mut steps = by_priority([(Priority::High, near), (Priority::Low, last)]);
        steps.truncate(MAX_STEPS);
        // A line of a log mostly repeats a request.
        steps.sort_by_key(|it| it.category == Category::Output);
        steps
    }))
}

/// Where things went wrong for a value: at a repeated request, the deciding fault, or else the failure.
fn turning_point(
    evidence: &Evidence<'_>,
    mentions: &[&Observation],
    repeats: &[Steps<'_>],
) -> usize {
    repeats
        .iter()
        .filter_map(|group| group.last().copied())
        .find(|copy| mentions.binary_search_by_key(&copy.position, |it| it.position).is_ok())
        .or(evidence.deciding_fault())
        .map_or(evidence.end, |it| it.position)
}

/// Each side keeps two steps of a kind, so that a request and its retry both show.
fn outward_from<'a>(position: usize, steps: &[&'a Observation]) -> Steps<'a> {
    let (earlier, later) = steps.split_at(steps.partition_point(|it| it.position <= position));
    let earlier = few_of_each_kind(earlier.iter().rev().copied(), 2);
    let later = few_of_each_kind(later.iter().copied(), 2);
    in_turns([earlier.collect(), later.collect()])
}

/// The first step of each state machine with one of the values, which has brought it there.
pub(super) fn origins<'a>(evidence: &Evidence<'a>, values: &[NamedValue]) -> Steps<'a> {
    let transitions = Vec::from_iter(evidence.all_of(Category::Transition));
    in_turns(values.iter().map(|value| {
        let mut nodes = BTreeSet::new();
        let mut steps = value.mentions(&transitions);
        steps.retain(|it| nodes.insert(it.node));
        steps.sort_by_key(|it| !it.is_at(&evidence.failing_nodes));
        steps.truncate(MAX_OCCASIONAL);
        steps
    }))
}

/// The requests before and after the mentions on their connections, such as `BEGIN` and `COMMIT`.
pub(super) fn requests_around<'a>(evidence: &Evidence<'a>, mentions: &[&Observation]) -> Steps<'a> {
    let mut around = Vec::new();
    for step in mentions.iter().filter(|it| it.connection.is_some()) {
        around.extend(evidence.before(step.position).find(|it| it.connection == step.connection));
        around.extend(evidence.after(step.position).find(|it| it.connection == step.connection));
    }
    around
}
