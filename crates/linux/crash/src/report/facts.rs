//! What a report says, as data. Its fields are those of the JSON format.

use quorate_linux::fault_points::{OperationKind, PointFault};
use serde::{Deserialize, Serialize};

use super::contents::Contents;
use super::mistake::Mistake;
use super::power_loss::PowerLossFacts;
use crate::grid::Variant;
use crate::wrong_line::WrongLine;

/// The report of one failure. Paths within the command's folder are relative to it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct FailureReport {
    /// It is the same for all points, faults and files that show one mistake.
    pub(super) known_failure: String,
    pub(super) headline: String,
    pub(super) fault: PointFault,
    /// As in the grid of its sweep.
    pub(super) variant: Option<Variant>,
    /// Whether `/tmp` is on another disk in this run.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_temporary_disk: bool,
    pub(super) mistake: Option<Mistake>,
    /// The one that has made the mistake.
    pub(super) program: Option<String>,
    pub(super) safe_sequence: Vec<String>,
    pub(super) window: Vec<WindowEntry>,
    /// `None` if the command did not exit by itself.
    pub(super) exit_code: Option<i32>,
    /// The innermost frames of its threads, if it hangs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) stacks: Vec<Vec<String>>,
    /// The harmed file, and then one that should have taken over its data.
    pub(super) files: Vec<FileStates>,
    /// The files that may have failed a check, if nothing singles one out.
    pub(super) suspects: Vec<String>,
    pub(super) check: Option<LaterCommand>,
    /// The check has failed although no file has changed, and the command has not succeeded.
    #[serde(default)]
    pub(super) rejects_old_state: bool,
    pub(super) second_run: Option<LaterCommand>,
    pub(super) reader: Option<LaterCommand>,
    /// The first few of those that are wrong in the reader's output.
    #[serde(default)]
    pub(super) wrong_lines: Vec<WrongLine>,
    /// It takes further runs, so only a report that is shown has it.
    pub(super) power_loss: Option<PowerLossFacts>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct WindowEntry {
    /// It counts all file operations of the command, from 1.
    pub(super) number: usize,
    /// What the command has last said that it does, unless the entry before has the same.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) step: Option<String>,
    pub(super) program: String,
    pub(super) operation: OperationKind,
    pub(super) path: String,
    pub(super) from: Option<String>,
    /// The length of a write, or the one to which a file is truncated.
    pub(super) bytes: Option<u64>,
    /// How many writes in a row it stands for.
    pub(super) calls: usize,
    pub(super) result: Effect,
    pub(super) error: Option<String>,
    /// The fault has struck just before it.
    pub(super) at_fault: bool,
    pub(super) in_recovery: bool,
    pub(super) is_mistake: bool,
    pub(super) source: Option<Source>,
    pub(super) time_ns: u64,
    pub(super) thread: u32,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Effect {
    Done,
    Lost,
    Short,
    Failed,
    NotDone,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Source {
    pub(super) file: String,
    pub(super) line: u32,
    pub(super) function: Option<String>,
}

/// `None` stands for a file that does not exist.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct FileStates {
    pub(super) path: String,
    pub(super) before: Option<Contents>,
    pub(super) expected: Option<Contents>,
    pub(super) found: Option<Contents>,
}

/// A command that has run after the fault.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct LaterCommand {
    pub(super) exit_code: Option<i32>,
    pub(super) hangs: bool,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) stacks: Vec<Vec<String>>,
    /// Its last lines.
    pub(super) output: Vec<String>,
}
