//! Injects damage, and says what a store has to report of it.
//!
//! The ledger is the difference between the disk and the intact bytes. So it needs no checksum, and
//! holds for damage of any shape, also where one injection overlaps or undoes another.

use std::ops::Range;

use quorate_drill_kit::verdict::breach;
use quorate_drill_kit::{Checked, Drill};
use quorate_mvcc::{Damage, DamagedPart, Defect, SegmentId};
use quorate_vfs::{Disk, DiskPath, MemDisk};

use super::format::{BLOCK_HEADER_BYTES, BlockContent};
use super::layout::{Segment, content, patched, set_content};
use crate::harness::FRAME_HEADER_BYTES;

/// One damaged record or keys file.
#[derive(Clone, Debug)]
pub(super) struct Cause {
    pub(super) segment: SegmentId,
    pub(super) part: DamagedPart,
    /// The offset of the record, or of the first damaged block.
    pub(super) offset: u64,
    /// The index of the record, or of the first one that the keys file no longer describes.
    pub(super) frame: usize,
}

impl Cause {
    pub(super) fn explains(&self, report: &Damage) -> bool {
        (report.segment, &report.part) == (self.segment, &self.part)
    }

    pub(super) fn report(&self) -> Damage {
        Damage { segment: self.segment, part: self.part.clone(), what: Defect::Body }
    }
}

/// Each report needs its cause, and each cause its report.
pub(super) fn check_reports(case: &str, reports: &[Damage], causes: &[Cause]) -> Checked {
    if let Some(report) = reports.iter().find(|it| !causes.iter().any(|cause| cause.explains(it))) {
        return Err(breach(case, format!("the store reports damage that is not there\n{report}")));
    }
    let missed = causes.iter().find(|cause| !reports.iter().any(|report| cause.explains(report)));
    missed
        .map_or(Ok(()), |it| Err(breach(case, format!("the store misses damage\n{}", it.report()))))
}

/// The damage of one segment.
#[derive(Debug)]
pub(super) struct Ledger {
    pub(super) keys: Option<Cause>,
    pub(super) records: Vec<Cause>,
}

impl Ledger {
    pub(super) fn of(segment: &Segment, disk: &MemDisk) -> Ledger {
        let keys = damaged_keys(segment, disk);
        let undescribed = keys.as_ref().map_or(0..0, |it| it.frame..segment.frames_in_blocks());
        let found = content(disk, &segment.data_file).unwrap_or_default();
        let mut records = Vec::new();
        for (index, frame) in segment.frames.iter().enumerate() {
            if found.get(frame.place.clone()) != segment.data.get(frame.place.clone()) {
                let part = frame.part(!undescribed.contains(&index));
                let offset = frame.place.start as u64;
                records.push(Cause { segment: segment.id, part, offset, frame: index });
            }
        }
        Ledger { keys, records }
    }

    /// The first record that neither file has any more.
    pub(super) fn lost(&self) -> Option<&Cause> {
        let keys = self.keys.as_ref()?;
        self.records.iter().find(|record| record.frame >= keys.frame)
    }

    /// What a reader meets that follows the keys file up to its damage.
    pub(super) fn along_keys(self) -> Vec<Cause> {
        let end = self.keys.as_ref().map_or(usize::MAX, |keys| keys.frame);
        self.records.into_iter().filter(|record| record.frame < end).chain(self.keys).collect()
    }
}

fn damaged_keys(segment: &Segment, disk: &MemDisk) -> Option<Cause> {
    let file = content(disk, &segment.keys_file);
    let found = file.as_deref().unwrap_or_default();
    let mut blocks = segment.blocks.iter();
    let block =
        blocks.find(|it| found.get(it.place.clone()) != segment.keys.get(it.place.clone()))?;
    let frame = if block.is_foreign { segment.frames.len() } else { block.frames.start };
    let offset = block.place.start as u64;
    Some(Cause { segment: segment.id, part: DamagedPart::Keys, offset, frame })
}

/// Damages a few files, often of the same segment, or none.
pub(super) fn inject(drill: &mut Drill, disk: &mut MemDisk, segments: &mut [Segment]) {
    // A segment with several blocks can lose a record and a block, and still be repaired.
    let most_blocks = (0..segments.len()).max_by_key(|index| segments[*index].blocks.len());
    let Some(mut index) = most_blocks else { return };
    if drill.one_in(8) {
        return forge_block(drill, disk, &mut segments[index]);
    }
    if let [.., before, last] = &segments[index].blocks[..]
        && drill.one_in(3)
    {
        let segment = &segments[index];
        let frame = drill.pick(&segment.frames[..before.frames.end]);
        damage_place(drill, disk, &segment.data_file, frame.place, FRAME_HEADER_BYTES);
        return damage_place(
            drill,
            disk,
            &segment.keys_file,
            last.place.clone(),
            BLOCK_HEADER_BYTES,
        );
    }
    for _ in 0..drill.pick(&[0, 1, 1, 1, 2, 2, 3, 4]) {
        if drill.one_in(2) {
            index = drill.below(segments.len() as u64) as usize;
        }
        damage_one_file(drill, disk, &segments[index]);
    }
}

pub(super) fn damage_one_file(drill: &mut Drill, disk: &mut MemDisk, segment: &Segment) {
    if let Some(block) = drill.any(&segment.blocks).filter(|_| drill.one_in(3)) {
        damage_place(drill, disk, &segment.keys_file, block.place.clone(), BLOCK_HEADER_BYTES);
    } else {
        let place = drill.pick(&segment.frames).place;
        damage_place(drill, disk, &segment.data_file, place, FRAME_HEADER_BYTES);
    }
}

/// Damages a file from some byte of a frame or a block on.
pub(super) fn damage_place(
    drill: &mut Drill,
    disk: &mut MemDisk,
    file: &DiskPath,
    place: Range<usize>,
    header_bytes: usize,
) {
    let any = drill.below(place.len() as u64) as usize;
    let length_field = header_bytes.saturating_sub(size_of::<u32>());
    let at = place.start + drill.pick(&[0, length_field, header_bytes, place.len() - 1, any, any]);
    let Some(old) = content(disk, file).filter(|old| at < old.len()) else { return };
    let len = drill.pick(&[2, 8, 100, 512]);
    let (shape, new) = match drill.below(8) {
        0..3 => ("a flipped bit", patched(&old, at, &[old[at] ^ (1 << drill.below(8))])),
        3 => ("a byte that is one too high", patched(&old, at, &[old[at].wrapping_add(1)])),
        4 => ("zeros", patched(&old, at, &vec![0; len])),
        5 => ("ones", patched(&old, at, &vec![u8::MAX; len])),
        6 => ("a copy of its beginning", patched(&old, at, &old[..len.min(old.len())])),
        _ => ("its end", old[..at].to_vec()),
    };
    drill.note(|| format!("{file} gets {shape} at byte {at}"));
    set_content(disk, file, &new);
}

pub(super) fn remove(drill: &mut Drill, disk: &mut MemDisk, file: &DiskPath) {
    drill.note(|| format!("{file} vanishes"));
    disk.remove(file).expect("the file exists");
}

/// Replaces a block by a wrong one with a right checksum.
fn forge_block(drill: &mut Drill, disk: &mut MemDisk, segment: &mut Segment) {
    let Some(block) = drill.any(&mut segment.blocks) else { return };
    let mut bytes = segment.keys[block.place.start + BLOCK_HEADER_BYTES..block.place.end].to_vec();
    let first_entry = BlockContent::new(segment.frames[block.frames.start].place.start).bytes.len();
    let last = bytes.len() - 1;
    match drill.below(6) {
        0 => bytes[0] ^= 1,
        1 => bytes[first_entry] = 2,
        2 => bytes.truncate(drill.pick(&[0, first_entry, first_entry + 1, last])),
        _ => {
            // The block ends with a key.
            bytes[last] ^= 0x40;
            block.is_foreign = true;
        }
    }
    let at = block.place.start;
    drill.note(|| format!("{} gets a forged block at byte {at}", segment.keys_file));
    let forged = patched(&segment.keys, at, &segment.fields.block(at, &bytes));
    set_content(disk, &segment.keys_file, &forged);
}
