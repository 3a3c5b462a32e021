//! What the reads show of one write, in terms that are the same for all writes of its kind.
//!
//! In HTML and other text, only the write's word and its id count. A field in `ignore` is left out
//! with all fields within it, also in the answer to a write.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::document::{last_name, scalars, text_of};
use super::ledger::{Item, State};
use super::placeholders::{ID, without_words};
use super::snapshot::{AnswerField, Record, Snapshot};

/// A longer word is more likely a token than a status.
const MAX_LENGTH_OF_STATUS: usize = 24;
/// A shorter text of a request may be in another field of an answer by chance.
const MIN_LENGTH_OF_ECHO: usize = 4;

/// How often the reads show each trace. One that is missing shows never.
pub(super) type Counts = BTreeMap<Trace, u32>;

/// One part of a footprint.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Trace {
    pub(super) sign: Sign,
    pub(super) place: AnswerField,
    /// Whether it is found by the write's id, which an unconfirmed one may lack.
    pub(super) needs_id: bool,
}

/// A report names the first kinds first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Sign {
    /// The value of this placeholder.
    Mark(&'static str),
    /// A read that asks for the write gets a record.
    Answer,
    /// A field of the write's record is a flag, a status, or what the request has sent.
    Value(String, String),
    /// A field has any other value. Times, counters and names of hosts may differ between writes.
    Filled(String),
    /// A field has this number. It counts only for an update that changes nothing else.
    Number(String, String),
}

/// All that is known about one of the user's writes.
#[derive(Clone, Debug, Default)]
pub(super) struct Footprints {
    /// The field of the answer that has the id.
    pub(super) id_in_answer: Option<String>,
    /// The field that has it in a record which shows a word at this place.
    pub(super) id_in_record: Option<(AnswerField, String)>,
    /// The places of lists that show the id. Elsewhere the same number is something else.
    pub(super) places_of_id: BTreeSet<AnswerField>,
    /// The values of its requests, each with the name of its field.
    pub(super) sent: BTreeSet<(String, String)>,
    /// Each state has the same traces, some with the count 0.
    pub(super) by_state: BTreeMap<State, Counts>,
}

impl Footprints {
    pub(super) fn id_of(&self, number: usize, item: &Item, seen: &Snapshot<'_>) -> Option<String> {
        item.id.clone().or_else(|| {
            let (place, field) = self.id_in_record.as_ref()?;
            let (_, sighting) =
                seen.words_of(number).into_iter().find(|it| it.1.place == *place)?;
            let found = scalars(sighting.record.value).into_iter().find(|(path, _)| path == field);
            text_of(found?.1)
        })
    }

    /// All that the reads show of the write with this number or this id.
    pub(super) fn observe(
        &self,
        number: Option<usize>,
        id: Option<&str>,
        seen: &Snapshot<'_>,
    ) -> Counts {
        let mut counts = Counts::new();
        let mut records = Vec::new();
        for (placeholder, it) in number.map(|it| seen.words_of(it)).unwrap_or_default() {
            add(&mut counts, Sign::Mark(placeholder), &it.place, false);
            records.extend(it.item.is_none().then(|| (it.place.read, it.record.clone(), false)));
        }
        for it in id.map_or(&[][..], |id| seen.sightings_of(id)) {
            if self.places_of_id.contains(&it.place) {
                add(&mut counts, Sign::Mark(ID), &it.place, true);
                records.push((it.place.read, it.record.clone(), true));
            }
        }
        for page in seen.pages.iter().filter(|it| it.item.is_some() && it.item == number) {
            let own = match &*page.document {
                Value::Array(all) => Vec::from_iter(all.iter().map(|it| Record::new("[]", it))),
                Value::Null => Vec::new(),
                whole => vec![Record::new("", whole)],
            };
            for record in own {
                add(&mut counts, Sign::Answer, &AnswerField::new(page.read, &record.path), false);
                records.push((page.read, record, false));
            }
        }
        for (position, (read, record, needs_id)) in records.iter().enumerate() {
            let is_same = |(_, other, by_id): &(usize, Record<'_>, bool)| {
                std::ptr::eq(other.value, record.value) && by_id == needs_id
            };
            if !records[..position].iter().any(is_same) {
                for sign in self.signs_in(record.value) {
                    add(&mut counts, sign, &AnswerField::new(*read, &record.path), *needs_id);
                }
            }
        }
        counts
    }

    /// A list within a record may be a log of attempts, so there only what was sent counts.
    fn signs_in(&self, record: &Value) -> Vec<Sign> {
        let mut signs = Vec::new();
        for (path, value) in scalars(record) {
            let Some(text) = text_of(value).map(|it| without_words(&it)) else { continue };
            let is_echo = self.sent.iter().any(|(name, sent)| {
                let is_distinct = value.is_string() && text.len() >= MIN_LENGTH_OF_ECHO;
                *sent == text && (is_distinct || name == last_name(&path))
            });
            let is_in_list = path.contains("[]");
            if is_echo || !is_in_list && is_status(&text) {
                signs.push(Sign::Value(path.clone(), text.clone()));
            }
            if !is_in_list {
                signs.extend(value.is_number().then(|| Sign::Number(path.clone(), text)));
                signs.push(Sign::Filled(path));
            }
        }
        signs
    }

    /// All traces by which its states differ.
    pub(super) fn traces(&self) -> impl Iterator<Item = &Trace> {
        self.by_state.get(&State::Written).into_iter().flat_map(Counts::keys)
    }
}

impl Sign {
    pub(super) fn field(&self) -> Option<&str> {
        match self {
            Sign::Value(path, _) | Sign::Filled(path) | Sign::Number(path, _) => Some(path),
            Sign::Mark(_) | Sign::Answer => None,
        }
    }
}

/// Whether a text is a word such as `paid` or `true`.
pub(super) fn is_status(text: &str) -> bool {
    text.len() <= MAX_LENGTH_OF_STATUS
        && text.chars().all(|it| it.is_alphabetic() || "_-".contains(it))
}

fn add(counts: &mut Counts, sign: Sign, place: &AnswerField, needs_id: bool) {
    *counts.entry(Trace { sign, place: place.clone(), needs_id }).or_default() += 1;
}
