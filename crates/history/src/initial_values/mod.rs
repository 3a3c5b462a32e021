//! Initial values of registers other than null.
//!
//! Our models start every register as null. Another initial value becomes a write that precedes all
//! other operations.

mod inference;

use std::collections::BTreeSet;

use serde_json::json;

pub(crate) use self::inference::InferredInitial;
use crate::{
    ClientId, Data, Event, EventKind, EventLocation, Header, History, KvOp, KvResult, Model, Op,
    OpResult, OperationId, RegisterOp, RegisterResult, Step, Time, Value,
};

/// The field of the header's source that holds the initial value, if such writes were inserted.
const INITIAL_VALUE_FIELD: &str = "registers_start_with";

impl Header {
    /// Whether the history begins with [`History::initial_writes`], which have a client of their own.
    #[doc(hidden)]
    #[must_use]
    pub fn has_initial_writes(&self) -> bool {
        self.source.contains_key(INITIAL_VALUE_FIELD)
    }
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
        if !self.header().has_initial_writes() {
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
    fn a_start_is_written_before_all_else_and_null_takes_it_away() {
        let plain = history(&[(1, 0.into())], 5);
        let started = plain.clone().starting_with(&0.into());
        assert_eq!((started.operations(), started.infer_initial()), (3, None));
        assert!(started.events()[1].time < started.events()[2].time);
        assert_eq!(started.starting_with(&Value::Null), plain);
    }
}
