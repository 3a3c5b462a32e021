//! Leases in a group of members: guarantees 25 to 29 of `docs/guarantees.md`.

use quorate_mvcc::{Error as StoreError, LeaseId, LeaseRevokeRequest, PutRequest, Ttl};
use quorate_raft::{LogIndex, NodeId, Role};

use super::cluster_harness::{Group, SECOND, get, put, value};
use quorate_member::{
    Alarm, AlarmKind, AlarmRequest, Error, LeaseMessage, LeaseRequest, LeaseResponse, PeerMessage,
    Renewer, Request, RequestToken, Response, ResponseBody, Time, Timer,
};

const TICK_NS: u64 = SECOND / 4;

pub(super) fn id(number: i64) -> LeaseId {
    LeaseId::from_wire(number).expect("not zero")
}

pub(super) fn grant(number: i64, seconds: u64) -> Request {
    Request::Lease(LeaseRequest::Grant { id: Some(id(number)), ttl: Ttl(seconds) })
}

pub(super) fn revoke(number: i64) -> Request {
    Request::Lease(LeaseRequest::Revoke(LeaseRevokeRequest { id: id(number), grant: None }))
}

fn keep_alive(number: i64) -> Request {
    Request::Lease(LeaseRequest::KeepAlive(id(number)))
}

pub(super) fn attach(key: &'static str, lease: i64) -> Request {
    match put(key, "leased") {
        Request::Put(put) => Request::Put(PutRequest { lease: Some(id(lease)), ..put }),
        other => other,
    }
}

fn of_lease(response: Result<Response, Error>) -> LeaseResponse {
    match response.expect("it is answered").body {
        ResponseBody::Lease(response) => response,
        other => panic!("{other:?} is no answer about a lease"),
    }
}

/// Runs the cluster while one member is partitioned from the others.
fn settle_without(group: &mut Group, cut_off: Option<usize>) {
    let gone = cut_off.map(|index| NodeId(index as u64 + 1));
    loop {
        let is_lost =
            |message: &PeerMessage| Some(message.to()) == gone || Some(message.from()) == gone;
        group.messages.retain(|message| !is_lost(message));
        if let Some(index) = group.batches.iter().position(|batches| !batches.is_empty()) {
            group.sync(index);
        } else if let Some(message) = group.messages.pop_front() {
            group.deliver(message);
        } else {
            return;
        }
    }
}

/// Lets time pass at all members, while one of them may be cut off.
fn pass(group: &mut Group, time: u64, cut_off: Option<usize>) {
    for _ in 0..time.div_ceil(TICK_NS) {
        group.now = Time(group.now.0 + TICK_NS);
        for index in 0..group.members.len() {
            group.fire(index, Timer::Upkeep);
        }
        settle_without(group, cut_off);
    }
}

/// Whether a lease is there, at each member that is not cut off.
fn is_there(group: &Group, number: i64, cut_off: Option<usize>) -> bool {
    let members = group.members.iter().enumerate();
    let reached = members.filter(|(index, _)| Some(*index) != cut_off);
    let mut there = reached.map(|(_, member)| member.store().leases().get(id(number)).is_some());
    let first = there.next().expect("somebody is there");
    assert!(there.all(|other| other == first), "members agree");
    first
}

fn lead(group: &mut Group, index: usize, cut_off: Option<usize>) {
    for other in 0..group.members.len() {
        if group.members[other].view().role != Role::Leader {
            group.fire(other, Timer::Election);
        }
    }
    group.fire(index, Timer::Jitter);
    settle_without(group, cut_off);
    assert_eq!(group.members[index].view().role, Role::Leader);
}

#[test]
fn guarantee_25_a_lease_ends_after_its_time_with_all_its_keys() {
    let mut group = Group::led(3);
    group.write([grant(1, 5), attach("a", 1), attach("b", 1), put("c", "stays")]);
    let before = group.members[0].store().revision();
    pass(&mut group, 5 * SECOND, None);
    assert!(is_there(&group, 1, None), "its time may not be over by every clock");
    pass(&mut group, SECOND, None);
    assert!(!is_there(&group, 1, None));
    for member in &group.members {
        assert_eq!(member.store().revision(), before.next(), "one revision for both keys");
    }
    for (key, expected) in [("a", None), ("b", None), ("c", Some("stays"))] {
        let token = group.ask(1, get(key));
        group.settle();
        assert_eq!(value(group.answer(token)).as_deref(), expected.map(str::as_bytes));
    }
}

#[test]
fn guarantee_25_each_renewal_gives_a_lease_all_of_its_time_whoever_is_asked() {
    let mut group = Group::led(3);
    group.write([grant(1, 5)]);
    for round in 0..6 {
        pass(&mut group, 4 * SECOND, None);
        let token = group.ask(round % 3, keep_alive(1));
        group.settle();
        let answer = of_lease(group.answer(token));
        assert!(matches!(answer, LeaseResponse::KeptAlive { ttl: Ttl(5), .. }), "{answer:?}");
    }
    pass(&mut group, 6 * SECOND, None);
    for member in 0..3 {
        let token = group.ask(member, keep_alive(1));
        group.settle();
        assert_eq!(group.answer(token), Err(Error::Store(StoreError::LeaseNotFound)));
    }
}

#[test]
fn guarantee_25_a_pause_and_a_clock_that_is_set_end_no_lease() {
    let mut group = Group::led(3);
    group.write([grant(1, 5)]);
    pass(&mut group, 3 * SECOND, None);
    // An hour in which it did nothing, and back.
    for now in [3_600 * SECOND, SECOND] {
        group.now = Time(now);
        group.fire(0, Timer::Upkeep);
        group.settle();
    }
    pass(&mut group, 2 * SECOND, None);
    assert!(is_there(&group, 1, None));
    pass(&mut group, SECOND, None);
    assert!(!is_there(&group, 1, None), "the rest of its time did count");
}

#[test]
fn guarantee_26_a_deposed_leader_renews_nothing() {
    let mut group = Group::led(3);
    group.write([grant(1, 5)]);
    lead(&mut group, 1, Some(0));
    let revoked = group.ask(1, revoke(1));
    settle_without(&mut group, Some(0));
    group.answer(revoked).expect("it is revoked");
    // It still takes itself for the leader.
    assert_eq!(group.members[0].view().role, Role::Leader);
    let renewal = group.ask(0, keep_alive(1));
    settle_without(&mut group, Some(0));
    assert!(group.replies.is_empty(), "nobody has confirmed that it leads");
    group.beat(1);
    pass(&mut group, SECOND, None);
    group.fire(0, Timer::Housekeeping);
    group.settle();
    assert_eq!(group.answer(renewal), Err(Error::Store(StoreError::LeaseNotFound)));
}

#[test]
fn guarantee_28_a_new_leader_extends_leases_and_never_shortens_one() {
    let mut group = Group::led(3);
    group.write([grant(1, 10)]);
    pass(&mut group, 9 * SECOND, None);
    lead(&mut group, 1, None);
    pass(&mut group, 10 * SECOND, None);
    assert!(is_there(&group, 1, None));
    pass(&mut group, SECOND, None);
    assert!(!is_there(&group, 1, None));
}

#[test]
fn guarantee_28_what_a_lease_had_left_is_kept_until_it_is_renewed() {
    let mut group = Group::with(3, |config| config.lease_checkpoint_ns = 2 * SECOND);
    group.campaign(0);
    group.settle();
    group.write([grant(1, 20), grant(2, 20)]);
    pass(&mut group, 15 * SECOND, None);
    let remaining = |group: &Group, number| {
        let lease = group.members[1].store().leases().get(id(number)).copied();
        lease.expect("it is there").remaining
    };
    let left = remaining(&group, 1).expect("it was written down");
    assert!((5..=9).contains(&left.0), "{left:?}");
    let renewal = group.ask(2, keep_alive(2));
    group.settle();
    group.answer(renewal).expect("it is there");
    assert_eq!(remaining(&group, 2), None, "the next leader must not count from it");
    lead(&mut group, 1, None);
    pass(&mut group, 4 * SECOND, None);
    assert!(is_there(&group, 1, None));
    pass(&mut group, 6 * SECOND, None);
    assert!(!is_there(&group, 1, None));
    pass(&mut group, 9 * SECOND, None);
    assert!(is_there(&group, 2, None), "it was renewed, and had all of its time again");
}

#[test]
fn guarantee_28_new_leaders_do_not_compound_the_margin_for_drift() {
    let mut group = Group::with(3, |config| {
        config.lease_checkpoint_ns = 2 * SECOND;
        // A fast clock shows 150 s while a slow one shows 100 s.
        config.clock_drift_ppm = 200_000;
    });
    group.campaign(0);
    group.settle();
    group.write([grant(1, 100)]);
    for leader in [1, 2] {
        pass(&mut group, 10 * SECOND, None);
        lead(&mut group, leader, None);
    }
    pass(&mut group, 130 * SECOND, None);
    assert!(is_there(&group, 1, None), "the margin is kept");
    pass(&mut group, 9 * SECOND, None);
    assert!(!is_there(&group, 1, None), "each leader adds two intervals at most");
}

#[test]
fn a_checkpoint_that_a_transfer_has_dropped_does_not_wait_for_the_next_round() {
    let mut group = Group::with(3, |config| {
        config.lease_checkpoint_ns = 10 * SECOND;
        config.clock_drift_ppm = 0;
    });
    group.campaign(0);
    group.settle();
    group.write([grant(1, 100)]);
    let remaining = |group: &Group| group.members[0].store().leases().get(id(1))?.remaining;
    pass(&mut group, 19 * SECOND, None);
    let before = remaining(&group);
    group.ask(0, Request::TransferLeadership(NodeId(3)));
    pass(&mut group, 3 * SECOND, Some(2));
    assert_eq!(remaining(&group), before, "the round has begun during the transfer");
    for timer in [Timer::Heartbeat, Timer::Election].repeat(2) {
        group.fire(0, timer);
        settle_without(&mut group, Some(2));
    }
    pass(&mut group, SECOND, Some(2));
    assert!(remaining(&group).is_some_and(|left| left.0 <= 80), "{:?}", remaining(&group));
}

#[test]
fn a_new_leader_is_asked_at_once_what_the_old_one_has_not_answered() {
    let mut group = Group::led(3);
    group.write([grant(1, 100)]);
    let requests = [group.ask(1, keep_alive(1)), group.ask(1, get("a"))];
    group.messages.clear();
    group.ask(0, Request::TransferLeadership(NodeId(3)));
    group.settle();
    for request in requests {
        group.answer(request).expect("no timer is needed");
    }
}

#[test]
fn without_drift_a_lease_ends_in_the_first_moment_after_its_time() {
    let mut group = Group::with(3, |config| config.clock_drift_ppm = 0);
    group.campaign(0);
    group.settle();
    group.write([grant(1, 5)]);
    pass(&mut group, 5 * SECOND, None);
    assert!(is_there(&group, 1, None));
    group.now = Time(group.now.0 + 1);
    group.fire(0, Timer::Upkeep);
    group.settle();
    assert!(!is_there(&group, 1, None));
}

#[test]
fn a_leader_that_commits_nothing_checkpoints_no_more_leases_than_its_limit() {
    let mut group = Group::with(3, |config| {
        config.lease_checkpoint_ns = 2 * SECOND;
        config.max_ending_leases = 2;
    });
    group.campaign(0);
    group.settle();
    group.write([1, 2, 3, 4, 5].map(|number| grant(number, 100)));
    pass(&mut group, 6 * SECOND, Some(0));
    let leader = &group.members[0];
    let unapplied = leader.applied().0 + 1..=leader.view().log.last_index().0;
    let checkpointed = unapplied.map(|index| match leader.entry(LogIndex(index))?.request()? {
        Request::Lease(LeaseRequest::Checkpoint(checkpoint)) => Some(checkpoint.leases().len()),
        _ => None,
    });
    assert_eq!(checkpointed.flatten().sum::<usize>(), 2);
}

#[test]
fn guarantee_29_a_deposed_leader_ends_no_lease() {
    let mut group = Group::led(3);
    group.write([grant(1, 5), attach("a", 1)]);
    pass(&mut group, 4 * SECOND, None);
    lead(&mut group, 1, Some(0));
    pass(&mut group, 3 * SECOND, Some(0));
    let last = group.members[0].view().log.last_index();
    assert!(last > group.members[0].applied(), "the old leader wants to end it");
    let renewal = group.ask(1, keep_alive(1));
    settle_without(&mut group, Some(0));
    group.answer(renewal).expect("the new one has renewed it");
    group.beat(1);
    pass(&mut group, 4 * SECOND, None);
    assert!(is_there(&group, 1, None));
}

#[test]
fn an_expiry_spares_a_lease_that_was_granted_again_meanwhile() {
    let mut group = Group::led(3);
    group.write([grant(1, 5)]);
    pass(&mut group, 5 * SECOND, None);
    // All of this is in the log before anything of it is applied.
    let tokens = [group.ask(0, revoke(1)), group.ask(0, grant(1, 5))];
    group.now = Time(group.now.0 + SECOND / 2);
    group.fire(0, Timer::Upkeep);
    let proposed = group.members[0].view().log.last_index();
    assert_eq!(proposed.0, group.members[0].applied().0 + 3, "the expiry of the first lease");
    group.settle();
    for token in tokens {
        group.answer(token).expect("both are carried out");
    }
    assert!(is_there(&group, 1, None));
}

#[test]
fn a_renewal_waits_for_an_expiry_that_is_under_way() {
    let mut group = Group::led(3);
    group.write([grant(1, 5)]);
    pass(&mut group, 5 * SECOND, None);
    group.now = Time(group.now.0 + SECOND / 2);
    group.fire(0, Timer::Upkeep);
    let renewal = group.ask(0, keep_alive(1));
    group.settle();
    assert_eq!(group.answer(renewal), Err(Error::Store(StoreError::LeaseNotFound)));
}

#[test]
fn the_number_of_leases_ending_at_once_is_bounded() {
    let mut group = Group::led(1);
    let tokens: Vec<RequestToken> =
        (1..=1_000).map(|number| group.ask(0, grant(number, 5))).collect();
    group.settle();
    for token in tokens {
        group.answer(token).expect("granted");
    }
    let mut steps = 0;
    while !group.members[0].store().leases().is_empty() {
        group.now = Time(group.now.0 + TICK_NS);
        group.fire(0, Timer::Upkeep);
        loop {
            let view = group.members[0].view();
            let waiting = view.log.last_index().0 - group.members[0].applied().0;
            assert!(waiting <= 256, "{waiting} entries at once");
            if group.batches[0].is_empty() {
                break;
            }
            group.sync(0);
        }
        steps += 1;
        assert!(steps < 40, "they do end");
    }
}

#[test]
fn a_lease_lives_for_one_and_a_half_election_timeouts_at_least() {
    let mut group = Group::led(3);
    let token = group.ask(1, Request::Lease(LeaseRequest::Grant { id: None, ttl: Ttl(0) }));
    group.settle();
    let LeaseResponse::Granted(granted) = of_lease(group.answer(token)) else {
        panic!("it was a grant")
    };
    assert_eq!(granted.ttl, Ttl(2));
    let token = group.ask(2, attach("a", LeaseId::to_wire(Some(granted.id))));
    group.settle();
    group.answer(token).expect("the chosen id is a lease's");
    let question = LeaseRequest::TimeToLive { id: granted.id, keys: true };
    let token = group.ask(2, Request::Lease(question));
    group.settle();
    let answer = of_lease(group.answer(token));
    let LeaseResponse::TimeToLive { granted: ttl, remaining, keys, .. } = answer else {
        panic!("{answer:?}")
    };
    assert_eq!((ttl, remaining, keys.len()), (Ttl(2), Ttl(2), 1));
    let token = group.ask(1, Request::Lease(LeaseRequest::List));
    group.settle();
    let answer = of_lease(group.answer(token));
    assert!(matches!(answer, LeaseResponse::Leases { ids, .. } if ids == [granted.id]));
    let endless = group.ask(1, grant(9, Ttl::MAX.0 + 1));
    assert_eq!(group.answer(endless), Err(Error::Store(StoreError::TtlTooLarge)));
}

#[test]
fn a_question_whose_answer_was_lost_is_asked_again() {
    let mut group = Group::led(3);
    group.write([grant(1, 5)]);
    let renewal = group.ask(1, keep_alive(1));
    settle_without(&mut group, Some(1));
    assert!(group.replies.is_empty());
    group.now = Time(group.now.0 + SECOND);
    group.fire(1, Timer::Housekeeping);
    group.settle();
    assert!(matches!(of_lease(group.answer(renewal)), LeaseResponse::KeptAlive { .. }));
}

#[test]
fn an_old_followers_renewal_that_meets_an_alarm_adds_no_entries_and_succeeds_after_it() {
    let mut group = Group::with(3, |config| config.lease_checkpoint_ns = 2 * SECOND);
    group.campaign(0);
    group.settle();
    group.write([grant(1, 20)]);
    pass(&mut group, 5 * SECOND, None);
    let alarm = Alarm { member: NodeId(3), kind: AlarmKind::Corrupt };
    let renewal = group.ask(1, keep_alive(1));
    let mut forwarded = group.messages.pop_back().expect("the follower asks its leader");
    if let PeerMessage::Lease { message: LeaseMessage::Ask { renewer, .. }, .. } = &mut forwarded {
        *renewer = Renewer::Unnamed;
    }
    group.write([Request::Alarm(AlarmRequest::Activate(alarm))]);
    let last = group.members[0].view().log.last_index();
    group.deliver(forwarded);
    while group.sync_or_deliver() {
        assert_eq!(group.members[0].view().log.last_index(), last, "the alarm would refuse it");
    }
    group.write([Request::Alarm(AlarmRequest::Disarm(alarm))]);
    pass(&mut group, SECOND, None);
    group.fire(1, Timer::Housekeeping);
    group.settle();
    assert!(matches!(of_lease(group.answer(renewal)), LeaseResponse::KeptAlive { .. }));
}

#[test]
fn a_forwarded_question_is_repeated_and_times_out_as_soon_as_its_time_has_come() {
    let mut group = Group::led(3);
    let asked_at = group.now.0;
    let renewal = group.ask(1, keep_alive(1));
    let mut sent_after = |time| {
        group.messages.clear();
        group.now = Time(asked_at + time);
        group.fire(1, Timer::Housekeeping);
        group.messages.len()
    };
    assert_eq!([SECOND / 2 - 1, SECOND / 2, 7 * SECOND].map(&mut sent_after), [0, 1, 0]);
    assert_eq!(group.answer(renewal), Err(Error::TimedOut));
}

#[test]
fn the_questions_of_peers_do_not_take_a_leader_beyond_its_limit_of_waiting_requests() {
    let mut group = Group::with(3, |config| config.max_waiting_requests = 2);
    group.campaign(0);
    group.settle();
    for follower in [1, 1, 2] {
        group.ask(follower, Request::Lease(LeaseRequest::TimeToLive { id: id(1), keys: false }));
        let question = group.messages.pop_back().expect("the follower asks its leader");
        group.deliver(question);
    }
    assert_eq!(group.members[0].waiting(), 2);
}

#[test]
fn a_single_renewal_that_needs_an_entry_is_refused_at_once_during_a_handover() {
    let mut group = Group::with(3, |config| config.lease_checkpoint_ns = 2 * SECOND);
    group.campaign(0);
    group.settle();
    group.write([grant(1, 20)]);
    pass(&mut group, 5 * SECOND, None);
    group.ask(0, Request::TransferLeadership(NodeId(3)));
    let renewal = group.ask(0, keep_alive(1));
    settle_without(&mut group, Some(2));
    assert_eq!(group.answer(renewal), Err(Error::NoLeader));
}
