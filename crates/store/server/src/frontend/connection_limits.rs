//! Limits the connections of clients, peers and metrics scrapers.
//!
//! Each kind has its own limit, so that none crowds out another. Together they leave enough file
//! descriptors for the store: a member that cannot open a file has to stop.

use std::sync::Arc;
use std::time::Duration;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use tokio::time::{sleep, timeout};
use tracing::warn;

/// File descriptors that accepted connections may not use: the disk keeps up to 320 open, and the
/// rest is for threads, listeners, connections to peers, certificates and snapshots.
const RESERVED_FILES: u64 = 448;
const MAX_PEER_CONNECTIONS: u64 = 256;
const MAX_METRICS_CONNECTIONS: u64 = 256;
/// How many connections beyond a limit get an error response. Further ones are just closed.
const MAX_REFUSALS: u64 = 16;
/// At the limit, a new connection evicts those that have taken this long for a stage of their
/// handshake, or for their greeting as a peer.
const MIN_EVICTION_AGE: Duration = Duration::from_secs(1);
/// How long the new connection waits for the permit of an evicted one.
const PERMIT_TIMEOUT: Duration = Duration::from_millis(100);

/// Raises the process's limit of open files as far as it may, as Go does for etcd.
pub(crate) fn raise_file_limit() {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    // macOS names no maximum, and refuses more than its `OPEN_MAX`.
    for wanted in [maximum.unwrap_or(1 << 20), 10_240] {
        let is_enough = current.is_none_or(|current| current >= wanted);
        if is_enough
            || setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), maximum }).is_ok()
        {
            return;
        }
    }
}

/// The limits for clients, peers and metrics, given the files that this process may open.
pub(super) fn of_process(max_clients: u32) -> [ConnectionLimit; 3] {
    let files = getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX);
    if reserved(files) < RESERVED_FILES {
        warn!(
            "the process may open only {files} files, which is too few for a large store and many \
             clients; raise its hard limit (LimitNOFILE, ulimit -Hn) to 65536"
        );
    }
    divide(files, max_clients).map(|(served, refused)| ConnectionLimit::new(served, refused))
}

fn reserved(files: u64) -> u64 {
    RESERVED_FILES.min(files / 4 * 3)
}

/// For clients, peers and scrapers: how many connections may be served, and how many may wait for
/// their refusal.
fn divide(files: u64, max_clients: u32) -> [(u64, u64); 3] {
    let free = files - reserved(files);
    let refused = (free / 32).clamp(1, MAX_REFUSALS);
    let peers = (free / 8).clamp(1, MAX_PEER_CONNECTIONS);
    let metrics = (free / 16).clamp(1, MAX_METRICS_CONNECTIONS);
    let clients = free.saturating_sub(peers + metrics + 3 * refused).min(max_clients.into());
    [clients.max(1), peers, metrics].map(|served| (served, refused))
}

/// The limit for one kind of connections.
#[derive(Debug)]
pub(super) struct ConnectionLimit {
    pub(super) max: u64,
    served: Arc<Semaphore>,
    refused: Arc<Semaphore>,
    /// Wakes the silent connections when another one needs a permit.
    full: Notify,
}

/// Allows a connection to hold a file descriptor.
#[derive(Debug)]
pub(super) struct Permit {
    _held: OwnedSemaphorePermit,
    /// Whether the connection is beyond the limit, and stays open only for its error response.
    pub(super) is_refused: bool,
}

impl ConnectionLimit {
    fn new(max: u64, refused: u64) -> ConnectionLimit {
        let permits =
            |count: u64| Arc::new(Semaphore::new(Semaphore::MAX_PERMITS.min(count as usize)));
        ConnectionLimit {
            max,
            served: permits(max),
            refused: permits(refused),
            full: Notify::new(),
        }
    }

    /// A permit for a new connection; without one, it has to be closed at once.
    pub(super) fn admit(&self) -> Option<Permit> {
        if let Ok(held) = Arc::clone(&self.served).try_acquire_owned() {
            return Some(Permit { _held: held, is_refused: false });
        }
        self.full.notify_waiters();
        let held = Arc::clone(&self.refused).try_acquire_owned().ok()?;
        Some(Permit { _held: held, is_refused: true })
    }

    /// Waits for a permit, and evicts connections meanwhile.
    pub(super) async fn wait(&self) -> Permit {
        loop {
            if self.is_full() {
                self.full.notify_waiters();
            }
            if let Some(permit) = self.next_free().await {
                return permit;
            }
        }
    }

    /// Upgrades the permit of a refused connection, if an eviction frees one in time.
    pub(super) async fn reconsider(&self, permit: Permit) -> Permit {
        if !permit.is_refused {
            return permit;
        }
        self.next_free().await.unwrap_or(permit)
    }

    pub(super) fn is_full(&self) -> bool {
        self.served.available_permits() == 0
    }

    /// Waits briefly for the permit of a connection that is being evicted.
    pub(super) async fn next_free(&self) -> Option<Permit> {
        let held = timeout(PERMIT_TIMEOUT, Arc::clone(&self.served).acquire_owned()).await;
        Some(Permit { _held: held.ok()?.ok()?, is_refused: false })
    }

    /// Resolves when a connection that begins to keep us waiting now is to be evicted.
    pub(super) async fn evicted(&self) {
        sleep(MIN_EVICTION_AGE).await;
        self.full.notified().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_connections_together_leave_the_reserved_files() {
        for files in (64..5_000).chain([65_536, 1 << 20, u64::MAX]) {
            let limits = divide(files, u32::MAX);
            let taken: u64 = limits.iter().map(|(served, refused)| served + refused).sum();
            assert!(taken + reserved(files) <= files, "{files}: {limits:?}");
        }
        assert_eq!(divide(1_024, 65_536).map(|(served, _)| served), [420, 72, 36]);
        assert_eq!(divide(1 << 20, 65_536).map(|(served, _)| served), [65_536, 256, 256]);
    }
}
