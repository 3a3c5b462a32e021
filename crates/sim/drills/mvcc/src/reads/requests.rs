//! Draws requests of every shape, with arguments on and beside those of the model's keys.

use bytes::Bytes;
use quorate_drill_kit::Drill;
use quorate_mvcc::{
    Compare, CompareResult, CompareTarget, DeleteRangeRequest, LeaseId, PutRequest, RangeRequest,
    RequestOp, Revision, SortOrder, SortTarget, TxnRequest,
};

use crate::harness::{StoreHarness, Workload, mostly};

/// One part of a request in so many is malformed.
const MALFORMED: u64 = 60;

/// Some keys are long, and some have the bytes at which ranges are easily wrong.
pub(super) fn nth_key(number: u64) -> Bytes {
    match number % 8 {
        _ if number == 1 => Bytes::from_static(b"\0"),
        3 => [&Workload::nth_key(number)[..], &[u8::MAX; 260]].concat().into(),
        5 => [&Workload::nth_key(number - 1)[..], &[0]].concat().into(),
        _ => Workload::nth_key(number),
    }
}

fn key(drill: &mut Drill, harness: &StoreHarness) -> Bytes {
    let number = drill.within(0..=harness.workload.keys);
    if drill.one_in(MALFORMED) { Bytes::new() } else { nth_key(number) }
}

/// A key and a range's end.
fn keys(drill: &mut Drill, harness: &StoreHarness) -> (Bytes, Bytes) {
    let zero = Bytes::from_static(b"\0");
    match drill.below(8) {
        0..3 => (zero.clone(), zero),
        3 => (key(drill, harness), zero),
        4 => (key(drill, harness), Bytes::new()),
        5 => (key(drill, harness), key(drill, harness)),
        _ => few_keys(drill, harness),
    }
}

fn few_keys(drill: &mut Drill, harness: &StoreHarness) -> (Bytes, Bytes) {
    let first = drill.below(harness.workload.keys);
    (nth_key(first), nth_key(first + drill.within(0..=5)))
}

/// Mostly a readable revision, and otherwise one next to those.
pub(super) fn revision(drill: &mut Drill, harness: &StoreHarness) -> Revision {
    let oldest = harness.model.state.compacted.0.max(1) as u64;
    let current = harness.model.state.revision.0 as u64;
    Revision(match drill.below(10) {
        0 => drill.around(oldest) as i64,
        1 => drill.around(current) as i64,
        2 => drill.pick(&[0, 0, -1, -2, i64::MIN, i64::MAX]),
        _ => drill.within(oldest..=current) as i64,
    })
}

pub(super) fn range(drill: &mut Drill, harness: &StoreHarness) -> RangeRequest {
    use SortTarget::{CreateRevision, Key, ModRevision, Value, Version};
    let (key, range_end) = keys(drill, harness);
    let live = Vec::from_iter(harness.model.keys((&key, &range_end), harness.model.state.revision));
    let limits = [0, 0, drill.within(1..=4), drill.around(live.len() as u64)];
    let sample = drill.any(live).cloned().unwrap_or_default();
    let mut filter =
        |near: Revision| drill.one_in(12).then(|| Revision(drill.around(near.0 as u64) as i64));
    RangeRequest {
        key,
        range_end,
        min_mod_revision: filter(sample.mod_revision),
        max_mod_revision: filter(sample.mod_revision),
        min_create_revision: filter(sample.create_revision),
        max_create_revision: filter(sample.create_revision),
        revision: drill.one_in(3).then(|| revision(drill, harness)),
        limit: mostly(drill, &limits, 0..=u64::MAX),
        sort_target: drill.weighted(&[
            (8, Key),
            (2, Value),
            (1, Version),
            (1, CreateRevision),
            (1, ModRevision),
        ]),
        sort_order: drill.pick(&[SortOrder::None, SortOrder::Ascend, SortOrder::Descend]),
        serializable: false,
        keys_only: drill.one_in(3),
        count_only: drill.one_in(8),
    }
}

/// A put, a delete or a transaction, which may be invalid.
pub(super) fn write(drill: &mut Drill, harness: &StoreHarness) -> RequestOp {
    match drill.below(3) {
        0 => RequestOp::Txn(txn(drill, harness, true)),
        _ => put_or_delete(drill, harness),
    }
}

fn put_or_delete(drill: &mut Drill, harness: &StoreHarness) -> RequestOp {
    let key = key(drill, harness);
    let prev_kv = drill.one_in(2);
    if drill.one_in(3) {
        let (key, range_end) =
            if drill.one_in(2) { (key, Bytes::new()) } else { few_keys(drill, harness) };
        return RequestOp::DeleteRange(DeleteRangeRequest { key, range_end, prev_kv });
    }
    let mut put = PutRequest { prev_kv, ..harness.workload.put(drill, &harness.model, key) };
    put.ignore_value |= drill.one_in(MALFORMED);
    put.ignore_lease |= drill.one_in(8);
    if drill.one_in(MALFORMED) {
        put.lease = LeaseId::from_wire(1);
    }
    RequestOp::Put(put)
}

pub(super) fn txn(drill: &mut Drill, harness: &StoreHarness, writes: bool) -> TxnRequest {
    // A transaction has less than one nested transaction on average, so the recursion ends.
    let operation = |drill: &mut Drill| match drill.below(8) {
        0 => RequestOp::Txn(txn(drill, harness, writes)),
        1..5 if writes => put_or_delete(drill, harness),
        _ => RequestOp::Range(range(drill, harness)),
    };
    TxnRequest {
        compare: (0..drill.within(0..=2)).map(|_| compare(drill, harness)).collect(),
        success: (0..drill.within(0..=3)).map(|_| operation(drill)).collect(),
        failure: (0..drill.within(0..=2)).map(|_| operation(drill)).collect(),
    }
}

fn compare(drill: &mut Drill, harness: &StoreHarness) -> Compare {
    use CompareResult::{Equal, Greater, Less, NotEqual, Undefined};
    let (key, range_end) = keys(drill, harness);
    let live = harness.model.keys((&key, &range_end), harness.model.state.revision);
    let sample = drill.any(live).cloned().unwrap_or_default();
    let offset = drill.pick(&[-1, 0, 0, 0, 1, 1 << 32, i64::MIN]);
    let target = match drill.below(7) {
        0 => CompareTarget::Version(sample.version + offset),
        1 => CompareTarget::CreateRevision(sample.create_revision.0 + offset),
        2 => CompareTarget::ModRevision(sample.mod_revision.0 + offset),
        3 => CompareTarget::Lease(LeaseId::to_wire(sample.lease).saturating_add(offset)),
        4 => CompareTarget::Undefined(9),
        _ => CompareTarget::Value(sample.value),
    };
    let result = drill.pick(&[Equal, Greater, Less, NotEqual, NotEqual, Undefined(9)]);
    Compare { key, range_end, result, target }
}
