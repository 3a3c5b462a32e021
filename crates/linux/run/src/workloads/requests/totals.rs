//! The numbers to which each write adds the same, such as a counter, a balance or the length of a list.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::document::{child, is_within, last_name};
use super::ledger::State;
use super::snapshot::Page;

/// Sums of cents would not be exact as floating-point numbers, so all are counted in these parts.
const PARTS_OF_ONE: i128 = 1_000_000;
/// The name under which a list has its length.
pub(super) const LENGTH: &str = "(length)";
/// Such a number also grows by one with each write, but may skip some after a crash.
const NAMES_OF_SEQUENCES: [&str; 6] = ["seq", "version", "revision", "index", "offset", "cursor"];

/// By the read and the path. One that is missing is 0.
pub(super) type Numbers = BTreeMap<(usize, String), i128>;

/// One such number.
#[derive(Clone, Debug)]
pub(super) struct Total {
    pub(super) key: (usize, String),
    /// What it was before any write.
    pub(super) start: i128,
    /// What an item of a write adds to it in a state.
    pub(super) shares: BTreeMap<(usize, State), i128>,
}

impl Total {
    pub(super) fn share(&self, write: usize, state: State) -> i128 {
        self.shares.get(&(write, state)).copied().unwrap_or(0)
    }

    pub(super) fn value_in(&self, numbers: &Numbers) -> i128 {
        numbers.get(&self.key).copied().unwrap_or(0)
    }

    pub(super) fn may_be_compared(&self, ignored: &BTreeSet<String>) -> bool {
        let name = last_name(&self.key.1);
        let lower = name.to_ascii_lowercase();
        let is_id = lower == "id" || lower.ends_with("_id") || name.ends_with("Id");
        !is_id
            && !is_within(&self.key.1, ignored)
            && !NAMES_OF_SEQUENCES.iter().any(|it| lower.contains(it))
    }
}

pub(super) fn numbers_in(pages: &[Page]) -> Numbers {
    let mut numbers = Numbers::new();
    for page in pages.iter().filter(|it| it.item.is_none()) {
        add(page.read, String::new(), &page.document, &mut numbers);
    }
    numbers
}

fn add(read: usize, path: String, value: &Value, numbers: &mut Numbers) {
    let number = match value {
        Value::Object(fields) => {
            return fields.iter().for_each(|(key, it)| add(read, child(&path, key), it, numbers));
        }
        Value::Array(items) => {
            // A position means the same only while a list keeps its length.
            for (item, position) in items.iter().zip(1..) {
                add(read, format!("{path}[{position} of {}]", items.len()), item, numbers);
            }
            *numbers.entry((read, child(&path, LENGTH))).or_default() +=
                items.len() as i128 * PARTS_OF_ONE;
            return;
        }
        Value::Number(number) => number.as_f64(),
        Value::String(text) => text.parse().ok(),
        _ => None,
    };
    if let Some(number) = number.filter(|it: &f64| it.abs() < 1e15) {
        numbers.insert((read, path), (number * PARTS_OF_ONE as f64).round() as i128);
    }
}

pub(super) fn shown(parts: i128) -> String {
    (parts as f64 / PARTS_OF_ONE as f64).to_string()
}
