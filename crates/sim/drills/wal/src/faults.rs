//! Interrupts writes, and aims damage at the parts of a log's frames and files.

use std::ops::Range;

use quorate_drill_kit::Drill;
use quorate_vfs::{Disk, DiskError, DiskFailure, DiskOp, MemDisk, ReadDisk};

use super::files::Files;
use super::format::{Frame, SECTOR, Segment, TYPE_AT, WORD, length_field};

/// After how many operations a process dies. Most is at stake just before a sync.
pub(super) fn crash_point(drill: &mut Drill, operations: &[DiskOp]) -> usize {
    let syncs = (0..operations.len()).filter(|at| operations[*at].is_sync());
    let before_sync = drill.any(syncs).filter(|_| drill.one_in(2));
    before_sync.unwrap_or_else(|| among(drill, 0..operations.len() + 1))
}

/// Carries out the first operations. Then the power fails, or the next operation does.
pub(super) fn interrupt(
    drill: &mut Drill,
    disk: &mut MemDisk,
    operations: &[DiskOp],
    done: usize,
) -> Result<(), DiskError> {
    drill.note(|| format!("the process dies after {done} of {} operations", operations.len()));
    // What an earlier process has left in the cache stays, since the caller has counted on it.
    let may_lose_power = disk.is_clean();
    DiskOp::execute_all(&operations[..done], disk)?;
    if may_lose_power && drill.one_in(2) {
        drill.note(|| "the power fails".to_owned());
        disk.power_loss(|_| !drill.one_in(3));
        return Ok(());
    }
    let Some(next) = operations.get(done).filter(|_| !drill.one_in(4)) else { return Ok(()) };
    let spared = drill.next_u64();
    disk.arm(DiskFailure::SyncKeepingCache { spared });
    disk.arm(DiskFailure::Operation { after: 0, spared });
    if let Err(error) = next.execute(disk) {
        drill.note(|| format!("the next one fails: {error}"));
    }
    disk.disarm();
    Ok(())
}

#[derive(Clone, Copy, Debug)]
enum Shape {
    FlippedBit,
    Garbage,
    Zeros,
    WrongLength,
    WrongType,
    WrongPadding,
    LostSector,
    ForeignSector,
    ZerosToTheEnd,
    Truncation,
    MisdirectedFrame,
    BitsAfterTheEnd,
    ContentOfOtherFile,
    MissingFile,
}

const SHAPES: &[(u64, Shape)] = &[
    (12, Shape::FlippedBit),
    (4, Shape::Garbage),
    (4, Shape::Zeros),
    (4, Shape::WrongLength),
    (1, Shape::WrongType),
    (2, Shape::WrongPadding),
    (8, Shape::LostSector),
    (2, Shape::ForeignSector),
    (3, Shape::ZerosToTheEnd),
    (4, Shape::Truncation),
    (1, Shape::MisdirectedFrame),
    (3, Shape::BitsAfterTheEnd),
    (1, Shape::ContentOfOtherFile),
    (1, Shape::MissingFile),
];

/// Damages a durable log in up to four places, which often lie in the same batch or the next file.
pub(super) fn damage(
    drill: &mut Drill,
    files: &Files,
    disk: &mut MemDisk,
) -> Result<(), DiskError> {
    let is_of_etcd = files.last().seal_of(0).is_none();
    if is_of_etcd && drill.one_in(2) && erase_within_entry(drill, disk, files.last())? {
        return disk.sync(&files.last().file);
    }
    let kept = &files.segments;
    let shapes = if drill.one_in(6) { &[(1, Shape::FlippedBit)] } else { SHAPES };
    let mut file = 0;
    let mut frame = 0;
    for hit in 0..drill.weighted(&[(4, 1), (4, 2), (2, 3), (1, 4)]) {
        if hit == 0 || drill.one_in(3) {
            file = if drill.one_in(2) { kept.len() - 1 } else { among(drill, 0..kept.len()) };
            frame = draw_frame(drill, &kept[file]);
        } else if drill.one_in(2) {
            frame = kept[file].seal_of(frame).unwrap_or(frame);
        } else if file + 1 < kept.len() && drill.one_in(2) {
            file += 1;
            frame = 0;
        }
        if disk.len(&kept[file].file).is_ok() {
            let other = drill.pick(kept);
            let shape = drill.weighted(shapes);
            strike(drill, disk, shape, &kept[file], frame, &other)?;
        }
    }
    disk.power_loss(|_| true);
    Ok(())
}

/// Erases a sector within a long entry, if there is one. Without seals, only the frames after it
/// can tell that from a torn write.
fn erase_within_entry(
    drill: &mut Drill,
    disk: &mut MemDisk,
    segment: &Segment,
) -> Result<bool, DiskError> {
    let inner_sector = |frame: &Frame| (frame.at + WORD).next_multiple_of(SECTOR);
    let long = segment.frames.iter().filter(|it| inner_sector(it) + SECTOR <= it.end);
    let Some(frame) = drill.any(long) else { return Ok(false) };
    drill.note(|| format!("the frame at byte {} of the last segment loses a sector", frame.at));
    disk.write(&segment.file, inner_sector(frame) as u64, &[0; SECTOR])?;
    // Without its first fields, not even its type is known.
    let also_erased = drill.pick(&[0, WORD]);
    disk.write(&segment.file, (frame.at + WORD) as u64, &[0; WORD][..also_erased])?;
    Ok(true)
}

/// Prefers the header, the last batch, and frames that span sectors.
fn draw_frame(drill: &mut Drill, segment: &Segment) -> usize {
    let frames = &segment.frames;
    let all = 0..frames.len();
    match drill.within(0..=5) {
        0 => among(drill, 0..frames.len().min(3)),
        1 | 2 => among(drill, segment.batch_of(all.end - 1)..all.end),
        3 => drill.any(all.filter(|it| frames[*it].end - frames[*it].at > SECTOR)).unwrap_or(0),
        _ => among(drill, all),
    }
}

fn strike(
    drill: &mut Drill,
    disk: &mut MemDisk,
    shape: Shape,
    segment: &Segment,
    frame: usize,
    other: &Segment,
) -> Result<(), DiskError> {
    let Segment { file, bytes: written, frames, .. } = segment;
    let frame = &frames[frame];
    let part = drill.weighted(&[
        (1, frame.at..frame.at + WORD),
        (1, frame.at + WORD..frame.at + 2 * WORD),
        (1, frame.padding_at - 1..frame.end),
        (3, frame.at..frame.end),
    ]);
    let byte = among(drill, part);
    let edge = drill.pick(&[frame.at, byte]);
    let sequence = segment.sequence;
    let (at, bytes) = match shape {
        Shape::FlippedBit => (byte, vec![written[byte] ^ (1 << drill.within(0..=7))]),
        Shape::Garbage => (byte, drill.next_u64().to_le_bytes()[among(drill, 0..WORD)..].to_vec()),
        Shape::Zeros => (edge, vec![0; drill.pick(&[WORD, frame.end - edge, SECTOR / 2])]),
        Shape::WrongLength => {
            let to_the_end =
                (disk.len(file)? as usize).saturating_sub(frame.at + WORD).max(2 * WORD);
            let len = drill.pick(&[3, 40, SECTOR, 3 * SECTOR, to_the_end, 1 << 40]);
            (frame.at, length_field(drill.around(len as u64) as usize).to_le_bytes().to_vec())
        }
        Shape::WrongType => (frame.at + TYPE_AT, vec![drill.within(0..=6) as u8]),
        Shape::WrongPadding => (frame.end - 1, vec![3]),
        Shape::LostSector => {
            let at = (byte - byte % SECTOR).max(drill.pick(&[0, frame.at]));
            (at, vec![0; SECTOR - at % SECTOR])
        }
        Shape::ForeignSector => {
            let foreign = other.bytes.chunks(SECTOR).nth(byte / SECTOR);
            (byte - byte % SECTOR, foreign.unwrap_or(&[0xa5; SECTOR]).to_vec())
        }
        Shape::ZerosToTheEnd => (edge, vec![0; written.len() - edge]),
        Shape::Truncation => {
            drill.note(|| format!("segment {sequence} is cut at byte {edge}"));
            return disk.set_len(file, disk.len(file)?.min(edge as u64));
        }
        Shape::MisdirectedFrame => {
            let source = drill.pick(frames);
            (frame.at, written[source.at..source.end].to_vec())
        }
        Shape::BitsAfterTheEnd => {
            let at = written.len() + drill.pick(&[0, 3, WORD, 100, SECTOR]);
            (at, drill.pick(&[&[16][..], &[1], &[3], &[1, 4], &[0]]).to_vec())
        }
        Shape::ContentOfOtherFile => (0, other.bytes.clone()),
        Shape::MissingFile => {
            drill.note(|| format!("segment {sequence} vanishes"));
            return disk.remove(file);
        }
    };
    drill.note(|| format!("{shape:?} at bytes {at}..{} of segment {sequence}", at + bytes.len()));
    disk.write(file, at as u64, &bytes)
}

fn among(drill: &mut Drill, range: Range<usize>) -> usize {
    range.start + drill.below(range.len() as u64) as usize
}
