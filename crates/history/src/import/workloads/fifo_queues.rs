//! Jepsen's tests of FIFO queues. An `:enqueue` appends its element to the key `enqueue`; a
//! `:dequeue` and a `:drain` get theirs from the keys `dequeue` and `drain`. The name of an
//! independent queue follows in the key, after a space. The workload's own rules judge them, not
//! those of the model `kv`.

use super::queues::taken;
use crate::import::ImportError;
use crate::import::canonical_values::{ListWriter, canonical};
use crate::import::edn::Form;
use crate::import::event_pairing::{Event, Type, Workload, of_clients};
use crate::{Data, KvOp, KvResult, Model, Op, OpResult};

pub(super) struct FifoQueues {
    /// Values are `[key element]`, and a dequeue is invoked with `[key nil]`.
    is_keyed: bool,
    lists: ListWriter,
}

impl FifoQueues {
    pub(super) fn of(events: &[Event<'_>]) -> Self {
        let mut dequeues =
            of_clients(events).filter(|event| event.kind == Type::Invoke && event.f != "enqueue");
        let first = dequeues.next().and_then(|event| event.value.pair());
        Self {
            is_keyed: first.is_some_and(|(_, value)| value.is_nil()),
            lists: ListWriter::default(),
        }
    }

    fn split_value<'a>(&self, event: &Event<'a>) -> Result<(Data, Form<'a>), ImportError> {
        if !self.is_keyed {
            return Ok((event.f.into(), event.value));
        }
        let unnamed = || {
            event.value.error(format!("{} names no queue, as [key element] does", event.value.text))
        };
        let (name, value) = event.value.pair().ok_or_else(unnamed)?;
        Ok((format!("{} {}", event.f, canonical(name)).into(), value))
    }
}

impl Workload for FifoQueues {
    const MODEL: Model = Model::Kv;

    fn invoke_to_op(&mut self, event: &Event<'_>) -> Result<Op, ImportError> {
        let (key, value) = self.split_value(event)?;
        match event.f {
            "enqueue" if value.is_nil() => {
                Err(value.error("nil is not an element: it stands for an empty queue"))
            }
            "enqueue" => Ok(KvOp::Append { key, value: self.lists.of([value]) }.into()),
            "dequeue" | "drain" => Ok(KvOp::Get { key }.into()),
            _ => Err(event.unknown_function(":enqueue, :dequeue and :drain")),
        }
    }

    fn ok_to_result(&mut self, _invoked: &Op, event: &Event<'_>) -> Result<OpResult, ImportError> {
        if event.f == "enqueue" {
            return Ok(KvResult::Append {}.into());
        }
        let (_, value) = self.split_value(event)?;
        Ok(KvResult::Get { value: Some(self.lists.of(taken(&Event { value, ..*event })?)) }.into())
    }
}
