//! The exit codes: a contract with scripts.

use std::panic::{self, AssertUnwindSafe};
use std::process::ExitCode;

use quorate_base::Error;
use quorate_engine::campaign::FailureKind;
use quorate_engine::campaign::{Assurance, Ended, Report, Shortcoming, Standing};

use crate::output::Output;

/// The outcome of a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum Exit {
    /// The command did its work and found nothing wrong.
    Success = 0,
    /// A violation was found.
    Violation = 1,
    /// Bad usage, bad input, or an internal error.
    Error = 2,
    /// Undecided: a limit was reached, or the user pressed ^C.
    Undecided = 3,
    /// Nothing wrong was answered, but the cluster did not recover in time.
    Liveness = 4,
}

impl Exit {
    /// Returns the more severe outcome. An error ranks first, since it leaves the result unknown;
    /// then come the violations.
    pub fn and(self, other: Self) -> Self {
        const BY_SEVERITY: [Exit; 4] =
            [Exit::Error, Exit::Violation, Exit::Liveness, Exit::Undecided];
        let either = |exit: &Exit| self == *exit || other == *exit;
        BY_SEVERITY.into_iter().find(either).unwrap_or(Exit::Success)
    }

    /// The outcome of a campaign.
    pub fn of_campaign(report: &Report) -> Self {
        let kinds = report.failures.iter().map(|finding| Exit::from(finding.kind));
        let failed = kinds.fold(Exit::Success, Exit::and);
        // The requested seeds or marks are incomplete, so the campaign has no verdict yet.
        let open = report.ended.is_unfinished() || !shortcomings(report).is_empty();
        failed.and(if open { Exit::Undecided } else { Exit::Success })
    }

    /// The best outcome that a campaign with this assurance can have.
    pub fn of_assurance(assurance: &Assurance) -> Self {
        if assurance.standing() == Standing::Missing { Exit::Undecided } else { Exit::Success }
    }
}

/// Runs a command, prints its error if it has one, and returns the program's exit code.
pub fn conclude(output: &Output, command: &dyn Fn() -> Result<Exit, Error>) -> ExitCode {
    // A panic is an internal error, and gets that exit code (`docs/formats.md`).
    let outcome = panic::catch_unwind(AssertUnwindSafe(command)).unwrap_or_else(|_| {
        let what = "this is a bug in quorate: see the panic message above";
        Err(Error::with_remedy(what, "please report it with the command line"))
    });
    let print = |error| {
        output.error(&error);
        Exit::Error
    };
    let exit = outcome.unwrap_or_else(print);
    exit.and(output.close().map_or_else(print, |()| Exit::Success)).into()
}

/// The ways in which a campaign tested too little. With fewer seeds than shards, a shard may be
/// complete without any run; the other shards have the seeds, so nothing is missing.
pub fn shortcomings(report: &Report) -> Vec<Shortcoming> {
    let is_empty_shard = report.ended == Ended::Complete && report.total().seeds == 0;
    let mut found = if is_empty_shard { Vec::new() } else { report.shortcomings() };
    if report.failures.is_empty() {
        found.extend(report.scenarios.iter().filter_map(crate::upgrade_counts::shortcoming));
    }
    found
}

impl From<FailureKind> for Exit {
    fn from(kind: FailureKind) -> Self {
        match kind {
            FailureKind::Liveness => Self::Liveness,
            FailureKind::Undecided => Self::Undecided,
            FailureKind::Invariant
            | FailureKind::History
            | FailureKind::Panic
            | FailureKind::Storm => Self::Violation,
        }
    }
}

impl From<Exit> for ExitCode {
    fn from(exit: Exit) -> Self {
        Self::from(exit as u8)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_more_severe_outcome_counts_in_either_order() {
        for (one, other, both) in [
            (Exit::Success, Exit::Success, Exit::Success),
            (Exit::Success, Exit::Undecided, Exit::Undecided),
            (Exit::Undecided, Exit::Violation, Exit::Violation),
            (Exit::Liveness, Exit::Violation, Exit::Violation),
            (Exit::Liveness, Exit::Undecided, Exit::Liveness),
            (Exit::Error, Exit::Violation, Exit::Error),
        ] {
            assert_eq!((one.and(other), other.and(one)), (both, both), "{one:?} {other:?}");
        }
    }
}
