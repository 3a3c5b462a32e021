//! The clients' history, as the lines of its file. So the one reader of histories checks what
//! clients print.

use quorate_engine::WorldTime;
use quorate_history::{History, ReadError};
use serde_json::{Map, Value, json};

use crate::plan::ClientsPlan;

#[derive(Clone, Debug)]
pub(super) struct HistoryLines {
    header: String,
    events: String,
    operations: u64,
}

impl HistoryLines {
    pub(super) fn new(plan: &ClientsPlan) -> HistoryLines {
        let mut source = json!({ "program": "quorate run" });
        if let Some(workload) = plan.workload {
            source["workload"] = json!(workload);
            source["consistency"] = json!(plan.consistency.unwrap_or_default());
        }
        let header = json!({ "format": "quorate-history", "version": 1, "model": plan.model(), "source": source });
        HistoryLines { header: format!("{header}\n"), events: String::new(), operations: 0 }
    }

    /// The id of one more operation.
    pub(super) fn new_id(&mut self) -> u64 {
        self.operations += 1;
        self.operations
    }

    /// Adds an event that has its type, and its operation, result or error.
    pub(super) fn push(
        &mut self,
        time: WorldTime,
        client: u64,
        id: u64,
        event: Map<String, Value>,
    ) {
        self.events += &line(time, client, id, event);
    }

    pub(super) fn fault(&mut self, time: WorldTime, fault: &Value) {
        self.events += &format!("{}\n", json!({ "time": time, "type": "fault", "fault": fault }));
    }

    /// Checks that an event completes an operation.
    pub(super) fn check_answer(
        &self,
        invocation: Map<String, Value>,
        answer: Map<String, Value>,
    ) -> Result<(), String> {
        let [invocation, answer] =
            [invocation, answer].map(|event| line(WorldTime::ZERO, 0, 1, event));
        match History::read([self.header.as_str(), &invocation, &answer].concat().as_bytes()) {
            Ok(_) => Ok(()),
            Err(ReadError::Line { problem, .. }) => Err(problem.to_string()),
            Err(error) => Err(error.to_string()),
        }
    }

    pub(super) fn read(&self) -> Result<History, ReadError> {
        History::read([self.header.as_str(), &self.events].concat().as_bytes())
    }
}

fn line(time: WorldTime, client: u64, id: u64, mut event: Map<String, Value>) -> String {
    event.extend(
        [("time", time.as_nanos()), ("client", client), ("id", id)]
            .map(|(name, value)| (name.to_owned(), value.into())),
    );
    format!("{}\n", Value::Object(event))
}
