//! Jepsen's tests of id generators. A `:generate` gets its id from the key `generate`. The
//! workload's own rules judge the ids, not those of the model `kv`.

use crate::import::ImportError;
use crate::import::canonical_values::ListWriter;
use crate::import::event_pairing::{ProcessEvent, Workload};
use crate::import::independent_keys::function_and_key;
use crate::{KvOp, KvResult, Model, Op, OpResult};

#[derive(Default)]
pub(super) struct UniqueIds(ListWriter);

impl Workload for UniqueIds {
    const MODEL: Model = Model::Kv;

    fn invoke_to_op(&mut self, event: &ProcessEvent<'_>) -> Result<Op, ImportError> {
        match event.f {
            "generate" => Ok(KvOp::Get { key: function_and_key(event) }.into()),
            _ => Err(event.unknown_function(":generate")),
        }
    }

    fn ok_to_result(
        &mut self,
        _invoked: &Op,
        event: &ProcessEvent<'_>,
    ) -> Result<OpResult, ImportError> {
        Ok(KvResult::Get { value: Some(self.0.of([event.value])) }.into())
    }
}
