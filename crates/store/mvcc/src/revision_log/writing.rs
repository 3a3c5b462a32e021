//! Writes the log's records to the disk.
//!
//! Owns the order of writes and syncs. One batch of operations is in flight at a time; its records
//! are read from memory until it was carried out. A segment is synced when it is ended, the tail
//! when a checkpoint is taken: so a checkpoint costs the same however large the store is.

use bytes::Bytes;
use quorate_vfs::DiskOp;

use super::record::{FrameHeader, HEADER_BYTES};
use super::segment::{SegmentId, SegmentInfo};
use super::{RevisionLog, Slot, UnwrittenRecord};

impl RevisionLog {
    /// Ends a transaction: queues the records in memory if there are enough to write, and begins a
    /// new segment if this one is full.
    pub(crate) fn end_transaction(&mut self) {
        let slot = self.tail_slot();
        let tail = self.segment(slot);
        let limit = match &self.storage {
            Some(storage) => {
                let is_due = u64::from(tail.end) - tail.info.data.len
                    >= u64::from(storage.options.flush_bytes);
                let segment_bytes = storage.options.segment_bytes;
                if is_due {
                    self.encode();
                }
                segment_bytes
            }
            None => crate::StoreOptions::MAX_SEGMENT_BYTES,
        };
        if self.segment(slot).end >= limit {
            self.seal();
        }
    }

    /// Queues all records, and the syncs that make them durable. Once the queue was carried out,
    /// the files match the segments' infos.
    pub(crate) fn flush(&mut self) {
        self.encode();
        self.sync_tail();
        let dir =
            self.storage.as_ref().expect("only a log with a directory is flushed").dir.clone();
        self.queue.push(DiskOp::SyncDir { dir });
    }

    /// The infos of the segments, oldest first, without an empty tail.
    pub(crate) fn infos(&self) -> impl Iterator<Item = SegmentInfo> {
        let infos = self.order.iter().map(|slot| self.segment(*slot).info);
        infos.filter(|info| info.records > 0)
    }

    /// Adds operations to the queue.
    pub(crate) fn enqueue(&mut self, operations: impl IntoIterator<Item = DiskOp>) {
        self.queue.extend(operations);
    }

    /// Queues the write and the sync that replace a record. Consecutive ones in a file share the sync.
    pub(crate) fn enqueue_repair(&mut self, segment: SegmentId, offset: u32, data: Bytes) {
        self.repairs.insert((segment, offset), self.next_batch());
        let storage = self.storage.as_ref().expect("a store with files has a directory");
        let file = segment.data_file(&storage.dir);
        let sync = DiskOp::Sync { file: file.clone() };
        if self.queue.last() == Some(&sync) {
            self.queue.pop();
        }
        self.queue.extend([DiskOp::Write { file, offset: offset.into(), data }, sync]);
    }

    /// Whether a record's repair is queued or in flight.
    pub(crate) fn is_being_repaired(&self, segment: SegmentId, offset: u32) -> bool {
        self.repairs.contains_key(&(segment, offset))
    }

    /// The number of the batch that will hold the queued operations.
    pub(crate) fn next_batch(&self) -> u64 {
        self.batches + 1
    }

    /// Whether a batch was carried out.
    pub(crate) fn is_done(&self, batch: u64) -> bool {
        batch < self.batches || (batch == self.batches && !self.is_in_flight)
    }

    /// Whether an operation on the segment's files is queued or in flight.
    pub(crate) fn is_being_written(&self, slot: Slot) -> bool {
        let id = self.segment(slot).info.id;
        self.segments_in_flight.contains(&id) || segments_of(&self.queue).any(|other| other == id)
    }

    /// Keeps the tail from ending during a long write: the changes of a revision lie in one
    /// segment.
    pub(crate) fn hold_tail(&mut self) {
        self.held_tail = Some(false);
    }

    /// Whether a long write holds the tail.
    pub(crate) fn is_tail_held(&self) -> bool {
        self.held_tail.is_some()
    }

    /// Ends the tail if it would have ended while it was held, and returns whether it did.
    pub(crate) fn release_tail(&mut self) -> bool {
        let is_to_end = self.held_tail.take() == Some(true);
        if is_to_end {
            self.seal();
        }
        is_to_end
    }

    /// Ends the tail early, if there is anything in it.
    pub(crate) fn end_tail(&mut self) {
        if self.segment(self.tail_slot()).end > 0 {
            self.seal();
        }
    }

    /// Whether [`take_ops`](Self::take_ops) would return any.
    pub(crate) fn has_ops(&self) -> bool {
        !self.is_in_flight && !self.queue.is_empty()
    }

    /// The next batch of operations; none while one is in flight.
    pub(crate) fn take_ops(&mut self) -> Vec<DiskOp> {
        if !self.has_ops() {
            return Vec::new();
        }
        self.is_in_flight = true;
        self.batches += 1;
        self.submitted = self.encoded;
        self.segments_in_flight = segments_of(&self.queue).collect();
        std::mem::take(&mut self.queue)
    }

    /// The batch was carried out: from now on its records are read from the disk.
    ///
    /// # Panics
    /// If no batch is in flight.
    pub(crate) fn ops_done(&mut self) {
        assert!(self.is_in_flight, "a batch is done after it was handed out");
        self.is_in_flight = false;
        self.segments_in_flight.clear();
        self.repairs.retain(|_, batch| *batch > self.batches);
        let submitted = std::mem::take(&mut self.submitted);
        self.encoded -= submitted;
        let mut body = Vec::new();
        for UnwrittenRecord { segment, slot, offset, record } in self.recent.drain(..submitted) {
            let end = offset + record.frame_len();
            let of = self.slots[slot.0 as usize].as_mut().expect("a written segment is in use");
            of.written = end;
            // Cache only overwritten keys, which are in use. New keys may come from an import,
            // which would evict everything else.
            if record.kv.version > 1 {
                body.clear();
                record.encode_body(&mut body);
                self.cache.get_mut().insert((segment, offset), &body);
            }
        }
        if self.recent.capacity() > 4 * self.recent.len() + 1024 {
            self.recent.shrink_to(2 * self.recent.len());
        }
    }

    /// Puts the tail's records into the queue, as bytes.
    fn encode(&mut self) {
        let slot = self.tail_slot();
        let storage = self.storage.as_ref().expect("only a log with a directory is encoded");
        let segment = self.slots[slot.0 as usize].as_mut().expect("the tail is in use");
        let info = &mut segment.info;
        let (begin, keys_begin) = (info.data.len, info.keys.len);
        let len = u64::from(segment.end) - begin;
        if len == 0 {
            return;
        }
        let (mut data, mut keys) = (Vec::with_capacity(len as usize), Vec::new());
        for UnwrittenRecord { offset, record, .. } in self.recent.range(self.encoded..) {
            let crc = put_frame(record, info, *offset, &mut data);
            self.keys.add(record, (*offset, crc), info, &mut keys);
        }
        assert_eq!(data.len() as u64, len, "what is not encoded is of the tail");
        info.data.append(&data);
        self.encoded = self.recent.len();
        let id = info.id;
        let (data_file, keys_file) = (id.data_file(&storage.dir), id.keys_file(&storage.dir));
        if !segment.has_files {
            segment.has_files = true;
            self.files.extend([data_file.clone(), keys_file.clone()]);
            self.queue.push(DiskOp::Create { file: data_file.clone() });
            self.queue.push(DiskOp::Create { file: keys_file.clone() });
        }
        let data = Bytes::from(data);
        self.queue.push(DiskOp::Write { file: data_file, offset: begin, data });
        if !keys.is_empty() {
            let data = Bytes::from(keys);
            self.queue.push(DiskOp::Write { file: keys_file, offset: keys_begin, data });
        }
    }

    /// Queues the tail's last keys block, and the syncs of its files.
    fn sync_tail(&mut self) {
        let slot = self.tail_slot();
        let dir = &self.storage.as_ref().expect("only a log with a directory is synced").dir;
        let segment = self.slots[slot.0 as usize].as_mut().expect("the tail is in use");
        if !segment.has_files {
            return;
        }
        let (id, begin) = (segment.info.id, segment.info.keys.len);
        let (data_file, keys_file) = (id.data_file(dir), id.keys_file(dir));
        let mut keys = Vec::new();
        self.keys.flush(&mut segment.info, &mut keys);
        if !keys.is_empty() {
            let (file, data) = (keys_file.clone(), Bytes::from(keys));
            self.queue.push(DiskOp::Write { file, offset: begin, data });
        }
        self.queue.push(DiskOp::Sync { file: data_file });
        self.queue.push(DiskOp::Sync { file: keys_file });
    }

    /// Ends the tail, and begins a new one.
    fn seal(&mut self) {
        if let Some(is_to_end) = &mut self.held_tail {
            *is_to_end = true;
            return;
        }
        if self.storage.is_some() {
            self.encode();
            self.sync_tail();
        }
        self.begin_tail();
    }
}

/// The segments whose files the operations touch.
fn segments_of(operations: &[DiskOp]) -> impl Iterator<Item = SegmentId> {
    operations.iter().filter_map(|operation| SegmentId::of_file(operation.path().name()))
}

/// Appends a record's frame, and returns the checksum of its body.
pub(crate) fn put_frame(
    record: &super::Record,
    segment: &SegmentInfo,
    offset: u32,
    data: &mut Vec<u8>,
) -> u32 {
    let begin = data.len();
    data.resize(begin + HEADER_BYTES, 0);
    record.encode_body(data);
    let body = &data[begin + HEADER_BYTES..];
    let header = FrameHeader { body_crc: crc32c::crc32c(body), body_len: body.len() as u32 };
    let encoded = header.encode(segment.seed(), offset);
    data[begin..begin + HEADER_BYTES].copy_from_slice(&encoded);
    header.body_crc
}
