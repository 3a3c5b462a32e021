//! The clients' history while the run goes on. Whatever its form, the rules of a history's file
//! decide what clients may print.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_engine::WorldTime;
use quorate_engine::campaign::Failure;
use quorate_engine::trace::TraceEvent;
use quorate_history::{
    ClientId, Event, EventKind, Header, History, Op, OperationId, Problem, ReadError, Step, Time,
    from_json,
};
use serde::Deserialize as _;
use serde_json::{Map, Value, json};

use crate::plan::{Plan, Protocol};
use crate::workloads::maelstrom::{EdnHistory, HISTORY_FILE};

#[derive(Clone, Debug)]
pub(crate) struct ClientHistory {
    form: Form,
    pub(super) operations: u64,
}

#[derive(Clone, Debug)]
enum Form {
    /// The clients are handed their operations, and each answer is checked at once.
    Typed(TypedEvents),
    /// The clients print their own events. These are the lines of a file, whose reader checks them
    /// at the end.
    Lines(String),
    /// The workload is one of Maelstrom's.
    Edn(EdnHistory),
}

#[derive(Clone, Debug)]
struct TypedEvents {
    header: Header,
    /// Checkpoints share them.
    events: Vec<Arc<Event>>,
    open: BTreeMap<u64, Op>,
}

impl ClientHistory {
    pub(super) fn new(plan: &Plan) -> ClientHistory {
        let (level, clients) = match plan.front_end.simulated_clients() {
            Some(clients) => (clients.consistency, clients.count.into()),
            None => (plan.clients.consistency, (plan.world.nodes.len() - plan.nodes.len()) as u64),
        };
        let form = match (plan.maelstrom_workload(), plan.clients.protocol) {
            (Some(workload), _) => Form::Edn(EdnHistory::new(workload, level, clients)),
            (None, Protocol::Operations) => Form::Typed(TypedEvents {
                header: header(plan),
                events: Vec::new(),
                open: BTreeMap::new(),
            }),
            (None, Protocol::Events) => {
                let Header { model, source } = header(plan);
                let first = json!({ "format": "quorate-history", "version": 1, "model": model, "source": source });
                Form::Lines(format!("{first}\n"))
            }
        };
        ClientHistory { form, operations: 0 }
    }

    /// About how much memory it takes.
    pub(super) fn bytes(&self) -> u64 {
        let bytes = match &self.form {
            Form::Typed(typed) => size_of_val(&typed.events[..]),
            Form::Lines(lines) => lines.len(),
            Form::Edn(edn) => edn.text.len(),
        };
        bytes as u64
    }

    /// The id of one more operation.
    pub(super) fn new_id(&mut self) -> u64 {
        self.operations += 1;
        self.operations
    }

    /// Adds an event that has its type, and its operation, result or error. Only the events of
    /// clients that are handed their operations can be refused.
    pub(crate) fn push(
        &mut self,
        time: WorldTime,
        client: u64,
        id: u64,
        event: &Map<String, Value>,
    ) -> Result<(), Problem> {
        match &mut self.form {
            Form::Typed(typed) => {
                let step = typed.read_step(id, event)?;
                let (client, id) = (ClientId(client), OperationId(id));
                typed.push(time, EventKind::Operation { client, id, step });
            }
            Form::Lines(lines) => *lines += &line(time, client, id, event.clone()),
            Form::Edn(edn) => edn.push(time, client, id, event),
        }
        Ok(())
    }

    pub(super) fn fault(&mut self, time: WorldTime, fault: &Value) {
        match &mut self.form {
            Form::Typed(typed) => typed.push(time, EventKind::Fault(fault.clone())),
            Form::Lines(lines) => {
                *lines +=
                    &format!("{}\n", json!({ "time": time, "type": "fault", "fault": fault }));
            }
            Form::Edn(edn) => edn.fault(time, fault),
        }
    }

    /// The operations of the trace get the ids that they have in the history.
    pub(super) fn read(&self, trace: &mut [TraceEvent]) -> Result<History, ReadError> {
        match &self.form {
            Form::Typed(TypedEvents { header, events, .. }) => {
                let events = events.iter().map(|event| Event::clone(event)).collect();
                History::as_in_file(header.clone(), events)
            }
            Form::Lines(lines) => History::read(lines.as_bytes()),
            Form::Edn(edn) => edn.read(trace),
        }
    }

    /// Whether the checker refutes the history so far.
    pub(super) fn is_invalid(&self) -> bool {
        self.read(&mut []).is_ok_and(|history| Failure::refutes(&history))
    }

    /// The name and the contents of a file for other tools.
    pub(super) fn into_file(self) -> Option<(String, Vec<u8>)> {
        let Form::Edn(edn) = self.form else { return None };
        Some((HISTORY_FILE.to_owned(), edn.text.into_bytes()))
    }
}

impl TypedEvents {
    fn read_step(&mut self, id: u64, event: &Map<String, Value>) -> Result<Step, Problem> {
        if event["type"] == "invoke" {
            let op = from_json::operation(&event["op"], self.header.model)?;
            self.open.insert(id, op.clone());
            return Ok(Step::Invoke(op));
        }
        let op = self.open.remove(&id).expect("only an open operation ends");
        if event["type"] == "ok" {
            // The client sees no ids, and has only one operation at a time.
            let misfit = |message| Problem::Result { id: OperationId(1), message };
            return from_json::result(&event["result"], &op).map(Step::Ok).map_err(misfit);
        }
        let error = String::deserialize(&event["error"])
            .map_err(|error| Problem::Json { message: error.to_string() })?;
        Ok(if event["type"] == "fail" {
            Step::Fail(error.into())
        } else {
            Step::Info(error.into())
        })
    }

    fn push(&mut self, time: WorldTime, kind: EventKind) {
        self.events.push(Arc::new(Event { time: Time(time.as_nanos()), kind }));
    }
}

fn header(plan: &Plan) -> Header {
    let plan = &plan.clients;
    let mut source = Map::from_iter([("program".to_owned(), json!("quorate run"))]);
    if let Some(workload) = plan.workload {
        source.insert("workload".to_owned(), json!(workload));
        source.insert("consistency".to_owned(), json!(plan.consistency.unwrap_or_default()));
    }
    Header { model: plan.model(), source }
}

fn line(time: WorldTime, client: u64, id: u64, mut event: Map<String, Value>) -> String {
    event.extend(
        [("time", time.as_nanos()), ("client", client), ("id", id)]
            .map(|(name, value)| (name.to_owned(), value.into())),
    );
    format!("{}\n", Value::Object(event))
}
