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
    /// The system refuses what the clients' event loop needs.
    #[error("cannot start the clients: {0}")]
    System(#[from] io::Error),
}
