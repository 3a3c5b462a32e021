//! Which of the host's files programs see, and where.
//!
//! In a cluster, the folder of the cluster file appears at `/quorate/host/_/_/_/_/_/_`, where each
//! `_` lets relative paths go up one level. The host's `/tmp` is hidden, since its changing
//! contents would make runs differ. An entry of it is visible if it contains the cluster file, a
//! path that this file names, or the target of a symbolic link or of a `#!` line.
//!
//! In a test, an entry becomes visible if a variable names it, or once the test uses the path of an
//! existing file below it. In a sweep, `/tmp` and `/var/tmp` are the host's, but a listing shows
//! only the entries that the command has used, unless it runs there.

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
