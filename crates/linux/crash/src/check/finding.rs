//! What a check concludes.

use std::collections::BTreeSet;
use std::path::PathBuf;

use quorate_engine::Nanos;
use quorate_linux::changed_files::FileBytes;
use quorate_linux::kernel::ExitStatus;

use crate::grid::PlainFault;
use crate::hang::Hang;
use crate::wrong_line::WrongLine;

pub(crate) enum CheckStep {
    Passed(Pass),
    /// The check goes on when this program has run in the caller's folder and environment.
    Run(Vec<String>),
    /// The check goes on after this time.
    Wait(Nanos),
    Failed(Finding),
}

/// What the default check makes of one suspect file.
#[derive(PartialEq, Eq)]
pub(super) enum Verdict {
    /// It is sound, at least after the second run.
    Repaired,
    Undecided,
    Lost,
}

/// How a command has ended, and what it has printed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Ending {
    /// `None` if a kill or a power loss has stopped it, or if it hangs.
    pub(crate) status: Option<ExitStatus>,
    /// The lines of both streams.
    pub(crate) output: Vec<String>,
    /// The positions of those on standard error.
    pub(crate) lines_on_stderr: BTreeSet<usize>,
    /// It is empty unless the command hangs.
    pub(crate) hang: Hang,
}

impl Ending {
    pub(crate) fn is_success(&self) -> bool {
        self.status.is_some_and(ExitStatus::is_success)
    }

    /// The lines on standard output that are not blank.
    pub(crate) fn data_lines(&self) -> impl Iterator<Item = &str> {
        let lines = self.output.iter().enumerate();
        let on_stdout = lines.filter(|(position, _)| !self.lines_on_stderr.contains(position));
        on_stdout.map(|(_, line)| line.as_str()).filter(|line| !line.trim().is_empty())
    }
}

/// What the summary has to know of a run that has passed.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pass {
    /// The files that were damaged until the command ran again.
    pub(crate) repaired: BTreeSet<PathBuf>,
    /// The files of which the check cannot tell whether they are sound.
    pub(crate) undecided: BTreeSet<PathBuf>,
    /// A file that has lost all of its data, to which the user's check or reader has not objected.
    pub(crate) emptied: Option<PathBuf>,
    /// The locks that had to be removed.
    pub(crate) stale_locks: BTreeSet<PathBuf>,
    pub(crate) second_run: SecondRun,
    /// Whether the user's check has printed something, as it does not without a fault.
    pub(crate) has_remarks: bool,
}

/// What has come of running the command again.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum SecondRun {
    /// It was not needed, or has failed as it does without any fault.
    #[default]
    None,
    /// This fault leaves the same files, and its run makes it.
    Shared(PlainFault),
    Works,
    /// It fails, on files that may be sound.
    Refuses,
}

#[derive(Clone, Debug)]
pub(crate) struct Finding {
    pub(crate) kind: FindingKind,
    /// The first is the one that the finding is about. Any others should have taken over its data.
    /// A finding that only has a command's word has none.
    pub(crate) files: Vec<HarmedFile>,
    /// Of the user's check or reader, or of the command's second run if there was one.
    pub(crate) ending: Option<Ending>,
    /// What is wrong with the reader's output.
    pub(crate) lines: Vec<WrongLine>,
}

impl Finding {
    pub(super) fn new(
        kind: FindingKind,
        files: Vec<HarmedFile>,
        ending: Option<&Ending>,
    ) -> Finding {
        Finding { kind, files, ending: ending.cloned(), lines: Vec::new() }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum FindingKind {
    /// A file's data is gone, and a second run does not bring it back.
    DataLost,
    /// The command has met an error, and exited with 0 without its work.
    WorkNotDone(Undone),
    /// The fault has left a file's data whole, and the second run has destroyed them.
    LostInSecondRun,
    /// The fault has come between two steps, and a second run does not make up for the later one.
    LostMetadata(Metadata),
    /// The second run fails, as the command never does without a fault.
    NoLongerWorks,
    ReaderFails,
    /// The reader lacks old or acknowledged data.
    ReaderLacksData,
    CheckFailed,
    CheckHangs,
}

/// What a path can lose besides its contents.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Metadata {
    Mode { found: u32, expected: u32 },
    Target { found: PathBuf, expected: PathBuf },
    Link,
    Folder,
}

impl Metadata {
    pub(crate) fn name_of_failure(&self) -> &'static str {
        match self {
            Metadata::Mode { .. } => "wrong-mode",
            Metadata::Target { .. } => "wrong-link",
            Metadata::Link => "lost-link",
            Metadata::Folder => "lost-folder",
        }
    }

    /// The words that follow the path.
    pub(crate) fn condition(&self) -> String {
        match self {
            Metadata::Mode { found, expected } => {
                format!("with the mode {found:o} instead of {expected:o}")
            }
            Metadata::Target { found, expected } => {
                format!("pointing to {} instead of {}", found.display(), expected.display())
            }
            Metadata::Link | Metadata::Folder => "missing".to_owned(),
        }
    }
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
