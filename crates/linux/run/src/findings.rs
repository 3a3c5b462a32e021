//! What the runs of a cluster file or a Compose file tell the summary of `quorate run`, and the
//! assurance of its pass.

use std::collections::{BTreeMap, BTreeSet};

use quorate_engine::campaign::{Findings, RunCounts};
use serde::{Deserialize, Serialize};

use crate::Anomalies;

const RESTARTED: &str = "restarted-service:";
const UNCHECKED: &str = "unchecked-service:";
const WITHOUT_SERVER: &str = "node-was-a-test";
/// Programs may make up names, and each record stores them all.
const MAX_NAMES: usize = 1_000;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ClusterFindings {
    /// Those whose restart policy has taken effect, each with how it had ended.
    pub restarted_services: RunCounts,
    /// Those that have no sign of their health, each with what it does.
    pub unchecked_services: RunCounts,
    /// Those without a policy that could not start while a peer was down.
    pub(crate) services_needing_peers: RunCounts,
    /// The processes that have exited with 0 while they listened to other machines, and were not missed.
    pub(crate) ended_listeners: RunCounts,
    /// The runs in which all commands have succeeded without ever serving, as a test does.
    pub(crate) runs_without_server: u64,
    /// Whether a run has gathered the rest.
    pub(crate) has_judged_errors: bool,
    pub(crate) has_planned_faults: bool,
    pub(crate) has_injected_faults: bool,
    pub(crate) workload: WorkloadCalls,
    pub(crate) writes: ComparedWrites,
    /// That of `--workload`, which a resumed campaign takes from here.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub workload_command: Option<String>,
    /// By the shape of the request, with its caller and its callee.
    pub(crate) replies: BTreeMap<String, ReplyCounts>,
    /// The exceptions and the excused panics, each with its number of runs.
    pub(crate) uncaught_errors: BTreeMap<String, u64>,
    pub(crate) anomalies: Anomalies,
    /// These names also set aside what would leave the campaign undecided.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) known_failures: BTreeSet<String>,
    /// Whether the user has given something that could notice a loss of data.
    pub(crate) has_check: bool,
    /// No run has one: the campaign adds it at its end.
    pub(crate) control: Option<Control>,
}

/// What the workload has asked of other machines while it was at work.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct WorkloadCalls {
    /// Whether there is a workload, and a server that it could call.
    pub(crate) is_expected: bool,
    /// With the lookups of names that no machine has.
    pub(crate) connection_attempts: u64,
    pub(crate) connections: u64,
    pub(crate) requests: u64,
    pub(crate) successes: u64,
    /// Those that no decoder reads, and that may have succeeded.
    pub(crate) opaque_requests: u64,
}

/// What the check of `x-quorate.requests` has compared.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ComparedWrites {
    /// Those of the time of the faults, with updates and deletions.
    pub(crate) confirmed: u64,
    pub(crate) unconfirmed: u64,
    /// For each write, a clause with the reads that show it.
    pub(crate) footprints: BTreeSet<String>,
    /// The reads that show no write, and the recorded writes that no read shows.
    pub(crate) left_out: BTreeSet<String>,
}

/// The answers to the requests of one shape. Errors are counted by their codes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct ReplyCounts {
    pub(crate) successes: u64,
    /// Those after a fault, or while a node was not ready.
    pub(crate) errors_under_faults: BTreeMap<String, u64>,
    pub(crate) other_errors: BTreeMap<String, u64>,
    /// Whether the server has called one of the others its own failure.
    pub(crate) has_server_error: bool,
    /// Whether end-to-end tests have got a refusal while they passed, and so ask for it.
    pub(crate) is_provoked: bool,
}

/// The run with the nodes' data destroyed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Control {
    pub(crate) result: ControlResult,
    /// Whether the campaign is undecided unless the check has noticed the loss.
    pub(crate) is_required: bool,
}

/// All shards make the same run, unless they are interrupted. Of several, the last in this list counts.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum ControlResult {
    Interrupted,
    /// The check has missed the loss of all memory, and the disks had nothing to lose.
    NoData,
    /// Has the reason why the check did not get to judge the loss.
    Inconclusive(String),
    /// Has the violation.
    Noticed(String),
    Missed,
}

impl WorkloadCalls {
    fn merge(&mut self, other: &WorkloadCalls) {
        self.is_expected |= other.is_expected;
        for (sum, number) in [
            (&mut self.connection_attempts, other.connection_attempts),
            (&mut self.connections, other.connections),
            (&mut self.requests, other.requests),
            (&mut self.successes, other.successes),
            (&mut self.opaque_requests, other.opaque_requests),
        ] {
            add(sum, number);
        }
    }
}

impl ComparedWrites {
    fn merge(&mut self, other: ComparedWrites) {
        add(&mut self.confirmed, other.confirmed);
        add(&mut self.unconfirmed, other.unconfirmed);
        self.footprints.extend(other.footprints);
        self.left_out.extend(other.left_out);
    }
}

impl ReplyCounts {
    fn merge(&mut self, other: ReplyCounts) {
        add(&mut self.successes, other.successes);
        merge_by_name(&mut self.errors_under_faults, other.errors_under_faults, add);
        merge_by_name(&mut self.other_errors, other.other_errors, add);
        self.has_server_error |= other.has_server_error;
        self.is_provoked |= other.is_provoked;
    }
}

/// A key of `replies` without its caller and its callee.
pub(crate) fn request_in(key: &str) -> &str {
    key.rsplit_once(" (").map_or(key, |(request, _)| request)
}

/// The sum saturates, since the numbers may come from a file.
fn add(sum: &mut u64, number: u64) {
    *sum = sum.saturating_add(number);
}

/// Keeps the alphabetically first names, which do not depend on the order of the merges.
fn merge_by_name<T: Default>(
    sums: &mut BTreeMap<String, T>,
    others: BTreeMap<String, T>,
    merge: fn(&mut T, T),
) {
    for (name, other) in others {
        merge(sums.entry(name).or_default(), other);
    }
    while sums.len() > MAX_NAMES {
        sums.pop_last();
    }
}

impl Findings for ClusterFindings {
    fn merge(&mut self, other: Self) {
        self.restarted_services.merge(other.restarted_services);
        self.unchecked_services.merge(other.unchecked_services);
        self.services_needing_peers.merge(other.services_needing_peers);
        self.ended_listeners.merge(other.ended_listeners);
        add(&mut self.runs_without_server, other.runs_without_server);
        self.has_judged_errors |= other.has_judged_errors;
        self.has_planned_faults |= other.has_planned_faults;
        self.has_injected_faults |= other.has_injected_faults;
        self.workload.merge(&other.workload);
        self.writes.merge(other.writes);
        self.workload_command = self.workload_command.take().max(other.workload_command);
        merge_by_name(&mut self.replies, other.replies, ReplyCounts::merge);
        merge_by_name(&mut self.uncaught_errors, other.uncaught_errors, add);
        self.anomalies.merge(other.anomalies);
        self.known_failures.extend(other.known_failures);
        self.has_check |= other.has_check;
        self.control = self.control.take().max(other.control);
    }

    fn to_marks(&self) -> BTreeMap<String, u64> {
        let mut marks = BTreeMap::from([(WITHOUT_SERVER.to_owned(), self.runs_without_server)]);
        marks.retain(|_, runs| *runs > 0);
        marks.extend(self.restarted_services.to_marks(|name| format!("{RESTARTED}{name}")));
        marks.extend(self.unchecked_services.to_marks(|name| format!("{UNCHECKED}{name}")));
        marks
    }

    fn from_marks(marks: &BTreeMap<String, u64>) -> Option<Self> {
        let names = |prefix| {
            RunCounts::from_marks(marks, |mark| mark.strip_prefix(prefix).map(String::from))
        };
        Some(ClusterFindings {
            restarted_services: names(RESTARTED),
            unchecked_services: names(UNCHECKED),
            runs_without_server: marks.get(WITHOUT_SERVER).copied().unwrap_or(0),
            ..ClusterFindings::default()
        })
    }
}
