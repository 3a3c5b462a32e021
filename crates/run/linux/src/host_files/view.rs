//! Which of the host's files programs see, and where.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// A folder of the host, and the path at which programs see it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Mount {
    pub shown: PathBuf,
    pub real: PathBuf,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct HostView {
    /// The path at which programs see quorate's own executable.
    pub quorate: PathBuf,
    /// The folder in which commands start, unless files of others lie in it too.
    pub project: Option<Mount>,
    /// Except in a test, the first is the folder in which commands start.
    pub mounts: Vec<Mount>,
    /// Entries of the host's temporary folders that programs see beside their own.
    pub host_entries: Vec<PathBuf>,
    /// Folders that no listing shows, since they change between a run and its replay.
    pub unlisted: Vec<PathBuf>,
    /// An archive does not store it, since it comes from the environment.
    #[serde(skip)]
    pub caller: Option<Caller>,
}

/// The user whose place the simulated one takes in a test: it owns that one's files, and may write
/// where that one may.
#[derive(Clone, Debug)]
pub struct Caller {
    pub home: Option<PathBuf>,
}
