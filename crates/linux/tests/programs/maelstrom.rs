//! Each of Maelstrom's workloads passes a correct node, and catches a mistake in it.

use std::sync::Arc;

use libtest_mimic::Trial;
use quorate_engine::Seed;
use quorate_engine::campaign::subject::{
    RunFor, Schedule as _, Shrink as _, Store as _, Subject as _,
};
use quorate_engine::campaign::{Failure, FailureKind, Outcome, repro, shrink_schedule};
use quorate_history::{EventKind, Step};
use quorate_run_core::{Cluster, Plan};

use crate::{cluster, run, test, tests};

const MAX_SEEDS: u64 = 10;
const PARTITIONS: &str = "nemesis = ['partition']\nnemesis_interval = '1s'";
const KILLS: &str = "nemesis = ['kill', 'pause']\nnemesis_interval = '200ms'";

/// Each workload, further settings, and a mistake that it has to catch with them.
const MISTAKES: [(&str, &str, &str); 14] = [
    ("echo", "", "short-buffer"),
    ("unique-ids", "", "clock"),
    ("unique-ids", KILLS, "counter-in-memory"),
    ("broadcast", PARTITIONS, "no-retry"),
    ("g-set", PARTITIONS, "overwrite"),
    ("g-counter", "", "stale-read"),
    ("pn-counter", PARTITIONS, "larger-sum"),
    ("lin-kv", "", "seq-kv"),
    ("lin-kv", "", "lww-kv"),
    ("lin-kv", "", "lost-key"),
    ("lin-kv", "", "default-value"),
    ("kafka", "", "blind-write"),
    ("txn-list-append", "consistency = 'serializable'", "blind-write"),
    ("txn-rw-register", "", "blind-write"),
];

pub(crate) fn tests() -> Vec<Trial> {
    let planted = MISTAKES.map(|(workload, settings, mistake)| {
        let name = format!("maelstrom_{workload}_catches_{mistake}").replace('-', "_");
        test(&name, move || {
            assert_passes(&nodes(workload, settings, ""));
            let (_, failure) = first_failure(&nodes(workload, settings, mistake));
            assert_eq!(failure.kind, FailureKind::History, "{failure}");
        })
    });
    let others = tests![
        maelstrom_failures_shrink_and_replay,
        maelstrom_reports_name_the_breach_of_the_protocol,
        maelstrom_reports_a_node_that_hangs_on_one_kind_of_request,
        maelstrom_reports_a_node_that_hangs_in_one_branch,
        maelstrom_accepts_a_node_that_is_late_or_refuses,
        maelstrom_consumers_begin_at_the_committed_offset,
        maelstrom_says_what_an_unwritten_key_holds,
        maelstrom_counts_messages_and_delays_them,
        maelstrom_sets_a_restarted_node_up_again,
        maelstrom_workloads_judge_client_programs,
    ];
    planted.into_iter().chain(others).collect()
}

fn nodes(workload: &str, settings: &str, mistake: &str) -> Cluster {
    cluster(&format!(
        "length = '1s'\nsettle = '1100ms'\n[nodes]\ncount = 3\n\
         command = '{{quorate}} @maelstrom {workload} \"{mistake}\"'\n\
         [faults]\n[network]\nloss = '0%'\nduplicate = '0%'\nreplay = '0%'\n\
         [maelstrom]\nworkload = '{workload}'\nrate = 50\nlatency = '2ms'\n{settings}"
    ))
}

fn run_untraced(cluster: &Cluster, seed: u64) -> Outcome {
    Arc::new(cluster.schedule(Seed(seed))).run(RunFor::Verdict).unwrap()
}

fn assert_passes(cluster: &Cluster) {
    let outcome = run_untraced(cluster, 0);
    assert_eq!((outcome.failure, outcome.empty), (None, None));
}

fn first_failure(cluster: &Cluster) -> (Seed, Failure) {
    let failure = |seed| Some((Seed(seed), run_untraced(cluster, seed).failure?));
    (0..MAX_SEEDS).find_map(failure).expect("a seed shows the mistake")
}

fn maelstrom_failures_shrink_and_replay() {
    let cluster = nodes("broadcast", &format!("{PARTITIONS}\ntopology = 'total'"), "no-retry");
    let (seed, failure) = first_failure(&cluster);
    let shrunk =
        shrink_schedule(&cluster.schedule(seed), &failure, cluster.limits().shrink).unwrap();
    assert_eq!(shrunk.schedule.faults().len(), 1);
    let hash = shrunk.outcome.trace_hash;
    let expected = repro::Expected::new(Some(&shrunk.failure), hash, &Default::default());
    // Without the time to settle, a correct node would fail the shrunk plan as well.
    assert!(shrunk.schedule.to_text(&expected).contains("settle_ns = 1100000000"));
    let (read, _) =
        repro::decode::<Plan>("repro.toml", &shrunk.schedule.to_text(&expected)).unwrap();
    let replayed = Arc::new(read).run(RunFor::Verdict).unwrap();
    assert_eq!((replayed.failure, replayed.trace_hash), (Some(shrunk.failure), hash));
}

fn maelstrom_reports_name_the_breach_of_the_protocol() {
    assert_passes(&nodes("echo", "availability = 0.8", "busy"));
    for (mistake, violation, words) in [
        ("chatter", "MalformedMessage", "all else to standard error\n  | echoing"),
        ("extra-field", "MalformedMessage", "must not have the field \"node\""),
        ("unaddressed-init", "NotReady", "but no init_ok with \"in_reply_to\": 1"),
        ("unaddressed", "NoRecovery", "without in_reply_to"),
        ("storm", "EventBudget", "passing on what it has seen"),
        ("busy", "Unavailable", "error 11 (temporarily-unavailable)"),
    ] {
        let (_, failure) = first_failure(&nodes("echo", "", mistake));
        assert!(failure.violation == violation && failure.message.contains(words), "{failure}");
    }
    let (_, failure) = first_failure(&nodes("g-set", "", "mute"));
    assert!(failure.violation == "NoRecovery" && failure.message.contains("no reply"), "{failure}");
}

fn maelstrom_reports_a_node_that_hangs_on_one_kind_of_request() {
    for (workload, request, operation) in [
        ("unique-ids", "generate", "generate"),
        ("broadcast", "broadcast", "broadcast"),
        ("lin-kv", "cas", "cas"),
        ("kafka", "list_committed_offsets", "list_committed_offsets"),
        ("kafka", "commit_offsets", "commit_offsets"),
        ("txn-rw-register", "txn", "txn"),
    ] {
        let (_, failure) = first_failure(&nodes(workload, "", &format!("n1-ignores-{request}")));
        let words = format!("n1 still gave no reply to {operation}");
        assert!(failure.violation == "NoRecovery" && failure.message.contains(&words), "{failure}");
    }
}

fn maelstrom_reports_a_node_that_hangs_in_one_branch() {
    for (workload, branch, words) in [
        ("lin-kv", "cas-ok", "cas that would succeed"),
        ("lin-kv", "cas-22", "cas that would fail"),
        ("lin-kv", "read-ok", "read that would succeed"),
        ("txn-rw-register", "txn-write", "txn that writes"),
    ] {
        let (_, failure) = first_failure(&nodes(workload, "", &format!("omits-{branch}")));
        assert!(failure.headline().ends_with(&format!("gave no reply to {words}")), "{failure}");
    }
}

fn maelstrom_accepts_a_node_that_is_late_or_refuses() {
    for (manner, error) in [
        ("n1-is-late", "no reply within"),
        ("n1-ignores-the-first", "no reply within"),
        ("n1-loses-every-third", "no reply within"),
        ("n1-refuses", "temporarily-unavailable"),
    ] {
        let outcome = run(&nodes("lin-kv", "", manner), 0).unwrap();
        assert_eq!((outcome.failure, outcome.empty), (None, None), "{manner}");
        assert!(String::from_utf8_lossy(&outcome.files[0].1).contains(error), "{manner}");
    }
}

fn maelstrom_consumers_begin_at_the_committed_offset() {
    let (_, failure) = first_failure(&nodes("kafka", "", "ends-at-committed-offset"));
    assert_eq!(failure.kind, FailureKind::Panic, "{failure}");
}

fn maelstrom_says_what_an_unwritten_key_holds() {
    let (_, failure) = first_failure(&nodes("txn-rw-register", "", "default-value"));
    assert!(failure.message.ends_with("has to get null, and not -1."), "{failure}");
}

fn maelstrom_counts_messages_and_delays_them() {
    let cluster = nodes("lin-kv", "", "");
    let history = run(&cluster, 0).unwrap().history.unwrap();
    let figures = &cluster.figures().by_seed()[&Seed(0)];
    // Each operation goes to a service and back, and each node gets an `init`.
    let messages = 2 * figures.operations;
    assert_eq!((figures.server_messages, figures.client_messages), (messages, messages + 6));
    assert!((35..65).contains(&figures.operations) && figures.failed > 0);
    let first_answer = history
        .events()
        .iter()
        .find(|event| !matches!(event.kind, EventKind::Operation { step: Step::Invoke(_), .. }));
    assert!(first_answer.unwrap().time.0 - history.events()[0].time.0 >= 4_000_000);

    // A message waits at the middle of the line until the node there gossips.
    let cluster = nodes("broadcast", "topology = 'line'", "");
    run(&cluster, 0).unwrap();
    let [min, .., max] = cluster.figures().by_seed()[&Seed(0)].stable_latencies_ms.unwrap();
    assert!(min == 0 && (10..550).contains(&max), "{min} to {max} ms");
}

fn maelstrom_sets_a_restarted_node_up_again() {
    let outcome = run(&nodes("broadcast", KILLS, ""), 0).unwrap();
    let sent = Vec::from_iter(outcome.trace.iter().flat_map(|event| &event.sent));
    let count = |kind| sent.iter().filter(|it| it.message.as_str().unwrap().contains(kind)).count();
    assert!(outcome.faults["restart"] > 0);
    assert_eq!(count("\"init\"") as u64, 3 + outcome.faults["restart"]);
    assert!(count("topology_ok") > 3);
    assert!(String::from_utf8_lossy(&outcome.files[0].1).contains("it is down"));
}

fn maelstrom_workloads_judge_client_programs() {
    for workload in ["broadcast", "kafka"] {
        let queue = |mistake| {
            cluster(&format!(
                "length = '1s'\n[nodes]\ncommand = 'echo up; sleep 1000'\nready = 'up'\n[faults]\n\
                 [clients]\ncount = 1\nworkload = '{workload}'\nthink = '20ms'\n\
                 command = '{{quorate}} @queue-client \"{mistake}\"'"
            ))
        };
        assert_passes(&queue(""));
        assert_eq!(first_failure(&queue("forgetful")).1.kind, FailureKind::History);
    }
}
