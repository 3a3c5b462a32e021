//! Follows the values that a failure names, such as the 17 of "order 17 was charged 2 times".

use std::collections::BTreeMap;

use super::evidence::{Evidence, Steps, few_of_each_kind, in_turns};
use crate::explanation::differences::MAX_OCCASIONAL;
use crate::explanation::observation::{Category, Observation};
use crate::explanation::tokens;
use crate::log_line::log_message;
use crate::trace::Entity;

/// A failure is followed by at most so many of its values.
const MAX_VALUES: usize = 3;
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
        let steps = value.mentions(&evidence.steps);
        let is_mention = |step: &&&Observation| steps.iter().any(|it| it.position == step.position);
        let repeat = repeats.iter().filter_map(|group| group.last()).find(is_mention).copied();
        let centre = repeat.or(evidence.deciding_fault()).map_or(evidence.end, |it| it.position);
        let (earlier, later) = steps.split_at(steps.partition_point(|it| it.position <= centre));
        let earlier = few_of_each_kind(earlier.iter().rev().copied(), 2);
        let later = few_of_each_kind(later.iter().copied(), 2);
        let mut steps = in_turns([earlier.collect(), later.collect()]);
        steps.truncate(MAX_STEPS);
        // A line of a log mostly repeats a request.
        steps.sort_by_key(|it| it.category == Category::Output);
        steps
    }))
}

/// The values that identify something in this run. If none does for sure, the first that occurs.
pub(super) fn of_failure(evidence: &Evidence<'_>) -> Vec<NamedValue> {
    let mut sure = Vec::new();
    let mut doubtful = None;
    for value in named_by(evidence.about) {
        let steps = value.mentions(&evidence.steps);
        if steps.is_empty() || sure.iter().any(|it: &NamedValue| it.value == value.value) {
            continue;
        }
        if !value.is_short_number() || steps.iter().any(|it| value.has_noun_in(it)) {
            sure.push(value);
        } else {
            doubtful.get_or_insert(value);
        }
        if sure.len() == MAX_VALUES {
            break;
        }
    }
    if sure.is_empty() { Vec::from_iter(doubtful) } else { sure }
}

fn named_by(about: &[Entity]) -> Vec<NamedValue> {
    let mut values = Vec::new();
    for entity in about {
        let text = match entity {
            Entity::Text(text) | Entity::File(text) => log_message(text),
            Entity::Entries(_, last) => format!("entry {last}"),
            Entity::Revision(revision) => format!("revision {revision}"),
            Entity::Lease(lease) => format!("lease {lease}"),
            Entity::Term(term) => format!("term {term}"),
            Entity::Number(number) => number.to_string(),
            Entity::Topic(_) | Entity::Node(_) => continue,
        };
        let nouns = std::iter::once("").chain(tokens::of(&text));
        let named = nouns.zip(tokens::of(&text)).filter(|(_, it)| tokens::is_value(it));
        values.extend(named.map(|(noun, value)| NamedValue {
            noun: noun.trim_end_matches('s').to_lowercase(),
            value: value.to_owned(),
        }));
    }
    values
}

impl NamedValue {
    /// The steps that have the value more often than others of their kind do. Each `LIMIT 1` has a 1,
    /// and is not about order 1.
    pub(super) fn mentions<'a>(&self, steps: &[&'a Observation]) -> Steps<'a> {
        let mut kinds: BTreeMap<_, Vec<(usize, &Observation)>> = BTreeMap::new();
        for step in steps {
            kinds.entry(step.kind()).or_default().push((self.count_in(step), step));
        }
        let mut mentions = Vec::new();
        for alike in kinds.into_values() {
            let fewest = alike.iter().map(|(count, _)| *count).min().unwrap_or(0);
            let is_about = |(count, step): &(usize, &Observation)| match self.is_short_number() {
                false => *count > 0,
                true if *count > fewest => {
                    step.category == Category::Request || self.has_noun_in(step)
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

    fn is_short_number(&self) -> bool {
        self.value.len() < MIN_DIGITS_OF_ID && self.value.bytes().all(|it| it.is_ascii_digit())
    }

    /// A value of a client's operation has no noun, and belongs to operations.
    fn has_noun_in(&self, step: &Observation) -> bool {
        match self.noun.as_str() {
            "" => step.category == Category::Operation,
            noun => step.tokens().any(|it| it.trim_end_matches('s').eq_ignore_ascii_case(noun)),
        }
    }
}
