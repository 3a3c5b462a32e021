//! Maelstrom's echo. An `:echo` gets the payload of its answer from the key `echo PAYLOAD`. The
//! workload's own rules judge it, not those of the model `kv`.

use crate::import::ImportError;
use crate::import::canonical_values::canonical;
use crate::import::edn::Form;
use crate::import::event_pairing::{ProcessEvent, Workload};
use crate::{KvOp, KvResult, Model, Op, OpResult};

pub(super) struct Echo;

impl Workload for Echo {
    const MODEL: Model = Model::Kv;

    fn invoke_to_op(&mut self, event: &ProcessEvent<'_>) -> Result<Op, ImportError> {
        if event.f != "echo" {
            return Err(event.unknown_function(":echo"));
        }
        Ok(KvOp::Get { key: format!("echo {}", canonical(event.value)).into() }.into())
    }

    /// Maelstrom records the whole body of the answer.
    fn ok_to_result(
        &mut self,
        _invoked: &Op,
        event: &ProcessEvent<'_>,
    ) -> Result<OpResult, ImportError> {
        let payload = event.value.get("echo").unwrap_or(Form::nil(event.at));
        Ok(KvResult::Get { value: Some(canonical(payload).as_ref().into()) }.into())
    }

    fn argument<'a>(&self, _f: &str, value: Form<'a>) -> Form<'a> {
        Form::nil(value.at)
    }
}
