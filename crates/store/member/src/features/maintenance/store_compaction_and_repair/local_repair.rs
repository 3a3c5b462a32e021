//! Repairs the store of a member without peers, from other copies on its own disk.
//!
//! The log has the values that were put since the older snapshot, and that snapshot names segments
//! that were merged since. If neither has the record, the member halts, because restoring a backup
//! would lose any further writes. It first writes a marker file, so that the next start finds the
//! loss without reading the whole store.
//!
//! It tries the cache, the merged segments, the record's own bytes with a new header or one bit
//! flipped, the keys file for a record without a value, the key's earlier value, and the log. Any
//! copy with the checksum of the keys file is the record. The member serves its clients meanwhile,
//! but releases no file that may have a copy.

use bytes::Bytes;
use quorate_mvcc::{Damage, DamagedPart, RequestOp, SegmentId, Store, TxnRequest};
use quorate_proto::raftpb;
use quorate_vfs::{Disk, DiskError, DiskOp};
use quorate_wal::inspect::EntrySearch;

use super::{KnownDamage, StoreMaintenance};
use crate::action_queue::Actions;
use crate::api::disk_reads::Reader;
use crate::api::inputs_and_outputs::HaltReason;
use crate::api::request::Request;
use crate::codec;
use crate::consensus::log_journal::StoreBatch;
use crate::core::Core;
use crate::disk_reads::Attempt;
use crate::features::snapshots::Snapshots;
use crate::layout::LOST_RECORD_FILE;

/// A member without peers halts after this many failures to rebuild a keys file. One failure may be a
/// misdirected read.
const MAX_REBUILD_ATTEMPTS_ALONE: u32 = 2;
/// How much of the log one step searches.
const SEARCH_STEP_BYTES: u64 = 1 << 20;

/// How far the log has been searched for the value of a damaged record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LogSearch {
    NotBegun,
    UnderWay,
    Failed,
}

/// A record without any copy. The member halts once the marker file is durable.
#[derive(Debug)]
pub(super) struct LostRecord {
    damage: Damage,
    marker_batch: StoreBatch,
}

impl StoreMaintenance {
    /// Whether the files that only older snapshots need may have the last copy of a damaged record.
    pub(crate) fn needs_old_files(&self, core: &Core) -> bool {
        !self.damaged.is_empty() && core.consensus.repair_peers().is_empty()
    }

    /// Repairs the known damage from the member's own disk, or prepares to halt. It is repeated
    /// after each read that it has lacked.
    pub(super) fn salvage(
        &mut self,
        core: &mut Core,
        snapshots: &Snapshots,
        actions: &mut Actions,
        disk: &dyn Disk,
    ) {
        // The store comes last once more, since a record may be compacted during a search.
        while self.salvage_from_log(core, disk) {
            let attempt = core.disk_reads.attempt(Reader::Repair, disk);
            self.rewrite_keys(core, actions, &attempt);
            self.salvage_from_store(&mut core.state.store, snapshots, &attempt);
            let store = &core.state.store;
            let is_missing = |known: &KnownDamage| {
                known.change().is_some() && !store.waits_for_keys(&known.damage, &attempt)
            };
            let missing = Vec::from_iter(self.damaged.iter().map(is_missing));
            if self.finish_attempt(core, attempt) {
                return;
            }
            let missing = self.damaged.iter_mut().zip(missing).filter(|(_, it)| *it);
            let missing = Vec::from_iter(missing.map(|(known, _)| known));
            if missing.is_empty() {
                return self.halt_if_keys_are_lost(actions);
            }
            if let Some(lost) = missing.iter().find(|it| it.log_search == LogSearch::Failed) {
                let damage = lost.damage.clone();
                return self.write_loss_marker(damage, core);
            }
            missing.into_iter().for_each(|known| known.log_search = LogSearch::UnderWay);
            let journal = &core.consensus.journal;
            self.search =
                Some(EntrySearch::new(journal.directory().clone(), journal.durable_end()));
        }
    }

    /// A restart can recover the keys from an older snapshot.
    fn halt_if_keys_are_lost(&self, actions: &mut Actions) {
        let is_lost = |known: &&KnownDamage| known.is_lost_after(MAX_REBUILD_ATTEMPTS_ALONE);
        if let Some(known) = self.damaged.iter().find(is_lost) {
            actions.halt(HaltReason::Unrepairable(known.damage.clone()));
        }
    }

    fn salvage_from_store(&mut self, store: &mut Store, snapshots: &Snapshots, disk: &Attempt<'_>) {
        let (manifests, before) = (snapshots.manifests(), self.damaged.len());
        self.damaged.retain(|known| match known.damage.part {
            DamagedPart::Record { offset, change: Some(_) } => {
                !store.recheck_record(known.damage.segment, offset, disk)
            }
            _ => true,
        });
        // A misread must cost no more than that second read.
        if !disk.0.has_lacked_a_read() {
            self.damaged.retain(|known @ KnownDamage { damage, .. }| {
                known.change().is_none()
                    || !(store.give_up(damage, disk) || store.salvage(damage, &manifests, disk))
            });
        }
        self.health.repaired += (before - self.damaged.len()) as u64;
        self.forget_changes_without_keys(store, disk);
    }

    /// A keys file may rot after it has named a damaged change. No copy can be checked then, but the
    /// record is not lost: an older snapshot and the log may still have it.
    fn forget_changes_without_keys(&mut self, store: &Store, disk: &Attempt<'_>) {
        for known in self.damaged.iter_mut().filter(|known| known.change().is_some()) {
            let is_unwritten = store.waits_for_keys(&known.damage, disk);
            if let DamagedPart::Record { offset, change } = &mut known.damage.part
                && !is_unwritten
                && store.damage_at(known.damage.segment, *offset, disk).is_none()
                && !disk.0.has_lacked_a_read()
            {
                *change = None;
            }
        }
    }

    /// Goes on with the search of the log for the values of damaged records. Returns whether none
    /// is under way any more.
    fn salvage_from_log(&mut self, core: &mut Core, disk: &dyn Disk) -> bool {
        let is_sought = |known: &KnownDamage| known.log_search == LogSearch::UnderWay;
        while let Some(search) = &self.search
            && !search.is_done()
            && self.damaged.iter().any(is_sought)
        {
            // The search passes over any failed read, so a copy of it makes the attempt.
            let mut search = search.clone();
            let attempt = core.disk_reads.attempt(Reader::Repair, disk);
            let before = self.damaged.len();
            let mut try_value = |key: &Bytes, value: &Bytes| {
                self.damaged.retain(|known| {
                    let is_its = known.change().is_some_and(|change| change.key == *key);
                    !(is_its && core.state.store.salvage_with(&known.damage, value, &attempt))
                });
            };
            search.step(&attempt, SEARCH_STEP_BYTES, |entry| each_value(&entry, &mut try_value));
            self.health.repaired += (before - self.damaged.len()) as u64;
            if core.disk_reads.finish(attempt) {
                return false;
            }
            self.search = Some(search);
        }
        self.end_search(LogSearch::Failed);
        true
    }

    /// Ends the search of the log, with this result for the records that it has not repaired.
    pub(super) fn end_search(&mut self, result: LogSearch) {
        self.search = None;
        let sought = self.damaged.iter_mut().filter(|it| it.log_search == LogSearch::UnderWay);
        sought.for_each(|known| known.log_search = result);
    }

    /// Writes the marker file for a record without any copy.
    fn write_loss_marker(&mut self, damage: Damage, core: &mut Core) {
        let DamagedPart::Record { offset, .. } = damage.part else {
            unreachable!("a keys file is rebuilt, and never lost")
        };
        let journal = &mut core.consensus.journal;
        let (dir, text) = (journal.data_directory(), format!("{} {offset}\n", damage.segment));
        let file = dir.join(LOST_RECORD_FILE);
        journal.write_files(vec![
            DiskOp::Create { file: file.clone() },
            DiskOp::Write { file: file.clone(), offset: 0, data: Bytes::from(text) },
            DiskOp::Sync { file },
            DiskOp::SyncDir { dir },
        ]);
        self.lost = Some(LostRecord { damage, marker_batch: journal.next_batch() });
    }

    /// Whether the member ignores inputs, and only waits for the marker file to be durable.
    pub(crate) fn has_lost_a_record(&self) -> bool {
        self.lost.is_some()
    }

    /// Halts the member if `batch` has made the marker file durable.
    pub(crate) fn halt_if_marker_durable(&mut self, batch: StoreBatch, actions: &mut Actions) {
        if let Some(lost) = self.lost.take_if(|lost| lost.marker_batch <= batch) {
            actions.halt(HaltReason::NoCopy(lost.damage));
        }
    }

    /// Rechecks the record that the marker file names, before the first input. Returns the damage
    /// if the record is still lost.
    pub(crate) fn check_earlier_loss(
        &mut self,
        core: &mut Core,
        snapshots: &Snapshots,
        actions: &mut Actions,
        disk: &mut dyn Disk,
    ) -> Result<Option<Damage>, DiskError> {
        let dir = core.consensus.journal.data_directory();
        let file = dir.join(LOST_RECORD_FILE);
        if !disk.list(&dir)?.contains(&file) {
            return Ok(None);
        }
        let text = disk.read(&file, 0, 64)?;
        let store = &core.state.store;
        let damage = parse_marker(&text).and_then(|(id, offset)| store.damage_at(id, offset, disk));
        if let Some(damage) = damage {
            self.note_damage(damage);
            // The disk may lack the commit index that had left this member alone.
            if core.consensus.others().is_empty() {
                self.salvage(core, snapshots, actions, disk);
            }
            if let Some(lost) = self.lost.take() {
                return Ok(Some(lost.damage));
            }
        }
        disk.remove(&file)?;
        disk.sync_dir(&dir)?;
        Ok(None)
    }
}

/// Parses the marker file; `None` if its write was interrupted.
fn parse_marker(text: &[u8]) -> Option<(SegmentId, u32)> {
    let (segment, offset) = std::str::from_utf8(text).ok()?.strip_suffix('\n')?.split_once(' ')?;
    Some((SegmentId(u64::from_str_radix(segment, 16).ok()?), offset.parse().ok()?))
}

/// The keys and values that an entry may have put.
fn each_value(entry: &raftpb::Entry, found: &mut dyn FnMut(&Bytes, &Bytes)) {
    let payload = entry.data.clone().unwrap_or_default();
    if entry.r#type != raftpb::EntryType::EntryNormal as i32 || payload.is_empty() {
        return;
    }
    match codec::decode(&payload) {
        Ok((_, Request::Put(put))) => found(&put.key, &put.value),
        Ok((_, Request::Txn(txn))) => each_value_of(&txn, found),
        _ => {}
    }
}

fn each_value_of(txn: &TxnRequest, found: &mut dyn FnMut(&Bytes, &Bytes)) {
    for operation in txn.success.iter().chain(&txn.failure) {
        match operation {
            RequestOp::Put(put) => found(&put.key, &put.value),
            RequestOp::Txn(txn) => each_value_of(txn, found),
            RequestOp::Range(_) | RequestOp::DeleteRange(_) => {}
        }
    }
}
