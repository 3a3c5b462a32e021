//! Streams of renewals: many share one confirmation, and wait for no disk that they do not need.

use quorate_auth::{Error as AuthError, Request as AuthRequest};
use quorate_member::{
    Alarm, AlarmKind, AlarmRequest, Error, Input, PeerMessage, RenewalRequest, Request, Time, Timer,
};
use quorate_mvcc::{LeaseId, StreamId};
use quorate_raft::{Body, NodeId, Role};
use quorate_vfs::{DiskError, DiskPath};

use super::auth::{enable_with_root, guarded};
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
    group.input(index, Input::Renewals { stream, request });
}

/// The lease and the TTL of each answer that is ready.
fn answers(group: &mut Group, index: usize) -> Vec<Result<(i64, u64), Error>> {
    let ready = group.take_renewals(index).into_iter();
    let summary = |answer: Result<quorate_member::RenewalResponse, _>| {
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

fn renew_as(group: &mut Group, index: usize, token: Option<&str>, id: i64) {
    let leases = vec![LeaseId::from_wire(id)];
    send(
        group,
        index,
        STREAM,
        RenewalRequest::Renew { credential: token.map(str::to_owned), leases },
    );
}

/// Lets seconds pass in which only the messages about leases arrive, so that no quorum confirms anything.
fn pass_without_quorum(group: &mut Group, seconds: u64) {
    for _ in 0..4 * seconds {
        let is_lease = |message: &PeerMessage| matches!(message, PeerMessage::Lease { .. });
        while let Some(position) = group.messages.iter().position(is_lease) {
            let message = group.messages.remove(position).expect("it was just found");
            group.deliver(message);
        }
        group.now.0 += SECOND / 4;
        (0..3).for_each(|index| group.fire(index, Timer::Housekeeping));
    }
}

#[test]
fn guarantee_25_renewals_that_arrive_in_time_save_their_leases_while_no_quorum_answers() {
    const LEASES: i64 = 2_500;
    for index in [0, 1] {
        let (mut group, _, alice) = guarded(3);
        group.members.iter_mut().for_each(|member| member.set_step_limit(u64::MAX));
        for id in 1..=LEASES + 1 {
            group.ask_as(0, Some(&alice), grant(id, 2));
        }
        group.settle();
        pass_without_quorum(&mut group, 1);
        let leases = (1..=LEASES).map(LeaseId::from_wire).collect();
        send(&mut group, index, STREAM, RenewalRequest::Renew { credential: Some(alice), leases });
        pass_without_quorum(&mut group, 3);
        group.settle();
        assert_eq!(answers(&mut group, index), Vec::from_iter((1..=LEASES).map(|id| Ok((id, 2)))));
        let left = group.members[0].store().leases().after(None).count();
        assert_eq!(left, LEASES as usize, "the one that nobody has renewed is gone");
    }
}

#[test]
fn guarantee_25_a_renewal_that_its_driver_holds_back_saves_its_lease_if_it_is_permitted() {
    for index in [0, 1] {
        let (mut group, root, alice) = guarded(3);
        for request in [grant(1, 3), grant(2, 3), attach("a", 1), attach("secret", 2)] {
            group.ask_as(0, Some(&root), request);
        }
        group.settle();
        pass_without_quorum(&mut group, 2);
        let leases = [1, 2].into_iter().filter_map(LeaseId::from_wire).collect();
        send(&mut group, index, STREAM, RenewalRequest::Extend { credential: Some(alice), leases });
        pass_without_quorum(&mut group, 2);
        group.settle();
        let left = group.members[0].store().leases().after(None).map(|(id, _)| Some(id));
        assert_eq!(Vec::from_iter(left), [LeaseId::from_wire(1)]);
    }
}

#[test]
fn with_authentication_a_renewal_needs_no_slow_disk_either() {
    for (slow, asked) in [(0, 0), (0, 1), (1, 1)] {
        let (mut group, root, alice) = guarded(3);
        for request in [grant(1, TTL), attach("a", 1)] {
            group.ask_as(0, Some(&alice), request);
        }
        group.settle();
        group.ask_as(2, Some(&root), put("secret", "2"));
        settle_without_disk(&mut group, slow);
        renew_as(&mut group, asked, Some(&alice), 1);
        settle_without_disk(&mut group, slow);
        assert_eq!(
            answers(&mut group, asked),
            [Ok((1, TTL))],
            "n{slow} is slow, n{asked} is asked"
        );
    }
}

#[test]
fn guarantee_34_no_renewal_succeeds_by_permissions_that_a_slow_disk_keeps_old() {
    let name = || "alice".to_owned();
    let alarm = Alarm { member: NodeId(3), kind: AlarmKind::Corrupt };
    let denied = Error::Auth(AuthError::PermissionDenied);
    let changes = [
        (attach("secret", 1), denied),
        (Request::Auth(AuthRequest::UserRevokeRole { name: name(), role: "role".into() }), denied),
        (
            Request::Auth(AuthRequest::UserChangePassword { name: name(), password: "##".into() }),
            Error::Auth(AuthError::InvalidToken),
        ),
        (Request::Alarm(AlarmRequest::Activate(alarm)), Error::Corrupt),
    ];
    for (slow, asked) in [(0, 0), (0, 1), (1, 1)] {
        for (change, refusal) in changes.clone() {
            let (mut group, root, alice) = guarded(3);
            for request in [grant(1, TTL), attach("a", 1)] {
                group.ask_as(0, Some(&alice), request);
            }
            group.settle();
            let token = group.ask_as(2, Some(&root), change);
            settle_without_disk(&mut group, slow);
            group.answer(token).expect("the other two commit it");
            renew_as(&mut group, asked, Some(&alice), 1);
            settle_without_disk(&mut group, slow);
            group.settle();
            assert_eq!(
                answers(&mut group, asked),
                [Err(refusal)],
                "n{slow} is slow, n{asked} is asked"
            );
        }
    }
}

#[test]
fn guarantee_34_a_follower_that_has_not_applied_auth_enable_renews_nothing_without_a_login() {
    let (mut group, root, _) = guarded(3);
    for request in [grant(1, 5), Request::Auth(AuthRequest::Disable)] {
        group.ask_as(0, Some(&root), request);
        group.settle();
    }
    pass_without_quorum(&mut group, 2);
    group.ask(0, Request::Auth(AuthRequest::Enable));
    settle_without_disk(&mut group, 1);
    let time_left =
        |group: &Group| LeaseId::from_wire(1).and_then(|id| group.members[0].lease_time_left(id));
    let before = time_left(&group);
    renew(&mut group, 1, STREAM, [1]);
    settle_without_disk(&mut group, 1);
    assert_eq!(answers(&mut group, 1), []);
    group.settle();
    assert_eq!(answers(&mut group, 1), [Err(Error::Auth(AuthError::UserEmpty))]);
    assert_eq!(time_left(&group), before);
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
