//! Finds damage in the background, before a request needs the damaged record. Changes nothing.

pub(crate) mod snapshot_files;

use std::collections::VecDeque;

use bytes::Bytes;
use quorate_vfs::Disk;

use crate::repair::check_record;
use crate::revision::ChangeRevision;
use crate::revision_log::damage::{Damage, Defect};
use crate::revision_log::keys_file::{KeysEntry, KeysReader};
use crate::revision_log::segment::{Extent, Segment, SegmentId};
use crate::revision_log::{RevisionLog, Slot};
use crate::store::Store;

/// Verifies all files of a store in repeated rounds of small steps.
#[derive(Clone, Debug, Default)]
pub struct Scrubber {
    /// The newest change when the round began. The round stops there, or it would never end under
    /// heavy writes.
    until: Option<ChangeRevision>,
    /// The last change that this round has verified.
    done: Option<ChangeRevision>,
    at: Option<SegmentCursor>,
    rounds: u64,
    /// The rest of the budget of a step that has met a read which was not ready.
    unspent: Option<u64>,
}

#[derive(Clone, Debug)]
struct SegmentCursor {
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
        let log = store.keyspace().log();
        let mut found = Vec::new();
        let mut left = self.unspent.take().unwrap_or(budget as u64);
        while left > 0 {
            let slot = match self.next(log) {
                NextSegment::Segment(slot) => slot,
                NextSegment::Waits => break,
                NextSegment::End => {
                    (self.until, self.done, self.at) = (None, None, None);
                    self.rounds += 1;
                    break;
                }
            };
            let segment = log.segment(slot);
            let at = self.at.as_mut().expect("the scrubber is at a segment");
            let Some(entry) = at.entries.pop_front() else {
                let block = at.reader.next_block(disk);
                if block.as_ref().is_err_and(Defect::is_not_ready) {
                    self.unspent = Some(left);
                    break;
                }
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
            let checked = check_record(log, segment, &entry, &mut at.piece, disk);
            if checked.as_ref().is_err_and(Damage::is_not_ready) {
                at.entries.push_front(entry);
                self.unspent = Some(left);
                break;
            }
            left = left.saturating_sub(u64::from(entry.frame_len));
            found.extend(checked.err());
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
    fn next(&mut self, log: &RevisionLog) -> NextSegment {
        if let Some(at) = &self.at {
            if let Some(slot) = log.slot_of(at.segment) {
                return NextSegment::Segment(slot);
            }
            // A merge has moved the remaining records to another segment.
            self.at = None;
        }
        let Some(storage) = &log.storage else { return NextSegment::End };
        let until = *self.until.get_or_insert_with(|| log.last_change());
        if self.done.is_some_and(|done| done >= until) {
            return NextSegment::End;
        }
        let is_next = |slot: &&Slot| {
            let segment = log.segment(**slot);
            segment.written > 0 && self.done.is_none_or(|done| segment.info.last > done)
        };
        let Some(slot) = log.order.iter().find(is_next).copied() else { return NextSegment::End };
        if log.is_being_written(slot) {
            return NextSegment::Waits;
        }
        let info = &log.segment(slot).info;
        let is_tail = slot == log.tail_slot();
        let in_memory = if is_tail { log.unwritten_keys() } else { Vec::new() };
        let reader = KeysReader::new(&storage.dir, info);
        let (entries, piece) = (VecDeque::new(), (0, Bytes::new()));
        let (segment, keys) = (info.id, info.keys);
        self.at = Some(SegmentCursor { segment, keys, reader, entries, in_memory, piece });
        NextSegment::Segment(slot)
    }
}

/// The next step of a scrubber.
enum NextSegment {
    Segment(Slot),
    /// The next segment is being written: how much of it is on the disk is unknown.
    Waits,
    End,
}
