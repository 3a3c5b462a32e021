//! Reads the log and the snapshots so that a failure in passing is not taken for damage.

use quorate_vfs::{Disk, DiskError};
use quorate_wal::SnapshotId;
use quorate_wal::snap::{self, Loaded};

use crate::layout::Layout;

/// The newest intact snapshot of those that `allowed` names.
pub(super) fn read_snapshots(
    disk: &dyn Disk,
    layout: &Layout,
    allowed: impl Fn(SnapshotId) -> bool,
) -> Result<Loaded, DiskError> {
    let read = || snap::load_newest(disk, &layout.snapshots, &allowed);
    confirm_damage(disk, layout, read, |loaded| loaded.damaged.len())
}

/// Reads once more what seems damaged, after the disk has shown that it works. While a volume is away
/// all sectors look bad, and a member must not give up its files for that. Either read may also be
/// misdirected, so the second counts unless it shows more `damage`.
pub(super) fn confirm_damage<T, E: From<DiskError>>(
    disk: &dyn Disk,
    layout: &Layout,
    read: impl Fn() -> Result<T, E>,
    damage: impl Fn(&T) -> usize,
) -> Result<T, E> {
    let first = read()?;
    if damage(&first) == 0 {
        return Ok(first);
    }
    let mut failure = None;
    for file in disk.list(&layout.wal)? {
        for offset in disk.len(&file)?.checked_sub(1).into_iter().flat_map(|last| [0, last]) {
            match disk.read_uncached(&file, offset, 1) {
                Ok(_) => return Ok(std::cmp::min_by_key(read()?, first, damage)),
                Err(error) => failure = Some(error),
            }
        }
    }
    failure.map_or(Ok(first), |error| Err(error.into()))
}
