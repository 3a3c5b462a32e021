//! The few operations that refute a history.

use quorate_checker::{Counterexample, Options, Report, Verdict, check, minimize};
use quorate_history::{History, OperationId};

/// A history of a register from (client = id, interval, request, answer).
fn register(operations: &[(u64, [u64; 2], &str, &str)]) -> History {
    let mut lines = vec![];
    for (id, [invoked, completed], op, completion) in operations {
        let head = format!(r#""client":{id},"id":{id}"#);
        lines.push((invoked, format!(r#"{{"time":{invoked},{head},"type":"invoke","op":{op}}}"#)));
        lines.push((completed, format!(r#"{{"time":{completed},{head},{completion}}}"#)));
    }
    lines.sort_by_key(|(time, _)| **time);
    let header = r#"{"format":"quorate-history","version":1,"model":"register","source":{}}"#;
    let lines = lines.into_iter().map(|(_, line)| line);
    let text: Vec<String> = [header.to_owned()].into_iter().chain(lines).collect();
    History::read(text.join("\n").as_bytes()).expect("a well-formed history")
}

const READ: &str = r#"{"f":"read","key":"x"}"#;
const WRITE_1: &str = r#"{"f":"write","key":"x","value":1}"#;
const WRITE_2: &str = r#"{"f":"write","key":"x","value":2}"#;
const OK: &str = r#""type":"ok","result":{}"#;
const IS_1: &str = r#""type":"ok","result":{"value":1}"#;
const IS_2: &str = r#""type":"ok","result":{"value":2}"#;

fn minimized(history: &History, options: &Options<'_>) -> Counterexample {
    let Report { verdict: Verdict::Invalid(violation), .. } = check(history, options) else {
        panic!("the history is invalid");
    };
    minimize(history, &violation, options)
}

fn few(ids: &[u64], minimal: bool) -> Counterexample {
    let operations = ids.iter().copied().map(OperationId).collect();
    Counterexample { operations, minimal, given_revisions: false }
}

#[test]
fn reads_that_fit_and_writes_of_other_keys_are_excused() {
    let other = r#"{"f":"write","key":"y","value":1}"#;
    let history = register(&[
        (1, [1, 2], WRITE_1, OK),
        (2, [3, 4], READ, IS_1),
        (3, [5, 6], other, OK),
        (4, [7, 8], WRITE_2, OK),
        (5, [9, 10], READ, IS_2),
        (6, [11, 12], READ, IS_1),
    ]);
    let found = minimized(&history, &Options::default());
    // Any of the first reads, or the write itself, shows that 1 was written in time.
    assert!(found.minimal);
    assert_eq!(found.operations.len(), 3, "{found:?}");
    assert!(found.operations.contains(&OperationId(6)), "{found:?}");
    assert!(!found.operations.contains(&OperationId(3)), "{found:?}");
}

#[test]
fn a_write_is_not_left_out_to_make_a_good_read_look_bad() {
    // Without operation 1 the good read 2 would be of a value that nobody wrote.
    let history = register(&[
        (1, [1, 2], WRITE_1, OK),
        (2, [3, 4], READ, IS_1),
        (3, [5, 6], READ, r#""type":"ok","result":{"value":7}"#),
    ]);
    let found = minimized(&history, &Options::default());
    assert_eq!(found, few(&[3], true));
}

#[test]
fn a_failed_write_that_was_seen_belongs_to_the_counterexample() {
    let history = register(&[
        (1, [1, 2], WRITE_1, OK),
        (2, [3, 4], WRITE_2, r#""type":"fail","error":"no leader""#),
        (3, [5, 6], READ, IS_2),
    ]);
    let found = minimized(&history, &Options::default());
    assert_eq!(found, few(&[2, 3], true));
}

#[test]
fn a_counterexample_is_not_minimal_after_a_timeout() {
    let history = register(&[(1, [1, 2], WRITE_1, OK), (2, [3, 4], READ, IS_2)]);
    let Verdict::Invalid(violation) = check(&history, &Options::default()).verdict else {
        panic!("2 was never written");
    };
    let options = Options { out_of_time: Some(&|| true), ..Options::default() };
    let found = minimize(&history, &violation, &options);
    assert_eq!(found, few(&[1, 2], false));
}
