//! Turns the entities of events and failures into facts that can be compared: `entry 7`, `k1`, a
//! file, `vote`.
//!
//! quorate's own events and failures name their entities. Text that is not ours, such as a program's
//! output or a user's invariant, is searched for names, numbers and words, which connect it with
//! other events without any knowledge of the system.

use serde_json::Value;

use super::causal_links::CausalLinks;
use super::describe_disk::file_name;
use crate::trace::Entity;

/// A range such as `entries 5 to 9` yields at most this many numbers, the last ones.
const MAX_RANGE: u64 = 64;
/// A stem has at most this many letters, so that `commits` matches `committed`.
const STEM_LETTERS: usize = 5;

/// Words that are too common to be facts.
const STOP_WORDS: [&str; 44] = [
    "after", "all", "and", "another", "any", "are", "been", "before", "but", "can", "does", "each",
    "every", "for", "from", "get", "gets", "had", "has", "have", "instead", "its", "may", "none",
    "not", "one", "only", "other", "send", "sends", "some", "than", "that", "the", "then", "there",
    "this", "though", "was", "were", "what", "which", "who", "with",
];

/// A number, name or word that an event or a failure mentions.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fact {
    /// A number with the word before it: `entry 7`.
    Numbered(String, u64),
    /// A word with digits in it, or a file: `k1`, `n2`, `0.wal`.
    Name(String),
    /// A number, whatever it counts.
    Number(u64),
    /// The stem of a word.
    Word(String),
}

/// The facts of entities, each once.
pub(super) fn of_entities(entities: &[Entity], links: &CausalLinks<'_>) -> Vec<Fact> {
    let mut facts = Vec::new();
    for entity in entities {
        facts.extend(match entity {
            Entity::Entries(first, last) => of_counted("entry", *first, *last),
            Entity::Term(term) => of_counted("term", *term, *term),
            Entity::Revision(revision) => of_counted("revision", *revision, *revision),
            Entity::Lease(id) => of_counted("lease", *id, *id),
            Entity::Number(number) => vec![Fact::Number(*number)],
            Entity::File(path) => vec![Fact::Name(file_name(path))],
            // Names and identifiers become the facts that a user's text about them would have.
            Entity::Node(node) => of_text(&links.name(*node)),
            Entity::Topic(text) | Entity::Text(text) => of_text(text),
        });
    }
    facts.sort_unstable();
    facts.dedup();
    facts
}

/// The facts of an identifier or of text that is not ours, each once.
pub(super) fn of_text(text: &str) -> Vec<Fact> {
    let mut facts = Vec::new();
    // `noun` is the last word that may qualify numbers; `from` is the number before a `to`.
    let (mut noun, mut last, mut from) = (None::<String>, None, None);
    let tokens = text.split(|letter: char| !letter.is_alphanumeric() && !"_-./:".contains(letter));
    let mut tokens = tokens.map(|token| token.trim_end_matches(['.', ':'])).peekable();
    while let Some(token) = tokens.next() {
        // Durations identify nothing.
        if tokens.next_if(|next| ["s", "ms", "µs", "ns"].contains(next)).is_some() {
            continue;
        }
        if token.contains(['/', '.']) {
            facts.push(Fact::Name(file_name(token)));
            continue;
        }
        for word in words(token) {
            if let Ok(number) = word.parse::<u64>() {
                let first =
                    from.take().map_or(number, |from: u64| from.saturating_add(1).min(number));
                facts.extend(of_numbers(noun.as_deref(), first, number));
                last = Some(number);
            } else if word == "to" {
                from = last.take();
            } else if word.contains(|letter: char| letter.is_ascii_digit()) {
                facts.push(Fact::Name(word.to_owned()));
                (noun, last, from) = (None, None, None);
            } else if !word.eq_ignore_ascii_case("id") {
                let word = word.to_lowercase();
                let is_stop_word = word.chars().count() < 3 || STOP_WORDS.contains(&word.as_str());
                (noun, last, from) = ((!is_stop_word).then(|| stem(&word)), None, None);
                facts.extend(noun.clone().map(Fact::Word));
            }
        }
    }
    facts.sort_unstable();
    facts.dedup();
    facts
}

/// The facts of a changed field. A counter that grows also mentions the values in between.
pub(super) fn of_change(field: &str, before: &Value, now: &Value) -> Vec<Fact> {
    let mut facts = of_text(field);
    if let Some((before, now)) = before.as_u64().zip(now.as_u64()) {
        let noun = stem(field.rsplit('_').next().unwrap_or_default());
        facts.extend(of_numbers(Some(&noun), now.min(before.saturating_add(1)), now));
    }
    facts
}

/// The facts that a text such as `entries 5 to 9` would have.
fn of_counted(noun: &str, first: u64, last: u64) -> Vec<Fact> {
    let noun = stem(noun);
    of_numbers(Some(&noun), first, last).chain([Fact::Word(noun.clone())]).collect()
}

/// The facts of the numbers from `first` to `last`, limited by `MAX_RANGE`.
fn of_numbers(noun: Option<&str>, first: u64, last: u64) -> impl Iterator<Item = Fact> {
    (first.max(last.saturating_sub(MAX_RANGE))..=last).flat_map(move |number| {
        let numbered = noun.map(|noun| Fact::Numbered(noun.to_owned(), number));
        numbered.into_iter().chain([Fact::Number(number)])
    })
}

/// Splits a token such as `last_index`, `log-repaired` or `LeaseId` into words.
fn words(token: &str) -> Vec<&str> {
    let mut words = Vec::new();
    for part in token.split(['_', '-', ':']) {
        let (mut start, mut is_after_lower) = (0, false);
        for (at, letter) in part.char_indices() {
            if is_after_lower && letter.is_uppercase() {
                words.push(&part[start..at]);
                start = at;
            }
            is_after_lower = letter.is_lowercase();
        }
        words.push(&part[start..]);
    }
    words.retain(|word| !word.is_empty());
    words
}

fn stem(word: &str) -> String {
    let endings =
        [("ies", "y"), ("ied", "y"), ("ing", ""), ("ed", ""), ("es", ""), ("s", ""), ("e", "")];
    let stem = endings.iter().find_map(|(ending, instead)| {
        word.strip_suffix(ending)
            .filter(|rest| rest.len() >= 3)
            .map(|rest| rest.to_owned() + instead)
    });
    stem.as_deref().unwrap_or(word).chars().take(STEM_LETTERS).collect()
}
