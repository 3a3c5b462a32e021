//! One readable copy of the witness is enough, and opening the log replaces the file.

use quorate_vfs::{Disk, DiskError, DiskPath, MemDisk, ReadDisk};
use quorate_wal::{WITNESS_FILE, Wal, WalError};

use super::{SMALL_SEGMENTS, created, dir, entry, save, state};

/// A disk on which some pages of the witness can be neither read nor written. A new file gets others.
struct BadPages {
    disk: MemDisk,
    pages: Vec<u64>,
}

impl BadPages {
    /// A log that has voted in term 4, and has then lost all its segments.
    fn with_only_a_witness(pages: &[u64]) -> BadPages {
        let mut bad = BadPages::with_a_log(pages);
        for file in bad
            .list(&dir())
            .expect("the log is there")
            .iter()
            .filter(|it| it.name() != WITNESS_FILE)
        {
            bad.remove(file).expect("it was listed");
        }
        bad
    }

    fn with_a_log(pages: &[u64]) -> BadPages {
        let (mut disk, mut wal) = created(SMALL_SEGMENTS);
        save(&mut disk, &mut wal, Some(state(4, 3, 0)), &[entry(1, 2, "value")]);
        BadPages { disk, pages: pages.to_vec() }
    }

    fn touch(&self, file: &DiskPath, offset: u64) -> Result<(), DiskError> {
        if file.name() == WITNESS_FILE && self.pages.contains(&(offset / 4096)) {
            let message = "Input/output error".to_owned();
            return Err(DiskError::Io { path: file.clone(), operation: "use the file", message });
        }
        Ok(())
    }
}

impl ReadDisk for BadPages {
    fn list(&self, dir: &DiskPath) -> Result<Vec<DiskPath>, DiskError> {
        self.disk.list(dir)
    }

    fn len(&self, file: &DiskPath) -> Result<u64, DiskError> {
        self.disk.len(file)
    }

    fn read(&self, file: &DiskPath, offset: u64, len: usize) -> Result<bytes::Bytes, DiskError> {
        self.touch(file, offset)?;
        self.disk.read(file, offset, len)
    }
}

impl Disk for BadPages {
    fn create_dir(&mut self, dir: &DiskPath) -> Result<(), DiskError> {
        self.disk.create_dir(dir)
    }

    fn create(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        self.disk.create(file)
    }

    fn set_len(&mut self, file: &DiskPath, len: u64) -> Result<(), DiskError> {
        self.disk.set_len(file, len)
    }

    fn write(&mut self, file: &DiskPath, offset: u64, data: &[u8]) -> Result<(), DiskError> {
        self.touch(file, offset)?;
        self.disk.write(file, offset, data)
    }

    fn sync(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        self.disk.sync(file)
    }

    fn sync_dir(&mut self, dir: &DiskPath) -> Result<(), DiskError> {
        self.disk.sync_dir(dir)
    }

    fn rename(&mut self, from: &DiskPath, to: &DiskPath) -> Result<(), DiskError> {
        if to.name() == WITNESS_FILE {
            self.pages.clear();
        }
        self.disk.rename(from, to)
    }

    fn remove(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        self.disk.remove(file)
    }
}

#[test]
fn a_log_opens_with_one_readable_copy_and_gets_a_new_file() {
    for page in [0, 1] {
        let mut disk = BadPages::with_a_log(&[page]);
        assert_eq!(quorate_wal::unreadable_witness(&disk, &dir()), None);
        let opened = Wal::open(&mut disk, &dir(), SMALL_SEGMENTS).unwrap();
        assert_eq!((opened.hard_state, opened.entries.len()), (state(4, 3, 0), 1));
        assert!(disk.pages.is_empty());
    }
}

#[test]
fn the_readable_copy_keeps_the_vote_of_a_log_that_is_lost() {
    for page in [0, 1] {
        let mut disk = BadPages::with_only_a_witness(&[page]);
        let contents = Wal::read(&disk, &dir()).unwrap();
        let opened = contents.start_over(&mut disk, None, SMALL_SEGMENTS).unwrap();
        assert_eq!(opened.hard_state, state(4, 3, 0));
    }
}

#[test]
fn a_failed_read_does_not_pass_for_a_missing_witness() {
    let both = BadPages::with_a_log(&[0, 1]);
    let mut beside_rot = BadPages::with_a_log(&[0]);
    beside_rot.disk.flip_bit(&dir().join(WITNESS_FILE), 8 * 4100);
    for disk in [both, beside_rot] {
        assert!(matches!(Wal::read(&disk, &dir()), Err(WalError::Disk(DiskError::Io { .. }))));
    }
}
