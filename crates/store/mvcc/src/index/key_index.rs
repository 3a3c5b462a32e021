//! One key's history: the revision and the location of each change.
//!
//! Owns which change of a key is visible at a revision and which a compaction may drop. Holds no
//! values. A *generation* is a key's life from its creation to the tombstone that ends it: here a
//! run of changes in one flat list, of which a tombstone is the last, so that a lookup is one
//! binary search.
//!
//! Most keys have one change. The newest change is stored inline, with its metadata. Older changes,
//! which exist only until a compaction, are on the heap and hold only revision and location. So a
//! key costs 48 bytes and no allocation, its first older change 48 more, and each further one 16.

use std::collections::VecDeque;

use bytes::Bytes;

use crate::footprint::BufferSize;
use crate::response::KeyValue;
use crate::revision::{LeaseId, Revision};
use crate::revision_log::{Location, Record};

/// The changes of one key, never empty.
#[derive(Clone, Debug)]
pub(crate) struct KeyIndex {
    newest: Change,
    /// The living generation; without meaning while the key is deleted.
    generation: Generation,
    /// The lease of the newest write; without meaning while the key is deleted.
    lease: Option<LeaseId>,
    /// `None` if there are no older changes.
    older: Option<Box<OlderChanges>>,
}

/// The changes before the newest, strictly ascending by revision and all below it: no transaction
/// writes a key twice.
#[derive(Clone, Debug)]
struct OlderChanges {
    /// A queue, because compactions remove from the front: a vector would shift a hot key's whole
    /// history at each step.
    changes: VecDeque<Change>,
}

/// The creation of a generation, the number of its writes, and the length of its newest value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Generation {
    /// The revision that created the key.
    pub(crate) created: Revision,
    /// If negative, the complement of the value's length (upper half) and the version (lower half).
    /// Otherwise a version that leaves no space for a length. Another field would make each key a
    /// sixth larger.
    packed: i64,
}

impl Generation {
    /// The placeholder for a deleted key, which is never read.
    const ENDED: Generation = Generation { created: Revision(0), packed: 0 };

    /// `version` must not be negative.
    pub(crate) fn new(created: Revision, version: i64, value_len: usize) -> Generation {
        let packed = match (u32::try_from(version), i32::try_from(value_len)) {
            (Ok(_), Ok(value_len)) => !(i64::from(value_len) << 32 | version),
            _ => version,
        };
        Generation { created, packed }
    }

    /// The number of writes since the creation: the version of the newest.
    pub(crate) fn version(self) -> i64 {
        if self.packed < 0 { i64::from(!self.packed as u32) } else { self.packed }
    }

    fn value_len(self) -> Option<usize> {
        (self.packed < 0).then_some((!self.packed >> 32) as usize)
    }
}

/// The generation and the lease of an existing key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct KeyState {
    generation: Generation,
    lease: Option<LeaseId>,
}

impl KeyState {
    /// The revision that created the key.
    pub(crate) fn created(&self) -> Revision {
        self.generation.created
    }

    /// The lease that the key is attached to.
    pub(crate) fn lease(&self) -> Option<LeaseId> {
        self.lease
    }
}

/// A key's metadata: all fields of a [`KeyValue`] except key and value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct KeyMetadata {
    pub(crate) create_revision: Revision,
    pub(crate) mod_revision: Revision,
    pub(crate) version: i64,
    pub(crate) lease: Option<LeaseId>,
    /// `None` if the index has no space for it, as after 2³² writes of the key.
    pub(crate) value_len: Option<usize>,
}

impl KeyMetadata {
    /// The summary of a key that was read.
    pub(crate) fn of(kv: &KeyValue) -> KeyMetadata {
        KeyMetadata {
            create_revision: kv.create_revision,
            mod_revision: kv.mod_revision,
            version: kv.version,
            lease: kv.lease,
            value_len: Some(kv.value.len()),
        }
    }

    /// The key-value with this key, and without its value.
    pub(crate) fn with_key(self, key: Bytes) -> KeyValue {
        let KeyMetadata { create_revision, mod_revision, version, lease, .. } = self;
        KeyValue { key, value: Bytes::new(), create_revision, mod_revision, version, lease }
    }
}

/// The write that a read at some revision sees.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct VisibleWrite {
    pub(crate) location: Location,
    /// Whether this is the key's newest change, whose metadata the index has.
    pub(crate) is_newest: bool,
}

#[derive(Clone, Copy, Debug)]
struct Change {
    packed: PackedRevision,
    location: Location,
}

/// A change's revision, and in the lowest bit whether it is a tombstone.
#[derive(Clone, Copy, Debug)]
struct PackedRevision(i64);

impl PackedRevision {
    /// Far beyond what a store reaches: a million transactions a second take 146,000 years.
    const MAX_REVISION: Revision = Revision(i64::MAX >> 1);

    fn new(revision: Revision, is_tombstone: bool) -> PackedRevision {
        let fits = (Revision(0)..=PackedRevision::MAX_REVISION).contains(&revision);
        assert!(fits, "a change's revision is positive and has a bit to spare");
        PackedRevision(revision.0 << 1 | i64::from(is_tombstone))
    }

    fn revision(self) -> Revision {
        Revision(self.0 >> 1)
    }

    fn is_tombstone(self) -> bool {
        self.0 & 1 == 1
    }
}

impl Change {
    fn new(revision: Revision, is_tombstone: bool, location: Location) -> Change {
        Change { packed: PackedRevision::new(revision, is_tombstone), location }
    }

    fn revision(&self) -> Revision {
        self.packed.revision()
    }
}

/// The result of one call of [`KeyIndex::compact`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct CompactResult {
    /// The number of dropped changes.
    pub(crate) dropped: usize,
    pub(crate) outcome: Outcome,
}

/// The result of compacting a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// Reads can still see some changes.
    Kept,
    /// No change is left, and the caller has to remove the key.
    Gone,
    /// The limit was reached before all dead changes were dropped.
    Unfinished,
}

impl KeyIndex {
    /// The index of a key that is created at a revision.
    pub(crate) fn create(
        revision: Revision,
        location: Location,
        lease: Option<LeaseId>,
        value_len: usize,
    ) -> KeyIndex {
        let generation = Generation::new(revision, 1, value_len);
        let newest = Change::new(revision, false, location);
        KeyIndex { newest, generation, lease, older: None }
    }

    /// Adds a write. Begins a generation if the key is deleted, else continues it.
    pub(crate) fn put(
        &mut self,
        revision: Revision,
        location: Location,
        lease: Option<LeaseId>,
        value_len: usize,
    ) {
        self.generation = match self.generation() {
            Some(living) => Generation::new(living.created, living.version() + 1, value_len),
            None => Generation::new(revision, 1, value_len),
        };
        self.lease = lease;
        self.push(Change::new(revision, false, location));
    }

    /// Ends the generation by a tombstone.
    ///
    /// # Panics
    /// If the key is deleted already: there is nothing to end.
    pub(crate) fn tombstone(&mut self, revision: Revision, location: Location) {
        assert!(self.is_living(), "only a living generation is ended");
        self.push(Change::new(revision, true, location));
        self.generation = Generation::ENDED;
        self.lease = None;
    }

    /// Restores a key from its oldest stored change. The error says why a store that was compacted
    /// at `compacted` cannot begin a key with it.
    pub(crate) fn restore_first(
        record: &Record,
        value_len: usize,
        location: Location,
        compacted: Revision,
    ) -> Result<KeyIndex, &'static str> {
        let revision = storable(record)?;
        let newest = Change::new(revision, record.is_tombstone, location);
        if record.is_tombstone {
            // Any other tombstone follows a write, or was dropped.
            let stays = revision == compacted;
            let index =
                KeyIndex { newest, generation: Generation::ENDED, lease: None, older: None };
            return if stays { Ok(index) } else { Err("a tombstone deletes a missing key") };
        }
        let KeyValue { create_revision: created, version, .. } = record.kv;
        let is_first = created == revision && version == 1;
        // Each earlier write took its own revision, above the initial one.
        let has_past =
            version > 1 && created > Revision::INITIAL && revision.0 - created.0 >= version - 1;
        if is_first || (has_past && revision <= compacted) {
            let generation = Generation::new(created, version, value_len);
            Ok(KeyIndex { newest, generation, lease: record.kv.lease, older: None })
        } else {
            Err("the earlier versions of a key are missing")
        }
    }

    /// Restores the key's next change. The error says why it cannot follow the earlier ones.
    pub(crate) fn restore_next(
        &mut self,
        record: &Record,
        value_len: usize,
        location: Location,
        compacted: Revision,
    ) -> Result<(), &'static str> {
        let revision = storable(record)?;
        if self.newest.revision() >= revision {
            return Err("a key changes twice at one revision");
        }
        if revision <= compacted {
            return Err("a compacted change is still present");
        }
        if record.is_tombstone {
            if !self.is_living() {
                return Err("a tombstone deletes a missing key");
            }
            self.tombstone(revision, location);
            return Ok(());
        }
        self.put(revision, location, record.kv.lease, value_len);
        let KeyValue { create_revision, version, .. } = record.kv;
        if self.generation.created == create_revision && self.generation.version() == version {
            Ok(())
        } else {
            Err("a write is not the next of its generation")
        }
    }

    fn push(&mut self, change: Change) {
        assert!(self.newest.revision() < change.revision(), "a key is written once a revision");
        let older = std::mem::replace(&mut self.newest, change);
        // The default capacity of four would be wasted: most keys are written rarely.
        let empty = || Box::new(OlderChanges { changes: VecDeque::with_capacity(1) });
        self.older.get_or_insert_with(empty).changes.push_back(older);
    }

    /// Whether the key exists now.
    pub(crate) fn is_living(&self) -> bool {
        !self.newest.packed.is_tombstone()
    }

    /// The living generation, `None` if the key is deleted.
    pub(crate) fn generation(&self) -> Option<Generation> {
        self.is_living().then_some(self.generation)
    }

    /// The key's current generation and lease, `None` if it does not exist.
    pub(crate) fn state(&self) -> Option<KeyState> {
        let generation = self.generation()?;
        Some(KeyState { generation, lease: self.lease })
    }

    /// Rolls back the newest change, which was made at `revision`, so that the key is as it was
    /// before. False if there was no change before: the key is deleted then, and has to be removed.
    pub(crate) fn roll_back(&mut self, revision: Revision, before: Option<KeyState>) -> bool {
        assert_eq!(self.newest.revision(), revision, "only the newest change is rolled back");
        let Some(older) = &mut self.older else {
            assert!(before.is_none(), "a key that had no change before did not live");
            self.mark_deleted();
            return false;
        };
        self.newest = older.changes.pop_back().expect("an empty past is not kept");
        if older.changes.is_empty() {
            self.older = None;
        }
        assert_eq!(self.is_living(), before.is_some(), "the key lives as it did before");
        self.generation = before.map_or(Generation::ENDED, |state| state.generation);
        self.lease = before.and_then(|state| state.lease);
        true
    }

    /// Turns the newest change into a tombstone, before the key is removed.
    pub(crate) fn mark_deleted(&mut self) {
        self.newest.packed = PackedRevision::new(self.newest.revision(), true);
    }

    /// The revision of the newest change.
    pub(crate) fn newest_revision(&self) -> Revision {
        self.newest.revision()
    }

    /// The newest write, `None` if the key is deleted.
    pub(crate) fn newest(&self) -> Option<Location> {
        self.is_living().then_some(self.newest.location)
    }

    /// The write that is visible at a revision, `None` if the key does not exist there.
    pub(crate) fn visible_at(&self, revision: Revision) -> Option<VisibleWrite> {
        // Almost every read sees the newest change.
        if self.newest.revision() <= revision {
            return self.newest().map(|location| VisibleWrite { location, is_newest: true });
        }
        let change = *self.older_changes()?.get(self.older_up_to(revision).checked_sub(1)?)?;
        let location = change.location;
        (!change.packed.is_tombstone()).then_some(VisibleWrite { location, is_newest: false })
    }

    /// The summary of the newest write, `None` if the key is deleted.
    pub(crate) fn metadata(&self) -> Option<KeyMetadata> {
        let generation = self.generation()?;
        Some(KeyMetadata {
            create_revision: generation.created,
            mod_revision: self.newest.revision(),
            version: generation.version(),
            lease: self.lease,
            value_len: generation.value_len(),
        })
    }

    fn older_changes(&self) -> Option<&VecDeque<Change>> {
        self.older.as_ref().map(|older| &older.changes)
    }

    /// The buffer of the older changes, if there is one.
    pub(crate) fn footprint(&self) -> Option<BufferSize> {
        self.older_changes()
            .map(|older| BufferSize { len: older.len(), capacity: older.capacity() })
    }

    /// The number of older changes at or below `revision`.
    fn older_up_to(&self, revision: Revision) -> usize {
        self.older_changes()
            .map_or(0, |changes| changes.partition_point(|change| change.revision() <= revision))
    }

    /// The changes from a revision on, oldest first.
    pub(crate) fn changes_from(
        &self,
        revision: Revision,
    ) -> impl Iterator<Item = (Revision, Location)> {
        let older = match self.older_changes() {
            Some(changes) => changes.range(changes.partition_point(|c| c.revision() < revision)..),
            None => Default::default(),
        };
        let newest = (self.newest.revision() >= revision).then_some(&self.newest);
        older.chain(newest).map(|change| (change.revision(), change.location))
    }

    /// Drops up to `limit` changes that no read at or above `revision` can see, oldest first, and
    /// calls `drop` with each location.
    ///
    /// The newest change at or below the revision stays, unless it is a tombstone. A tombstone *at*
    /// the revision stays until the next compaction: a watch may begin there, and has to see the
    /// delete (etcd's bugs 18089 and 19179). The result does not depend on whether earlier
    /// compactions finished.
    pub(crate) fn compact(
        &mut self,
        revision: Revision,
        limit: usize,
        mut drop: impl FnMut(Location),
    ) -> CompactResult {
        let stays =
            |change: &Change| !change.packed.is_tombstone() || change.revision() == revision;
        let covered = self.older_up_to(revision);
        let (dead, is_gone) = if self.newest.revision() <= revision {
            (covered, !stays(&self.newest))
        } else {
            let newest = covered.checked_sub(1).map(|at| &self.older_changes().expect("some")[at]);
            (covered - usize::from(newest.is_some_and(stays)), false)
        };
        let mut dropped = dead.min(limit);
        self.drop_oldest(dropped, &mut drop);
        let outcome = if dropped < dead || (is_gone && dropped == limit) {
            Outcome::Unfinished
        } else if is_gone {
            drop(self.newest.location);
            dropped += 1;
            Outcome::Gone
        } else {
            Outcome::Kept
        };
        CompactResult { dropped, outcome }
    }

    fn drop_oldest(&mut self, count: usize, drop: &mut impl FnMut(Location)) {
        let Some(older) = self.older.as_mut().filter(|_| count > 0) else { return };
        for change in older.changes.drain(..count) {
            drop(change.location);
        }
        if older.changes.is_empty() {
            self.older = None;
        } else if older.changes.capacity() > 4 * older.changes.len() {
            older.changes.shrink_to_fit();
        }
    }

    /// The location of the key's change at exactly this revision, tombstones included.
    pub(crate) fn location_mut(&mut self, revision: Revision) -> Option<&mut Location> {
        if self.newest.revision() == revision {
            return Some(&mut self.newest.location);
        }
        let changes = &mut self.older.as_mut()?.changes;
        let at = changes.binary_search_by_key(&revision, Change::revision).ok()?;
        Some(&mut changes[at].location)
    }
}

/// A record's revision, if the index can hold it.
fn storable(record: &Record) -> Result<Revision, &'static str> {
    let revision = record.revision.main;
    let fits = (Revision(0)..=PackedRevision::MAX_REVISION).contains(&revision);
    fits.then_some(revision).ok_or("a revision is out of range")
}
