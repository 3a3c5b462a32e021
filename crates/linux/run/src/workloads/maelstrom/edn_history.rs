//! The clients' history, written as Maelstrom's `history.edn`. So the checker judges a run as it
//! judges that file, except that it need not guess how registers start.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use quorate_engine::WorldTime;
use quorate_engine::trace::{Kind, TraceEvent};
use quorate_history::{Consistency, EventKind, FileFormat, History, ReadError, Remarks};
use serde_json::{Map, Value, json};

use super::Workload;
use super::results::field_of;

pub(crate) const HISTORY_FILE: &str = "history.edn";

#[derive(Clone, Debug)]
pub(crate) struct EdnHistory {
    workload: Workload,
    consistency: Option<Consistency>,
    clients: u64,
    pub(crate) text: String,
    lines: u32,
    sessions: BTreeMap<u64, Session>,
    /// The line on which each operation begins, by its id.
    invocations: BTreeMap<u64, u32>,
}

/// A client as one of Jepsen's processes. An unknown outcome ends a process.
#[derive(Clone, Debug, Default)]
struct Session {
    ended_processes: u64,
    operation: Value,
    /// The logs that its process polls.
    assigned: Vec<String>,
}

impl EdnHistory {
    pub(crate) fn new(workload: Workload, consistency: Option<Consistency>, clients: u64) -> Self {
        let (text, sessions, invocations) = Default::default();
        EdnHistory { workload, consistency, clients, text, lines: 0, sessions, invocations }
    }

    /// Adds an event that has its type, and its operation, result or error.
    pub(crate) fn push(
        &mut self,
        time: WorldTime,
        client: u64,
        id: u64,
        event: &Map<String, Value>,
    ) {
        if let Some(operation) = event.get("op") {
            self.assign(time, client, operation);
            self.sessions.entry(client).or_default().operation = operation.clone();
            self.invocations.insert(id, self.lines + 1);
        }
        let operation = &self.sessions[&client].operation;
        let f = operation["f"].as_str().unwrap_or_default();
        let value = value(self.workload, operation, event.get("result"));
        let mut rest = format!(":f :{f}, :value {value}");
        if operation["final"] == true {
            rest += ", :final? true";
        }
        rest.extend(event.get("error").map(|error| format!(", :error {}", edn(error))));
        self.of_client(time, client, event["type"].as_str().unwrap_or_default(), &rest);
    }

    pub(crate) fn fault(&mut self, time: WorldTime, fault: &Value) {
        self.line(time, "info", ":nemesis", &format!(":f :fault, :value {}", edn(fault)));
    }

    /// Jepsen's consumers say which logs they poll, and only a new one may go back in them.
    fn assign(&mut self, time: WorldTime, client: u64, operation: &Value) {
        let Some(offsets) = operation["offsets"].as_object() else { return };
        let session = self.sessions.entry(client).or_default();
        let rewinds = operation["final"] == true && offsets.values().all(|offset| offset == 0);
        if !rewinds && offsets.keys().eq(&session.assigned) {
            return;
        }
        let keys = Vec::from_iter(offsets.keys().cloned());
        let mut assign = format!(":f :assign, :value {}", edn(&json!(keys)));
        if rewinds {
            assign += ", :seek-to-beginning? true";
            self.of_client(time, client, "invoke", ":f :crash, :value nil");
            self.of_client(time, client, "info", ":f :crash, :value nil");
        }
        self.of_client(time, client, "invoke", &assign);
        self.of_client(time, client, "ok", &assign);
        self.sessions.entry(client).or_default().assigned = keys;
    }

    fn of_client(&mut self, time: WorldTime, client: u64, kind: &str, rest: &str) {
        let session = self.sessions.entry(client).or_default();
        let process = client + session.ended_processes * self.clients;
        if kind == "info" {
            session.ended_processes += 1;
            session.assigned.clear();
        }
        self.line(time, kind, &process.to_string(), rest);
    }

    fn line(&mut self, time: WorldTime, kind: &str, process: &str, rest: &str) {
        let (index, time) = (self.lines, time.as_nanos());
        let _ = writeln!(
            self.text,
            "{{:index {index}, :time {time}, :type :{kind}, :process {process}, {rest}}}"
        );
        self.lines += 1;
    }

    /// Imports the history, and gives the operations of the trace the ids that they have in it.
    pub(crate) fn read(&self, trace: &mut [TraceEvent]) -> Result<History, ReadError> {
        let (format, rules) = (Some(FileFormat::JepsenEdn), Some(self.workload.rules()));
        let text = self.text.as_bytes();
        let mut remarks = Remarks::default();
        let mut history = History::read_as(text, format, rules, HISTORY_FILE, &mut remarks)?;
        if remarks.initial.is_some() {
            history = history.starting_with(&quorate_history::Value::Null);
        }
        let id_on_line = history.events().iter().enumerate().filter_map(|(at, event)| {
            let EventKind::Operation { id, .. } = event.kind else { return None };
            Some((history.location(at)?.line, id.0))
        });
        let id_on_line = BTreeMap::from_iter(id_on_line);
        for step in trace {
            if let Kind::Operation { id } = step.kind {
                let id = self.invocations.get(&id).and_then(|line| id_on_line.get(line));
                step.kind = id.map_or(Kind::Run, |id| Kind::Operation { id: *id });
            }
        }
        let Some(level) = self.consistency else { return Ok(history) };
        let (mut header, events) = history.into_parts();
        header.set_consistency(level);
        Ok(History::new(header, events).expect("the events were a history before"))
    }
}

/// The `:value` of an operation's event.
fn value(workload: Workload, operation: &Value, result: Option<&Value>) -> String {
    let f = operation["f"].as_str().unwrap_or_default();
    let answer = result.zip(field_of(workload, f)).map(|(result, field)| &result[field.name]);
    let [key, msg] = ["key", "msg"].map(|name| edn(&operation[name]));
    match (f, answer) {
        ("echo", Some(echo)) => format!("{{:type \"echo_ok\", :echo {}}}", edn(echo)),
        ("echo", None) => edn(&operation["echo"]),
        ("broadcast", _) => edn(&operation["message"]),
        ("add", _) => edn(operation.get("element").unwrap_or(&operation["delta"])),
        ("read", _) if workload == Workload::LinKv => {
            format!("[{key} {}]", answer.map_or_else(|| "nil".to_owned(), edn))
        }
        ("read", Some(Value::Null)) => "[]".to_owned(),
        ("write", _) => format!("[{key} {}]", edn(&operation["value"])),
        ("cas", _) => format!("[{key} {}]", edn(&json!([operation["from"], operation["to"]]))),
        ("send", Some(offset)) => format!("[[:send {key} [{offset} {msg}]]]"),
        ("send", None) => format!("[[:send {key} {msg}]]"),
        ("poll", Some(logs)) => format!("[[:poll {}]]", edn(logs)),
        ("poll", None) => "[[:poll]]".to_owned(),
        ("txn", _) => {
            let parts = answer.unwrap_or(&operation["txn"]).as_array().into_iter().flatten();
            let parts = parts.map(|part| {
                let f = part[0].as_str().unwrap_or_default();
                format!("[:{f} {} {}]", edn(&part[1]), edn(&part[2]))
            });
            format!("[{}]", Vec::from_iter(parts).join(" "))
        }
        _ => answer.map_or_else(|| "nil".to_owned(), edn),
    }
}

fn edn(value: &Value) -> String {
    match value {
        Value::Null => "nil".to_owned(),
        Value::Array(items) => format!("[{}]", Vec::from_iter(items.iter().map(edn)).join(" ")),
        Value::Object(fields) => {
            let fields =
                fields.iter().map(|(name, value)| format!("{} {}", json!(name), edn(value)));
            format!("{{{}}}", Vec::from_iter(fields).join(", "))
        }
        scalar => scalar.to_string(),
    }
}
