//! What the kernel has seen go wrong in runs that have passed, under any front end.
//!
//! Programs hide a child's crash or a refused connection as easily as an exception, and may do so on
//! purpose. So these fail no run, and a pass names them.

use std::collections::{BTreeMap, BTreeSet};

use quorate_engine::campaign::RunCounts;
use quorate_engine::judge::text::plural;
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
        if let Some(crashes) = first_of(&self.crashes) {
            warnings.push(format!("a crash has failed no run: {crashes}"));
        }
        // A fault may refuse a rare connection, and a free port is another one in each run.
        let mut closed = BTreeMap::clone(&self.closed_ports);
        closed.retain(|port, count| *count > runs / 2 && !self.open_ports.contains(port));
        if let Some(ports) = first_of(&closed) {
            warnings.push(format!("no connection was ever accepted, so less was tested: {ports}"));
        }
        warnings
    }
}

/// The most frequent one, and the number of the others.
fn first_of(runs_by_name: &BTreeMap<String, u64>) -> Option<String> {
    let (name, runs) = runs_by_name.iter().min_by_key(|(_, runs)| std::cmp::Reverse(**runs))?;
    let others = match runs_by_name.len() - 1 {
        0 => String::new(),
        more => format!(", and {more} more"),
    };
    Some(format!("{name} in {}{others}", plural(*runs, "run")))
}
