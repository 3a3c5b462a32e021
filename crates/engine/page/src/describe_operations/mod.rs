//! Describes operations and values as people write them: `read 2`, `cas 2 → 3`. Jepsen's lists,
//! sets, locks and queues have the names that Jepsen gives them.

mod etcd;
mod logs;
mod phrase;
mod shorten_values;

use quorate_history::{
    Data, EtcdOp, EtcdResponse, EventKind, History, KvOp, KvResult, Model, Op, OpResult,
    RegisterOp, RegisterResult, Step, Value, WatchResponse, WorkloadKind,
};

pub use self::phrase::{Ending, NO_ANSWER, Phrase};
use self::shorten_values::short;

/// An anomaly shows this many elements of a list: all that Elle's workload appends to a key by
/// default.
const MAX_ELEMENTS: usize = 32;

/// The data type of a history's workload, which decides how its operations are described.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wording {
    /// Registers, texts and etcd stores.
    Plain,
    /// Texts that are the lists of a Jepsen test; a space follows each element.
    Lists,
    /// Texts that are the sets of a Jepsen test; a space follows each element.
    Sets,
    /// Texts that are the registers of transactions in a Jepsen test, and empty for null.
    Registers,
    /// Registers that are null or `locked`.
    Locks,
    /// Registers that are elements of a queue: null, `queued` or `taken`. Also the texts of FIFO
    /// queues, banks, generators of ids and Maelstrom's workloads, whose keys name their functions.
    Queues,
}

impl Wording {
    /// The wording for a history.
    #[must_use]
    pub fn of(history: &History) -> Self {
        let is_of_jepsen = format_of(history).is_some_and(|format| format.starts_with("jepsen"));
        match (history.model(), history.header().workload()) {
            (Model::Kv, Some(WorkloadKind::ListAppend)) => return Self::Lists,
            (Model::Kv, Some(WorkloadKind::RwRegister)) => return Self::Registers,
            _ => {}
        }
        if !is_of_jepsen {
            return Self::Plain;
        }
        if history.model() == Model::Kv {
            let workload = history.header().source.get("workload");
            return match workload.and_then(|workload| workload.as_str()) {
                Some("set" | "set-final" | "set-full") => Self::Sets,
                Some("bank" | "bank-allow-negative" | "fifo-queue" | "unique-ids") => Self::Queues,
                Some("broadcast" | "g-set" | "pn-counter" | "echo" | "kafka") => Self::Queues,
                _ if history.has_registers() => Self::Registers,
                _ => Self::Lists,
            };
        }
        let swapped = history.events().iter().find_map(|event| match &event.kind {
            EventKind::Operation { step: Step::Invoke(op), .. } => Some(match op {
                Op::Register(RegisterOp::Cas { old, new, .. }) => Some([old, new]),
                _ => None,
            }),
            _ => None,
        });
        let is = |value: &Value, name: &str| *value == name.into();
        match swapped.flatten() {
            Some([old, new]) if is(old, "locked") || is(new, "locked") => Self::Locks,
            Some([old, new]) if is(old, "queued") || is(new, "queued") => Self::Queues,
            _ => Self::Plain,
        }
    }

    /// Describes a value.
    #[must_use]
    pub fn value(self, value: &Value) -> String {
        match value {
            Value::Null if self == Self::Locks => "free".to_owned(),
            Value::Data(_) if self == Self::Locks => "held".to_owned(),
            Value::Null if self == Self::Queues => "absent".to_owned(),
            Value::Data(data) => self.text(data),
            other => other.to_string(),
        }
    }

    fn text(self, text: &Data) -> String {
        match str::from_utf8(text) {
            Ok(text) if self == Self::Lists => format!("[{}]", short(text.trim_end())),
            Ok(text) if self == Self::Sets => format!("{{{}}}", short(text.trim_end())),
            Ok("") if self == Self::Registers => "nil".to_owned(),
            Ok(text) if self == Self::Registers => short(text),
            Ok(text) if self != Self::Plain => short(text),
            Ok(text) => format!("{:?}", short(text)),
            Err(_) => short(&text.to_string()),
        }
    }

    /// Describes a value that one operation writes: for a list or a set, a single element.
    #[must_use]
    pub fn part(self, value: &Value) -> String {
        if let Value::Data(data) = value
            && self.has_elements()
            && let Ok(text) = str::from_utf8(data)
        {
            return short(text.trim_end());
        }
        self.value(value)
    }

    /// Whether the workload has lists or sets, which only grow.
    #[must_use]
    pub const fn has_elements(self) -> bool {
        matches!(self, Self::Lists | Self::Sets)
    }

    /// Describes the action that produces a value: `write 2`, `append 2`, `acquire it`.
    #[must_use]
    pub fn to_write(self, part: &Value) -> String {
        match (self, part) {
            (Self::Locks, Value::Null) => "release it".to_owned(),
            (Self::Locks, _) => "acquire it".to_owned(),
            (Self::Queues, _) => "enqueue it".to_owned(),
            (Self::Sets, part) => format!("add {}", self.part(part)),
            (Self::Lists, part) => format!("append {}", self.part(part)),
            (_, part) => format!("write {}", self.part(part)),
        }
    }

    /// A key as the file writes it: without quotation marks in a Jepsen test.
    #[must_use]
    pub fn key(self, key: &Data) -> String {
        match str::from_utf8(key) {
            Ok(key) if self != Self::Plain => short(key),
            _ => short(&key.to_string()),
        }
    }

    /// A key as the steps of a run name it: in quotation marks only if it is no plain word.
    #[doc(hidden)]
    #[must_use]
    pub fn bare_key(key: &Data) -> String {
        etcd::data(key)
    }

    /// Describes a request with its key and options: `put k1 = v7 if version(k1) > 2`.
    #[must_use]
    pub fn request(self, op: &Op) -> String {
        let phrase = || self.phrase(op, Some(&Step::Invoke(op.clone())));
        match (op, key_of(op)) {
            (Op::Etcd(op), _) => etcd::request(op),
            (_, Some(key)) if self != Self::Queues => {
                let key = etcd::data(key);
                match op {
                    Op::Register(RegisterOp::Write { .. }) | Op::Kv(KvOp::Put { .. }) => {
                        phrase().with_key(&format!("{key} ="))
                    }
                    _ => phrase().with_key(&key),
                }
            }
            _ => phrase().to_string(),
        }
    }

    /// Describes a response: `k1 = v7 at revision 9`.
    #[must_use]
    pub fn answer(self, result: &OpResult) -> String {
        match result {
            OpResult::Etcd(result) => etcd::answer(result),
            OpResult::Register(RegisterResult::Read { value: Some(value) }) => self.value(value),
            OpResult::Register(RegisterResult::Add { value: Some(value) }) => value.to_string(),
            OpResult::Register(RegisterResult::Cas { succeeded: Some(false) }) => "no".to_owned(),
            OpResult::Kv(KvResult::Get { value: Some(value) }) => self.text(value),
            OpResult::Kv(KvResult::Txn { responses: Some(all) }) => {
                let all = all.iter().map(|answer| self.answer(&answer.clone().into()));
                all.collect::<Vec<_>>().join(", ")
            }
            _ => "ok".to_owned(),
        }
    }

    /// The reads and writes of an operation in Elle's notation: `[:append 3 1]`, `[:r 3 [1]]`. A
    /// read without an answer has `?`. `end` is the last event of the operation.
    #[must_use]
    pub fn micro_ops(self, op: &Op, end: Option<&Step>) -> Vec<String> {
        let answer = match end {
            Some(Step::Ok(answer)) => Some(answer),
            _ => None,
        };
        let read = || match answer {
            Some(OpResult::Kv(KvResult::Get { value: Some(text) })) if self == Self::Lists => {
                list(text)
            }
            Some(OpResult::Register(RegisterResult::Read { value: Some(Value::Null) })) => {
                "nil".to_owned()
            }
            Some(OpResult::Kv(KvResult::Get { value: Some(text) })) => self.text(text),
            Some(OpResult::Register(RegisterResult::Read { value: Some(value) })) => {
                self.value(value)
            }
            _ => "?".to_owned(),
        };
        let (f, value) = match op {
            Op::Kv(KvOp::Txn { ops }) => {
                let mut answers = match answer {
                    Some(OpResult::Kv(KvResult::Txn { responses: Some(all) })) => all.iter(),
                    _ => [].iter(),
                };
                let part = |op: &KvOp| {
                    let end = answers.next().map(|answer| Step::Ok(answer.clone().into()));
                    self.micro_ops(&op.clone().into(), end.as_ref())
                };
                return ops.iter().flat_map(part).collect();
            }
            Op::Kv(KvOp::Get { .. }) | Op::Register(RegisterOp::Read { .. }) => ("r", read()),
            Op::Kv(KvOp::Put { value, .. }) => ("w", self.text(value)),
            Op::Kv(KvOp::Append { value, .. }) => {
                ("append", self.part(&Value::Data(value.clone())))
            }
            Op::Register(RegisterOp::Write { value, .. }) => ("w", self.value(value)),
            Op::Register(RegisterOp::Add { value, .. }) => ("add", value.to_string()),
            Op::Register(RegisterOp::Cas { old, new, .. }) => {
                let is_refused =
                    answer == Some(&RegisterResult::Cas { succeeded: Some(false) }.into());
                (
                    if is_refused { "failed-cas" } else { "cas" },
                    format!("[{} {}]", self.value(old), self.value(new)),
                )
            }
            Op::Etcd(_) => return Vec::new(),
        };
        key_of(op)
            .map(|key| {
                format!(
                    "[:{f} {} {value}]",
                    String::from_utf8_lossy(key).replace(char::is_control, " ")
                )
            })
            .into_iter()
            .collect()
    }

    /// Describes a watch response: `put k1 = v7 at revision 9`.
    #[must_use]
    pub fn watch_response(self, response: &WatchResponse) -> String {
        etcd::watch_response(response)
    }

    /// The request and, if it is known, the answer, in short. `end` is the last event of the
    /// operation.
    #[must_use]
    pub fn operation(self, op: &Op, end: Option<&Step>) -> String {
        self.phrase(op, end).to_string()
    }

    /// The parts of [`Wording::operation`].
    #[doc(hidden)]
    #[must_use]
    pub fn phrase(self, op: &Op, end: Option<&Step>) -> Phrase {
        match end {
            Some(Step::Ok(answer)) => self.action(op, Some(answer)),
            Some(Step::Fail(_)) => Phrase { ending: Ending::Failed, ..self.action(op, None) },
            None | Some(Step::Info(_)) => {
                Phrase { ending: Ending::NoAnswer, ..self.action(op, None) }
            }
            Some(_) => self.action(op, None),
        }
    }

    fn action(self, op: &Op, answer: Option<&OpResult>) -> Phrase {
        match (op, answer) {
            (Op::Kv(call), answer) if self == Self::Queues => Phrase::whole(
                logs::operation(op, answer).unwrap_or_else(|| named_by_key(call, answer)),
            ),
            (_, Some(OpResult::Register(RegisterResult::Read { value: Some(value) }))) => {
                Phrase::new("read", self.value(value))
            }
            (_, Some(OpResult::Kv(KvResult::Get { value: Some(value) }))) => {
                Phrase::new("read", self.text(value))
            }
            (Op::Register(RegisterOp::Read { .. }) | Op::Kv(KvOp::Get { .. }), _) => {
                Phrase::whole("read")
            }
            (Op::Register(RegisterOp::Write { value, .. }), _) => {
                Phrase::new("write", self.value(value))
            }
            (Op::Register(RegisterOp::Cas { old, .. }), _) if self == Self::Locks => {
                Phrase::whole(if *old == Value::Null { "acquire" } else { "release" })
            }
            (Op::Register(RegisterOp::Cas { key, old, new }), _) if self == Self::Queues => {
                let verb = match old {
                    Value::Null => "enqueue",
                    _ if old == new => "drain without",
                    _ => "dequeue",
                };
                Phrase::new(verb, short(&key.to_string()))
            }
            (Op::Register(RegisterOp::Add { value, .. }), answer) => {
                let after = match answer {
                    Some(OpResult::Register(RegisterResult::Add { value })) => *value,
                    _ => None,
                };
                let after = after.map_or_else(String::new, |value| format!(", now {value}"));
                Phrase::new("add", format!("{value}{after}"))
            }
            (Op::Register(RegisterOp::Cas { old, new, .. }), answer) => {
                let is_refused = matches!(
                    answer,
                    Some(OpResult::Register(RegisterResult::Cas { succeeded: Some(false) }))
                );
                let ending = if is_refused { Ending::Failed } else { Ending::Plain };
                let change = format!("{} → {}", self.value(old), self.value(new));
                Phrase { ending, ..Phrase::new("cas", change) }
            }
            (Op::Kv(KvOp::Put { value, .. }), _) => Phrase::new("write", self.text(value)),
            (Op::Kv(KvOp::Append { value, .. }), _) => {
                let verb = if self == Self::Sets { "add" } else { "append" };
                Phrase::new(verb, self.part(&Value::Data(value.clone())))
            }
            (Op::Kv(KvOp::Txn { ops }), answer) => {
                let responses = match answer {
                    Some(OpResult::Kv(KvResult::Txn { responses: Some(all) })) => &all[..],
                    _ => &[],
                };
                let part = |(at, op): (usize, &KvOp)| {
                    let answer = responses.get(at).map(|answer| answer.clone().into());
                    // Jepsen's notation, like `append x 1`.
                    let action = self.action(&op.clone().into(), answer.as_ref());
                    action.with_key(&self.key(op.key())).trim_end().to_owned()
                };
                Phrase::whole(ops.iter().enumerate().map(part).collect::<Vec<_>>().join(", "))
            }
            (Op::Etcd(op), answer) => Phrase::whole(etcd(op, answer)),
        }
    }
}

/// An operation whose key names its function: `dequeue 3`, `transfer 2 from 0 to 1`.
fn named_by_key(op: &KvOp, answer: Option<&OpResult>) -> String {
    let function = String::from_utf8_lossy(op.key());
    match (op, answer) {
        (_, Some(OpResult::Kv(KvResult::Get { value: Some(value) })))
            if function.starts_with("echo ") =>
        {
            format!("{function} → {}", short(&String::from_utf8_lossy(value)))
        }
        (KvOp::Append { value, .. }, _)
        | (_, Some(OpResult::Kv(KvResult::Get { value: Some(value) }))) => {
            match String::from_utf8_lossy(value).trim_end() {
                "" => format!("{function} nothing"),
                value => format!("{function} {}", short(value)),
            }
        }
        _ => function.into_owned(),
    }
}

/// The key of an operation on a register or a text; the description of other operations names it.
pub(crate) fn key_of(op: &Op) -> Option<&Data> {
    match op {
        Op::Register(op) => Some(op.key()),
        Op::Kv(KvOp::Txn { .. }) | Op::Etcd(_) => None,
        Op::Kv(op) => Some(op.key()),
    }
}

/// The format that a history was imported from.
#[must_use]
pub fn format_of(history: &History) -> Option<&str> {
    history.header().source.get("format").and_then(|format| format.as_str())
}

/// The request to an etcd store, and the revision at which it answered.
fn etcd(op: &EtcdOp, answer: Option<&OpResult>) -> String {
    let on = |name: &str, key: &Data| format!("{name} {}", short(&key.to_string()));
    let text = match op {
        EtcdOp::Put(put) => on("put", &put.key),
        EtcdOp::Range(range) => on("range", &range.key),
        EtcdOp::DeleteRange(range) => on("delete", &range.key),
        EtcdOp::Watch(watch) => on("watch", &watch.key),
        EtcdOp::Lock { name, .. } => on("lock", name),
        EtcdOp::Unlock { key } => on("unlock", key),
        EtcdOp::LeaseGrant { id, .. }
        | EtcdOp::LeaseRevoke { id }
        | EtcdOp::LeaseKeepAlive { id }
        | EtcdOp::LeaseTimeToLive { id } => format!("{} {id}", op.name().replace('_', " ")),
        EtcdOp::Compact { at } => format!("compact at {at}"),
        _ => op.name().replace('_', " "),
    };
    let Some(OpResult::Etcd(answer)) = answer else { return text };
    let refused = match &answer.response {
        EtcdResponse::Txn(txn) if txn.succeeded == Some(false) => ", else",
        _ => "",
    };
    let revision = answer.revision.map_or_else(String::new, |it| format!(", revision {it}"));
    text + refused + &revision
}

/// A list, or the end of a long one: most anomalies are about its newest elements.
fn list(text: &Data) -> String {
    let text = String::from_utf8_lossy(text).replace(char::is_control, " ");
    let elements: Vec<&str> = text.split_whitespace().collect();
    let (earlier, last) = elements.split_at(elements.len().saturating_sub(MAX_ELEMENTS));
    format!("[{}{}]", if earlier.is_empty() { "" } else { "… " }, last.join(" "))
}
