//! Decides whether a fault has done harm.
//!
//! The default check knows no program and no format. It compares the files with those of undisturbed
//! runs, and reports only what it has evidence for. A false alarm is worse than a miss, so all else
//! passes as undecided.
//!
//! | module | question |
//! | --- | --- |
//! | `user_check` | What does `--check` say? |
//! | `default_check` | Which files are suspect, and does the command have to run again? |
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
mod comparison;
mod contents;
mod conventions;
mod damaged_file;
mod default_check;
mod error_handling;
mod finding;
mod reference;
mod removed_file;
mod undone_metadata;
mod undone_work;
mod user_check;
mod write_history;

use std::sync::Arc;

use quorate_linux::fault_points::{FileOperation, PointFault};

use self::default_check::DefaultCheck;
use self::error_handling::ErrorHandling;
pub(crate) use self::finding::{Ending, Finding, FindingKind, HarmedFile, Pass, Step, Undone};
pub(crate) use self::reference::{Experiment, Observation, Reference, UndisturbedRun};
use self::user_check::UserCheck;

/// The check of one run.
#[derive(Clone)]
pub(crate) enum Check {
    Default(Box<DefaultCheck>),
    User(UserCheck),
}

impl Check {
    /// `log` has the operations of the disturbed command.
    pub(crate) fn by_default<'a>(
        reference: Arc<Reference>,
        fault: PointFault,
        log: impl Iterator<Item = &'a FileOperation>,
    ) -> Check {
        let is_error = matches!(fault, PointFault::DiskFull | PointFault::IoError);
        let error = is_error.then(|| ErrorHandling::new(&reference, &Vec::from_iter(log)));
        Check::Default(Box::new(DefaultCheck::new(reference, error)))
    }

    /// `fault` is `None` after the undisturbed run.
    pub(crate) fn of_user(line: &str, fault: Option<PointFault>) -> Check {
        Check::User(UserCheck::new(line, fault))
    }

    /// Takes what the disturbed command has left, and then what each [`Step::Run`] has. After a
    /// [`FindingKind::DataLost`] it can take the same again, to judge the other files.
    pub(crate) fn advance(&mut self, observed: Observation) -> Step {
        match self {
            Check::Default(check) => check.advance(observed),
            Check::User(check) => check.advance(observed.ending),
        }
    }
}
