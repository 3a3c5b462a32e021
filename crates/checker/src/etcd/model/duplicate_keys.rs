//! Finds a key that a transaction wrote twice. etcd refuses such transactions, so a success is
//! wrong in any state of the store.
//!
//! The check covers only the branches that were taken, and only what every version of etcd refuses:
//! two puts of a key, and a put within the range of a delete in the same or an enclosing branch.

use std::collections::BTreeSet;

use quorate_history::{Data, DeleteRange, EtcdOp, EtcdResponse, Txn, TxnResponse};

use super::key_range::in_range;

/// A key that this transaction has written twice.
pub(crate) fn written<'a>(txn: &'a Txn, answer: &TxnResponse) -> Option<&'a Data> {
    puts(txn, answer).err()
}

/// The keys that the transaction puts, or the duplicate key as an error.
fn puts<'a>(txn: &'a Txn, answer: &TxnResponse) -> Result<BTreeSet<&'a Data>, &'a Data> {
    let mut puts = BTreeSet::new();
    let Some(succeeded) = answer.succeeded else { return Ok(puts) };
    let taken = if succeeded { &txn.then } else { &txn.or_else };
    let answers = answer.responses.as_deref().unwrap_or_default();
    for (position, op) in taken.iter().enumerate() {
        let more = match (op, answers.get(position)) {
            (EtcdOp::Put(put), _) => BTreeSet::from([&put.key]),
            (EtcdOp::Txn(nested), Some(EtcdResponse::Txn(answer))) => self::puts(nested, answer)?,
            _ => continue,
        };
        for key in more {
            if !puts.insert(key) {
                return Err(key);
            }
        }
    }
    let is_deleted = |key: &&Data| {
        taken.iter().any(|op| matches!(op, EtcdOp::DeleteRange(delete) if covers(delete, key)))
    };
    let deleted = puts.iter().copied().find(is_deleted);
    deleted.map_or(Ok(puts), Err)
}

fn covers(delete: &DeleteRange, key: &Data) -> bool {
    in_range(&delete.key, delete.range_end.as_ref(), key)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn twice(txn: serde_json::Value, answer: &TxnResponse) -> Option<Data> {
        let txn: Txn = serde_json::from_value(txn).expect("a transaction");
        written(&txn, answer).cloned()
    }

    fn taken(succeeded: bool, responses: Vec<EtcdResponse>) -> TxnResponse {
        TxnResponse { succeeded: Some(succeeded), responses: Some(responses) }
    }

    fn put(key: &str) -> serde_json::Value {
        json!({"f": "put", "key": key, "value": "v"})
    }

    fn delete(key: &str, range_end: &str) -> serde_json::Value {
        json!({"f": "delete_range", "key": key, "range_end": range_end})
    }

    #[test]
    fn a_key_put_twice_or_put_and_deleted_is_found_in_the_taken_branch() {
        let (yes, no) = (taken(true, Vec::new()), taken(false, Vec::new()));
        assert!(twice(json!({"then": [put("a"), put("a")]}), &yes).is_some());
        assert!(twice(json!({"then": [put("a"), put("a")]}), &no).is_none());
        assert!(twice(json!({"then": [put("a"), put("b")]}), &yes).is_none());
        assert!(twice(json!({"then": [put("b"), delete("a", "c")]}), &yes).is_some());
        assert!(twice(json!({"then": [put("c"), delete("a", "c")]}), &yes).is_none());
        assert!(twice(json!({"then": [delete("a", "\0"), put("c")]}), &yes).is_some());
    }

    #[test]
    fn a_nested_transaction_counts_with_the_one_around_it() {
        let within = json!({"f": "txn", "then": [put("a")], "else": [put("b")]});
        let taken = |succeeded| taken(true, vec![EtcdResponse::Txn(taken(succeeded, Vec::new()))]);
        let txn = |other| json!({"then": [within, other]});
        assert!(twice(txn(put("a")), &taken(true)).is_some());
        assert!(twice(txn(put("a")), &taken(false)).is_none());
        assert!(twice(txn(delete("a", "")), &taken(true)).is_some());
    }
}
