//! Reads a log that etcd wrote, for an import or to take it over. No member starts from one.
//!
//! Such a log has neither seals nor a witness. So each record counts by itself, and there is no
//! reading past damage: the log is whole, has a torn tail, or is refused. Changes nothing.
//!
//! # Limits
//! Like etcd, this recognizes a torn write by a sector of zeros. So if the last write had a value
//! with such zeros, damage to it looks like a torn write.

use crate::batch_reader::{HEADER, Item, Scan};
use crate::disk::{DiskError, DiskPath, ReadDisk};
use crate::error::{Corruption, WalError, corrupt};
use crate::frame_reader::{Frame, Reader};
use crate::record::RecordType;
use crate::recovery::{Contents, SegmentEnd, TornTail, Writer};
use crate::replay::Replay;
use crate::segment::SegmentName;
use crate::torn_tail_or_damage::Tear;

/// A hard state's frame: three ten-byte varints with their keys, the record around them, its length
/// field, and padding.
const MAX_STATE_FRAME_BYTES: usize = 56;

/// Reads these segments, of which there is at least one. `None` if the log is ours after all: its
/// only seal has a flipped bit.
pub(super) fn read(
    disk: &dyn ReadDisk,
    dir: &DiskPath,
    segments: &[SegmentName],
) -> Result<Option<Contents>, WalError> {
    if let Some(pair) = segments.windows(2).find(|pair| pair[1].sequence != pair[0].sequence + 1) {
        return Err(WalError::MissingSegment { dir: dir.clone(), missing: pair[0].sequence + 1 });
    }
    let mut replay = Replay::beginning_at(segments[0].first_index);
    let mut end: Option<SegmentEnd> = None;
    let mut torn = None;
    let mut half_created = None;
    let last = segments[segments.len() - 1];
    for &name in segments {
        let file = name.path(dir);
        let mut scan = Scan::open(disk, &file, name, end.and_then(|end| end.chain))?;
        let bad = loop {
            match scan.next()? {
                Item::Record { at, kind, data } => replay.buffer(at, kind, scan.data(data)),
                Item::Seal(_) => return Ok(None),
                Item::Stop(bad) => break bad,
            }
        };
        let has_header = scan.header >= HEADER.len();
        if !has_header || bad.is_some() || !scan.reader.zero_from(scan.at)? {
            require_torn(&file, &mut scan, bad, name == last, end.is_none())?;
            if !has_header {
                half_created = Some(file);
                break;
            }
            let bytes = scan.reader.end_of_data(scan.at)? - scan.at;
            torn = Some(TornTail { segment: file.clone(), offset: scan.at, bytes });
        }
        replay.apply_buffered().map_err(|(at, found)| corrupt(&file, at, found))?;
        end = Some(SegmentEnd { at: scan.at, chain: scan.chain, last_batch: Some(scan.batch) });
    }
    let segments = segments[..segments.len() - usize::from(half_created.is_some())].to_vec();
    replay.finish();
    Ok(Some(Contents {
        dir: dir.clone(),
        next_sequence: last.sequence + 1,
        segments,
        replaced: Vec::new(),
        recorded: replay.snapshots.clone(),
        metadata: replay.metadata.clone().expect("the first segment has its header"),
        replay,
        before: None,
        damage: Vec::new(),
        flipped: Vec::new(),
        end,
        torn,
        writer: Writer::Etcd { half_created },
    }))
}

/// Refuses the log, unless an unfinished write explains why a scan has stopped.
fn require_torn(
    file: &DiskPath,
    scan: &mut Scan<'_>,
    bad: Option<Corruption>,
    is_last: bool,
    is_first: bool,
) -> Result<(), WalError> {
    let has_header = scan.header >= HEADER.len();
    let is_cut = matches!(bad, Some(Corruption::Truncated { .. }));
    let because = if !is_last {
        "the segments that follow were begun when this was durable, and none has a seal"
    } else if is_first && !has_header {
        "a log is created with its header, so the header was durable"
    } else if has_header && has_later_save(&mut scan.reader, scan.at)? {
        "etcd wrote more after this was durable, and no seal says what was in it"
    } else if scan.reader.tear(scan.at, scan.at, scan.chain, None, is_cut)? == Tear::RuledOut {
        "the last batch may have been acknowledged, and nothing says what was in it"
    } else {
        return Ok(());
    };
    let no_frame = if has_header { Corruption::Length { field: 0 } } else { Corruption::NoHeader };
    let found = bad.unwrap_or(no_frame);
    Err(WalError::Corrupt { segment: file.clone(), offset: scan.at, found, because })
}

/// Whether etcd saved more records after the frame at `at` was durable. etcd saves entries and then
/// a hard state in one write, and syncs if there are entries, so a record longer than a hard state
/// is always synced. If a hard state and then an intact entry follow such a frame, that entry
/// belongs to a later write.
fn has_later_save(reader: &mut Reader<'_>, at: u64) -> Result<bool, DiskError> {
    let mut position = at;
    let mut chain = None;
    let mut awaited = [RecordType::Entry, RecordType::State, RecordType::Entry].into_iter();
    let mut next = awaited.next();
    while next.is_some() {
        let (kind, len) = match reader.frame(position, chain)? {
            Frame::Record { kind, record, frame } => {
                // Trust the bad frame's type and length, but do not chain the next frame to it.
                chain = (position > at).then_some(record.crc);
                (Some(kind), frame.len())
            }
            Frame::Bad(_) if position == at => match reader.frame_len(at)? {
                Some(len) if len > MAX_STATE_FRAME_BYTES => (next, len),
                _ => return Ok(false),
            },
            Frame::Bad(_) | Frame::End => return Ok(false),
        };
        if kind == next {
            next = awaited.next();
        }
        position += len as u64;
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use bytes::BytesMut;

    use super::*;
    use crate::disk::{Disk, MemDisk};
    use crate::record;
    use RecordType::{Entry, Snapshot, State};

    /// Whether a later save follows an entry of `len` bytes, if the frames are damaged at `byte`.
    fn has_later_save(len: usize, byte: usize, later: &[RecordType]) -> bool {
        let mut frames = BytesMut::new();
        let mut chain = 0;
        record::put(&mut frames, &mut chain, Entry, &vec![1; len], &[]);
        for kind in later {
            record::put(&mut frames, &mut chain, *kind, &[2; 60], &[]);
        }
        frames[byte] ^= 1;
        let mut disk = MemDisk::new();
        let file = DiskPath::new("segment").unwrap();
        disk.create(&file).unwrap();
        disk.write(&file, 0, &frames).unwrap();
        let name = SegmentName { sequence: 0, first_index: 0 };
        super::has_later_save(&mut Reader::open(&disk, &file, name).unwrap(), 0).unwrap()
    }

    #[test]
    fn only_an_entry_after_a_hard_state_proves_a_later_save() {
        // The record's first key, its checksum, and its data.
        for byte in [8, 11, 30] {
            assert!(has_later_save(100, byte, &[State, Entry]));
            assert!(has_later_save(100, byte, &[Entry, State, Snapshot, Entry]));
            for later in [&[][..], &[State], &[Entry, Entry, State], &[State, Snapshot, State]] {
                assert!(!has_later_save(100, byte, later), "{later:?}");
            }
        }
    }

    #[test]
    fn a_later_entry_with_a_wrong_checksum_proves_nothing() {
        assert!(!has_later_save(100, 240, &[State, Entry]), "its frame begins at byte 200");
    }

    #[test]
    fn a_frame_proves_nothing_if_it_may_be_a_hard_state_or_has_lost_its_length() {
        assert!(!has_later_save(36, 8, &[State, Entry]), "a frame of 56 bytes");
        assert!(has_later_save(44, 8, &[State, Entry]), "a frame of 64 bytes");
        assert!(!has_later_save(100, 0, &[State, Entry]), "an impossible length");
        assert!(!has_later_save(100, 3, &[State, Entry]), "a length beyond the file");
    }
}
