//! The classic stories of Raft, played on the whole simulated store.
//!
//! `QUORATE_OUT=out cargo test --test stories` leaves a page and a repro file of each.

use quorate_sim::cluster::FailureKind;
use quorate_sim::schedule::MemberChange::{Remove, Voter};
use quorate_sim::schedule::{LeasePlan, Mistake, Only, OperatorAction, SnapshotPlan};
use quorate_sim::story::{Role, Story, ms};

/// The program's allocator, with which schedules take a tenth less time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// The story passes, and without its rule a client gets an answer that no correct store gives.
#[track_caller]
fn play_with_and_without_rule(story: Story, mistake: Mistake) {
    story.play();
    let wrong =
        story.mistake(mistake).only(Only::Answers).try_play().expect_err("it needs the rule");
    assert_eq!(wrong.failure.as_ref().map(|it| it.kind), Some(FailureKind::History), "{wrong}");
}

/// Figure 8 of the Raft paper: an entry on a majority of the disks is overwritten. So a leader must
/// not commit an entry of an earlier term by counting its copies.
#[test]
fn figure_8() {
    let story = Story::new("figure-8", |s| {
        // (a) Two of five members get a write.
        let a = s.settle();
        let [b] = s.followers();
        let index = s[a].last_index + 1;
        s.isolate(&[a, b]);
        let write = s.ask(a, "put k0 v1");
        s.until(|it| it[a].durable_index == index && it[b].durable_index == index);
        s.crash(&[a, b]);

        // (b) A rival is elected, and has another entry there.
        let rest: [_; 3] = s.others(&[a, b]);
        s.lose("append", &rest);
        let e = s.until(|it| it.leader().filter(|e| it[*e].durable_index == index));
        let [c, d] = s.others(&[a, b, e]);
        s.crash(&[e]);
        s.wait(ms(50));

        // (c) The write reaches a third disk, but no entry of the new term does.
        s.heal();
        s.lose("append", &[d]);
        s.lose("commit", &[c]);
        s.restart(&[a, b]);
        s.until(|it| it[c].last_index == index);
        s.lose("append", &[c]);
        s.lose("heartbeat", &[c]);
        s.until(|it| it[c].durable_index == index);
        let leader = s.until(|it| it.leader());
        let early = s.ask(leader, "get k0");
        s.wait(ms(60));

        // (d) The rival returns, and overwrites it.
        s.crash(&[a, b]);
        s.wait(ms(50));
        s.heal();
        s.restart(&[e]);
        assert_eq!(s.settle(), e);
        assert_eq!(s.get(e, "k0"), None);
        assert_eq!(s.answer(early).value(), None);
        assert!(!s.answer(write).is_ok());
    });
    let story = story.members(5).with(|plan| {
        plan.cluster.limits.entries_per_message = 1;
        plan.cluster.limits.inflight_messages = 1;
    });
    play_with_and_without_rule(story, Mistake::OldTermCommit);
}

#[test]
fn the_writes_of_a_minority_are_dropped_after_a_partition() {
    let story = Story::new("minority", |s| {
        let old = s.settle();
        let [friend] = s.followers();
        s.put(old, "k0", "v1");
        s.isolate(&[old, friend]);
        let doomed = s.ask(old, "put k0 v2");
        s.until(|it| it[friend].durable_index > it[old].commit);

        let new = s.until(|it| it.ready_leader().filter(|new| *new != old));
        s.put(new, "k1", "v3");
        assert!(!s.answer(doomed).is_ok());
        s.heal();
        s.settle();
        assert_eq!(s.get(old, "k0").as_deref(), Some("v1"));
        s.random_faults(ms(500));
    });
    story.members(5).play();
}

/// Only the newcomers hear of the change. The old members do not, and elect a leader of their own.
/// So the newcomers must not win an election by themselves.
#[test]
fn a_leader_crashes_within_a_joint_change() {
    let story = Story::new("joint-crash", |s| {
        let a = s.settle();
        let [b, c] = s.followers();
        let [d, e] = s.others(&[a, b, c]);
        s.isolate(&[b, c]);
        s.propose(a, OperatorAction::Change(vec![Voter(d), Voter(e), Remove(b), Remove(c)]));
        s.until(|it| [d, e].iter().all(|new| it[*new].durable_index > it[a].commit));
        s.crash(&[a]);

        // The old half commits a write, and its leader crashes before it tells anybody else.
        s.lose("commit", &[b, c]);
        s.lose("heartbeat", &[b, c]);
        let leader =
            s.until(|it| [b, c].into_iter().find(|old| it[*old].role == Some(Role::Leader)));
        s.put(leader, "k0", "v1");
        s.crash(&[leader]);
        s.wait(ms(500));

        s.heal();
        s.restart(&[a]);
        let last = s.until(|it| it.ready_leader());
        assert_eq!(s.get(last, "k0").as_deref(), Some("v1"));
    });
    play_with_and_without_rule(story.spares(2), Mistake::JointOnlyNew);
}

/// Two leaders each remove one of four members, and the majorities of the results need not meet. So a
/// leader must commit an entry of its own term first (Ongaro, raft-dev, July 2015).
#[test]
fn the_bug_of_single_server_changes() {
    let story = Story::new("single-server-change", |s| {
        let first = s.settle();
        s.wait(ms(400));
        let followers @ [removed, ..] = s.followers::<3>();
        s.isolate(&[first]);
        s.propose(first, OperatorAction::Remove(removed));
        s.until(|it| it[first].voters.len() == 3);

        // Each leader is left with one follower, which is enough after its own change.
        s.lose("append", &followers);
        let second = s.until(|it| it.leader().filter(|second| *second != first));
        let [ally] = s.others(&[first, second, removed]);
        let [own_ally] = s.others(&[first, second, ally]);
        s.heal();
        s.isolate(&[first, ally]);
        s.lose("pre-vote", &[ally]);
        s.until(|it| it[own_ally].last_term == it[second].term);
        s.propose(second, OperatorAction::Remove(first));
        s.wait(ms(10));
        let write = s.call(second, "put k0 v1");

        s.heal();
        s.isolate(&[first, ally]);
        s.until(|it| {
            it[first].role == Some(Role::Leader) && it[first].commit == it[first].last_index
        });
        assert_eq!(s.get(first, "k0").is_some(), write.is_ok());
    });
    play_with_and_without_rule(story.members(4), Mistake::EarlyChange);
}

/// A leader with a slow clock is cut off. Its lease has to be over before another one leads.
#[test]
fn a_read_lease_under_skew() {
    let story = Story::new("lease-under-skew", |s| {
        let old = s.settle();
        s.drift(old, -450_000);
        s.put(old, "k0", "v1");
        s.wait(ms(100));
        s.isolate(&[old]);

        let new = s.until(|it| it.ready_leader().filter(|new| *new != old));
        s.put(new, "k0", "v2");
        assert_ne!(s.call(old, "get k0").value(), Some("v1"));
    });
    let lease = Some(LeasePlan { clock_drift_ppm: 450_000 });
    play_with_and_without_rule(
        story.with(|plan| plan.cluster.lease = lease),
        Mistake::TrustedClock,
    );
}

#[test]
fn a_follower_catches_up_from_a_snapshot() {
    let story = Story::new("snapshot", |s| {
        let leader = s.settle();
        let [behind] = s.followers();
        let next = s[behind].last_index + 1;
        s.crash(&[behind]);
        for number in 1..=8 {
            s.ask(leader, &format!("put k{number} v{number}"));
        }
        s.until(|it| it[leader].base > next);

        s.restart(&[behind]);
        s.until(|it| it[behind].base > next);
        s.settle();
        assert_eq!(s.call(behind, "get-serializable k1").value(), Some("v1"));
    });
    story.with(|plan| plan.cluster.snapshots = SnapshotPlan { every: 4, keep: 0 }).play();
}

/// A client has seen a write, loses its member, and goes on at one that lags.
#[test]
fn reads_stay_monotonic_across_a_failover() {
    let story = Story::new("monotonic-reads", |s| {
        let leader = s.settle();
        let [laggard] = s.followers();
        s.put(laggard, "k0", "v1");
        s.isolate(&[laggard]);
        s.put(leader, "k0", "v2");
        assert_eq!(s.get(leader, "k0").as_deref(), Some("v2"));

        s.crash(&[leader]);
        s.heal();
        assert_ne!(s.call(laggard, "get k0").value(), Some("v1"));
        s.settle();
        assert_eq!(s.get(laggard, "k0").as_deref(), Some("v2"));
    });
    play_with_and_without_rule(story, Mistake::StaleRead);
}

/// The member at which a client waits crashes. The client keeps its place in the queue.
#[test]
fn the_waiter_for_a_lock_fails_over() {
    let story = Story::new("lock-failover", |s| {
        let leader = s.settle();
        let [doomed] = s.followers();
        let holder = s.lock(leader, ms(1_500));
        s.until(|it| it.holds(holder));
        let waiter = s.lock(doomed, ms(100));
        s.wait(ms(100));
        let latecomer = s.lock(leader, ms(100));
        s.wait(ms(100));

        s.crash(&[doomed]);
        s.until(|it| it.holds(waiter) || it.holds(latecomer));
        assert!(s.holds(waiter) && !s.holds(latecomer) && !s.holds(holder));
    });
    story.with(|plan| plan.cluster.client_timeout = ms(1_000)).play();
}
