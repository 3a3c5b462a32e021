//! A writing transaction that reads much takes linear work, in bounded steps, although the disk
//! interrupts it again and again. The disk in memory has no page cache.

use bytes::Bytes;
use quorate_member::{Config, Member, Request, ResponseBody, Timer};
use quorate_mvcc::{
    Compare, CompareResult, CompareTarget, DeleteRangeRequest, PutRequest, RangeRequest, RequestOp,
    SortOrder, SortTarget, TxnRequest,
};

use super::cluster_harness::Group;

/// Enough for about ten records.
const STEP_LIMIT: u64 = 5_000;
const VALUE_BYTES: usize = 300;

fn key(number: usize) -> Bytes {
    format!("k{number:04}").into()
}

fn put(key: Bytes) -> PutRequest {
    PutRequest { key, value: vec![7; VALUE_BYTES].into(), ..PutRequest::default() }
}

fn exists(key: Bytes, range_end: Bytes) -> Compare {
    Compare { key, range_end, result: CompareResult::Greater, target: CompareTarget::Version(0) }
}

fn txn(compare: Vec<Compare>, success: impl IntoIterator<Item = RequestOp>) -> TxnRequest {
    TxnRequest { compare, success: success.into_iter().collect(), failure: Vec::new() }
}

/// Transactions that write, and that need the records of all keys.
fn transactions(keys: usize) -> Vec<(&'static str, TxnRequest)> {
    let write = || RequestOp::Put(put("done".into()));
    let all = RangeRequest { key: "k".into(), range_end: "l".into(), ..RangeRequest::default() };
    let (sort_target, sort_order) = (SortTarget::Value, SortOrder::Descend);
    let sorted = RangeRequest { sort_target, sort_order, limit: 3, ..all.clone() };
    let whole_range = || vec![exists("k".into(), "l".into())];
    let each = |operation: &dyn Fn(Bytes) -> RequestOp| {
        txn(Vec::new(), (0..keys).map(key).map(operation).chain([write()]))
    };
    let delete = |key, range_end| {
        RequestOp::DeleteRange(DeleteRangeRequest { key, range_end, prev_kv: true })
    };
    let keep = |key| PutRequest { key, ignore_value: true, ..PutRequest::default() };
    vec![
        ("a comparison", txn(whole_range(), [write()])),
        ("a nested comparison", txn(Vec::new(), [RequestOp::Txn(txn(whole_range(), [write()]))])),
        ("a range", txn(Vec::new(), [write(), RequestOp::Range(all)])),
        ("a sort", txn(Vec::new(), [write(), RequestOp::Range(sorted)])),
        ("a delete", txn(Vec::new(), [delete("k".into(), "l".into())])),
        ("comparisons", each(&|key| RequestOp::Txn(txn(vec![exists(key, Bytes::new())], [])))),
        ("gets", each(&|key| RequestOp::Range(RangeRequest { key, ..RangeRequest::default() }))),
        ("deletes", each(&|key| delete(key, Bytes::new()))),
        ("previous values", each(&|key| RequestOp::Put(PutRequest { prev_kv: true, ..put(key) }))),
        ("kept values", each(&|key| RequestOp::Put(keep(key)))),
    ]
}

fn warm(config: &mut Config) {
    config.max_txn_operations = 1_000;
}

fn cold(config: &mut Config) {
    warm(config);
    config.store.cache_bytes = 0;
    config.store.flush_bytes = 1;
}

struct Outcome {
    answer: ResponseBody,
    digest: u64,
    work: u64,
    longest_step: u64,
}

fn apply(txn: TxnRequest, keys: usize, step_limit: u64, is_cold: bool) -> Outcome {
    let mut group = Group::with(1, if is_cold { cold } else { warm });
    group.campaign(0);
    group.settle();
    group.write((0..keys).map(|number| Request::Put(put(key(number)))));
    group.members[0].set_step_limit(step_limit);
    group.hold_reads(0);
    let begun = group.members[0].work_done();
    let token = group.ask(0, Request::Txn(txn));
    let mut longest_step = 0;
    while !group.replies.contains_key(&token) {
        let before = group.members[0].work_done();
        match group.take_read(0) {
            Some(batch) => group.read(0, batch),
            None if group.sync_or_deliver() => {}
            None => {
                assert!(group.members[0].has_pending_work(), "the transaction is stuck");
                group.fire(0, Timer::Compaction);
            }
        }
        longest_step = longest_step.max(group.members[0].work_done() - before);
    }
    let answer = group.answer(token).expect("it is applied").body;
    let member = &group.members[0];
    let work = member.work_done() - begun;
    Outcome { answer, digest: member.store().digest(), work, longest_step }
}

#[test]
fn four_times_the_keys_take_about_four_times_the_work() {
    // With the default limit these transactions fit a step, so only the reads interrupt them.
    for limit in [STEP_LIMIT, Member::DEFAULT_STEP_LIMIT] {
        for ((name, small), (_, large)) in transactions(100).into_iter().zip(transactions(400)) {
            let small = apply(small, 100, limit, true).work;
            let large = apply(large, 400, limit, true).work;
            assert!(large < 5 * small, "{name}, in steps of {limit}: {small} and {large}");
        }
    }
}

#[test]
fn a_transaction_in_short_steps_has_the_answer_and_the_effect_of_one_in_a_single_step() {
    for (name, txn) in transactions(200) {
        let whole = apply(txn.clone(), 200, 1 << 30, false);
        for is_cold in [false, true] {
            let stepped = apply(txn.clone(), 200, STEP_LIMIT, is_cold);
            assert!(stepped.longest_step < 4 * STEP_LIMIT, "{name}: {}", stepped.longest_step);
            assert_eq!((&stepped.answer, stepped.digest), (&whole.answer, whole.digest), "{name}");
        }
    }
}
