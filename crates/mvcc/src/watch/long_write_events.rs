//! Gathers the events of a long write part by part, while each part is still in memory.
//!
//! Guarantees that they are sent together once the write has ended, and only to watchers that were
//! synced for all of its parts. The others read the revision from the log.

use std::collections::BTreeSet;

use quorate_vfs::Disk;

use super::delivery::Gathered;
use super::{WatcherId, Watches};
use crate::revision::ChangeRevision;
use crate::revision_log::damage::Damage;
use crate::store::Store;

/// The events of the parts so far.
#[derive(Clone, Debug)]
pub(super) struct Parts {
    /// The first change that was not gathered yet.
    next: ChangeRevision,
    gathered: Gathered,
    /// The watchers that have been synced since the first part.
    pub(super) watchers: BTreeSet<WatcherId>,
}

impl Watches {
    /// Follows a part of a long write, and sends all events if it was the last one.
    pub(super) fn follow_part(&mut self, store: &Store, disk: &dyn Disk) -> Vec<Damage> {
        let mut parts = self.parts.take().unwrap_or_else(|| Parts {
            next: ChangeRevision { main: self.head.next(), sub: 0 },
            gathered: Gathered::default(),
            watchers: self.in_step.ids().into_iter().collect(),
        });
        for record in store.keyspace().log().recent_from(parts.next) {
            assert_eq!(record.revision, parts.next, "watches follow each part of a long write");
            parts.gathered.add(record, &self.in_step, &self.watchers, store, disk);
            parts.next.sub += 1;
        }
        let damage = std::mem::take(&mut parts.gathered.damage);
        if store.is_in_long_write() {
            self.parts = Some(parts);
            return damage;
        }
        self.head = store.revision();
        for late in self.in_step.ids().into_iter().filter(|id| !parts.watchers.contains(id)) {
            self.detach(late);
            let from = self.watchers[&late].from.max(self.head);
            self.assign_place(late, from, store.compact_revision());
        }
        parts.gathered.keep_for(&parts.watchers);
        let mut interest = std::mem::take(&mut self.in_step);
        self.deliver(parts.gathered, &mut interest);
        self.in_step = interest;
        damage
    }
}
