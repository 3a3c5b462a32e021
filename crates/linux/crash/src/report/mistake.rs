//! The usual mistakes, and the safe sequence for each.

use serde::{Deserialize, Serialize};

const ATOMIC_SAVE: [&str; 4] = [
    "write a temporary file in the same folder",
    "fsync it, and stop at any error",
    "rename it to the file's name",
    "fsync the folder",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Mistake {
    TruncateInPlace,
    OverwriteInPlace,
    CreateInPlace,
    RenameBeforeSync,
    RemoveTooEarly,
    RemoveJournalTooEarly,
    NoFileSync,
    NoFolderSync,
    IgnoredError,
    TrustInCache,
}

impl Mistake {
    /// Users have these in their lists of known failures.
    pub(super) fn name(self) -> &'static str {
        match self {
            Mistake::TruncateInPlace => "truncate-in-place",
            Mistake::OverwriteInPlace => "overwrite-in-place",
            Mistake::CreateInPlace => "create-in-place",
            Mistake::RenameBeforeSync => "rename-before-sync",
            Mistake::RemoveTooEarly => "remove-too-early",
            Mistake::RemoveJournalTooEarly => "remove-journal-too-early",
            Mistake::NoFileSync => "no-file-sync",
            Mistake::NoFolderSync => "no-folder-sync",
            Mistake::IgnoredError => "ignored-error",
            Mistake::TrustInCache => "trust-in-cache",
        }
    }

    /// What a program does that makes it.
    pub(super) fn predicate(self) -> &'static str {
        match self {
            Mistake::TruncateInPlace => "truncates the file before its new contents are on disk",
            Mistake::OverwriteInPlace => "overwrites the file in place, which can stop halfway",
            Mistake::CreateInPlace => "gives the file its final name before it is complete",
            Mistake::RenameBeforeSync => "moves the file into place before its data is synced",
            Mistake::RemoveTooEarly => "removes the original before its replacement is on disk",
            Mistake::RemoveJournalTooEarly => "discards a journal before the repair is on disk",
            Mistake::NoFileSync => "never syncs the file after writing it",
            Mistake::NoFolderSync => "never syncs the folder after changing a name in it",
            Mistake::IgnoredError => "goes on after an error as if the call had succeeded",
            Mistake::TrustInCache => {
                "reads back what a failed sync has not written, and builds on it"
            }
        }
    }

    pub(super) fn safe_sequence(self) -> &'static [&'static str] {
        match self {
            Mistake::TruncateInPlace
            | Mistake::OverwriteInPlace
            | Mistake::CreateInPlace
            | Mistake::RenameBeforeSync => &ATOMIC_SAVE,
            Mistake::RemoveTooEarly => &[
                "write the new file, and leave the original where it is",
                "fsync the new file and its folder, and stop at any error",
                "only then remove the original, or rename the new file over it",
            ],
            Mistake::RemoveJournalTooEarly => &[
                "repair the file, and leave the journal or backup as it is",
                "fsync the file and its folder, and stop at any error",
                "only then remove or empty the journal",
            ],
            Mistake::NoFileSync => &[
                "write the data, and flush the program's own buffers",
                "fsync the file, and its folder too if the file is new",
                "only then rely on the data, or report success",
            ],
            Mistake::NoFolderSync => &[
                "create, rename or remove the file",
                "open its folder, and fsync that",
                "only then rely on the change, or report success",
            ],
            Mistake::IgnoredError => &[
                "check the result of each call and child process, including flush and close",
                "after a short write, write the rest",
                "at an error, keep the old file, and exit with a code other than 0",
            ],
            Mistake::TrustInCache => &[
                "after a failed sync, stop using the file",
                "when it is opened again, read it with O_DIRECT, or write its last data again",
                "fsync it, and only then go on",
            ],
        }
    }
}
