//! Initial values of registers other than null.
//!
//! Our models start every register as null. Another initial value becomes a write that precedes all
//! other operations.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;

use crate::{
    ClientId, Data, Event, EventKind, EventLocation, History, KvOp, KvResult, Model, Op, OpResult,
    OperationId, RegisterOp, RegisterResult, Step, Time, Value,
};

/// The field of the header's source that holds the initial value, if such writes were inserted.
const INITIAL_VALUE_FIELD: &str = "registers_start_with";

/// The initial value that a history suggests, and how certain it is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum InferredInitial {
    /// Some operation adds to a register, so the registers are counters and start at 0.
    Counter,
    /// All reads before the first write return this value, and no client writes it.
    Agreed(Value),
    /// The first reads agree, but the value is written later, or only one client saw it. It may be
    /// a wrong answer, so it counts only if the caller sets it.
    Doubtful(Value),
}

impl History {
    /// Whether [`History::starting_with`] applies: the model is `register`, or the history has
    /// Jepsen's transactions on registers, in the model `kv`.
    #[must_use]
    pub fn has_registers(&self) -> bool {
        let format = self.header().source.get("format").and_then(|format| format.as_str());
        self.model() == Model::Register
            || self.model() == Model::Kv
                && format.is_some_and(|format| format.starts_with("jepsen"))
                && self.events().iter().filter_map(invoked).all(is_of_registers)
    }

    /// How many operations at the beginning only give registers their initial value. They precede
    /// all others at every consistency level, and `convert` keeps them.
    #[must_use]
    pub fn initial_writes(&self) -> usize {
        if !self.header().source.contains_key(INITIAL_VALUE_FIELD) {
            return 0;
        }
        let all_keys = self.events().iter().filter_map(invoked).flat_map(keys);
        if self.model() == Model::Register { all_keys.collect::<BTreeSet<_>>().len() } else { 1 }
    }

    /// Gives all registers an initial value, by writes before all other operations. It replaces the
    /// writes of an earlier call.
    #[must_use]
    pub fn starting_with(self, value: &Value) -> Self {
        let keys: BTreeSet<Data> =
            self.events().iter().filter_map(invoked).flat_map(keys).cloned().collect();
        let mut locations = self.locations().to_vec();
        let (mut header, mut events) = self.into_parts();
        let writes = match header.model {
            Model::Register => keys.into_iter().map(|key| write(key, value)).collect(),
            _ => vec![write_all(keys, value)],
        };
        if header.source.remove(INITIAL_VALUE_FIELD).is_some() {
            events.drain(..(2 * writes.len()).min(events.len()));
            locations.drain(..(2 * writes.len()).min(locations.len()));
        }
        if *value != Value::Null {
            header.source.insert(INITIAL_VALUE_FIELD.to_owned(), json!(value));
            put_before(&mut events, &mut locations, writes);
        }
        let history = Self::new(header, events).expect("whole operations come before all others");
        history.with_locations(locations)
    }

    /// Infers the initial value from the reads that completed before any write of their register
    /// did. They all have to return the same non-null value; reads of a concurrent write do not
    /// count.
    pub(crate) fn infer_initial(&self) -> Option<InferredInitial> {
        let asked = || self.events().iter().filter_map(invoked);
        if self.model() == Model::Register
            && asked().any(|op| matches!(op, Op::Register(RegisterOp::Add { .. })))
        {
            return Some(InferredInitial::Counter);
        }
        if !self.has_registers() {
            return None;
        }
        let (value, clients) = self.read_at_first()?;
        let is_written = asked().any(|op| writes(op).iter().any(|(_, written)| *written == value));
        // Most stores answer 0 before the first write.
        let is_seen = clients > 1 || value == Value::Integer(0);
        Some(if is_written || !is_seen {
            InferredInitial::Doubtful(value)
        } else {
            InferredInitial::Agreed(value)
        })
    }

    /// The value on which all reads before the first writes agree, unless it is null, and how many
    /// clients saw it.
    fn read_at_first(&self) -> Option<(Value, usize)> {
        let (mut begun, mut written) = (BTreeMap::<_, Vec<Value>>::new(), BTreeSet::new());
        let mut open: BTreeMap<OperationId, &Op> = BTreeMap::new();
        let (mut start, mut clients) = (None, BTreeSet::new());
        for event in self.events() {
            let EventKind::Operation { id, step, client } = &event.kind else { continue };
            if let Step::Invoke(op) = step {
                for (key, value) in writes(op).into_iter().filter(|it| !written.contains(it.0)) {
                    begun.entry(key).or_default().push(value);
                }
                open.insert(*id, op);
                continue;
            }
            let Some(op) = open.remove(id) else { continue };
            let answers = if let Step::Ok(answer) = step { reads(op, answer) } else { Vec::new() };
            for (key, value) in answers {
                let may_be_new = begun.get(key).is_some_and(|begun| begun.contains(&value));
                if written.contains(key) || may_be_new {
                    continue;
                }
                clients.insert(client);
                if value == Value::Null || *start.get_or_insert_with(|| value.clone()) != value {
                    return None;
                }
            }
            for (key, _) in writes(op) {
                begun.remove(key);
                written.insert(key);
            }
        }
        Some((start?, clients.len()))
    }
}

fn invoked(event: &Event) -> Option<&Op> {
    match &event.kind {
        EventKind::Operation { step: Step::Invoke(op), .. } => Some(op),
        _ => None,
    }
}

fn is_of_registers(op: &Op) -> bool {
    let is_one = |op: &KvOp| matches!(op, KvOp::Get { .. } | KvOp::Put { .. });
    matches!(op, Op::Kv(KvOp::Txn { ops }) if ops.iter().all(is_one))
}

fn keys(op: &Op) -> Vec<&Data> {
    match op {
        Op::Register(op) => vec![op.key()],
        Op::Kv(KvOp::Txn { ops }) => ops.iter().map(KvOp::key).collect(),
        Op::Kv(op) => vec![op.key()],
        Op::Etcd(_) => Vec::new(),
    }
}

/// The keys and values that an operation may write.
fn writes<'o>(op: &'o Op) -> Vec<(&'o Data, Value)> {
    match op {
        Op::Register(
            RegisterOp::Write { key, value } | RegisterOp::Cas { key, new: value, .. },
        ) => {
            vec![(key, value.clone())]
        }
        Op::Kv(KvOp::Txn { ops }) => {
            let put = |op: &'o KvOp| match op {
                KvOp::Put { key, value } => Some((key, register_of(value))),
                _ => None,
            };
            ops.iter().filter_map(put).collect()
        }
        _ => Vec::new(),
    }
}

/// The keys and values that an operation read.
fn reads<'o>(op: &'o Op, answer: &OpResult) -> Vec<(&'o Data, Value)> {
    match (op, answer) {
        (
            Op::Register(RegisterOp::Read { key }),
            OpResult::Register(RegisterResult::Read { value: Some(value) }),
        ) => vec![(key, value.clone())],
        (Op::Kv(KvOp::Txn { ops }), OpResult::Kv(KvResult::Txn { responses: Some(responses) })) => {
            let read = |(op, answer): (&'o KvOp, &KvResult)| match (op, answer) {
                // A list ends with a space, and starts empty.
                (KvOp::Get { key }, KvResult::Get { value: Some(value) })
                    if !value.ends_with(b" ") =>
                {
                    Some((key, register_of(value)))
                }
                _ => None,
            };
            ops.iter().zip(responses).filter_map(read).collect()
        }
        _ => Vec::new(),
    }
}

/// The value of a register that transactions write as this text.
fn register_of(text: &Data) -> Value {
    match str::from_utf8(text) {
        Ok("") => Value::Null,
        Ok(written) => serde_json::from_str(written).unwrap_or_else(|_| Value::Data(text.clone())),
        Err(_) => Value::Data(text.clone()),
    }
}

/// The inverse of [`register_of`]. Keywords stay as they are, and other strings get quotes.
fn text_of(value: &Value) -> Data {
    match value {
        Value::Null => Data::default(),
        Value::Data(text) if text.starts_with(b":") => text.clone(),
        other => other.to_string().as_str().into(),
    }
}

fn write(key: Data, value: &Value) -> (Op, OpResult) {
    let write = RegisterOp::Write { key, value: value.clone() };
    (write.into(), RegisterResult::Write {}.into())
}

fn write_all(keys: BTreeSet<Data>, value: &Value) -> (Op, OpResult) {
    let responses = Some(vec![KvResult::Put {}; keys.len()]);
    let ops = keys.into_iter().map(|key| KvOp::Put { key, value: text_of(value) }).collect();
    (KvOp::Txn { ops }.into(), KvResult::Txn { responses }.into())
}

/// Inserts completed operations before all others, with the default location.
fn put_before(
    events: &mut Vec<Event>,
    locations: &mut Vec<EventLocation>,
    first: Vec<(Op, OpResult)>,
) {
    let operations = |event: &Event| match &event.kind {
        EventKind::Operation { client, id, .. } => Some((client.0, id.0)),
        _ => None,
    };
    let highest = events.iter().filter_map(operations);
    let (client, id) = highest.fold((0, 0), |(a, b), (c, d)| (a.max(c), b.max(d)));
    // Equal times are concurrent, so the new operations need an earlier time.
    let start = events.first().map_or(1, |event| event.time.0);
    if start == 0 {
        events.iter_mut().for_each(|event| event.time.0 += 1);
    }
    let time = Time(start.saturating_sub(1));
    let first = (id + 1..).zip(first).flat_map(|(id, (op, answer))| {
        [Step::Invoke(op), Step::Ok(answer)].map(|step| {
            let (client, id) = (ClientId(client + 1), OperationId(id));
            Event { time, kind: EventKind::Operation { client, id, step } }
        })
    });
    let before = events.len();
    events.splice(0..0, first);
    if !locations.is_empty() {
        locations.splice(0..0, vec![EventLocation::default(); events.len() - before]);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A history of reads, each by a client and with what it answers, and then of a write.
    fn history(reads: &[(u64, Value)], written: i64) -> History {
        let mut recorder = crate::Recorder::new(Model::Register, serde_json::Map::new());
        let key = Data::from("x");
        for (time, (client, value)) in (1..).step_by(2).zip(reads) {
            let read = RegisterOp::Read { key: key.clone() };
            let id = recorder.invoke(Time(time), ClientId(*client), read);
            recorder.ok(Time(time + 1), id, RegisterResult::Read { value: Some(value.clone()) });
        }
        let write = RegisterOp::Write { key, value: written.into() };
        let id = recorder.invoke(Time(100), ClientId(1), write);
        recorder.ok(Time(101), id, RegisterResult::Write {});
        recorder.into_history()
    }

    #[test]
    fn a_start_is_the_value_on_which_all_reads_before_the_first_write_agree() {
        let shown = |reads: &[(u64, i64)]| {
            let reads: Vec<_> = reads.iter().map(|(client, it)| (*client, (*it).into())).collect();
            history(&reads, 5).infer_initial()
        };
        assert_eq!(shown(&[(1, 7), (2, 7)]), Some(InferredInitial::Agreed(7.into())));
        assert_eq!(shown(&[(1, 7), (2, 8)]), None);
        assert_eq!(
            shown(&[(1, 7), (1, 7)]),
            Some(InferredInitial::Doubtful(7.into())),
            "one client"
        );
        assert_eq!(
            shown(&[(1, 0)]),
            Some(InferredInitial::Agreed(0.into())),
            "nearly all start so"
        );
        let later = Some(InferredInitial::Doubtful(5.into()));
        assert_eq!(shown(&[(1, 5), (2, 5)]), later, "it is written only later");
        assert_eq!(history(&[(1, Value::Null), (2, Value::Null)], 5).infer_initial(), None);
    }

    #[test]
    fn a_start_is_written_before_all_else_and_null_takes_it_away() {
        let plain = history(&[(1, 0.into())], 5);
        let started = plain.clone().starting_with(&0.into());
        assert_eq!((started.operations(), started.infer_initial()), (3, None));
        assert!(started.events()[1].time < started.events()[2].time);
        assert_eq!(started.starting_with(&Value::Null), plain);
    }
}
