//! Locates a member's files on its disk, for the faults that damage them and for the checks.
//!
//! This module says which parts of a member's files may rot, and reads from a log which of its
//! entries are in doubt. It does not decide when a file rots.

use std::ops::Range;
use std::sync::LazyLock;

use quorate_member::Member;
use quorate_member::layout::Layout;
use quorate_mvcc::SegmentId;
use quorate_raft::LogIndex;
use quorate_vfs::{DiskPath, MemDisk, ReadDisk, SECTOR_BYTES};
use quorate_wal::inspect::{self, ItemKind, Segment};
use quorate_world::{Exposed, FileKind, MAX_ROTTEN_BITS_AT_LOG_END};

/// The directory in which a member keeps files of a kind.
pub fn directory(files: FileKind) -> &'static DiskPath {
    static LAYOUT: LazyLock<Layout> = LazyLock::new(Layout::default);
    match files {
        FileKind::Log | FileKind::LogEnd | FileKind::LogSeal => &LAYOUT.wal,
        FileKind::Store => &LAYOUT.store,
        FileKind::Snapshot => &LAYOUT.snapshots,
    }
}

/// Whether a member has set a file aside as damaged, for people to look at.
pub fn is_set_aside(file: &DiskPath) -> bool {
    file.name().ends_with(".damaged")
}

/// Whether a member need not notice that this byte has rotted. A snapshot file begins with a tag
/// and a 32-bit checksum as a five-byte varint, whose last byte has unused bits. And a member
/// verifies the checksums of files from another member's store before it uses them.
fn may_rot_unnoticed(file: &DiskPath, byte: u64) -> bool {
    let is_arriving = file.is_in(directory(FileKind::Store)) && file.name().starts_with("in-");
    is_arriving || byte == 5 && file.is_in(directory(FileKind::Snapshot))
}

/// The bytes that have rotted on a member's disk, and that the member has to notice.
pub fn harmful_rot(disk: &MemDisk) -> impl Iterator<Item = (&DiskPath, u64)> {
    disk.rotten_bytes()
        .filter(|(file, byte)| !is_set_aside(file) && !may_rot_unnoticed(file, *byte))
}

/// Whether a file of this kind that is in use has rotten bytes, or may have after a loss of power.
pub fn has_rot(disk: &MemDisk, files: FileKind) -> bool {
    disk.damaged_files().any(|file| file.is_in(directory(files)) && !is_set_aside(file))
}

/// The rotten bytes that a running member has to repair. Those of a lost write count only if the
/// file reaches them: otherwise a start may have gone back to before that write.
pub fn rot_to_repair<'a>(
    member: &Member,
    disk: &'a MemDisk,
) -> impl Iterator<Item = (&'a DiskPath, u64)> {
    harmful_rot(disk).filter(|(file, byte)| {
        disk.len(file).is_ok_and(|len| *byte < len)
            && !lies_behind_all_snapshots(member, file, *byte)
    })
}

/// Whether a byte is in a file that only snapshots keep, and was appended after the last of them.
/// Nobody reads it again: a start from such a snapshot cuts it off, and a transfer ends before it.
fn lies_behind_all_snapshots(member: &Member, file: &DiskPath, byte: u64) -> bool {
    let dir = directory(FileKind::Store);
    let Some(id) = SegmentId::of_file(file.name()) else { return false };
    let named = member.manifests().into_iter().flat_map(|manifest| &manifest.segments);
    let lengths = named
        .filter(|info| info.id == id)
        .map(|info| if *file == id.keys_file(dir) { info.keys.len } else { info.data.len });
    lengths.max().is_some_and(|longest| byte >= longest)
        && member.store().segments().iter().all(|segment| segment.id != id)
}

/// Whether the log and the snapshots would survive a power loss. The store need not, since the log
/// repeats it. Nor need files that were set aside as damaged, which are never read again.
pub fn log_is_durable(disk: &MemDisk) -> bool {
    let matters = |file: &DiskPath| !is_set_aside(file);
    let durable = |files| disk.is_clean_below(directory(files).as_str(), matters);
    durable(FileKind::Log) && durable(FileKind::Snapshot)
}

/// The parts of a member's files of a kind that may be damaged. In the log these are all bytes
/// before its last sealed batch; that batch; or its seal. Only if the batch has a sector of zeros is
/// it spared together with its seal: the two would then have the bytes of a torn write.
pub fn exposed(disk: &MemDisk, files: FileKind) -> Vec<Exposed> {
    let dir = directory(files);
    let whole = |file: DiskPath| Exposed { bytes: 0..disk.durable_end(&file), file };
    let parts: Vec<Exposed> = match files {
        FileKind::Store | FileKind::Snapshot => {
            disk.list(dir).unwrap_or_default().into_iter().map(whole).collect()
        }
        // Until the log is durable, any of its newest batches may end up as the last.
        FileKind::Log | FileKind::LogEnd | FileKind::LogSeal if !log_is_durable(disk) => Vec::new(),
        // A log of 0.6.0 may forget a vote with its end, until a start has given it a witness.
        FileKind::LogEnd | FileKind::LogSeal if disk.len(&witness_file()).is_err() => Vec::new(),
        FileKind::Log => {
            let mut segments = log_segments(disk);
            let Some(newest) = segments.pop() else { return Vec::new() };
            let earlier = segments.into_iter().map(|segment| whole(segment.file));
            let last = LastBatch::of(disk, &newest);
            // An earlier seal is then all that tells a write that has gone astray from a torn batch.
            let has_one_seal = last.seal_is_damaged
                && last.has_earlier_unreadable
                && has_blank_sector(disk, &newest, &(0..last.frames.start));
            let before = 0..if has_one_seal { 0 } else { last.frames.start };
            earlier.chain([Exposed { file: newest.file, bytes: before }]).collect()
        }
        FileKind::LogEnd | FileKind::LogSeal => {
            let segments = log_segments(disk);
            let Some(newest) = segments.last() else { return Vec::new() };
            let last = LastBatch::of(disk, newest);
            match files {
                FileKind::LogEnd if last.has_zeros && last.seal_is_damaged => Vec::new(),
                FileKind::LogEnd => end(disk, newest, &last.frames),
                _ if last.has_zeros && last.is_damaged => Vec::new(),
                // Only this seal tells a write that has gone astray from the start of a torn batch.
                _ if last.follows_unreadable && has_blank_sector(disk, newest, &last.frames) => {
                    Vec::new()
                }
                _ => vec![Exposed { file: newest.file.clone(), bytes: last.seal }],
            }
        }
    };
    parts.into_iter().filter(|part| !part.bytes.is_empty()).collect()
}

pub fn witness_file() -> DiskPath {
    directory(FileKind::Log).join(quorate_wal::WITNESS_FILE)
}

/// The copy in the log's witness that may rot: either while both are intact, and then the damaged one.
/// Without both, a log that loses its end may forget a vote. One fault may strike all that it is
/// offered, so the copies take turns as the log grows.
pub fn witness_copy(disk: &MemDisk) -> Option<Exposed> {
    let file = witness_file();
    let end = disk.durable_end(&file);
    if !log_is_durable(disk) || end <= SECTOR_BYTES {
        return None;
    }
    let rotten = disk.rotten_bytes().find(|(rotten, _)| **rotten == file);
    let written = log_segments(disk).pop().map_or(0, |newest| disk.durable_end(&newest.file));
    let is_first =
        rotten.map_or(written.count_ones().is_multiple_of(2), |(_, at)| at < SECTOR_BYTES);
    Some(Exposed { file, bytes: if is_first { 0..SECTOR_BYTES } else { end - SECTOR_BYTES..end } })
}

/// The batches of the log that may turn out to have been written elsewhere: those that an intact
/// seal follows in their segment. Without one, the log would have the bytes of a crash.
pub fn followed_batches(disk: &MemDisk) -> Vec<Exposed> {
    let mut batches = Vec::new();
    for segment in log_segments(disk).iter().filter(|_| log_is_durable(disk)) {
        // The offsets at which batches begin, after the first; and how many of those have a seal.
        let mut starts = Vec::new();
        let mut sealed = 0;
        let mut follows_seal = false;
        let shown = inspect::segment(disk, segment, None, |found| {
            // A reader cannot find a corrected seal behind a hole, and the write may land on the seals
            // before it. So only a later, intact one counts.
            if found.what == ItemKind::FlippedBit {
                sealed = 0;
                return;
            }
            if std::mem::take(&mut follows_seal) {
                starts.push(found.offset);
            }
            if let ItemKind::Seal(_) = found.what {
                (follows_seal, sealed) = (true, starts.len());
            }
        });
        let pairs = starts[..sealed].windows(2).filter(|_| shown.is_ok());
        batches.extend(pairs.map(|at| Exposed { file: segment.file.clone(), bytes: at[0]..at[1] }));
    }
    batches
}

/// The parts of a segment's last sealed batch that may rot, sector by sector. Faults leave
/// sectors alone that a few flips would make zero, as if they had never been written.
fn end(disk: &MemDisk, segment: &Segment, batch: &Range<u64>) -> Vec<Exposed> {
    let may_rot = |(_, bits): &(_, u32)| *bits == 0 || *bits > MAX_ROTTEN_BITS_AT_LOG_END;
    let parts = sectors(disk, segment, batch).into_iter().filter(may_rot);
    parts.map(|(bytes, _)| Exposed { file: segment.file.clone(), bytes }).collect()
}

fn has_blank_sector(disk: &MemDisk, segment: &Segment, bytes: &Range<u64>) -> bool {
    sectors(disk, segment, bytes).iter().any(|(_, bits)| *bits == 0)
}

/// Splits a range at the ends of sectors, and counts the set bits of each part. Empty if it cannot
/// be read.
fn sectors(disk: &MemDisk, segment: &Segment, range: &Range<u64>) -> Vec<(Range<u64>, u32)> {
    let mut parts = Vec::new();
    let mut begin = range.start;
    while begin < range.end {
        let bytes = begin..(begin + 1).next_multiple_of(SECTOR_BYTES).min(range.end);
        begin = bytes.end;
        let Ok(held) = disk.read(&segment.file, bytes.start, (bytes.end - bytes.start) as usize)
        else {
            return Vec::new();
        };
        parts.push((bytes, held.iter().map(|byte| byte.count_ones()).sum()));
    }
    parts
}

/// The byte ranges of the records and the seal of a segment's last sealed batch.
#[derive(Clone, Default)]
struct LastBatch {
    frames: Range<u64>,
    seal: Range<u64>,
    has_zeros: bool,
    is_damaged: bool,
    seal_is_damaged: bool,
    /// Whether `frames` has unreadable bytes, which may be whole batches with their seals.
    follows_unreadable: bool,
    /// Whether the batches before it have.
    has_earlier_unreadable: bool,
}

impl LastBatch {
    fn of(disk: &MemDisk, segment: &Segment) -> LastBatch {
        let (mut begin, mut last) = (Some(0), LastBatch::default());
        let mut has_unreadable = false;
        let shown = inspect::segment(disk, segment, None, |found| {
            has_unreadable |= matches!(found.what, ItemKind::Unreadable { .. });
            if found.what == ItemKind::FlippedBit {
                last.seal_is_damaged = true;
                return;
            }
            if begin.is_none() {
                last.seal.end = found.offset;
            }
            let begins = *begin.get_or_insert(found.offset);
            if let ItemKind::Seal(seal) | ItemKind::SealOfDamaged(seal) = &found.what {
                last = LastBatch {
                    frames: begins..found.offset,
                    seal: found.offset..found.offset,
                    has_zeros: seal.zero_sectors > 0,
                    is_damaged: matches!(found.what, ItemKind::SealOfDamaged(_)),
                    seal_is_damaged: false,
                    has_earlier_unreadable: last.has_earlier_unreadable || last.follows_unreadable,
                    follows_unreadable: std::mem::take(&mut has_unreadable),
                };
                begin = None;
            }
        });
        // Faults spare a segment that cannot be read.
        shown.map_or(LastBatch::default(), |_| last)
    }
}

/// The index up to which the log on a disk marks entries as in doubt; 0 if none are. A member that
/// starts from this disk has to use this index.
pub fn doubtful(disk: &MemDisk) -> LogIndex {
    let mut doubtful = 0;
    for segment in &log_segments(disk) {
        let looked = inspect::segment(disk, segment, None, |found| {
            if let ItemKind::Seal(seal) = found.what {
                doubtful = seal.statement.doubtful_up_to;
            }
        });
        if looked.is_err() {
            break;
        }
    }
    LogIndex(doubtful)
}

pub fn log_segments(disk: &MemDisk) -> Vec<Segment> {
    inspect::segments(disk, directory(FileKind::Log)).map_or(Vec::new(), |found| found.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_bytes_without_effect_or_with_a_later_check_may_rot_unnoticed() {
        let may = |file, byte| may_rot_unnoticed(&DiskPath::new(file).expect("a path"), byte);
        assert!(may("member/snap/1.snap", 5) && may("member/store/in-7-1.keys", 160));
        assert!(!may("member/snap/1.snap", 4) && !may("member/store/7.keys", 5));
        assert!(!may("member/wal/1.wal", 5));
    }
}
