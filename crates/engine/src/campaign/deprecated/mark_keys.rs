//! The keys of marks and counters as texts.
#![deprecated(note = "use `Mark`, `MarkKind` and `Counter`")]

use std::collections::BTreeMap;

use crate::campaign::{Counter, Mark, Tally};

/// The beginning of the mark of a known failure, before its name. Each run has that mark, if only
/// with a count of 0.
pub const KNOWN_FAILURE_PREFIX: &str = "known-failure:";
/// The beginning of the mark of an error that an SDK has reported, before its message.
pub const SDK_ERROR_PREFIX: &str = "sdk-error:";

/// The beginning of the marks that name a transient state and a kind of input that met it.
pub const PAIR_PREFIX: &str = "during:";
/// The key of [`Counter::NewStarts`].
pub const NEW_START: &str = Counter::NewStarts.key();
/// The key of [`Counter::Abridged`].
pub const ABRIDGED: &str = Counter::Abridged.key();
/// The key of [`Counter::NewFaultNs`].
pub const NEW_FAULT_NS: &str = Counter::NewFaultNs.key();

/// A list in the summary of a campaign. A run adds an entry by reaching its mark once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MarkList {
    /// The beginning of its marks, before the entry.
    pub prefix: &'static str,
    /// Its field in JSON.
    pub field: &'static str,
    /// The word in the summary's margin.
    pub label: &'static str,
    /// What the entries are.
    pub heading: &'static str,
}

impl MarkList {
    /// Names and addresses that programs have asked for, and that no machine in their reach has.
    pub const UNKNOWN_HOSTS: MarkList = MarkList {
        prefix: "unknown-host:",
        field: "unknown_hosts",
        label: "outside",
        heading: "hosts that could not be reached, and may need a mock",
    };
    /// System calls that have failed for lack of a simulation.
    pub const UNSIMULATED_CALLS: MarkList = MarkList {
        prefix: "unsimulated-call:",
        field: "unsimulated_calls",
        label: "refused",
        heading: "calls that failed because they are not simulated",
    };
    /// Services whose restart policy has taken effect.
    pub const RESTARTED_SERVICES: MarkList = MarkList {
        prefix: "restarted-service:",
        field: "restarted_services",
        label: "restarted",
        heading: "services that ended by themselves and were restarted",
    };
    /// Services that have no sign of their health.
    pub const UNCHECKED_SERVICES: MarkList = MarkList {
        prefix: "unchecked-service:",
        field: "unchecked_services",
        label: "unchecked",
        heading: "services that may not work, since they have no health check",
    };
    /// In the order of the summary.
    pub const ALL: &[MarkList] = &[
        MarkList::UNKNOWN_HOSTS,
        MarkList::UNSIMULATED_CALLS,
        MarkList::RESTARTED_SERVICES,
        MarkList::UNCHECKED_SERVICES,
    ];

    /// The mark of an entry.
    #[must_use]
    pub fn mark(self, entry: &str) -> String {
        format!("{}{entry}", self.prefix)
    }
}

/// Whether a mark is one of these, which no run has to reach.
#[must_use]
pub fn only_counts_runs(mark: &str) -> bool {
    Mark::of_key(mark).kind.only_counts_runs()
}

impl Tally {
    /// The numbers of runs, by what follows the prefix in their marks.
    #[doc(hidden)]
    #[must_use]
    pub fn runs_by_name(&self, prefix: &str) -> BTreeMap<&str, u64> {
        let marks = self.reached.iter();
        marks.filter_map(|(mark, runs)| Some((mark.strip_prefix(prefix)?, *runs))).collect()
    }
}
