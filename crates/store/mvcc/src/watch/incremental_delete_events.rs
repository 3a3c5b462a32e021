//! Gathers the events of a long write part by part, while each part is still in memory.
//!
//! Guarantees that they are sent together once the write has ended, and only to watchers that were
//! synced for all of its parts. The others read the revision from the log.

use std::collections::BTreeSet;

use quorate_vfs::Disk;

use super::delivery::EventBatch;
use super::{WatcherId, Watches};
use crate::revision::ChangeRevision;
use crate::revision_log::damage::Damage;
use crate::store::Store;

/// The events of the parts so far.
#[derive(Clone, Debug)]
pub(super) struct LongWriteEvents {
    /// The first change that was not gathered yet.
    next: ChangeRevision,
    batch: EventBatch,
    /// The watchers that have been synced since the first part.
    pub(super) watchers: BTreeSet<WatcherId>,
}

impl Watches {
    /// Follows a part of a long write, and sends all events if it was the last one.
    pub(super) fn follow_part(&mut self, store: &Store, disk: &dyn Disk) -> Vec<Damage> {
        let mut parts = self.parts.take().unwrap_or_else(|| LongWriteEvents {
            next: ChangeRevision { main: self.head.next(), sub: 0 },
            batch: EventBatch::default(),
            watchers: self.synced.ids().into_iter().collect(),
        });
        for record in store.keyspace().log().recent_from(parts.next) {
            assert_eq!(record.revision, parts.next, "watches follow each part of a long write");
            parts.batch.add(record, &self.synced, &self.watchers, store, disk);
            parts.next.sub += 1;
        }
        let damage = std::mem::take(&mut parts.batch.damage);
        if store.is_in_long_write() {
            self.parts = Some(parts);
            return damage;
        }
        self.head = store.revision();
        for late in self.synced.ids().into_iter().filter(|id| !parts.watchers.contains(id)) {
            self.detach(late);
            let from = self.watchers[&late].from.max(self.head);
            self.attach(late, from, store.compact_revision());
        }
        parts.batch.keep_for(&parts.watchers);
        let mut index = std::mem::take(&mut self.synced);
        self.deliver(parts.batch, &mut index);
        self.synced = index;
        damage
    }
}
