//! A map from keys to values, with atomic batches.

use std::collections::BTreeMap;

use proptest::collection::btree_map;
use proptest::prelude::*;

use super::blob::{Blob, Digest};
use crate::error::Result;
use crate::model::Model;
use crate::storage::{Call, Engine};

/// Few keys make the operations meet.
const KEYS: u8 = 8;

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

/// The model of a [`MapEngine`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Map(BTreeMap<String, Digest>);

/// What a [`MapEngine`] is asked for.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum MapOperation {
    /// [`MapEngine::commit`].
    Commit(BTreeMap<String, Option<Blob>>),
    /// [`MapEngine::scan`].
    Scan,
    /// [`MapEngine::maintain`].
    Maintain,
}

impl Model for Map {
    type Operation = MapOperation;
    /// That of a scan.
    type Answer = Option<Map>;

    fn operations() -> impl Strategy<Value = MapOperation> {
        let key = (0..KEYS).prop_map(|number| format!("k{number}"));
        let changes = btree_map(key, prop::option::weighted(0.8, any::<Blob>()), 1..=3);
        prop_oneof![
            7 => changes.prop_map(MapOperation::Commit),
            1 => Just(MapOperation::Scan),
            2 => Just(MapOperation::Maintain),
        ]
    }

    fn apply(&mut self, operation: &MapOperation) -> Option<Map> {
        let MapOperation::Commit(changes) = operation else {
            return matches!(operation, MapOperation::Scan).then(|| self.clone());
        };
        for (key, value) in changes {
            match value {
                Some(value) => self.0.insert(key.clone(), Digest::of(&value.bytes())),
                None => self.0.remove(key),
            };
        }
        None
    }

    fn commute(one: &MapOperation, other: &MapOperation) -> bool {
        let (MapOperation::Commit(one), MapOperation::Commit(other)) = (one, other) else {
            return false;
        };
        one.keys().all(|key| !other.contains_key(key))
    }
}

/// A [`MapEngine`] as an [`Engine`].
#[derive(Debug)]
pub struct AsMap<E>(pub(crate) E);

impl<E: MapEngine> Engine<Map> for AsMap<E> {
    fn apply(&mut self, operation: &MapOperation) -> Result<Option<Map>> {
        match operation {
            MapOperation::Commit(changes) => self.0.commit(changes_of(changes)).map(|()| None),
            MapOperation::Scan => self.contents().map(Some),
            MapOperation::Maintain => self.0.maintain().map(|()| None),
        }
    }

    fn call(&mut self, operation: &MapOperation) -> Option<Call> {
        let MapOperation::Commit(changes) = operation else { return None };
        self.0.commit_later(changes_of(changes))
    }

    fn contents(&mut self) -> Result<Map> {
        let mut map = Map::default();
        for (key, value) in self.0.scan()? {
            let mut key = key.escape_ascii().to_string();
            // A key that comes twice is a wrong state too.
            while map.0.contains_key(&key) {
                key += " (twice in one scan)";
            }
            map.0.insert(key, Digest::of(&value));
        }
        Ok(map)
    }

    /// The others do not say that a commit which has failed is on disk, or that it never will be.
    fn is_durable(operation: &MapOperation) -> bool {
        matches!(operation, MapOperation::Commit(_))
    }
}

fn changes_of(values: &BTreeMap<String, Option<Blob>>) -> Vec<Change> {
    values.iter().map(|(key, value)| (key.clone().into_bytes(), value.map(Blob::bytes))).collect()
}
