//! Derives a request's rarely used options from one number.
//!
//! A schedule would be hard to read, and to draw, if it named each of them.

use bytes::Bytes;
use quorate_mvcc as mvcc;
use quorate_mvcc::{CompareResult, CompareTarget, Revision, SortOrder, SortTarget};

use crate::nodes::knowledge::Knowledge;
use crate::nodes::request_translation::kv_parts;
use crate::schedule::{Keeps, Key, Value};

/// How many revisions back a bound lies at most.
const MAX_REVISIONS_BACK: u32 = 24;
/// Comparisons use the first value of one of these clients, which lies between others' values.
const CLIENTS: u32 = 6;

/// Splits a number into successive choices.
struct Choices(u32);

impl Choices {
    /// The next choice, out of this many.
    fn next(&mut self, of: u32) -> u32 {
        let choice = self.0 % of;
        self.0 /= of;
        choice
    }

    fn pick<T: Copy>(&mut self, options: &[T]) -> T {
        options[self.next(options.len() as u32) as usize]
    }

    /// A revision not long before the last one that the client knows of.
    fn revision(&mut self, knowledge: &Knowledge) -> Revision {
        knowledge.revision_before(self.next(MAX_REVISIONS_BACK))
    }
}

/// Reads all keys: sorted, bounded, without values, or only counted.
pub(super) fn list(number: u32, knowledge: &Knowledge) -> mvcc::RangeRequest {
    use SortTarget::{CreateRevision, Key, ModRevision, Value, Version};
    let mut choices = Choices(number);
    let mut range = kv_parts::list(choices.next(5));
    range.sort_target = choices.pick(&[Key, Version, CreateRevision, ModRevision, Value]);
    range.sort_order = choices.pick(&[SortOrder::None, SortOrder::Ascend, SortOrder::Descend]);
    match choices.next(6) {
        0 => range.count_only = true,
        1 | 2 => range.keys_only = true,
        _ => {}
    }
    let bound = choices.next(6);
    let revision = Some(choices.revision(knowledge));
    match bound {
        0 => range.min_mod_revision = revision,
        1 => range.max_mod_revision = revision,
        2 => range.min_create_revision = revision,
        3 => range.max_create_revision = revision,
        _ => {}
    }
    range.serializable = choices.next(4) == 0;
    range
}

/// Writes a key, and keeps its value, its lease or both.
pub(super) fn put(keeps: Keeps, key: Key, value: Bytes) -> mvcc::PutRequest {
    let ignore_value = matches!(keeps, Keeps::Value | Keeps::Both);
    let ignore_lease = matches!(keeps, Keeps::Lease | Keeps::Both);
    let value = if ignore_value { Bytes::new() } else { value };
    mvcc::PutRequest { ignore_value, ignore_lease, ..kv_parts::put(key, value) }
}

/// Compares a property of the first key, or of all keys from one of the two up to the other.
pub(super) fn compare(one: Key, other: Key, number: u32, knowledge: &Knowledge) -> mvcc::Compare {
    use CompareResult::{Equal, Greater, Less, NotEqual};
    let mut choices = Choices(number);
    let result = choices.pick(&[Equal, NotEqual, Less, Greater]);
    let (is_range, target) = (choices.next(2) == 0, choices.next(6));
    let target = match target {
        0 => CompareTarget::Version(i64::from(choices.next(4))),
        1 => CompareTarget::CreateRevision(choices.revision(knowledge).0),
        2 => CompareTarget::ModRevision(choices.revision(knowledge).0),
        3 => CompareTarget::Lease(0),
        4 => CompareTarget::Value(Value::short(choices.next(CLIENTS) * 10_000).bytes()),
        _ => CompareTarget::Value(knowledge.value(&one.bytes())),
    };
    let (one, other) = (one.bytes(), other.bytes());
    let (key, range_end) = match is_range {
        true if one < other => (one, other),
        true => (other, one),
        false => (one, Bytes::new()),
    };
    mvcc::Compare { key, range_end, result, target }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_option_is_drawn() {
        let knowledge = Knowledge::default();
        let ranges: Vec<_> = (0..20_000_u32)
            .map(|number| list(number.wrapping_mul(2_654_435_761), &knowledge))
            .collect();
        let options: [fn(&mvcc::RangeRequest) -> bool; 9] = [
            |range| range.count_only,
            |range| range.keys_only,
            |range| range.serializable,
            |range| range.min_mod_revision.is_some(),
            |range| range.max_mod_revision.is_some(),
            |range| range.min_create_revision.is_some(),
            |range| range.max_create_revision.is_some(),
            |range| {
                range.sort_target == SortTarget::Value && range.sort_order == SortOrder::Descend
            },
            |range| range.limit > 0 && range.sort_target == SortTarget::Version,
        ];
        for (index, option) in options.into_iter().enumerate() {
            assert!(ranges.iter().any(option), "option {index}");
        }
    }

    #[test]
    fn a_compared_range_runs_from_the_lower_key_to_the_higher() {
        let knowledge = Knowledge::default();
        let compare = |number| compare(Key(3), Key(1), number, &knowledge);
        assert_eq!((compare(0).key, compare(0).range_end), ("k1".into(), "k3".into()));
        assert_eq!((compare(4).key, compare(4).range_end), ("k3".into(), Bytes::new()));
    }
}
