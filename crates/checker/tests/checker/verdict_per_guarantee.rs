//! Each guarantee has a verdict of its own, whatever became of the others.

use std::path::Path;

use quorate_checker::{Guarantee, Options, Verdict, check, check_each};
use quorate_history::History;

/// The guarantees of a file that were judged, and those of them that were not kept.
fn judged(file: &str) -> (Verdict, Vec<Guarantee>, Vec<(Guarantee, Verdict)>) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../histories").join(file);
    let text = std::fs::read(&path).unwrap_or_else(|error| panic!("{file}: {error}"));
    let history = History::read(&text[..]).unwrap_or_else(|error| panic!("{file}: {error}"));
    let whole = check(&history, &Options::default()).verdict;
    let each = check_each(&history, &whole, &Options::default());
    let all = each.iter().map(|(guarantee, _)| *guarantee).collect();
    (whole, all, each.into_iter().filter(|(_, verdict)| *verdict != Verdict::Valid).collect())
}

#[test]
fn a_valid_history_may_be_serializable_and_not_monotonic() {
    let (whole, all, broken) = judged("valid/etcd-serializable-not-monotonic.jsonl");
    assert_eq!(whole, Verdict::Valid);
    assert!(all.contains(&Guarantee::SerializableReads), "{all:?}");
    let [(Guarantee::MonotonicReads, Verdict::Invalid(violation))] = &broken[..] else {
        panic!("{broken:?}");
    };
    assert!(violation.message.contains("operation 4 (serializable range \"a\")"), "{violation}");
    assert!(violation.message.contains("revision 2, after operation 3"), "{violation}");
}

#[test]
fn a_violation_of_one_guarantee_leaves_the_others_their_verdict() {
    for (file, guarantee) in [
        ("etcd-watch-missing", Guarantee::Watches),
        ("etcd-watch-wrong-value", Guarantee::Watches),
        ("etcd-serializable-mixture", Guarantee::SerializableReads),
        ("etcd-lock-held-twice", Guarantee::Exclusion),
        ("etcd-auth-refused", Guarantee::Permissions),
        ("etcd-lease-renewed-after-its-end", Guarantee::Leases),
    ] {
        let (whole, all, broken) = judged(&format!("invalid/{file}.jsonl"));
        assert!(
            matches!(&whole, Verdict::Invalid(found) if found.guarantee == guarantee),
            "{file}"
        );
        assert_eq!(broken, [(guarantee, whole)], "{file}");
        assert!(all.len() > 5, "{file}: only {all:?}");
    }
}
