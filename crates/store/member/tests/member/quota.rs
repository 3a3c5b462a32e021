//! Guarantee 32: once one member exceeds its quota, all refuse writes that need space, and only
//! those. Guarantee 33: a cluster whose members differ serves no client.

use bytes::Bytes;
use quorate_auth::AuthStore;
use quorate_mvcc::{
    CompactRequest, DeleteRangeRequest, LeaseGrantRequest, LeaseId, PutRequest, RequestOp,
    Revision, Ttl, TxnRequest,
};
use quorate_raft::NodeId;

use super::alarms::{NO_SPACE, ask};
use super::cluster_harness::{Group, get, put};
use quorate_member::{
    Alarm, AlarmKind, AlarmRequest, Config, Error, LeaseRequest, Member, RecoveryError, Request,
    Timer,
};

const QUOTA_BYTES: u64 = 30_000;

/// Only the second member has a quota.
fn limited(config: &mut Config) {
    config.quota_bytes = (config.id == NO_SPACE.member).then_some(QUOTA_BYTES);
    config.store.segment_bytes = 4 << 10;
    config.store.flush_bytes = 1 << 10;
    (config.snapshot_every, config.snapshot_keep) = (20, 5);
}

fn led() -> Group {
    let mut group = Group::with(3, limited);
    group.campaign(0);
    group.settle();
    group
}

fn large(number: u64) -> Request {
    let (key, value) = (format!("large {number}").into(), vec![7; 1000].into());
    Request::Put(PutRequest { key, value, ..PutRequest::default() })
}

/// The result of a request at a member.
fn result(group: &mut Group, at: usize, request: Request) -> Result<(), Error> {
    let token = group.ask(at, request);
    group.settle();
    group.answer(token).map(|_| ())
}

/// Writes until a write is refused.
fn fill(group: &mut Group) {
    for number in 0..QUOTA_BYTES / 1000 + 2 {
        match result(group, 0, large(number)) {
            Ok(()) => {}
            Err(Error::NoSpace) => return,
            Err(other) => panic!("{other}"),
        }
    }
    panic!("a member takes more than {QUOTA_BYTES} bytes, and nobody minds");
}

fn delete_everything() -> Request {
    let (key, range_end) = (Bytes::from_static(&[0]), Bytes::from_static(&[0]));
    Request::DeleteRange(DeleteRangeRequest { key, range_end, prev_kv: false })
}

/// Compactions are carried out, and the space is free again.
fn look_after_stores(group: &mut Group) {
    for _ in 0..60 {
        for index in 0..group.members.len() {
            group.fire(index, Timer::Upkeep);
        }
        group.settle();
    }
}

#[test]
fn guarantee_32_past_one_members_quota_writes_are_refused_everywhere_until_disarmed() {
    let mut group = led();
    fill(&mut group);
    group.beat(0);
    assert_eq!(ask(&mut group, 2, AlarmRequest::List(None)), [NO_SPACE]);
    let write = RequestOp::Put(PutRequest { key: "a".into(), ..PutRequest::default() });
    let txn = TxnRequest { failure: vec![write], ..TxnRequest::default() };
    for at in 0..3 {
        assert_eq!(result(&mut group, at, put("a", "1")), Err(Error::NoSpace), "{at}");
        assert_eq!(result(&mut group, at, Request::Txn(txn.clone())), Err(Error::NoSpace), "{at}");
        assert_eq!(result(&mut group, at, get("a")), Ok(()));
    }
    // Requests that free space succeed, and writes do so again once the alarm is disarmed.
    assert_eq!(result(&mut group, 0, delete_everything()), Ok(()));
    let revision = group.members[0].store().revision();
    assert_eq!(result(&mut group, 1, Request::Compact(CompactRequest { revision })), Ok(()));
    look_after_stores(&mut group);
    assert!(!group.members[1].is_full());
    assert_eq!(result(&mut group, 0, put("a", "1")), Err(Error::NoSpace), "not yet");
    assert_eq!(ask(&mut group, 2, AlarmRequest::Disarm(NO_SPACE)), [NO_SPACE]);
    for at in 0..3 {
        assert_eq!(result(&mut group, at, put("a", "1")), Ok(()));
    }
}

#[test]
fn guarantee_32_who_was_refused_for_want_of_space_sees_the_alarm() {
    let mut group = Group::with(1, |config| config.quota_bytes = Some(QUOTA_BYTES));
    group.campaign(0);
    group.settle();
    let alarm = Alarm { member: NodeId(1), kind: AlarmKind::NoSpace };
    fill(&mut group);
    assert_eq!(ask(&mut group, 0, AlarmRequest::Disarm(alarm)), [alarm]);
    // Nothing is synced between the two: a read would be answered before the alarm is committed.
    let refused = group.ask(0, put("a", "1"));
    assert_eq!(ask(&mut group, 0, AlarmRequest::List(None)), [alarm]);
    assert_eq!(group.answer(refused).map(|_| ()), Err(Error::NoSpace));
}

#[test]
fn guarantee_32_little_that_was_deleted_everywhere_makes_room_too() {
    let mut group = led();
    fill(&mut group);
    // One record in each segment or so.
    for number in (0..QUOTA_BYTES / 1000).step_by(4) {
        let key = format!("large {number}").into();
        let delete = DeleteRangeRequest { key, ..DeleteRangeRequest::default() };
        assert_eq!(result(&mut group, 0, Request::DeleteRange(delete)), Ok(()));
    }
    let revision = group.members[0].store().revision();
    assert_eq!(result(&mut group, 0, Request::Compact(CompactRequest { revision })), Ok(()));
    assert!(group.members[1].is_full());
    look_after_stores(&mut group);
    assert!(!group.members[1].is_full());
    assert!(group.members[1].store().file_bytes() <= QUOTA_BYTES);
    assert!(group.members[0].store().file_bytes() > QUOTA_BYTES, "it has no quota");
}

fn compact(group: &mut Group) {
    let revision = group.members[0].store().revision();
    assert_eq!(result(group, 0, Request::Compact(CompactRequest { revision })), Ok(()));
}

#[test]
fn guarantee_32_dead_records_do_not_fill_the_quota() {
    let mut group = led();
    for number in 0..24 {
        assert_eq!(result(&mut group, 0, large(number)), Ok(()));
    }
    for round in 0..12 {
        for number in 0..3 {
            assert_eq!(result(&mut group, 1, large((round * 3 + number) * 7 % 24)), Ok(()));
        }
        compact(&mut group);
        look_after_stores(&mut group);
    }
    let sizes = Vec::from_iter(group.members.iter().map(|member| member.store().taken_bytes()));
    assert_eq!(sizes, [sizes[0]; 3], "members count alike, though their files differ");
    group.power_loss(1);
    group.beat(0);
    look_after_stores(&mut group);
    assert_eq!(group.members[1].store().taken_bytes(), sizes[0]);
}

#[test]
fn guarantee_32_small_keys_count_no_more_than_in_etcd() {
    let mut group = led();
    // In etcd each of these takes 41 bytes and its key, or more.
    let keys = QUOTA_BYTES / (41 + 9);
    for first in (0..keys).step_by(100) {
        let put = |number| PutRequest { key: format!("{number:09}").into(), ..Default::default() };
        let success = (first..first + 100).map(put).map(RequestOp::Put).collect();
        let txn = Request::Txn(TxnRequest { success, ..TxnRequest::default() });
        assert_eq!(result(&mut group, 1, txn), Ok(()));
    }
    assert_eq!(group.members[1].store().taken_bytes(), QUOTA_BYTES);
    assert_eq!(result(&mut group, 1, put("a", "1")), Ok(()));
    assert_eq!(result(&mut group, 1, put("a", "2")), Err(Error::NoSpace));
}

#[test]
fn guarantee_32_writes_go_on_while_a_sweep_is_due_but_not_for_ever() {
    let mut group = led();
    for _ in 0..27 {
        assert_eq!(result(&mut group, 0, large(0)), Ok(()));
    }
    compact(&mut group);
    let mut written = 0;
    while result(&mut group, 1, large(written)).is_ok() {
        written += 1;
        assert!(written < 40, "no timer fires, so the sweep never comes");
    }
    assert!(written > 27, "{written}");
}

#[test]
fn guarantee_32_an_alarm_that_was_disarmed_too_early_comes_back_with_the_next_write() {
    let mut group = led();
    fill(&mut group);
    group.beat(0);
    assert_eq!(ask(&mut group, 0, AlarmRequest::Disarm(NO_SPACE)), [NO_SPACE]);
    look_after_stores(&mut group);
    assert_eq!(ask(&mut group, 0, AlarmRequest::List(None)), [], "nobody needs space");
    assert_eq!(result(&mut group, 1, put("a", "1")), Err(Error::NoSpace), "it is full");
    assert_eq!(ask(&mut group, 0, AlarmRequest::List(None)), [NO_SPACE]);
    assert_eq!(result(&mut group, 0, put("a", "1")), Err(Error::NoSpace));
}

#[test]
fn guarantee_32_an_alarm_that_nobody_heard_is_raised_again() {
    let mut group = led();
    for number in 0..QUOTA_BYTES / 1000 + 2 {
        let token = group.ask(0, large(number));
        // Nothing that the full member passes on arrives.
        while let Some(at) = group.batches.iter().position(|batches| !batches.is_empty()) {
            group.sync(at);
            while let Some(message) = group.messages.pop_front() {
                if !matches!(message, quorate_member::PeerMessage::Propose { .. }) {
                    group.deliver(message);
                }
            }
        }
        group.answer(token).expect("nobody has heard of it");
    }
    assert!(group.members[1].is_full());
    assert_eq!(ask(&mut group, 0, AlarmRequest::List(None)), []);
    group.now.0 += 1_000_000_000;
    look_after_stores(&mut group);
    assert_eq!(ask(&mut group, 0, AlarmRequest::List(None)), [NO_SPACE]);
}

#[test]
fn guarantee_33_a_corrupt_cluster_serves_nobody() {
    let mut group = led();
    let corrupt = Alarm { member: NodeId(3), kind: AlarmKind::Corrupt };
    assert_eq!(ask(&mut group, 0, AlarmRequest::Activate(corrupt)), [corrupt]);
    group.beat(0);
    let compact = Request::Compact(CompactRequest { revision: Revision(1) });
    for at in 0..3 {
        for request in [put("a", "1"), get("a"), delete_everything(), compact.clone()] {
            assert_eq!(result(&mut group, at, request), Err(Error::Corrupt), "{at}");
        }
    }
    assert_eq!(ask(&mut group, 0, AlarmRequest::Disarm(corrupt)), [corrupt]);
    assert_eq!(result(&mut group, 1, put("a", "1")), Ok(()));
}

const GRANT: Request = Request::Lease(LeaseRequest::Grant { id: None, ttl: Ttl(1_000) });

#[test]
fn guarantee_32_leases_and_roles_fill_the_quota() {
    let mut group = led();
    let refusal = (0..QUOTA_BYTES / 16).find_map(|_| result(&mut group, 0, GRANT).err());
    assert_eq!(refusal, Some(Error::NoSpace));

    let mut group = led();
    let name = "r".repeat(QUOTA_BYTES as usize + 1);
    assert_eq!(
        result(&mut group, 1, Request::Auth(quorate_auth::Request::RoleAdd { name })),
        Ok(())
    );
    assert_eq!(result(&mut group, 1, put("a", "1")), Err(Error::NoSpace));
}

#[test]
fn no_lease_is_granted_beyond_what_a_snapshot_can_carry_and_other_writes_go_on() {
    let mut group = Group::on_disks(1, |config, disk| {
        let made = Member::found_from(config, disk, AuthStore::new(), |store, _| {
            for id in (1..2_000_000).filter_map(LeaseId::from_wire) {
                store.grant_lease(&LeaseGrantRequest { id, ttl: Ttl(1_000) }).expect("it is new");
            }
            Ok::<_, RecoveryError>(())
        });
        made.expect("the disk is empty");
    });
    group.settle();
    assert_eq!(result(&mut group, 0, GRANT), Ok(()));
    assert_eq!(result(&mut group, 0, GRANT), Err(Error::NoSpace));
    assert_eq!(result(&mut group, 0, put("a", "1")), Ok(()));
}
