//! What the runs of a cluster file or a Compose file tell the summary of `quorate run`.

use std::collections::BTreeMap;

use quorate_engine::campaign::{Findings, RunCounts};
use serde::{Deserialize, Serialize};

const RESTARTED: &str = "restarted-service:";
const UNCHECKED: &str = "unchecked-service:";
const WITHOUT_SERVER: &str = "node-was-a-test";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterFindings {
    /// Those whose restart policy has taken effect, each with how it had ended.
    pub restarted_services: RunCounts,
    /// Those that have no sign of their health, each with what it does.
    pub unchecked_services: RunCounts,
    /// The runs in which all commands have succeeded without ever serving, as a test does.
    pub runs_without_server: u64,
}

impl Findings for ClusterFindings {
    fn merge(&mut self, other: Self) {
        self.restarted_services.merge(other.restarted_services);
        self.unchecked_services.merge(other.unchecked_services);
        self.runs_without_server =
            self.runs_without_server.saturating_add(other.runs_without_server);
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
        })
    }
}
