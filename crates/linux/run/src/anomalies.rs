//! What the kernel has seen go wrong in runs that have passed, under any front end.
//!
//! Programs hide a child's crash or a refused connection as easily as an exception, and may do so on
//! purpose. So each front end decides what follows from these.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use quorate_base::counts::{first_of, plural};
use quorate_engine::campaign::RunCounts;
use serde::{Deserialize, Serialize};

pub(crate) const NEVER_ACCEPTED: &str = "no connection was ever accepted, so less was tested";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Anomalies {
    /// The programs that a fatal signal has ended while their command went on, each with that signal.
    pub crashes: RunCounts,
    /// The ports that have taken none of a run's connections.
    pub(crate) closed_ports: RunCounts,
    pub(crate) open_ports: BTreeSet<String>,
}

impl Anomalies {
    pub fn merge(&mut self, other: Anomalies) {
        self.crashes.merge(other.crashes);
        self.closed_ports.merge(other.closed_ports);
        self.open_ports.extend(other.open_ports);
    }

    /// What a pass has to say of the crashes.
    pub fn warning_of_crashes(&self) -> Option<String> {
        Some(format!("a crash has failed no run: {}", most_frequent(&self.crashes)?))
    }

    /// The same for the ports that have taken no connection in so many runs.
    pub fn warning_of_ports(&self, runs: u64) -> Option<String> {
        Some(format!("{NEVER_ACCEPTED}: {}", most_frequent(&self.never_open(runs))?))
    }

    /// A fault may refuse a rare connection, and a free port is another one in each run.
    pub(crate) fn never_open(&self, runs: u64) -> BTreeMap<String, u64> {
        let mut closed = BTreeMap::clone(&self.closed_ports);
        closed.retain(|port, count| *count > runs / 2 && !self.open_ports.contains(port));
        closed
    }
}

/// `None` if there is none.
fn most_frequent(runs_by_name: &BTreeMap<String, u64>) -> Option<String> {
    let mut all = Vec::from_iter(runs_by_name);
    all.sort_by_key(|(_, runs)| Reverse(**runs));
    let texts = all.iter().map(|(name, runs)| format!("{name} in {}", plural(**runs, "run")));
    (!all.is_empty()).then(|| first_of(1, texts))
}
