//! Says how much harm the rot in a member's log can do.
//!
//! It goes by the bytes that the disk has changed, and walks the frames before them by itself. So a
//! mistake in the log's reader cannot excuse a loss.

use prost::Message as _;
use quorate_engine::FileKind;
use quorate_oracle::disk_layout::directory;
use quorate_proto::walpb::Record;
use quorate_raft::LogIndex;
use quorate_vfs::{DiskPath, MemDisk};

/// The size of a frame's length field, and the alignment of frames.
const WORD: usize = 8;
/// A seal is a record of this type with data.
const CHECKSUM_RECORD: i64 = 4;
/// Where a seal's data has the commit index and the last index.
const SEALED_INDICES_AT: [usize; 2] = [32, 40];

/// The committed entries that lie before all rot in the log. Without rot there is no limit.
pub(super) fn spared_entries(disk: &MemDisk) -> LogIndex {
    let first_rot = disk.rotten_bytes().filter(|(file, _)| is_segment(file)).min();
    LogIndex(
        first_rot.map_or(u64::MAX, |(file, byte)| committed_before(disk, file, byte).unwrap_or(0)),
    )
}

fn is_segment(file: &DiskPath) -> bool {
    file.is_in(directory(FileKind::Log)) && file.name().ends_with(".wal")
}

/// The last committed entry by the last seal that ends before a byte, if one does.
fn committed_before(disk: &MemDisk, file: &DiskPath, byte: u64) -> Option<u64> {
    let mut rest = disk.peek(file, 0, byte as usize);
    let mut last_seal = None;
    while let Some(field) = rest.first_chunk() {
        let end = WORD + u32::from_le_bytes(*field) as usize;
        if end == WORD || end.next_multiple_of(WORD) > rest.len() {
            break;
        }
        let frame = rest.split_to(end.next_multiple_of(WORD));
        match Record::decode(frame.slice(WORD..end)) {
            Ok(Record { r#type: CHECKSUM_RECORD, data: Some(data), .. }) => last_seal = Some(data),
            Ok(_) => {}
            Err(_) => break,
        }
    }
    let seal = last_seal?;
    let [commit, last] =
        SEALED_INDICES_AT.map(|at| seal.get(at..)?.first_chunk().copied().map(u64::from_le_bytes));
    commit.min(last)
}
