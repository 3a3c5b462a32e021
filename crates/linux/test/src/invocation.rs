//! The command that a user has given, which a failure keeps so that a fix can be built.

use std::path::{Path, PathBuf};

use quorate_run_core::plan::project_folder::way_between;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Invocation {
    pub(super) command: Vec<String>,
    /// Where it was given, from the folder of the test program on.
    pub(super) folder: PathBuf,
}

impl Invocation {
    pub(super) fn here(command: &[String], folder_of_program: &Path) -> Option<Invocation> {
        let folder = way_between(folder_of_program, &std::env::current_dir().ok()?);
        // A repro file holds only text.
        folder.to_str().is_some().then(|| Invocation { command: command.to_vec(), folder })
    }
}
