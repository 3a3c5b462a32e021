//! Which of the host's files programs see, and where.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

/// A folder of the host, and the path at which programs see it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Mount {
    pub(crate) shown: PathBuf,
    pub(crate) real: PathBuf,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct HostView {
    /// The value of `{quorate}`.
    pub(crate) quorate: PathBuf,
    /// The folder in which commands start, unless files of others lie in it too.
    pub(crate) project: Option<Mount>,
    pub(crate) mounts: Vec<Mount>,
    /// Entries of the host's temporary folders that programs see beside their own.
    pub(crate) host_entries: Vec<PathBuf>,
    /// Folders that no listing shows, since they change between a run and its replay.
    pub(crate) unlisted: Vec<PathBuf>,
}
