//! Interrupts writes, and aims damage at the parts of a log's frames and files.

use std::ops::Range;

use quorate_vfs::{Disk, DiskError, DiskFailure, DiskOp, MemDisk, ReadDisk};

use super::format::{Frame, SECTOR, Segment, TYPE_AT, WORD, length_field};
use super::model::Model;
use quorate_drill::Drill;

/// Carries out the first operations, of which the last may fail, and perhaps cuts the power.
/// Returns whether the cache may now show bytes that no sync will write.
pub(super) fn interrupt(
    drill: &mut Drill,
    disk: &mut MemDisk,
    operations: &[DiskOp],
) -> Result<bool, DiskError> {
    let syncs = (0..operations.len()).filter(|at| matches!(operations[*at], DiskOp::Sync { .. }));
    let before_sync = drill.any(syncs).filter(|_| drill.one_in(2));
    let done = before_sync.unwrap_or_else(|| among(drill, 0..operations.len() + 1));
    drill.note(|| format!("the process dies after {done} of {} operations", operations.len()));
    // What an earlier process has left in the cache stays, since the caller has counted on it.
    let may_lose_power = disk.is_clean();
    DiskOp::execute_all(&operations[..done], disk)?;
    if may_lose_power && drill.one_in(2) {
        drill.note(|| "the power fails".to_owned());
        disk.power_loss(|_| !drill.one_in(3));
        return Ok(false);
    }
    let Some(next) = operations.get(done) else { return Ok(false) };
    let spared = drill.next_u64();
    disk.arm(DiskFailure::SyncKeepingCache { spared });
    disk.arm(DiskFailure::Operation { after: 0, spared });
    let result = next.execute(disk);
    drill.note(|| format!("the next one ends with {result:?}"));
    disk.disarm();
    Ok(result.is_err() && next.is_sync())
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
    model: &Model,
    disk: &mut MemDisk,
) -> Result<(), DiskError> {
    if model.is_of_etcd && drill.one_in(2) && erase_within_entry(drill, disk, model.last())? {
        return disk.sync(&model.last().file);
    }
    let kept = model.kept();
    let mut file = 0;
    let mut frame = 0;
    for hit in 0..drill.weighted(&[(4, 1), (4, 2), (2, 3), (1, 4)]) {
        if hit == 0 || drill.one_in(3) {
            file = if drill.one_in(2) { kept.len() - 1 } else { among(drill, 0..kept.len()) };
            frame = draw_frame(drill, &kept[file]);
        } else if drill.one_in(2) {
            let rest = &kept[file].frames[frame..];
            frame += rest.iter().position(|it| it.seal().is_some()).unwrap_or(0);
        } else if file + 1 < kept.len() && drill.one_in(2) {
            file += 1;
            frame = 0;
        }
        if disk.len(&kept[file].file).is_ok() {
            let other = drill.pick(kept);
            strike(drill, disk, &kept[file], frame, &other)?;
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
    drill.note(|| format!("the frame at {} of {} loses a sector", frame.at, segment.file));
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
    let shape = drill.weighted(SHAPES);
    drill.note(|| format!("{shape:?} strikes {file}, frame at {}, byte {byte}", frame.at));
    let (at, bytes) = match shape {
        Shape::FlippedBit => (byte, vec![written[byte] ^ (1 << drill.within(0..=7))]),
        Shape::Garbage => (byte, drill.next_u64().to_le_bytes()[among(drill, 0..WORD)..].to_vec()),
        Shape::Zeros => (edge, vec![0; drill.pick(&[WORD, frame.end - edge, SECTOR / 2])]),
        Shape::WrongLength => {
            let to_the_end = (segment.len - frame.at - WORD).max(2 * WORD);
            let len = drill.pick(&[3, 40, SECTOR, 3 * SECTOR, to_the_end, 1 << 40]);
            (frame.at, length_field(drill.around(len as u64) as usize).to_le_bytes().to_vec())
        }
        Shape::WrongType => (frame.at + TYPE_AT, vec![drill.within(0..=6) as u8]),
        Shape::WrongPadding => (frame.end - 1, vec![3]),
        Shape::LostSector => {
            let at = (byte - byte % SECTOR).max(drill.pick(&[0, frame.at]));
            (at, vec![0; SECTOR - at % SECTOR])
        }
        Shape::ZerosToTheEnd => (edge, vec![0; written.len() - edge]),
        Shape::Truncation => return disk.set_len(file, disk.len(file)?.min(edge as u64)),
        Shape::MisdirectedFrame => {
            let source = drill.pick(frames);
            (frame.at, written[source.at..source.end].to_vec())
        }
        Shape::BitsAfterTheEnd => {
            let at = written.len() + drill.pick(&[0, 3, WORD, 100, SECTOR]);
            (at, drill.pick(&[&[16][..], &[1], &[3], &[1, 4], &[0]]).to_vec())
        }
        Shape::ContentOfOtherFile => (0, other.bytes.clone()),
        Shape::MissingFile => return disk.remove(file),
    };
    drill.note(|| format!("  and overwrites {} bytes at {at}", bytes.len()));
    disk.write(file, at as u64, &bytes)
}

fn among(drill: &mut Drill, range: Range<usize>) -> usize {
    range.start + drill.below(range.len() as u64) as usize
}
