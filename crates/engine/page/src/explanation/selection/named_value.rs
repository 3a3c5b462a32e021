//! Reads the values in a failure's text, and recognises them in the steps of a run.
//!
//! An id such as `k7` or `4711` speaks for itself. A small number is everywhere, so the words beside
//! it have to decide. A user's message has no structure that we know, and this is the one place that
//! guesses at its grammar: it takes a final `s` for an English plural. Where that is wrong, a report
//! follows a number too many or too few. No verdict or signature depends on it.

use std::collections::{BTreeMap, BTreeSet};

use super::evidence::Steps;
use crate::explanation::differences::MAX_OCCASIONAL;
use crate::explanation::observation::{Category, Observation};
use crate::explanation::tokens;

/// A shorter word is no name.
const MIN_NAME_LETTERS: usize = 3;
/// A number with fewer digits could mean anything.
const MIN_DIGITS_OF_ID: usize = 3;
const PLURAL_ENDING: char = 's';

/// A number, an id or a word of the failure's text.
pub(super) struct NamedValue {
    /// The word before it, in the singular and in lower case. Empty if there is none.
    noun: String,
    pub(super) value: String,
}

impl NamedValue {
    /// All that may identify something in a text.
    pub(super) fn all_in(text: &str) -> Vec<NamedValue> {
        let words = Vec::from_iter(tokens::of(text));
        let mut values = Vec::new();
        for (index, word) in words.iter().enumerate() {
            let may_identify = tokens::is_value(word) || word.len() >= MIN_NAME_LETTERS;
            if may_identify && !is_count(&words, index) {
                let noun = singular(words[..index].last().unwrap_or(&"")).to_lowercase();
                values.push(NamedValue { noun, value: (*word).to_owned() });
            }
        }
        values
    }

    /// Whether one of its mentions means the same thing as the failure for sure.
    pub(super) fn is_certain_in(&self, mentions: &[&Observation]) -> bool {
        !is_small_number(&self.value) || mentions.iter().any(|step| self.has_noun_in(step))
    }

    /// The steps that are about this value, in the order of time.
    pub(super) fn mentions<'a>(&self, steps: &[&'a Observation]) -> Steps<'a> {
        let with_value = steps.iter().copied().filter(|it| self.count_in(it) > 0);
        if !is_small_number(&self.value) {
            // A plain word in a path is in each operation on that file.
            let is_id = tokens::is_value(&self.value);
            return with_value.filter(|it| is_id || !it.is_on_disk()).collect();
        }
        let wanted = BTreeSet::from_iter(with_value.map(Observation::kind));
        let mut kinds: BTreeMap<_, Steps<'a>> = BTreeMap::new();
        for step in steps.iter().filter(|it| wanted.contains(&it.kind())) {
            kinds.entry(step.kind()).or_default().push(step);
        }
        let mut mentions = Vec::from_iter(kinds.into_values().flat_map(|it| self.standing_out(it)));
        mentions.sort_by_key(|it| it.position);
        mentions
    }

    /// Of the steps of one kind, those that are about this small number.
    fn standing_out<'a>(&self, mut alike: Steps<'a>) -> Steps<'a> {
        // Each `LIMIT 1` has a 1, and is not about order 1.
        let constant = alike.iter().map(|it| self.count_in(it)).min().unwrap_or(0);
        let is_rare_kind = alike.len() <= MAX_OCCASIONAL;
        alike.retain(|step| {
            if step.category == Category::Transition && !self.noun.is_empty() {
                // A state machine counts entries, terms and revisions, all from 1.
                self.follows_noun_in(step)
            } else if self.count_in(step) > constant {
                // A log is full of other numbers, such as those of threads.
                step.category != Category::Output || self.has_noun_in(step)
            } else {
                // A few steps cannot show that the number is a constant.
                constant > 0 && is_rare_kind && self.has_noun_in(step)
            }
        });
        alike
    }

    fn count_in(&self, step: &Observation) -> usize {
        // A search is much faster than splitting the text.
        let may_have = step.action.contains(&self.value) || step.answer.contains(&self.value);
        if may_have { step.tokens().filter(|it| *it == self.value).count() } else { 0 }
    }

    fn follows_noun_in(&self, step: &Observation) -> bool {
        let mut pairs = step.tokens().zip(step.tokens().skip(1));
        pairs.any(|(word, value)| value == self.value && self.is_noun(word))
    }

    /// A value of a client's operation has no noun, and belongs to operations.
    fn has_noun_in(&self, step: &Observation) -> bool {
        match self.noun.is_empty() {
            true => step.category == Category::Operation,
            false => step.tokens().any(|word| self.is_noun(word)),
        }
    }

    /// Tables and routes are named in the plural: "order 7" is at `/orders/7`.
    fn is_noun(&self, word: &str) -> bool {
        singular(word).eq_ignore_ascii_case(&self.noun)
    }
}

/// Whether a word is like the 2 of "order 1 was charged 2 times", which would lead to order 2. The
/// first value is never a count, since a verb may end like a plural: "order 1 exists".
fn is_count(words: &[&str], index: usize) -> bool {
    is_small_number(words[index])
        && words[..index].iter().any(|it| tokens::is_value(it))
        && words.get(index + 1).is_some_and(|it| is_plural(it))
}

pub(super) fn is_small_number(word: &str) -> bool {
    word.len() < MIN_DIGITS_OF_ID && word.bytes().all(|it| it.is_ascii_digit())
}

/// The length rules out "is", "was" and "has".
fn is_plural(word: &str) -> bool {
    word.strip_suffix(PLURAL_ENDING).is_some_and(|name| name.len() >= MIN_NAME_LETTERS)
}

/// Both sides of a comparison go through this, so a word such as "address" still equals itself.
fn singular(word: &str) -> &str {
    word.trim_end_matches(PLURAL_ENDING)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_are_dropped_but_never_an_id_or_the_first_value() {
        for (text, expected) in [
            ("order 1 was charged 2 times", &["1"][..]),
            ("order 1 exists, and order 2 was lost", &["1", "2"]),
            ("order 1 waits, and order 4711 exists", &["1", "4711"]),
            ("Auftrag 1 wurde 2 mal bezahlt", &["1", "2"]),
        ] {
            let values = NamedValue::all_in(text).into_iter().map(|it| it.value);
            assert_eq!(Vec::from_iter(values.filter(|it| tokens::is_value(it))), expected);
        }
    }
}
