//! Decides whether a fault has done harm.
//!
//! The default check knows no program and no format. It compares the files with those of undisturbed
//! runs, and where that decides nothing, it runs the command again. It reports only what it has
//! evidence for. All else passes as undecided, and is named in the summary.
//!
//! | module | question |
//! | --- | --- |
//! | `user_check` | What does `--check` say? |
//! | `reader_check`, `reading` | Does `--read` still show the data? |
//! | `control`, `blind_spots` | Could these two have failed, and what have they not looked at? |
//! | `default_check` | Which files are suspect, and does the command have to run again? |
//! | `second_run` | Does it still work then, and does that run do harm? |
//! | `skipped_steps` | Does it make up for all that the fault has prevented? |
//! | `retries` | Is only a lock in its way? |
//! | `undone_work`, `undone_metadata` | Has a command that exited with 0 done its work? |
//! | `error_handling` | What has it done about its error? |
//! | `damaged_file` | Has a file that was written in part lost data? |
//! | `removed_file` | Has a file gone before its data was safe in another? |
//! | `backups`, `comparison` | What has the fault left? |
//! | `reference`, `write_history` | What do undisturbed runs do? |
//! | `conventions`, `contents` | What do a file's name and its bytes tell? |
//! | `arguments` | Has the user named the file? |

mod arguments;
mod backups;
mod blind_spots;
mod comparison;
mod contents;
mod control;
mod conventions;
mod damaged_file;
mod default_check;
mod error_handling;
mod finding;
mod reader_check;
mod reading;
mod reference;
mod removed_file;
mod retries;
mod second_run;
mod skipped_steps;
mod undone_metadata;
mod undone_work;
mod user_check;
mod write_history;

use std::sync::Arc;

use quorate_linux::fault_points::{FileOperation, PointFault};

pub(crate) use self::control::{control_of_check, control_of_reader};
pub(crate) use self::conventions::is_named_like_lock;
use self::default_check::DefaultCheck;
pub(crate) use self::default_check::RepeatFinder;
pub(crate) use self::finding::{
    CheckStep, Ending, Finding, FindingKind, HarmedFile, Pass, SecondRun, Undone,
};
use self::reader_check::ReaderCheck;
pub(crate) use self::reading::Reading;
pub(crate) use self::reference::{
    Experiment, Observation, Reference, UndisturbedRun, shell_command,
};
use self::user_check::UserCheck;
pub(crate) use self::user_check::{command_after, reads_output};

/// The check of one run.
#[derive(Clone)]
pub(crate) enum Check {
    Default(Box<DefaultCheck>),
    Reader(Box<ReaderCheck>),
    User(Box<UserCheck>),
}

impl Check {
    /// `log` has the operations of the disturbed command.
    pub(crate) fn by_default<'a>(
        reference: Arc<Reference>,
        fault: PointFault,
        log: impl Iterator<Item = &'a FileOperation>,
        repeats: Option<RepeatFinder>,
    ) -> Check {
        Check::Default(Box::new(DefaultCheck::new(reference, fault, log, repeats)))
    }

    pub(crate) fn of_reader<'a>(
        reading: Arc<Reading>,
        reference: Arc<Reference>,
        fault: PointFault,
        log: impl Iterator<Item = &'a FileOperation>,
    ) -> Check {
        let fallback = DefaultCheck::new(Arc::clone(&reference), fault, log, None);
        Check::Reader(Box::new(ReaderCheck::new(reading, reference, fault, fallback)))
    }

    pub(crate) fn of_user(line: &str, reference: Arc<Reference>, fault: PointFault) -> Check {
        Check::User(Box::new(UserCheck::new(line, reference, fault)))
    }

    /// Takes what the disturbed command has left, and then what there is after each further
    /// [`CheckStep`]. After a [`FindingKind::DataLost`] it can take the same again, to judge the
    /// other files.
    pub(crate) fn advance(&mut self, observed: Observation) -> CheckStep {
        match self {
            Check::Default(check) => check.advance(observed),
            Check::Reader(check) => check.advance(observed),
            Check::User(check) => check.advance(observed),
        }
    }
}

/// Whether the command gets an error from this fault, and goes on.
pub(crate) fn is_error(fault: PointFault) -> bool {
    matches!(fault, PointFault::DiskFull | PointFault::IoError)
}
