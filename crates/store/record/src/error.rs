//! Why clients cannot start.

use std::io;
use std::path::PathBuf;

/// Why clients cannot start. Once they run, every error is an event of the history.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A file of certificates or of a key cannot be used.
    #[error("{}: {problem}", path.display())]
    Certificate {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        problem: String,
    },
    /// No endpoint answers; for each, what went wrong.
    #[error("the cluster does not answer\n  {}", .0.join("\n  "))]
    Unreachable(Vec<String>),
    /// The user cannot log in, or may not read and write the keys.
    #[error("{endpoint} refuses the clients: {message}")]
    Denied {
        /// The endpoint that refused.
        endpoint: String,
        /// The store's error message.
        message: String,
    },
    /// The endpoints belong to several clusters.
    #[error("{one} and {other} are members of different clusters")]
    TwoClusters {
        /// An endpoint of one cluster.
        one: String,
        /// An endpoint of another.
        other: String,
    },
    /// The clients' event loop cannot be created.
    #[error("cannot start the clients: {0}")]
    System(#[from] io::Error),
}
