//! What a campaign counts in its runs without failing or requiring it: the failures that the user
//! has set aside as known, the errors of Antithesis' SDKs, and the lists of its summary.
//!
//! Programs construct a [`Tally`], so it cannot get another field. These counts are therefore marks
//! with a prefix, which a run reaches once or not at all. As marks they are saved, resumed and
//! merged.

use std::collections::BTreeMap;

use crate::campaign::Tally;

/// The beginning of the mark of a known failure, before its name. Each run has that mark, if only
/// with a count of 0.
pub const KNOWN_FAILURE_PREFIX: &str = "known-failure:";
/// The beginning of the mark of an error that an SDK has reported, before its message.
pub const SDK_ERROR_PREFIX: &str = "sdk-error:";

/// A campaign keeps this many entries of each [`MarkList`], since programs may make up names.
const MAX_LIST_ENTRIES: usize = 200;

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
    [KNOWN_FAILURE_PREFIX, SDK_ERROR_PREFIX].iter().any(|prefix| mark.starts_with(prefix))
        || MarkList::ALL.iter().any(|list| mark.starts_with(list.prefix))
}

impl Tally {
    /// The numbers of runs, by what follows the prefix in their marks.
    #[doc(hidden)]
    #[must_use]
    pub fn runs_by_name(&self, prefix: &str) -> BTreeMap<&str, u64> {
        let marks = self.reached.iter();
        marks.filter_map(|(mark, runs)| Some((mark.strip_prefix(prefix)?, *runs))).collect()
    }

    /// Keeps the alphabetically first entries of each list. Neither they nor their counts depend on
    /// the order in which runs are added.
    pub(crate) fn shorten_lists(&mut self) {
        for list in MarkList::ALL {
            let marks = self.reached.range(list.prefix.to_owned()..).map(|(mark, _)| mark);
            let own = marks.take_while(|mark| mark.starts_with(list.prefix));
            let surplus = Vec::from_iter(own.skip(MAX_LIST_ENTRIES).cloned());
            for mark in &surplus {
                self.reached.remove(mark);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_is_bounded_and_the_same_in_any_order_of_runs() {
        let list = MarkList::UNKNOWN_HOSTS;
        let total_of = |hosts: Vec<usize>| {
            let mut total = Tally::default();
            for host in hosts {
                let reached = [(list.mark(&host.to_string()), 1), ("written".to_owned(), 1)].into();
                total.add(&Tally { reached, ..Tally::default() });
            }
            total
        };
        let hosts = (0..300).chain(0..300);
        let total = total_of(hosts.clone().collect());
        assert_eq!(total.runs_by_name(list.prefix).len(), MAX_LIST_ENTRIES);
        assert_eq!(total.reached["written"], 600);
        assert_eq!(total.reached, total_of(hosts.rev().collect()).reached);
    }
}
