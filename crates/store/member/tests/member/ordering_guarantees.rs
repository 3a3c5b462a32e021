//! The guarantees of `docs/guarantees.md` that rest on a member's order of things, by their
//! numbers. Those that the store keeps alone are tested there, and some with the mechanism behind
//! them (`guarantee_` finds them all).

use quorate_mvcc::{RequestOp, Revision, TxnRequest};
use quorate_raft::Role;

use super::cluster_harness::{Group, get, get_serializable, put, value};
use quorate_member::{PeerMessage, Request, ResponseBody};

/// Both keys written at one revision.
fn put_both(value: &'static str) -> Request {
    let write = |key| match put(key, value) {
        Request::Put(put) => RequestOp::Put(put),
        other => unreachable!("{other:?} is no put"),
    };
    Request::Txn(TxnRequest { success: vec![write("a"), write("b")], ..TxnRequest::default() })
}

#[test]
fn guarantee_02_no_read_shows_what_the_answering_disk_does_not_hold() {
    let mut group = Group::led(3);
    let write = group.ask(0, put("a", "1"));
    // Both followers have the entry on their disks, so that it is committed; the leader's own disk
    // is slow.
    loop {
        if let Some(index) = [1, 2].into_iter().find(|index| !group.batches[*index].is_empty()) {
            group.sync(index);
        } else if let Some(message) = group.messages.pop_front() {
            group.deliver(message);
        } else {
            break;
        }
    }
    assert!(group.members[0].view().commit > group.members[0].applied(), "committed without it");
    let read = group.ask(0, get_serializable("a"));
    assert_eq!(value(group.answer(read)), None, "a crash could take back what it had shown");
    assert!(!group.replies.contains_key(&write), "nor is the writer told");
    group.settle();
    group.answer(write).expect("durable here too");
    let read = group.ask(0, get_serializable("a"));
    assert_eq!(value(group.answer(read)).as_deref(), Some(&b"1"[..]));
}

#[test]
fn guarantee_03_revisions_are_one_order_that_agrees_with_real_time() {
    let mut group = Group::led(3);
    // Each write begins when the one before has ended, at another member, also over a change of
    // leaders.
    for (number, member) in [0, 1, 2, 1, 0, 2].into_iter().enumerate() {
        if number == 3 {
            group.campaign(2);
            group.settle();
            assert_eq!(group.members[2].view().role, Role::Leader);
        }
        let write = group.ask(member, put_both("1"));
        group.settle();
        let leader = if number < 3 { 0 } else { 2 };
        group.beat(leader);
        let written = group.answer(write).expect("a majority has it").body.revision();
        assert_eq!(written, Revision(number as i64 + 2));
        for reader in 0..3 {
            let read = group.ask(reader, get("b"));
            group.settle();
            group.beat(leader);
            let answer = group.answer(read).expect("the leader confirms it");
            let ResponseBody::Range(range) = answer.body else { panic!("it answers a range") };
            assert_eq!((range.revision, range.kvs[0].mod_revision), (written, written));
        }
    }
}

#[test]
fn guarantee_05_a_serializable_read_answers_a_committed_prefix() {
    let mut group = Group::led(3);
    group.write([put_both("old")]);
    group.beat(0);
    // The last member (of index 2) hears nothing of the second transaction.
    let write = group.ask(0, put_both("new"));
    loop {
        if let Some(index) = [0, 1].into_iter().find(|index| !group.batches[*index].is_empty()) {
            group.sync(index);
            continue;
        }
        let Some(message) = group.messages.pop_front() else { break };
        let lost = matches!(&message, PeerMessage::Raft { message, .. } if message.to.0 == 3);
        if !lost {
            group.deliver(message);
        }
    }
    group.answer(write).expect("a majority has it");
    for (member, expected, revision) in [(0, "new", 3), (2, "old", 2)] {
        for key in ["a", "b"] {
            let read = group.ask(member, get_serializable(key));
            let answer = group.answer(read).expect("from its own state");
            assert_eq!(answer.body.revision(), Revision(revision), "of member {member}");
            assert_eq!(value(Ok(answer)).as_deref(), Some(expected.as_bytes()));
        }
    }
    // A transaction that only compares has not opted in to a stale answer.
    let compares = group.ask(2, Request::Txn(TxnRequest::default()));
    assert!(!group.replies.contains_key(&compares));
}
