//! Members are compared, and guarantee 14: their hashes agree.

use quorate_mvcc::{CompactRequest, KvHash, Revision};
use quorate_raft::NodeId;

use super::alarms::ask;
use super::cluster_harness::{Group, put};
use quorate_member::{
    Alarm, AlarmKind, AlarmRequest, Config, Error, PeerMessage, Request, RequestToken, Response,
    ResponseBody, StoreMessage, Timer,
};

/// So that a hash takes many steps.
fn slow(config: &mut Config) {
    config.upkeep_bytes = 200;
    config.compare_every_ns = 10_000_000_000;
}

fn led() -> Group {
    let mut group = Group::with(3, slow);
    group.campaign(0);
    group.settle();
    group.write((0..60).map(|number| put(["a", "b", "c"][number % 3], "1")));
    group.beat(0);
    group
}

/// Runs the cluster for some rounds, and passes each message through `change`.
fn go_on(group: &mut Group, rounds: usize, change: impl Fn(&mut PeerMessage)) {
    for _ in 0..rounds {
        group.now.0 += 100_000_000;
        for index in 0..group.members.len() {
            group.fire(index, Timer::Upkeep);
        }
        loop {
            if let Some(index) = group.batches.iter().position(|batches| !batches.is_empty()) {
                group.sync(index);
            } else if let Some(mut message) = group.messages.pop_front() {
                change(&mut message);
                group.deliver(message);
            } else {
                break;
            }
        }
    }
}

fn hash(group: &mut Group, at: usize, request: Request) -> ResponseBody {
    let token = group.ask(at, request);
    finished(group, at, token)
}

/// The answer to a request for a hash, which takes many steps.
fn finished(group: &mut Group, at: usize, token: RequestToken) -> ResponseBody {
    for _ in 0..200 {
        if group.replies.contains_key(&token) {
            break;
        }
        group.fire(at, Timer::Compaction);
        group.settle();
    }
    group.answer(token).expect("the revision can be read").body
}

#[test]
fn guarantee_14_members_answer_the_same_hashes_in_steps_and_at_once() {
    let mut group = led();
    for revision in [None, Some(Revision(20))] {
        let expected = group.members[0].store().reader(&group.disks[0]).hash_kv(revision);
        let expected = ResponseBody::HashKv(expected.expect("it can be read"));
        for at in 0..3 {
            assert_eq!(hash(&mut group, at, Request::HashKv(revision)), expected);
        }
    }
    let all = hash(&mut group, 0, Request::Hash);
    assert_eq!(hash(&mut group, 2, Request::Hash), all);
    let alarm = Alarm { member: NodeId(1), kind: AlarmKind::NoSpace };
    ask(&mut group, 0, AlarmRequest::Activate(alarm));
    assert_ne!(hash(&mut group, 0, Request::Hash), all, "it is of what lies beside the keys, too");
}

#[test]
fn a_hash_of_all_names_the_revision_that_it_is_of_whatever_is_written_meanwhile() {
    let mut group = led();
    let expected = hash(&mut group, 0, Request::Hash);
    assert_eq!(expected.revision(), group.members[0].store().revision());
    let token = group.ask(0, Request::Hash);
    group.settle();
    assert!(!group.replies.contains_key(&token), "it has begun");
    group.write([put("a", "2")]);
    let alarm = Alarm { member: NodeId(1), kind: AlarmKind::NoSpace };
    ask(&mut group, 0, AlarmRequest::Activate(alarm));
    assert_eq!(finished(&mut group, 0, token), expected);
    let later = hash(&mut group, 0, Request::Hash);
    assert_eq!(later.revision(), Revision(expected.revision().0 + 1));
}

#[test]
fn a_request_for_a_hash_sets_the_timer_that_drives_its_steps() {
    let mut group = led();
    group.timers.clear();
    group.ask(1, Request::HashKv(None));
    group.settle();
    assert!(group.timers.contains(&(1, Timer::Compaction)));
}

#[test]
fn hashes_end_although_the_store_is_compacted_before_each_step() {
    let mut group = led();
    let expected = group.members[1].store().reader(&group.disks[1]).hash_kv(None);
    let expected = expected.expect("it can be read");
    let [first, waiting] = [(); 2].map(|()| group.ask(1, Request::HashKv(None)));
    group.fire(1, Timer::Compaction);
    for revision in (2..400).map(Revision) {
        group.write([put("d", "1"), Request::Compact(CompactRequest { revision })]);
        group.beat(0);
        group.fire(1, Timer::Compaction);
        group.settle();
    }
    let [first, waiting] = [first, waiting].map(|token| match group.answer(token) {
        Ok(Response { body: ResponseBody::HashKv(hash), .. }) => hash,
        other => panic!("{other:?}"),
    });
    assert_eq!(KvHash { revision: expected.revision, ..first }, expected);
    assert!(waiting.compact_revision > first.compact_revision, "it began anew in its turn");
    go_on(&mut group, 100, |_| {});
    assert_eq!(group.members[1].store().delayed_compaction(), None);
}

#[test]
fn a_member_without_others_hashes_nothing_unasked() {
    let mut group = Group::with(1, slow);
    group.campaign(0);
    group.settle();
    group.write([put("a", "1")]);
    group.timers.clear();
    go_on(&mut group, 200, |_| {});
    assert!(!group.timers.contains(&(0, Timer::Compaction)));
}

#[test]
fn members_that_agree_raise_no_alarm_and_one_that_differs_is_named() {
    let mut group = led();
    go_on(&mut group, 400, |_| {});
    assert_eq!(ask(&mut group, 0, AlarmRequest::List(None)), []);
    // The third member reports a wrong hash.
    go_on(&mut group, 400, |message| {
        if let PeerMessage::Store {
            from: NodeId(3),
            message: StoreMessage::Hash { hash, .. },
            ..
        } = message
        {
            *hash = 7;
        }
    });
    let corrupt = Alarm { member: NodeId(3), kind: AlarmKind::Corrupt };
    assert_eq!(ask(&mut group, 0, AlarmRequest::List(None)), [corrupt]);
}

#[test]
fn a_hash_whose_client_has_left_ends_and_makes_room_for_the_next() {
    let mut group = led();
    let stays = group.ask(0, Request::HashKv(None));
    for _ in 0..40 {
        let leaves = group.ask(0, Request::Hash);
        group.members[0].cancel_hashes(|token| token == leaves);
        group.fire(0, Timer::Compaction);
        assert_eq!(group.answer(leaves).err(), Some(Error::TimedOut));
        assert!(group.members[0].has_pending_work());
    }
    finished(&mut group, 0, stays);
    assert!(!group.members[0].has_pending_work());
}

#[test]
fn a_client_does_not_wait_for_the_hashes_of_a_comparison() {
    let mut group = led();
    go_on(&mut group, 2, |_| {});
    hash(&mut group, 0, Request::Hash);
    assert!(group.members[0].has_pending_work(), "the comparison goes on");
}

#[test]
fn members_are_compared_even_if_a_hash_takes_minutes() {
    let mut group = led();
    for _ in 0..250 {
        group.now.0 += 2_000_000_000;
        go_on(&mut group, 1, |message| {
            if let PeerMessage::Store {
                from: NodeId(3),
                message: StoreMessage::Hash { hash, .. },
                ..
            } = message
            {
                *hash = 7;
            }
        });
    }
    let corrupt = Alarm { member: NodeId(3), kind: AlarmKind::Corrupt };
    assert_eq!(ask(&mut group, 0, AlarmRequest::List(None)), [corrupt]);
}
