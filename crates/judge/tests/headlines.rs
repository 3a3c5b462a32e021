//! The headlines of invalid histories.

#![expect(clippy::disallowed_methods, reason = "the histories are files")]

use std::path::{Path, PathBuf};

use quorate_judge::Judge;

fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../histories/invalid")
}

#[test]
fn each_invalid_history_has_a_short_headline_with_which_its_page_begins() {
    for entry in std::fs::read_dir(folder()).expect("the repository has it") {
        let file = entry.expect("it can be listed").path();
        let judgement = Judge::new().file(&file).expect("it is a history");
        let headline = judgement.headline().expect("it is invalid");
        assert!(headline.split(' ').count() <= 20, "{}: {headline}", file.display());
        let first = &judgement.finding().sentences[0];
        assert!(first.eq_ignore_ascii_case(&format!("{headline}.")), "{first}");
    }
}

/// The headline for operations in Jepsen's notation, which run one after the other.
fn headline(operations: &[(&str, &str)]) -> String {
    let mut text = String::new();
    for (process, (f, value)) in operations.iter().enumerate() {
        for step in ["invoke", "ok"] {
            text += &format!("{{:process {process}, :type :{step}, :f :{f}, :value {value}}}\n");
        }
    }
    let judgement = Judge::new().text("test", text.as_bytes()).expect("it is a history");
    judgement.headline().expect("it is invalid").to_owned()
}

#[test]
fn a_wrong_answer_is_named_in_the_terms_of_its_workload() {
    assert_eq!(
        headline(&[("write", "53"), ("write", "56"), ("read", "53")]),
        "a read gave 53, but 56 had been written"
    );
    assert_eq!(
        headline(&[("acquire", "nil"), ("acquire", "nil")]),
        "a client's acquire succeeded, but the lock was held"
    );
}

#[test]
fn an_anomaly_has_plain_words_before_its_name() {
    let write = ("txn", "[[:append 1 7] [:append 2 8]]");
    assert_eq!(
        headline(&[write, ("txn", "[[:r 1 []]]")]),
        "a read of key 1 missed a write that had been committed before (G-single-realtime)"
    );
    assert_eq!(
        headline(&[write, ("txn", "[[:r 1 [7]] [:r 2 []]]")]),
        "a transaction saw another's write of key 1, but not that of key 2 (G-single)"
    );
}
