//! The open files that all handles of one disk share.
//!
//! They are shared so that no handle reads a replaced file under its old name, or keeps the space
//! of a removed one. The lock is never held during a system call, not even to close a file: a
//! removal can take seconds, and must delay neither a reader nor the other writer.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use quorate_vfs::DiskPath;

/// The limits of the two caches of open files: for writing, and for reading.
pub(crate) const MAX_WRITE_HANDLES: usize = 64;
const MAX_READ_HANDLES: usize = 256;

type Files = BTreeMap<DiskPath, Arc<File>>;

#[derive(Debug, Default)]
pub(crate) struct OpenFiles(Mutex<Caches>);

#[derive(Debug, Default)]
struct Caches {
    written: Files,
    read: Files,
    /// Counts the calls of [`OpenFiles::forget`].
    generation: u64,
}

impl OpenFiles {
    /// The file, if it is open.
    pub(crate) fn get(&self, path: &DiskPath) -> Option<Arc<File>> {
        let caches = self.lock();
        caches.written.get(path).or_else(|| caches.read.get(path)).cloned()
    }

    /// The file, if it is open for writing.
    pub(crate) fn writable(&self, path: &DiskPath) -> Option<Arc<File>> {
        self.lock().written.get(path).cloned()
    }

    /// Keeps a file open for writing.
    pub(crate) fn keep_writable(&self, path: &DiskPath, file: Arc<File>) {
        let evicted = insert(&mut self.lock().written, MAX_WRITE_HANDLES, path, file);
        drop(evicted);
    }

    /// Opens a file for reading, and keeps it open. If a name has changed meanwhile, this may be
    /// the file that had it before, so it serves only the read that has begun.
    pub(crate) fn open_to_read(
        &self,
        path: &DiskPath,
        open: impl FnOnce() -> io::Result<File>,
    ) -> io::Result<Arc<File>> {
        let generation = self.lock().generation;
        let file = Arc::new(open()?);
        let mut caches = self.lock();
        if caches.generation == generation {
            let evicted = insert(&mut caches.read, MAX_READ_HANDLES, path, Arc::clone(&file));
            drop(caches);
            drop(evicted);
        }
        Ok(file)
    }

    /// Forgets the file that had this name, and returns it if it was open for writing.
    pub(crate) fn forget(&self, path: &DiskPath) -> Option<Arc<File>> {
        let mut caches = self.lock();
        caches.generation += 1;
        let written = caches.written.remove(path);
        let read = caches.read.remove(path);
        drop(caches);
        drop(read);
        written
    }

    #[cfg(test)]
    pub(crate) fn writable_count(&self) -> usize {
        self.lock().written.len()
    }

    fn lock(&self) -> MutexGuard<'_, Caches> {
        // No code that can panic leaves the maps half changed.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the file that has made room, which the caller closes after it has released the lock.
fn insert(files: &mut Files, limit: usize, path: &DiskPath, file: Arc<File>) -> Option<Arc<File>> {
    let evicted = match files.remove(path) {
        None if files.len() >= limit => files.pop_first().map(|(_, first)| first),
        replaced => replaced,
    };
    files.insert(path.clone(), file);
    evicted
}
