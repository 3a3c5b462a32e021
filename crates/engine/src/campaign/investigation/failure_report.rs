//! The report of a failure: as text for people, and as a line of JSON.

use std::fmt;
use std::path::Path;
use std::sync::Arc;

use quorate_base::counts::{count, plural};
use quorate_base::units::TimeUnit;
use quorate_base::user_text::shell_path;
use quorate_base::{files, program_name};
use quorate_page::list;
use serde_json::{Value, json};

use super::twin;
use crate::WorldTime;
use crate::campaign::subject::Schedule;
use crate::campaign::{Artifacts, Failure, Program};

/// A report should fit on one screen, with so many lines.
#[doc(hidden)]
pub const MAX_REPORT_LINES: usize = 40;
/// A report has at most this many lines about the schedule, so that what happened begins on the
/// first screen even if shrinking could remove little.
const MAX_SCHEDULE_LINES: usize = 6;

/// A failing run that has not been shrunk yet.
#[derive(Clone, Debug)]
pub struct Found<S> {
    /// The schedule of the run.
    pub schedule: Arc<S>,
    /// The failure of the run.
    pub failure: Failure,
}

impl<S> Found<S> {
    /// The failure of a run.
    pub fn new(schedule: Arc<S>, failure: Failure) -> Found<S> {
        Found { schedule, failure }
    }
}

/// How the run that was just counted failed.
#[derive(Debug)]
pub enum Failed<S> {
    /// A failure that no run had before. It is the last of the report's failures.
    Anew(Found<S>),
    /// A failure like the one at this index of [`Report::failures`](crate::campaign::Report::failures).
    Again(usize),
}

/// The report of a shrunk failure.
///
/// Its text names, in this order: what happened, what was expected, and where; the shrunk
/// schedule; the steps; the paths; the command that replays it; the commit.
#[derive(Debug)]
pub struct Investigation<S> {
    /// How the shrunk schedule fails.
    pub failure: Failure,
    /// How the schedule failed as it was generated.
    pub original: Failure,
    /// The shrunk schedule.
    pub schedule: Arc<S>,
    /// Entries of the schedule as it was generated.
    pub before: Size,
    /// How many runs shrinking took.
    pub reruns: u32,
    /// Why the schedule could not be shrunk, if it could not.
    pub not_shrunk: Option<String>,
    /// The steps of the shrunk run that caused the failure, in the order of time. For an invalid
    /// history the last one is the explanation that `quorate check` gives.
    pub happened: Vec<Happening>,
    /// The entry without which the run passes, and that run's main events after the two diverge.
    pub without: Option<(String, Vec<Happening>)>,
    /// The files of the failure.
    pub artifacts: Artifacts,
    /// The program that found the failure.
    pub program: Program,
}

/// The number of a schedule's entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Size {
    /// Faults.
    pub faults: usize,
    /// Changes by the operator.
    pub changes: usize,
    /// Operations of all clients.
    pub operations: usize,
}

/// An event of a run, in words.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Happening {
    /// The time of the event; if it went on for a while, the time of its end.
    pub at: WorldTime,
    /// The event, in words.
    pub text: String,
}

impl fmt::Display for Happening {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:>12}  {}", TimeUnit::SECONDS.format(self.at.as_nanos(), 6), self.text)
    }
}

impl Size {
    fn counts(self) -> [(u64, &'static str); 3] {
        [
            (self.faults, "fault"),
            (self.changes, "operator action"),
            (self.operations, "client operation"),
        ]
        .map(|(number, noun)| (number as u64, noun))
    }

    /// Such as `11 faults and 1 operator action`.
    fn in_words(self) -> String {
        let kinds = self.counts().into_iter().filter(|(number, _)| *number > 0);
        list_of_entries(kinds.map(|(number, noun)| plural(number, noun)).collect())
    }

    /// Such as `it still fails with 1 of the 11 faults`.
    fn left_of(self, before: Size) -> String {
        let kinds = self.counts().into_iter().zip(before.counts());
        let left =
            kinds.filter(|((now, _), _)| *now > 0).map(|((now, noun), (before, _))| {
                match now < before {
                    true => format!("{} of the {}", count(now), plural(before, noun)),
                    false => plural(now, noun),
                }
            });
        format!("it still fails with {}", list_of_entries(left.collect()))
    }
}

fn list_of_entries(kinds: Vec<String>) -> String {
    if kinds.is_empty() { "no faults".to_owned() } else { list(&kinds, " and ") }
}

impl<S: Schedule> Investigation<S> {
    /// The command that runs the shrunk schedule again.
    pub fn replay_command(&self) -> String {
        program_name::adapt(self.schedule.replay_command(&self.artifacts.repro))
    }

    /// The line of the JSON format.
    pub fn to_json(&self) -> Value {
        let (scenario, seed) = self.schedule.origin();
        json!({
            "scenario": scenario,
            "seed": seed,
            "name": self.schedule.run_name().file_name(scenario),
            "violation": self.failure.violation,
            "guarantee": self.failure.statement,
            "message": self.failure.message,
            "out": self.artifacts.directory.display().to_string(),
            "repro": self.artifacts.repro.display().to_string(),
            "page": self.artifacts.page.display().to_string(),
        })
    }

    fn write_schedule(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // A single run has only repeated the failure.
        match self.reruns {
            0 | 1 => writeln!(f, "Not shrunk: the run has {}.", self.before.in_words())?,
            runs => writeln!(
                f,
                "Shrunk in {runs} runs: {}.",
                self.schedule.size().left_of(self.before)
            )?,
        }
        abridged(self.schedule.describe()).iter().try_for_each(|line| writeln!(f, "  {line}"))
    }

    /// The steps that led to the failure, and those of the run that passes.
    #[doc(hidden)]
    pub fn steps_to_text(&self) -> String {
        let lines =
            |steps: &[Happening]| String::from_iter(steps.iter().map(|it| format!("\n  {it}")));
        let mut paragraphs = Vec::new();
        if !self.happened.is_empty() {
            paragraphs.push(format!("What happened:{}", lines(&self.happened)));
        }
        if let Some((without, instead)) = &self.without {
            let then = if instead.is_empty() { "." } else { ", and continues like this:" };
            let passes = format!("The run passes without “{without}” (saved in {}/)", twin::FOLDER);
            paragraphs.push(format!("{passes}{then}{}", lines(instead)));
        }
        paragraphs.join("\n\n")
    }

    fn write_paths(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Artifacts { directory, history, repro, page, .. } = &self.artifacts;
        let own = S::NAMED_FILES.iter().map(|(label, name)| (*label, directory.join(name)));
        // Only a traced run has them.
        let own = own.filter(|(_, file)| file.exists());
        let usual = [("page", page), ("history", history), ("repro", repro)].into_iter();
        let usual = usual.filter(|(_, file)| *file != history || has_operations(history));
        let usual = usual.filter(|(_, file)| *file == repro || !self.failure.is_hang());
        for (label, file) in usual.map(|(label, file)| (label, file.clone())).chain(own) {
            write!(f, "\n{label:<8} {}", file.display())?;
        }
        write!(f, "\nreplay   {}", self.replay_command())?;
        if let Some(command) = S::STEER_COMMAND.filter(|_| !self.failure.is_hang()) {
            write!(
                f,
                "\nsteer    {} {command} {}",
                program_name::quorate(),
                shell_path(directory)
            )?;
        }
        write!(f, "\ncommit   {}", self.program)
    }
}

/// `quorate check` refuses a history without operations, so a report does not point to one.
fn has_operations(history: &Path) -> bool {
    let is_invocation = |line: &str| {
        serde_json::from_str::<Value>(line).is_ok_and(|event| event["type"] == "invoke")
    };
    files::read(history).is_ok_and(|text| text.lines().any(is_invocation))
}

/// The description of a schedule with each line once, and without the end of a long one.
fn abridged(entries: Vec<String>) -> Vec<String> {
    let mut counted: Vec<(String, usize)> = Vec::new();
    for entry in entries {
        match counted.iter_mut().find(|(known, _)| *known == entry) {
            Some((_, times)) => *times += 1,
            None => counted.push((entry, 1)),
        }
    }
    let with_count = |(entry, times)| match times {
        1 => entry,
        _ => format!("{entry} [{times} times]"),
    };
    let mut lines = Vec::from_iter(counted.into_iter().map(with_count));
    if lines.len() > MAX_SCHEDULE_LINES {
        lines.truncate(MAX_SCHEDULE_LINES - 1);
        lines.push("and more, which the repro file lists".to_owned());
    }
    lines
}

fn heading(failure: &Failure, schedule: &impl Schedule) -> String {
    failure.heading_of_run(schedule.origin().0, schedule.run_name())
}

impl<S: Schedule> Found<S> {
    /// What happened, what was expected, and where.
    pub fn heading(&self) -> String {
        heading(&self.failure, &*self.schedule)
    }
}

impl<S: Schedule> fmt::Display for Investigation<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}\n", heading(&self.failure, &*self.schedule))?;
        if let Some(reason) = &self.not_shrunk {
            writeln!(f, "Not shrunk: {reason}.")?;
            return self.write_paths(f);
        }
        self.write_schedule(f)?;
        let steps = self.steps_to_text();
        if !steps.is_empty() {
            writeln!(f, "\n{steps}")?;
        }
        self.write_paths(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_names_only_the_kinds_of_entries_that_are_left() {
        let size = |faults, changes, operations| Size { faults, changes, operations };
        let left = |now: Size| now.left_of(size(11, 1, 0));
        assert_eq!(left(size(1, 0, 0)), "it still fails with 1 of the 11 faults");
        assert_eq!(left(size(11, 1, 0)), "it still fails with 11 faults and 1 operator action");
        assert_eq!(left(size(0, 0, 0)), "it still fails with no faults");
    }

    #[test]
    fn a_report_counts_equal_entries_and_cuts_a_long_schedule_short() {
        let entries = ["rot", "crash", "rot", "rot"].map(str::to_owned);
        assert_eq!(abridged(entries.into()), ["rot [3 times]", "crash"]);

        let crashes = |count| Vec::from_iter((0..count).map(|node| format!("crash n{node}")));
        assert_eq!(abridged(crashes(MAX_SCHEDULE_LINES)), crashes(MAX_SCHEDULE_LINES));
        let mut cut = abridged(crashes(62));
        assert_eq!(cut.pop().unwrap(), "and more, which the repro file lists");
        assert_eq!(cut, crashes(MAX_SCHEDULE_LINES - 1));
    }
}
