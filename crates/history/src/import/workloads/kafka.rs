//! Jepsen's and Maelstrom's tests of logs like Kafka's, in the encoding that [`crate::log_calls`]
//! reads.

use std::fmt::Write;

use crate::import::canonical_values::{element, unquoted};
use crate::import::edn::{Form, Kind};
use crate::import::event_pairing::{ProcessEvent, Type, Workload, invocations, of_clients};
use crate::import::{Import, ImportError};
use crate::{KvOp, KvResult, Model, Op, OpResult};

pub(super) struct Kafka;

impl Kafka {
    /// Whether the first micro-operation is one of logs, or there is none and no `:txn`.
    pub(super) fn is_in(events: &[ProcessEvent<'_>]) -> bool {
        let first = invocations(events).filter(|it| has_parts(it)).find_map(|event| {
            let function = event.value.items().next()?.items().next().and_then(Form::word);
            Some(event.f != "txn" || matches!(function, Some("send" | "poll")))
        });
        first.unwrap_or_else(|| invocations(events).all(|event| event.f != "txn"))
    }
}

fn has_parts(event: &ProcessEvent<'_>) -> bool {
    matches!(event.f, "send" | "poll" | "txn")
}

/// Notes in the header what the verdict on these events does not cover.
pub(super) fn note_gaps(events: &[ProcessEvent<'_>], import: &mut Import<'_>) {
    if invocations(events).any(|event| event.f == "subscribe") {
        import.leave_out("skips and repetitions between polls, which :subscribe allows");
    }
    let has_answer = |form| match Part::of(form) {
        Ok(Part::Send { offset, .. }) => !offset.is_nil(),
        Ok(Part::Poll(logs)) => logs.is_some_and(|it| it.entries().next().is_some()),
        Err(_) => false,
    };
    let mut unfinished = of_clients(events).filter(|it| matches!(it.kind, Type::Fail | Type::Info));
    if unfinished.any(|event| has_parts(event) && event.value.items().any(has_answer)) {
        import.leave_out("offsets and messages in operations that end with :fail or :info");
    }
}

/// A micro-operation. An offset that is not known is nil.
enum Part<'a> {
    Send { key: Form<'a>, offset: Form<'a>, value: Form<'a> },
    Poll(Option<Form<'a>>),
}

impl<'a> Part<'a> {
    fn of(form: Form<'a>) -> Result<Self, ImportError> {
        let (mut items, nil) = (form.items(), Form::nil(form.at));
        match (items.next().and_then(Form::word), items.next(), items.next(), items.next()) {
            (Some("send"), Some(key), Some(value), None) => {
                let (offset, value) = value.pair().unwrap_or((nil, value));
                Ok(Self::Send { key, offset, value })
            }
            (Some("poll"), logs, None, None) => Ok(Self::Poll(logs)),
            _ => Err(form.error(format!("{} is neither [:send key value] nor [:poll]", form.text))),
        }
    }

    fn all_of(event: &ProcessEvent<'a>) -> Result<Vec<Self>, ImportError> {
        if event.value.kind != Kind::Sequence {
            return Err(event.value.error(format!(
                "the :value of a :{} is a vector, as in [[:send key value] [:poll]]",
                event.f
            )));
        }
        event.value.items().map(Self::of).collect()
    }

    fn request(&self) -> KvOp {
        let key = match self {
            Self::Send { key, value, .. } => {
                format!("send {} {}", unquoted(*key), element(*value)).into()
            }
            Self::Poll(_) => "poll".into(),
        };
        KvOp::Get { key }
    }

    /// `rebalanced` has the keys whose consumers changed during the operation.
    fn answer(&self, rebalanced: &[String]) -> Result<KvResult, ImportError> {
        let text = match *self {
            Self::Send { offset, .. } => offset_text(offset)?,
            Self::Poll(Some(logs)) => polled(logs, rebalanced)?,
            // Maelstrom's `history.edn` may lack the answers of the final polls.
            Self::Poll(None) => return Ok(KvResult::Get { value: None }),
        };
        Ok(KvResult::Get { value: Some(text.into()) })
    }
}

fn offset_text(offset: Form<'_>) -> Result<String, ImportError> {
    match offset.integer() {
        Some(number) => Ok(number.to_string()),
        None if offset.is_nil() => Ok("nil".to_owned()),
        None => Err(offset.error(format!("an offset is a whole number, not {}", offset.text))),
    }
}

fn polled(logs: Form<'_>, rebalanced: &[String]) -> Result<String, ImportError> {
    let misshapen = |form: Form<'_>| {
        form.error(format!("a poll returns {{key [[offset value] …]}}, and has {} here", form.text))
    };
    if !matches!(logs.kind, Kind::Map | Kind::Nil) {
        return Err(misshapen(logs));
    }
    let mut text: String = rebalanced.iter().flat_map(|key| [key, " rebalanced, "]).collect();
    for (key, messages) in logs.entries() {
        if !matches!(messages.kind, Kind::Sequence | Kind::Nil) {
            return Err(misshapen(messages));
        }
        let key = unquoted(key);
        for message in messages.items() {
            let (offset, value) = message.pair().ok_or_else(|| misshapen(message))?;
            _ = write!(text, "{key} {} {}, ", offset_text(offset)?, element(value));
        }
    }
    text.truncate(text.len().saturating_sub(", ".len()));
    Ok(text)
}

impl Workload for Kafka {
    const MODEL: Model = Model::Kv;

    fn invoke_to_op(&mut self, event: &ProcessEvent<'_>) -> Result<Op, ImportError> {
        let keys = event.value;
        Ok(match event.f {
            _ if has_parts(event) => match &Part::all_of(event)?[..] {
                [part] => part.request(),
                parts => KvOp::Txn { ops: parts.iter().map(Part::request).collect() },
            },
            "assign" | "subscribe" if !keys.is_collection() => {
                return Err(keys.error(format!("{} is not a vector of keys", keys.text)));
            }
            "assign" | "subscribe" => {
                let rewinds =
                    event.rare_field("seek-to-beginning?").is_some_and(|it| it.text != "false");
                let f = if rewinds && event.f == "assign" { "assign-from-start" } else { event.f };
                let value: String = keys.items().map(|key| unquoted(key) + " ").collect();
                KvOp::Append { key: f.into(), value: value.into() }
            }
            "crash" | "debug-topic-partitions" => {
                KvOp::Append { key: event.f.into(), value: "".into() }
            }
            _ => {
                let known = ":send, :poll, :txn, :assign, :subscribe and :crash";
                return Err(event.unknown_function(known));
            }
        }
        .into())
    }

    fn ok_to_result(
        &mut self,
        invoked: &Op,
        event: &ProcessEvent<'_>,
    ) -> Result<OpResult, ImportError> {
        let requests = match invoked {
            Op::Kv(KvOp::Txn { ops }) => &ops[..],
            Op::Kv(op @ KvOp::Get { .. }) => std::slice::from_ref(op),
            _ => return Ok(KvResult::Append {}.into()),
        };
        let parts = Part::all_of(event)?;
        if !parts.iter().map(Part::request).eq(requests.iter().cloned()) {
            return Err(event.value.error("these are not the sends and polls of the invocation"));
        }
        let rebalances = event.rare_field("rebalance-log").into_iter().flat_map(Form::items);
        let rebalanced: Vec<String> = rebalances
            .filter_map(|it| it.get("keys"))
            .flat_map(Form::items)
            .map(unquoted)
            .collect();
        if let [part] = &parts[..] {
            return Ok(part.answer(&rebalanced)?.into());
        }
        let answers = parts.iter().map(|part| part.answer(&rebalanced));
        Ok(KvResult::Txn { responses: Some(answers.collect::<Result<_, _>>()?) }.into())
    }

    fn argument<'a>(&self, _f: &str, value: Form<'a>) -> Form<'a> {
        Form::nil(value.at)
    }
}
