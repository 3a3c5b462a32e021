//! Finds garbage reads of a text: those that are no concatenation of values whose writes had been
//! invoked by then.
//!
//! Such a read is wrong in any order, so it refutes a history on which the search reached its
//! limit.

use std::collections::BTreeSet;

use quorate_history::{KvOp, KvResult, Op, OpResult};

use crate::hash_table::Table;
use crate::operation_intervals::{NEVER, Operation, Outcome};

/// Limits the table look-ups for all reads together.
const MAX_LOOKUPS: usize = 50_000_000;

/// The values of the puts, or of the appends, each with its earliest invocation.
#[derive(Default)]
struct WrittenValues<'a> {
    begun: Table<&'a [u8], u64>,
    lengths: BTreeSet<usize>,
}

impl<'a> WrittenValues<'a> {
    fn add(&mut self, value: &'a [u8], invoked: u64) {
        let begun = self.begun.entry(value).or_insert(NEVER);
        *begun = invoked.min(*begun);
        self.lengths.insert(value.len());
    }

    /// The lengths of the values, invoked by `until`, that are a prefix of `text`.
    fn prefix_lengths(&self, text: &[u8], until: u64) -> impl Iterator<Item = usize> {
        let lengths = self.lengths.iter().copied().take_while(|length| *length <= text.len());
        lengths.filter(move |length| {
            self.begun.get(&text[..*length]).is_some_and(|begun| *begun <= until)
        })
    }
}

/// Finds a text that was read from a key and cannot consist of what was written to it by then. All
/// operations are about this key, and none is a transaction.
pub(crate) fn find_garbage_read(operations: &[&Operation<'_>]) -> Option<usize> {
    let (mut puts, mut appends) = (WrittenValues::default(), WrittenValues::default());
    for operation in operations.iter().filter(|it| !matches!(it.outcome, Outcome::Failed(_))) {
        match operation.op {
            Op::Kv(KvOp::Put { value, .. }) => puts.add(value, operation.invoked),
            Op::Kv(KvOp::Append { value, .. }) => appends.add(value, operation.invoked),
            _ => {}
        }
    }
    let mut lookups = 0;
    operations.iter().position(|operation| {
        let Outcome::Ok(OpResult::Kv(KvResult::Get { value: Some(text) })) = operation.outcome
        else {
            return false;
        };
        lookups += (text.len() + 1) * (appends.lengths.len() + 1);
        lookups <= MAX_LOOKUPS && !may_consist(text, &puts, &appends, operation.completed)
    })
}

/// Whether a text may consist of an optional put, followed by appends.
fn may_consist(
    text: &[u8],
    puts: &WrittenValues<'_>,
    appends: &WrittenValues<'_>,
    until: u64,
) -> bool {
    let mut may_end = vec![false; text.len() + 1];
    may_end[0] = true;
    puts.prefix_lengths(text, until).for_each(|end| may_end[end] = true);
    for from in 0..text.len() {
        if may_end[from] {
            appends.prefix_lengths(&text[from..], until).for_each(|end| may_end[from + end] = true);
        }
    }
    may_end[text.len()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_consists_of_one_put_and_of_appends() {
        let (mut puts, mut appends) = (WrittenValues::default(), WrittenValues::default());
        puts.add(b"ab", 1);
        appends.add(b"c", 1);
        appends.add(b"cd", 5);
        let may = |text: &str, until| may_consist(text.as_bytes(), &puts, &appends, until);
        assert!(may("", 0) && may("ab", 1) && may("abcc", 1) && !may("cab", 1));
        assert!(may("abccd", 5) && !may("abccd", 4), "the last piece was begun later");
        assert!(!may("abab", 9) && !may("abd", 9) && may("cdc", 9));
    }
}
