//! Logs like Kafka's: each anomaly is found in a history that differs from a correct one in one place.

mod random_logs;

use crate::common::edn_scripts::{edn, outcome, refusal};

/// Like [`edn`], with `P send VALUE at OFFSET` and `P poll PAIRS` for the key `"k"`.
fn log(script: &str) -> String {
    let expand = |operation: &str| match operation.split_whitespace().collect::<Vec<_>>()[..] {
        [process, "send", value, "at", offset] => {
            let sent = format!("[[:send \"k\" [{offset} {value}]]]");
            let answer = if offset.starts_with(':') { offset } else { &sent };
            format!("{process} send [[:send \"k\" {value}]] > {answer}")
        }
        [process, "poll", ref pairs @ ..] if pairs.first() != Some(&"[[:poll]]") => {
            format!("{process} poll [[:poll]] > [[:poll {{\"k\" [{}]}}]]", pairs.join(" "))
        }
        _ => operation.to_owned(),
    };
    edn(&script.split(';').map(expand).collect::<Vec<_>>().join(";"))
}

/// Three messages at sparse offsets, all of which client 9 has seen.
const THREE: &str = "0 send 1 at 0; 0 send 2 at 5; 0 send 3 at 9; 9 poll [0 1] [5 2] [9 3]";

#[test]
fn each_anomaly_is_named_and_its_correct_twin_is_valid() {
    for (script, right, wrong, message) in [
        (
            "0 send 1 at 0; 1 poll [0 1] X",
            "",
            "[1 7]",
            "operation 2 polled 7 from key k, to which nobody sent it (1 unexpected-value)",
        ),
        (
            "0 send 1 at X; 1 poll [0 1]",
            ":info",
            ":fail",
            "operation 2 polled 1 from key k, which operation 1 failed to send (1 G1a)",
        ),
        (
            "0 send 1 at 0; 1 send 2 at X; 2 poll [0 1]; 3 poll [X 2]",
            "1",
            "0",
            "offset 0 of key k holds 2 for operation 2, and 1 for operation 1 (1 inconsistent-offsets)",
        ),
        (
            "0 send 1 at 0; 1 poll [0 1] X",
            "",
            "[4 1]",
            "key k holds 1 at offset 4 for operation 2, and at offset 0 for operation 1 (1 duplicate)",
        ),
        (
            "0 txn [[:send 1 5] [:poll]] > [[:send 1 [0 5]] [:poll {X}]]; 1 poll [[:poll]] > [[:poll {1 [[0 5]]}]]",
            "",
            "1 [[0 5]]",
            "operation 1 polled 5 from key 1 before it had committed its send (1 precommitted-read)",
        ),
        (
            "1 poll X; 0 send 1 at 0; 2 poll [0 1]",
            "",
            "[0 1]",
            "operation 1 polled a message of operation 2, which began only after operation 1 was complete (1 G1c-realtime)",
        ),
        (
            "0 send 1 at 0; 0 send 2 at 3; 1 poll X [3 2]",
            "[0 1]",
            "",
            "operation 1 sent 1 to key k at offset 0, and no poll returned it, though operation 3 polled offset 3 (1 lost-write)",
        ),
        (
            "0 send 1 at 0; 0 send 2 at 3; 1 poll [0 1] X",
            "[3 2]",
            "",
            "operation 2 sent 2 to key k, and no poll returned it, up to the last one, operation 3 (1 unseen)",
        ),
        (
            "THREE; 1 poll [5 2] X",
            "[9 3]",
            "[0 1]",
            "operation 5 polled offset 0 of key k right after it had polled offset 5 (1 int-nonmonotonic-poll)",
        ),
        (
            "THREE; 1 poll [0 1] X [9 3]",
            "[5 2]",
            "",
            "operation 5 polled offset 9 of key k right after it had polled offset 0, and so skipped 2 at offset 5, which operation 2 shows (1 int-poll-skip)",
        ),
        (
            "THREE; 1 poll [5 2]; 1 poll X",
            "[9 3]",
            "[5 2]",
            "operation 6 polled offset 5 of key k right after operation 5 of the same client had polled offset 5 (1 nonmonotonic-poll)",
        ),
        (
            "THREE; 1 poll [0 1]; 1 poll; 1 poll X",
            "[5 2]",
            "[9 3]",
            "operation 7 polled offset 9 of key k right after operation 5 of the same client had polled offset 0, and so skipped 2 at offset 5, which operation 2 shows (1 poll-skip)",
        ),
        (
            "0 send 1 at 4; X send 2 at 3; 2 poll [3 2] [4 1]",
            "1",
            "0",
            "operation 2 sent 2 to key k at offset 3, after operation 1 of the same client had sent 1 at offset 4 (1 nonmonotonic-send)",
        ),
        (
            "0 send [[:send \"k\" 1] [:send \"k\" 2]] > [[:send \"k\" [4 1]] [:send \"k\" [X 2]]]; 1 poll [4 1]; 2 poll [X 2]",
            "5",
            "3",
            "operation 1 sent 2 to key k at offset 3, after it had sent 1 at offset 4 (1 int-nonmonotonic-send)",
        ),
    ] {
        let with = |part| log(&script.replace("THREE", THREE).replace('X', part));
        assert_eq!(outcome(&with(right)), "valid", "{script}");
        assert_eq!(outcome(&with(wrong)), message);
    }
}

#[test]
fn concurrent_transactions_that_poll_each_other_are_a_cycle() {
    let history = |seen: &str| {
        format!(
            "{{:process 0 :type :invoke :f :txn :value [[:send 1 7] [:poll]]}}
             {{:process 1 :type :invoke :f :txn :value [[:send 2 8] [:poll]]}}
             {{:process 0 :type :ok :f :txn :value [[:send 1 [0 7]] [:poll {{2 [[0 8]]}}]]}}
             {{:process 1 :type :ok :f :txn :value [[:send 2 [0 8]] [:poll {{{seen}}}]]}}
             {{:process 2 :type :invoke :f :poll :value [[:poll]]}}
             {{:process 2 :type :ok :f :poll :value [[:poll {{1 [[0 7]]}}]]}}"
        )
    };
    assert_eq!(outcome(&history("")), "valid");
    assert_eq!(
        outcome(&history("1 [[0 7]]")),
        "operation 1 polled a message of operation 2, which polled a message of operation 1 (1 G1c)"
    );
}

#[test]
fn a_consumer_may_jump_only_where_its_position_is_reset() {
    for (between, is_reset) in [
        ("1 assign [\"j\"]; 1 assign [\"k\"]", true),
        ("1 assign [\"k\"] :seek-to-beginning? true", true),
        ("1 crash nil > :info", true),
        ("1 poll [[:poll]] > :info", true),
        ("1 poll [[:poll]] > [[:poll]]", true),
        ("2 subscribe [\"k\"]", true),
        ("1 assign [\"j\" \"k\"]", false),
        ("1 assign [\"j\"] > :fail", false),
        ("1 poll [[:poll]] > :fail", false),
        ("2 assign [\"j\"]", false),
    ] {
        for (first, second, anomaly) in
            [("[0 1]", "[9 3]", "(1 poll-skip)"), ("[5 2]", "[0 1]", "(1 nonmonotonic-poll)")]
        {
            let found =
                outcome(&log(&format!("{THREE}; 1 poll {first}; {between}; 1 poll {second}")));
            assert!(
                found.ends_with(if is_reset { "valid" } else { anomaly }),
                "{between}: {found}"
            );
        }
    }
    let rebalanced = |key| {
        let poll = "1 poll [[:poll]] > [[:poll {\"k\" [[0 1] [9 3]]}]]";
        outcome(&log(&format!(
            "{THREE}; 1 subscribe [\"k\"]; {poll} :rebalance-log [{{:keys [{key}]}}]"
        )))
    };
    assert_eq!(rebalanced("\"k\""), "valid");
    assert!(rebalanced("\"j\"").ends_with("(1 int-poll-skip)"));
}

#[test]
fn a_history_that_cannot_show_a_loss_is_unknown() {
    for (script, reason) in [
        ("0 send 1 at 0; 1 poll [0 1]; 0 send 2 at 1", "the history has no final polls"),
        ("0 send 1 at 0; 0 send 2 at 1; 1 poll [1 2]; 2 poll [[:poll]]", "check the history.txt"),
        ("0 send 1 at :info; 1 poll", "no poll returned a message"),
        ("0 send 1 at 0; 1 send 1 at 1; 1 poll [0 1] [1 1]", "have to be unique"),
    ] {
        let found = outcome(&log(script));
        assert!(found.starts_with("unknown") && found.contains(reason), "{script}: {found}");
    }
}

#[test]
fn the_message_counts_all_anomalies() {
    let found =
        outcome(&log("0 send 1 at 0; 0 send 2 at 1; 0 send 3 at 2; 0 send 4 at 3; 1 poll [2 3]"));
    assert!(found.starts_with("operation 1 sent") && found.ends_with("(2 lost-write, 1 unseen)"));
}

#[test]
fn a_malformed_operation_is_refused_with_its_line() {
    for (operation, error) in [
        ("0 send [:send 1 2]", ":send is neither [:send key value] nor [:poll]"),
        ("0 send [[:send 1]]", "[:send 1] is neither"),
        ("0 poll nil", "the :value of a :poll is a vector"),
        ("0 send [[:send 1 2]] > [[:send 1 [:x 2]]]", "an offset is a whole number, not :x"),
        ("0 send [[:send 1 2]] > [[:send 1 [0 3]]]", "not the sends and polls of the invocation"),
        ("0 poll [[:poll]] > [[:poll [1 2]]]", "a poll returns {key [[offset value] …]}"),
        ("0 poll [[:poll]] > [[:poll {1 [0 2]}]]", "and has 0 here"),
        ("0 assign 1", "1 is not a vector of keys"),
        ("0 commit 1", ":commit is none of them"),
    ] {
        let found = refusal(&edn(&format!("0 assign [1]; {operation}")));
        assert!(found.contains(error) && found.starts_with("line "), "{operation}: {found}");
    }
}
