//! Jepsen's tests of id generators. A `:generate` gets its id from the key `generate`. The
//! workload's own rules judge the ids, not those of the model `kv`.

use crate::import::Fault;
use crate::import::canonical_values::ListWriter;
use crate::import::events::{Event, Workload};
use crate::{KvOp, KvResult, Model, Op, OpResult};

#[derive(Default)]
pub(super) struct UniqueIds(ListWriter);

impl Workload for UniqueIds {
    const MODEL: Model = Model::Kv;

    fn ask(&mut self, event: &Event<'_>) -> Result<Op, Fault> {
        match event.f {
            "generate" => Ok(KvOp::Get { key: event.f.into() }.into()),
            _ => Err(event.unknown_function(":generate")),
        }
    }

    fn answer(&mut self, _asked: &Op, event: &Event<'_>) -> Result<OpResult, Fault> {
        Ok(KvResult::Get { value: Some(self.0.of([event.value])) }.into())
    }
}
