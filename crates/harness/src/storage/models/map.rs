//! A map from keys to values, with atomic batches.

use std::collections::BTreeMap;
use std::ops::Range;

use proptest::collection::btree_map;
use proptest::prelude::*;

use super::blob::{Blob, Digest};
use crate::error::Result;
use crate::model::Model;
use crate::storage::{Call, Engine};

/// Few keys make the operations meet.
const KEYS: u8 = 8;
/// Ranges of further keys split and merge the pages of a tree, and fill the blocks of a table.
const RANGE_STARTS: Range<u16> = 0..100;
const RANGE_LENS: Range<u16> = 4..200;
const RANGE_VALUE_BYTES: Range<usize> = 0..600;

/// A key, and its new value. `None` removes it.
pub type Change = (Vec<u8>, Option<Vec<u8>>);

/// A map on disk, for [`Storage::map`](crate::Storage::map). Dropping it has to close it.
#[expect(clippy::missing_errors_doc, reason = "all fail as the methods of `Engine` do")]
pub trait MapEngine {
    /// Makes all changes or none, and returns when they are durable. No key comes twice.
    fn commit(&mut self, changes: Vec<Change>) -> Result;

    /// The same commit for another thread, if the engine takes several callers at once. Commits of
    /// different keys then overlap. The test may drop the call unmade.
    fn commit_later(&mut self, _changes: Vec<Change>) -> Option<Call> {
        None
    }

    /// All keys with their values, in any order.
    fn scan(&mut self) -> Result<Vec<(Vec<u8>, Vec<u8>)>>;

    /// Flushes, checkpoints or compacts, and waits for that. Short cases would not get there otherwise.
    fn maintain(&mut self) -> Result {
        Ok(())
    }
}

/// The model of a [`MapEngine`]. Without `BATCHES`, each commit has one change.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Map<const BATCHES: bool = true>(BTreeMap<String, Digest>);

/// What a [`MapEngine`] is asked for.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum MapOperation {
    /// [`MapEngine::commit`].
    Commit(BTreeMap<String, Option<Blob>>),
    /// The same for the keys that begin with `r` and these numbers. Each gets a value of this length, or
    /// is removed.
    CommitRange(Range<u16>, Option<Blob>),
    /// [`MapEngine::scan`].
    Scan,
    /// [`MapEngine::maintain`].
    Maintain,
}

impl MapOperation {
    /// `None` if it is no commit.
    fn values(&self) -> Option<BTreeMap<String, Option<Blob>>> {
        match self {
            MapOperation::Commit(values) => Some(values.clone()),
            MapOperation::CommitRange(numbers, value) => {
                let key =
                    |number| format!("r{number:03}{}", "-".repeat(usize::from(number % 5 * 12)));
                Some(
                    numbers
                        .clone()
                        .map(|it| (key(it), value.map(|blob| blob.variant(it))))
                        .collect(),
                )
            }
            MapOperation::Scan | MapOperation::Maintain => None,
        }
    }

    fn changes(&self) -> Option<Vec<Change>> {
        let values = self.values()?.into_iter();
        Some(values.map(|(key, value)| (key.into_bytes(), value.map(Blob::bytes))).collect())
    }
}

impl<const BATCHES: bool> Model for Map<BATCHES> {
    type Operation = MapOperation;
    /// That of a scan.
    type Answer = Option<Self>;

    fn operations() -> impl Strategy<Value = MapOperation> {
        operations_with(any::<Blob>(), BATCHES)
    }

    fn next_operations(&self) -> impl Strategy<Value = MapOperation> {
        operations_with(Blob::beside(self.0.values().next().copied()), BATCHES)
    }

    fn apply(&mut self, operation: &MapOperation) -> Option<Self> {
        for (key, value) in operation.values().unwrap_or_default() {
            match value {
                Some(value) => self.0.insert(key, Digest::of(&value.bytes())),
                None => self.0.remove(&key),
            };
        }
        matches!(operation, MapOperation::Scan).then(|| self.clone())
    }

    fn commute(one: &MapOperation, other: &MapOperation) -> bool {
        let both = one.values().zip(other.values());
        both.is_some_and(|(one, other)| one.keys().all(|key| !other.contains_key(key)))
    }
}

fn operations_with(
    values: BoxedStrategy<Blob>,
    has_batches: bool,
) -> impl Strategy<Value = MapOperation> {
    let key = (0..KEYS).prop_map(|number| format!("k{number}"));
    let max_changes = if has_batches { 3 } else { 1 };
    let changes = btree_map(key, prop::option::weighted(0.8, values), 1..=max_changes);
    let value = prop::option::weighted(0.6, Blob::of_len(RANGE_VALUE_BYTES));
    let range = (RANGE_STARTS, RANGE_LENS, value)
        .prop_map(|(start, len, value)| MapOperation::CommitRange(start..start + len, value));
    let few_keys = prop_oneof![
        7 => changes.prop_map(MapOperation::Commit),
        1 => Just(MapOperation::Scan),
        2 => Just(MapOperation::Maintain),
    ];
    match has_batches {
        true => prop_oneof![5 => few_keys, 1 => range].boxed(),
        false => few_keys.boxed(),
    }
}

/// A [`MapEngine`] as an [`Engine`].
#[derive(Debug)]
pub struct AsMap<E>(pub(crate) E);

impl<E: MapEngine, const BATCHES: bool> Engine<Map<BATCHES>> for AsMap<E> {
    fn apply(&mut self, operation: &MapOperation) -> Result<Option<Map<BATCHES>>> {
        match (operation.changes(), operation) {
            (Some(changes), _) => self.0.commit(changes).map(|()| None),
            (None, MapOperation::Scan) => self.contents().map(Some),
            (None, _) => self.0.maintain().map(|()| None),
        }
    }

    fn call(&mut self, operation: &MapOperation) -> Option<Call> {
        self.0.commit_later(operation.changes()?)
    }

    fn contents(&mut self) -> Result<Map<BATCHES>> {
        let mut map = BTreeMap::new();
        for (key, value) in self.0.scan()? {
            let mut key = key.escape_ascii().to_string();
            // A key that comes twice is a wrong state too.
            while map.contains_key(&key) {
                key += " (twice in one scan)";
            }
            map.insert(key, Digest::of(&value));
        }
        Ok(Map(map))
    }

    /// The others do not say that a commit which has failed is on disk, or that it never will be.
    fn is_durable(operation: &MapOperation) -> bool {
        matches!(operation, MapOperation::Commit(_) | MapOperation::CommitRange(..))
    }
}
