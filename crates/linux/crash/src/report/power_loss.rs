//! What a power loss has left on the disk, and which file systems allow its failure.

use quorate_base::counts::plural;
use quorate_linux::machine_settings::FileSystem;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct PowerLossFacts {
    /// What was kept and lost, in words.
    pub(crate) state: Option<String>,
    pub(crate) file_systems: Vec<FileSystemResult>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct FileSystemResult {
    pub(crate) file_system: FileSystem,
    pub(crate) fails: bool,
    pub(crate) tried_states: u64,
}

impl PowerLossFacts {
    pub(super) fn lines(&self) -> Vec<String> {
        let (failing, others): (Vec<&FileSystemResult>, _) =
            self.file_systems.iter().partition(|it| it.fails);
        let names = Vec::from_iter(failing.iter().map(|it| it.file_system.name()));
        let mut verdict = format!("File systems that allow this failure: {}.", names.join(", "));
        for other in others {
            let states = plural(other.tried_states, "state");
            verdict += &format!(" Not seen in {states} of {}.", other.file_system.name());
        }
        let state = self.state.iter().map(|words| format!("In this power loss, {words}."));
        state.chain([verdict]).collect()
    }
}
