//! Drills how members serve clients: writers, readers, watchers, and holders of leases.
//!
//! One or three members get requests while the drill holds their disks or their long work, and delays,
//! reorders or drops their messages. Both components run all checks, and differ in their workloads.
//!
//! | file | what it judges |
//! | --- | --- |
//! | `answers`, `calls` | Each answer, refusal, timeout and retry, and the length of the queues. |
//! | `lease_times` | Each expiry, checkpoint and renewal. |
//! | `streams` | The beginning and the end of each watch. |
//! | `judged_cluster` | No client waits without a cause, and no write takes effect twice. |
//!
//! Some drills are instead experiments with a setting of their own:
//!
//! | file | what it tries |
//! | --- | --- |
//! | `crowded_streams` | Thousands of leases and watches on one stream each, with slow networks and disks. |
//! | `forwarding` | Repeated and invalid writes of peers, and requests that wait through an election. |
//! | `limits` | The largest request, the slowest reader, and many or long leases. |
//! | `long_work` | Lists, hashes, deletes, watches and compactions under a steady load. |

mod actions;
mod answers;
mod calls;
mod crowded_streams;
mod facts;
mod forwarding;
mod judged_cluster;
mod lease_times;
mod limits;
mod long_work;
mod overlaps;
mod requests;
mod streams;

use quorate_drill_kit::{Checked, Component, Drill};
use quorate_member::{Config, Error, Member, Timer};
use quorate_oracle::etcd_model::Kind;

use self::actions::{Action, Feature, Turn};
use self::facts::TICK;
use self::judged_cluster::JudgedCluster;
use crate::harness::{Cluster, Judged, SECOND, auth_setup};

pub(super) const REQUESTS: Component = Component {
    name: "requests",
    invariant: "ServesClients",
    statement: "a member answers each client as soon as it can, and each refusal, timeout, retry \
        and expiry has a cause and comes on time",
    run: |drill| match drill.below(40) {
        0 => limits::request_size(drill),
        1 => long_work::unwanted_answers(drill),
        2 | 3 => limits::slow_readers(drill),
        4 | 5 => forwarding::duplicates(drill),
        6 | 7 => forwarding::failover(drill),
        8 => long_work::snapshots_between_deletes(drill),
        9..=11 => long_work::run(drill),
        _ => run(drill, false),
    },
};

pub(super) const LEASES: Component = Component {
    name: "leases",
    run: |drill| match drill.below(14) {
        0 => limits::many_leases(drill),
        1 | 2 => crowded_streams::run(drill),
        _ => run(drill, true),
    },
    ..REQUESTS
};

const STEPS: u32 = 17;
/// An overlap takes about as long as this many other steps.
const OVERLAP_ONE_IN: u64 = 9;

fn run(drill: &mut Drill, favours_leases: bool) -> Checked {
    let feature = drill.weighted(&[
        (4, Feature::Auth),
        (1 + 2 * u64::from(favours_leases), Feature::Alarms),
        (2, Feature::Snapshots),
        (2, Feature::Compaction),
        (2 * u64::from(!favours_leases), Feature::Rot),
    ]);
    let size = if feature != Feature::Rot && drill.one_in(6) { 1 } else { 3 };
    let mut cluster = Cluster::stopped(size, &|_| {});
    let retry = TICK * drill.within(1..=3);
    // A leader ignores a forwarded write that exceeds its own limits, so all members have the same.
    let max_operations = drill.pick(&[23, 128]);
    let has_snapshots = feature == Feature::Snapshots || feature != Feature::Rot && drill.one_in(3);
    for node in &mut cluster.nodes {
        if has_snapshots {
            node.config.snapshot_every = drill.within(3..=8);
            node.config.snapshot_keep = 0;
        }
        node.config.read_retry_ns = retry;
        node.config.max_txn_operations = max_operations;
        configure(drill, feature, &mut node.config);
    }
    let step_limit = drill.pick(&[1_000, 4_000, 4_000, Member::DEFAULT_STEP_LIMIT]);
    drill.note(|| {
        format!("{size} members with {feature:?} and steps of {step_limit} units; n0 leads")
    });
    let mut judged = JudgedCluster::new(cluster, step_limit, requests::lease_ids(drill));
    let checked = take_steps(drill, &mut judged, feature, favours_leases);
    drill.set_time(judged.cluster.now);
    mark(drill, &judged);
    checked
}

fn take_steps(
    drill: &mut Drill,
    judged: &mut JudgedCluster,
    feature: Feature,
    favours_leases: bool,
) -> Checked {
    set_up(drill, judged, feature)?;
    let size = judged.judges.len();
    let weights = weights(drill, feature, favours_leases);
    // Most steps concern one member, so that its faults and its clients meet.
    let favourite = drill.below(size as u64);
    while drill.next_step(STEPS) {
        let node = if drill.one_in(3) { drill.below(size as u64) } else { favourite };
        let action = drill.weighted(&weights);
        let comes_in_bursts =
            matches!(action, Action::Write | Action::Read | Action::QueryLease | Action::Watch);
        let count = if comes_in_bursts { drill.pick(&[1, 1, 2, 4]) } else { 1 };
        let mut turn = Turn { drill, judged, node: node as usize };
        if turn.drill.one_in(OVERLAP_ONE_IN) {
            overlaps::provoke(&mut turn, feature, favours_leases)?;
        }
        (0..count).try_for_each(|_| turn.take(action))?;
        if !drill.one_in(3) {
            judged.settle()?;
        }
    }
    judged.cluster.note(drill, || "all faults end".to_owned());
    judged.recover()?;
    // A lease that its leader has lost track of shows only by outliving its time.
    let model = &judged.log.model;
    let has_short_lease = model.leases(model.last_index()).any(|(_, lease)| lease.ttl.0 <= 3);
    if favours_leases && has_short_lease { judged.advance(5 * SECOND) } else { Ok(()) }
}

/// One of these numbers of ticks, or sometimes any longer time.
fn duration(drill: &mut Drill, ticks: &[u64]) -> u64 {
    let short = TICK * drill.pick(ticks);
    if drill.one_in(5) { drill.magnitude(short..=u64::MAX) } else { short }
}

fn configure(drill: &mut Drill, feature: Feature, config: &mut Config) {
    // The ids soon cross a multiple of 2³².
    config.first_request_id += drill.pick(&[1 << 32, 1 << 63]) - drill.below(16);
    config.request_timeout_ns = duration(drill, &[3, 3, 6, 12, 24]);
    config.max_waiting_requests = drill.pick(&[2, 5, 20, 1_000, 1_000]);
    config.max_answer_bytes = drill.pick(&[1_500, u64::MAX, u64::MAX]);
    config.max_unwritten_bytes = drill.weighted(&[(1, 1_000), (4, config.max_unwritten_bytes)]);
    config.clock_drift_ppm = drill.pick(&[0, 0, 10_000, 200_000]);
    config.lease_checkpoint_ns = duration(drill, &[2, 4, 6]);
    config.leases_a_step = drill.pick(&[1, 2, 100]);
    config.max_ending_leases = drill.pick(&[1, 2, 100]);
    config.watch_progress_ns = duration(drill, &[1, 2, 3, 4]);
    config.watches.gathered_events = drill.pick(&[2, config.watches.gathered_events]);
    config.store.flush_bytes = drill.pick(&[64, config.store.flush_bytes]);
    config.snapshot_retry_ns = 2 * SECOND;
    // The model's tokens do not expire.
    config.auth_token_ttl_ns = u64::MAX;
    if feature == Feature::Rot {
        config.store.cache_bytes = 0;
        config.store.flush_bytes = 64;
    }
}

fn set_up(drill: &mut Drill, judged: &mut JudgedCluster, feature: Feature) -> Checked {
    let size = judged.judges.len();
    (0..size).try_for_each(|node| judged.restart(node))?;
    judged.settle()?;
    (0..size).try_for_each(|node| judged.fire_early(node, Timer::Election))?;
    judged.fire_early(0, Timer::Jitter)?;
    judged.recover()?;
    judged.request(0, None, requests::fill(drill, &judged.log.model))?;
    judged.settle()?;
    if feature == Feature::Auth {
        let half = requests::permission(requests::key(0), requests::KEYS / 2);
        for request in auth_setup(vec![half]) {
            judged.request(0, None, request)?;
            judged.settle()?;
        }
        Turn { drill, judged, node: 0 }.take(Action::LogIn)?;
    }
    judged.settle()
}

/// Each drill leaves some actions out, and takes others far more often.
fn weights(drill: &mut Drill, feature: Feature, favours_leases: bool) -> Vec<(u64, Action)> {
    let with = |wanted| u64::from(feature == wanted);
    let others = if favours_leases { 2 } else { 6 };
    // A peer's snapshot, which may repair the rot, restarts the time of all leases.
    let leases = (8 - others) * (1 - with(Feature::Rot));
    let mut weights = vec![
        (others, Action::Write),
        (others, Action::Read),
        (others, Action::Watch),
        (leases, Action::QueryLease),
        (3 * with(Feature::Auth), Action::LogIn),
        (2 * with(Feature::Auth), Action::ChangeAuth),
        (2 * with(Feature::Alarms), Action::ToggleAlarm),
        (3 * with(Feature::Compaction), Action::Compact),
        (1 - with(Feature::Rot), Action::Restart),
        (2, Action::Transfer),
        (leases / 4, Action::Revoke),
        (1, Action::Pause),
        (3, Action::Reorder),
        (3, Action::WorkOneStep),
        (4, Action::Strike),
    ];
    weights.iter_mut().for_each(|(weight, _)| *weight *= drill.pick(&[0, 1, 1, 1, 3]));
    weights.extend([
        (leases, Action::Grant),
        (3 * with(Feature::Rot), Action::Rot),
        (6 + leases, Action::Wait),
        (3, Action::Heal),
    ]);
    weights
}

fn mark(drill: &mut Drill, judged: &JudgedCluster) {
    for reply in judged.cluster.replies.values() {
        drill.observe(reply.as_ref().map(|response| response.body.revision()));
        match reply {
            Err(Error::TimedOut) => drill.mark("requests-drill:timed-out"),
            Err(Error::TooManyRequests) => drill.mark("requests-drill:queue-full"),
            Err(Error::AnswerTooLarge { took_effect: true }) => {
                drill.mark("requests-drill:written-without-answer")
            }
            _ => {}
        }
    }
    if judged.rotten.is_some_and(|node| judged.cluster.member(node).health().found > 0) {
        drill.mark("requests-drill:client-met-rot");
    }
    for entry in judged.log.entries.iter().filter(|entry| entry.asked.is_none()) {
        match (Kind::of(&entry.request), &entry.outcome) {
            (Kind::LeaseRevoke, Ok(_)) => drill.mark("leases-drill:expired"),
            (Kind::LeaseRevoke, Err(Error::Corrupt)) => drill.mark("leases-drill:expiry-refused"),
            (Kind::LeaseCheckpoint, _) => drill.mark("leases-drill:checkpointed"),
            _ => {}
        }
    }
}
