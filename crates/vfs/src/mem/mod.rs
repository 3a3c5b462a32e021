//! A simulated disk in memory, with a page cache that a loss of power takes away.
//!
//! Owns the disk's cached and durable contents. The caller decides what a loss of power spares, and
//! when something fails.

mod directories;
mod faults;
mod file;
mod flaws;
#[cfg(test)]
mod tests;

use std::cell::RefCell;
use std::collections::BTreeMap;

use bytes::Bytes;

use self::directories::{FileId, NameChange, Namespace};
use self::faults::{Faults, io_error};
pub use self::file::MemFile;
use super::{Disk, DiskError, DiskPath, ReadDisk, SECTOR_BYTES};

pub use self::faults::{DiskFailure, FaultCounts};

/// An unsynced change that may be lost: one unit of [`MemDisk::power_loss`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Unsynced {
    /// A sector that was written to.
    Sector,
    /// A file's new length.
    Length,
    /// A name that was created, renamed or removed.
    Name,
}

/// The effects of a loss of power.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct PowerLoss {
    /// The number of unsynced sectors, lengths and names that survived.
    pub kept: u64,
    /// The number of those that were rolled back.
    pub lost: u64,
    /// The number of directory entries that vanished, reappeared or now name another file.
    pub names_lost: u64,
    /// The number of writes of which only some sectors survived.
    pub torn_writes: u64,
}

/// A disk in memory that distinguishes durable content from cached content.
///
/// Writes survive the death of a process. [`power_loss`](Self::power_loss) discards unsynced
/// changes, as far as its caller decides. The preallocated rest of a file costs no memory. A clone
/// is an independent disk of the same content.
#[derive(Debug, Clone, Default)]
pub struct MemDisk {
    /// The names as programs see them.
    cached: Namespace,
    /// The names as they are after a loss of power that spares nothing.
    durable: Namespace,
    /// The changes that turn `durable` into `cached`, in order.
    unsynced: Vec<NameChange>,
    /// The files that `cached` or `durable` names.
    files: BTreeMap<FileId, MemFile>,
    next_file: FileId,
    /// In a cell, since a read through `&self` may consume a fault.
    faults: RefCell<Faults>,
}

impl MemDisk {
    /// An empty disk.
    #[must_use]
    pub fn new() -> MemDisk {
        MemDisk::default()
    }

    /// Cuts the power: for each unsynced change, in a fixed order, `keep` says whether it reached
    /// the medium all the same. Everything that is left afterwards is durable.
    pub fn power_loss(&mut self, mut keep: impl FnMut(Unsynced) -> bool) -> PowerLoss {
        let mut loss = PowerLoss::default();
        let mut decide = |unit| {
            let kept = keep(unit);
            if kept {
                loss.kept += 1;
            } else {
                loss.lost += 1;
            }
            kept
        };
        for change in self.unsynced.drain(..) {
            if decide(Unsynced::Name) {
                change.apply(&mut self.durable);
            }
        }
        self.durable.drop_unreachable();
        let seen = std::mem::replace(&mut self.cached, self.durable.clone());
        self.drop_unnamed();
        let mut torn_writes = 0;
        for file in self.files.values_mut() {
            torn_writes += file.power_loss(&mut decide);
        }
        loss.torn_writes = torn_writes;
        loss.names_lost = seen.differences(&self.cached);
        assert!(self.is_clean(), "nothing is pending after a loss of power");
        loss
    }

    /// The files in all directories, as programs see them, in ascending order.
    pub fn files(&self) -> impl Iterator<Item = &DiskPath> {
        self.cached.files.keys()
    }

    /// Whether everything that was ever done to the disk is durable.
    #[must_use]
    pub fn is_clean(&self) -> bool {
        self.unsynced.is_empty() && self.files.values().all(MemFile::is_clean)
    }

    /// Whether all names below `dir` are durable, and all changes to the files there that `matters`
    /// selects.
    #[must_use]
    pub fn is_clean_below(&self, dir: &str, matters: impl Fn(&DiskPath) -> bool) -> bool {
        if self.is_clean() {
            return true;
        }
        let changed = self.unsynced.iter().any(|change| change.path().is_below_name(dir));
        let mut files = self.cached.files.iter().filter(|(file, _)| file.is_below_name(dir));
        !changed && files.all(|(file, id)| !matters(file) || self.files[id].is_clean())
    }

    /// How many bytes of a file a loss of power could roll back, in whole sectors; 0 also for a
    /// file that does not exist.
    #[must_use]
    pub fn dirty_bytes(&self, file: &DiskPath) -> u64 {
        let id = self.cached.files.get(file);
        id.map_or(0, |id| self.files[id].dirty_sectors() * SECTOR_BYTES)
    }

    /// How much memory the contents take, in bytes.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        self.files.values().map(MemFile::memory_bytes).sum()
    }

    fn file(&self, path: &DiskPath) -> Result<&MemFile, DiskError> {
        let id = self.cached.files.get(path);
        id.map(|id| &self.files[id]).ok_or_else(|| not_found(path))
    }

    fn file_mut(&mut self, path: &DiskPath) -> Result<&mut MemFile, DiskError> {
        let id = self.cached.files.get(path).ok_or_else(|| not_found(path))?;
        Ok(self.files.get_mut(id).expect("a named file is held until no name is left"))
    }

    /// Applies a change to the namespace. If a fault strikes, returns an error, and the change may
    /// or may not take effect.
    fn change_names_or_fail(
        &mut self,
        change: NameChange,
        operation: &'static str,
    ) -> Result<(), DiskError> {
        let failed = self.faults.get_mut().fails();
        let error = failed.map(|_| io_error(change.path(), operation));
        if failed.is_none_or(|spared| spared & 1 == 1) {
            change.apply(&mut self.cached);
            self.unsynced.push(change);
        } else {
            // Drop the file of a creation that did not take effect.
            self.drop_unnamed();
        }
        error.map_or(Ok(()), Err)
    }

    /// Forgets the content of files that no name leads to, not even after a loss of power.
    fn drop_unnamed(&mut self) {
        let MemDisk { cached, durable, unsynced, files, .. } = self;
        files.retain(|id, _| {
            let named = |names: &Namespace| names.files.values().any(|other| other == id);
            named(cached) || named(durable) || unsynced.iter().any(|change| change.names(*id))
        });
    }

    /// Simulates a failed sync of a directory: each pending change in it becomes durable or is
    /// dropped.
    fn fail_sync_dir(&mut self, dir: &DiskPath, mut keep: impl FnMut(Unsynced) -> bool) {
        let durable = &mut self.durable;
        self.unsynced.retain(|change| {
            let hit = change.path().is_in(dir);
            if hit && keep(Unsynced::Name) {
                change.apply(durable);
            }
            !hit
        });
        self.cached = self.durable.clone();
        for change in &self.unsynced {
            change.apply(&mut self.cached);
        }
        self.cached.drop_unreachable();
        self.drop_unnamed();
    }

    fn require_dir_of(&self, path: &DiskPath) -> Result<(), DiskError> {
        if self.cached.has_parent_of(path) { Ok(()) } else { Err(not_found(path)) }
    }
}

/// A `keep` function that returns one bit after another, and wraps around.
fn from_bits(bits: u64) -> impl FnMut(Unsynced) -> bool {
    let mut calls = 0_u32;
    move |_| {
        calls += 1;
        bits.rotate_right(calls - 1) & 1 == 1
    }
}

fn not_found(path: &DiskPath) -> DiskError {
    DiskError::NotFound { path: path.clone() }
}

impl ReadDisk for MemDisk {
    fn list(&self, dir: &DiskPath) -> Result<Vec<DiskPath>, DiskError> {
        if !self.cached.has_dir(dir) {
            return Err(not_found(dir));
        }
        let mut names: Vec<DiskPath> = self.cached.in_dir(dir).cloned().collect();
        names.sort_unstable();
        Ok(names)
    }

    fn len(&self, file: &DiskPath) -> Result<u64, DiskError> {
        Ok(self.file(file)?.len())
    }

    fn data_end(&self, file: &DiskPath) -> Result<u64, DiskError> {
        Ok(self.file(file)?.data_end())
    }

    fn read(&self, file: &DiskPath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        let held = self.file(file)?;
        let right = held.read(offset, len);
        if !held.is_readable(offset, right.len()) || self.faults.borrow_mut().read_fails(file) {
            return Err(io_error(file, "read"));
        }
        let elsewhere = |random: u64| {
            // Read at least one byte away, at an offset that still leaves the full length if
            // possible.
            let offsets = held.len().saturating_sub(right.len() as u64).max(1);
            held.read((offset + 1 + random % offsets) % (offsets + 1), right.len())
        };
        Ok(self.faults.borrow_mut().misdirect(file, &right, elsewhere).unwrap_or(right))
    }
}

impl Disk for MemDisk {
    fn create_dir(&mut self, dir: &DiskPath) -> Result<(), DiskError> {
        self.require_dir_of(dir)?;
        if self.cached.files.contains_key(dir) {
            return Err(DiskError::AlreadyExists { path: dir.clone() });
        }
        if self.cached.has_dir(dir) {
            return Ok(());
        }
        self.faults.get_mut().require_space(dir)?;
        self.change_names_or_fail(NameChange::CreateDir { dir: dir.clone() }, "create")
    }

    fn create(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        self.require_dir_of(file)?;
        if self.cached.files.contains_key(file) || self.cached.has_dir(file) {
            return Err(DiskError::AlreadyExists { path: file.clone() });
        }
        self.faults.get_mut().require_space(file)?;
        let id = self.next_file;
        self.next_file = id.next();
        self.files.insert(id, MemFile::default());
        self.change_names_or_fail(NameChange::Create { file: file.clone(), id }, "create")
    }

    fn set_len(&mut self, file: &DiskPath, len: u64) -> Result<(), DiskError> {
        if len > self.file(file)?.len() {
            self.faults.get_mut().require_space(file)?;
        }
        let failed = self.faults.get_mut().fails();
        if failed.is_none_or(|spared| spared & 1 == 1) {
            self.file_mut(file)?.set_len(len);
        }
        failed.map_or(Ok(()), |_| Err(io_error(file, "set the length")))
    }

    fn write(&mut self, file: &DiskPath, offset: u64, data: &[u8]) -> Result<(), DiskError> {
        if !self.file(file)?.is_writable(offset, data.len()) {
            return Err(io_error(file, "write"));
        }
        self.faults.get_mut().require_space(file)?;
        let Some(spared) = self.faults.get_mut().fails() else {
            self.file_mut(file)?.write(offset, data);
            return Ok(());
        };
        let keep = |sector: u64| spared >> (sector % 64) & 1 == 1;
        self.file_mut(file)?.write_some(offset, data, keep);
        Err(io_error(file, "write"))
    }

    fn sync(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        self.file(file)?;
        if let Some(spared) = self.faults.get_mut().sync_fails() {
            self.file_mut(file)?.fail_sync(&mut from_bits(spared));
            return Err(io_error(file, "sync"));
        }
        if let Some(spared) = self.faults.get_mut().sync_fails_keeping_cache() {
            self.file_mut(file)?.fail_sync_cached(&mut from_bits(spared));
            return Err(io_error(file, "sync"));
        }
        self.file_mut(file)?.sync();
        Ok(())
    }

    fn sync_dir(&mut self, dir: &DiskPath) -> Result<(), DiskError> {
        if !self.cached.has_dir(dir) {
            return Err(not_found(dir));
        }
        if let Some(spared) = self.faults.get_mut().sync_fails() {
            self.fail_sync_dir(dir, from_bits(spared));
            return Err(io_error(dir, "sync"));
        }
        if self.unsynced.is_empty() {
            return Ok(());
        }
        let durable = &mut self.durable;
        self.unsynced.retain(|change| {
            let synced = change.path().is_in(dir);
            if synced {
                change.apply(durable);
            }
            !synced
        });
        self.drop_unnamed();
        Ok(())
    }

    fn rename(&mut self, from: &DiskPath, to: &DiskPath) -> Result<(), DiskError> {
        let id = self.cached.files.get(from).copied();
        let id = id.ok_or_else(|| not_found(from))?;
        if from.parent() != to.parent() {
            return Err(DiskError::InvalidPath {
                path: to.as_str().to_owned(),
                reason: "a rename must stay in its directory",
            });
        }
        if self.cached.has_dir(to) {
            return Err(DiskError::AlreadyExists { path: to.clone() });
        }
        let change = NameChange::Rename { from: from.clone(), to: to.clone(), id };
        self.change_names_or_fail(change, "rename")
    }

    fn remove(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        let id = self.cached.files.get(file).copied();
        let id = id.ok_or_else(|| not_found(file))?;
        self.change_names_or_fail(NameChange::Remove { file: file.clone(), id }, "remove")
    }
}
