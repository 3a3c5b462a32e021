//! Each anomaly of the literature, by itself and among many transactions, and generated histories.

use quorate_checker::isolation::{self, IsolationReport};
use quorate_checker::{Options, TransactionKind, Verdict, Workload};
use quorate_history::{Certificate, Consistency, EventKind, History, Model, OperationId, Time};
use quorate_testing::size;
use quorate_verifier::{Budget, verify_at, verify_at_within};

/// The name of an anomaly, its transactions, and the strongest levels that hold in spite of it.
/// Transactions before a `;` complete before the next ones begin, each position is a client, and a
/// `!` marks a failure.
const LISTS: &[(&str, &str, &str)] = &[
    ("garbage-read", "a x 1 | r x [7]", ""),
    ("duplicate-elements", "a x 1 | r x [1 1]", ""),
    ("incompatible-order", "a x 1 | a x 2 | r x [1 2] | r x [2 1]", ""),
    ("G0", "a x 1, a y 1 | a x 2, a y 2 | r x [1 2], r y [2 1]", ""),
    ("G0", "a x 1, a x 4 | a x 2, a y 1 | a x 3, r y [1] | r x [1 2 3 4]", ""),
    ("G1a", "!a x 1 | r x [1]", "strong-read-uncommitted"),
    ("G1b", "a x 1, a x 2 | r x [1]", "strong-read-uncommitted"),
    ("future-read", "r x [1], a x 1", "strong-read-uncommitted"),
    ("G1c", "a x 1, r y [1] | a y 1, r x [1]", "strong-read-uncommitted"),
    ("internal", "a x 12 | a x 2, r x [12]", "strong-read-committed"),
    ("lost-update", "r x [], a x 1 | r x [], a x 2", "strong-causal"),
    ("G-single", "a x 1, a y 1 | r x [], r y [1]", "strong-read-committed"),
    ("G-single", "a x 1 | r x [1], a y 1 | r y [1], r x []", "strong-read-atomic"),
    ("G-nonadjacent", "a x 1 | a y 1 | r x [1], r y [] | r y [1], r x []", "strong-causal"),
    ("G2-item", "r x [], a y 1 | r y [], a x 1", "strong-snapshot-isolation"),
    ("G0-process", "a x 1; a x 2 | r x [2 1]", "serializable"),
    ("G-single-process", "a x 1; r x []", "serializable strong-read-committed"),
    (
        "G-single-realtime",
        "a x 1; a y 1 | r x []",
        "strong-session-serializable strong-read-committed",
    ),
];

const REGISTERS: &[(&str, &str, &str)] = &[
    ("garbage-read", "w x 1 | r x 7", ""),
    ("G1a", "!w x 1 | r x 1", "strong-read-uncommitted"),
    ("G1b", "w x 1, w x 2 | r x 1", "strong-read-uncommitted"),
    ("future-read", "r x 1, w x 1", "strong-read-uncommitted"),
    ("G1c", "w x 1, r y 1 | w y 1, r x 1", "strong-read-uncommitted"),
    ("internal", "w x 1 | r x nil, r x 1", "strong-read-committed"),
    ("lost-update", "w x 1; r x 1, w x 2 | r x 1, w x 3", "strong-causal"),
    ("G-single", "w x 1, w y 1 | r x nil, r y 1", "strong-read-committed"),
    ("G2-item", "r x nil, w y 1 | r y nil, w x 1", "strong-snapshot-isolation"),
    // No read orders the writes of these, so that only the search refutes them.
    ("G-single", "w x 1, w y 1 | w x 2, w y 2 | r x 1, r y 2", "strong-read-committed"),
    ("G2-item", "w x 1, w y 1 | r x 1, w y 2 | r y 1, w x 2", "strong-snapshot-isolation"),
    (
        "G-single-realtime",
        "w x 1; w x 2; w y 1 | r x 1",
        "strong-session-serializable strong-read-committed",
    ),
];

fn parse(rounds: &str) -> History {
    // An empty transaction makes the model `kv` for all cases.
    let mut text = "{:process 9 :type :invoke :f :txn :value []}\n".to_owned();
    for (round, kind) in rounds.split(';').flat_map(|round| [(round, "invoke"), (round, "ok")]) {
        for (process, txn) in round.split('|').enumerate() {
            let kind = if kind == "ok" && txn.contains('!') { "fail" } else { kind };
            let ops = txn.trim_matches([' ', '!']).replace("a ", "append ").replace(", ", "] [:");
            text += &format!("{{:process {process} :type :{kind} :f :txn :value [[:{ops}]]}}\n");
        }
    }
    History::read_any(text.as_bytes(), None, "test").expect("it is a history")
}

fn generated(kind: TransactionKind, level: Consistency, operations: u64, seed: u64) -> History {
    let workload = Workload {
        model: Model::Kv,
        operations,
        clients: (2 + seed % 30).try_into().expect("it is not 0"),
        keys: (1 + seed % 17).try_into().expect("it is not 0"),
        unknown_ppm: 50_000,
        values: None,
        leases: false,
        watches: 0,
        seed,
    };
    let (header, events) = workload.transactions(kind, level);
    History::new(header, events.collect()).expect("it is a history")
}

/// Puts a small history into the middle of a large one, with clients of its own.
fn planted(large: &History, small: History) -> History {
    let (header, mut events) = large.clone().into_parts();
    let middle = events[events.len() / 2].time.0;
    for mut event in small.into_parts().1 {
        event.time = Time(middle + event.time.0);
        if let EventKind::Operation { client, id, .. } = &mut event.kind {
            (client.0, id.0) = (client.0 + 1_000, id.0 + 1_000_000);
        }
        events.push(event);
    }
    events.sort_by_key(|event| event.time);
    History::new(header, events).expect("it is a history")
}

fn check_and_verify(history: &History, level: Consistency, context: &str) -> IsolationReport {
    let result = isolation::check(history, level, &Options::default());
    let verified = result.certificate.as_ref().map(|it| verify_at(history, level, it));
    assert_eq!(verified, Some(Ok(())), "{context}, {level}: {:?}", result.report);
    result
}

#[test]
fn each_anomaly_is_named_alone_and_among_many_transactions() {
    for (kind, cases) in
        [(TransactionKind::ListAppend, LISTS), (TransactionKind::RwRegister, REGISTERS)]
    {
        let large = generated(kind, Consistency::default(), size(1_000, 10_000), 26);
        for &(name, rounds, strongest) in cases {
            for history in [parse(rounds), planted(&large, parse(rounds))] {
                let result = check_and_verify(&history, Consistency::default(), rounds);
                let held: Vec<_> = result.strongest.iter().map(|level| level.name()).collect();
                assert_eq!(
                    (&*result.anomalies[0].name(), &*held.join(" ")),
                    (name, strongest),
                    "{rounds}"
                );
                assert!(result.anomalies[0].operations.len() <= rounds.split(['|', ';']).count());
            }
        }
    }
}

#[test]
fn each_edge_of_a_cycle_has_its_sentence() {
    let history = parse("a x 1, a z 1 | a x 2, a y 1 | r y [1], r z []; r x [1 2]");
    let result = check_and_verify(&history, Consistency::SNAPSHOT_ISOLATION, "sentences");
    let sentences: Vec<_> = result.anomalies[0].cycle.iter().map(|edge| &edge.sentence).collect();
    let expected = [
        "T4 read key z without the 1 that T2 appended.",
        "T2 appended 1 to key x before T3 appended 2, as the read of T5 shows.",
        "T3 appended 1 to key y, and T4 read that.",
    ];
    assert_eq!(sentences, expected);
}

/// These are too long for the search through all orders, and make the solver learn and jump back.
#[test]
fn generated_histories_keep_their_level_and_each_verdict_is_verified() {
    let first = quorate_testing::seed();
    for (&own, seed) in Consistency::DISTINCT.iter().zip((0..).map(|it| first.wrapping_add(it))) {
        for kind in [TransactionKind::ListAppend, TransactionKind::RwRegister] {
            let (history, context) =
                (generated(kind, own, size(50, 200), seed), format!("QUORATE_SEED={first}, {own}"));
            for &level in Consistency::DISTINCT {
                let verdict = check_and_verify(&history, level, &context).report.verdict;
                assert!(
                    verdict == Verdict::Valid || !own.implies(level),
                    "{context}, {level}: {verdict:?}"
                );
            }
        }
    }
}

#[test]
fn a_search_that_reaches_a_limit_proves_nothing() {
    let history = generated(TransactionKind::RwRegister, Consistency::default(), 2_000, 26);
    let no_memory = Options { memory_bytes: 1_000, ..Options::default() };
    let no_time = Options { out_of_time: Some(&|| true), ..Options::default() };
    for options in [no_memory, no_time] {
        let result = isolation::check(&history, Consistency::SERIALIZABLE, &options);
        let Verdict::Unknown { reason } = &result.report.verdict else { panic!("{options:?}") };
        assert!(reason.starts_with("no anomaly found, but the "), "{reason}");
        assert_eq!((result.certificate, result.undecided), (None, vec![Consistency::default()]));
    }
}

#[test]
fn an_initial_value_precedes_all_transactions_without_real_time_too() {
    let at_level = |rounds| {
        let history = parse(rounds).starting_with(&0.into());
        check_and_verify(&history, Consistency::SERIALIZABLE, rounds).report.verdict.name()
    };
    assert_eq!(at_level("w x 1; r x 0"), "valid");
    assert_eq!(at_level("w x 1; r x nil"), "invalid");
}

#[test]
fn completions_alone_are_held_to_their_sessions_and_prove_nothing_about_real_time() {
    let with_reader = |process| {
        let text = format!(
            "{{:process 0 :type :ok :value [[:append 1 1]]}} {{:process {process} :type :ok :value [[:r 1 []]]}}"
        );
        let history = History::read_any(text.as_bytes(), None, "test").unwrap();
        isolation::check(&history, Consistency::default(), &Options::default())
    };
    assert_eq!(with_reader(0).anomalies[0].name(), "G-single-process");
    assert_eq!(with_reader(1).strongest[0].name(), "strong-session-serializable");
}

#[test]
fn the_verifier_tells_its_limits_from_a_false_certificate() {
    let level = Consistency::SERIALIZABLE;
    let history = generated(TransactionKind::ListAppend, level, 300, 1);
    let proof = check_and_verify(&history, level, "300 transactions").certificate.expect("a proof");
    let outcome = |certificate: &Certificate, free_bytes| {
        let mut budget = Budget::new(u64::MAX, u64::MAX, &|| false).with_free_memory(free_bytes);
        let is_proved = verify_at_within(&history, level, certificate, &mut budget).is_ok();
        (is_proved, budget.is_exhausted())
    };
    assert_eq!(outcome(&proof, u64::MAX), (true, false));
    assert_eq!(outcome(&proof, 1_000), (false, true));
    assert_eq!(outcome(&Certificate::Valid { order: Vec::new() }, u64::MAX), (false, false));
    let too_many = Certificate::Invalid { operations: (1..=300).map(OperationId).collect() };
    assert_eq!(outcome(&too_many, u64::MAX), (false, true));
}
