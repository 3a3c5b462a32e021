//! Tests of the cluster as a system: schedules that each test spells out.

mod aimed_endings;
mod disk_faults;
mod fault_triggers;
mod holds;
mod leases;
mod membership_changes;
mod old_files;

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_history::{EventKind, Step};

use quorate_sim::Seed;
use quorate_sim::cluster::{FailureKind, Outcome, RunOptions, run};
use quorate_sim::engine::campaign::subject::{RunFor, Schedule as _};
use quorate_sim::engine::{
    DiskConfig, Fault, Nanos, NetworkConfig, NodeId, ScheduledFault, WorldTime,
};
use quorate_sim::schedule::{
    Action, Aftermath, ClientPlan, ClusterPlan, DiskDelays, Ending, Floors, Format, Key, Lease,
    LeaseAction, LeasePlan, LimitsPlan, LockerPlan, OperatorPlan, Phases, PlannedOperation,
    Schedule, SnapshotPlan, Turn, Value, Wants, WatcherPlan,
};

/// Three members, two clients that write and read in turns, two seconds, no faults.
fn quiet() -> Schedule {
    let client = |index: u32| {
        let operation = |position: u32| {
            let key = Key(position % 3);
            let action = match position % 4 {
                0 => Action::Put(key, Value::short(index * 1_000 + position)),
                1 => Action::Get(key),
                2 => Action::CompareAndSwap(key, Value::short(index * 1_000 + position)),
                _ => Action::GetSerializable(key),
            };
            PlannedOperation {
                think: Nanos::from_millis(10),
                member: NodeId((position + index) % 3),
                action,
            }
        };
        ClientPlan { user: None, operations: (0..300).map(operation).collect() }
    };
    Schedule {
        format: Format::PRESENT,
        component: None,
        checks: Default::default(),
        scenario: "quiet".to_owned(),
        seed: Seed(1),
        noise_seed: Seed(1),
        cluster: ClusterPlan {
            members: 3,
            spares: 0,
            election_timeout: Nanos::from_millis(150),
            heartbeat: Nanos::from_millis(30),
            request_timeout: Nanos::from_millis(1_000),
            read_retry: Nanos::from_millis(100),
            client_timeout: Nanos::from_millis(1_500),
            wal_segment_bytes: 64 * 1024,
            priorities: Vec::new(),
            snapshots: SnapshotPlan::default(),
            limits: LimitsPlan::default(),
            lease: None,
            quota: None,
            token_ttl: None,
            retention: None,
        },
        phases: Phases {
            drills: 0,
            absent: Vec::new(),
            stay_down: false,
            probes_leases: false,
            alarms_seen_every: None,
            quiet: false,
            altered: None,
            at_rest: Vec::new(),
            heal_at: Nanos::from_secs(2),
            live_within: Nanos::from_secs(5),
            event_budget: 1_000_000,
        },
        floors: Floors { commits: 50, elections: 1, operations: 100, operations_after_heal: 1 },
        network: NetworkConfig::default(),
        disk: DiskConfig::default(),
        regions: None,
        costs: None,
        disk_delays: DiskDelays::default(),
        steps: None,
        aftermath: Aftermath::default(),
        upgrades: Vec::new(),
        tunings: Vec::new(),
        clocks: Vec::new(),
        clients: vec![client(1), client(2)],
        watchers: Vec::new(),
        lockers: Vec::new(),
        callers: Vec::new(),
        budgets: None,
        operator: OperatorPlan::default(),
        faults: Vec::new(),
    }
}

fn lived(schedule: Schedule) -> Outcome {
    run(&Arc::new(schedule), RunOptions::default()).expect("the schedule describes a world")
}

/// Sets the operator's plan.
fn operate(schedule: &mut Schedule, operations: &[&str]) {
    let planned = operations.iter().map(|text| text.parse().expect("it is an operation"));
    schedule.operator.operations = planned.collect();
}

fn at(millis: u64, fault: Fault) -> ScheduledFault {
    ScheduledFault { at: WorldTime::from_millis(millis), on: None, fault }
}

#[test]
fn without_faults_everything_is_answered() {
    let outcome = lived(quiet());
    assert_eq!(outcome.failure, None);
    assert_eq!(outcome.empty, None);
    assert!(outcome.elections >= 1 && outcome.commits > 100, "{outcome:?}");
    assert!(outcome.operations.ok > 300, "{:?}", outcome.operations);
    for mark in [
        "write-acknowledged",
        "linearizable-read",
        "linearizable-read-at-follower",
        "serializable-read",
    ] {
        assert!(outcome.marks.contains_key(mark), "{mark} was not reached: {:?}", outcome.marks);
    }
}

#[test]
fn reads_succeed_even_if_the_network_is_slower_than_their_repetition() {
    let mut schedule = quiet();
    schedule.network = NetworkConfig { base: Nanos::from_millis(60), ..NetworkConfig::default() };
    schedule.cluster.heartbeat = Nanos::from_millis(130);
    schedule.cluster.election_timeout = Nanos::from_millis(1_000);
    schedule.floors = Floors::default();
    let outcome = lived(schedule);
    assert_eq!(outcome.failure, None);
    assert!(outcome.marks["linearizable-read-at-follower"] > 0, "{:?}", outcome.marks);
}

#[test]
fn the_cluster_comes_to_rest_without_a_further_write() {
    let mut schedule = quiet();
    schedule.phases.quiet = true;
    let grant = Action::Lease(LeaseAction::Grant(Lease(7), 1));
    schedule.clients[0].operations[40].action = grant;
    schedule.faults = vec![at(1_900, Fault::Pause { node: NodeId(2), lasts: Nanos::from_secs(1) })];
    let outcome = lived(schedule);
    assert_eq!(outcome.failure, None);
    assert_eq!(outcome.marks["came-to-rest"], 1);
    assert_eq!(outcome.marks["lease-ended"], 3, "at each member");
}

#[test]
fn watchers_follow_the_store_through_crashes() {
    let watcher = |member: u32, watches: &[&str]| WatcherPlan {
        begin_at: Nanos::from_millis(500),
        member: NodeId(member),
        room: 400,
        piece: 0,
        reading: Nanos::from_millis(5),
        stays: Nanos::from_millis(900),
        user: None,
        watches: watches.iter().map(|text| text.parse().expect("it is a watch")).collect(),
    };
    let watchers = vec![
        watcher(0, &["all back 5 prev_kv", "k1 now", "k2 back 100 no_delete"]),
        watcher(1, &["k1..k3 ahead 10 fragment"]),
    ];
    let crash = Fault::Crash { node: NodeId(1), down_for: Nanos::from_millis(300) };
    let outcome = lived(Schedule { watchers, faults: vec![at(900, crash)], ..quiet() });
    assert_eq!(outcome.failure, None);
    for mark in ["watch-resumed", "watch-progress"] {
        assert!(outcome.marks.contains_key(mark), "{mark} was not reached: {:?}", outcome.marks);
    }
    let told = outcome.history.events().iter().filter_map(|event| match &event.kind {
        EventKind::Operation { step: Step::Watch(response), .. } => Some(response.events.len()),
        _ => None,
    });
    assert!(told.sum::<usize>() > 200, "they were told of what happened");
}

#[test]
fn lockers_hold_their_name_one_after_the_other_even_if_some_die() {
    let turn = |wants, ends| Turn {
        wants,
        patience: Nanos::ZERO,
        writes: 2,
        pace: Nanos::from_millis(10),
        ends,
    };
    let locker = |member: u32, turns| LockerPlan {
        begin_at: Nanos::from_millis(500 + 10 * u64::from(member)),
        member: NodeId(member),
        name: 0,
        ttl: 1,
        session: false,
        haste: None,
        service: None,
        turns,
    };
    let observes =
        Turn { patience: Nanos::from_millis(700), ..turn(Wants::Observe, Ending::Release) };
    let lockers = vec![
        locker(0, vec![turn(Wants::Lock, Ending::Release), turn(Wants::Lead, Ending::Die)]),
        locker(1, vec![turn(Wants::Lock, Ending::Sleep)]),
        locker(2, vec![observes, turn(Wants::Lead, Ending::AskAgain)]),
    ];
    let phases = Phases { heal_at: Nanos::from_secs(8), ..quiet().phases };
    let outcome = lived(Schedule { lockers, phases, ..quiet() });
    assert_eq!(outcome.failure, None);
    for mark in [
        "leader-observed",
        "lock-asked-for-again",
        "lock-found-lost",
        "lock-held",
        "lock-taken-over",
        "lock-waited-for",
    ] {
        assert!(outcome.marks.contains_key(mark), "{mark} was not reached: {:?}", outcome.marks);
    }
}

#[test]
fn a_quorum_is_live_before_the_others_return() {
    let without = |absent: &[u32]| {
        let absent = absent.iter().map(|node| NodeId(*node)).collect();
        lived(Schedule { phases: Phases { absent, ..quiet().phases }, ..quiet() })
    };
    let outcome = without(&[1]);
    assert_eq!(outcome.failure, None);
    assert!(outcome.marks.contains_key("live-without-some"), "{:?}", outcome.marks);
    assert!(!outcome.marks.contains_key("absent-needed"), "{:?}", outcome.marks);
    // Three members can spare only one, and the run has to report that.
    let outcome = without(&[2, 0]);
    assert_eq!(outcome.failure, None);
    for mark in ["live-without-some", "absent-needed"] {
        assert!(outcome.marks.contains_key(mark), "{mark} was not reached: {:?}", outcome.marks);
    }
}

#[test]
fn a_member_that_is_down_when_the_faults_end_may_stay_down() {
    let crash = Fault::Crash { node: NodeId(1), down_for: Nanos::from_millis(500) };
    let without = |stay_down| {
        let phases = Phases { absent: vec![NodeId(2)], stay_down, ..quiet().phases };
        let outcome = lived(Schedule { phases, faults: vec![at(1_800, crash.clone())], ..quiet() });
        assert_eq!(outcome.failure, None);
        outcome.history.events().iter().find_map(|event| match &event.kind {
            EventKind::Fault(fault) => fault.get("without").cloned(),
            _ => None,
        })
    };
    assert_eq!(without(false), Some(serde_json::json!([2])));
    assert_eq!(without(true), Some(serde_json::json!([1])));
}

#[test]
fn the_same_schedule_gives_the_same_run() {
    let (one, two) = (lived(quiet()), lived(quiet()));
    assert_eq!((one.trace_hash, one.events), (two.trace_hash, two.events));
    assert_eq!(one.history, two.history);
    let other = lived(Schedule { noise_seed: Seed(2), ..quiet() });
    assert_ne!(one.trace_hash, other.trace_hash);
}

#[test]
fn a_cluster_outlives_crashes_power_losses_and_partitions() {
    let crash = Fault::Crash { node: NodeId(0), down_for: Nanos::from_millis(300) };
    let power = Fault::PowerLoss {
        nodes: vec![NodeId(0), NodeId(1), NodeId(2)],
        down_for: Nanos::from_millis(200),
    };
    let partition = Fault::Partition {
        groups: vec![vec![NodeId(1)], vec![NodeId(0), NodeId(2)]],
        lasts: Nanos::from_millis(400),
    };
    let faults = vec![at(500, crash), at(1_000, power), at(1_500, partition)];
    let outcome = lived(Schedule { faults, ..quiet() });
    assert_eq!(outcome.failure, None);
    assert_eq!(outcome.took_effect, [true, true, true]);
    assert!(outcome.marks.contains_key("member-recovered-entries"));
    let faults =
        outcome.history.events().iter().filter(|event| matches!(event.kind, EventKind::Fault(_)));
    assert_eq!(faults.count(), 4, "three faults and the heal");
}

#[test]
fn a_cluster_without_a_leader_at_the_end_is_a_liveness_failure() {
    let mut schedule = quiet();
    // Nobody can win an election when messages take longer than any election timeout.
    schedule.network.base = Nanos::from_millis(2_000);
    let in_campaign = Arc::new(schedule.clone()).run(RunFor::Verdict);
    assert_eq!(in_campaign.unwrap().signature().unwrap().to_string(), "Liveness: no-leader");
    let outcome = lived(schedule);
    let failure = outcome.failure.expect("no leader");
    assert_eq!(failure.kind, FailureKind::Liveness);
    assert!(failure.message.contains("no leader"), "{failure}");
    assert_eq!(outcome.empty, Some("commits"));
}

#[test]
fn an_endless_run_is_a_failure_and_not_a_time_out() {
    let mut schedule = quiet();
    schedule.phases.event_budget = 500;
    let failure = lived(schedule).failure.expect("the budget is used up");
    assert_eq!(failure.kind, FailureKind::Storm);
}

#[test]
fn an_impossible_schedule_does_not_run() {
    let crash = Fault::Crash { node: NodeId(17), down_for: Nanos::from_millis(300) };
    let schedule = Schedule { faults: vec![at(500, crash)], ..quiet() };
    let error = run(&Arc::new(schedule), RunOptions::default()).expect_err("there is no n17");
    assert!(error.contains("n17"), "{error}");
}

#[test]
fn operations_whose_answer_is_lost_have_an_unknown_outcome() {
    let mut schedule = quiet();
    // Clients get no answers for a while, although their requests take effect.
    let clients: Vec<NodeId> = (3..8).map(NodeId).collect();
    let deaf = Fault::OneWay {
        from: vec![NodeId(0), NodeId(1), NodeId(2)],
        to: clients,
        lasts: Nanos::from_millis(1_000),
    };
    schedule.faults = vec![at(600, deaf)];
    let outcome = lived(schedule);
    assert_eq!(outcome.failure, None);
    assert!(outcome.operations.unknown >= 2, "{:?}", outcome.operations);
    let unknown = outcome
        .history
        .events()
        .iter()
        .filter(|event| matches!(event.kind, EventKind::Operation { step: Step::Info(_), .. }));
    assert_eq!(unknown.count() as u64, outcome.operations.unknown);
}

#[test]
fn values_beyond_the_limits_of_a_schedule_are_refused() {
    type Change = fn(&mut Schedule);
    let refused: [(Change, &str); 13] = [
        (|schedule| schedule.cluster.members = 40_000_000, "1 to 99 members"),
        (|schedule| schedule.cluster.members = 0, "1 to 99 members"),
        (|schedule| schedule.cluster.heartbeat = Nanos::ZERO, "heartbeat_ns"),
        (|schedule| schedule.cluster.wal_segment_bytes = 1, "log files of 1 bytes"),
        (|schedule| schedule.scenario = "../../elsewhere".to_owned(), "not a valid scenario name"),
        (|schedule| schedule.cluster.spares = 100, "at most 99 spares"),
        (|schedule| schedule.cluster.snapshots.every = 0, "snapshots.every is 0"),
        (|schedule| schedule.cluster.limits.inflight_messages = 0, "limits.inflight_messages is 0"),
        (|schedule| schedule.cluster.priorities = vec![1; 4], "4 priorities for 3 members"),
        (
            |schedule| schedule.cluster.lease = Some(LeasePlan { clock_drift_ppm: 500_001 }),
            "lease.clock_drift_ppm of 500001",
        ),
        (|schedule| operate(schedule, &["5us add-voter n3"]), "members and spares are n0 to n2"),
        (
            |schedule| {
                schedule.network.replay_ppm = 1;
                operate(schedule, &["5us replace-disk n2"]);
            },
            "needs a network without replays",
        ),
        (
            |schedule| schedule.clocks = vec![Default::default(); 4],
            "4 clocks for 3 members and spares",
        ),
    ];
    for (change, says) in refused {
        let mut schedule = quiet();
        change(&mut schedule);
        let error = run(&Arc::new(schedule), RunOptions::default()).expect_err(says);
        assert!(error.contains(says), "{error}");
    }
}

#[test]
fn a_lease_that_a_small_clock_jump_shortens_is_counted_and_not_reported() {
    use quorate_sim::schedule::{Lease, LeaseAction};
    let mut schedule = quiet();
    let planned = |millis, action| PlannedOperation {
        think: Nanos::from_millis(millis),
        member: NodeId(0),
        action: Action::Lease(action),
    };
    let mut operations = vec![planned(1_000, LeaseAction::Grant(Lease(1), 2))];
    operations.extend((0..30).map(|_| planned(100, LeaseAction::TimeToLive(Lease(1)))));
    schedule.clients.push(ClientPlan { user: None, operations });
    // The run has to outlast the lease.
    schedule.phases.heal_at = Nanos::from_secs(4);
    let mark = "exception:LeaseShortenedByClock";
    assert!(!lived(schedule.clone()).marks.contains_key(mark));
    let by = quorate_sim::engine::SignedNanos::from_millis(100);
    for (millis, node) in
        (1_200..2_000).step_by(100).flat_map(|it| (0..3).map(move |node| (it, node)))
    {
        schedule.faults.push(at(millis, Fault::ClockJump { node: NodeId(node), by }));
    }
    // No election may renew the lease.
    schedule.cluster.election_timeout = Nanos::from_millis(400);
    let outcome = lived(schedule);
    assert_eq!((outcome.failure, outcome.marks.get(mark)), (None, Some(&1)));
}
