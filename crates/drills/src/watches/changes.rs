//! What happens to the watched store: writes, long writes, compactions and damage.

use bytes::Bytes;
use quorate_drill::Checked;
use quorate_member::Request;
use quorate_mvcc::{
    CHANGE_WORK, Damage, DeleteRangeRequest, Deletion, Event, KeyValue, PutRequest,
};
use quorate_vfs::{Disk, DiskPath, ReadDisk};

use super::WatchDrill;
use super::clients::{Watcher, WatcherId, empty_response_bytes};
use crate::store_harness::{Frame, StoreHarness, describe, frames};
use quorate_drill::Drill;
use quorate_drill::verdict::require;

/// Without these files, the store cannot tell the key of a damaged record.
const KEYS_FILES: &str = ".keys";

/// The one damaged record.
pub(super) struct Rot {
    file: DiskPath,
    frame: Frame,
    /// Whether the store has reported it, so that its member would repair it.
    is_reported: bool,
}

impl WatchDrill {
    pub(super) fn write(&mut self, drill: &mut Drill) -> Checked {
        match drill.below(14) {
            0..2 => self.long_write(drill)?,
            2..5 if self.rot.is_some() => self.long_write(drill)?,
            5 => {
                drill.note(|| "the watches miss some writes, as with a snapshot".to_owned());
                for _ in 0..drill.within(1..=4) {
                    self.apply_write(drill)?;
                }
                self.harness.flush();
                self.follow(drill, &[])?;
            }
            _ => {
                let was_at_rest = !self.watches.is_behind();
                let synced = self.synced();
                self.apply_write(drill)?;
                self.follow(drill, &synced)?;
                self.check_no_needless_work(was_at_rest)?;
            }
        }
        // The store finds the key of a damaged record only in the files that it has written.
        if self.rot.is_some() || drill.one_in(2) {
            self.harness.flush();
        }
        Ok(())
    }

    /// With damage, a write that needs no record.
    fn apply_write(&mut self, drill: &mut Drill) -> Checked {
        let Some(rot) = &self.rot else { return self.harness.write(drill) };
        let keys = [rot.frame.key.clone(), self.harness.workload.key(drill)];
        let key = keys[usize::from(!drill.one_in(4))].clone();
        self.harness.apply(drill, &Request::Put(PutRequest { key, ..PutRequest::default() }))
    }

    /// Watchers come, go and catch up between the parts.
    fn long_write(&mut self, drill: &mut Drill) -> Checked {
        let is_damaged = |kv: &&KeyValue| self.rot.as_ref().is_some_and(|rot| rot.frame.holds(kv));
        let damaged = self.harness.keys_at(self.head()).find(is_damaged);
        let live = damaged.or_else(|| drill.any(self.harness.keys_at(self.head())));
        let Some(key) = live.map(|kv| kv.key.clone()) else { return Ok(()) };
        let delete =
            DeleteRangeRequest { key, range_end: Bytes::from_static(b"\0"), prev_kv: false };
        let mut synced = self.synced();
        let StoreHarness { store, disk, model, .. } = &mut self.harness;
        store.applier(disk).begin_long_write(Deletion::Range(&delete)).expect("it is valid");
        let request = Request::DeleteRange(delete);
        drill.note(|| format!("a long write: {}", describe(&request)));
        model.apply(None, &request).expect("it is valid");
        loop {
            drill.note(|| "a part of the long write".to_owned());
            let work = drill.within(1..=3) * CHANGE_WORK;
            let part = self.harness.store.applier(&self.harness.disk).write_part(work);
            self.follow(drill, &synced)?;
            if part.expect("it needs no record").is_some() {
                return Ok(());
            }
            drill.mark("watches-drill:long-write");
            self.harness.flush();
            match drill.below(4) {
                0 => self.create(drill)?,
                1 => self.cancel(drill)?,
                2 => self.add_credit(drill)?,
                _ => {}
            }
            synced.retain(|id| self.watchers.contains_key(id));
            self.turn(drill)?;
        }
    }

    fn synced(&self) -> Vec<WatcherId> {
        let synced = self.watchers.iter().filter(|(_, watcher)| watcher.position > self.head());
        synced.map(|(id, _)| *id).collect()
    }

    /// The watchers in `synced` get their events at once, unless credit or a record is missing.
    fn follow(&mut self, drill: &mut Drill, synced: &[WatcherId]) -> Checked {
        let damage = self.watches.follow(&self.harness.store, &self.harness.disk);
        self.note_damage(drill, &damage)?;
        let contested = Vec::from_iter(
            self.behind().filter(|(id, _)| !synced.contains(id)).map(|(id, _)| id.0),
        );
        self.receive(drill)?;
        for (id, watcher) in self.behind().filter(|(id, _)| synced.contains(id)) {
            let size = |event: &Event| {
                let prev_kv = event.prev_kv.clone().filter(|_| watcher.request.prev_kv);
                (empty_response_bytes() + Event { prev_kv, ..event.clone() }.size()) as i64
            };
            let lacked = watcher.lacks(&self.harness.model.events, self.head().next());
            let bytes: i64 = lacked.map(size).sum();
            // While another watcher waits, this one has to leave some credit.
            let needed = if contested.contains(&id.0) { bytes } else { 0 };
            let has_reason = self.streams[&id.0].credit <= needed || self.is_blocked(watcher);
            require(bytes > 0 && has_reason, "falls-behind", || {
                format!("{id:?} was synced, and falls behind without a reason: {watcher:?}")
            })?;
        }
        Ok(())
    }

    pub(super) fn compact(&mut self, drill: &mut Drill) -> Checked {
        self.harness.compact(drill)?;
        // A merge would move the damaged record.
        if self.rot.is_none() && drill.one_in(2) { self.harness.settle() } else { Ok(()) }
    }

    pub(super) fn damage_or_repair(&mut self, drill: &mut Drill) -> Checked {
        if self.rot.is_some() {
            self.repair(drill);
            return self.receive(drill).map(drop);
        }
        self.harness.checkpoint();
        let mut records = Vec::new();
        for segment in self.harness.store.segments() {
            let file = segment.id.data_file(&self.harness.dir);
            let bytes = self.harness.disk.inner.read(&file, 0, segment.data_bytes as usize);
            let frames = frames(&bytes.expect("the segment is on the disk"));
            records.extend(frames.into_iter().map(|frame| (file.clone(), frame)));
        }
        // A recent record is more likely to be some event's previous value.
        let recent = records.into_iter().rev().take(drill.pick(&[4, usize::MAX]));
        let Some((file, frame)) = drill.any(recent) else { return Ok(()) };
        let unreadable = drill.one_in(3).then_some(KEYS_FILES);
        drill.note(|| format!("{frame:?} rots; unreadable files: {unreadable:?}"));
        self.harness.disk.unreadable = unreadable;
        let rot = Rot { file, frame, is_reported: false };
        self.invert_last_byte(&rot);
        self.rot = Some(rot);
        self.forget_order();
        Ok(())
    }

    pub(super) fn repair(&mut self, drill: &mut Drill) {
        let Some(rot) = self.rot.take() else { return };
        drill.note(|| "the damage is repaired".to_owned());
        self.invert_last_byte(&rot);
        self.harness.disk.unreadable = None;
        self.watches.retry();
        self.forget_order();
    }

    fn invert_last_byte(&mut self, rot: &Rot) {
        let disk = &mut self.harness.disk.inner;
        let offset = rot.frame.end() - 1;
        let byte = disk.read(&rot.file, offset, 1).expect("the record is there")[0];
        disk.write(&rot.file, offset, &[!byte]).expect("the record is there");
    }

    pub(super) fn note_damage(&mut self, drill: &mut Drill, reports: &[Damage]) -> Checked {
        let Some(damage) = reports.first() else { return Ok(()) };
        drill.mark("watches-drill:damage");
        let file = damage.segment.data_file(&self.harness.dir);
        let rot = self.rot.as_mut().filter(|rot| rot.file == file);
        // A turn can meet the record itself, and then as a previous value.
        require(rot.is_some() && reports.len() <= 2, "damage", || {
            format!("the watches report {reports:?}")
        })?;
        rot.into_iter().for_each(|rot| rot.is_reported = true);
        Ok(())
    }

    /// Damage stops only the watchers of its key, and only at an event that needs the record.
    pub(super) fn is_blocked(&self, watcher: &Watcher) -> bool {
        let Some(Rot { frame, is_reported: true, .. }) = &self.rot else { return false };
        let mut next = watcher.lacks(&self.harness.model.events, watcher.position.next());
        let replaces_it = |event: &Event| event.prev_kv.as_ref().is_some_and(|kv| frame.holds(kv));
        self.harness.disk.unreadable.is_some()
            || (watcher.position == frame.revision && watcher.watches(&frame.key))
            || (watcher.request.prev_kv && next.any(replaces_it))
    }
}
