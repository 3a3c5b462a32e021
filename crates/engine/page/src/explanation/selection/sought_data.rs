//! The keys and values whose writes a report looks for.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use quorate_history::{OperationId, Step};
use serde_json::{Value, json};

use super::evidence::Evidence;
use super::named_value::NamedValue;
use super::{failure, values};
use crate::explanation::symptom::steps_of;
use crate::explanation::tokens;

/// Each key and value takes a search of all writes, and a read of a range may have thousands.
const MAX_TEXTS: usize = 8;

/// What an operation has read or written, or a value that a check names.
#[derive(Default)]
pub(super) struct SoughtData {
    keys: Vec<String>,
    pub(super) values: Vec<String>,
    pub(super) is_wrong_answer: bool,
    /// The positions between which it was written, if they are known.
    pub(super) written_during: Option<RangeInclusive<usize>>,
}

/// The data of the wrong answer, and then that of the operations which contradict it.
pub(super) fn of_failure(evidence: &Evidence<'_>, named: &[NamedValue]) -> Vec<SoughtData> {
    let operations = failure::operations_with_ids(evidence);
    if operations.is_empty() {
        return of_message(evidence, named);
    }
    let all = operations.into_iter().map(|(id, span)| of_operation(evidence, id, span));
    // The operation that wrote a stale value did nothing wrong, so it comes last.
    let mut seen = BTreeSet::new();
    let (new, repeated): (Vec<_>, Vec<_>) = all.partition(|it| seen.insert(it.values.clone()));
    new.into_iter().chain(repeated).collect()
}

fn of_message(evidence: &Evidence<'_>, named: &[NamedValue]) -> Vec<SoughtData> {
    let mut texts = Vec::from_iter(named.iter().map(|it| it.value.clone()));
    // An id that is only in files has no mentions, so no other question follows it.
    if !texts.iter().any(|it| tokens::is_value(it)) {
        texts.extend(
            values::named_by(evidence.about).map(|it| it.value).find(|it| tokens::is_value(it)),
        );
    }
    texts.into_iter().map(|it| SoughtData { values: vec![it], ..SoughtData::default() }).collect()
}

fn of_operation(
    evidence: &Evidence<'_>,
    id: OperationId,
    span: RangeInclusive<usize>,
) -> SoughtData {
    let is_wrong_answer = evidence.finding.wrong == Some(id);
    let mut data = SoughtData { is_wrong_answer, ..SoughtData::default() };
    data.add("", &json!(evidence.links.requests.get(&id)));
    let is_write = !data.values.is_empty();
    for (.., step) in steps_of(evidence.links, evidence.finding).filter(|it| it.1 == id) {
        if let Step::Ok(answer) = step {
            data.add("", &json!(answer));
        }
    }
    if is_write {
        data.written_during = Some(span);
    } else if data.values.is_empty() {
        // Any earlier write of the key may have removed it.
        data.written_during = Some(0..=*span.end());
    }
    data
}

impl SoughtData {
    /// Adds a part of a request or an answer, by the fields that all models of a history share.
    fn add(&mut self, field: &str, part: &Value) {
        let text = match part {
            Value::Object(fields) => {
                return fields.iter().for_each(|(name, it)| self.add(name, it));
            }
            Value::Array(items) => return items.iter().for_each(|it| self.add(field, it)),
            Value::String(text) => text.trim().to_owned(),
            Value::Number(number) => number.to_string(),
            Value::Null | Value::Bool(_) => return,
        };
        let texts = match field {
            "key" => &mut self.keys,
            "value" | "new" => &mut self.values,
            _ => return,
        };
        if !text.is_empty() && texts.len() < MAX_TEXTS && !texts.contains(&text) {
            texts.push(text);
        }
    }

    pub(super) fn has_key_in(&self, text: &str) -> bool {
        offsets_of_any(&self.keys, text).next().is_some()
    }

    /// Where a text has a value nearest to a key, or else either.
    pub(super) fn offset_in(&self, text: &str) -> usize {
        let keys = Vec::from_iter(offsets_of_any(&self.keys, text));
        let value = offsets_of_any(&self.values, text)
            .min_by_key(|value| keys.iter().map(|key| key.abs_diff(*value)).min());
        value.or(keys.last().copied()).unwrap_or(0)
    }
}

fn offsets_of_any(phrases: &[String], text: &str) -> impl Iterator<Item = usize> {
    phrases.iter().flat_map(move |phrase| tokens::offsets_of(phrase, text))
}
