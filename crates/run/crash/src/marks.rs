//! What a run tells its sweep. Marks are all that a campaign keeps of most runs.

use quorate_engine::campaign::{MarkKind, Report};

#[derive(Clone, Copy, Debug)]
pub(super) enum SweepMark {
    /// The run of this seed has had a known failure.
    Known,
    /// The run of this seed has not reached its point.
    Missed,
    /// This file was damaged until the command ran again.
    Repaired,
    /// Only a check of the user's could tell whether this file is sound.
    Undecided,
    /// The signature of a failure, and in the next line the file that it has harmed.
    Harmed,
    /// The seed of a failing run, and in the next line the headline of its own report.
    Headline,
    /// The seed of a run that the simulator could not finish, and in the next line why.
    Refused,
}

impl SweepMark {
    pub(super) fn key_of(self, name: &str) -> String {
        MarkKind::Named.key_of(&format!("{}{name}", self.prefix()))
    }

    pub(super) fn names_in(self, report: &Report) -> impl Iterator<Item = &str> {
        let marks = report.scenarios.iter().flat_map(|it| it.runs.marks());
        marks.filter_map(move |(mark, _)| mark.name.strip_prefix(self.prefix()))
    }

    /// For the marks that have two lines.
    pub(super) fn entries_in(self, report: &Report) -> impl Iterator<Item = (&str, &str)> {
        self.names_in(report).filter_map(|name| name.split_once('\n'))
    }

    fn prefix(self) -> &'static str {
        match self {
            SweepMark::Harmed => "crash-harmed:",
            SweepMark::Headline => "crash-headline:",
            SweepMark::Refused => "crash-refused:",
            SweepMark::Known => "crash-known:",
            SweepMark::Missed => "crash-missed:",
            SweepMark::Repaired => "crash-repaired:",
            SweepMark::Undecided => "crash-undecided:",
        }
    }
}
