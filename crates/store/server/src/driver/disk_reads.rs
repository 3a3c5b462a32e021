//! Reads the disk for the member, so that its thread never waits for that.
//!
//! The member's thread takes what the page cache has. Each batch of other reads gets a thread of
//! tokio's pool, and the member limits how many there are.
//!
//! # Limits
//! Only Linux's `RWF_NOWAIT` tells what is cached. On file systems without it, such as tmpfs and
//! overlayfs, each read that misses the store's own cache passes through the pool. And although the
//! log, the store and reads have separate threads, the file system or the device may still make one
//! wait for another.

use std::cell::OnceCell;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use quorate_member::{Error, Input, Member, ReadBatch};
use quorate_mvcc::{HistoryPart, HistoryReader, Scan};
use quorate_vfs::{Disk, DiskError, DiskPath, ReadDisk, ReadOnly};
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use crate::member_channel::{MemberHandle, ScanProgress};
use crate::net;

/// How many bytes of history one step of a backup reads. Other requests wait during the step.
const BACKUP_STEP_BYTES: usize = 1 << 20;
/// For how long a step asks the page cache. A miss does not wait, but Linux begins the read, which
/// takes its time for each of thousands of records. A hot step takes about half of this at most.
const MAX_CACHE_TIME: Duration = Duration::from_millis(10);

/// Starts the batches of reads.
pub(crate) struct ReadThreads<R>(Arc<Shared<R>>);

struct Shared<R> {
    disk: R,
    member: MemberHandle,
    /// Dropped after `disk`, which keeps the data directory locked.
    _at_work: mpsc::Sender<()>,
}

impl<R: AsRef<dyn Disk> + Send + Sync + 'static> ReadThreads<R> {
    /// The receiver is closed once this is dropped and all reads have ended.
    pub(crate) fn new(disk: R, member: MemberHandle) -> (Self, mpsc::Receiver<()>) {
        let (at_work, ended) = mpsc::channel(1);
        (ReadThreads(Arc::new(Shared { disk, member, _at_work: at_work })), ended)
    }

    /// The disk for one step of the member.
    pub(crate) fn for_step(&self) -> ReadOnly<StepDisk<'_>> {
        ReadOnly(StepDisk { disk: self.0.disk.as_ref(), first_cached_read: OnceCell::new() })
    }

    pub(crate) fn begin(&self, batch: ReadBatch) {
        let shared = Arc::clone(&self.0);
        tokio::spawn(async move {
            let read = net::spawn_blocking(move || (batch.execute(shared.disk.as_ref()), shared));
            // Either fails only if the server is stopping.
            if let Ok((results, shared)) = read.await {
                let _ = shared.member.notify(Input::Reads(results)).await;
            }
        });
    }
}

/// Limits the time for which a step asks the page cache.
pub(crate) struct StepDisk<'a> {
    disk: &'a dyn Disk,
    first_cached_read: OnceCell<Instant>,
}

impl ReadDisk for StepDisk<'_> {
    fn list(&self, dir: &DiskPath) -> Result<Vec<DiskPath>, DiskError> {
        self.disk.list(dir)
    }

    fn len(&self, file: &DiskPath) -> Result<u64, DiskError> {
        self.disk.len(file)
    }

    fn data_end(&self, file: &DiskPath) -> Result<u64, DiskError> {
        self.disk.data_end(file)
    }

    fn read(&self, file: &DiskPath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        self.disk.read(file, offset, len)
    }

    fn read_uncached(&self, file: &DiskPath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        self.disk.read_uncached(file, offset, len)
    }

    fn read_cached(&self, file: &DiskPath, offset: u64, len: usize) -> Option<Bytes> {
        let has_time = self.first_cached_read.get_or_init(Instant::now).elapsed() < MAX_CACHE_TIME;
        has_time.then(|| self.disk.read_cached(file, offset, len))?
    }
}

/// A step of a list or of a backup, and the task that waits for it.
#[derive(Debug)]
pub(crate) enum ClientStep {
    List(Box<Scan>, oneshot::Sender<Result<ScanProgress, Error>>),
    Backup(HistoryReader, oneshot::Sender<(HistoryReader, Result<Option<HistoryPart>, Error>)>),
}

impl ClientStep {
    /// Takes the step and answers, or returns it if it waits for the reads of this number.
    pub(crate) fn take(self, number: u64, member: &mut Member, disk: &dyn Disk) -> Option<Self> {
        match self {
            ClientStep::List(mut scan, answer) => {
                let mut parts = Vec::new();
                let (result, waits) = member.attempt(number, disk, |member, disk| {
                    member.continue_scan(&mut scan, &mut parts, disk)
                });
                if waits && result.is_ok() && parts.is_empty() {
                    return Some(ClientStep::List(scan, answer));
                }
                let progress = |went_on: bool| ScanProgress { scan, parts, is_blocked: !went_on };
                // The client may be gone.
                let _ = answer.send(result.map(progress));
            }
            ClientStep::Backup(mut history, answer) => {
                let (changes, waits) = member.attempt(number, disk, |member, disk| {
                    member.read_history(&mut history, BACKUP_STEP_BYTES, disk)
                });
                if waits && matches!(changes, Ok(None)) {
                    return Some(ClientStep::Backup(history, answer));
                }
                let _ = answer.send((history, changes));
            }
        }
        member.abandon_reads(number);
        None
    }

    pub(crate) fn is_abandoned(&self) -> bool {
        match self {
            ClientStep::List(_, answer) => answer.is_closed(),
            ClientStep::Backup(_, answer) => answer.is_closed(),
        }
    }
}
