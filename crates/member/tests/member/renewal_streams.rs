//! Streams of renewals: many share one confirmation, and wait for no disk that they do not need.

use quorate_auth::Error as AuthError;
use quorate_member::{Error, Input, PeerMessage, RenewalRequest, Request, Time, Timer};
use quorate_mvcc::{LeaseId, StreamId};
use quorate_raft::{Body, NodeId, Role};
use quorate_vfs::{DiskError, DiskPath};

use super::auth::enable_with_root;
use super::cluster_harness::{Group, SECOND, put};
use super::leases::{attach, grant, revoke};

const STREAM: StreamId = StreamId(1);
const TTL: u64 = 60;
const GONE: u64 = 0;

fn renew(group: &mut Group, index: usize, stream: StreamId, ids: impl IntoIterator<Item = i64>) {
    let leases = ids.into_iter().map(LeaseId::from_wire).collect();
    send(group, index, stream, RenewalRequest::Renew { credential: None, leases });
}

fn send(group: &mut Group, index: usize, stream: StreamId, request: RenewalRequest) {
    group.members[index].handle_renewals(group.now, stream, request, &group.disks[index]);
    group.collect(index);
}

/// The lease and the TTL of each answer that is ready.
fn answers(group: &mut Group, index: usize) -> Vec<Result<(i64, u64), Error>> {
    let ready = std::iter::from_fn(|| group.members[index].poll_renewal());
    let summary = |(_, answer): (_, Result<quorate_member::RenewalResponse, _>)| {
        answer.map(|answer| (LeaseId::to_wire(answer.lease), answer.ttl.map_or(GONE, |ttl| ttl.0)))
    };
    ready.map(summary).collect()
}

/// Settles, but for the disk of one member. Returns the messages that were delivered.
fn settle_without_disk(group: &mut Group, slow: usize) -> Vec<PeerMessage> {
    let mut delivered = Vec::new();
    loop {
        let is_writing = |index: &usize| *index != slow && !group.batches[*index].is_empty();
        if let Some(index) = (0..group.members.len()).find(is_writing) {
            group.sync(index);
        } else if let Some(message) = group.messages.pop_front() {
            delivered.push(message.clone());
            group.deliver(message);
        } else {
            return delivered;
        }
    }
}

#[test]
fn a_burst_shares_few_confirmations_and_messages_and_is_answered_in_order() {
    for index in [0, 1] {
        let mut group = Group::with(3, |config| config.max_waiting_requests = 2);
        group.campaign(0);
        group.settle();
        group.write((1..=50).map(|id| grant(id, TTL)));
        let ids = Vec::from_iter((0..1_000).map(|number| number * 7 % 53));
        renew(&mut group, index, STREAM, ids.clone());
        let write = group.ask(index, put("a", "is not refused"));
        let messages = settle_without_disk(&mut group, 2);
        group.answer(write).expect("renewals leave room for other requests");
        let expected = |id| Ok((id, if (1..=50).contains(&id) { TTL } else { GONE }));
        assert_eq!(answers(&mut group, index), Vec::from_iter(ids.into_iter().map(expected)));
        let is_heartbeat = |message: &&PeerMessage| matches!(message, PeerMessage::Raft { message, .. } if matches!(message.body, Body::Heartbeat { .. }));
        assert!(messages.iter().filter(is_heartbeat).count() <= 2 * 2, "two rounds at most");
        assert!(messages.len() < 200, "{} messages for 52 leases", messages.len());
    }
}

#[test]
fn a_renewal_waits_for_its_members_disk_only_behind_an_entry_about_its_lease() {
    for slow in [0, 1] {
        let mut group = Group::led(3);
        group.write([grant(1, TTL), grant(2, TTL)]);
        for request in [put("a", "1"), revoke(2), grant(3, TTL)] {
            let token = group.ask(2, request);
            settle_without_disk(&mut group, slow);
            group.answer(token).expect("the other two commit it");
        }
        renew(&mut group, slow, STREAM, [1, 3, 2]);
        settle_without_disk(&mut group, slow);
        assert_eq!(answers(&mut group, slow), [Ok((1, TTL))], "n{slow}");
        group.settle();
        assert_eq!(answers(&mut group, slow), [Ok((3, TTL)), Ok((2, GONE))], "n{slow}");
    }
}

#[test]
fn a_leader_whose_disk_lacks_a_revocation_does_not_renew_that_lease() {
    let mut group = Group::led(3);
    group.write([grant(1, TTL)]);
    let token = group.ask(1, revoke(1));
    settle_without_disk(&mut group, 0);
    group.answer(token).expect("the followers commit it");
    renew(&mut group, 0, STREAM, [1]);
    settle_without_disk(&mut group, 0);
    assert_eq!(answers(&mut group, 0), []);
    group.settle();
    assert_eq!(answers(&mut group, 0), [Ok((1, GONE))]);
}

#[test]
fn a_renewal_without_a_quorum_ends_its_stream_and_no_other() {
    for index in [0, 1] {
        let mut group = Group::led(3);
        group.write([grant(1, TTL)]);
        renew(&mut group, index, STREAM, [0, 1, 1]);
        group.now = Time(group.now.0 + 8 * SECOND);
        group.messages.clear();
        group.fire(index, Timer::Housekeeping);
        assert_eq!(answers(&mut group, index), [Ok((0, GONE)), Err(Error::TimedOut)]);
        assert_eq!(group.members[index].renewals_under_way(), 0);
        renew(&mut group, index, STREAM, [1]);
        renew(&mut group, index, StreamId(2), [1]);
        group.beat(0);
        assert_eq!(answers(&mut group, index), [Ok((1, TTL))]);
    }
}

#[test]
fn a_driver_that_reads_too_far_ahead_has_its_stream_ended() {
    let mut group = Group::led(3);
    let limit = RenewalRequest::MAX_UNANSWERED;
    renew(&mut group, 0, STREAM, 1..=2 * limit as i64);
    assert!(group.members[0].renewals_under_way() < limit);
    group.settle();
    let mut answers = answers(&mut group, 0);
    assert_eq!(answers.pop(), Some(Err(Error::TooManyRequests)));
    assert_eq!(answers, Vec::from_iter((1..=limit as i64).map(|id| Ok((id, GONE)))));
}

#[test]
fn a_leader_with_a_long_log_renews_without_its_disk_too() {
    let mut group = Group::led(3);
    group.members.iter_mut().for_each(|member| member.set_step_limit(u64::MAX));
    for _ in 0..2_100 {
        group.ask(0, put("a", "1"));
    }
    group.write([grant(1, TTL)]);
    group.ask(0, put("a", "2"));
    settle_without_disk(&mut group, 0);
    renew(&mut group, 0, STREAM, [1]);
    settle_without_disk(&mut group, 0);
    assert_eq!(answers(&mut group, 0), [Ok((1, TTL))]);
}

#[test]
fn a_new_leader_confirms_a_renewal_once_and_then_waits_for_its_first_entry() {
    let mut group = Group::led(3);
    group.write([grant(1, TTL)]);
    group.ask(0, Request::TransferLeadership(group.members[1].view().id));
    while group.members[1].view().role != Role::Leader {
        assert!(group.sync_or_deliver());
    }
    settle_without_disk(&mut group, 1);
    renew(&mut group, 1, STREAM, [1]);
    // A heartbeat to each follower, and its answer.
    for _ in 0..4 {
        let message = group.messages.pop_front().expect("the round goes on");
        group.deliver(message);
    }
    assert_eq!((group.messages.len(), answers(&mut group, 1)), (0, vec![]));
    group.settle();
    assert_eq!(answers(&mut group, 1), [Ok((1, TTL))]);
}

#[test]
fn with_authentication_a_renewal_waits_for_a_put_that_may_forbid_it() {
    let mut group = Group::led(3);
    let root = enable_with_root(&mut group);
    group.ask_as(0, Some(&root), grant(1, TTL));
    group.settle();

    group.ask_as(0, Some(&root), attach("secret", 1));
    settle_without_disk(&mut group, 0);
    renew(&mut group, 0, STREAM, [1]);
    settle_without_disk(&mut group, 0);
    assert_eq!(answers(&mut group, 0), []);
    group.settle();
    assert_eq!(answers(&mut group, 0), [Err(Error::Auth(AuthError::UserEmpty))]);
}

#[test]
fn a_follower_relays_an_answer_only_once_it_has_applied_the_entry_of_the_clients_token() {
    for (ahead, expected) in [(0, vec![Ok((1, TTL))]), (1, vec![])] {
        let mut group = Group::led(3);
        group.write([grant(1, TTL)]);
        group.beat(0);
        group.ask(0, put("a", "1"));
        settle_without_disk(&mut group, 1);
        let credential = Some(format!("token.{}", group.members[1].applied().0 + ahead));
        let leases = vec![LeaseId::from_wire(1)];
        send(&mut group, 1, STREAM, RenewalRequest::Renew { credential, leases });
        settle_without_disk(&mut group, 1);
        assert_eq!(answers(&mut group, 1), expected, "{ahead} ahead");
    }
}

#[test]
fn a_member_that_has_halted_forwards_and_answers_no_renewal() {
    let mut group = Group::led(3);
    group.ask(0, put("a", "1"));
    settle_without_disk(&mut group, 1);
    let (batch, _) = group.batches[1].pop_front().expect("the entry waits for the disk");
    let error = DiskError::NoSpace { path: DiskPath::root() };
    group.input(1, Input::Disk { batch, result: Err(error) });
    renew(&mut group, 1, STREAM, [0, 1]);
    assert_eq!((group.messages.len(), answers(&mut group, 1)), (0, vec![]));
}

#[test]
fn a_streams_renewal_that_needs_an_entry_outlasts_a_handover() {
    let mut group = Group::with(3, |config| config.lease_checkpoint_ns = 2 * SECOND);
    group.campaign(0);
    group.settle();
    group.write([grant(1, TTL)]);
    for _ in 0..5 {
        group.now.0 += SECOND;
        group.fire(0, Timer::Upkeep);
        group.settle();
    }
    let lease = group.members[0].store().leases().get(LeaseId::from_wire(1).expect("it is an id"));
    assert!(lease.expect("it lives").remaining.is_some(), "it has a checkpoint to clear");
    group.ask(0, Request::TransferLeadership(NodeId(3)));
    renew(&mut group, 0, STREAM, [1]);
    group.settle_without(&[NodeId(3)]);
    assert_eq!(answers(&mut group, 0), []);
    // The leader gives the handover up.
    (0..2).for_each(|_| {
        group.beat(0);
        group.fire(0, Timer::Election);
    });
    group.now.0 += SECOND;
    group.fire(0, Timer::Housekeeping);
    group.settle();
    assert_eq!(answers(&mut group, 0), [Ok((1, TTL))]);
}
