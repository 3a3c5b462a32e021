//! Jepsen's tests of FIFO queues. An `:enqueue` appends its element to the key `enqueue`; a
//! `:dequeue` and a `:drain` get theirs from the keys `dequeue` and `drain`. The name of an
//! independent queue follows in the key, after a space. The workload's own rules judge them, not
//! those of the model `kv`.

use super::queues::taken;
use crate::import::ImportError;
use crate::import::canonical_values::ListWriter;
use crate::import::event_pairing::{ProcessEvent, Workload};
use crate::import::independent_keys::function_and_key;
use crate::{KvOp, KvResult, Model, Op, OpResult};

#[derive(Default)]
pub(super) struct FifoQueues {
    lists: ListWriter,
}

impl Workload for FifoQueues {
    const MODEL: Model = Model::Kv;

    fn invoke_to_op(&mut self, event: &ProcessEvent<'_>) -> Result<Op, ImportError> {
        let (key, value) = (function_and_key(event), event.value);
        match event.f {
            "enqueue" if value.is_nil() => {
                Err(value.error("nil is not an element: it stands for an empty queue"))
            }
            "enqueue" => Ok(KvOp::Append { key, value: self.lists.of([value]) }.into()),
            "dequeue" | "drain" => Ok(KvOp::Get { key }.into()),
            _ => Err(event.unknown_function(":enqueue, :dequeue and :drain")),
        }
    }

    fn ok_to_result(
        &mut self,
        _invoked: &Op,
        event: &ProcessEvent<'_>,
    ) -> Result<OpResult, ImportError> {
        if event.f == "enqueue" {
            return Ok(KvResult::Append {}.into());
        }
        Ok(KvResult::Get { value: Some(self.lists.of(taken(event)?)) }.into())
    }
}
