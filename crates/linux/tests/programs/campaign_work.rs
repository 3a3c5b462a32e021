//! A campaign seldom settles, raises no false alarm by that, and counts only its own work.

use std::num::NonZeroUsize;

use libtest_mimic::Trial;
use quorate_engine::campaign::subject::{RunFor, Schedule as _, Store as _, Subject as _};
use quorate_engine::campaign::{
    ANSWERED, Batch, CampaignOptions, Counter, FailureKind, RunName, Shard, Standing,
};
use quorate_engine::{Nanos, Seed};
use quorate_run_core::Cluster;

use crate::search::search;
use crate::{cluster, run, tests};

pub(crate) fn tests() -> Vec<Trial> {
    tests![
        a_check_that_needs_a_settled_cluster_raises_no_false_alarm,
        a_crash_that_an_early_check_provokes_is_reported_and_replays,
        a_server_that_is_back_once_the_cluster_has_settled_raises_no_false_alarm,
        the_first_run_settles_and_so_do_some_others,
        a_run_with_a_wrong_answer_does_not_settle,
        a_fork_does_not_count_the_start_that_it_inherits,
        the_library_gives_the_assurance_of_a_pass,
    ]
}

/// Its node makes a file when most of the usual `settle` is over.
fn slow_node(settings: &str) -> Cluster {
    cluster(&format!(
        "length = '100ms'\nleave_out = ['stall']\n{settings}\n[faults]\n[nodes]\nready = 'up'\n\
         command = 'echo up; sleep 15; : > /tmp/late; exec sleep 99999999'"
    ))
}

fn a_check_that_needs_a_settled_cluster_raises_no_false_alarm() {
    let cluster = slow_node("check = 'test -e /tmp/late'");
    let abridged = (2..12).find_map(|seed| cluster.schedule(Seed(seed)).abridged()).unwrap();
    assert!(std::sync::Arc::new(abridged).run(RunFor::Verdict).unwrap().failure.is_some());
    let (found, report, _) = search(&cluster, 12, 1);
    assert!(found.is_none() && report.total().empty.is_empty(), "{found:?}");
}

fn a_crash_that_an_early_check_provokes_is_reported_and_replays() {
    let cluster = cluster(
        "length = '100ms'\nleave_out = ['stall']\ncheck = ': > /tmp/asked; sleep 15'\n\
         [faults]\n[nodes]\nready = 'up'\n\
         command = 'echo up; sleep 10; test ! -e /tmp/asked && exec sleep 99999999'",
    );
    let found = search(&cluster, 12, 1).0.expect("the node ends");
    assert_eq!(found.failure.violation, "NodeEnded");
    assert!(matches!(found.schedule.run_name(), RunName::InCampaign { .. }));
    assert_eq!(found.schedule.run(RunFor::Verdict).unwrap().failure, Some(found.failure));
}

fn a_server_that_is_back_once_the_cluster_has_settled_raises_no_false_alarm() {
    let cluster = cluster(
        "length = '100ms'\nleave_out = ['stall']\ncheck = 'true'\n[faults]\n[nodes]\n\
         command = '{quorate} @register none & sleep 1; kill -USR1 $!; wait; sleep 9; \
         {quorate} @register none'",
    );
    let abridged = (2..12).find_map(|seed| cluster.schedule(Seed(seed)).abridged()).unwrap();
    let early = std::sync::Arc::new(abridged).run(RunFor::Verdict).unwrap();
    assert_eq!(early.failure.unwrap().violation, "NodeEnded");
    let (found, ..) = search(&cluster, 12, 1);
    assert!(found.is_none(), "{found:?}");
}

fn the_first_run_settles_and_so_do_some_others() {
    let check = "check = 'test ! -e /tmp/late'";
    let settling = |cluster: &Cluster| {
        (0..400).filter(|seed| cluster.schedule(Seed(*seed)).abridged().is_none()).count()
    };
    assert!((30..70).contains(&settling(&slow_node(check))));
    assert_eq!(settling(&slow_node(&format!("{check}\nsettle = '20s'"))), 400);
    assert!(slow_node(check).schedule(Seed(1)).abridged().is_some());
    assert_eq!(search(&slow_node(check), 1, 1).0.unwrap().failure.violation, "CheckFailed");
}

fn a_run_with_a_wrong_answer_does_not_settle() {
    // The node forgets its values after ten seconds.
    let cluster = cluster(
        "length = '15s'\nsettle = '100s'\n[faults]\n[nodes]\n\
         command = '{quorate} @register forgets'\n\
         [clients]\ncount = 4\nmodel = 'register'\noperations = ['read', 'write']\n\
         command = '{quorate} @register-client {addresses}'",
    );
    let outcome = run(&cluster, 1).unwrap();
    assert_eq!(outcome.failure.unwrap().kind, FailureKind::History);
    assert!(outcome.lived < Nanos::from_secs(100));
}

fn a_fork_does_not_count_the_start_that_it_inherits() {
    let cluster = cluster(
        "length = '1s'\nsettle = '0s'\n[faults]\n[nodes]\n\
         command = 'sleep 50; {quorate} @register none'\n\
         [clients]\nmodel = 'register'\noperations = ['read', 'write']\n\
         command = '{quorate} @register-client {addresses}'",
    );
    assert!(run(&cluster, 1).unwrap().lived > Nanos::from_secs(50));
    let total = search(&cluster, 4, 1).1.total();
    assert_eq!(total.runs_with[Counter::NewStarts.key()], 1);
    // The faults end between two steps, which can be some microseconds after their planned end.
    assert_eq!(total.runs_with[Counter::NewFaultNs.key()] / 1_000_000, 4_000);
    assert!((54..70).contains(&(total.virtual_ns / 1_000_000_000)), "{total:?}");
    assert!(total.reached[ANSWERED] > 0);
}

fn the_library_gives_the_assurance_of_a_pass() {
    let standing = |check: &str| {
        let cluster = cluster(&format!(
            "length = '100ms'\nsettle = '1s'\nsetup = 'echo 7 >{{data}}/count'\ncheck = '{check}'\n\
             [faults]\n[nodes]\nready = 'up'\ncommand = 'echo up; exec sleep 999'"
        ));
        let options = CampaignOptions {
            batches: vec![Batch { scenario: cluster.into(), seeds: 2 }],
            from: Seed(1),
            shard: Shard::WHOLE,
            jobs: NonZeroUsize::MIN,
            time_limit: None,
            max_failures: NonZeroUsize::MIN,
        };
        let (report, assurance) =
            quorate_run_core::run_campaign(&options, &false.into(), &mut |_, _| {}).unwrap();
        assert_eq!((report.total().seeds, report.failed()), (2, 0));
        assurance.standing()
    };
    assert_eq!(standing("test -s {data}/count"), Standing::Shown);
    assert_eq!(standing("test -d {data}"), Standing::Missing);
}
