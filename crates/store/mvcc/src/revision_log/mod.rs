//! The log of changes in revision order. The index points into it.
//!
//! Owns the records: in memory until they are on the disk, on the disk from then on, and read from
//! there by location through a bounded cache. Never writes by itself: it returns operations. Never
//! knows at which revisions a record is visible: the index does.
//!
//! Segments are in the order of revisions, and so are the records in each. New records go to the
//! last segment, the tail. A log that was never given a directory keeps everything in memory.

mod batched_reads;
pub(crate) mod cache;
pub(crate) mod damage;
mod data_file_scan;
mod history_size;
pub(crate) mod keys_file;
pub(crate) mod location;
mod merging;
pub(crate) mod record;
mod record_iterator;
pub(crate) mod segment;
mod writing;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use quorate_vfs::{Disk, DiskOp, DiskPath};

use self::cache::Cache;
use self::damage::{ChangeId, Damage, DamagedPart, Defect};
pub(crate) use self::data_file_scan::{DataScan, ScannedRecord, rebuild_keys, scan_entries};
use self::history_size::HistorySize;
use self::keys_file::{KeysEntry, KeysReader, KeysWriter};
pub(crate) use self::location::{Location, Slot};
pub(crate) use self::record::Record;
use self::record::{FrameHeader, HEADER_BYTES};
pub(crate) use self::record_iterator::WalkPosition;
use self::segment::{Extent, Segment, SegmentId, SegmentInfo, SegmentUse};
use crate::footprint::BufferSize;
use crate::options::StoreOptions;
use crate::revision::{ChangeRevision, Revision};
use crate::work_meter::{CHANGE_WORK, Meter, RECORD_WORK};

/// The directory and the options of a log on a disk.
#[derive(Clone, Debug)]
pub(crate) struct Storage {
    pub(crate) dir: DiskPath,
    pub(crate) options: StoreOptions,
}

/// A record that is not on the disk yet.
#[derive(Clone, Debug)]
struct UnwrittenRecord {
    segment: SegmentId,
    slot: Slot,
    offset: u32,
    record: Record,
}

/// The end of the log between two transactions, for a rollback.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Savepoint {
    recent: usize,
    end: u32,
    first: ChangeRevision,
    last: ChangeRevision,
    records: u64,
}

/// The changes of a store, oldest first.
#[derive(Clone, Debug)]
pub(crate) struct RevisionLog {
    /// `None`: everything stays in memory.
    pub(crate) storage: Option<Storage>,
    slots: Vec<Option<Segment>>,
    /// The segments in revision order. The last one is the tail.
    pub(crate) order: Vec<Slot>,
    next_id: SegmentId,
    /// All files in the directory, including unneeded ones and those queued for creation.
    pub(crate) files: BTreeSet<DiskPath>,
    /// The size of the files of each segment that is no longer in use. A manifest knows too little,
    /// since its last segment has gone on growing.
    pub(crate) obsolete: BTreeMap<SegmentId, u64>,
    /// Records that are not on the disk yet, oldest first: those in the batch in flight, then those
    /// encoded in the queue, then those not encoded yet.
    recent: VecDeque<UnwrittenRecord>,
    encoded: usize,
    submitted: usize,
    /// Encodes the tail's keys file.
    keys: KeysWriter,
    /// `Some` during a long write; true if the tail has to end afterwards.
    held_tail: Option<bool>,
    /// Operations for the next batch.
    queue: Vec<DiskOp>,
    is_in_flight: bool,
    /// The segments into whose files the batch in flight writes.
    segments_in_flight: BTreeSet<SegmentId>,
    /// The damaged records that are being overwritten, each with the batch that does so.
    repairs: BTreeMap<(SegmentId, u32), u64>,
    /// How many batches were returned.
    batches: u64,
    /// In a cell, since reads fill it and have only `&self`.
    cache: RefCell<Cache>,
    /// The last keys block that was searched. Widespread damage usually needs the same block again.
    keys_block: RefCell<Option<KeysBlock>>,
    pub(crate) meter: Meter,
    pub(crate) history_size: HistorySize,
}

impl Default for RevisionLog {
    fn default() -> RevisionLog {
        RevisionLog::new(None, SegmentId(1))
    }
}

impl RevisionLog {
    /// An empty log whose first segment has the id `first`.
    pub(crate) fn new(storage: Option<Storage>, first: SegmentId) -> RevisionLog {
        let cache_bytes = storage.as_ref().map_or(0, |storage| storage.options.cache_bytes);
        let mut log = RevisionLog {
            storage,
            slots: Vec::new(),
            order: Vec::new(),
            next_id: first,
            files: BTreeSet::new(),
            obsolete: BTreeMap::new(),
            recent: VecDeque::new(),
            encoded: 0,
            submitted: 0,
            keys: KeysWriter::default(),
            held_tail: None,
            queue: Vec::new(),
            is_in_flight: false,
            segments_in_flight: BTreeSet::new(),
            repairs: BTreeMap::new(),
            batches: 0,
            cache: RefCell::new(Cache::new(cache_bytes)),
            keys_block: RefCell::new(None),
            meter: Meter::default(),
            history_size: HistorySize::default(),
        };
        log.begin_tail();
        log
    }

    /// The location that `record` will have if it is pushed next.
    pub(crate) fn next_location(&self, record: &Record) -> Location {
        let slot = self.tail_slot();
        Location::new(slot, self.segment(slot).end, record.frame_len())
    }

    /// Appends the newest change.
    ///
    /// # Panics
    /// If it is not newer than the last one.
    pub(crate) fn push(&mut self, record: Record) -> Location {
        self.meter.add(CHANGE_WORK + u64::from(record.frame_len()));
        let location = self.next_location(&record);
        self.history_size.add(location);
        let slot = location.slot();
        let segment = self.segment_mut(slot);
        if segment.info.records == 0 {
            segment.info.first = record.revision;
        } else {
            let is_newer = segment.info.last < record.revision;
            assert!(is_newer, "changes are logged in revision order");
        }
        segment.info.last = record.revision;
        segment.info.records += 1;
        let (id, offset) = (segment.info.id, segment.end);
        let end = offset.checked_add(record.frame_len());
        segment.end = end.expect("a segment is far below 4 GiB");
        self.recent.push_back(UnwrittenRecord { segment: id, slot, offset, record });
        location
    }

    pub(crate) fn savepoint(&self) -> Savepoint {
        let tail = self.segment(self.tail_slot());
        let SegmentInfo { first, last, records, .. } = tail.info;
        Savepoint { recent: self.recent.len(), end: tail.end, first, last, records }
    }

    /// Removes the records that were pushed since a savepoint.
    ///
    /// # Panics
    /// If the log has [ended a transaction](Self::end_transaction) since then.
    pub(crate) fn roll_back(&mut self, savepoint: Savepoint) {
        assert!(savepoint.recent >= self.encoded, "encoded records cannot be rolled back");
        for UnwrittenRecord { slot, offset, record, .. } in self.recent.drain(savepoint.recent..) {
            self.history_size.remove(Location::new(slot, offset, record.frame_len()));
        }
        let slot = self.tail_slot();
        let tail = self.segment_mut(slot);
        assert!(savepoint.end <= tail.end, "a transaction adds to the tail");
        tail.end = savepoint.end;
        (tail.info.first, tail.info.last, tail.info.records) =
            (savepoint.first, savepoint.last, savepoint.records);
    }

    /// The record at a location.
    ///
    /// # Errors
    /// If it cannot be read from the disk.
    ///
    /// # Panics
    /// If the location is stale: its holder has to follow merges.
    pub(crate) fn get(&self, location: Location, disk: &dyn Disk) -> Result<Record, Damage> {
        self.in_memory(location).map_or_else(|| self.read(location, disk), Ok)
    }

    /// The record at a location, if no disk is needed for it. Every fetch begins here, and is
    /// counted.
    fn in_memory(&self, location: Location) -> Option<Record> {
        self.meter.add(RECORD_WORK + location.size_bound());
        let (segment, offset) = (self.segment(location.slot()), location.offset());
        let id = segment.info.id;
        if offset >= segment.written {
            let at = self
                .recent
                .partition_point(|recent| (recent.segment, recent.offset) < (id, offset));
            let recent = self.recent.get(at).filter(|recent| recent.offset == offset);
            return Some(recent.expect("an indexed location lies within the log").record.clone());
        }
        let body = self.cache.borrow_mut().get((id, offset))?;
        Some(Record::decode_body(&body).expect("a cached record was decoded before"))
    }

    /// The body of a damaged record, if the cache has kept it from before the damage.
    pub(crate) fn cached_body(&self, damage: &Damage) -> Option<Bytes> {
        let DamagedPart::Record { offset, .. } = damage.part else { return None };
        self.cache.borrow_mut().get((damage.segment, offset))
    }

    /// The record at a location on the disk.
    fn read(&self, location: Location, disk: &dyn Disk) -> Result<Record, Damage> {
        let (segment, offset) = (self.segment(location.slot()), location.offset());
        let dir = &self.storage.as_ref().expect("a log with written records has a directory").dir;
        read_frame(dir, segment, offset, location.size_bound() as usize, disk)
            .and_then(|(_, body)| self.decode_and_cache(segment, offset, &body))
            .map_err(|what| self.damage(segment, offset, what, disk))
    }

    /// Decodes a record, and puts its body into the cache.
    fn decode_and_cache(
        &self,
        segment: &Segment,
        offset: u32,
        body: &Bytes,
    ) -> Result<Record, Defect> {
        let record = Record::decode_body(body).ok_or(Defect::Undecodable)?;
        self.cache.borrow_mut().insert((segment.info.id, offset), body);
        Ok(record)
    }

    /// Like [`get`](Self::get), but unless `needs_value` is set, falls back to the keys file for a
    /// damaged record. The result then has no value.
    ///
    /// # Errors
    /// If the needed fields are unreadable.
    ///
    /// # Panics
    /// As [`get`](Self::get).
    pub(crate) fn get_needed(
        &self,
        location: Location,
        needs_value: bool,
        disk: &dyn Disk,
    ) -> Result<Record, Damage> {
        self.get(location, disk).or_else(|damage| {
            if needs_value || damage.is_not_ready() {
                return Err(damage);
            }
            let segment = self.segment(location.slot());
            let entry = self.keys_entry(segment, location.offset(), disk);
            entry.map(|entry| entry.record).ok_or(damage)
        })
    }

    /// Describes the damage to a record, with its key and revision if the keys file still has them.
    pub(crate) fn damage(
        &self,
        segment: &Segment,
        offset: u32,
        what: Defect,
        disk: &dyn Disk,
    ) -> Damage {
        let entry = match what.is_not_ready() {
            true => Ok(None),
            false => self.search_keys(segment, offset, disk),
        };
        // The damage is reported once it is known whose record this is.
        let (entry, what) = entry.map_or_else(|not_ready| (None, not_ready), |entry| (entry, what));
        let change = entry.map(|entry| ChangeId {
            key: entry.record.kv.key.clone(),
            revision: entry.record.revision.main,
        });
        let part = DamagedPart::Record { offset, change };
        Damage { segment: segment.info.id, part, what }
    }

    /// The keys entry of the record at an offset; `None` if the keys file is unreadable up to
    /// there.
    pub(crate) fn keys_entry(
        &self,
        segment: &Segment,
        offset: u32,
        disk: &dyn Disk,
    ) -> Option<KeysEntry> {
        self.search_keys(segment, offset, disk).ok()?
    }

    /// Like [`keys_entry`](Self::keys_entry). The error is that of a read which is not ready.
    pub(crate) fn search_keys(
        &self,
        segment: &Segment,
        offset: u32,
        disk: &dyn Disk,
    ) -> Result<Option<KeysEntry>, Defect> {
        let Some(storage) = &self.storage else { return Ok(None) };
        let (id, keys) = (segment.info.id, segment.info.keys);
        let mut known = self.keys_block.borrow_mut();
        let found = known.as_ref().filter(|known| (known.segment, known.keys) == (id, keys));
        if let Some(entry) = found.and_then(|known| entry_at(&known.entries, offset)) {
            return Ok(Some(entry));
        }
        let mut reader = KeysReader::new(&storage.dir, &segment.info);
        loop {
            let entries = match reader.next_block(disk) {
                Ok(entries) => entries,
                Err(what) if what.is_not_ready() => return Err(what),
                Err(_) => break,
            };
            match entries.last() {
                None => break,
                Some(last) if last.offset < offset => {}
                Some(_) => {
                    let entry = entry_at(&entries, offset);
                    *known = Some(KeysBlock { segment: id, keys, entries });
                    return Ok(entry);
                }
            }
        }
        let is_tail = self.segment(self.tail_slot()).info.id == segment.info.id;
        let unwritten = if is_tail { self.unwritten_keys() } else { Vec::new() };
        Ok(unwritten.into_iter().find(|entry| entry.offset == offset))
    }

    /// The entries of the tail's encoded records that its keys file does not have yet.
    pub(crate) fn unwritten_keys(&self) -> Vec<KeysEntry> {
        self.keys.unwritten()
    }

    pub(crate) fn segment(&self, slot: Slot) -> &Segment {
        self.slots[slot.0 as usize].as_ref().expect("a slot in use has a segment")
    }

    pub(crate) fn segment_mut(&mut self, slot: Slot) -> &mut Segment {
        self.slots[slot.0 as usize].as_mut().expect("a slot in use has a segment")
    }

    /// The segments in use: those of the log, and the target of a merge.
    pub(crate) fn ids(&self) -> impl Iterator<Item = SegmentId> {
        self.slots.iter().flatten().map(|segment| segment.info.id)
    }

    /// The size of each segment's files, including pending writes.
    pub(crate) fn sizes(&self) -> impl Iterator<Item = (SegmentId, u64)> {
        let segments = self.slots.iter().flatten();
        segments.map(|segment| (segment.info.id, segment.file_bytes()))
    }

    /// The slot of a segment, if it is in use.
    pub(crate) fn slot_of(&self, id: SegmentId) -> Option<Slot> {
        let is_it = |segment: &Option<Segment>| {
            segment.as_ref().is_some_and(|segment| segment.info.id == id)
        };
        self.slots.iter().position(is_it).map(|at| Slot(at as u32))
    }

    /// The newest change.
    pub(crate) fn last_change(&self) -> ChangeRevision {
        let infos = self.order.iter().rev().map(|slot| self.segment(*slot).info);
        let newest = infos.into_iter().find(|info| info.records > 0);
        newest.map_or(SegmentInfo::empty(SegmentId::default()).last, |info| info.last)
    }

    pub(crate) fn tail_slot(&self) -> Slot {
        *self.order.last().expect("a log always has a tail")
    }

    /// Accounts for a change that no read can see any more.
    pub(crate) fn note_dead(&mut self, location: Location) {
        self.history_size.remove(location);
        self.note_dead_copy(location);
    }

    /// Accounts for a record to which the index does not point. Its change may have died while a
    /// merge copied it.
    pub(crate) fn note_dead_copy(&mut self, location: Location) {
        self.segment_mut(location.slot()).dead_bytes += location.size_bound();
    }

    /// Frees the dead records of an in-memory log.
    pub(crate) fn forget(&mut self, dead: &BTreeSet<Location>) {
        assert!(self.storage.is_none(), "a log with a directory drops records by merging segments");
        dead.iter().for_each(|location| self.history_size.remove(*location));
        self.recent.retain(|recent| {
            !dead.contains(&Location::new(recent.slot, recent.offset, recent.record.frame_len()))
        });
        if self.recent.capacity() > 4 * self.recent.len() + 1024 {
            self.recent.shrink_to(2 * self.recent.len());
        }
    }

    /// How many bytes of records are in memory because they are not on the disk yet.
    pub(crate) fn unwritten_bytes(&self) -> u64 {
        let unwritten = |slot: &Slot| self.segment(*slot).end - self.segment(*slot).written;
        // A new tail is empty while the segments before it still wait for the disk.
        let filled = self.order.iter().rev().filter(|slot| self.segment(**slot).end > 0);
        filled.map(unwritten).take_while(|bytes| *bytes > 0).map(u64::from).sum()
    }

    /// How many changes one step of a sweep visits.
    pub(crate) fn changes_per_step(&self) -> usize {
        let storage = self.storage.as_ref();
        storage.map_or(StoreOptions::default(), |storage| storage.options).changes_a_step
    }

    /// The size of the cache, in bytes.
    pub(crate) fn cached_bytes(&self) -> usize {
        self.cache.borrow().bytes()
    }

    /// The buffer of the records in memory, and the bytes that the cache has allocated.
    pub(crate) fn footprint(&self) -> (BufferSize, usize) {
        let records = BufferSize { len: self.recent.len(), capacity: self.recent.capacity() };
        (records, self.cache.borrow().allocated_bytes())
    }

    /// Puts a segment into a free slot.
    pub(crate) fn occupy(&mut self, segment: Segment) -> Slot {
        let free = self.slots.iter().position(Option::is_none);
        let at = free.unwrap_or_else(|| {
            self.slots.push(None);
            self.slots.len() - 1
        });
        self.slots[at] = Some(segment);
        Slot(at as u32)
    }

    /// Frees the slot of a segment to which nothing points any more.
    pub(crate) fn vacate(&mut self, slot: Slot) {
        assert!(!self.order.contains(&slot), "a segment of the log keeps its slot");
        let segment = self.slots[slot.0 as usize].take().expect("a slot is vacated once");
        self.obsolete.insert(segment.info.id, segment.file_bytes());
    }

    /// Appends a segment of a manifest to the restored ones.
    pub(crate) fn restore(&mut self, segment: Segment) -> Slot {
        let slot = self.occupy(segment);
        self.order.insert(self.order.len() - 1, slot);
        slot
    }

    /// Makes the last restored segment the tail again, unless it is full.
    pub(crate) fn resume_tail(&mut self) {
        let [.., last, empty] = self.order[..] else { return };
        assert_eq!(self.segment(empty).end, 0, "nothing was logged yet");
        let options = self.storage.as_ref().expect("a restored log has a directory").options;
        if self.segment(last).end < options.segment_bytes {
            self.order.pop();
            self.vacate(empty);
        }
    }

    /// Allocates a segment id.
    pub(crate) fn take_id(&mut self) -> SegmentId {
        let id = self.next_id;
        self.next_id = id.next();
        id
    }

    /// The next id to be allocated.
    pub(crate) fn unused_id(&self) -> SegmentId {
        self.next_id
    }

    /// Ensures that no id below `unused` is allocated.
    pub(crate) fn skip_ids(&mut self, unused: SegmentId) {
        self.next_id = self.next_id.max(unused);
    }

    /// Allocates `count` consecutive ids for received segments, and returns the first.
    pub(crate) fn take_ids(&mut self, count: u64) -> SegmentId {
        let first = self.next_id;
        self.next_id = SegmentId(first.0 + count);
        first
    }

    /// The disk space of the segments, oldest first.
    pub(crate) fn uses(&self) -> impl Iterator<Item = SegmentUse> {
        let segments = self.order.iter().map(|slot| self.segment(*slot));
        segments.filter(|segment| segment.info.records > 0).map(|segment| SegmentUse {
            id: segment.info.id,
            records: segment.info.records,
            data_bytes: u64::from(segment.end),
            keys_bytes: segment.info.keys.len,
            live_bytes: segment.live_bytes(),
            is_merged: segment.info.cleaned > Revision::NEVER_COMPACTED,
        })
    }

    /// The segments that are complete, written and synced.
    pub(crate) fn segments_on_disk(&self) -> impl Iterator<Item = Slot> {
        let (_, sealed) = self.order.split_last().expect("a log always has a tail");
        sealed.iter().copied().filter(|slot| self.is_on_disk(*slot))
    }

    /// Whether all of a segment is on the disk, its keys as well.
    pub(crate) fn is_on_disk(&self, slot: Slot) -> bool {
        let segment = self.segment(slot);
        segment.written == segment.end && !self.is_being_written(slot)
    }

    fn begin_tail(&mut self) {
        let id = self.take_id();
        let slot = self.occupy(Segment::empty(id));
        self.order.push(slot);
    }
}

/// A cached block of a keys file. It is valid while the file has the extent `keys`.
#[derive(Clone, Debug)]
struct KeysBlock {
    segment: SegmentId,
    keys: Extent,
    entries: Vec<KeysEntry>,
}

fn entry_at(entries: &[KeysEntry], offset: u32) -> Option<KeysEntry> {
    let at = entries.binary_search_by_key(&offset, |entry| entry.offset).ok()?;
    Some(entries[at].clone())
}

/// Reads and verifies the frame at an offset. `bound` is its expected maximum length; a longer
/// frame takes a second read.
pub(crate) fn read_frame(
    dir: &DiskPath,
    segment: &Segment,
    offset: u32,
    bound: usize,
    disk: &dyn Disk,
) -> Result<(FrameHeader, Bytes), Defect> {
    let read = |len| segment.read(dir, offset, len, len, disk).map_err(Defect::from);
    let mut bytes = match read(bound.max(HEADER_BYTES)) {
        // The bound may reach into a bad sector after the frame.
        Err(defect) if defect.is_bad_sector() => read(HEADER_BYTES)?,
        bytes => bytes?,
    };
    if bytes.len() < HEADER_BYTES {
        return Err(Defect::Missing);
    }
    let header = FrameHeader::decode(&bytes, segment.info.seed(), offset).ok_or(Defect::Header)?;
    let frame_len = usize::try_from(header.frame_len()).map_err(|_| Defect::Header)?;
    if bytes.len() < frame_len {
        bytes = read(frame_len)?;
    }
    Ok((header, body_of(header, &bytes)?))
}

/// Extracts and verifies the body of a frame.
fn body_of(header: FrameHeader, frame: &Bytes) -> Result<Bytes, Defect> {
    let frame_len = usize::try_from(header.frame_len()).map_err(|_| Defect::Header)?;
    if frame.len() < frame_len {
        return Err(Defect::Missing);
    }
    let body = frame.slice(HEADER_BYTES..frame_len);
    if crc32c::crc32c(&body) == header.body_crc { Ok(body) } else { Err(Defect::Body) }
}

#[cfg(test)]
mod tests {
    use quorate_vfs::MemDisk;

    use super::*;

    #[test]
    fn a_frame_is_read_whole_whatever_length_was_expected() {
        let dir = DiskPath::new("store").unwrap();
        let segment = Segment::empty(SegmentId(1));
        let body = [7; 100];
        let header = FrameHeader { body_crc: crc32c::crc32c(&body), body_len: body.len() as u32 };
        let frame = [&header.encode(segment.info.seed(), 0)[..], &body].concat();
        let mut disk = MemDisk::new();
        disk.create_dir(&dir).unwrap();
        disk.create(segment.data_file(&dir)).unwrap();
        disk.write(segment.data_file(&dir), 0, &frame).unwrap();

        for bound in [0, frame.len() - 1, frame.len(), frame.len() + 1] {
            let (_, read) = read_frame(&dir, &segment, 0, bound, &disk).expect("it is intact");
            assert_eq!(read, body[..], "with {bound} bytes expected");
        }
    }
}
