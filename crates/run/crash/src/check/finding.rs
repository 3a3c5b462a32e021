//! What a check concludes.

use std::collections::BTreeSet;
use std::path::PathBuf;

use quorate_linux::changed_files::FileBytes;
use quorate_linux::kernel::ExitStatus;

pub(crate) enum Step {
    Passed(Pass),
    /// The check goes on when this program has run in the caller's folder and environment.
    Run(Vec<String>),
    Failed(Finding),
}

/// What the default check makes of one suspect file.
pub(super) enum Verdict {
    Repaired,
    Undecided,
    Lost,
}

/// How a command has ended, and what it has printed.
#[derive(Clone, Debug, Default)]
pub(crate) struct Ending {
    /// `None` if a kill or a power loss has stopped it, or if it hangs.
    pub(crate) status: Option<ExitStatus>,
    /// The lines of both streams.
    pub(crate) output: Vec<String>,
}

impl Ending {
    pub(crate) fn is_success(&self) -> bool {
        self.status.is_some_and(ExitStatus::is_success)
    }
}

/// What the summary has to know of a run that has passed.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pass {
    /// The files that were damaged until the command ran again.
    pub(crate) repaired: BTreeSet<PathBuf>,
    /// The files of which only `--check` could tell whether they are sound.
    pub(crate) undecided: BTreeSet<PathBuf>,
}

#[derive(Clone, Debug)]
pub(crate) struct Finding {
    pub(crate) kind: FindingKind,
    /// The first is the one that the finding is about. Any others should have taken over its data.
    /// A finding of `--check` has none.
    pub(crate) files: Vec<HarmedFile>,
    /// Of the user's check, or of the command's second run if there was one.
    pub(crate) ending: Option<Ending>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FindingKind {
    /// A file's data is gone, and a second run does not bring it back.
    DataLost,
    /// The command has met an error, and exited with 0 without its work.
    WorkNotDone(Undone),
    CheckFailed,
    CheckHangs,
}

/// The part of its work on a path that a command has left out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Undone {
    Contents,
    Sync,
    Creation,
    Removal,
    Link,
    Mode,
}

/// `None` stands for a file that does not exist.
#[derive(Clone, Debug)]
pub(crate) struct HarmedFile {
    /// It is absolute.
    pub(crate) path: PathBuf,
    pub(crate) before: Option<FileBytes>,
    /// After the undisturbed run.
    pub(crate) expected: Option<FileBytes>,
    /// After the fault, and before any second run.
    pub(crate) found: Option<FileBytes>,
}
