//! What the result of each request has to hold. As in Maelstrom, null counts as an empty list.

use serde_json::{Map, Value, json};

use super::Workload;

/// The one field of a result.
pub(crate) struct Field {
    pub(crate) name: &'static str,
    /// What it has to hold, in words.
    shape: &'static str,
    fits: fn(&Value) -> bool,
}

/// The field of the result of a request, if it has one.
pub(crate) fn field_of(workload: Workload, request: &str) -> Option<Field> {
    let (name, shape, fits): (_, _, fn(&Value) -> bool) = match (request, workload) {
        ("echo", _) => ("echo", "", |_| true),
        ("generate", _) => ("id", "", |_| true),
        ("read", Workload::LinKv) => ("value", "", |_| true),
        ("read", Workload::Broadcast) => ("messages", "a list", |it| is_list_of(it, |_| true)),
        ("read", Workload::GSet) => ("value", "a list", |it| is_list_of(it, |_| true)),
        ("read", _) => ("value", "an integer", Value::is_i64),
        ("send", _) => ("offset", "an integer", Value::is_i64),
        ("poll", _) => ("msgs", "an object with a list of [offset, message] for each key", |it| {
            is_object_of(it, |pairs| is_list_of(pairs, |it| has_length(it, 2) && it[0].is_i64()))
        }),
        ("list_committed_offsets", _) => {
            ("offsets", "an object with an integer for each key", |it| {
                is_object_of(it, Value::is_i64)
            })
        }
        ("txn", _) => ("txn", "a list of [operation, key, value]", |it| {
            is_list_of(it, |part| has_length(part, 3))
        }),
        _ => return None,
    };
    Some(Field { name, shape, fits })
}

fn is_list_of(value: &Value, fits: fn(&Value) -> bool) -> bool {
    value.is_null() || value.as_array().is_some_and(|list| list.iter().all(fits))
}

fn is_object_of(value: &Value, fits: fn(&Value) -> bool) -> bool {
    value.as_object().is_some_and(|object| object.values().all(fits))
}

fn has_length(value: &Value, length: usize) -> bool {
    value.as_array().is_some_and(|list| list.len() == length)
}

/// Refuses the body of a reply that Maelstrom would refuse, if only for a field too many.
pub(crate) fn check_reply(workload: Workload, request: &Value, body: &Value) -> Result<(), String> {
    let kind = request["f"].as_str().unwrap_or_default();
    let own = field_of(workload, kind).map(|field| field.name);
    let is_extra = |field: &&String| {
        !["type", "msg_id", "in_reply_to"].into_iter().chain(own).any(|known| known == *field)
    };
    let why = if body["type"] != format!("{kind}_ok") {
        format!("it needs the type \"{kind}_ok\" or \"error\"")
    } else if let Err(why) = check_result(workload, request, body) {
        why
    } else if let Some(field) = body.as_object().into_iter().flat_map(Map::keys).find(is_extra) {
        format!("it must not have the field {}", json!(field))
    } else if body.get("msg_id").is_some_and(|id| !id.is_i64() && !id.is_u64()) {
        "it needs an integer in \"msg_id\", or no such field".to_owned()
    } else {
        return Ok(());
    };
    Err(format!("as the reply to {kind}, {why}"))
}

/// Refuses a result that lacks what the checker judges, or that answers another operation.
pub(crate) fn check_result(
    workload: Workload,
    operation: &Value,
    result: &Value,
) -> Result<(), String> {
    let request = operation["f"].as_str().unwrap_or_default();
    let Some(Field { name, shape, fits }) = field_of(workload, request) else { return Ok(()) };
    let value = result.get(name).ok_or_else(|| format!("it needs the field \"{name}\""))?;
    if !fits(value) {
        return Err(format!("it needs {shape} in \"{name}\""));
    }
    let Some(asked) = operation["txn"].as_array() else { return Ok(()) };
    if !has_length(value, asked.len()) {
        return Err("its \"txn\" needs each operation of the request, in their order".to_owned());
    }
    for (asked, answer) in asked.iter().zip(value.as_array().into_iter().flatten()) {
        let is_read = asked[0] == "r";
        if (0..if is_read { 2 } else { 3 }).any(|at| asked[at] != answer[at]) {
            return Err(format!("{answer} in its \"txn\" does not answer {asked}"));
        } else if is_read
            && workload == Workload::TxnListAppend
            && !is_list_of(&answer[2], |_| true)
        {
            return Err(format!("{answer} in its \"txn\" needs a list or null"));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reply_has_an_integer_as_its_id_or_none() {
        let is_accepted = |id: Value| {
            let body = json!({ "type": "add_ok", "in_reply_to": 1, "msg_id": id });
            check_reply(Workload::GSet, &json!({ "f": "add" }), &body).is_ok()
        };
        assert_eq!([json!(0), json!(null), json!("4")].map(is_accepted), [true, false, false]);
    }

    #[test]
    fn a_result_of_another_shape_is_refused() {
        let txn = json!({ "f": "txn", "txn": [["r", 1, null], ["append", 1, 2]] });
        let of_txn = |parts| (Workload::TxnListAppend, txn.clone(), json!({ "txn": parts }));
        let (read, poll) = (json!({ "f": "read" }), json!({ "f": "poll" }));
        for ((workload, operation, result), is_accepted) in [
            ((Workload::Broadcast, read.clone(), json!({ "messages": null })), true),
            ((Workload::Broadcast, read.clone(), json!({ "value": [] })), false),
            ((Workload::GCounter, read, json!({ "value": 1.5 })), false),
            ((Workload::Kafka, poll.clone(), json!({ "msgs": { "0": [[0, "a"]] } })), true),
            ((Workload::Kafka, poll, json!({ "msgs": { "0": [0, 1] } })), false),
            (of_txn(json!([["r", 1, [1]], ["append", 1, 2]])), true),
            (of_txn(json!([["r", 1, 1], ["append", 1, 2]])), false),
            (of_txn(json!([["r", 1, null], ["append", 1, 3]])), false),
            (of_txn(json!([["r", "1", null], ["append", 1, 2]])), false),
            (of_txn(json!([["r", 1, null]])), false),
        ] {
            assert_eq!(
                check_result(workload, &operation, &result).is_ok(),
                is_accepted,
                "{result}"
            );
        }
    }
}
