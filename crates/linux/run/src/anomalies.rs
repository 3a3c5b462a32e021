//! What the kernel has seen go wrong in runs that have passed, under any front end.
//!
//! Programs hide a child's crash or a refused connection as easily as an exception, and may do so on
//! purpose. So these fail no run, and a pass names them.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use quorate_base::counts::{first_of, plural};
use quorate_engine::campaign::RunCounts;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Anomalies {
    /// The programs that a fatal signal has ended while their command went on, each with that signal.
    pub(crate) crashes: RunCounts,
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

    /// The warnings of a pass of so many runs.
    pub fn warnings(&self, runs: u64) -> Vec<String> {
        let mut warnings = Vec::new();
        if let Some(crashes) = most_frequent(&self.crashes) {
            warnings.push(format!("a crash has failed no run: {crashes}"));
        }
        // A fault may refuse a rare connection, and a free port is another one in each run.
        let mut closed = BTreeMap::clone(&self.closed_ports);
        closed.retain(|port, count| *count > runs / 2 && !self.open_ports.contains(port));
        if let Some(ports) = most_frequent(&closed) {
            warnings.push(format!("no connection was ever accepted, so less was tested: {ports}"));
        }
        warnings
    }
}

/// `None` if there is none.
fn most_frequent(runs_by_name: &BTreeMap<String, u64>) -> Option<String> {
    let mut all = Vec::from_iter(runs_by_name);
    all.sort_by_key(|(_, runs)| Reverse(**runs));
    let texts = all.iter().map(|(name, runs)| format!("{name} in {}", plural(**runs, "run")));
    (!all.is_empty()).then(|| first_of(1, texts))
}
