//! Repairs damaged records from copies, and damaged keys files from their data.
//!
//! A repaired record equals the original byte for byte: a copy must have the length and the
//! checksum in the keys file. A record has the same bytes on every member, though at different
//! offsets. The member fetches the copies.

mod salvage;

use std::collections::VecDeque;

use bytes::Bytes;
use quorate_vfs::{Disk, DiskOp};

use crate::revision::ChangeRevision;
use crate::revision_log::damage::{ChangeId, Damage, DamagedPart, Defect};
use crate::revision_log::keys_file::{KeysEntry, KeysReader, check_keys};
use crate::revision_log::record::{FrameHeader, HEADER_BYTES};
use crate::revision_log::segment::{Extent, Segment, SegmentId};
use crate::revision_log::{RevisionLog, Slot, rebuild_keys};
use crate::store::{Reader, Store};

/// Why a repair was not made.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RepairError {
    /// The store has no such record any more: there is nothing to repair.
    #[error("the store has no such record any more: there is nothing to repair")]
    Gone,
    /// The segment has pending writes. It can be repaired once they complete.
    #[error("the segment is still being written; try again in a moment")]
    NotYet,
    /// The copy differs from the original record.
    #[error("the record is not the one that was damaged; ask another peer")]
    Different,
    /// The record's entry in the keys file is unreadable.
    #[error("the keys' file is damaged as well; it has to be repaired first")]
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

impl Reader<'_> {
    /// Returns a change's encoded record, for a peer that needs it for [`Store::repair`]. `None` if
    /// this store does not have it.
    ///
    /// # Errors
    /// If the local record is damaged too.
    pub fn record_at(&self, change: &ChangeId) -> Result<Option<Bytes>, Damage> {
        let Some(location) = self.store.index.location_of(&change.key, change.revision) else {
            return Ok(None);
        };
        let record = self.store.log.get(location, self.disk)?;
        let mut body = Vec::new();
        record.encode_body(&mut body);
        Ok(Some(Bytes::from(body)))
    }
}

impl Store {
    /// Overwrites a damaged record with a [peer's copy](Reader::record_at).
    /// [`take_ops`](Store::take_ops) returns the write; once it completes, the record is readable
    /// again. For a damaged keys file, `record` is ignored and the file is rebuilt.
    ///
    /// # Errors
    /// If the copy cannot be verified as the original record. Nothing is changed then.
    pub fn repair(
        &mut self,
        damage: &Damage,
        record: &[u8],
        disk: &dyn Disk,
    ) -> Result<(), RepairError> {
        let DamagedPart::Record { offset, .. } = damage.part else {
            return self.repair_keys(damage.segment, disk);
        };
        let slot = self.log.slot_of(damage.segment).ok_or(RepairError::Gone)?;
        let segment = self.log.segment(slot);
        let entry = self.log.keys_entry(segment, offset, disk).ok_or(RepairError::Unknown)?;
        let is_same =
            record.len() == entry.body_len() as usize && crc32c::crc32c(record) == entry.body_crc;
        if !is_same {
            return Err(RepairError::Different);
        }
        let header = FrameHeader { body_crc: entry.body_crc, body_len: entry.body_len() };
        let mut frame = Vec::with_capacity(HEADER_BYTES + record.len());
        frame.extend_from_slice(&header.encode(segment.info.seed(), offset));
        frame.extend_from_slice(record);
        let dir = &self.log.place.as_ref().expect("a store with files has a directory").dir;
        self.log.enqueue_durable(damage.segment.data_file(dir), offset, Bytes::from(frame));
        self.resume_work();
        Ok(())
    }

    /// Reads a damaged record once more, and returns whether it is intact: the disk may have
    /// misdirected the first read.
    pub fn look_again(&mut self, segment: SegmentId, offset: u32, disk: &dyn Disk) -> bool {
        let Some(slot) = self.log.slot_of(segment) else { return true };
        let segment = self.log.segment(slot);
        let is_sound = self.log.keys_entry(segment, offset, disk).is_some_and(|entry| {
            let mut piece = (0, Bytes::new());
            check_record(&self.log, segment, &entry, &mut piece, disk).is_ok()
        });
        if is_sound {
            self.resume_work();
        }
        is_sound
    }

    /// Whether rechecking or repairing a record has to wait, because its entry in the keys file is
    /// not on the disk yet.
    pub fn waits_for_keys(&self, damage: &Damage, disk: &dyn Disk) -> bool {
        let DamagedPart::Record { offset, .. } = damage.part else { return false };
        self.log.slot_of(damage.segment).is_some_and(|slot| {
            self.log.is_being_written(slot)
                && self.log.keys_entry(self.log.segment(slot), offset, disk).is_none()
        })
    }

    /// Drops a damaged record that is compacted, and that no peer has any more. A merge rewrites
    /// its segment, even the tail, because a member that receives the segment accepts only intact
    /// records. A tombstone may still be needed, so it is rebuilt from the keys file instead.
    /// Returns false if reads can still see the record.
    pub fn give_up(&mut self, damage: &Damage, disk: &dyn Disk) -> bool {
        let Some(slot) = self.log.slot_of(damage.segment) else { return true };
        let DamagedPart::Record { offset, change: Some(change) } = &damage.part else {
            return false;
        };
        let location = self.index.location_of(&change.key, change.revision);
        if location.is_some_and(|at| (at.slot(), at.offset()) == (slot, *offset)) {
            return false;
        }
        let entry = self.log.keys_entry(self.log.segment(slot), *offset, disk);
        if entry.is_some_and(|entry| entry.record.is_tombstone) {
            return self.salvage_with(damage, &Bytes::new(), disk);
        }
        if slot == self.log.tail_slot() {
            self.log.end_tail();
        }
        self.log.segment_mut(slot).must_rewrite = true;
        self.resume_work();
        true
    }

    /// Rebuilds a segment's keys file from its data in one step. The old file stays until the new
    /// one is durable.
    fn repair_keys(&mut self, id: SegmentId, disk: &dyn Disk) -> Result<(), RepairError> {
        let slot = self.log.slot_of(id).ok_or(RepairError::Gone)?;
        if slot == self.log.tail_slot() {
            self.log.end_tail();
            return Err(RepairError::NotYet);
        }
        let segment = self.log.segment(slot);
        if segment.written != segment.end {
            return Err(RepairError::NotYet);
        }
        let dir = self.log.place.as_ref().expect("a store with files has a directory").dir.clone();
        if check_keys(&dir, &segment.info, disk).is_ok() {
            // Only the read was wrong. The file stays as it is, since manifests have its checksum.
            self.resume_work();
            return Ok(());
        }
        let lost = |(at, what)| RepairError::Lost { at, what };
        let (info, keys) = rebuild_keys(&dir, &segment.info, disk).map_err(lost)?;
        self.log.segment_mut(slot).info = info;
        let (new, file) = (id.new_keys_file(&dir), id.keys_file(&dir));
        let mut operations = Vec::new();
        // An earlier attempt may have left the file.
        if !self.log.files.remove(&new) {
            operations.push(DiskOp::Create { file: new.clone() });
        }
        operations.extend([
            DiskOp::SetLen { file: new.clone(), len: 0 },
            DiskOp::Write { file: new.clone(), offset: 0, data: Bytes::from(keys) },
            DiskOp::Sync { file: new.clone() },
            DiskOp::Rename { from: new, to: file.clone() },
            DiskOp::SyncDir { dir },
        ]);
        self.log.files.insert(file);
        self.log.enqueue(operations);
        self.resume_work();
        Ok(())
    }
}

/// Verifies all files of a store in repeated rounds of small steps.
#[derive(Clone, Debug, Default)]
pub struct Scrubber {
    /// The newest change when the round began. The round stops there, or it would never end under
    /// heavy writes.
    until: Option<ChangeRevision>,
    /// The last change that this round has verified.
    done: Option<ChangeRevision>,
    at: Option<Place>,
    rounds: u64,
}

#[derive(Clone, Debug)]
struct Place {
    segment: SegmentId,
    /// The extent of the keys file when the scrubber reached the segment.
    keys: Extent,
    reader: KeysReader,
    entries: VecDeque<KeysEntry>,
    /// The tail's entries that are not in its keys file yet.
    in_memory: Vec<KeysEntry>,
    piece: (u32, Bytes),
}

impl Scrubber {
    /// The number of completed rounds.
    #[must_use]
    pub fn rounds(&self) -> u64 {
        self.rounds
    }

    /// Verifies about `budget` more bytes, and returns the damage that it found. A new round
    /// follows the last record.
    pub fn step(&mut self, store: &Store, disk: &dyn Disk, budget: usize) -> Vec<Damage> {
        let mut found = Vec::new();
        let mut left = budget as u64;
        while left > 0 {
            let slot = match self.next(store) {
                Next::Segment(slot) => slot,
                Next::Waits => break,
                Next::End => {
                    (self.until, self.done, self.at) = (None, None, None);
                    self.rounds += 1;
                    break;
                }
            };
            let segment = store.log.segment(slot);
            let at = self.at.as_mut().expect("it is at a segment");
            let Some(entry) = at.entries.pop_front() else {
                let block = at.reader.next_block(disk);
                left = left.saturating_sub(1 << 14);
                match block {
                    Ok(block) if !block.is_empty() => at.entries = block.into(),
                    Ok(_) if at.reader.extent() == at.keys && !at.in_memory.is_empty() => {
                        at.entries = std::mem::take(&mut at.in_memory).into();
                    }
                    // Records appended meanwhile wait for the next round, so that this one ends
                    // under heavy writes.
                    Ok(_) if at.reader.extent() == at.keys => self.pass(segment),
                    // The keys file has changed: restart the segment.
                    _ if at.keys != segment.info.keys => self.at = None,
                    // The blocks are intact, but belong to different versions of the file.
                    Ok(_) => {
                        found.push(Damage::of_keys(segment.info.id, Defect::Foreign));
                        self.pass(segment);
                    }
                    Err(what) => {
                        found.push(Damage::of_keys(segment.info.id, what));
                        self.pass(segment);
                    }
                }
                continue;
            };
            left = left.saturating_sub(u64::from(entry.frame_len));
            found.extend(check_record(&store.log, segment, &entry, &mut at.piece, disk).err());
            self.done = Some(entry.record.revision);
        }
        found
    }

    fn pass(&mut self, segment: &Segment) {
        self.done = Some(segment.info.last);
        self.at = None;
    }

    /// Selects the next segment. The written part of the tail counts too: it may stay the tail for
    /// ever, and snapshots name it. Records in memory need no check.
    fn next(&mut self, store: &Store) -> Next {
        if let Some(at) = &self.at {
            if let Some(slot) = store.log.slot_of(at.segment) {
                return Next::Segment(slot);
            }
            // A merge has moved the remaining records to another segment.
            self.at = None;
        }
        let Some(place) = &store.log.place else { return Next::End };
        let until = *self.until.get_or_insert_with(|| store.log.last_change());
        if self.done.is_some_and(|done| done >= until) {
            return Next::End;
        }
        let is_next = |slot: &&Slot| {
            let segment = store.log.segment(**slot);
            segment.written > 0 && self.done.is_none_or(|done| segment.info.last > done)
        };
        let Some(slot) = store.log.order.iter().find(is_next).copied() else { return Next::End };
        if store.log.is_being_written(slot) {
            return Next::Waits;
        }
        let info = &store.log.segment(slot).info;
        let is_tail = slot == store.log.tail_slot();
        let in_memory = if is_tail { store.log.unwritten_keys() } else { Vec::new() };
        let reader = KeysReader::new(&place.dir, info);
        let (entries, piece) = (VecDeque::new(), (0, Bytes::new()));
        let (segment, keys) = (info.id, info.keys);
        self.at = Some(Place { segment, keys, reader, entries, in_memory, piece });
        Next::Segment(slot)
    }
}

/// The next step of a scrubber.
enum Next {
    Segment(Slot),
    /// The next segment is being written: how much of it is on the disk is unknown.
    Waits,
    End,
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
