//! The command of `--check`, and what it is told.

use std::collections::BTreeSet;
use std::sync::Arc;

use quorate_base::user_text::single_quoted;
use quorate_linux::fault_points::PointFault;
use quorate_linux::kernel::ExitStatus;

use super::blind_spots;
use super::comparison::Comparison;
use super::finding::{CheckStep, Ending, Finding, FindingKind, Pass};
use super::reference::{Observation, Reference, shell_command};

const OUTPUT_VARIABLE: &str = "QUORATE_OUTPUT";
/// Linux takes 128 KiB in one argument, and the output is quoted on its way there.
const MAX_OUTPUT_BYTES: usize = 16 << 10;
/// A shell adds this to the number of the signal that has ended a command.
const SIGNAL_STATUS_BASE: i32 = 128;

#[derive(Clone)]
pub(crate) struct UserCheck {
    line: String,
    reference: Arc<Reference>,
    fault: PointFault,
    /// What the fault has left, while the check runs.
    found: Option<Observation>,
}

impl UserCheck {
    pub(super) fn new(line: &str, reference: Arc<Reference>, fault: PointFault) -> UserCheck {
        UserCheck { line: line.to_owned(), reference, fault, found: None }
    }

    pub(super) fn advance(&mut self, observed: Observation) -> CheckStep {
        let Some(found) = &self.found else {
            let command = command_after(&self.line, Some(self.fault), &observed.ending);
            self.found = Some(observed);
            return CheckStep::Run(command);
        };
        let files = Comparison { reference: &self.reference, found };
        let kind = match observed.ending.status {
            Some(status) if status.is_success() => {
                let has_remarks =
                    self.reference.is_check_silent && !observed.ending.output.is_empty();
                return CheckStep::Passed(Pass {
                    has_remarks,
                    ..blind_spots::find(files, &observed)
                });
            }
            Some(_) => FindingKind::CheckFailed,
            None => FindingKind::CheckHangs,
        };
        CheckStep::Failed(Finding::new(kind, Vec::new(), Some(&observed.ending)))
    }
}

/// `fault` is `None` after the undisturbed run.
pub(crate) fn command_after(line: &str, fault: Option<PointFault>, ending: &Ending) -> Vec<String> {
    command(line, fault, ending.status.and_then(shell_status), ending)
}

pub(super) fn command(
    line: &str,
    fault: Option<PointFault>,
    status: Option<i32>,
    ending: &Ending,
) -> Vec<String> {
    let fault = fault.map_or("none", PointFault::name);
    let status = status.map_or("none".to_owned(), |it| it.to_string());
    let output = single_quoted(&last_output(ending));
    shell_command(&format!(
        "export QUORATE_FAULT={fault} QUORATE_STATUS={status} {OUTPUT_VARIABLE}={output}; {line}"
    ))
}

/// Whether the check, or a script that it names, mentions the variable with the command's output.
pub(crate) fn reads_output(line: &str, reference: &Reference) -> bool {
    let mut scripts =
        line.split_whitespace().map(|word| reference.before(&reference.folder.join(word)));
    line.contains(OUTPUT_VARIABLE)
        || scripts.any(|it| memchr::memmem::find(&it.head(), OUTPUT_VARIABLE.as_bytes()).is_some())
}

fn shell_status(status: ExitStatus) -> Option<i32> {
    status.code().or(status.signal().map(|signal| SIGNAL_STATUS_BASE + signal))
}

/// The last whole lines that fit. A part of a line could pass for something that was never printed.
///
/// A long log on standard error does not push out the last acknowledgements on standard output.
fn last_output(ending: &Ending) -> String {
    let lines = &ending.output;
    let is_data = |at: &usize| !ending.lines_on_stderr.contains(at);
    let mut kept = BTreeSet::from_iter(last_fitting(lines, 0..lines.len(), MAX_OUTPUT_BYTES));
    kept.extend(last_fitting(lines, (0..lines.len()).filter(is_data), MAX_OUTPUT_BYTES / 2));
    Vec::from_iter(kept.into_iter().map(|at| &*lines[at])).join("\n").replace('\0', "")
}

fn last_fitting(
    lines: &[String],
    positions: impl DoubleEndedIterator<Item = usize>,
    room: usize,
) -> impl Iterator<Item = usize> {
    let mut bytes = 0;
    positions.rev().take_while(move |at| {
        bytes += lines[*at].len() + 1;
        bytes <= room
    })
}
