//! Injected faults of a simulated disk: failed operations, failed syncs, no space left, rot, bad
//! sectors, and reads that fail or are misdirected.
//!
//! Owns the armed faults, and the counts of those that have struck. Draws no random numbers:
//! callers pass random bits.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::MemDisk;
use crate::{DiskError, DiskPath, SECTOR_BYTES};

/// A failure that a [`MemDisk`] shows once, at the first opportunity.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum DiskFailure {
    /// A change other than a sync fails, and may take effect in part.
    Operation {
        /// The number of such operations that succeed first.
        after: u32,
        /// Bit `i % 64` says whether the `i`-th sector of a write is written anyway. For other
        /// operations, the lowest bit says whether they take effect.
        spared: u64,
    },
    /// A sync fails, and the operating system drops the pages that it could not write. Each dirty
    /// sector becomes clean, with either its old or its new content, in the cache as on the medium.
    /// A second sync would succeed and prove nothing.
    Sync {
        /// Bit `i % 64` says whether the `i`-th unsynced change survives.
        spared: u64,
    },
    /// A read of a file in `dir` returns bytes from another offset of that file.
    MisdirectedRead {
        /// The directory.
        dir: DiskPath,
        /// A random number that selects the wrong offset.
        place: u64,
    },
    /// A sync of a file fails as on Linux's ext4: each dirty sector is clean and reads as written,
    /// but the medium may lack it. No later sync writes such a sector unless a program writes to it
    /// again, and a loss of power brings its old content back.
    SyncKeepingCache {
        /// Bit `i % 64` says whether the `i`-th dirty sector has reached the medium.
        spared: u64,
    },
    /// A read of a file in `dir` fails. The file is intact.
    Read {
        /// The directory.
        dir: DiskPath,
    },
}

/// The numbers of injected faults that took effect, by kind.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct FaultCounts {
    /// Operations that failed.
    pub operations: u64,
    /// Syncs that failed.
    pub syncs: u64,
    /// Operations for which there was no space.
    pub no_space: u64,
    /// Reads that returned bytes from the wrong offset.
    pub misdirected_reads: u64,
}

/// The armed faults, and the counts of those that have struck since the last
/// [`MemDisk::take_struck`].
#[derive(Debug, Clone, Default)]
pub(super) struct Faults {
    armed: Vec<DiskFailure>,
    full: bool,
    struck: FaultCounts,
    failed_reads: u64,
    /// The files of which a read has failed or was misdirected, although they were intact, and how often.
    misread: BTreeMap<DiskPath, u64>,
}

impl Faults {
    /// Returns the `spared` bits if the current change has to fail.
    pub(super) fn fails(&mut self) -> Option<u64> {
        let operation = |failure: &DiskFailure| matches!(failure, DiskFailure::Operation { .. });
        let position = self.armed.iter().position(operation)?;
        let DiskFailure::Operation { after, spared } = &mut self.armed[position] else {
            unreachable!("it was looked for")
        };
        let spared = *spared;
        if let Some(fewer) = after.checked_sub(1) {
            *after = fewer;
            return None;
        }
        self.armed.remove(position);
        self.struck.operations += 1;
        Some(spared)
    }

    /// Returns the `spared` bits if the current sync has to fail.
    pub(super) fn sync_fails(&mut self) -> Option<u64> {
        let position =
            self.armed.iter().position(|failure| matches!(failure, DiskFailure::Sync { .. }))?;
        let DiskFailure::Sync { spared } = self.armed.remove(position) else {
            unreachable!("it was looked for")
        };
        self.struck.syncs += 1;
        Some(spared)
    }

    /// Like [`sync_fails`](Self::sync_fails), for [`DiskFailure::SyncKeepingCache`].
    pub(super) fn sync_fails_keeping_cache(&mut self) -> Option<u64> {
        let (position, spared) =
            self.armed.iter().enumerate().find_map(|(position, failure)| match failure {
                DiskFailure::SyncKeepingCache { spared } => Some((position, *spared)),
                _ => None,
            })?;
        self.armed.remove(position);
        self.struck.syncs += 1;
        Some(spared)
    }

    /// # Errors
    /// [`DiskError::NoSpace`] on a full disk.
    pub(super) fn require_space(&mut self, path: &DiskPath) -> Result<(), DiskError> {
        if !self.full {
            return Ok(());
        }
        self.struck.no_space += 1;
        Err(DiskError::NoSpace { path: path.clone() })
    }

    /// Whether the current read has to fail.
    pub(super) fn read_fails(&mut self, file: &DiskPath) -> bool {
        let is_due = |it: &DiskFailure| matches!(it, DiskFailure::Read { dir } if file.is_in(dir));
        let Some(position) = self.armed.iter().position(is_due) else { return false };
        self.armed.remove(position);
        self.failed_reads += 1;
        *self.misread.entry(file.clone()).or_default() += 1;
        true
    }

    /// The wrong bytes that a read returns, if it is misdirected. `elsewhere` reads as many bytes
    /// at an offset that it derives from its argument.
    pub(super) fn misdirect(
        &mut self,
        file: &DiskPath,
        right: &Bytes,
        elsewhere: impl Fn(u64) -> Bytes,
    ) -> Option<Bytes> {
        let position = self.armed.iter().position(|failure| {
            matches!(failure, DiskFailure::MisdirectedRead { dir, .. } if file.is_in(dir))
        })?;
        let DiskFailure::MisdirectedRead { place, .. } = &self.armed[position] else {
            unreachable!("it was looked for")
        };
        let wrong = elsewhere(*place);
        // Equal bytes would not be a fault, so the failure stays armed.
        if wrong == *right {
            return None;
        }
        self.armed.remove(position);
        self.struck.misdirected_reads += 1;
        *self.misread.entry(file.clone()).or_default() += 1;
        Some(wrong)
    }
}

/// The error of an operating system whose medium fails.
pub(super) fn io_error(path: &DiskPath, operation: &'static str) -> DiskError {
    DiskError::Io { path: path.clone(), operation, message: "input/output error".to_owned() }
}

impl MemDisk {
    /// Makes a failure happen once, at the first opportunity. Several of one kind happen one after
    /// the other.
    pub fn arm(&mut self, failure: DiskFailure) {
        self.faults.get_mut().armed.push(failure);
    }

    /// Cancels all failures that have not struck.
    pub fn disarm(&mut self) {
        self.faults.get_mut().armed.clear();
    }

    /// Removes and returns the faults of reads that have not struck, so that a check can read the
    /// disk.
    pub fn disarm_reads(&mut self) -> Vec<DiskFailure> {
        let is_read = |failure: &mut DiskFailure| {
            matches!(failure, DiskFailure::MisdirectedRead { .. } | DiskFailure::Read { .. })
        };
        self.faults.get_mut().armed.extract_if(.., is_read).collect()
    }

    /// Sets whether the disk is full. While it is, nothing can be created, lengthened or written.
    pub fn set_full(&mut self, full: bool) {
        self.faults.get_mut().full = full;
    }

    /// The faults that have struck since the last call.
    pub fn take_struck(&mut self) -> FaultCounts {
        std::mem::take(&mut self.faults.get_mut().struck)
    }

    /// How many [failed reads](DiskFailure::Read) have struck since the last call.
    #[doc(hidden)]
    pub fn take_failed_reads(&mut self) -> u64 {
        std::mem::take(&mut self.faults.get_mut().failed_reads)
    }

    /// Whether a read of a file in `dir` has ever failed in passing, or was misdirected.
    #[doc(hidden)]
    #[must_use]
    pub fn has_misread(&self, dir: &DiskPath) -> bool {
        self.faults.borrow().misread.keys().any(|file| file.is_in(dir))
    }

    /// How often that has happened to one file.
    #[doc(hidden)]
    #[must_use]
    pub fn misreads_of(&self, file: &DiskPath) -> u64 {
        self.faults.borrow().misread.get(file).copied().unwrap_or(0)
    }

    /// The end offset of a file's durable data; 0 if the file does not exist or its name is not
    /// durable.
    #[must_use]
    pub fn durable_end(&self, file: &DiskPath) -> u64 {
        let id = self.durable.files.get(file);
        id.map_or(0, |id| self.files[id].durable_end())
    }

    /// Rot: inverts bit `bit % 8` of a file's durable byte `bit / 8`. Returns whether that changed
    /// anything: a sector that was written since, and not synced, hides it until that write is
    /// lost.
    ///
    /// # Panics
    /// If the byte lies at or after the file's [durable end](Self::durable_end).
    pub fn flip_bit(&mut self, file: &DiskPath, bit: u64) -> bool {
        assert!(bit / 8 < self.durable_end(file), "bit {bit} of {file} is not on the medium");
        let id = self.durable.files[file];
        self.files.get_mut(&id).expect("a named file is held").flip_bit(bit)
    }

    /// Makes the sector with a file's durable `byte` fail every read, and every write of a part of
    /// it, until it is written whole or cut off. Returns whether that changed anything.
    ///
    /// # Panics
    /// If the byte lies at or after the file's [durable end](Self::durable_end).
    pub fn spoil_sector(&mut self, file: &DiskPath, byte: u64) -> bool {
        assert!(byte < self.durable_end(file), "byte {byte} of {file} is not on the medium");
        let id = self.durable.files[file];
        self.files.get_mut(&id).expect("a named file is held").spoil_sector(byte / SECTOR_BYTES)
    }

    /// Carries out a write that has gone astray: nothing changes, and its bytes count as rotten.
    ///
    /// # Errors
    /// [`DiskError::NotFound`] if there is no such file.
    #[doc(hidden)]
    pub fn lose_write(&mut self, file: &DiskPath, at: u64, data: &[u8]) -> Result<(), DiskError> {
        self.file_mut(file).map(|held| held.lose_write(at, data))
    }

    /// A file's bytes as no fault of reads hides them; none if there is no such file.
    #[doc(hidden)]
    #[must_use]
    pub fn peek(&self, file: &DiskPath, offset: u64, len: usize) -> Bytes {
        self.file(file).map(|held| held.read(offset, len)).unwrap_or_default()
    }

    /// The files that have [rotten bytes](Self::rotten_bytes), or may have after a loss of power. A
    /// file whose renaming is not durable comes with both names.
    #[doc(hidden)]
    pub fn damaged_files(&self) -> impl Iterator<Item = &DiskPath> {
        let names = self.cached.files.iter().chain(&self.durable.files);
        names.filter(|(_, id)| self.files[*id].has_flaws()).map(|(path, _)| path)
    }

    /// The bytes of files that differ from what was written, and the first byte of each bad sector.
    pub fn rotten_bytes(&self) -> impl Iterator<Item = (&DiskPath, u64)> {
        self.cached.files.iter().flat_map(|(path, id)| {
            let file = self.files.get(id).expect("a named file is held");
            file.rotten_bytes().map(move |byte| (path, byte))
        })
    }
}

#[cfg(test)]
mod tests;
