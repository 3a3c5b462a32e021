//! Merges adjacent segments: copies their live records into a new segment, waits until that is
//! durable, and then points the index to it, change by change.
//!
//! **A tombstone outlives the writes that it hides.** A store opens from the records in its
//! segments. If a merge dropped a tombstone while an older segment still had a write of its key, a
//! restart would bring the key back. So each tombstone names the revision that created its
//! generation, and each merged segment names the compaction that it was cleaned for. A merge drops
//! a dead tombstone only if every segment since that creation is part of the merge, or was cleaned
//! since. Until then the tombstone counts as live, or its segment would be merged in vain.

use std::collections::VecDeque;

use bytes::Bytes;
use quorate_vfs::Disk;

use crate::keyspace::Keyspace;
use crate::revision::Revision;
use crate::revision_log::damage::{Damage, Defect};
use crate::revision_log::keys_file::{KeysEntry, KeysReader, KeysWriter};
use crate::revision_log::record::{FrameHeader, HEADER_BYTES};
use crate::revision_log::segment::{KeptTombstones, Segment};
use crate::revision_log::{Location, Record, RevisionLog, Slot};

/// A merge step handles a quarter as many records as a sweep step, because its index lookups are
/// random. Each takes microseconds among a million keys.
const MERGE_LOOKUP_COST: usize = 4;

/// Segments that are being merged into one.
#[derive(Clone, Debug)]
pub(super) struct Merge {
    /// Adjacent segments, oldest first.
    sources: Vec<Slot>,
    /// The last compaction that was swept completely when the merge began.
    cleaned: Revision,
    /// The new segment; `None` until a live record was found.
    target: Option<Slot>,
    keys: KeysWriter,
    phase: Phase,
}

#[derive(Clone, Debug)]
enum Phase {
    Copying(Copying),
    /// The merge waits for this batch, which writes and syncs the target.
    Written(u64),
    /// The merge points the index to the records in the target's keys file.
    Switching(KeysReader),
}

#[derive(Clone, Debug)]
struct Copying {
    /// The index of the current segment in `sources`.
    source: usize,
    reader: KeysReader,
    entries: VecDeque<KeysEntry>,
    /// The read buffer: an offset in the data file, and the bytes from there.
    piece: (u32, Bytes),
    /// The batch that writes the records which were copied last.
    batch: u64,
    /// What a step has copied before it met a read that was not ready. The next step adds to it.
    unfinished: CopiedBytes,
}

/// The bytes that one step appends to the target's files.
#[derive(Clone, Debug, Default)]
struct CopiedBytes {
    data: Vec<u8>,
    keys: Vec<u8>,
}

/// The result of a step of a merge.
pub(super) enum MergeStatus {
    More,
    Waits,
    Done,
}

impl Merge {
    pub(super) fn new(log: &RevisionLog, sources: Vec<Slot>, cleaned: Revision) -> Merge {
        let phase = Phase::Copying(Copying {
            source: 0,
            reader: keys_reader(log, sources[0]),
            entries: VecDeque::new(),
            piece: (0, Bytes::new()),
            batch: 0,
            unfinished: CopiedBytes::default(),
        });
        Merge { sources, cleaned, target: None, keys: KeysWriter::default(), phase }
    }

    /// Continues the current phase for about `budget` bytes.
    pub(super) fn step(
        &mut self,
        keyspace: &mut Keyspace,
        disk: &dyn Disk,
        budget: usize,
    ) -> Result<MergeStatus, Damage> {
        match &mut self.phase {
            Phase::Copying(copying) => {
                if !keyspace.log().is_done(copying.batch) {
                    return Ok(MergeStatus::Waits);
                }
                self.copy_step(keyspace, disk, budget)
            }
            Phase::Written(batch) => {
                if !keyspace.log().is_done(*batch) {
                    return Ok(MergeStatus::Waits);
                }
                let Some(target) = self.target else { return Ok(MergeStatus::Done) };
                let segment = keyspace.log_mut().segment_mut(target);
                segment.written = segment.end;
                let reader = keys_reader(keyspace.log(), target);
                self.phase = Phase::Switching(reader);
                Ok(MergeStatus::More)
            }
            Phase::Switching(reader) => {
                let target = self.target.expect("a merge switches only if it has a target");
                switch_step(keyspace, &self.sources, target, reader, disk, budget)
            }
        }
    }

    /// Replaces the sources by the target, after the last step.
    pub(super) fn finish(self, log: &mut RevisionLog) {
        log.replace(&self.sources, self.target);
    }

    /// Abandons a merge that has met damage while copying. Returns any other, which has to be
    /// resumed because the index may already point to its target.
    pub(super) fn interrupt(self, log: &mut RevisionLog) -> Option<Merge> {
        if !matches!(self.phase, Phase::Copying(_)) {
            return Some(self);
        }
        if let Some(target) = self.target {
            log.discard(target);
        }
        None
    }

    /// Copies the next live records, and enters the next phase after the last one.
    fn copy_step(
        &mut self,
        keyspace: &mut Keyspace,
        disk: &dyn Disk,
        budget: usize,
    ) -> Result<MergeStatus, Damage> {
        let Merge { sources, cleaned, target, keys, phase } = self;
        let Phase::Copying(copying) = phase else { unreachable!("the merge is copying") };
        let (mut copied, mut looked_up) = (std::mem::take(&mut copying.unfinished), 0);
        let limit = max_lookups(keyspace.log());
        let is_last = loop {
            if copied.data.len() >= budget || looked_up >= limit {
                break false;
            }
            let slot = sources[copying.source];
            let Some(entry) = copying.entries.pop_front() else {
                let block = copying.reader.next_block(disk);
                if block.as_ref().is_err_and(Defect::is_not_ready) {
                    copying.unfinished = copied;
                    return Ok(MergeStatus::Waits);
                }
                let segment = keyspace.log().segment(slot);
                let block = block.map_err(|what| Damage::of_keys(segment.info.id, what))?;
                if !block.is_empty() {
                    copying.entries = block.into();
                } else if copying.source + 1 < sources.len() {
                    copying.source += 1;
                    copying.piece = (0, Bytes::new());
                    copying.reader = keys_reader(keyspace.log(), sources[copying.source]);
                } else {
                    break true;
                }
                continue;
            };
            looked_up += 1;
            let here = Location::new(slot, entry.offset, entry.frame_len);
            let (key, revision) = (&entry.record.kv.key, entry.record.revision.main);
            let lives = keyspace.index().location_of(key, revision) == Some(here);
            if !lives && !is_needed_tombstone(keyspace.log(), &entry.record, sources[0], *target) {
                continue;
            }
            let body = copy_body(keyspace.log(), slot, &entry, &mut copying.piece, disk);
            if body.as_ref().is_err_and(Damage::is_not_ready) {
                copying.entries.push_front(entry);
                copying.unfinished = copied;
                return Ok(MergeStatus::Waits);
            }
            let body = body?;
            let slot = *target.get_or_insert_with(|| {
                let mut segment = Segment::empty(keyspace.log_mut().take_id());
                segment.info.cleaned = *cleaned;
                keyspace.log_mut().occupy(segment)
            });
            append_record(keyspace.log_mut().segment_mut(slot), keys, &entry, &body, &mut copied);
        };
        let mut batch = 0;
        // A step without live records queues nothing, so it must not wait for a batch.
        if let Some(slot) = *target
            && (is_last || !copied.data.is_empty())
        {
            if is_last {
                let info = &mut keyspace.log_mut().segment_mut(slot).info;
                keys.flush(info, &mut copied.keys);
            }
            keyspace.log_mut().write_merged(slot, copied.data, copied.keys, is_last);
            batch = keyspace.log().next_batch();
        }
        copying.batch = batch;
        if is_last {
            *phase = Phase::Written(batch);
        }
        Ok(MergeStatus::More)
    }
}

/// Points the index to the next records of the target.
fn switch_step(
    keyspace: &mut Keyspace,
    sources: &[Slot],
    target: Slot,
    reader: &mut KeysReader,
    disk: &dyn Disk,
    budget: usize,
) -> Result<MergeStatus, Damage> {
    // Each entry needs a lookup, which costs about four times as much as reading it.
    let limit = max_lookups(keyspace.log()).min(budget.div_ceil(256));
    let mut looked_up = 0;
    while looked_up < limit {
        let id = keyspace.log().segment(target).info.id;
        // After damage the merge goes on with the same block, since it has counted the dead copies in
        // earlier ones. A target's keys file has the same blocks when it is rebuilt.
        let block = reader.next_block(disk).inspect_err(|_| reader.discard_buffer());
        if block.as_ref().is_err_and(Defect::is_not_ready) {
            return Ok(MergeStatus::Waits);
        }
        let block = block.map_err(|what| Damage::of_keys(id, what))?;
        if block.is_empty() {
            return Ok(MergeStatus::Done);
        }
        for entry in block {
            looked_up += 1;
            let (key, revision) = (&entry.record.kv.key, entry.record.revision.main);
            let to = Location::new(target, entry.offset, entry.frame_len);
            let from = keyspace.index().location_of(key, revision);
            match from.filter(|from| sources.contains(&from.slot())) {
                Some(from) => {
                    let is_moved = keyspace.index_mut().relocate_change(key, revision, from, to);
                    assert!(is_moved, "the record was found there just now");
                }
                None if entry.record.is_tombstone => note_kept(keyspace.log_mut(), target, &entry),
                None => keyspace.log_mut().note_dead_copy(to),
            }
        }
    }
    Ok(MergeStatus::More)
}

fn max_lookups(log: &RevisionLog) -> usize {
    log.changes_per_step().div_ceil(MERGE_LOOKUP_COST)
}

fn keys_reader(log: &RevisionLog, slot: Slot) -> KeysReader {
    let storage = log.storage.as_ref().expect("only a log with a directory is merged");
    KeysReader::new(&storage.dir, &log.segment(slot).info)
}

/// Whether a dead record is a tombstone that may still hide a write: in a segment older than a
/// merge's first source, or in the merge's target. The target has writes that were alive when
/// they were copied, and a compaction since then may have ended them.
fn is_needed_tombstone(
    log: &RevisionLog,
    record: &Record,
    first: Slot,
    target: Option<Slot>,
) -> bool {
    if !record.is_tombstone {
        return false;
    }
    let buries = |slot: &&Slot| {
        let info = &log.segment(**slot).info;
        info.last.main >= record.kv.create_revision
    };
    let order = &log.order;
    let before = order.iter().take_while(|slot| **slot != first).count();
    let is_uncleaned = |slot: &Slot| log.segment(*slot).info.cleaned < record.revision.main;
    let older = target.iter().chain(order[..before].iter().rev());
    older.take_while(buries).any(is_uncleaned)
}

/// Reads and verifies the body of a record.
fn copy_body(
    log: &RevisionLog,
    slot: Slot,
    entry: &KeysEntry,
    piece: &mut (u32, Bytes),
    disk: &dyn Disk,
) -> Result<Bytes, Damage> {
    let segment = log.segment(slot);
    let mut read = || -> Result<Bytes, Defect> {
        let frame = log.frame_bytes(segment, entry, piece, disk)?;
        let header = FrameHeader::decode(&frame, segment.info.seed(), entry.offset);
        let header = header.ok_or(Defect::Header)?;
        let body = frame.slice(HEADER_BYTES..);
        let expected = FrameHeader { body_crc: entry.body_crc, body_len: entry.body_len() };
        if crc32c::crc32c(&body) != header.body_crc {
            Err(Defect::Body)
        } else if header != expected {
            Err(Defect::Foreign)
        } else {
            Ok(body)
        }
    };
    read().map_err(|what| log.damage(segment, entry.offset, what, disk))
}

/// Appends a record to the target segment.
fn append_record(
    target: &mut Segment,
    keys: &mut KeysWriter,
    entry: &KeysEntry,
    body: &[u8],
    copied: &mut CopiedBytes,
) {
    let info = &mut target.info;
    if info.records == 0 {
        info.first = entry.record.revision;
    }
    info.last = entry.record.revision;
    info.records += 1;
    let offset = target.end;
    let header = FrameHeader { body_crc: entry.body_crc, body_len: entry.body_len() };
    copied.data.extend_from_slice(&header.encode(info.seed(), offset));
    copied.data.extend_from_slice(body);
    keys.add_entry(entry, offset, info, &mut copied.keys);
    let end = offset.checked_add(entry.frame_len);
    target.end = end.expect("the live records of the sources fit into a segment");
}

fn note_kept(log: &mut RevisionLog, target: Slot, tombstone: &KeysEntry) {
    let (since, newest) = (tombstone.record.kv.create_revision, tombstone.record.revision.main);
    let kept = &mut log.segment_mut(target).kept;
    let kept = kept.get_or_insert(KeptTombstones { bytes: 0, since, newest });
    kept.bytes += u64::from(tombstone.frame_len);
    (kept.since, kept.newest) = (kept.since.min(since), kept.newest.max(newest));
}

/// Counts a segment's kept tombstones as dead, once the next merge would drop them all.
pub(super) fn release_tombstones(log: &mut RevisionLog) {
    for position in 0..log.order.len() {
        let slot = log.order[position];
        let Some(kept) = log.segment(slot).kept else { continue };
        let older = log.order[..position].iter().rev().map(|slot| &log.segment(*slot).info);
        let mut hidden_in = older.take_while(|info| info.last.main >= kept.since);
        if hidden_in.all(|info| info.cleaned >= kept.newest) {
            let segment = log.segment_mut(slot);
            (segment.dead_bytes, segment.kept) = (segment.dead_bytes + kept.bytes, None);
        }
    }
}
