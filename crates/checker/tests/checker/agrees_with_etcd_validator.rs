//! The checker gives the same verdicts on watches as the validator in etcd's robustness tests.
//!
//! Most situations and their verdicts are the etcd authors' choice: they follow `TestValidateWatch`
//! in `tests/robustness/validate/validate_test.go` of etcd 3.6.5 (Apache-2.0), and a few are added.
//! The notation, the descriptions and the code are ours.
//!
//! Writes are requests in their order: `a=1` puts, `-a` deletes, and a comma joins the parts of a
//! transaction. A watch is of a key, of a prefix (`a*`) or of everything, and begins at a revision
//! (`@2`) or at its opening. Its responses are divided by semicolons: `^4` is progress, `#4` an
//! empty response, and `a=2@3~2<1@2` says that a put of revision 3 left the key as it was created
//! at revision 2, and replaced the value 1 of revision 2. Nobody ever compacts.

use quorate_checker::{Guarantee, Options, Verdict, check, check_each};
use quorate_history::History;
use serde_json::{Value, json};

const VALID: bool = true;
const WRONG: bool = false;

#[rustfmt::skip]
const CASES: &[(&str, bool, &str, &[&str])] = &[
    ("events in order, in one response", VALID, "a=1 a=2 a=3", &["a: a=1@2 a=2@3~2 a=3@4~2"]),
    ("events in order, in a response each", VALID, "a=1 a=2 a=3", &["a: a=1@2; a=2@3~2; a=3@4~2"]),
    ("events out of order, in one response", WRONG, "a=1 b=2", &["*: b=2@3 a=1@2"]),
    ("events out of order, in a response each", WRONG, "a=1 b=2", &["*: b=2@3; a=1@2"]),
    ("two watches need not be at the same place", VALID, "a=1 b=2", &["*: b=2@3", "*: a=1@2"]),
    ("a revision of one key twice, in one response", WRONG, "a=1", &["a: a=1@2 a=2@2"]),
    ("a revision of one key twice, in a response each", WRONG, "a=1", &["a: a=1@2; a=2@2"]),
    ("two watches are told the same", VALID, "a=1", &["a: a=1@2", "a: a=1@2"]),
    ("a transaction as a whole", VALID, "a=1,b=2", &["*: a=1@2 b=2@2"]),
    ("two puts as one revision", WRONG, "a=1 b=2", &["*: a=1@2 b=2@2"]),
    ("a revision that did not happen, after one that did", WRONG, "a=1 b=2", &["*: a=1@2; b=2@2"]),
    ("a transaction in two parts", WRONG, "a=1,b=2", &["*: a=1@2; b=2@2"]),
    ("everything from a start, and progress", VALID, "a=1 b=2 c=3", &["*@2: a=1@2 b=2@3 c=3@4; ^4"]),
    ("everything between words of progress", VALID, "a=1 b=2 c=3", &["*: ^1; a=1@2 b=2@3 c=3@4; ^4"]),
    ("only progress, without a start", VALID, "a=1 b=2 c=3", &["*: ^4"]),
    ("only progress, from a start before the events", WRONG, "a=1 b=2 c=3", &["*@2: ^4"]),
    ("progress from a start, and no event of the key", VALID, "a=1 b=2 c=3", &["d@2: ^2; ^3; ^3; ^4"]),
    ("nothing between words of progress that have events between them", WRONG, "a=1 b=2 c=3", &["*: ^1; ^4"]),
    ("progress, and no event of the key", VALID, "a=1 b=2 c=3", &["d: ^2; ^3; ^3; ^4"]),
    ("progress that stands still", VALID, "a=1 b=2 c=3", &["*: ^1; a=1@2; ^2; b=2@3; ^3; ^3; c=3@4; ^4"]),
    ("progress behind an event", WRONG, "a=1 b=2 c=3", &["*: a=1@2 b=2@3 c=3@4; ^3"]),
    ("progress before an event that it covers", WRONG, "a=1 b=2 c=3", &["*: a=1@2 b=2@3; ^4; c=3@4"]),
    ("progress that goes back", WRONG, "a=1", &["*: ^2; ^1"]),
    ("progress below the start", VALID, "a=1", &["*@3: ^2"]),
    ("progress below the start that goes back", WRONG, "a=1 b=2", &["*@9: ^3; ^2"]),
    ("progress of an empty store", VALID, "", &["*: ^1; ^1"]),
    ("an event is missing before progress", WRONG, "a=1 b=2 c=3", &["*: a=1@2 b=2@3; ^4"]),
    ("an event of the key is missing before progress", WRONG, "a=1 a=2 c=3", &["a: a=1@2; ^4"]),
    ("an event of the prefix is missing before progress", WRONG, "aa=1 ab=2 cc=3", &["a*: aa=1@2; ^4"]),
    ("everything", VALID, "a=1 b=2 c=3", &["*: a=1@2 b=2@3 c=3@4"]),
    ("the only event", VALID, "a=1", &["*: a=1@2"]),
    ("the only event, from its revision", VALID, "a=1", &["*@2: a=1@2"]),
    ("nothing yet, from the revision of the only event", VALID, "a=1", &["*@2: "]),
    ("the only event, and progress", VALID, "a=1", &["*: a=1@2; ^2"]),
    ("the only event is missing before progress", WRONG, "a=1", &["*@2: ^2"]),
    ("the event in the middle is missing", WRONG, "a=1 b=2 c=3", &["*: a=1@2 c=3@4"]),
    ("the event in the middle is of another key", VALID, "a=1 ab=2 a=3", &["a: a=1@2 a=3@4~2"]),
    ("the event in the middle is of another prefix", VALID, "aa=1 bb=2 ac=3", &["a*: aa=1@2 ac=3@4"]),
    ("the first event came before the watch", VALID, "a=1 b=2 c=3", &["*: b=2@3 c=3@4"]),
    ("the last event is still to come", VALID, "a=1 b=2 c=3", &["*: a=1@2 b=2@3"]),
    ("an empty response at a later revision", VALID, "a=1 b=2 c=3 d=4", &["*: a=1@2 b=2@3 c=3@4; #5"]),
    ("a start in the middle", VALID, "a=1 b=2 c=3", &["*@3: b=2@3 c=3@4"]),
    ("a start before the key was written", VALID, "a=1 b=2 c=3", &["b@2: b=2@3"]),
    ("a start before the prefix was written", VALID, "a=1 bb=2 bc=3", &["b*@2: bb=2@3 bc=3@4"]),
    ("the event at the start is missing", WRONG, "a=1 b=2 c=3", &["*@3: c=3@4"]),
    ("the first event of the key is missing after the start", WRONG, "a=1 b=2 b=3", &["b@2: b=3@4~3"]),
    ("the first event of the prefix is missing after the start", WRONG, "a=1 bb=2 bc=3", &["b*@2: bc=3@4"]),
    ("which puts created the key", VALID, "a=1 a=2 -a a=4", &["a: a=1@2 a=2@3~2 -a@4 a=4@5"]),
    ("a second put is said to have created the key", WRONG, "a=1 a=2 -a a=4", &["a: a=1@2 a=2@3 -a@4 a=4@5"]),
    ("a put after a delete is said not to have created the key", WRONG, "a=1 a=2 -a a=4", &["a: a=1@2 a=2@3~2 -a@4 a=4@5~2"]),
    ("previous values that are not told", VALID, "a=1 a=2 -a a=4", &["a: a=1@2 a=2@3~2 -a@4 a=4@5"]),
    ("previous values", VALID, "a=1 a=2 -a a=4", &["a: a=1@2 a=2@3~2<1@2 -a@4<2@3 a=4@5"]),
    ("another previous value of a put", WRONG, "a=1 a=2 -a a=4", &["a: a=1@2 a=2@3~2<2@2 -a@4<2@3 a=4@5"]),
    ("another previous revision of a put", WRONG, "a=1 a=2 -a a=4", &["a: a=1@2 a=2@3~2<1@3 -a@4<2@3 a=4@5"]),
    ("another previous value of a delete", WRONG, "a=1 a=2 -a a=4", &["a: a=1@2 a=2@3~2<1@2 -a@4<1@3 a=4@5"]),
    ("another previous revision of a delete", WRONG, "a=1 a=2 -a a=4", &["*: a=1@2 a=2@3~2<1@2 -a@4<2@2 a=4@5"]),
    ("an event of another key", WRONG, "a=1 b=2", &["a: a=1@2 b=2@3"]),
    ("an event of another prefix", WRONG, "aa=1 bb=2 ac=3", &["a*: aa=1@2 bb=2@3 ac=3@4"]),
];

fn number(text: &str) -> u64 {
    text.parse().expect("a revision")
}

fn request(text: &str) -> (Value, Value) {
    if text.contains(',') {
        let then: Vec<Value> = text.split(',').map(|part| request(part).0).collect();
        return (json!({ "f": "txn", "then": then }), json!({ "succeeded": true }));
    }
    match (text.strip_prefix('-'), text.split_once('=')) {
        (Some(key), _) => (json!({ "f": "delete_range", "key": key }), json!({ "deleted": 1 })),
        (_, Some((key, value))) => (json!({ "f": "put", "key": key, "value": value }), json!({})),
        _ => panic!("{text} is no request"),
    }
}

fn event(text: &str) -> Value {
    let (text, before) = match text.split_once('<') {
        Some((text, before)) => (text, Some(before)),
        None => (text, None),
    };
    let (what, at) = text.split_once('@').expect("a revision");
    let (at, created) = at.split_once('~').unwrap_or((at, at));
    let mut event = match (what.strip_prefix('-'), what.split_once('=')) {
        (Some(key), _) => json!({ "type": "delete", "kv": { "key": key, "mod": number(at) } }),
        (_, Some((key, value))) => {
            let (at, created) = (number(at), number(created));
            let kv = json!({ "key": key, "value": value, "mod": at, "create": created });
            json!({ "type": "put", "kv": kv })
        }
        _ => panic!("{text} is no event"),
    };
    if let Some((value, at)) = before.and_then(|before| before.split_once('@')) {
        let key = event["kv"]["key"].clone();
        event["prev_kv"] = json!({ "key": key, "value": value, "mod": number(at) });
    }
    event
}

fn response(text: &str) -> Value {
    match (text.strip_prefix('^'), text.strip_prefix('#')) {
        (Some(through), _) => json!({ "revision": number(through), "progress": true }),
        (_, Some(revision)) => json!({ "revision": number(revision) }),
        _ => json!({ "events": text.split_whitespace().map(event).collect::<Vec<_>>() }),
    }
}

fn watch(text: &str) -> (Value, Vec<Value>) {
    let (asked, told) = text.split_once(": ").expect("a watch and what it is told");
    let (keys, start) = asked.split_once('@').unwrap_or((asked, "0"));
    let mut op = json!({ "f": "watch", "key": keys, "start": number(start), "prev_kv": true });
    if let Some(prefix) = keys.strip_suffix('*') {
        // No key goes on with a letter behind z.
        let (from, to) = match prefix {
            "" => ("\0".to_owned(), "\0".to_owned()),
            _ => (prefix.to_owned(), format!("{prefix}~")),
        };
        (op["key"], op["range_end"]) = (from.into(), to.into());
    }
    (op, told.split(';').map(|told| response(told.trim())).collect())
}

fn history(writes: &str, watches: &[&str]) -> History {
    let mut lines =
        vec![json!({ "format": "quorate-history", "version": 1, "model": "etcd", "source": {} })];
    let watches: Vec<_> = watches.iter().copied().map(watch).collect();
    let mut add = |client: usize, id: usize, kind: &str, field: &str, what: &Value| {
        let time = lines.len();
        lines.push(json!({ "time": time, "client": client, "id": id, "type": kind, field: what }));
    };
    for (client, (op, _)) in watches.iter().enumerate() {
        add(client, client, "invoke", "op", op);
    }
    for (write, text) in writes.split_whitespace().enumerate() {
        let (op, mut result) = request(text);
        result["revision"] = (write + 2).into();
        add(100, 100 + write, "invoke", "op", &op);
        add(100, 100 + write, "ok", "result", &result);
    }
    for (client, (_, told)) in watches.iter().enumerate() {
        told.iter().for_each(|told| add(client, client, "watch", "result", told));
    }
    let text: Vec<String> = lines.iter().map(Value::to_string).collect();
    History::read(text.join("\n").as_bytes()).expect("a well-formed history")
}

#[test]
fn watches_are_judged_as_etcd_itself_judges_them() {
    for &(name, is_valid, writes, watches) in CASES {
        let verdict = check(&history(writes, watches), &Options::default()).verdict;
        let is_right = match &verdict {
            Verdict::Valid => is_valid,
            Verdict::Invalid(_) => !is_valid,
            Verdict::Unknown { .. } => false,
        };
        assert!(is_right, "{name}: {verdict:?}");
    }
}

/// Each watch receives a wrong response, and the first one two; the last one misses a revision.
#[test]
fn one_fault_of_a_watch_hides_no_other() {
    let watches = ["*: b=2@3 a=1@2; c=3@4 c=3@4", "a: ^4; ^3", "*: a=1@2; c=3@4"];
    let history = history("a=1 b=2 c=3", &watches);
    let options = Options::default();
    let verdict = check(&history, &options).verdict;
    let each = check_each(&history, &verdict, &options);
    let faults = each.iter().filter_map(|(guarantee, verdict)| match verdict {
        Verdict::Invalid(violation) if *guarantee == Guarantee::Watches => Some(&violation.message),
        _ => None,
    });
    let faults: Vec<&String> = faults.collect();
    for what in [
        "revision 2 after a later one",
        "twice of key \"c\"",
        "after it had been at 4",
        "not told of key \"b\"",
    ] {
        let told = faults.iter().filter(|fault| fault.contains(what)).count();
        assert_eq!(told, 1, "{what}: {faults:#?}");
    }
    assert_eq!(faults.len(), 4, "{faults:#?}");
}
