//! The places where a log can be damaged: each frame, each sector and each file.

use std::fmt;

use super::*;

pub(super) const SECTOR: usize = quorate_vfs::SECTOR_BYTES as usize;
/// The size of a frame's length field, and the alignment of frames.
const WORD: usize = 8;
/// The offsets in a frame of a high byte of its length, of its type, and of its checksum.
const FIELDS: [(&str, usize); 3] = [("length", 1), ("type", WORD + 1), ("checksum", WORD + 3)];
const WITNESS_COPIES_AT: [usize; 2] = [0, 4096];
const GARBAGE: [u8; SECTOR] = [0xa5; SECTOR];

pub(super) struct Fault {
    file: DiskPath,
    harm: Harm,
    /// The part that it strikes.
    part: &'static str,
}

enum Harm {
    Flip { at: usize, bits: u8 },
    Overwrite { at: usize, with: Vec<u8> },
    Cut { at: usize },
    Remove,
}

impl Fault {
    pub(super) fn all(disk: &MemDisk) -> Vec<Fault> {
        let segments = segments(disk);
        let mut all = Vec::new();
        for file in &segments {
            let other = segments.iter().find(|other| *other != file);
            let harms = of_segment(&content(disk, file), other.map(|other| content(disk, other)));
            all.extend(harms.into_iter().map(|(part, harm)| Fault {
                file: file.clone(),
                harm,
                part,
            }));
        }
        let copies = WITNESS_COPIES_AT.map(|at| Harm::Overwrite { at, with: GARBAGE.to_vec() });
        let harms = copies.into_iter().chain([Harm::Cut { at: 0 }, Harm::Remove]);
        all.extend(harms.map(|harm| Fault { file: witness(), harm, part: "witness" }));
        all
    }

    fn strike(&self, disk: &mut MemDisk) {
        let file = &self.file;
        // An earlier fault may have taken the place away.
        let Ok(len) = disk.len(file).map(|len| len as usize) else { return };
        match &self.harm {
            Harm::Flip { at, bits } if *at < len => {
                let byte = disk.read(file, *at as u64, 1).expect("the file is there")[0];
                overwrite(disk, file, *at, &[byte ^ bits]);
            }
            Harm::Overwrite { at, with } if *at < len => {
                overwrite(disk, file, *at, &with[..with.len().min(len - at)]);
            }
            Harm::Cut { at } if *at < len => disk.set_len(file, *at as u64).expect("it is there"),
            Harm::Remove => disk.remove(file).expect("it is there"),
            _ => {}
        }
    }
}

fn of_segment(bytes: &[u8], other: Option<Vec<u8>>) -> Vec<(&'static str, Harm)> {
    let mut harms = Vec::new();
    let mut end = 0;
    while let Some((record, frame)) = frame_at(bytes, end) {
        let at = frame.start;
        harms.extend(FIELDS.map(|(part, offset)| (part, Harm::Flip { at: at + offset, bits: 1 })));
        // One bit would be corrected in a seal.
        harms.push(("data", Harm::Flip { at: record.end - 1, bits: 0x21 }));
        harms.push(("frame", Harm::Overwrite { at, with: vec![0; frame.len()] }));
        harms.push(("frame", Harm::Cut { at }));
        harms.push(("record", Harm::Cut { at: record.start + WORD / 2 }));
        end = frame.end;
    }
    for at in (0..end).step_by(SECTOR) {
        let foreign = other.as_ref().and_then(|other| other.get(at..at + SECTOR));
        for with in [&[0; SECTOR][..], &GARBAGE].into_iter().chain(foreign) {
            harms.push(("sector", Harm::Overwrite { at, with: with.to_vec() }));
        }
    }
    harms.push(("unwritten space", Harm::Flip { at: end + 1, bits: 1 }));
    harms.push(("file", Harm::Remove));
    harms
}

/// The bytes of the record at an offset, and those of its frame.
fn frame_at(bytes: &[u8], at: usize) -> Option<(Range<usize>, Range<usize>)> {
    let len = u32::from_le_bytes(*bytes.get(at..)?.first_chunk()?) as usize;
    let record = at + WORD..at + WORD + len;
    let frame = at..record.end.next_multiple_of(WORD);
    (len > 0 && frame.end <= bytes.len()).then_some((record, frame))
}

/// A durable copy of a disk with these faults.
pub(super) fn apply(disk: &MemDisk, faults: &[&Fault]) -> MemDisk {
    let mut disk = disk.clone();
    faults.iter().for_each(|fault| fault.strike(&mut disk));
    disk.power_loss(|_| true);
    disk
}

/// Whether the last frame of the newest segment, or anything after it, has changed.
pub(super) fn has_changed_end(sound: &MemDisk, damaged: &MemDisk) -> bool {
    let newest = segments(sound).pop().expect("a log has a segment");
    let bytes = content(sound, &newest);
    let frames = std::iter::successors(frame_at(&bytes, 0), |(_, it)| frame_at(&bytes, it.end));
    let last = frames.last().map_or(0, |(_, frame)| frame.start);
    !damaged.read(&newest, last as u64, bytes.len()).is_ok_and(|rest| rest == bytes[last..])
}

pub(super) fn has_no_witness(disk: &MemDisk) -> bool {
    let copy = |at: usize| disk.read(&witness(), at as u64, SECTOR).unwrap_or_default();
    WITNESS_COPIES_AT.map(copy).iter().all(|copy| copy.is_empty() || **copy == GARBAGE)
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {} ", self.file, self.part)?;
        match &self.harm {
            Harm::Flip { at, bits } => write!(f, "has bits {bits:#x} of byte {at} flipped"),
            Harm::Overwrite { at, with } => {
                write!(f, "gets {} bytes {:#x}, … at {at}", with.len(), with[0])
            }
            Harm::Cut { at } => write!(f, "is cut at {at}"),
            Harm::Remove => write!(f, "is removed"),
        }
    }
}
