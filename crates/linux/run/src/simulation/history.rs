//! The clients' history, as the lines of its file. So the one reader of histories checks what
//! clients print.

use quorate_engine::WorldTime;
use quorate_engine::campaign::Failure;
use quorate_engine::trace::TraceEvent;
use quorate_history::{History, ReadError};
use serde_json::{Map, Value, json};

use crate::plan::Plan;
use crate::workloads::maelstrom::{EdnHistory, HISTORY_FILE};

#[derive(Clone, Debug)]
pub(crate) struct HistoryLines {
    header: String,
    events: String,
    pub(super) operations: u64,
    /// Maelstrom's workloads have this in the place of the lines above.
    edn: Option<EdnHistory>,
}

impl HistoryLines {
    pub(super) fn new(plan: &Plan) -> HistoryLines {
        let (level, clients) = match plan.front_end.simulated_clients() {
            Some(clients) => (clients.consistency, clients.count.into()),
            None => (plan.clients.consistency, (plan.world.nodes.len() - plan.nodes.len()) as u64),
        };
        let edn = plan.maelstrom_workload().map(|it| EdnHistory::new(it, level, clients));
        let plan = &plan.clients;
        let mut source = json!({ "program": "quorate run" });
        if let Some(workload) = plan.workload {
            source["workload"] = json!(workload);
            source["consistency"] = json!(plan.consistency.unwrap_or_default());
        }
        let header = json!({ "format": "quorate-history", "version": 1, "model": plan.model(), "source": source });
        HistoryLines { header: format!("{header}\n"), events: String::new(), operations: 0, edn }
    }

    /// About how much memory it takes.
    pub(super) fn bytes(&self) -> u64 {
        self.edn.as_ref().map_or(self.events.len(), |edn| edn.text.len()) as u64
    }

    /// The id of one more operation.
    pub(super) fn new_id(&mut self) -> u64 {
        self.operations += 1;
        self.operations
    }

    /// Adds an event that has its type, and its operation, result or error.
    pub(crate) fn push(
        &mut self,
        time: WorldTime,
        client: u64,
        id: u64,
        event: Map<String, Value>,
    ) {
        match &mut self.edn {
            Some(edn) => edn.push(time, client, id, &event),
            None => self.events += &line(time, client, id, event),
        }
    }

    pub(super) fn fault(&mut self, time: WorldTime, fault: &Value) {
        if let Some(edn) = &mut self.edn {
            return edn.fault(time, fault);
        }
        self.events += &format!("{}\n", json!({ "time": time, "type": "fault", "fault": fault }));
    }

    /// Checks that an event completes an operation.
    pub(super) fn check_answer(
        &self,
        invocation: Map<String, Value>,
        answer: Map<String, Value>,
    ) -> Result<(), String> {
        if self.edn.is_some() {
            return Ok(());
        }
        let [invocation, answer] =
            [invocation, answer].map(|event| line(WorldTime::ZERO, 0, 1, event));
        match History::read([self.header.as_str(), &invocation, &answer].concat().as_bytes()) {
            Ok(_) => Ok(()),
            Err(ReadError::Line { problem, .. }) => Err(problem.to_string()),
            Err(error) => Err(error.to_string()),
        }
    }

    /// The operations of the trace get the ids that they have in the history.
    pub(super) fn read(&self, trace: &mut [TraceEvent]) -> Result<History, ReadError> {
        match &self.edn {
            Some(edn) => edn.read(trace),
            None => History::read([self.header.as_str(), &self.events].concat().as_bytes()),
        }
    }

    /// Whether the checker refutes the history so far.
    pub(super) fn is_invalid(&self) -> bool {
        self.read(&mut []).is_ok_and(|history| Failure::refutes(&history))
    }

    /// The name and the contents of a file for other tools.
    pub(super) fn into_file(self) -> Option<(String, Vec<u8>)> {
        self.edn.map(|edn| (HISTORY_FILE.to_owned(), edn.text.into_bytes()))
    }
}

fn line(time: WorldTime, client: u64, id: u64, mut event: Map<String, Value>) -> String {
    event.extend(
        [("time", time.as_nanos()), ("client", client), ("id", id)]
            .map(|(name, value)| (name.to_owned(), value.into())),
    );
    format!("{}\n", Value::Object(event))
}
