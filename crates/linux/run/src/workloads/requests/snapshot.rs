//! The answers of one round of reads, with an index of the values that they show.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Value;

use super::document::{child, entries, is_key_of_entry, text_of};
use super::placeholders::words_in;

/// So many characters before a number in a text tell its place from others.
const CONTEXT_CHARACTERS: usize = 12;
/// It parts the path of a text from the characters before a value in that.
const CONTEXT: char = '\u{1}';

/// One answer to a read.
#[derive(Clone, Debug)]
pub(super) struct Page {
    pub(super) read: usize,
    /// The item that the read has asked for. Without one it is a list.
    pub(super) item: Option<usize>,
    /// It is null if the server has found nothing.
    pub(super) document: Arc<Value>,
    pub(super) summary: Arc<str>,
}

/// A place at which a read shows values: a field of its answers, such as `orders[].id`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct AnswerField {
    pub(super) read: usize,
    path: String,
}

/// One occurrence of a value.
#[derive(Clone, Debug)]
pub(super) struct Sighting<'a> {
    pub(super) place: AnswerField,
    /// That of its page.
    pub(super) item: Option<usize>,
    pub(super) record: Record<'a>,
}

/// The innermost entry of a list around a value, or else the whole answer.
#[derive(Clone, Debug)]
pub(super) struct Record<'a> {
    pub(super) path: Arc<str>,
    pub(super) value: &'a Value,
}

pub(super) struct Snapshot<'a> {
    pub(super) pages: &'a [Page],
    /// By the number in the word, each with its placeholder.
    words: BTreeMap<usize, Vec<(&'static str, Sighting<'a>)>>,
    /// Those of the lists. A longer text is here with each of its parts that may be an id.
    values: BTreeMap<String, Vec<Sighting<'a>>>,
}

impl AnswerField {
    pub(super) fn new(read: usize, path: &str) -> AnswerField {
        AnswerField { read, path: path.to_owned() }
    }

    pub(super) fn path(&self) -> &str {
        self.path.split(CONTEXT).next().unwrap_or_default()
    }

    pub(super) fn is_within_text(&self) -> bool {
        self.path.contains(CONTEXT)
    }
}

impl<'a> Snapshot<'a> {
    pub(super) fn of(pages: &'a [Page]) -> Snapshot<'a> {
        let mut snapshot = Snapshot { pages, words: BTreeMap::new(), values: BTreeMap::new() };
        for page in pages {
            snapshot.add(page, "", &page.document, &Record::new("", &page.document));
        }
        snapshot
    }

    fn add(&mut self, page: &Page, path: &str, value: &'a Value, record: &Record<'a>) {
        match value {
            Value::Array(items) => {
                let path = format!("{path}[]");
                items.iter().for_each(|it| self.add(page, &path, it, &Record::new(&path, it)));
            }
            Value::Object(fields) => {
                for (key, inner) in fields {
                    if is_key_of_entry(key) {
                        let path = child(path, "*");
                        let record = Record::new(&path, inner);
                        self.add_text(page, &path, key, &record);
                        self.add(page, &path, inner, &record);
                    } else {
                        self.add(page, &child(path, key), inner, record);
                    }
                }
            }
            _ => text_of(value).iter().for_each(|text| self.add_text(page, path, text, record)),
        }
    }

    fn add_text(&mut self, page: &Page, path: &str, text: &str, record: &Record<'a>) {
        let at = |path: &str| Sighting {
            place: AnswerField::new(page.read, path),
            item: page.item,
            record: record.clone(),
        };
        for word in words_in(text) {
            self.words.entry(word.item).or_default().push((word.placeholder, at(path)));
        }
        if page.item.is_some() {
            return;
        }
        self.values.entry(text.to_owned()).or_default().push(at(path));
        for (context, token) in tokens(text).into_iter().filter(|(_, token)| *token != text) {
            let sighting = at(&format!("{path}{CONTEXT}{context}"));
            self.values.entry(token.to_owned()).or_default().push(sighting);
        }
    }

    /// Where the lists and an item's own pages show its words.
    pub(super) fn words_of(&self, item: usize) -> Vec<&(&'static str, Sighting<'a>)> {
        let all = self.words.get(&item).into_iter().flatten();
        all.filter(|(_, it)| it.item.is_none_or(|own| own == item)).collect()
    }

    pub(super) fn sightings_of(&self, value: &str) -> &[Sighting<'a>] {
        self.values.get(value).map_or(&[], Vec::as_slice)
    }

    /// How often each place shows a value.
    pub(super) fn counts_of(&self, value: &str) -> BTreeMap<AnswerField, u32> {
        let mut counts = BTreeMap::new();
        for sighting in self.sightings_of(value) {
            *counts.entry(sighting.place.clone()).or_default() += 1;
        }
        counts
    }

    pub(super) fn values_at(&self, place: &AnswerField) -> BTreeSet<&str> {
        let found = self.values.iter().filter(|(_, all)| all.iter().any(|it| it.place == *place));
        found.map(|(value, _)| value.as_str()).collect()
    }
}

impl<'a> Record<'a> {
    pub(super) fn new(path: &str, value: &'a Value) -> Record<'a> {
        Record { path: path.into(), value }
    }
}

/// How many entries the pages of a list have together.
pub(super) fn length_of(pages: &[Page], read: usize) -> usize {
    let own = pages.iter().filter(|it| it.read == read && it.item.is_none());
    let own = Vec::from_iter(own.map(|it| &*it.document));
    let before = std::iter::once(None).chain(own.iter().copied().map(Some));
    own.iter().zip(before).map(|(page, before)| entries(page, before).len()).sum()
}

/// The parts of a text that have a digit, each after the characters before it.
fn tokens(text: &str) -> Vec<(&str, &str)> {
    let is_part = |it: char| it.is_ascii_alphanumeric() || "-_".contains(it);
    let mut tokens = Vec::new();
    let mut last_end = 0;
    let mut start = 0;
    for piece in text.split_inclusive(|it| !is_part(it)) {
        let token = piece.trim_end_matches(|it| !is_part(it));
        if token.contains(|it: char| it.is_ascii_digit()) {
            let before = &text[last_end..start];
            let first = before.char_indices().rev().take(CONTEXT_CHARACTERS).last();
            tokens.push((&before[first.map_or(0, |(at, _)| at)..], token));
            last_end = start + token.len();
        }
        start += piece.len();
    }
    tokens
}
