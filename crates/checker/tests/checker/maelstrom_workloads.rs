//! Maelstrom's broadcast, sets, counters and echo, and the detection of all its workloads.

use std::time::Duration;

use quorate_checker::SetFigures;
use quorate_history::WorkloadKind;

use crate::common::Random;
use crate::common::edn_scripts::{edn, outcome, read, refusal, verdict};

/// Like [`edn`], with `P final ANSWER` for a final read.
fn script(text: &str) -> String {
    edn(&text.replace(" final ", " read nil :final? true > "))
}

#[test]
fn each_workload_is_detected_and_has_maelstroms_name() {
    // Each semicolon lets a second pass.
    let settled =
        format!("0 add 0; 1 read nil > []{} 0 read nil > [0]; 1 read nil > [0]", ";".repeat(11));
    for (name, operations) in [
        ("broadcast", "0 read nil > []; 0 broadcast 0; 0 final [0]"),
        ("g-set", "0 add 0; 1 read nil > []; 0 final [0]"),
        ("g-set", &settled),
        ("pn-counter", "0 add -2; 1 read nil > 0; 0 final -2"),
        ("g-counter", "0 add 2; 1 read nil > 0; 0 final 2"),
        (
            "echo",
            r#"0 echo "Please echo 1" > {:type "echo_ok", :echo "Please echo 1", :in_reply_to 1}"#,
        ),
        ("unique-ids", r#"0 generate nil > "n1 1"; 1 generate nil > ["n1" 1]"#),
        (
            "lin-kv",
            "0 read [0 nil] > :fail; 0 write [0 1]; 0 cas [0 [2 3]] > :fail; 0 read [0 nil] > [0 1]",
        ),
        ("txn-list-append", "0 txn [[:append 9 1] [:r 9 nil]] > [[:append 9 1] [:r 9 [1]]]"),
        ("txn-rw-register", "0 txn [[:w 9 1] [:r 9 nil]] > [[:w 9 1] [:r 9 1]]"),
        (
            "kafka",
            r#"0 crash nil > :info; 1 send [[:send "9" 1]] > [[:send "9" [0 1]]]; 1 poll [[:poll]] > [[:poll {"9" [[0 1]]}]]"#,
        ),
    ] {
        let text = script(operations);
        let detected = read(&text).header().workload().unwrap_or(WorkloadKind::CasRegister);
        assert_eq!(Some(detected), WorkloadKind::named(name), "{text}");
        assert_eq!(outcome(&text), "valid", "{text}");
    }
}

#[test]
fn sets_and_counters_without_final_reads_have_to_be_linearizable() {
    let pause = ";".repeat(11);
    for operations in [
        "0 add 2; 1 read nil > 0; 0 read nil > 2".to_owned(),
        "0 add 0; 1 read nil > []; 0 read nil > [0]".to_owned(),
        format!("0 add 0; 1 read nil > []{pause} 0 read nil > [0]; 0 read nil > [0]"),
        format!("0 add 0; 1 read nil > #{{}}{pause} 0 read nil > #{{0}}"),
    ] {
        assert_eq!(verdict(&edn(&operations)).name(), "invalid", "{operations}");
    }
}

#[test]
fn each_mistake_is_named_and_its_correct_twin_is_valid() {
    let unmarked = format!("0 add 5{} 1 read nil > [X]; 0 read nil > [5]", ";".repeat(11));
    for (operations, right, wrong, message) in [
        (
            "0 broadcast 5; 0 broadcast 6; 1 read nil > []; 1 final [6 X]; 0 final [5 6 5]",
            "5",
            "",
            "the final read of client 1, operation 4, lacks the element 5, which operation 1 had added before (1 of 2 elements lost)",
        ),
        (
            &unmarked,
            "5",
            "",
            "the final read of client 1, operation 2, lacks the element 5, which operation 1 had added before (1 of 1 elements lost)",
        ),
        (
            "0 broadcast 5; 0 broadcast 6 > :info; 1 read nil > [X]; 1 final [5]",
            "5",
            "6",
            "the final read of client 1, operation 4, lacks the element 6, which operation 3 had read before (1 of 2 elements lost)",
        ),
        (
            "0 broadcast 5; 1 read nil > [X]; 1 final [5]",
            "5",
            "\"5\"",
            "operation 2 read the element \"5\", which nobody added",
        ),
        (
            "0 add 3; 0 add -1; 0 add 9 > :fail; 1 read nil > 77; 0 final 2; 1 final X",
            "2",
            "11",
            "the final read of client 1, operation 6, returned 11, but the acknowledged adds sum to 2 (1 of 2 final reads wrong)",
        ),
        (
            "0 add 3; 1 add 1 > :info; 2 add 4 > :info; 0 final X",
            "7",
            "5",
            "the final read of client 0, operation 4, returned 5, but the acknowledged adds sum to 3, and with some of the 2 others to 3..4 or 7..8 (1 of 1 final reads wrong)",
        ),
        (
            "0 echo \"a b\" > :info; 1 echo \"a b\" > {:type \"echo_ok\", X}",
            ":echo \"a b\"",
            ":echo \"a\"",
            "operation 2 sent \"a b\" and got \"a\"",
        ),
    ] {
        assert_eq!(outcome(&script(&operations.replace('X', right))), "valid", "{operations}");
        assert_eq!(outcome(&script(&operations.replace('X', wrong))), message);
    }
}

#[test]
fn a_run_that_shows_nothing_is_unknown() {
    for operations in [
        "0 add 1; 0 read nil > 1; 0 final :info",
        "0 echo 1 > :info",
        "0 broadcast 1 > :info; 1 final []",
    ] {
        assert_eq!(verdict(&script(operations)).name(), "unknown", "{operations}");
    }
}

#[test]
fn a_final_read_of_a_counter_is_valid_exactly_if_some_unknown_adds_explain_it() {
    let mut random = Random::new(1);
    let mut counts = [0, 0];
    for _ in 0..250 {
        let deltas: Vec<i64> =
            (0..random.below(9)).map(|_| 3 * random.below(5) as i64 - 4).collect();
        let sum = random.below(30) as i64 - 10;
        let sum_of = |subset: u32| {
            (0..).zip(&deltas).filter(|(at, _)| subset >> at & 1 == 1).map(|it| it.1).sum::<i64>()
        };
        let is_possible = (0..1 << deltas.len()).any(|subset| 1 + sum_of(subset) == sum);
        let adds: String = (1..)
            .zip(&deltas)
            .flat_map(|(at, it)| [format!("{at} add {it} > :info"), ";".into()])
            .collect();
        let text = script(&format!("0 add 1; {adds} 0 final {sum}"));
        assert_eq!(outcome(&text) == "valid", is_possible, "{text}");
        counts[usize::from(is_possible)] += 1;
    }
    assert!(counts[0].min(counts[1]) > 25, "{counts:?}");
}

#[test]
fn too_many_possible_sums_reach_the_limit_of_steps() {
    let adds: Vec<_> = (1..40).map(|at| format!("{at} add {} > :info", 2_i64 << at)).collect();
    let history = read(&script(&format!("{}; 0 final 1", adds.join(";"))));
    let options = quorate_checker::Options { steps: 1000, ..Default::default() };
    assert_eq!(quorate_checker::check(&history, &options).verdict.name(), "unknown");
}

#[test]
fn the_figures_of_a_broadcast_are_those_of_set_full() {
    // 1 is stable at once, 2 after 3 s and 3 after 5 s; 4 is lost; 5 and 6 are never read.
    let history = read(&script(
        "0 broadcast 3; 0 broadcast 4; 0 broadcast 2; 0 broadcast 1; 1 broadcast 5 > :info;
         2 read nil > [1 4]; 0 final [1 2 3]; 0 broadcast 6",
    ));
    let figures = SetFigures::of(&history).unwrap();
    let SetFigures { attempts, stable, lost, never_read, stale, .. } = figures;
    assert_eq!([attempts, stable, lost, never_read, stale], [6, 3, 1, 2, 2]);
    let quantiles = [0, 50, 95, 100].map(|percent| figures.stable_latency(percent).unwrap());
    assert_eq!(quantiles, [0, 3, 5, 5].map(Duration::from_secs));
    assert_eq!(SetFigures::of(&read(&script("0 add 1; 0 final 1"))), None);
}

#[test]
fn a_malformed_operation_is_refused() {
    for (operations, error) in [
        ("0 broadcast 1; 0 final 1", "1 is not a set"),
        ("0 broadcast nil", "this :broadcast has no element"),
        ("0 add 1.5; 0 final 1", "1.5 is not a whole number"),
        ("0 echo 1 > {:echo 1}; 0 read nil", ":read is none of them"),
    ] {
        let found = refusal(&script(operations));
        assert!(found.contains(error), "{operations}: {found}");
    }
}
