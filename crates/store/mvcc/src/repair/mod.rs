//! Repairs damaged records from copies, and damaged keys files from their data.
//!
//! A repaired record equals the original byte for byte: a copy must have the length and the
//! checksum in the keys file. A record has the same bytes on every member, though at different
//! offsets. The member fetches the copies.
//!
//! A record in a bad sector cannot be overwritten: to write a part of a sector, the system has to
//! read the rest. So its copy stays in memory, until a merge has moved the segment to new files.

mod from_local_copies;

use bytes::Bytes;
use quorate_vfs::{Disk, DiskOp, Uncached};

use crate::compaction::Compactor;
use crate::keyspace::Keyspace;
use crate::revision_log::damage::{ChangeId, Damage, DamagedPart, Defect};
use crate::revision_log::keys_file::{KeysEntry, check_keys};
use crate::revision_log::record::{FrameHeader, HEADER_BYTES};
use crate::revision_log::segment::{Segment, SegmentId};
use crate::revision_log::{RevisionLog, Slot, rebuild_keys};

/// Why a repair was not made.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RepairError {
    /// The store has no such record any more: there is nothing to repair.
    #[error("the store has no such record any more: there is nothing to repair")]
    Gone,
    /// The segment has pending writes, or a read is not ready. It can be repaired once they
    /// complete.
    #[error("the segment is still being written; try again in a moment")]
    NotYet,
    /// The copy differs from the original record.
    #[error("the copy differs from the original record; ask another peer")]
    Different,
    /// The record's entry in the keys file is unreadable.
    #[error("the keys file is damaged as well; it has to be repaired first")]
    Unknown,
    /// The keys file cannot be rebuilt, because the data is damaged too.
    #[error("the data is damaged at byte {at} as well ({what}); restore the member from its peers")]
    Lost {
        /// The byte offset in the data file.
        at: u64,
        /// The kind of damage.
        what: Defect,
    },
}

/// Repairs the files of a keyspace, and resumes the merges that the damage has blocked.
pub(crate) struct Repairer<'a> {
    keyspace: &'a mut Keyspace,
    compactor: &'a mut Compactor,
}

impl<'a> Repairer<'a> {
    pub(crate) fn new(keyspace: &'a mut Keyspace, compactor: &'a mut Compactor) -> Repairer<'a> {
        Repairer { keyspace, compactor }
    }

    /// Overwrites a damaged record with a verified copy, or rebuilds a keys file.
    pub(crate) fn repair(
        &mut self,
        damage: &Damage,
        record: &[u8],
        disk: &dyn Disk,
    ) -> Result<(), RepairError> {
        let DamagedPart::Record { offset, .. } = damage.part else {
            return self.repair_keys(damage.segment, disk);
        };
        let slot = self.keyspace.log().slot_of(damage.segment).ok_or(RepairError::Gone)?;
        let segment = self.keyspace.log().segment(slot);
        let entry = self.keyspace.log().search_keys(segment, offset, disk);
        let entry = entry.map_err(|_| RepairError::NotYet)?.ok_or(RepairError::Unknown)?;
        let is_same =
            record.len() == entry.body_len() as usize && crc32c::crc32c(record) == entry.body_crc;
        if !is_same {
            return Err(RepairError::Different);
        }
        let header = FrameHeader { body_crc: entry.body_crc, body_len: entry.body_len() };
        let mut frame = Vec::with_capacity(HEADER_BYTES + record.len());
        frame.extend_from_slice(&header.encode(segment.info.seed(), offset));
        frame.extend_from_slice(record);
        if damage.what.is_bad_sector() {
            self.keyspace.log_mut().segment_mut(slot).substitutes.insert(offset, frame.into());
            self.rewrite(slot);
            return Ok(());
        }
        self.keyspace.log_mut().enqueue_repair(damage.segment, offset, Bytes::from(frame));
        self.resume_merges();
        Ok(())
    }

    /// Reads a damaged record again, and returns whether it is intact, gone or being overwritten. If
    /// only the page cache has it intact, that copy repairs the medium.
    pub(crate) fn recheck_record(
        &mut self,
        segment: SegmentId,
        offset: u32,
        disk: &dyn Disk,
    ) -> bool {
        let Some(slot) = self.keyspace.log().slot_of(segment) else { return true };
        if self.keyspace.log().is_being_repaired(segment, offset) {
            self.resume_merges();
            return true;
        }
        let segment = self.keyspace.log().segment(slot);
        let log = self.keyspace.log();
        let Some(entry) = log.keys_entry(segment, offset, disk) else { return false };
        let mut cached = (0, Bytes::new());
        if check_record(log, segment, &entry, &mut cached, disk).is_err() {
            return false;
        }
        match check_record(log, segment, &entry, &mut (0, Bytes::new()), &Uncached(disk)) {
            Ok(()) => {
                self.resume_merges();
                true
            }
            Err(damage) if damage.is_not_ready() => false,
            Err(damage) => log
                .frame_bytes(segment, &entry, &mut cached, disk)
                .is_ok_and(|frame| self.repair(&damage, &frame[HEADER_BYTES..], disk).is_ok()),
        }
    }

    /// Drops a damaged record, unless reads can still see it.
    pub(crate) fn give_up(&mut self, damage: &Damage, disk: &dyn Disk) -> bool {
        let Some(slot) = self.keyspace.log().slot_of(damage.segment) else { return true };
        let DamagedPart::Record { offset, change: Some(change) } = &damage.part else {
            return false;
        };
        let location = self.keyspace.index().location_of(&change.key, change.revision);
        if location.is_some_and(|at| (at.slot(), at.offset()) == (slot, *offset)) {
            return false;
        }
        let log = self.keyspace.log();
        let Ok(entry) = log.search_keys(log.segment(slot), *offset, disk) else { return false };
        if entry.is_some_and(|entry| entry.record.is_tombstone) {
            return self.salvage_with(damage, &Bytes::new(), disk);
        }
        self.rewrite(slot);
        true
    }

    /// Has a merge move a segment's live records to new files.
    fn rewrite(&mut self, slot: Slot) {
        if slot == self.keyspace.log().tail_slot() {
            self.keyspace.log_mut().end_tail();
        }
        self.keyspace.log_mut().segment_mut(slot).must_rewrite = true;
        self.resume_merges();
    }

    /// Rebuilds a segment's keys file from its data in one step. The old file stays until the new
    /// one is durable.
    fn repair_keys(&mut self, id: SegmentId, disk: &dyn Disk) -> Result<(), RepairError> {
        let slot = self.keyspace.log().slot_of(id).ok_or(RepairError::Gone)?;
        if slot == self.keyspace.log().tail_slot() {
            self.keyspace.log_mut().end_tail();
            return Err(RepairError::NotYet);
        }
        let segment = self.keyspace.log().segment(slot);
        if segment.written != segment.end {
            return Err(RepairError::NotYet);
        }
        let dir = self
            .keyspace
            .log()
            .storage
            .as_ref()
            .expect("a store with files has a directory")
            .dir
            .clone();
        let is_intact = |disk: &dyn Disk| match check_keys(&dir, &segment.info, disk) {
            Err((_, what)) if what.is_not_ready() => Err(RepairError::NotYet),
            checked => Ok(checked.is_ok()),
        };
        if is_intact(disk)? && is_intact(&Uncached(disk))? {
            // Only the read was wrong. The file stays as it is, since manifests have its checksum.
            self.resume_merges();
            return Ok(());
        }
        // The entries that describe damaged records may still be on their way to the disk.
        let is_being_written = self.keyspace.log().is_being_written(slot);
        let lost = |(at, what): (u64, Defect)| match is_being_written || what.is_not_ready() {
            true => RepairError::NotYet,
            false => RepairError::Lost { at, what },
        };
        let (info, keys) = rebuild_keys(&dir, &segment.info, disk).map_err(lost)?;
        let segment = self.keyspace.log_mut().segment_mut(slot);
        (segment.info, segment.has_rebuilt_keys) = (info, true);
        let (new, file) = (id.new_keys_file(&dir), id.keys_file(&dir));
        let mut operations = Vec::new();
        // An earlier attempt may have left the file.
        if !self.keyspace.log_mut().files.remove(&new) {
            operations.push(DiskOp::Create { file: new.clone() });
        }
        operations.extend([
            DiskOp::SetLen { file: new.clone(), len: 0 },
            DiskOp::Write { file: new.clone(), offset: 0, data: Bytes::from(keys) },
            DiskOp::Sync { file: new.clone() },
            DiskOp::Rename { from: new, to: file.clone() },
            DiskOp::SyncDir { dir },
        ]);
        self.keyspace.log_mut().files.insert(file);
        self.keyspace.log_mut().enqueue(operations);
        self.resume_merges();
        Ok(())
    }

    fn resume_merges(&mut self) {
        self.compactor.resume();
    }
}

/// Whether a damaged record's keys entry is not on the disk yet.
pub(crate) fn waits_for_keys(log: &RevisionLog, damage: &Damage, disk: &dyn Disk) -> bool {
    let DamagedPart::Record { offset, .. } = damage.part else { return false };
    log.slot_of(damage.segment).is_some_and(|slot| {
        log.is_being_written(slot) && log.keys_entry(log.segment(slot), offset, disk).is_none()
    })
}

/// Verifies the record at an offset of a segment, if it still exists.
pub(crate) fn damage_at(
    log: &RevisionLog,
    segment: SegmentId,
    offset: u32,
    disk: &dyn Disk,
) -> Option<Damage> {
    let segment = log.segment(log.slot_of(segment)?);
    let entry = log.keys_entry(segment, offset, disk)?;
    check_record(log, segment, &entry, &mut (0, Bytes::new()), disk).err()
}

/// Verifies a record on the disk against its entry in the keys file.
pub(crate) fn check_record(
    log: &RevisionLog,
    segment: &Segment,
    entry: &KeysEntry,
    piece: &mut (u32, Bytes),
    disk: &dyn Disk,
) -> Result<(), Damage> {
    let mut check = || -> Result<(), Defect> {
        let frame = log.frame_bytes(segment, entry, piece, disk)?;
        let header = FrameHeader::decode(&frame, segment.info.seed(), entry.offset);
        let expected = FrameHeader { body_crc: entry.body_crc, body_len: entry.body_len() };
        if header.ok_or(Defect::Header)? != expected {
            Err(Defect::Foreign)
        } else if crc32c::crc32c(&frame[HEADER_BYTES..]) != entry.body_crc {
            Err(Defect::Body)
        } else {
            Ok(())
        }
    };
    check().map_err(|what| {
        let (key, revision) = (entry.record.kv.key.clone(), entry.record.revision.main);
        let change = Some(ChangeId { key, revision });
        let part = DamagedPart::Record { offset: entry.offset, change };
        Damage { segment: segment.info.id, part, what }
    })
}
