//! Backups of a store in etcd's format: a database file of its store (bbolt), with a checksum at
//! its end.
//!
//! [`Writer`] writes such a file from a store's [history](quorate_mvcc::Change), and [`Backup`]
//! reads one of ours or of etcd's. A backup holds the uncompacted revisions, leases, users and
//! roles. It holds neither the cluster's members nor its log.
//!
//! `read_database` and `write_database` convert between a store and the buckets below, whose values
//! are in `bucket_records`. `bolt` has the file's pages, and `stream` sends a backup without a
//! file.
//!
//! ```text
//! bucket       key                                      value
//! key          revision u64 · '_' · sub revision u64    KeyValue; of a deletion the key alone
//!              · 't' for a deletion                     empty at a revision that was bumped to
//! lease        id u64                                   Lease
//! auth         authEnabled, authRevision                u8, u64
//! authUsers    name                                     User
//! authRoles    name                                     Role
//! meta         scheduledCompactRev, finishedCompactRev  a revision like a key's
//!              consistent_index, term, confState        u64, u64, JSON
//!              storageVersion                           text
//! ```
//! Numbers are big-endian, so that their order is that of the keys.

#![expect(
    clippy::disallowed_types,
    reason = "a backup is a file, of which nothing deterministic depends"
)]

mod bolt;
mod bucket_records;
mod read_database;
mod stream;
mod write_database;

use std::io;

use sha2::{Digest as _, Sha256};

pub use read_database::Backup;
pub use stream::{Layout, Stream};
pub use write_database::{Metadata, Writer};

/// The size of the checksum that ends a snapshot.
const CHECKSUM_BYTES: u64 = 32;

/// The highest revision that a backup can be bumped to: half of what a store can reach.
const MAX_BUMPED_REVISION: i64 = 1 << 61;

/// Why a store cannot be restored from a file.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum BackupError {
    /// The file cannot be read.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The file is not an etcd database.
    #[error("this is not an etcd snapshot: {0}")]
    Foreign(&'static str),
    /// The checksum does not match.
    #[error("the file is damaged: its checksum does not match")]
    Checksum,
    /// A part of the file cannot be decoded.
    #[error("the file is damaged: {0}")]
    Damaged(String),
    /// The history violates an invariant of the store.
    #[error("at revision {revision} of the backup, {reason}")]
    History {
        /// The revision of the invalid change.
        revision: i64,
        /// The violation.
        reason: &'static str,
    },
    /// The revision cannot be raised that far.
    #[error(
        "its revision {revision} cannot be raised by {amount}: the limit is {MAX_BUMPED_REVISION}"
    )]
    Bump {
        /// The backup's revision.
        revision: i64,
        /// The amount that was asked for.
        amount: u64,
    },
}

/// The checksum that ends a snapshot, computed while its bytes are written or read.
#[derive(Clone, Debug, Default)]
pub struct Checksum(Sha256);

impl Checksum {
    /// Adds the next bytes.
    pub fn update(&mut self, bytes: &[u8]) {
        self.0.update(bytes);
    }

    /// The checksum, which is written behind the database.
    #[must_use]
    pub fn finish(self) -> [u8; CHECKSUM_BYTES as usize] {
        self.0.finalize().into()
    }
}

#[cfg(test)]
mod tests;
