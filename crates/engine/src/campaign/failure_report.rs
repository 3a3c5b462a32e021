//! The report of a failure: as text for people, and as a line of JSON.

use std::fmt;
use std::path::Path;
use std::sync::Arc;

use quorate_history::units::TimeUnit;
use quorate_judge::text::{count, plural};
use serde_json::{Value, json};

use super::{Artifacts, Failure, Program, Schedule};
use crate::{WorldTime, files};

/// A report lists only this many events of the passing run.
const MAX_PASSING_EVENTS_LISTED: usize = 6;
/// A report has at most this many lines about the schedule, so that what happened begins on the
/// first screen even if shrinking could remove little.
const MAX_SCHEDULE_LINES: usize = 16;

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
    /// A failure like the one at this index of [`Report::failures`](super::Report::failures).
    Again(usize),
}

/// The report of a shrunk failure.
///
/// Its text names, in this order: what happened, what was expected, and where; the shrunk
/// schedule; the steps; the paths; the command that replays it; the commit.
#[derive(Debug)]
pub struct FailureReport<S> {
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
    /// The number of a schedule's entries.
    pub fn of(schedule: impl Into<Size>) -> Size {
        schedule.into()
    }
}

impl<S: Schedule> From<&S> for Size {
    fn from(schedule: &S) -> Size {
        schedule.size()
    }
}

impl<S: Schedule> From<&Arc<S>> for Size {
    fn from(schedule: &Arc<S>) -> Size {
        schedule.size()
    }
}

impl<S: Schedule> FailureReport<S> {
    /// The command that runs the shrunk schedule again.
    pub fn replay_command(&self) -> String {
        self.schedule.replay_command(&self.artifacts.repro)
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
        let (before, now) = (self.before, self.schedule.size());
        let list = |size: Size, word: fn(u64, &str) -> String| {
            let [faults, changes, operations] =
                [(size.faults, "fault"), (size.changes, "change"), (size.operations, "operation")]
                    .map(|(number, noun)| word(number as u64, noun));
            // A subject whose clients draw their operations during the run has none in its schedule.
            match (before.changes, before.operations) {
                (0, 0) => faults,
                (_, 0) => format!("{faults} and {changes}"),
                _ => format!("{faults}, {changes} and {operations}"),
            }
        };
        let (had, has) = (list(before, plural), list(now, |number, _| count(number)));
        match self.reruns {
            // The one run only repeated the failure.
            0 | 1 => writeln!(f, "Not shrunk: {had}:")?,
            runs => writeln!(f, "Shrunk in {runs} runs from {had} to {has}:")?,
        }
        abridged(self.schedule.describe()).iter().try_for_each(|line| writeln!(f, "  {line}"))
    }

    /// The steps that led to the failure, and the entry that makes the difference.
    fn write_happenings(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if !self.happened.is_empty() {
            writeln!(f, "\nWhat happened:")?;
        }
        self.happened.iter().try_for_each(|happening| writeln!(f, "  {happening}"))?;
        let Some((without, instead)) = &self.without else { return Ok(()) };
        let instead =
            instead.iter().filter(|it| it.at <= self.failure.at).take(MAX_PASSING_EVENTS_LISTED);
        let instead: String = instead.map(|happening| format!("  {happening}\n")).collect();
        let now = self.schedule.size();
        if !instead.is_empty() || now.faults + now.changes + now.operations > 1 {
            writeln!(f, "\nThe run passes without this:\n  {without}")?;
        }
        if !instead.is_empty() {
            write!(f, "It differs by what happens instead, up to that moment:\n{instead}")?;
        }
        Ok(())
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

impl<S: Schedule> fmt::Display for Found<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&heading(&self.failure, &*self.schedule))
    }
}

impl<S: Schedule> fmt::Display for FailureReport<S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}\n", heading(&self.failure, &*self.schedule))?;
        match &self.not_shrunk {
            Some(reason) => writeln!(f, "Not shrunk: {reason}.")?,
            None => self.write_schedule(f).and_then(|()| self.write_happenings(f))?,
        }
        let Artifacts { directory, history, repro, repro_full, trace, page } = &self.artifacts;
        let own = S::NAMED_FILES.iter().map(|(label, name)| (*label, directory.join(name)));
        // Only a traced run has them.
        let own = own.filter(|(_, file)| file.exists());
        let usual = [("page", page), ("history", history), ("trace", trace), ("repro", repro)];
        let usual = usual.into_iter().chain([("unshrunk", repro_full)]);
        let usual = usual.filter(|(_, file)| *file != history || has_operations(history));
        for (label, file) in usual.map(|(label, file)| (label, file.clone())).chain(own) {
            write!(f, "\n{label:<8} {}", file.display())?;
        }
        write!(f, "\n\nreplay   {}\ncommit   {}", self.replay_command(), self.program)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
