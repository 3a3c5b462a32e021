//! What happens to the watched store: writes, long writes, compactions and damage.

use quorate_drill_kit::verdict::{failed, require, require_of};
use quorate_drill_kit::{Checked, Drill};
use quorate_mvcc::{CHANGE_WORK, ChangeEvent, Damage, Deletion, KeyValue};
use quorate_vfs::{Disk, DiskPath, ReadDisk};

use super::WatchDrill;
use super::clients::{Watcher, WatcherId, empty_response_bytes};
use crate::harness::{Frame, Request, SLACK, StoreHarness, delete_from, frames, plain_put};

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
                if drill.one_in(4) {
                    self.harness.compact(drill)?;
                }
                self.harness.flush();
                self.follow(drill, &[])?;
            }
            _ => {
                let synced = self.synced();
                self.apply_write(drill)?;
                self.follow(drill, &synced)?;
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
        self.harness.apply(drill, &plain_put(key, 0))
    }

    /// Watchers come, go and catch up between the parts.
    fn long_write(&mut self, drill: &mut Drill) -> Checked {
        let is_damaged = |kv: &&KeyValue| self.rot.as_ref().is_some_and(|rot| rot.frame.holds(kv));
        let damaged = self.harness.model.keys_at(self.head()).find(is_damaged);
        let live = damaged.or_else(|| drill.any(self.harness.model.keys_at(self.head())));
        let Some(key) = live.map(|kv| kv.key.clone()) else { return Ok(()) };
        let delete = delete_from(key);
        let mut synced = self.synced();
        let StoreHarness { store, disk, model, .. } = &mut self.harness;
        store.applier(disk).begin_long_write(Deletion::Range(&delete)).expect("it is valid");
        let request = Request::DeleteRange(delete);
        drill.note(|| format!("a long write: {request}"));
        model.apply(&request).expect("it is valid");
        loop {
            let work = drill.within(1..=3) * CHANGE_WORK;
            let part = self.harness.store.applier(&self.harness.disk).write_part(work);
            self.follow(drill, &synced)?;
            if part.expect("it needs no record").is_some() {
                return Ok(());
            }
            drill.mark("watches-drill:long-write");
            self.harness.flush();
            match drill.below(6) {
                0 => self.create(drill)?,
                1 => self.cancel(drill)?,
                2 => self.add_credit(drill)?,
                3 => self.request_progress(drill)?,
                4 => self.notify_progress(drill)?,
                5 if drill.one_in(3) => self.close(drill)?,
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
    pub(super) fn follow(&mut self, drill: &mut Drill, synced: &[WatcherId]) -> Checked {
        let damage = self.watches.follow(&self.harness.store, &self.harness.disk);
        self.note_damage(drill, &damage)?;
        self.receive(drill)?;
        for (id, watcher) in self.behind().filter(|(id, _)| synced.contains(id)) {
            let size = |event: &ChangeEvent| {
                let prev_kv = event.prev_kv.clone().filter(|_| watcher.request.prev_kv);
                (empty_response_bytes() + ChangeEvent { prev_kv, ..event.clone() }.size()) as i64
            };
            let lacked = watcher.lacks(&self.harness.model.events, self.head().next());
            let bytes: i64 = lacked.map(size).sum();
            // The store may save scarce credit for other watchers.
            let has_reason =
                self.streams[&id.0].credit <= SLACK as i64 * bytes || self.is_blocked(watcher);
            require(bytes > 0 && has_reason, "falls-behind", || {
                format!("{id:?} was synced, and falls behind without a reason")
            })?;
        }
        Ok(())
    }

    pub(super) fn compact(&mut self, drill: &mut Drill) -> Checked {
        self.harness.compact(drill)?;
        // A merge would move the damaged record.
        if self.rot.is_none() && drill.one_in(2) { self.harness.settle() } else { Ok(()) }
    }

    pub(super) fn work_in_background(&mut self, drill: &mut Drill) -> Checked {
        let harness = &mut self.harness;
        if !harness.is_on_disk || !drill.one_in(4) {
            return harness.work_a_while(drill);
        }
        drill.note(|| "a snapshot of the same revision replaces the store".to_owned());
        let manifest = harness.checkpoint();
        harness.store.replace(&manifest, &harness.disk).map_err(failed)?;
        self.follow(drill, &self.synced())
    }

    pub(super) fn damage_or_repair(&mut self, drill: &mut Drill) -> Checked {
        if self.rot.is_some() {
            self.repair(drill);
            return self.receive(drill).map(drop);
        }
        // A merge in progress has two copies of some records.
        self.harness.settle()?;
        self.harness.checkpoint();
        let mut records = Vec::new();
        for segment in self.harness.store.segments() {
            let file = segment.id.data_file(&self.harness.dir);
            let bytes = self.harness.disk.inner.read(&file, 0, segment.data_bytes as usize);
            let frames = frames(&bytes.expect("the segment is on the disk"));
            records.extend(frames.into_iter().map(|frame| (file.clone(), frame)));
        }
        // A watcher that has long waited for credit meets the damage just when its turn has come.
        let waiting = self.behind().filter(|(id, _)| self.streams[&id.0].credit <= 0);
        let victim =
            waiting.min_by_key(|(_, watcher)| watcher.position).filter(|_| !drill.one_in(4));
        if let Some((_, watcher)) = victim {
            records.retain(|(_, it)| it.revision == watcher.position && watcher.watches(&it.key));
        }
        let slow_stream = victim.map(|(id, _)| id.0);
        // A recent record is more likely to be some event's previous value.
        let recent = records.into_iter().rev().take(drill.pick(&[4, usize::MAX]));
        let Some((file, frame)) = drill.any(recent) else { return Ok(()) };
        let unreadable = drill.one_in(3).then_some(KEYS_FILES);
        drill.note(|| {
            format!("a record of revision {} rots; unreadable: {unreadable:?}", frame.revision)
        });
        self.harness.disk.unreadable = unreadable;
        let rot = Rot { file, frame, is_reported: false };
        self.invert_last_byte(&rot);
        self.rot = Some(rot);
        slow_stream.map_or(Ok(()), |stream| self.serve_under_load(drill, stream))
    }

    pub(super) fn repair(&mut self, drill: &mut Drill) {
        let Some(rot) = self.rot.take() else { return };
        drill.note(|| "the damage is repaired".to_owned());
        self.invert_last_byte(&rot);
        self.harness.disk.unreadable = None;
        self.watches.retry();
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
        require_of(rot.is_some(), "false-damage", damage)?;
        rot.into_iter().for_each(|rot| rot.is_reported = true);
        Ok(())
    }

    /// Damage stops only the watchers of its key, and only at an event that needs the record.
    pub(super) fn is_blocked(&self, watcher: &Watcher) -> bool {
        let Some(Rot { frame, is_reported: true, .. }) = &self.rot else { return false };
        let mut next = watcher.lacks(&self.harness.model.events, watcher.position.next());
        let replaces_it =
            |event: &ChangeEvent| event.prev_kv.as_ref().is_some_and(|kv| frame.holds(kv));
        self.harness.disk.unreadable.is_some()
            || (watcher.position == frame.revision && watcher.watches(&frame.key))
            || (watcher.request.prev_kv && next.any(replaces_it))
    }
}
