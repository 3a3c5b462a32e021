//! The answers that a report blames in small invalid etcd histories.

use std::fs;
use std::path::Path;

use quorate_checker::{Guarantee, Options, ValidPrefix, Verdict, check, longest_valid_prefix};
use quorate_history::{History, OperationId};
use serde_json::{Value as Json, json};

fn onset_of(history: &History) -> ValidPrefix {
    let options = Options::default();
    let verdict = check(history, &options).verdict;
    let Verdict::Invalid(violation) = verdict else { panic!("{verdict:?}") };
    longest_valid_prefix(history, &violation, &options).expect("it is small")
}

/// Clients put values to a key, and get no answer. Then others read that key at revision 2.
/// Operations are numbered from 1.
fn reads_of_revision_2(asked: &[&str], read: &[&str]) -> History {
    let header = json!({"format": "quorate-history", "version": 1, "model": "etcd", "source": {}});
    let mut lines = vec![header];
    let mut add = |id: usize, kind: &str, name: &str, what: Json| {
        let time = 10 * lines.len();
        lines.push(json!({"time": time, "client": id, "id": id, "type": kind, name: what}));
    };
    for (id, value) in (1..).zip(asked) {
        add(id, "invoke", "op", json!({"f": "put", "key": "a", "value": value}));
    }
    for (id, value) in (1 + asked.len()..).zip(read) {
        let kv = json!({"key": "a", "value": value, "create": 2, "mod": 2, "version": 1});
        add(id, "invoke", "op", json!({"f": "range", "key": "a"}));
        add(id, "ok", "result", json!({"revision": 2, "kvs": [kv], "count": 1, "more": false}));
    }
    let lines: Vec<String> = lines.iter().map(Json::to_string).collect();
    History::read(lines.join("\n").as_bytes()).expect("a history")
}

#[test]
fn an_answer_that_no_operation_can_have_led_to_is_blamed_alone() {
    for (read, wrong) in [(["good", "nonsense"], 3), (["nonsense", "good"], 2)] {
        let history = reads_of_revision_2(&["good"], &read);
        let found = onset_of(&history);
        assert_eq!(found.violation.operations, [OperationId(wrong)], "{}", found.violation);
        assert_eq!(found.suspects, [OperationId(wrong)]);
        let Verdict::Invalid(of_all) = check(&history, &Options::default()).verdict else {
            panic!("it was invalid");
        };
        assert_eq!(of_all.operations, [OperationId(wrong)], "{of_all}");
    }
}

#[test]
fn answers_that_contradict_each_other_are_all_blamed() {
    let found = onset_of(&reads_of_revision_2(&["one", "other"], &["one", "other"]));
    assert!(found.violation.message.contains("contradict each other"), "{}", found.violation);
    assert_eq!(found.violation.operations, [3, 4].map(OperationId));
    assert_eq!(found.suspects, [3, 4].map(OperationId));
}

#[test]
fn a_wrong_expiry_is_blamed_with_the_grant_and_the_last_renewal() {
    for (file, operations) in [
        ("etcd-lease-expired-early", &[6, 5, 1][..]),
        ("etcd-lease-ends-in-two-revisions", &[6, 5, 1]),
        ("etcd-lease-leaves-a-key", &[5, 4, 1]),
    ] {
        let path = format!("histories/invalid/{file}.jsonl");
        let bytes = fs::read(Path::new(env!("CARGO_MANIFEST_DIR")).join("../..").join(path))
            .expect("a file");
        let ValidPrefix { violation, .. } =
            onset_of(&History::read(&bytes[..]).expect("a history"));
        assert_eq!(violation.guarantee, Guarantee::Leases, "{file}: {violation}");
        let mut named = violation.operations.clone();
        named.sort_by_key(|id| std::cmp::Reverse(*id));
        let operations: Vec<_> = operations.iter().copied().map(OperationId).collect();
        assert_eq!(named, operations, "{file}: {violation}");
    }
}
