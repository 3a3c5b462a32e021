//! Reads of files that may have unreadable sectors.

use bytes::Bytes;

use super::{DiskError, DiskPath, ReadDisk, SECTOR_BYTES};

/// How often a sector is tried before it counts as lost.
const MAX_TRIES: usize = 3;
/// A disk with more bad sectors in one read has failed as a whole, perhaps only for a while.
const MAX_LOST_SECTORS: usize = 256;
/// What stands for a lost byte. Zeros would look like a write that has never happened.
const LOST_BYTE: u8 = 0xff;

/// Reads `needed` bytes, and up to `wanted` if they can be read. So a bad sector does not fail the
/// reads before it. The length is halved, since a disk may take seconds for each failure.
///
/// # Errors
/// That of reading the `needed` bytes.
pub fn read_ahead(
    disk: &dyn ReadDisk,
    file: &DiskPath,
    offset: u64,
    needed: usize,
    wanted: usize,
) -> Result<Bytes, DiskError> {
    match disk.read(file, offset, wanted) {
        Err(DiskError::Io { .. }) if wanted > needed => {
            read_ahead(disk, file, offset, needed, needed.max(wanted / 2))
        }
        read => read,
    }
}

/// Reads bytes that lie within a file, with garbage in place of its bad sectors. A caller that has
/// checksums then treats those like any other damage.
///
/// # Errors
/// Any but a failure of the medium. That too, if it affects more than a few pages.
pub fn read_past_bad_sectors(
    disk: &dyn ReadDisk,
    file: &DiskPath,
    offset: u64,
    len: usize,
) -> Result<Bytes, DiskError> {
    read_in_halves(disk, file, offset, len, &mut 0)
}

/// `lost` counts the bad sectors so far.
fn read_in_halves(
    disk: &dyn ReadDisk,
    file: &DiskPath,
    offset: u64,
    len: usize,
    lost: &mut usize,
) -> Result<Bytes, DiskError> {
    let end = offset + len as u64;
    let middle = (offset + len as u64 / 2).max(offset + 1).next_multiple_of(SECTOR_BYTES);
    let middle = if middle < end { middle } else { middle - SECTOR_BYTES };
    let is_one_sector = middle <= offset;
    let tries = if is_one_sector { MAX_TRIES } else { 1 };
    let mut reads = (0..tries).map(|_| disk.read(file, offset, len));
    let is_final =
        |read: &_| *lost == MAX_LOST_SECTORS || !matches!(read, Err(DiskError::Io { .. }));
    if let Some(read) = reads.find(is_final) {
        return read;
    }
    if is_one_sector {
        *lost += 1;
        return Ok(vec![LOST_BYTE; len].into());
    }
    let first = read_in_halves(disk, file, offset, (middle - offset) as usize, lost)?;
    let second = read_in_halves(disk, file, middle, (end - middle) as usize, lost)?;
    Ok([first, second].concat().into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Disk, DiskFailure, MemDisk};

    /// A file of 3,000 sevens, whose bytes 1,024 to 1,535 cannot be read.
    fn spoilt() -> (MemDisk, DiskPath) {
        let (mut disk, file) = (MemDisk::new(), DiskPath::new("f").unwrap());
        disk.create(&file).unwrap();
        disk.write(&file, 0, &[7; 3_000]).unwrap();
        disk.power_loss(|_| true);
        assert!(disk.spoil_sector(&file, 1_100));
        (disk, file)
    }

    #[test]
    fn reading_ahead_ends_before_a_bad_sector() {
        let (disk, file) = spoilt();
        assert_eq!(read_ahead(&disk, &file, 1_000, 24, 2_000).unwrap().len(), 24);
        assert!(read_ahead(&disk, &file, 1_000, 25, 2_000).is_err());
    }

    #[test]
    fn only_the_bytes_of_a_bad_sector_are_replaced() {
        let (mut disk, file) = spoilt();
        for (from, to) in [(0, 3_000), (1_000, 1_030), (1_030, 1_040), (1_535, 1_537), (5, 9)] {
            disk.arm(DiskFailure::Read { dir: DiskPath::root() });
            let right = (from..to).map(|at| if at / 512 == 2 { LOST_BYTE } else { 7 });
            let read = read_past_bad_sectors(&disk, &file, from, (to - from) as usize);
            assert_eq!(read.unwrap(), Vec::from_iter(right), "{from}..{to}");
        }
    }

    #[test]
    fn a_file_that_fails_everywhere_is_an_error_and_no_damage() {
        let (mut disk, file) = spoilt();
        let len = 2 * MAX_LOST_SECTORS * 512;
        disk.write(&file, 0, &vec![7; len]).unwrap();
        disk.power_loss(|_| true);
        (0..len as u64).step_by(512).for_each(|byte| assert!(disk.spoil_sector(&file, byte)));
        assert!(read_past_bad_sectors(&disk, &file, 0, len).is_err());
    }

    #[test]
    fn a_sector_is_bad_until_all_of_it_is_written_durably() {
        let (mut disk, file) = spoilt();
        assert!(disk.write(&file, 1_024, &[1; 511]).is_err());
        assert!(disk.write(&file, 1_025, &[1; 511]).is_err());
        disk.write(&file, 1_024, &[1; 512]).unwrap();
        assert!(disk.read(&file, 0, 3_000).is_ok() && disk.damaged_files().next().is_some());
        disk.power_loss(|_| false);
        assert_eq!(Vec::from_iter(disk.rotten_bytes()), [(&file, 1_024)]);
        disk.write(&file, 1_000, &[1; 600]).unwrap();
        disk.sync(&file).unwrap();
        assert_eq!(disk.damaged_files().next(), None);
    }
}
