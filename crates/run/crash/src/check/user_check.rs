//! The command of `--check`, and what it is told.

use quorate_history::user_text::shell_word;
use quorate_linux::SHELL;
use quorate_linux::fault_points::PointFault;
use quorate_linux::kernel::ExitStatus;

use super::finding::{Ending, Finding, FindingKind, Pass, Step};

/// Linux takes 128 KiB in one argument, and the output is quoted on its way there.
const MAX_OUTPUT_BYTES: usize = 16 << 10;
/// A shell adds this to the number of the signal that has ended a command.
const SIGNAL_STATUS_BASE: i32 = 128;

#[derive(Clone)]
pub(crate) struct UserCheck {
    line: String,
    fault: Option<PointFault>,
    has_started: bool,
}

impl UserCheck {
    pub(super) fn new(line: &str, fault: Option<PointFault>) -> UserCheck {
        UserCheck { line: line.to_owned(), fault, has_started: false }
    }

    pub(super) fn advance(&mut self, ending: Ending) -> Step {
        if !self.has_started {
            self.has_started = true;
            return Step::Run(self.command_after(&ending));
        }
        let kind = match ending.status {
            Some(status) if status.is_success() => return Step::Passed(Pass::default()),
            Some(_) => FindingKind::CheckFailed,
            None => FindingKind::CheckHangs,
        };
        Step::Failed(Finding { kind, files: Vec::new(), ending: Some(ending) })
    }

    fn command_after(&self, ending: &Ending) -> Vec<String> {
        let status = ending.status.and_then(shell_status);
        vec![
            SHELL.to_owned(),
            "-c".to_owned(),
            format!(r#"export "$@"; exec {SHELL} -c {}"#, shell_word(&self.line)),
            "check".to_owned(),
            format!("QUORATE_FAULT={}", self.fault.map_or("none", PointFault::name)),
            format!("QUORATE_STATUS={}", status.map_or("none".to_owned(), |it| it.to_string())),
            format!("QUORATE_OUTPUT={}", last_output(&ending.output)),
        ]
    }
}

fn shell_status(status: ExitStatus) -> Option<i32> {
    status.code().or(status.signal().map(|signal| SIGNAL_STATUS_BASE + signal))
}

/// The last whole lines that fit. A part of a line could pass for something that was never printed.
fn last_output(lines: &[String]) -> String {
    let mut bytes = 0;
    let last_omitted = lines.iter().rposition(|line| {
        bytes += line.len() + 1;
        bytes > MAX_OUTPUT_BYTES
    });
    lines[last_omitted.map_or(0, |at| at + 1)..].join("\n").replace('\0', "")
}
