//! A disk that keeps all changes in memory, over another one that stays as it is.

use std::collections::BTreeSet;

use bytes::Bytes;
use quorate_vfs::{Disk, DiskError, DiskPath, MemDisk, ReadDisk};

/// Shows another disk with changes that exist only in memory. A file is copied into memory when it
/// is first changed.
#[derive(Debug)]
pub struct Overlay<D> {
    below: D,
    changed: MemDisk,
    /// Files of the disk below that were removed or changed.
    covered: BTreeSet<DiskPath>,
}

impl<D: ReadDisk> Overlay<D> {
    /// An overlay without changes.
    pub fn over(below: D) -> Overlay<D> {
        Overlay { below, changed: MemDisk::new(), covered: BTreeSet::new() }
    }

    fn is_changed(&self, file: &DiskPath) -> bool {
        self.changed.len(file).is_ok()
    }

    fn is_below(&self, file: &DiskPath) -> bool {
        // On some disks `len` also succeeds for a directory.
        !self.covered.contains(file)
            && self.below.len(file).is_ok()
            && self.below.list(file).is_err()
    }

    /// The disk that has the present content of a file.
    fn layer_of(&self, file: &DiskPath) -> &dyn ReadDisk {
        if self.is_changed(file) || !self.is_below(file) { &self.changed } else { &self.below }
    }

    /// Creates a directory in memory too, if it exists.
    fn open_dir(&mut self, dir: &DiskPath) -> Result<(), DiskError> {
        if self.changed.list(dir).is_ok() || self.below.list(dir).is_err() {
            return Ok(());
        }
        if let Some(parent) = dir.parent_dir() {
            self.open_dir(&parent)?;
        }
        self.changed.create_dir(dir)
    }

    /// Copies a file into memory, if it is only on the disk below.
    fn copy_up(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        if let Some(dir) = file.parent_dir() {
            self.open_dir(&dir)?;
        }
        if self.is_changed(file) || !self.is_below(file) {
            return Ok(());
        }
        let len = self.below.len(file)?;
        let content = self.below.read(file, 0, usize::try_from(len).unwrap_or(usize::MAX))?;
        self.changed.create(file)?;
        self.changed.set_len(file, len)?;
        self.changed.write(file, 0, &content)?;
        self.covered.insert(file.clone());
        Ok(())
    }
}

impl<D: ReadDisk> ReadDisk for Overlay<D> {
    fn list(&self, dir: &DiskPath) -> Result<Vec<DiskPath>, DiskError> {
        let files = match (self.changed.list(dir), self.below.list(dir)) {
            (Err(error), Err(_)) => return Err(error),
            (changed, below) => {
                let below = below.unwrap_or_default().into_iter();
                let below = below.filter(|file| !self.covered.contains(file));
                changed.unwrap_or_default().into_iter().chain(below).collect::<BTreeSet<_>>()
            }
        };
        Ok(files.into_iter().collect())
    }

    fn len(&self, file: &DiskPath) -> Result<u64, DiskError> {
        self.layer_of(file).len(file)
    }

    fn data_end(&self, file: &DiskPath) -> Result<u64, DiskError> {
        self.layer_of(file).data_end(file)
    }

    fn read(&self, file: &DiskPath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        self.layer_of(file).read(file, offset, len)
    }
}

impl<D: ReadDisk> Disk for Overlay<D> {
    fn create_dir(&mut self, dir: &DiskPath) -> Result<(), DiskError> {
        if self.is_below(dir) {
            return Err(DiskError::AlreadyExists { path: dir.clone() });
        }
        if let Some(parent) = dir.parent_dir() {
            self.open_dir(&parent)?;
        }
        self.changed.create_dir(dir)
    }

    fn create(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        if self.is_below(file) || self.below.list(file).is_ok() {
            return Err(DiskError::AlreadyExists { path: file.clone() });
        }
        self.copy_up(file)?;
        self.changed.create(file)
    }

    fn set_len(&mut self, file: &DiskPath, len: u64) -> Result<(), DiskError> {
        self.copy_up(file)?;
        self.changed.set_len(file, len)
    }

    fn write(&mut self, file: &DiskPath, offset: u64, data: &[u8]) -> Result<(), DiskError> {
        self.copy_up(file)?;
        self.changed.write(file, offset, data)
    }

    fn sync(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        self.len(file).map(|_| ())
    }

    fn sync_dir(&mut self, dir: &DiskPath) -> Result<(), DiskError> {
        self.list(dir).map(|_| ())
    }

    fn rename(&mut self, from: &DiskPath, to: &DiskPath) -> Result<(), DiskError> {
        self.copy_up(from)?;
        self.changed.rename(from, to)?;
        self.covered.insert(to.clone());
        Ok(())
    }

    fn remove(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        self.copy_up(file)?;
        self.changed.remove(file)
    }
}

#[cfg(test)]
mod tests {
    use quorate_vfs::conformance;

    use super::*;

    #[test]
    fn an_overlay_conforms() {
        conformance::run(|| Overlay::over(MemDisk::new()));
    }

    #[test]
    fn an_overlay_shows_the_disk_below_and_never_changes_it() {
        let path = |name| DiskPath::new(name).expect("a name");
        let (dir, one, two) = (path("d"), path("d/1"), path("d/2"));
        let mut below = MemDisk::new();
        below.create_dir(&dir).expect("it is new");
        for file in [&one, &two] {
            below.create(file).expect("it is new");
            below.write(file, 0, b"old").expect("there is room");
        }
        let files = |disk: &dyn ReadDisk| {
            let files = disk.list(&dir).expect("it is there");
            let content = files.iter().map(|file| disk.read(file, 0, 9).expect("it is there"));
            files.iter().cloned().zip(content).collect::<Vec<_>>()
        };
        let before = files(&below);
        let mut disk = Overlay::over(below);
        assert_eq!(files(&disk), before);
        disk.write(&one, 1, b"new").expect("there is room");
        disk.remove(&two).expect("it is there");
        assert_eq!(files(&disk), [(one.clone(), Bytes::from("onew"))]);
        disk.rename(&one, &two).expect("it is there");
        assert_eq!(files(&disk), [(two.clone(), Bytes::from("onew"))]);
        disk.create(&one).expect("its name is free");
        assert_eq!(files(&disk.below), before);
    }
}
