//! Lays a report out for one screen.

use std::fmt;

use quorate_base::counts::plural;
use quorate_base::user_text::{aligned, printable};
use quorate_engine::trace::excerpt;
use quorate_linux::fault_points::{OperationKind, PointFault};

use super::facts::{Effect, FailureReport, FileStates, LaterCommand, WindowEntry};
use super::power_loss::PowerLossFacts;
use crate::grid::Variant;
use crate::wrong_line::WrongLine;

/// A rename has two paths in its line.
const MAX_PATH_CHARS: usize = 44;
const MAX_FRAME_CHARS: usize = 160;
const TEMPORARY_DISK_HINT: &str = "\
In this run /tmp is on another disk, as on many machines, so a move from there is a copy.
Create the temporary file in the folder of the one that it replaces.";
const OLD_STATE_HINT: &str = "\
No file has changed, so the check rejects the files as they were before the command.
A fault can come before the first write: have the check accept the old state too,
or ask for the new one only if $QUORATE_STATUS is 0.";

impl fmt::Display for FailureReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut paragraphs = vec![vec![self.headline.clone()], self.window_lines()];
        paragraphs.extend(self.has_temporary_disk.then(|| vec![TEMPORARY_DISK_HINT.to_owned()]));
        paragraphs.extend(self.power_loss.iter().map(PowerLossFacts::lines));
        if !self.stacks.is_empty() {
            let title = "The command hangs.".to_owned();
            paragraphs.push([title].into_iter().chain(stack_lines(&self.stacks)).collect());
        }
        // Contents do not show what is wrong with a mode, a folder or a link.
        let differing =
            self.files.iter().filter(|it| it.found != it.expected || it.found != it.before);
        paragraphs.extend(differing.map(file_lines));
        paragraphs.extend(self.check.iter().map(|it| command_lines("The check", it)));
        paragraphs.extend(self.reader.iter().map(|it| command_lines("The reader", it)));
        if !self.wrong_lines.is_empty() {
            paragraphs.push(self.wrong_lines.iter().flat_map(wrong_line).collect());
        }
        let second_run = "A second run does not repair it, and";
        paragraphs.extend(self.second_run.iter().map(|it| command_lines(second_run, it)));
        paragraphs.push(self.mistake_lines());
        let paragraphs = Vec::from_iter(paragraphs.iter().map(|lines| lines.join("\n")));
        f.write_str(&printable(&paragraphs.join("\n\n")))
    }
}

impl FailureReport {
    fn window_lines(&self) -> Vec<String> {
        let rows = aligned(&Vec::from_iter(self.window.iter().map(cells)));
        let mut lines = Vec::new();
        let mut of_recovery = Vec::new();
        for (entry, row) in self.window.iter().zip(rows) {
            let part = if entry.in_recovery { &mut of_recovery } else { &mut lines };
            part.extend(entry.step.iter().map(|step| format!("        {step}")));
            let fault = entry.at_fault.then(|| self.fault_line(entry.in_recovery));
            match self.variant == Some(Variant::Halfway) && !entry.in_recovery {
                true => part.extend([row].into_iter().chain(fault)),
                false => part.extend(fault.into_iter().chain([row])),
            }
        }
        lines.extend(self.exit_code.map(|code| format!("        the command exits with {code}")));
        if !self.window.iter().any(|entry| entry.at_fault && !entry.in_recovery) {
            lines.push(self.fault_line(false));
        }
        if self.variant == Some(Variant::ThenPowerLoss) {
            lines.push("        ---- the power fails ----".to_owned());
        }
        if !of_recovery.is_empty() {
            lines.push("        the recovery begins".to_owned());
            lines.append(&mut of_recovery);
        }
        lines
    }

    fn fault_line(&self, in_recovery: bool) -> String {
        let event = match self.fault {
            PointFault::Kill if !in_recovery => "the command is killed",
            PointFault::Kill if self.check.is_some() => "the check is killed",
            PointFault::Kill if self.reader.is_some() || !self.wrong_lines.is_empty() => {
                "the reader is killed"
            }
            PointFault::Kill => "the second run is killed",
            PointFault::Interrupt => "Ctrl-C",
            PointFault::PowerLoss => "the power fails",
            PointFault::DiskFull => "the disk fills up",
            PointFault::IoError => "the disk fails one call",
            PointFault::AtRequest(fault) => fault.name(),
        };
        format!("        ---- {event} ----")
    }

    fn mistake_lines(&self) -> Vec<String> {
        let Some(mistake) = self.mistake else {
            if self.rejects_old_state {
                return vec![OLD_STATE_HINT.to_owned()];
            }
            if self.suspects.is_empty() {
                return vec!["The operations show none of the usual mistakes.".to_owned()];
            }
            let title = "Several files are lost or half done, and any may be to blame:";
            let paths = self.suspects.iter().map(|path| format!("  {}", short_path(path)));
            return [title.to_owned()].into_iter().chain(paths).collect();
        };
        let who = self.program.as_deref().unwrap_or("the command");
        let mut lines = vec![
            format!("The mistake (>): {who} {}.", mistake.predicate()),
            "The safe sequence:".to_owned(),
        ];
        let steps = self.safe_sequence.iter().zip(1..);
        lines.extend(steps.map(|(step, number)| format!("  {number}. {step}")));
        lines
    }
}

fn cells(entry: &WindowEntry) -> [String; 5] {
    let mark = if entry.is_mistake { '>' } else { ' ' };
    let effect = match entry.result {
        Effect::Done => String::new(),
        Effect::Lost => "LOST".to_owned(),
        Effect::Short => "cut short".to_owned(),
        Effect::Failed => format!("fails with {}", entry.error.as_deref().unwrap_or_default()),
        Effect::NotDone => "not done".to_owned(),
    };
    let source = entry.source.as_ref().map(|it| format!("{}:{}", short_path(&it.file), it.line));
    let number = format!("{mark} {:>4}", entry.number);
    [number, entry.program.clone(), action(entry), effect, source.unwrap_or_default()]
}

fn action(entry: &WindowEntry) -> String {
    let path = short_path(&without_repeated_folder(entry));
    let from = short_path(entry.from.as_deref().unwrap_or_default());
    let bytes = plural(entry.bytes.unwrap_or(0), "byte");
    match entry.operation {
        OperationKind::Create => format!("create {path}"),
        OperationKind::CreateFolder => format!("create the folder {path}"),
        OperationKind::Symlink => format!("create the link {path}"),
        OperationKind::Link => format!("link {from} as {path}"),
        OperationKind::Truncate => format!("truncate {path} to {bytes}"),
        OperationKind::Allocate => format!("allocate {bytes} in {path}"),
        OperationKind::Write if entry.calls == 1 => format!("write {bytes} to {path}"),
        OperationKind::Write => format!("write {bytes} to {path} in {} calls", entry.calls),
        OperationKind::Sync => format!("sync {path}"),
        OperationKind::SyncFolder => format!("sync the folder {path}"),
        OperationKind::SyncAll => "sync all files".to_owned(),
        OperationKind::Rename => format!("rename {from} to {path}"),
        OperationKind::Remove => format!("remove {path}"),
        OperationKind::RemoveFolder => format!("remove the folder {path}"),
        OperationKind::ChangeMode => format!("change the mode of {path}"),
        OperationKind::Read => format!("read {bytes} of {path}"),
    }
}

/// Most renames stay within their folder, which a line then needs only once.
fn without_repeated_folder(entry: &WindowEntry) -> String {
    let old = entry.from.as_ref().and_then(|from| from.rsplit_once('/'));
    match old.zip(entry.path.rsplit_once('/')) {
        Some(((old_folder, _), (folder, name))) if old_folder == folder => format!("…/{name}"),
        _ => entry.path.clone(),
    }
}

fn file_lines(file: &FileStates) -> Vec<String> {
    let versions = [("before", &file.before), ("expected", &file.expected), ("found", &file.found)];
    let rows = versions.map(|(label, version)| match version {
        Some(contents) => [format!("  {label}"), contents.size(), contents.to_string()],
        None => [format!("  {label}"), "no file".to_owned(), String::new()],
    });
    [format!("{}:", in_one_line(&file.path))].into_iter().chain(aligned(&rows)).collect()
}

fn command_lines(subject: &str, command: &LaterCommand) -> Vec<String> {
    let end = match command.exit_code {
        Some(code) => format!("exits with {code}"),
        None if command.hangs => "hangs".to_owned(),
        None => "dies of a signal".to_owned(),
    };
    let stop = if command.output.is_empty() { '.' } else { ':' };
    let output = command.output.iter().map(|line| format!("  | {line}"));
    let details = output.chain(stack_lines(&command.stacks));
    [format!("{subject} {end}{stop}")].into_iter().chain(details).collect()
}

/// The indented lines that follow a sentence about a hang.
pub(crate) fn stack_lines(stacks: &[Vec<String>]) -> impl Iterator<Item = String> {
    stacks.iter().enumerate().flat_map(|(position, stack)| {
        let thread = if position == 0 { "It" } else { "Another thread" };
        let frames = stack.iter().map(|frame| format!("    {}", excerpt(frame, MAX_FRAME_CHARS)));
        [format!("  {thread} waits in:")].into_iter().chain(frames)
    })
}

fn wrong_line(wrong: &WrongLine) -> Vec<String> {
    let verb = if wrong.is_back { "still shows" } else { "lacks" };
    let mut lines = vec![format!("The reader {verb}:  {}", wrong.line)];
    lines.extend(
        wrong.acknowledged_by.iter().map(|it| format!("  although the command had printed:  {it}")),
    );
    lines
}

/// A long path loses its middle.
pub(super) fn short_path(path: &str) -> String {
    let mut characters = Vec::from_iter(in_one_line(path).chars());
    if let excess @ 1.. = characters.len().saturating_sub(MAX_PATH_CHARS) {
        let head = MAX_PATH_CHARS / 3;
        characters.splice(head..=head + excess, ['…']);
    }
    String::from_iter(characters)
}

pub(super) fn in_one_line(name: &str) -> String {
    printable(name).replace('\n', r"\n").replace('\t', r"\t")
}
