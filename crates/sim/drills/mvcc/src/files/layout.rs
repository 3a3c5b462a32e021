//! The bytes of a store's intact files, and the place of each record and block in them.

use std::ops::Range;

use bytes::Bytes;
use quorate_drill_kit::verdict::{breach_by, require_of, same};
use quorate_drill_kit::{Breach, Checked};
use quorate_mvcc::{Change, ChangeId, DamagedPart, Manifest, SegmentId};
use quorate_vfs::{Disk, DiskPath, MemDisk, ReadDisk};

use super::checks::files_of;
use super::format::{self, BLOCK_HEADER_BYTES, BlockContent, ManifestFields, SegmentFields};
use crate::harness::{FRAME_HEADER_BYTES, StoreHarness, length_before, parse_body};

#[derive(Clone)]
pub(super) struct Segment {
    pub(super) id: SegmentId,
    pub(super) fields: SegmentFields,
    pub(super) data_file: DiskPath,
    pub(super) keys_file: DiskPath,
    pub(super) data: Bytes,
    pub(super) keys: Bytes,
    pub(super) frames: Vec<Frame>,
    pub(super) blocks: Vec<Block>,
}

#[derive(Clone)]
pub(super) struct Frame {
    pub(super) place: Range<usize>,
    pub(super) change: Change,
}

#[derive(Clone)]
pub(super) struct Block {
    pub(super) place: Range<usize>,
    /// The indexes of the frames that it describes.
    pub(super) frames: Range<usize>,
    /// Whether a valid block has replaced it, which only the checksum of the whole file shows.
    pub(super) is_foreign: bool,
}

/// A copy of a store, all of which is on its disk.
pub(super) struct Checkpointed {
    pub(super) harness: StoreHarness,
    pub(super) manifest: Manifest,
    pub(super) segments: Vec<Segment>,
}

impl Checkpointed {
    /// Fails unless the files have the released format.
    pub(super) fn copy_of(harness: &StoreHarness) -> Result<Checkpointed, Breach> {
        let mut harness = harness.clone();
        let manifest = harness.checkpoint();
        let fields = ManifestFields::of(&manifest).segments.into_iter();
        let segments = fields.map(|it| Segment::read(&harness, it)).collect::<Result<_, _>>()?;
        Ok(Checkpointed { harness, manifest, segments })
    }
}

/// The segments of a running store, as far as it has written them.
pub(super) fn written_segments(harness: &StoreHarness) -> Result<Vec<Segment>, Breach> {
    let mut segments = Checkpointed::copy_of(harness)?.segments;
    let len = |file: &DiskPath| harness.disk.len(file).unwrap_or(0) as usize;
    if let Some(tail) = segments.last_mut() {
        tail.data.truncate(len(&tail.data_file));
        tail.keys.truncate(len(&tail.keys_file));
        tail.frames.retain(|frame| frame.place.end <= tail.data.len());
        tail.blocks.retain(|block| block.place.end <= tail.keys.len());
    }
    segments.retain(|segment| !segment.frames.is_empty());
    Ok(segments)
}

impl Segment {
    fn read(harness: &StoreHarness, fields: SegmentFields) -> Result<Segment, Breach> {
        let id = SegmentId(fields.id);
        let [data_file, keys_file] = files_of(harness, id);
        let data = content(&harness.disk.inner, &data_file).unwrap_or_default();
        let keys = content(&harness.disk.inner, &keys_file).unwrap_or_default();
        same("data-extent", format::extent(&data), fields.data)?;
        same("keys-extent", format::extent(&keys), fields.keys)?;
        let frames = parse_frames(&fields, &data)?;
        same("record-count", frames.len() as u64, fields.records)?;
        let mut segment =
            Segment { id, fields, data_file, keys_file, data, keys, frames, blocks: Vec::new() };
        while segment.frames_in_blocks() < segment.frames.len() {
            segment.parse_block()?;
        }
        Ok(segment)
    }

    fn parse_block(&mut self) -> Checked {
        let start = self.blocks.last().map_or(0, |block| block.place.end);
        let len = length_before(&self.keys, start + BLOCK_HEADER_BYTES);
        let len = len.ok_or_else(|| breach_by("keys-complete", &self.keys_file))?;
        let mut frames = self.frames_in_blocks()..self.frames_in_blocks();
        let mut content = BlockContent::new(self.frames[frames.start].place.start);
        while content.bytes.len() < len && frames.end < self.frames.len() {
            content.add(&self.frames[frames.end].change);
            frames.end += 1;
        }
        let place = start..start + BLOCK_HEADER_BYTES + len;
        let due = self.fields.block(start, &content.bytes);
        require_of(self.keys.get(place.clone()) == Some(&due), "block-format", &self.keys_file)?;
        self.blocks.push(Block { place, frames, is_foreign: false });
        Ok(())
    }

    /// The entries of later frames are in the store's memory.
    pub(super) fn frames_in_blocks(&self) -> usize {
        self.blocks.last().map_or(0, |block| block.frames.end)
    }

    pub(super) fn body(&self, frame: &Frame) -> &[u8] {
        &self.data[frame.body()]
    }
}

impl Frame {
    pub(super) fn body(&self) -> Range<usize> {
        self.place.start + FRAME_HEADER_BYTES..self.place.end
    }

    /// How a report names this record, if the keys file describes it or not.
    pub(super) fn part(&self, is_described: bool) -> DamagedPart {
        let kv = &self.change.kv;
        let change = ChangeId { key: kv.key.clone(), revision: kv.mod_revision };
        let change = is_described.then_some(change);
        DamagedPart::Record { offset: self.place.start as u32, change }
    }

    pub(super) fn is_in(&self, history: &[Change]) -> bool {
        history.binary_search_by_key(&format::position(&self.change), format::position).is_ok()
    }
}

fn parse_frames(fields: &SegmentFields, data: &Bytes) -> Result<Vec<Frame>, Breach> {
    let mut frames = Vec::new();
    let mut start = 0;
    while let Some(len) = length_before(data, start + FRAME_HEADER_BYTES) {
        let end = data.len().min(start + FRAME_HEADER_BYTES + len);
        let body = data.slice(start + FRAME_HEADER_BYTES..end);
        require_of(data[start..end] == fields.frame(start, &body), "frame-format", fields)?;
        let change = parse_body(body).ok_or_else(|| breach_by("frame-format", fields))?;
        frames.push(Frame { place: start..end, change });
        start = end;
    }
    Ok(frames)
}

/// All of a file, if it exists.
pub(super) fn content(disk: &MemDisk, file: &DiskPath) -> Option<Bytes> {
    disk.read(file, 0, usize::MAX).ok()
}

/// Gives a file, which need not exist, a durable content.
pub(super) fn set_content(disk: &mut MemDisk, file: &DiskPath, bytes: &[u8]) {
    let emptied = disk.set_len(file, 0).or_else(|_| disk.create(file));
    let written = emptied.and_then(|()| disk.write(file, 0, bytes));
    written.and_then(|()| disk.sync(file)).expect("the disk is sound");
}

/// A copy of `bytes` with `patch` at an offset. It is as long as the original.
pub(super) fn patched(bytes: &[u8], offset: usize, patch: &[u8]) -> Vec<u8> {
    let mut bytes = bytes.to_vec();
    let len = patch.len().min(bytes.len() - offset);
    bytes[offset..offset + len].copy_from_slice(&patch[..len]);
    bytes
}
