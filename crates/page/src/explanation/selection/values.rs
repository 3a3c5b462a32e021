//! Follows the values that a failure names, such as the 17 of "order 17 was charged 2 times".

use std::collections::{BTreeMap, BTreeSet};

use super::evidence::{Evidence, Steps, few_of_each_kind, in_turns};
use crate::explanation::differences::MAX_OCCASIONAL;
use crate::explanation::observation::{Category, Observation};
use crate::explanation::tokens;
use crate::log_line::log_message;
use crate::trace::Entity;

/// A failure is followed by at most so many of its values.
const MAX_VALUES: usize = 3;
/// They are chosen among so many, since each takes a search of the whole run.
const MAX_CANDIDATES: usize = 16;
/// A shorter word is no name.
const MIN_NAME_LETTERS: usize = 3;
/// A number with fewer digits could mean anything.
const MIN_DIGITS_OF_ID: usize = 3;
/// A value gives at most so many steps.
const MAX_STEPS: usize = 14;

/// A value of the failure's text, with the word before it.
pub(super) struct NamedValue {
    noun: String,
    value: String,
}

/// The steps that mention the failure's values. Of many, those come first that are nearest to where
/// things went wrong: a repeated request, the deciding fault, or else the failure.
pub(super) fn mentions<'a>(evidence: &Evidence<'a>, repeats: &[Steps<'a>]) -> Steps<'a> {
    in_turns(of_failure(evidence).iter().map(|value| {
        let mut steps = value.mentions(&evidence.steps);
        steps.retain(|it| !evidence.repeats_an_operation(it) && !evidence.is_periodic(it));
        let is_mention = |step: &&&Observation| {
            steps.binary_search_by_key(&step.position, |it| it.position).is_ok()
        };
        let repeat = repeats.iter().filter_map(|group| group.last()).find(is_mention).copied();
        let centre = repeat.or(evidence.deciding_fault()).map_or(evidence.end, |it| it.position);
        let (earlier, later) = steps.split_at(steps.partition_point(|it| it.position <= centre));
        let earlier = few_of_each_kind(earlier.iter().rev().copied(), 2);
        let later = few_of_each_kind(later.iter().copied(), 2);
        // The last write of a value may lie far from there, but it decides what the check reads.
        let last = few_of_each_kind(steps.iter().rev().copied(), 1);
        let near = in_turns([earlier.collect(), later.collect()]);
        let mut steps = in_turns([near.clone(), near, last.collect()]);
        steps.truncate(MAX_STEPS);
        // A line of a log mostly repeats a request.
        steps.sort_by_key(|it| it.category == Category::Output);
        steps
    }))
}

/// The first step of each state machine with one of the failure's values, which has brought it there.
pub(super) fn origins<'a>(evidence: &Evidence<'a>) -> Steps<'a> {
    let transitions = Vec::from_iter(
        evidence.steps.iter().copied().filter(|it| it.category == Category::Transition),
    );
    if transitions.is_empty() {
        return transitions;
    }
    in_turns(of_failure(evidence).iter().map(|value| {
        let mut nodes = BTreeSet::new();
        let mut steps = value.mentions(&transitions);
        steps.retain(|it| nodes.insert(it.node));
        steps.sort_by_key(|it| !it.is_at(&evidence.failing_nodes));
        steps.truncate(MAX_OCCASIONAL);
        steps
    }))
}

/// The values that identify something in this run. If none does for sure, the rarest word of the
/// failure that requests have, which may be a name.
pub(super) fn of_failure(evidence: &Evidence<'_>) -> Vec<NamedValue> {
    let mut seen = BTreeSet::new();
    let named = named_by(evidence.about).into_iter().filter(|it| seen.insert(it.value.clone()));
    let (values, words): (Vec<_>, Vec<_>) = named.partition(|it| tokens::is_value(&it.value));
    let with_mentions = |all: Vec<NamedValue>| {
        let all = all.into_iter().take(MAX_CANDIDATES).map(|it| (it.mentions(&evidence.steps), it));
        Vec::from_iter(all.filter(|(steps, _)| {
            steps.len() > 1 || steps.iter().any(|it| it.category == Category::Transition)
        }))
    };
    let (mut sure, doubtful): (Vec<_>, Vec<_>) =
        with_mentions(values).into_iter().partition(|(steps, value)| {
            !value.is_number_below(MIN_DIGITS_OF_ID) || steps.iter().any(|it| value.has_noun_in(it))
        });
    // A sentence names its subject first, but operations and invariants list common keys and terms too.
    if !evidence.finding.operations.is_empty() || !evidence.links.has_machines() {
        sure.sort_by_key(|(steps, _)| steps.len());
    }
    if sure.is_empty() {
        let in_requests =
            |steps: &Steps<'_>| steps.iter().filter(|it| it.category == Category::Request).count();
        let words = with_mentions(words)
            .into_iter()
            .filter(|(steps, _)| in_requests(steps) > MAX_OCCASIONAL);
        sure.extend(words.min_by_key(|(steps, _)| steps.len()));
        sure.extend(doubtful.into_iter().next());
    }
    sure.into_iter().take(MAX_VALUES).map(|(_, value)| value).collect()
}

fn named_by(about: &[Entity]) -> Vec<NamedValue> {
    let mut values = Vec::new();
    for entity in about.iter().filter(|it| !matches!(it, Entity::Topic(_) | Entity::Node(_))) {
        let text = log_message(&entity.to_text());
        let words = Vec::from_iter(tokens::of(&text));
        for (index, word) in words.iter().enumerate() {
            let noun = words[..index].last().unwrap_or(&"").trim_end_matches('s').to_lowercase();
            let named = NamedValue { noun, value: (*word).to_owned() };
            // After the subject, a small number before a plural is a count, as in "2 times".
            let is_count = named.is_number_below(MIN_DIGITS_OF_ID)
                && words[..index].iter().any(|it| tokens::is_value(it))
                && words
                    .get(index + 1)
                    .is_some_and(|it| it.len() > MIN_NAME_LETTERS && it.ends_with('s'));
            if !is_count && (tokens::is_value(word) || word.len() >= MIN_NAME_LETTERS) {
                values.push(named);
            }
        }
    }
    values
}

impl NamedValue {
    /// The steps that have the value more often than others of their kind do. Each `LIMIT 1` has a 1,
    /// and is not about order 1.
    pub(super) fn mentions<'a>(&self, steps: &[&'a Observation]) -> Steps<'a> {
        let mut kinds: BTreeMap<_, Vec<(usize, &Observation)>> = BTreeMap::new();
        let with_value = steps.iter().filter(|it| self.count_in(it) > 0);
        let wanted = BTreeSet::from_iter(with_value.map(|it| it.kind()));
        for step in steps.iter().filter(|it| wanted.contains(&it.kind())) {
            kinds.entry(step.kind()).or_default().push((self.count_in(step), step));
        }
        let mut mentions = Vec::new();
        for alike in kinds.into_values() {
            let fewest = alike.iter().map(|(count, _)| *count).min().unwrap_or(0);
            let is_about = |(count, step): &(usize, &Observation)| match self
                .is_number_below(MIN_DIGITS_OF_ID)
            {
                false => *count > 0 && (tokens::is_value(&self.value) || !step.is_on_disk()),
                // A state machine counts entries, terms and revisions, all from 1.
                true if step.category == Category::Transition && !self.noun.is_empty() => {
                    self.follows_noun_in(step)
                }
                true if *count > fewest => {
                    step.category != Category::Output || self.has_noun_in(step)
                }
                true => *count > 0 && alike.len() <= MAX_OCCASIONAL && self.has_noun_in(step),
            };
            mentions.extend(alike.iter().copied().filter(is_about).map(|(_, step)| step));
        }
        mentions.sort_by_key(|it| it.position);
        mentions
    }

    fn count_in(&self, step: &Observation) -> usize {
        let may_have = step.action.contains(&self.value) || step.answer.contains(&self.value);
        if may_have { step.tokens().filter(|it| *it == self.value).count() } else { 0 }
    }

    fn is_number_below(&self, digits: usize) -> bool {
        self.value.len() < digits && self.value.bytes().all(|it| it.is_ascii_digit())
    }

    fn follows_noun_in(&self, step: &Observation) -> bool {
        let mut pairs = step.tokens().zip(step.tokens().skip(1));
        pairs.any(|(noun, value)| {
            value == self.value && noun.trim_end_matches('s').eq_ignore_ascii_case(&self.noun)
        })
    }

    /// A value of a client's operation has no noun, and belongs to operations.
    fn has_noun_in(&self, step: &Observation) -> bool {
        match self.noun.as_str() {
            "" => step.category == Category::Operation,
            noun => step.tokens().any(|it| it.trim_end_matches('s').eq_ignore_ascii_case(noun)),
        }
    }
}
