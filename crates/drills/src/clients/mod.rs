//! Drills how members serve clients: writers, readers, watchers, holders of leases, and lockers.
//!
//! One or three members get requests while the drill holds their disks or their long work, and delays,
//! reorders or drops their messages. Both components run all checks, and differ in their workloads.
//!
//! | file | what it judges |
//! | --- | --- |
//! | `answers`, `calls` | Each answer, refusal, timeout and retry, and the length of the queues. |
//! | `long_work` | What a member reads and applies in one step. |
//! | `lease_times` | Each expiry, checkpoint and renewal. |
//! | `streams` | The beginning and the end of each watch. |
//! | `judged_cluster` | No client waits without a cause, and no write takes effect twice. |
//! | `limits` | The largest request, peers' invalid writes, and the slowest reader. |
//! | `recipes` | Locks and elections. |

mod actions;
mod answers;
mod calls;
mod judged_cluster;
mod lease_times;
mod limits;
mod long_work;
mod overlaps;
mod recipes;
mod requests;
mod step;
mod streams;

use quorate_drill::Checked;
use quorate_member::{Config, Error, Member, Request, Timer};
use quorate_oracle::etcd_model::Kind;

use self::actions::{Action, Feature, Turn};
use self::judged_cluster::JudgedCluster;
use self::lease_times::TICK;
use super::member_harness::{Cluster, SECOND};
use quorate_drill::Component;
use quorate_drill::Drill;

pub(super) const REQUESTS: Component = Component {
    name: "requests",
    invariant: "ServesClients",
    statement: "a member answers each client as soon as it can, and each refusal, timeout, retry \
        and expiry has a cause and comes on time",
    run: |drill| if drill.one_in(16) { limits::slow_readers(drill) } else { run(drill, false) },
};

pub(super) const LEASES: Component = Component {
    name: "leases",
    run: |drill| if drill.one_in(8) { recipes::run(drill) } else { run(drill, true) },
    ..REQUESTS
};

const STEPS: u32 = 26;
/// An overlap takes about as long as this many other steps.
const OVERLAP_ONE_IN: u64 = 14;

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
    for node in &mut cluster.nodes {
        node.config.read_retry_ns = retry;
        node.config.max_txn_operations = max_operations;
        configure(drill, feature, &mut node.config);
    }
    let step_limit = drill.pick(&[1_000, 4_000, 4_000, Member::DEFAULT_STEP_LIMIT]);
    drill.note(|| {
        format!("{size} members with {feature:?} and steps of {step_limit} units; n0 leads")
    });
    let mut judged = JudgedCluster::new(cluster, step_limit);
    set_up(drill, &mut judged, feature)?;
    let weights = weights(drill, feature, favours_leases);
    // Most steps concern one member, so that its faults and its clients meet.
    let favourite = drill.below(size as u64);
    while drill.next_step(STEPS) {
        let node = if drill.one_in(3) { drill.below(size as u64) } else { favourite };
        let action = drill.weighted(&weights);
        let comes_in_bursts = matches!(
            action,
            Action::Write | Action::Read | Action::Grant | Action::QueryLease | Action::Watch
        );
        let count = if comes_in_bursts { drill.pick(&[1, 1, 2, 4]) } else { 1 };
        let mut turn = Turn { drill, judged: &mut judged, node: node as usize };
        if turn.drill.one_in(OVERLAP_ONE_IN) {
            overlaps::provoke(&mut turn, feature, favours_leases)?;
        }
        (0..count).try_for_each(|_| turn.take(action))?;
        if !drill.one_in(3) {
            judged.settle()?;
        }
    }
    drill.note(|| "all faults end".to_owned());
    judged.recover()?;
    mark(drill, &judged);
    Ok(())
}

fn configure(drill: &mut Drill, feature: Feature, config: &mut Config) {
    config.request_timeout_ns = TICK * drill.pick(&[3, 6, 12, 24]);
    config.max_waiting_requests = drill.pick(&[2, 5, 20, 1_000, 1_000]);
    config.max_request_bytes = 6_000;
    config.max_answer_bytes = drill.pick(&[1_500, u64::MAX, u64::MAX]);
    config.max_unwritten_bytes = drill.weighted(&[(1, 1_000), (4, config.max_unwritten_bytes)]);
    config.clock_drift_ppm = drill.pick(&[0, 0, 10_000, 200_000]);
    config.lease_checkpoint_ns = TICK * drill.pick(&[2, 4, 6, 1_000]);
    config.leases_a_step = drill.pick(&[1, 2, 100]);
    config.max_ending_leases = drill.pick(&[1, 2, 100]);
    config.watch_progress_ns = TICK * drill.within(1..=4);
    config.watches.gathered_events = drill.pick(&[2, config.watches.gathered_events]);
    config.store.flush_bytes = drill.pick(&[64, config.store.flush_bytes]);
    config.snapshot_retry_ns = 2 * SECOND;
    // The model's tokens do not expire.
    config.auth_token_ttl_ns = u64::MAX;
    if feature == Feature::Snapshots || feature == Feature::Compaction && drill.one_in(2) {
        config.snapshot_every = drill.within(3..=8);
        config.snapshot_keep = 0;
    }
    if feature == Feature::Rot {
        config.store.cache_bytes = 0;
        config.store.flush_bytes = 64;
    }
}

fn set_up(drill: &mut Drill, judged: &mut JudgedCluster, feature: Feature) -> Checked {
    let size = judged.judges.len();
    (0..size).try_for_each(|node| judged.restart(node))?;
    judged.settle()?;
    (0..size).try_for_each(|node| judged.fire(node, Timer::Election))?;
    judged.fire(0, Timer::Jitter)?;
    judged.recover()?;
    judged.request(0, None, requests::fill(drill, &judged.log.model))?;
    judged.settle()?;
    if feature == Feature::Auth {
        for request in requests::auth_setup() {
            judged.request(0, None, Request::Auth(request))?;
            judged.settle()?;
        }
        judged.request(0, None, requests::login(drill, &judged.log.model))?;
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
        (others * (1 - with(Feature::Compaction)), Action::Watch),
        (leases, Action::QueryLease),
        (3 * with(Feature::Auth), Action::LogIn),
        (2 * with(Feature::Auth), Action::ChangeAuth),
        (2 * with(Feature::Alarms), Action::ToggleAlarm),
        (3 * with(Feature::Compaction), Action::Compact),
        (1 - with(Feature::Rot), Action::Restart),
        (2, Action::Transfer),
        (1, Action::ProbeLimit),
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
