//! Writes of one step: their answers, their work, their segment, and their rollback.

use quorate_drill_kit::verdict::{at_most, require, same};
use quorate_drill_kit::{Checked, Drill};
use quorate_mvcc::Failure;
use quorate_vfs::MemDisk;

use super::StoreDrill;
use crate::harness::{ITEM_WORK, Outcome, Request, SLACK, StoreHarness, execute, plain_put};

impl StoreDrill {
    pub(super) fn write(&mut self, drill: &mut Drill) -> Checked {
        let mut request = self.harness.workload.write(drill, &self.harness.model);
        if let Request::Put(put) = &mut request {
            put.key = [&put.key[..], &vec![b'.'; self.key_padding]].concat().into();
        }
        drill.note(|| request.to_string());
        if !drill.one_in(3) {
            return self.apply(request);
        }
        let outcome = execute(&mut self.harness.store, &MemDisk::new(), &request);
        if !matches!(outcome, Err(Failure::Damaged(_))) {
            same("answer", &outcome, &self.harness.model.apply(&request))?;
            return self.follow(request, outcome);
        }
        drill.note(|| "it fails, since it can read no file".to_owned());
        drill.mark("store-drill:write-rolled-back");
        self.check_like_twin()?;
        self.harness.check_leases()
    }

    /// No later request touches such a key, so merges leave small segments.
    pub(super) fn write_lasting_key(&mut self, drill: &mut Drill) -> Checked {
        let request = plain_put(format!("a{}", self.harness.model.events.len()).into(), 0);
        drill.note(|| request.to_string());
        self.apply(request)
    }

    pub(super) fn apply(&mut self, request: Request) -> Checked {
        let was_disk_idle = self.is_disk_idle();
        let StoreHarness { store, disk, model, options, .. } = &mut self.harness;
        let tail = store.segments().pop();
        let work_before = store.work_done();
        let bytes_before = model.logged_bytes;
        let events_before = model.events.len();
        let outcome = execute(store, disk, &request);
        same("answer", &outcome, &model.apply(&request))?;

        let work = store.work_done() - work_before;
        let changes = (model.events.len() - events_before) as u64;
        at_most("write-is-metered", model.logged_bytes - bytes_before, work)?;
        at_most("work-of-write", work, SLACK * (changes + 1) * (ITEM_WORK + model.largest_bytes))?;
        if let Some((old, new)) = tail.zip(store.segments().pop()).filter(|_| changes > 0) {
            let segment_bytes = u64::from(options.segment_bytes);
            require(old.id != new.id || old.data_bytes <= segment_bytes, "segment-end", || {
                "a write goes to a segment that is full".to_owned()
            })?;
            let is_due = SLACK * store.unwritten_bytes() >= options.flush_bytes.into()
                || SLACK * new.data_bytes >= segment_bytes
                || old.id != new.id;
            require(is_due || !was_disk_idle || !store.has_ops(), "early-write", || {
                "the store goes to the disk for far less than a batch".to_owned()
            })?;
        }
        self.follow(request, outcome)
    }

    /// Gives the twin and the log a request that the store has applied.
    pub(super) fn follow(&mut self, request: Request, outcome: Outcome) -> Checked {
        same("answer-in-memory", execute(&mut self.twin, &MemDisk::new(), &request), outcome)?;
        self.log.push(request);
        self.check_like_twin()
    }

    pub(super) fn check_like_twin(&self) -> Checked {
        let store = &self.harness.store;
        same("revision", store.revision(), self.twin.revision())?;
        same("key-count", store.key_count(), self.twin.key_count())?;
        same("digest", store.digest(), self.twin.digest())
    }
}
