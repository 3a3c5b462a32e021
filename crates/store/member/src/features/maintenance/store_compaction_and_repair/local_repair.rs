//! Repairs the store of a member without peers, from other copies on its own disk.
//!
//! The log has the values that were put since the older snapshot, and that snapshot names segments
//! that were merged since. If neither has the record, the member halts, because restoring a backup
//! would lose any further writes. It first writes a marker file, so that the next start finds the
//! loss without reading the whole store.
//!
//! It tries the cache, the merged segments, the record's own bytes with a new header or one bit
//! flipped, the keys file for a record without a value, the key's earlier value, and the log. Any
//! copy with the checksum of the keys file is the record.

use bytes::Bytes;
use quorate_mvcc::{Damage, DamagedPart, RequestOp, SegmentId, Store, TxnRequest};
use quorate_proto::raftpb;
use quorate_vfs::{Disk, DiskError, DiskOp};
use quorate_wal::inspect::{self, ItemKind};

use super::{KnownDamage, StoreMaintenance};
use crate::action_queue::Actions;
use crate::api::inputs_and_outputs::HaltReason;
use crate::api::request::Request;
use crate::codec;
use crate::consensus::log_journal::StoreBatch;
use crate::core::Core;
use crate::features::snapshots::Snapshots;
use crate::layout::LOST_RECORD_FILE;

/// A member without peers halts after this many failures to rebuild a keys file. One failure may be a
/// misdirected read.
const MAX_REBUILD_ATTEMPTS_ALONE: u32 = 2;

/// A record without any copy. The member halts once the marker file is durable.
#[derive(Debug)]
pub(super) struct LostRecord {
    damage: Damage,
    marker_batch: StoreBatch,
}

impl StoreMaintenance {
    /// Repairs the known damage from the member's own disk, or prepares to halt.
    pub(super) fn salvage(
        &mut self,
        core: &mut Core,
        snapshots: &Snapshots,
        actions: &mut Actions,
        disk: &dyn Disk,
    ) {
        self.rewrite_keys(core, actions, disk);
        let manifests = snapshots.manifests();
        let (store, before) = (&mut core.state.store, self.damaged.len());
        self.damaged.retain(|known| {
            let DamagedPart::Record { offset, change: Some(_) } = known.damage.part else {
                return true;
            };
            let damage = &known.damage;
            let is_sound = store.recheck_record(damage.segment, offset, disk)
                || store.give_up(damage, disk)
                || store.salvage(damage, &manifests, disk);
            !is_sound
        });
        self.salvage_from_log(core, disk);
        self.health.repaired += (before - self.damaged.len()) as u64;
        self.forget_changes_without_keys(&core.state.store, disk);
        let is_lost = |known: &&KnownDamage| {
            known.change().is_some() && !core.state.store.waits_for_keys(&known.damage, disk)
        };
        if let Some(known) = self.damaged.iter().find(is_lost) {
            let damage = known.damage.clone();
            self.write_loss_marker(damage, core);
        } else if let Some(known) =
            self.damaged.iter().find(|known| known.is_lost_after(MAX_REBUILD_ATTEMPTS_ALONE))
        {
            // A restart can recover the keys from an older snapshot.
            actions.halt(HaltReason::Unrepairable(known.damage.clone()));
        }
    }

    /// A keys file may rot after it has named a damaged change. No copy can be checked then, but the
    /// record is not lost: an older snapshot and the log may still have it.
    fn forget_changes_without_keys(&mut self, store: &Store, disk: &dyn Disk) {
        for known in self.damaged.iter_mut().filter(|known| known.change().is_some()) {
            let is_unwritten = store.waits_for_keys(&known.damage, disk);
            if let DamagedPart::Record { offset, change } = &mut known.damage.part
                && !is_unwritten
                && store.damage_at(known.damage.segment, *offset, disk).is_none()
            {
                *change = None;
            }
        }
    }

    /// Looks through the log for the values of damaged records.
    fn salvage_from_log(&mut self, core: &mut Core, disk: &dyn Disk) {
        let (store, damaged) = (&mut core.state.store, &mut self.damaged);
        if !damaged.iter().any(|known| known.change().is_some()) {
            return;
        }
        let mut try_value = |key: &Bytes, value: &Bytes| {
            damaged.retain(|known| {
                let is_its = known.change().is_some_and(|change| change.key == *key);
                !(is_its && store.salvage_with(&known.damage, value, disk))
            });
            damaged.iter().any(|known| known.change().is_some())
        };
        let log = core.consensus.journal.directory();
        let Ok((segments, _)) = inspect::segments(disk, log) else { return };
        let mut is_looking = true;
        for segment in segments.iter().rev() {
            // Records that cannot be read are passed over.
            let _ = inspect::segment(disk, segment, None, |found| {
                if let ItemKind::Entry(entry) = found.what
                    && is_looking
                {
                    each_value(&entry, &mut |key, value| is_looking &= try_value(key, value));
                }
            });
        }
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
