//! Puts a sound version of one file back after the fault. If the check then passes, that file is why it
//! has failed.

use std::path::{Path, PathBuf};

use quorate_base::user_text::shell_word;
use quorate_linux::changed_files::{ChangedFiles, FileBytes};
use quorate_run_core::plan::Plan;
use quorate_run_core::simulation::Context;

use super::baseline::PlainRun;
use super::check::{HarmedFile, shell_command};
use super::crash_plan::CrashPlan;
use super::running_command::MACHINE;

const SOURCE: &str = "/quorate/restored";
/// Stores reserve files that no memory could hold.
const MAX_BYTES: u64 = 64 << 20;

#[derive(Clone)]
pub(super) struct Restoration {
    path: PathBuf,
    /// `None` removes the file.
    bytes: Option<FileBytes>,
}

impl Restoration {
    /// The versions to try: that just before the fault, the old one, and the finished one.
    pub(super) fn all_of(file: &HarmedFile, at_fault: Option<&ChangedFiles>) -> Vec<Restoration> {
        let latest = at_fault.map(|files| files.get(&file.path).and_then(|it| it.bytes().cloned()));
        let mut versions = Vec::new();
        for bytes in latest.into_iter().chain([file.before.clone(), file.expected.clone()]) {
            let fits = bytes.as_ref().is_none_or(|it| it.len() <= MAX_BYTES);
            if fits && bytes != file.found && !versions.contains(&bytes) {
                versions.push(bytes);
            }
        }
        versions.into_iter().map(|bytes| Restoration { path: file.path.clone(), bytes }).collect()
    }

    /// Returns the command that completes it.
    pub(super) fn prepare(&self, cx: &mut Context<'_>) -> Vec<String> {
        let file = shell_word(&self.path);
        let Some(bytes) = &self.bytes else {
            return shell_command(&format!("command -p rm -f {file}"));
        };
        let bytes = bytes.read(0, MAX_BYTES as usize).unwrap_or_default();
        cx.kernel.provide_file(MACHINE, Path::new(SOURCE), &bytes);
        shell_command(&format!("command -p cat {SOURCE} >{file}"))
    }
}

/// The files as programs see them just before a plan's first fault.
pub(super) fn files_at_fault(crash: &CrashPlan, plan: &Plan) -> Option<ChangedFiles> {
    PlainRun::look_at_fault(crash, plan, |cx| cx.kernel.changed_files(MACHINE)).ok()
}
