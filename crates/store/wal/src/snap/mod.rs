//! The files of snapshots, in etcd's format: `%016x-%016x.snap` of term and index holds a
//! `snappb.Snapshot`, which is a checksum and an encoded `raftpb.Snapshot`.
//!
//! Owns their names, their atomic creation and their validation. The member records a snapshot in
//! the log, and chooses one that the log continues.
//!
//! A member calls the functions in this order:
//! - To keep a snapshot: [`write_ops`], then
//!   [`Wal::append_snapshot`](crate::Wal::append_snapshot) with a hard state whose commit index
//!   covers it (etcd's reader passes over it otherwise), and when that is durable
//!   [`Wal::release_to`](crate::Wal::release_to) and [`remove_ops`].
//! - To start: [`Wal::read`](crate::Wal::read), [`load_newest`] of those that the log
//!   [continues](crate::Contents::continues), neither of which changes anything, so that a start
//!   can still be refused; then [`prepare`], and [`Contents::open`](crate::Contents::open), or
//!   [`Contents::open_damaged`](crate::Contents::open_damaged) if peers can supply the lost
//!   entries, or [`Contents::start_over`](crate::Contents::start_over) if no snapshot is usable.
//!   Skipped snapshots are [set aside](set_aside).

use std::fmt;

use bytes::{BufMut, Bytes, BytesMut};
use prost::Message as _;
use quorate_proto::{raftpb, snappb};
use quorate_vfs::read_past_bad_sectors;

use crate::disk::{Disk, DiskError, DiskOp, DiskPath, ReadDisk};
use crate::segment::DAMAGED_SUFFIX;

const SUFFIX: &str = ".snap";
const TEMPORARY_SUFFIX: &str = ".tmp";

// The fields of snappb.Snapshot as protobuf keys.
const CRC_KEY: u8 = 1 << 3;
const DATA_KEY: u8 = 2 << 3 | 2;

/// The identity of a snapshot: the last entry that it covers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct SnapshotId {
    /// The term of the last entry that it covers.
    pub term: u64,
    /// The index of that entry.
    pub index: u64,
}

impl SnapshotId {
    /// No snapshot: the state before the first entry.
    pub const BEGINNING: SnapshotId = SnapshotId { term: 0, index: 0 };
}

/// The result of loading a snapshot from a directory.
#[derive(Debug, Clone, PartialEq)]
pub struct Loaded {
    /// The newest snapshot that is intact and allowed.
    pub snapshot: Option<raftpb::Snapshot>,
    /// The newer ones that were allowed but are damaged, newest first.
    pub damaged: Vec<DamagedSnapshot>,
}

/// A file that is not the snapshot which its name promises.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{file}: damaged: {damage}; an older snapshot serves if the log continues it")]
pub struct DamagedSnapshot {
    /// The file.
    pub file: DiskPath,
    /// What is wrong with it.
    pub damage: SnapshotDamage,
}

/// What is wrong with a snapshot's file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum SnapshotDamage {
    /// The bytes do not parse as a snapshot file.
    #[error("not a snapshot's file: {0}")]
    File(String),
    /// The checksum differs.
    #[error("the checksum is {stored:#010x}, but that of the data is {computed:#010x}")]
    Checksum {
        /// The checksum in the file.
        stored: u32,
        /// The checksum of the file's data.
        computed: u32,
    },
    /// The checksum is right, but the data does not parse as a snapshot.
    #[error("its data is not a snapshot: {0}")]
    Content(String),
    /// The snapshot does not match the file's name.
    #[error("it is the snapshot at entry {} of term {}", .0.index, .0.term)]
    Misnamed(SnapshotId),
}

/// Prepares a directory for snapshots: creates it if only its parent exists, and removes unfinished
/// files that a crash left. Durable on return.
///
/// # Errors
/// If the disk fails, or the parent does not exist.
pub fn prepare(disk: &mut dyn Disk, dir: &DiskPath) -> Result<(), DiskError> {
    if let Some(parent) = dir.parent_dir() {
        disk.create_dir(dir)?;
        disk.sync_dir(&parent)?;
    }
    for file in disk.list(dir)? {
        let name = file.name().strip_suffix(TEMPORARY_SUFFIX);
        if name.is_some_and(|name| FileName::parse(name).is_some()) {
            disk.remove(&file)?;
        }
    }
    // This also syncs directory entries that a dead process left in the cache.
    disk.sync_dir(dir)
}

/// Returns the operations that write a snapshot's file; it is durable once all of them are carried
/// out. A snapshot that has a file already gets a new one in its place.
///
/// # Panics
/// If the snapshot covers no entry: there is nothing to keep.
#[must_use]
pub fn write_ops(dir: &DiskPath, snapshot: &raftpb::Snapshot) -> Vec<DiskOp> {
    let id = id(snapshot);
    assert!(id.index > 0, "a snapshot covers at least one entry");
    let data = Bytes::from(snapshot.encode_to_vec());
    // Two writes, so that the state is not copied once more.
    let mut head = BytesMut::new();
    head.put_u8(CRC_KEY);
    prost::encoding::encode_varint(u64::from(crc32c::crc32c(&data)), &mut head);
    head.put_u8(DATA_KEY);
    prost::encoding::encode_varint(data.len() as u64, &mut head);
    let (head, name) = (head.freeze(), FileName(id).to_string());
    let temporary = dir.join(&format!("{name}{TEMPORARY_SUFFIX}"));
    let after = head.len() as u64;
    vec![
        DiskOp::Create { file: temporary.clone() },
        DiskOp::Write { file: temporary.clone(), offset: 0, data: head },
        DiskOp::Write { file: temporary.clone(), offset: after, data },
        DiskOp::Sync { file: temporary.clone() },
        DiskOp::Rename { from: temporary, to: dir.join(&name) },
        DiskOp::SyncDir { dir: dir.clone() },
    ]
}

/// Reads the newest intact snapshot of those that `allowed` names. A directory that does not exist
/// has none. Changes nothing. A misdirected read looks like damage, so a caller reads again before
/// it gives a file up.
///
/// # Errors
/// If the disk fails.
pub fn load_newest(
    disk: &dyn ReadDisk,
    dir: &DiskPath,
    mut allowed: impl FnMut(SnapshotId) -> bool,
) -> Result<Loaded, DiskError> {
    let mut loaded = Loaded { snapshot: None, damaged: Vec::new() };
    let found = match newest_first(disk, dir) {
        Err(DiskError::NotFound { .. }) => return Ok(loaded),
        found => found?,
    };
    for (id, file) in found {
        if !allowed(id) {
            continue;
        }
        let len = disk.len(&file)?;
        match parse(read_past_bad_sectors(disk, &file, 0, len as usize)?, id) {
            Ok(snapshot) => {
                loaded.snapshot = Some(snapshot);
                break;
            }
            Err(damage) => loaded.damaged.push(DamagedSnapshot { file, damage }),
        }
    }
    Ok(loaded)
}

/// Returns the operations that remove old snapshots. Of `newest` and its predecessors `keep` files
/// remain, including damaged ones. Call it once `newest` is durable, or after starting from it.
///
/// Newer ones stay: a crash may have left files that the log does not know of, and which must not
/// displace those that it needs ([`later_than`] finds them).
///
/// # Errors
/// If the disk fails, or there is no such directory.
///
/// # Panics
/// If `keep` is 0: a log whose beginning was released needs a snapshot.
pub fn remove_ops(
    disk: &dyn ReadDisk,
    dir: &DiskPath,
    newest: SnapshotId,
    keep: usize,
) -> Result<Vec<DiskOp>, DiskError> {
    assert!(keep > 0, "at least one snapshot is kept");
    let mut ops = Vec::new();
    let known = newest_first(disk, dir)?.into_iter().filter(|(id, _)| *id <= newest);
    for (_, file) in known.skip(keep) {
        ops.push(DiskOp::Remove { file });
    }
    if !ops.is_empty() {
        ops.push(DiskOp::SyncDir { dir: dir.clone() });
    }
    Ok(ops)
}

/// The snapshots after `newest`, newest first. A member that has started from `newest` has to
/// remove them: its log does not know of them, so that nothing else would ever remove them.
///
/// # Errors
/// If the disk fails, or there is no such directory.
pub fn later_than(
    disk: &dyn ReadDisk,
    dir: &DiskPath,
    newest: SnapshotId,
) -> Result<Vec<SnapshotId>, DiskError> {
    let later = newest_first(disk, dir)?.into_iter().map(|(id, _)| id);
    Ok(later.take_while(|id| *id > newest).collect())
}

/// Returns the operations that remove the file of a snapshot that has one.
#[must_use]
pub fn removal_ops(dir: &DiskPath, snapshot: SnapshotId) -> [DiskOp; 2] {
    let file = file(dir, snapshot);
    [DiskOp::Remove { file }, DiskOp::SyncDir { dir: dir.clone() }]
}

/// Renames the files of snapshots that were passed over, so that they are never loaded again: the
/// log may drop the entries that they need. Durable on return. Returns their new names.
///
/// # Errors
/// If the disk fails, or one of them has no file.
pub fn set_aside(
    disk: &mut dyn Disk,
    dir: &DiskPath,
    files: &[DiskPath],
) -> Result<Vec<DiskPath>, DiskError> {
    let mut names = Vec::new();
    for file in files {
        let aside = dir.join(&format!("{}{DAMAGED_SUFFIX}", file.name()));
        disk.rename(file, &aside)?;
        names.push(aside);
    }
    if !names.is_empty() {
        disk.sync_dir(dir)?;
    }
    Ok(names)
}

/// The file of a snapshot, if it has one.
#[must_use]
pub fn file(dir: &DiskPath, snapshot: SnapshotId) -> DiskPath {
    dir.join(&FileName(snapshot).to_string())
}

/// The files of all snapshots in a directory, newest first.
///
/// # Errors
/// If the disk fails, or there is no such directory.
pub fn files(disk: &dyn ReadDisk, dir: &DiskPath) -> Result<Vec<DiskPath>, DiskError> {
    Ok(newest_first(disk, dir)?.into_iter().map(|(_, file)| file).collect())
}

fn id(snapshot: &raftpb::Snapshot) -> SnapshotId {
    SnapshotId { term: snapshot.metadata.term, index: snapshot.metadata.index }
}

/// The snapshots' files. A newer snapshot is of no lower term, and of a higher index.
fn newest_first(
    disk: &dyn ReadDisk,
    dir: &DiskPath,
) -> Result<Vec<(SnapshotId, DiskPath)>, DiskError> {
    let mut found: Vec<_> = disk
        .list(dir)?
        .into_iter()
        .filter_map(|file| Some((FileName::parse(file.name())?.0, file)))
        .collect();
    found.sort_unstable_by(|one, other| other.cmp(one));
    Ok(found)
}

/// Reads a file's content, which should be the snapshot `expected`.
fn parse(content: Bytes, expected: SnapshotId) -> Result<raftpb::Snapshot, SnapshotDamage> {
    let file = snappb::Snapshot::decode(content)
        .map_err(|error| SnapshotDamage::File(error.to_string()))?;
    let data = file.data.unwrap_or_default();
    let computed = crc32c::crc32c(&data);
    if computed != file.crc {
        return Err(SnapshotDamage::Checksum { stored: file.crc, computed });
    }
    let snapshot = raftpb::Snapshot::decode(data)
        .map_err(|error| SnapshotDamage::Content(error.to_string()))?;
    let id = id(&snapshot);
    if id != expected { Err(SnapshotDamage::Misnamed(id)) } else { Ok(snapshot) }
}

/// A snapshot's file name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct FileName(SnapshotId);

impl FileName {
    /// None if this is not the name of a snapshot's file.
    fn parse(name: &str) -> Option<FileName> {
        let (term, index) = crate::segment::parse_name(name, SUFFIX)?;
        Some(FileName(SnapshotId { term, index }))
    }
}

impl fmt::Display for FileName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let FileName(SnapshotId { term, index }) = self;
        write!(f, "{term:016x}-{index:016x}{SUFFIX}")
    }
}

#[cfg(test)]
mod tests;
