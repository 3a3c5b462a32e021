//! The limits of memory and steps bind in the search, and in the search for evidence.

use quorate_checker::Verdict;
use quorate_history::{Certificate, ClientId, History, KvOp, KvResult, Model, Recorder, Time};
use quorate_judge::{Judge, Proof};
use quorate_verifier::{Budget, Verifier};

/// One client does these one after another.
fn sequence(operations: impl IntoIterator<Item = (KvOp, KvResult)>) -> History {
    let mut seen = Recorder::new(Model::Kv, Default::default());
    for (at, (op, result)) in (0..).zip(operations) {
        let id = seen.invoke(Time(2 * at), ClientId(1), op);
        seen.ok(Time(2 * at + 1), id, result);
    }
    seen.into_history()
}

fn get(key: usize, text: &str) -> (KvOp, KvResult) {
    (KvOp::Get { key: key.to_string().as_str().into() }, KvResult::Get { value: Some(text.into()) })
}

fn put(key: usize, text: &str) -> (KvOp, KvResult) {
    (KvOp::Put { key: key.to_string().as_str().into(), value: text.into() }, KvResult::Put {})
}

fn txn(parts: impl IntoIterator<Item = (KvOp, KvResult)>) -> (KvOp, KvResult) {
    let (ops, responses) = parts.into_iter().unzip();
    (KvOp::Txn { ops }, KvResult::Txn { responses: Some(responses) })
}

#[test]
fn states_count_as_memory_though_the_search_never_goes_back() {
    // The text does not show which append wrote which part, so it takes a search.
    let append =
        |text: &str| (KvOp::Append { key: "0".into(), value: text.into() }, KvResult::Append {});
    let text = (0..150).flat_map(|_| [append("a"), append("aa")]).chain([get(0, &"a".repeat(450))]);
    // Key 0 is neither a register nor a list, so inference cannot decide these.
    let keys = (1..300).map(|key| txn([put(key, "b"), put(0, "b"), append("a"), get(0, "ba")]));
    for history in [sequence(text), sequence(keys)] {
        assert!(Judge::new().history(&history).unwrap().is_valid());
        let judged = Judge::new().memory(10_000).history(&history).unwrap();
        let Verdict::Unknown { reason } = judged.verdict() else { panic!("{judged}") };
        assert!(reason.contains("10000 bytes of memory"), "{reason}");
    }
}

/// Twelve keys get the same few values again and again, and the last read is stale.
fn stale_among_repeated_values() -> History {
    let value = |at: usize| (at / 12 % 3).to_string();
    let writes = (0..60).map(|at| txn([put(at % 12, &value(at)), put(12 + at % 7, &value(at))]));
    sequence(writes.chain([txn([get(3, "1"), get(4, "2")])]))
}

#[test]
fn a_certificate_is_found_among_transactions_with_repeated_values_unless_the_steps_are_too_few() {
    let history = stale_among_repeated_values();
    let judge = Judge::new().certificate(true).minimize(true);
    let judged = judge.history(&history).unwrap();
    let proof = judged.proof().expect("the default budget is enough");
    assert_eq!(proof.verify(&history), Ok(()));
    assert!(
        matches!(&proof.certificate, Certificate::Invalid { operations } if operations.len() == 3)
    );
    let judged = judge.steps(0).memory(100_000).history(&history).unwrap();
    assert!(judged.to_string().contains("a limit was reached"), "{judged}");
}

#[test]
fn the_verifier_proves_nothing_beyond_any_of_its_limits() {
    let history = stale_among_repeated_values();
    let judged = Judge::new().certificate(true).history(&history).unwrap();
    let Some(Proof { certificate, .. }) = judged.proof() else { panic!("{judged}") };
    let verifier = Verifier::of(&history);
    for mut budget in [
        Budget::new(20, u64::MAX, &|| false),
        Budget::new(u64::MAX, 100, &|| false),
        Budget::new(u64::MAX, u64::MAX, &|| true),
    ] {
        let reason = verifier.verify_within(certificate, &mut budget).unwrap_err();
        assert!(budget.is_exhausted() && reason.contains("too many orders"), "{reason}");
    }
}
