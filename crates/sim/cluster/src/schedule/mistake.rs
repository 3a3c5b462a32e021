//! The classic bugs that the simulator can plant in its members, to show how a failure looks.
//!
//! A mistake is part of a scenario's name, as in `smoke+stale-read`. So it stays with a run in its
//! repro file, its folder and its campaign, and nobody takes the failure for one of the store.

use std::fmt;

/// Stands between the name of a scenario and that of its mistake.
pub(super) const SEPARATOR: char = '+';

/// A bug that the simulator plants around a member. The member's own code has no switch for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Mistake {
    /// A member that restarts has lost its vote.
    ForgottenVote,
    /// A member's log is written, but not synced.
    SkippedSync,
    /// A member answers reads from its own state.
    StaleRead,
    /// A member takes its clock for exact.
    TrustedClock,
    /// A candidate in a joint configuration needs no votes of the voters that leave.
    JointOnlyNew,
    /// A leader commits an entry of an earlier term once a majority has it.
    OldTermCommit,
    /// A new leader changes the membership before it has committed an entry of its own term.
    EarlyChange,
}

impl Mistake {
    /// All mistakes.
    pub const ALL: &[Mistake] = &[
        Mistake::ForgottenVote,
        Mistake::SkippedSync,
        Mistake::StaleRead,
        Mistake::TrustedClock,
        Mistake::JointOnlyNew,
        Mistake::OldTermCommit,
        Mistake::EarlyChange,
    ];

    /// The mistake with this name.
    pub fn named(name: &str) -> Option<Mistake> {
        Mistake::ALL.iter().copied().find(|mistake| mistake.name() == name)
    }

    /// Its name on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Mistake::ForgottenVote => "forgotten-vote",
            Mistake::SkippedSync => "skipped-sync",
            Mistake::StaleRead => "stale-read",
            Mistake::TrustedClock => "trusted-clock",
            Mistake::JointOnlyNew => "joint-only-new",
            Mistake::OldTermCommit => "old-term-commit",
            Mistake::EarlyChange => "early-change",
        }
    }

    /// What goes wrong, for the help.
    pub fn about(self) -> &'static str {
        match self {
            Mistake::ForgottenVote => "A member that restarts forgets whom it has voted for",
            Mistake::SkippedSync => "A member writes its log, and goes on without a sync",
            Mistake::StaleRead => "A member answers a read without asking a quorum",
            Mistake::TrustedClock => "A member times leases as if no clock could drift",
            Mistake::JointOnlyNew => {
                "In a joint configuration, a candidate needs no votes of the voters that leave"
            }
            Mistake::OldTermCommit => "A leader commits an entry of an earlier term by counting",
            Mistake::EarlyChange => {
                "A leader changes the membership before it has committed an entry of its own term"
            }
        }
    }

    /// The name of a scenario with this mistake in place of any other.
    pub fn plant_in(self, scenario: &str) -> String {
        let (scenario, _) = Mistake::split(scenario);
        format!("{scenario}{SEPARATOR}{self}")
    }

    /// Splits a name into that of the plain scenario, and its mistake if it has one.
    pub fn split(name: &str) -> (&str, Option<Mistake>) {
        match name.rsplit_once(SEPARATOR).map(|(plain, last)| (plain, Mistake::named(last))) {
            Some((plain, Some(mistake))) => (plain, Some(mistake)),
            _ => (name, None),
        }
    }
}

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl super::Schedule {
    /// The mistake that is planted in this run's members.
    pub fn mistake(&self) -> Option<Mistake> {
        Mistake::split(&self.scenario).1
    }
}
