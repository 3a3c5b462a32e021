//! Backlogs, large deletes and received snapshots take many steps, and nobody sees a part of them.

use bytes::Bytes;
use quorate_member::{
    Config, Error, Input, LeaseRequest, LeaseResponse, RenewalRequest, Request, ResponseBody,
    StreamRequest, Timer,
};
use quorate_mvcc::{
    DeleteRangeRequest, LeaseId, LeaseRevokeRequest, PutRequest, RangeRequest, RequestOp, Revision,
    StreamId, Ttl, TxnRequest, WatchNews, WatchRequest,
};
use quorate_raft::NodeId;

use super::auth::enable_with_root;
use super::cluster_harness::{Group, SECOND, get_serializable, put, value};

const KEYS: usize = 60;
/// Enough for two or three changes.
const STEP_LIMIT: u64 = 2_500;

fn lease(id: i64) -> LeaseId {
    LeaseId::from_wire(id).expect("it is not zero")
}

fn grant(id: i64, seconds: u64) -> Request {
    Request::Lease(LeaseRequest::Grant { id: Some(lease(id)), ttl: Ttl(seconds) })
}

fn puts() -> impl Iterator<Item = Request> {
    (0..KEYS).map(|number| {
        let (key, lease) = (format!("k{number:02}").into(), Some(lease(1)));
        Request::Put(PutRequest { key, value: "v".into(), lease, ..PutRequest::default() })
    })
}

/// Three members with a lease and its keys. The first one leads, and has this limit.
fn filled(limit: u64) -> Group {
    filled_with(limit, small_files)
}

fn small_files(config: &mut Config) {
    (config.store.flush_bytes, config.store.segment_bytes) = (128, 1_024);
    (config.snapshot_every, config.snapshot_keep) = (25, 0);
}

fn filled_with(limit: u64, adjust: fn(&mut Config)) -> Group {
    let mut group = Group::with(3, adjust);
    group.campaign(0);
    group.settle();
    group.write([grant(1, 1_000)].into_iter().chain(puts()));
    group.members[0].set_step_limit(limit);
    group
}

/// A delete, a transaction and a revocation, each of which deletes the first key and most others.
fn deletions() -> [Request; 3] {
    let delete = DeleteRangeRequest { key: "k".into(), range_end: "k59".into(), prev_kv: true };
    let keep = PutRequest { key: "k59".into(), ignore_value: true, ..PutRequest::default() };
    let read = RequestOp::Range(RangeRequest { key: "k30".into(), ..RangeRequest::default() });
    let nested = TxnRequest {
        success: vec![RequestOp::DeleteRange(delete.clone())],
        ..TxnRequest::default()
    };
    let success = vec![read.clone(), RequestOp::Txn(nested), RequestOp::Put(keep), read];
    [
        Request::DeleteRange(delete),
        Request::Txn(TxnRequest { success, ..TxnRequest::default() }),
        Request::Lease(LeaseRequest::Revoke(LeaseRevokeRequest { id: lease(1), grant: None })),
    ]
}

/// Lets a member take a limited number of steps of long work, and returns how many it took.
fn work(group: &mut Group, member: usize, most: usize) -> usize {
    let mut steps = 0;
    group.settle();
    while steps < most && group.members[member].has_pending_work() {
        let before = group.members[member].work_done();
        group.fire(member, Timer::Compaction);
        let done = group.members[member].work_done() - before;
        assert!(done < 4 * STEP_LIMIT, "a step has done {done}");
        group.settle();
        steps += 1;
    }
    steps
}

#[test]
fn a_deletion_in_steps_has_the_answer_and_leaves_the_store_of_one_in_a_single_step() {
    for request in deletions() {
        let [whole, stepped] = [1 << 30, STEP_LIMIT].map(|limit| {
            let mut group = filled(limit);
            let token = group.ask(0, request.clone());
            assert_eq!(work(&mut group, 0, usize::MAX) > 10, limit == STEP_LIMIT);
            let manifest = group.members[0].store().clone().checkpoint(Bytes::new());
            (group.answer(token).expect("it is applied").body, manifest)
        });
        assert_eq!(whole, stepped, "the manifest has the digest, and the checksums of all files");
    }
}

#[test]
fn readers_and_watchers_see_all_of_a_deletion_or_nothing() {
    let watch = |group: &mut Group, stream| {
        let all =
            WatchRequest { key: "k".into(), range_end: "k59".into(), ..WatchRequest::default() };
        for request in [StreamRequest::Room(1 << 20), StreamRequest::Create(all)] {
            group.input(0, Input::Watch { stream: StreamId(stream), request });
        }
    };
    let events = |group: &Group, stream| -> Vec<usize> {
        let told = group.told[&(0, StreamId(stream))].iter();
        told.filter_map(|told| match &told.news {
            WatchNews::Events { events, .. } => Some(events.len()),
            _ => None,
        })
        .collect()
    };
    for request in deletions() {
        let mut group = filled(STEP_LIMIT);
        let hash = |group: &Group| group.members[0].store().reader(&group.disks[0]).hash_kv(None);
        let before = hash(&group);
        watch(&mut group, 1);
        group.ask(0, request);
        work(&mut group, 0, 8);
        watch(&mut group, 2);
        let read = group.ask(0, get_serializable("k00"));
        assert_eq!(value(group.answer(read)), Some("v".into()));
        assert_eq!(hash(&group), before);
        assert!(events(&group, 1).is_empty());
        work(&mut group, 0, usize::MAX);
        group.fire(0, Timer::Watches);
        assert_eq!([events(&group, 1), events(&group, 2)], [[KEYS - 1], [KEYS - 1]]);
    }
}

#[test]
fn a_deletion_that_a_loss_of_power_interrupts_is_applied_again() {
    for request in deletions() {
        let mut group = filled(1 << 30);
        group.members[1].set_step_limit(STEP_LIMIT);
        group.write([request]);
        work(&mut group, 1, 8);
        assert!(group.members[1].store().is_in_long_write());
        group.power_loss(1);
        group.beat(0);
        assert_eq!(group.members[1].store().digest(), group.members[0].store().digest());
    }
}

#[test]
fn a_deletion_waits_for_a_slow_disk_instead_of_filling_memory() {
    // A deletion may fill a sixteenth of this backlog.
    let small_backlog = |config: &mut Config| {
        small_files(config);
        config.max_unwritten_bytes = 4 << 10;
    };
    let (mut group, [delete, ..]) = (filled_with(STEP_LIMIT, small_backlog), deletions());
    let token = group.ask(0, delete);
    group.settle();
    while group.members[0].has_pending_work() {
        group.fire(0, Timer::Compaction);
    }
    assert!(group.members[0].store().is_in_long_write());
    work(&mut group, 0, usize::MAX);
    group.answer(token).expect("it goes on with the disk");
}

#[test]
fn a_lease_whose_renewal_waits_behind_a_deletion_does_not_expire() {
    let (mut group, [delete, ..]) = (filled(STEP_LIMIT), deletions());
    group.write([grant(2, 5)]);
    group.ask(0, delete);
    work(&mut group, 0, 2);
    let renewal = group.ask(0, keep_alive(2));
    pass(&mut group, 6);
    work(&mut group, 0, usize::MAX);
    let body = group.answer(renewal).expect("the lease lives").body;
    assert!(matches!(body, ResponseBody::Lease(LeaseResponse::KeptAlive { .. })));
}

#[test]
fn guarantee_25_a_streams_renewal_is_answered_during_a_deletion_with_authentication_too() {
    let mut group = filled(STEP_LIMIT);
    group.write([grant(2, 5)]);
    let root = enable_with_root(&mut group);
    group.ask_as(0, Some(&root), delete("k", "k60"));
    work(&mut group, 0, 1);
    let renewal = RenewalRequest::Renew { credential: Some(root), leases: vec![Some(lease(2))] };
    group.input(0, Input::Renewals { stream: StreamId(1), request: renewal });
    group.settle();
    assert!(group.members[0].store().is_in_long_write());
    let answer = group.take_renewals(0).pop().expect("it does not wait");
    assert_eq!(answer.expect("it is permitted").ttl, Some(Ttl(5)));
}

fn keep_alive(id: i64) -> Request {
    Request::Lease(LeaseRequest::KeepAlive(lease(id)))
}

fn delete(key: &'static str, range_end: &'static str) -> Request {
    let (key, range_end) = (key.into(), range_end.into());
    Request::DeleteRange(DeleteRangeRequest { key, range_end, prev_kv: false })
}

/// Lets time pass, in which the leader takes no step of long work.
fn pass(group: &mut Group, seconds: u64) {
    for _ in 0..seconds {
        group.beat(0);
        group.now.0 += SECOND;
        group.fire(0, Timer::Housekeeping);
    }
}

fn finish_long_write(group: &mut Group) {
    assert!(group.members[0].store().is_in_long_write());
    while group.members[0].store().is_in_long_write() {
        work(group, 0, 1);
    }
}

#[test]
fn a_lease_outlasts_a_deletion_that_begins_just_when_its_renewal_is_due() {
    let mut group = filled(STEP_LIMIT);
    group.write([grant(2, 5)]);
    let root = enable_with_root(&mut group);
    group.ask_as(0, Some(&root), delete("k", "k30"));
    group.ask_as(0, Some(&root), grant(3, 1_000));
    work(&mut group, 0, 1);
    let renewal = group.ask_as(0, Some(&root), keep_alive(2));
    pass(&mut group, 6);
    finish_long_write(&mut group);
    group.ask_as(0, Some(&root), delete("k30", "k60"));
    work(&mut group, 0, usize::MAX);
    group.answer(renewal).expect("the lease lives");
}

#[test]
fn only_a_permitted_renewal_that_times_out_behind_deletions_extends_its_lease() {
    let time_to_live = Request::Lease(LeaseRequest::TimeToLive { id: lease(2), keys: false });
    let cases =
        [(keep_alive(2), true, true), (keep_alive(2), false, false), (time_to_live, true, false)];
    for (request, is_root, lives) in cases {
        let mut group = filled(STEP_LIMIT);
        let leased = PutRequest { key: "a".into(), lease: Some(lease(2)), ..PutRequest::default() };
        group.write([grant(2, 5), Request::Put(leased)]);
        let root = enable_with_root(&mut group);
        group.ask_as(0, Some(&root), delete("k", "k30"));
        group.ask_as(0, Some(&root), delete("k30", "k60"));
        work(&mut group, 0, 1);
        let first = group.ask_as(0, is_root.then_some(&root), request);
        pass(&mut group, 6);
        finish_long_write(&mut group);
        work(&mut group, 0, 1);
        pass(&mut group, 1);
        assert_eq!(group.answer(first), Err(Error::TimedOut));
        // The lease's whole time counts from the timeout.
        pass(&mut group, 5);
        group.ask_as(0, Some(&root), put("b", "1"));
        finish_long_write(&mut group);
        work(&mut group, 0, usize::MAX);
        let second = group.ask_as(0, Some(&root), keep_alive(2));
        group.settle();
        assert_eq!(group.answer(second).is_ok(), lives, "is_root: {is_root}");
    }
}

/// Three members with a thousand keys, which the delete of "k".."l" has in one revision.
fn crowded(adjust: fn(&mut Config)) -> Group {
    let mut group = Group::with(3, adjust);
    group.campaign(0);
    group.settle();
    let put = |number| PutRequest { key: format!("k{number:03}").into(), ..PutRequest::default() };
    let batch = |first| Vec::from_iter((first..first + 100).map(|it| RequestOp::Put(put(it))));
    let txn = |success| Request::Txn(TxnRequest { success, ..TxnRequest::default() });
    group.write((0..1_000).step_by(100).map(batch).map(txn));
    group
}

#[test]
fn the_answer_to_a_large_delete_is_sized_in_steps_before_it_has_any_effect() {
    let small_answers: fn(&mut Config) = |config| config.max_answer_bytes = 100_000;
    for (adjust, fits) in [(small_answers, false), (|_| {}, true)] {
        let mut group = crowded(adjust);
        group.members[0].set_step_limit(STEP_LIMIT);
        let (before, last) = (group.members[0].work_done(), group.members[0].applied());
        let all = DeleteRangeRequest { key: "k".into(), range_end: "l".into(), prev_kv: true };
        let token = group.ask(0, Request::DeleteRange(all));
        assert!(group.members[0].work_done() - before < 4 * STEP_LIMIT);
        let read = group.ask(0, get_serializable("k000"));
        assert!(group.answer(read).is_ok() && !group.replies.contains_key(&token));
        work(&mut group, 0, 10_000);
        match group.answer(token).map(|response| response.body) {
            Ok(ResponseBody::DeleteRange(it)) => assert!(fits && it.prev_kvs.len() == 1_000),
            other => assert_eq!(other, Err(Error::AnswerTooLarge { took_effect: false })),
        }
        assert_eq!(group.members[0].applied() > last, fits);
    }
}

#[test]
fn a_watcher_that_is_behind_gets_a_large_revision_whole_and_in_short_turns() {
    let mut group = crowded(|config| {
        config.watches.read_bytes = 512;
        config.store.flush_bytes = 1_024;
    });
    group.ask(0, delete("k", "l"));
    group.settle();
    while group.members[0].has_pending_work() {
        group.fire(0, Timer::Compaction);
        group.settle();
    }
    group.write([put("k", "later")]);
    let last = group.members[0].store().revision();
    let watch = |group: &mut Group, stream, start| {
        let (key, range_end) = ("k".into(), "l".into());
        let watch = WatchRequest { key, range_end, start: Some(start), ..WatchRequest::default() };
        for request in [StreamRequest::Room(1 << 30), StreamRequest::Create(watch)] {
            group.input(0, Input::Watch { stream: StreamId(stream), request });
        }
    };
    let deleted = Revision(last.0 - 1);
    watch(&mut group, 1, deleted);
    for turn in 0..1_000 {
        // These come while the first is within the revision, so they cannot join it.
        if turn == 30 {
            watch(&mut group, 2, deleted);
            watch(&mut group, 3, last);
        }
        let before = group.members[0].work_done();
        group.fire(0, Timer::Watches);
        assert!(group.members[0].work_done() - before < 8 * STEP_LIMIT, "in turn {turn}");
    }
    for (stream, expected) in [(1, &[1_000, 1][..]), (2, &[1_000, 1]), (3, &[1])] {
        let told = group.told.remove(&(0, StreamId(stream))).expect("it has responses");
        let counts = told.iter().filter_map(|response| match &response.news {
            WatchNews::Events { events, .. } => Some(events.len()),
            _ => None,
        });
        assert_eq!(Vec::from_iter(counts), expected);
    }
}

#[test]
fn a_backlog_is_applied_in_steps() {
    let mut group = Group::led(1);
    group.write([grant(1, 1_000)]);
    group.members[0].set_step_limit(STEP_LIMIT);
    let tokens: Vec<_> = puts().map(|put| group.ask(0, put)).collect();
    assert!(work(&mut group, 0, usize::MAX) > 10);
    assert!(tokens.into_iter().all(|token| group.answer(token).is_ok()));
}

#[test]
fn a_member_takes_entries_while_it_opens_a_snapshot_in_steps() {
    let mut group = filled(1 << 30);
    group.members[2].set_step_limit(STEP_LIMIT);
    let applied = group.members[2].applied();
    for put in puts() {
        group.ask(0, put);
        group.settle_without(&[NodeId(3)]);
    }
    (0..3).for_each(|_| group.beat(0));
    work(&mut group, 2, 5);
    group.write(puts().take(1));
    let [leader, _, late] = &group.members[..] else { unreachable!("there are three") };
    assert!(late.view().snapshot.index > applied && late.applied() == applied);
    assert_eq!(late.view().commit, leader.view().commit);
    assert!(work(&mut group, 2, usize::MAX) > 10);
    let [leader, _, late] = &group.members[..] else { unreachable!("there are three") };
    assert_eq!(late.store().digest(), leader.store().digest());
    assert_eq!(late.store().leases(), leader.store().leases());
}
