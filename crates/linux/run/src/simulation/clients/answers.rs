//! What a client's result has to say. A history may leave out what was read, but a client that did
//! so would pass every run. The reader of histories checks the types of what is there.

use quorate_history::Model;
use serde_json::Value;

use crate::plan::Plan;
use crate::workloads::maelstrom;

/// Refuses the result of a successful operation if it lacks what the checker judges.
pub(super) fn check_result(plan: &Plan, operation: &Value, result: &Value) -> Result<(), String> {
    match plan.maelstrom_workload() {
        Some(workload) => maelstrom::check_result(workload, operation, result)
            .map_err(|why| format!("as the result of {operation}, {why}")),
        None => check_by_model(plan.clients.model(), operation, result),
    }
}

fn check_by_model(model: Model, operation: &Value, result: &Value) -> Result<(), String> {
    let (name, is_given): (_, fn(&Value) -> bool) = match (model, operation["f"].as_str()) {
        (Model::Register, Some("read")) | (Model::Kv, Some("get")) => ("value", |_| true),
        (Model::Register, Some("cas")) | (Model::Etcd, Some("txn")) => {
            ("succeeded", Value::is_boolean)
        }
        (Model::Kv, Some("txn")) => ("responses", Value::is_array),
        (Model::Etcd, Some("range")) if !result["count"].is_number() => ("kvs", Value::is_array),
        _ => return Ok(()),
    };
    match result.get(name) {
        None => return Err(format!("the result of {operation} needs the field \"{name}\"")),
        Some(field) if !is_given(field) => {
            let kind = if name == "succeeded" { "true or false" } else { "a list" };
            return Err(format!("the result of {operation} needs {kind} in \"{name}\""));
        }
        Some(_) => {}
    }
    let mut parts = operation["ops"].as_array().into_iter().flatten().enumerate();
    parts.try_for_each(|(at, part)| check_by_model(model, part, &result["responses"][at]))
}
