//! Detects results whose fields are misspelt, or belong to another operation.
//!
//! The reader skips unknown fields, since newer writers may add some. But a result without a known
//! field proves nothing, and a verdict would claim to cover it.

use quorate_history_events::is_bare;
use quorate_history_events::well_formed::Validator;
use serde_json::Value as Json;

use super::result_fields::{ResultFields, answer};
use crate::{
    DeleteRangeResponse, EtcdOp, EtcdResponse, Event, EventKind, KvOp, KvResult, Op, OpResult,
    RangeResponse, RegisterOp, Step, Txn, TxnResponse,
};
use quorate_base::spelling::{closest, nearest};

/// The fields of the answer to an operation, besides its header; none for most writes.
fn fields_of(op: &Op) -> &'static [&'static str] {
    match op {
        Op::Register(RegisterOp::Read { .. } | RegisterOp::Add { .. })
        | Op::Kv(KvOp::Get { .. }) => &["value"],
        Op::Register(RegisterOp::Cas { .. }) => &["succeeded"],
        Op::Kv(KvOp::Txn { ops }) if ops.iter().any(|op| matches!(op, KvOp::Get { .. })) => {
            &["responses"]
        }
        Op::Register(RegisterOp::Write { .. }) | Op::Kv(_) => &[],
        Op::Etcd(op) => fields_of_etcd(op),
    }
}

const fn fields_of_etcd(op: &EtcdOp) -> &'static [&'static str] {
    match op {
        EtcdOp::Put(put) if put.prev_kv => &["prev_kv"],
        EtcdOp::Range(_) => &["kvs", "count", "more"],
        EtcdOp::DeleteRange(_) => &["deleted", "prev_kvs"],
        EtcdOp::Txn(_) => &["succeeded", "responses"],
        EtcdOp::LeaseGrant { .. }
        | EtcdOp::LeaseKeepAlive { .. }
        | EtcdOp::LeaseTimeToLive { .. } => &["id", "ttl"],
        EtcdOp::Lock { .. } => &["key"],
        _ => &[],
    }
}

/// Whether the operation has to return some state of the store. An addition need not.
pub(crate) fn returns_state(op: &Op) -> bool {
    !fields_of(op).is_empty() && !matches!(op, Op::Register(RegisterOp::Add { .. }))
}

/// Whether the result has an observed field, or needs none.
pub(crate) fn is_observed(given: &OpResult, op: &Op) -> bool {
    if fields_of(op).is_empty() {
        return true;
    }
    match (given, answer(ResultFields::default(), op)) {
        (OpResult::Etcd(given), Ok(OpResult::Etcd(nothing))) => given.response != nothing.response,
        (given, nothing) => nothing.as_ref() != Ok(given),
    }
}

/// Whether an answer shows anything of the state of the store.
pub(crate) fn shows_state(given: &OpResult, op: &Op) -> bool {
    !fields_of(op).is_empty() && is_observed(given, op)
}

/// Whether a part of a result, such as a key or a response in a transaction, has no observed field.
/// Usually the file has none either, but a field may be misspelt.
pub(crate) fn may_be_misread(event: &Event, validator: &Validator) -> bool {
    let EventKind::Operation { client, id, step } = &event.kind else { return false };
    match step {
        Step::Ok(answer) => {
            validator.open(*client, *id).is_some_and(|op| has_unobserved_part(answer, op))
        }
        Step::Watch(response) => response
            .events
            .iter()
            .any(|it| is_bare(&it.kv) || it.prev_kv.iter().flatten().any(is_bare)),
        _ => false,
    }
}

pub(crate) fn has_unobserved_part(answer: &OpResult, op: &Op) -> bool {
    match (answer, op) {
        (OpResult::Kv(KvResult::Txn { responses: Some(responses) }), _) => {
            responses.iter().any(|answer| matches!(answer, KvResult::Get { value: None }))
        }
        (OpResult::Etcd(answer), Op::Etcd(op)) => has_gap(&answer.response, op),
        _ => false,
    }
}

fn has_gap(answer: &EtcdResponse, op: &EtcdOp) -> bool {
    match (answer, op) {
        (EtcdResponse::Put(put), _) => put.prev_kv.iter().flatten().any(is_bare),
        (EtcdResponse::Range(range), _) => range.kvs.iter().flatten().any(is_bare),
        (EtcdResponse::DeleteRange(delete), _) => delete.prev_kvs.iter().flatten().any(is_bare),
        (EtcdResponse::Txn(answer), EtcdOp::Txn(txn)) => {
            let branch = taken(txn, answer.succeeded);
            let mut parts = answer.responses.iter().flatten().zip(branch);
            parts.any(|(answer, op)| {
                let is_empty = match answer {
                    EtcdResponse::Put(answer) => answer.prev_kv.is_none(),
                    EtcdResponse::Range(answer) => *answer == RangeResponse::default(),
                    EtcdResponse::DeleteRange(answer) => *answer == DeleteRangeResponse::default(),
                    EtcdResponse::Txn(answer) => *answer == TxnResponse::default(),
                    _ => false,
                };
                is_empty && !fields_of_etcd(op).is_empty() || has_gap(answer, op)
            })
        }
        _ => false,
    }
}

fn taken(txn: &Txn, succeeded: Option<bool>) -> &[EtcdOp] {
    match succeeded {
        Some(true) => &txn.then,
        Some(false) => &txn.or_else,
        None => &[],
    }
}

const HEADER: [&str; 3] = ["revision", "member", "term"];

/// Describes a misspelt field of a result, or a part of it that has only unexpected fields.
pub(crate) fn find(result: &str, op: &Op) -> Option<String> {
    find_in_result(&serde_json::from_str(result).ok()?, op)
}

/// Like [`find`], for a result that is parsed already.
pub(crate) fn find_in_result(found: &Json, op: &Op) -> Option<String> {
    match op {
        Op::Etcd(op) => find_in_etcd(found, op),
        Op::Kv(KvOp::Txn { ops }) => {
            let parts = found.get("responses").and_then(Json::as_array).into_iter().flatten();
            let mut parts = parts.zip(ops);
            let of_part = |(found, op): (&Json, &KvOp)| {
                find_in(found, fields_of(&Op::Kv(op.clone())), &HEADER)
            };
            find_in(found, fields_of(op), &HEADER).or_else(|| parts.find_map(of_part))
        }
        op => find_in(found, fields_of(op), &HEADER),
    }
}

/// Like [`find`], for a watch response.
pub(crate) fn find_in_watch_response(result: &str) -> Option<String> {
    let found: Json = serde_json::from_str(result).ok()?;
    let known = ["events", "progress", "compact_revision", "fragment"];
    let of_event = |event: &Json| {
        find_in(event, &["kv", "prev_kv"], &["type"])
            .or_else(|| ["kv", "prev_kv"].iter().find_map(|name| find_in_key(event.get(name)?)))
    };
    let mut events = found.get("events").and_then(Json::as_array).into_iter().flatten();
    find_in(&found, &known, &HEADER).or_else(|| events.find_map(of_event))
}

fn find_in_etcd(found: &Json, op: &EtcdOp) -> Option<String> {
    if let Some(wrong) = find_in(found, fields_of_etcd(op), &HEADER) {
        return Some(wrong);
    }
    let list = |name: &str| found.get(name).and_then(Json::as_array).into_iter().flatten();
    match op {
        EtcdOp::Put(_) => find_in_key(found.get("prev_kv")?),
        EtcdOp::Range(_) => list("kvs").find_map(find_in_key),
        EtcdOp::DeleteRange(_) => list("prev_kvs").find_map(find_in_key),
        EtcdOp::Txn(txn) => {
            let branch = taken(txn, found.get("succeeded").and_then(Json::as_bool));
            list("responses").zip(branch).find_map(|(found, op)| find_in_etcd(found, op))
        }
        _ => None,
    }
}

fn find_in_key(found: &Json) -> Option<String> {
    find_in(found, &["value", "create", "mod", "version", "lease"], &["key"])
}

/// Checks one object. `known` are its data fields; `besides` are valid too, but show no state.
fn find_in(found: &Json, known: &[&str], besides: &[&str]) -> Option<String> {
    let found = found.as_object()?;
    let is_silent = !known.iter().any(|name| found.contains_key(*name));
    let is_unknown = |name: &&String| !known.contains(&&name[..]) && !besides.contains(&&name[..]);
    found.keys().filter(is_unknown).find_map(|unknown| {
        let missing = known.iter().copied().filter(|name| !found.contains_key(*name));
        if is_silent {
            let (list, nearest) = (known.join("\", \""), nearest(unknown, missing)?);
            return Some(format!(
                "nothing of its answer was read: there is \"{unknown}\", but the expected fields are \
                 \"{list}\"; did you mean \"{nearest}\"?"
            ));
        }
        let meant = closest(unknown, missing)?;
        Some(format!("there is a field \"{unknown}\" in it: did you mean \"{meant}\"?"))
    })
}

#[cfg(test)]
mod tests {
    use crate::{History, Model};

    /// What is said of an answer to an operation, with the rest of its history.
    fn error(model: Model, op: &str, kind: &str, result: &str) -> Option<String> {
        let text = format!(
            r#"{{"format":"quorate-history","version":1,"model":"{model}"}}
{{"time":1,"client":1,"id":1,"type":"invoke","op":{op}}}
{{"time":2,"client":1,"id":1,"type":"{kind}","result":{result}}}"#
        );
        History::read(text.as_bytes()).err().map(|error| error.to_string())
    }

    #[test]
    fn a_misspelt_field_is_found_however_deep_it_is_in_an_answer() {
        let range = r#"{"f":"range","key":"a"}"#;
        let txn = format!(r#"{{"f":"txn","then":[{range}]}}"#);
        let texts =
            r#"{"f":"txn","ops":[{"f":"get","key":"x"},{"f":"append","key":"y","value":"b"}]}"#;
        let watch = r#"{"f":"watch","key":"a"}"#;
        let key = r#"{"key":"a","valeu":"7","create":2,"mod":2,"version":1}"#;
        for (model, op, kind, result, meant) in [
            (Model::Etcd, range, "ok", format!(r#"{{"kvs":[{key}],"count":1}}"#), "value"),
            (Model::Etcd, range, "ok", r#"{"revision":2,"kvs":[],"cuont":1}"#.into(), "count"),
            (
                Model::Etcd,
                &txn,
                "ok",
                format!(r#"{{"succeeded":true,"responses":[{{"kvs":[{key}]}}]}}"#),
                "value",
            ),
            (
                Model::Etcd,
                &txn,
                "ok",
                r#"{"succeeded":true,"responses":[{"prev_kv":null}]}"#.into(),
                "kvs",
            ),
            (Model::Kv, texts, "ok", r#"{"responses":[{"valeu":"ab"},{}]}"#.into(), "value"),
            (Model::Kv, texts, "ok", r#"{"responses":[{"version":"ab"},{}]}"#.into(), "value"),
            (
                Model::Etcd,
                watch,
                "watch",
                format!(r#"{{"events":[{{"type":"put","kv":{key}}}]}}"#),
                "value",
            ),
            (Model::Etcd, watch, "watch", r#"{"revision":2,"event":[]}"#.into(), "events"),
        ] {
            let error =
                error(model, op, kind, &result).unwrap_or_else(|| panic!("{result} is read"));
            assert!(error.ends_with(&format!("did you mean \"{meant}\"?")), "{result}: {error}");
        }
        for (op, kind, result) in [
            (range, "ok", r#"{"kvs":[{"key":"a","value":"7","took":1}],"zone":1}"#),
            (range, "ok", r#"{"kvs":[{"key":"a"}]}"#),
            (&txn, "ok", r#"{"succeeded":true,"responses":[{}]}"#),
            (watch, "watch", r#"{"revision":2,"zone":"z","events":[]}"#),
        ] {
            assert_eq!(error(Model::Etcd, op, kind, result), None, "{result}");
        }
    }
}
