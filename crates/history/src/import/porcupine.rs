//! The `kv` histories among Porcupine's test data: puts, appends and gets of strings. They look
//! like Jepsen's, with the key beside the value.

use super::edn::Form;
use super::event_pairing::{ProcessEvent, Workload, of_clients};
use super::{FileFormat, Import, ImportError, independent_keys, key_names};
use crate::{Data, History, KvOp, KvResult, Model, Op, OpResult};

pub(super) fn is_function(f: &str) -> bool {
    matches!(f, "get" | "put" | "append")
}

/// Whether the events of a file in Jepsen's form, such as JSON, are Porcupine's.
pub(super) fn are_in(events: &[ProcessEvent<'_>]) -> bool {
    of_clients(events).next().is_some_and(|first| first.key.is_some() && is_function(first.f))
}

pub(super) fn record(
    mut events: Vec<ProcessEvent<'_>>,
    import: &mut Import<'_>,
) -> Result<History, ImportError> {
    import.source.insert("format".to_owned(), FileFormat::PorcupineKv.name().into());
    independent_keys::split(&mut events, None, import)?;
    key_names::keep_distinct(&mut events);
    import.record(None, Kv, events.into_iter().map(Ok))
}

struct Kv;

impl Workload for Kv {
    const MODEL: Model = Model::Kv;

    fn invoke_to_op(&mut self, event: &ProcessEvent<'_>) -> Result<Op, ImportError> {
        let key = event
            .key_name()
            .ok_or_else(|| ImportError::new(event.at, "this operation has no :key"))?;
        Ok(match event.f {
            "get" => KvOp::Get { key },
            "put" => KvOp::Put { key, value: text_of(event.value)? },
            "append" => KvOp::Append { key, value: text_of(event.value)? },
            _ => return Err(event.unknown_function(":get, :put and :append")),
        }
        .into())
    }

    fn ok_to_result(
        &mut self,
        invoked: &Op,
        event: &ProcessEvent<'_>,
    ) -> Result<OpResult, ImportError> {
        Ok(match invoked {
            Op::Kv(KvOp::Put { .. }) => KvResult::Put {},
            Op::Kv(KvOp::Append { .. }) => KvResult::Append {},
            _ => KvResult::Get { value: Some(text_of(event.value)?) },
        }
        .into())
    }
}

fn text_of(value: Form<'_>) -> Result<Data, ImportError> {
    match value.string() {
        Some(text) => Ok(text.as_ref().into()),
        _ => Err(value.error(format!("a value is text in quotation marks, not {}", value.text))),
    }
}
