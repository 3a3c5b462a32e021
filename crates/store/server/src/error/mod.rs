//! The errors that keep a server from starting, or stop it.

mod remedy;

use std::fmt::Display;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

use quorate_member::{HaltReason, RecoveryError};

use crate::net::{LoginError, TlsError};
use crate::options::OptionsError;
use crate::peer::JoinError;
use crate::restore::{MigrateError, RestoreError};

/// Why a server does not start.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum StartError {
    /// The options are invalid.
    #[error(transparent)]
    Options(#[from] OptionsError),
    /// The server cannot listen at an address.
    #[error("cannot listen at {address}: {source}")]
    Listen {
        /// The address.
        address: SocketAddr,
        /// The operating system's error.
        source: io::Error,
    },
    /// The server cannot listen at a Unix socket.
    #[error("cannot listen at {}: {source}", path.display())]
    ListenUnix {
        /// The socket's file.
        path: PathBuf,
        /// The operating system's error.
        source: io::Error,
    },
    /// The certificates cannot be used.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The data directory cannot be used.
    #[error(transparent)]
    DataDir(#[from] quorate_disk::OpenError),
    /// The contents of the data directory are not what this member left there.
    #[error("{}", of_recovery(.data_dir, .error))]
    Recovery {
        /// The directory.
        data_dir: String,
        /// What is wrong with it.
        error: RecoveryError,
    },
    /// The member has stopped because its history is not that of its peers.
    #[error("the member has stopped because {reason}")]
    Diverged {
        /// The file that says so.
        marker: PathBuf,
        /// Its text.
        reason: String,
    },
    /// The data directory belongs to another member of the cluster.
    #[error(
        "{data_dir}: the data of member '{owner}', and '{name}' is another member of its cluster"
    )]
    OtherMember {
        /// The directory.
        data_dir: String,
        /// The name of the member whose data are there.
        owner: String,
        /// The name in the options.
        name: String,
    },
    /// The data directory has an unfinished restore, or one by `etcdutl` that cannot be converted.
    #[error("{data_dir}: {error}")]
    Restore {
        /// The directory.
        data_dir: String,
        /// What is wrong with it.
        error: RestoreError,
    },
    /// An etcd with a `--wal-dir` has run in the data directory.
    #[error("{data_dir}: {}", RecoveryError::OfEtcd)]
    OfEtcdWithLog {
        /// The data directory.
        data_dir: String,
        /// The directory of etcd's log.
        wal_dir: PathBuf,
    },
    /// The data directory is etcd's, and cannot be migrated as it is.
    #[error("{data_dir} is etcd's, and cannot be converted: {error}")]
    CannotMigrate {
        /// The data directory.
        data_dir: String,
        /// What is in the way.
        error: MigrateError,
    },
    /// A new cluster cannot be forced, since the member's log lacks entries.
    #[error(
        "{data_dir}: no new cluster is forced, since this member has lost entries or has not yet got them; force one with an intact log, or else run 'quorate restore'"
    )]
    CannotForce {
        /// The data directory.
        data_dir: String,
    },
    /// The member cannot join its cluster.
    #[error(transparent)]
    Join(#[from] JoinError),
    /// The keys for signed tokens cannot be used.
    #[error(transparent)]
    Login(#[from] LoginError),
    /// The operating system cannot create a thread or a runtime.
    #[error("cannot start a thread or a runtime: {0}")]
    System(#[from] io::Error),
}

/// Why a running server has failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum RunError {
    /// The disk failed, or its contents cannot be read.
    #[error("{}", of_halt(.data_dir, .reason))]
    Halted {
        /// The data directory.
        data_dir: String,
        /// What is wrong.
        reason: HaltReason,
    },
    /// The member was removed from its cluster.
    #[error("the member has been permanently removed from the cluster")]
    Removed,
    /// A thread panicked, which is a bug.
    #[error("the {0} thread panicked: this is a bug in quorate; see the panic message above")]
    Panicked(&'static str),
    /// The server can no longer listen.
    #[error("cannot listen any longer: {0}")]
    Listen(tonic::transport::Error),
}

/// Prefixes the data directory to an error that begins with a relative path.
fn of_file(data_dir: &str, error: &impl Display) -> String {
    format!("{}/{error}", data_dir.trim_end_matches('/'))
}

fn of_recovery(data_dir: &str, error: &RecoveryError) -> String {
    match error {
        RecoveryError::Wal(error) => of_file(data_dir, error),
        error => format!("{data_dir}: {error}"),
    }
}

fn of_halt(data_dir: &str, reason: &HaltReason) -> String {
    match reason {
        HaltReason::Disk(error) => of_file(data_dir, error),
        reason => format!("{data_dir}: {reason}"),
    }
}
