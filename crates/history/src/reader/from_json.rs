//! Reads operations and results that are parsed already, by the rules of a history's file.

use serde::Deserialize as _;
use serde_json::Value as Json;

use super::misspelt_fields::{find_in_result, has_unobserved_part, is_observed};
use super::result_fields::{ResultFields, answer};
use super::unchecked_input::is_known;
use crate::{EtcdOp, KvOp, Model, Op, OpResult, Problem, RegisterOp};

/// Reads the field `op` of an invocation.
///
/// # Errors
/// If it is no operation of the model.
pub fn operation(op: &Json, model: Model) -> Result<Op, Problem> {
    let op = match model {
        Model::Register => RegisterOp::deserialize(op).map(Op::from),
        Model::Kv => KvOp::deserialize(op).map(Op::from),
        Model::Etcd => EtcdOp::deserialize(op).map(Op::from),
    };
    op.map_err(|error| super::operation_problem(model, error.to_string()))
}

/// Reads the field `result` of the answer to `op`.
///
/// # Errors
/// Why it does not answer that operation.
pub fn result(result: &Json, op: &Op) -> Result<OpResult, String> {
    let fields = ResultFields::deserialize(result).map_err(|error| error.to_string())?;
    let answer = answer(fields, op)?;
    let may_be_misspelt =
        !is_observed(&answer, op) || has_unobserved_part(&answer, op) || has_unknown_field(result);
    let misspelt = if may_be_misspelt { find_in_result(result, op) } else { None };
    misspelt.map_or(Ok(answer), Err)
}

fn has_unknown_field(value: &Json) -> bool {
    match value {
        Json::Object(fields) => {
            fields.iter().any(|(name, value)| !is_known(name) || has_unknown_field(value))
        }
        Json::Array(items) => items.iter().any(has_unknown_field),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::{EventKind, History, ReadError, Step};

    fn from_file(model: Model, op: &Json, result: &Json) -> Result<OpResult, String> {
        let lines = [
            json!({ "format": "quorate-history", "version": 1, "model": model }),
            json!({ "time": 1, "client": 1, "id": 1, "type": "invoke", "op": op }),
            json!({ "time": 2, "client": 1, "id": 1, "type": "ok", "result": result }),
        ];
        match History::read(lines.map(|line| line.to_string()).join("\n").as_bytes()) {
            Ok(history) => match &history.events()[1].kind {
                EventKind::Operation { step: Step::Ok(answer), .. } => Ok(answer.clone()),
                other => panic!("{other:?} is no answer"),
            },
            Err(ReadError::Line { problem: Problem::Result { message, .. }, .. }) => Err(message),
            Err(other) => panic!("{other}"),
        }
    }

    #[test]
    fn a_result_is_taken_or_refused_as_in_a_file() {
        let get = json!({ "f": "get", "key": "x" });
        let operations = [
            (Model::Register, json!({ "f": "read", "key": "x" })),
            (Model::Register, json!({ "f": "write", "key": "x", "value": 1 })),
            (Model::Register, json!({ "f": "cas", "key": "x", "old": 1, "new": 2 })),
            (Model::Kv, json!({ "f": "txn", "ops": [get] })),
            (Model::Kv, get),
            (Model::Etcd, json!({ "f": "range", "key": "x" })),
        ];
        let results = [
            json!({}),
            json!("ok"),
            json!({ "value": 1 }),
            json!({ "value": 1.5 }),
            json!({ "value": "a", "took": 3 }),
            json!({ "value": null, "succeeded": true }),
            json!({ "value": [] }),
            json!({ "valeu": 1 }),
            json!({ "succeeded": "yes" }),
            json!({ "revision": -1 }),
            json!({ "responses": [] }),
            json!({ "responses": [{ "value": "a" }] }),
            json!({ "responses": [{ "key": "a" }] }),
            json!({ "kvs": [], "cuont": 0 }),
            json!({ "kvs": [{ "key": "x", "count": 1 }] }),
        ];
        for (model, op) in &operations {
            let typed = operation(op, *model).expect("it is of the model");
            for given in &results {
                assert_eq!(result(given, &typed), from_file(*model, op, given), "{op}: {given}");
            }
        }
    }
}
