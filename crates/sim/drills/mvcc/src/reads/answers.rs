//! The answers that the model expects, and the memory that they take.

use std::iter::Sum;

use quorate_drill_kit::Drill;
use quorate_mvcc::{Failure, KeyValue, RangeRequest, RequestOp, ResponseOp, Revision, SortTarget};

use crate::harness::{Request, Response, StoreHarness, put_bytes};

pub(super) type Answer = Result<ResponseOp, Failure>;

/// The memory of a key without its name and its value.
pub(super) const KEY_VALUE_BYTES: u64 = size_of::<KeyValue>() as u64;

/// What a cost is at least and at most.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Bounds {
    pub(super) low: u64,
    pub(super) high: u64,
}

impl Bounds {
    pub(super) fn contains(self, cost: u64) -> bool {
        (self.low..=self.high).contains(&cost)
    }

    /// A limit that just suffices, or one that does not.
    pub(super) fn draw_limit(self, drill: &mut Drill) -> u64 {
        let any = drill.within(0..=self.high);
        drill.pick(&[self.low.saturating_sub(1), self.high, any])
    }
}

impl Sum for Bounds {
    fn sum<I: Iterator<Item = Bounds>>(all: I) -> Bounds {
        all.fold(Bounds::default(), |sum, it| Bounds {
            low: sum.low + it.low,
            high: sum.high + it.high,
        })
    }
}

pub(super) fn predict(harness: &StoreHarness, request: &Request) -> Answer {
    match harness.model.predict(request)? {
        Response::Keys(response) => Ok(response),
        other => unreachable!("{other:?} answers no operation on keys"),
    }
}

/// The operations that have run, without the transactions around them, each with its response.
pub(super) fn flatten<'a>(
    request: &'a RequestOp,
    response: &'a ResponseOp,
) -> Vec<(&'a RequestOp, &'a ResponseOp)> {
    let (RequestOp::Txn(txn), ResponseOp::Txn(answered)) = (request, response) else {
        return vec![(request, response)];
    };
    let branch = if answered.succeeded { &txn.success } else { &txn.failure };
    branch.iter().zip(&answered.responses).flat_map(|(one, answer)| flatten(one, answer)).collect()
}

/// The keys in the response to a range, a put or a delete.
pub(super) fn keys_in(response: &ResponseOp) -> &[KeyValue] {
    match response {
        ResponseOp::Range(range) => &range.kvs,
        ResponseOp::Put(put) => put.prev_kv.as_slice(),
        ResponseOp::DeleteRange(delete) => &delete.prev_kvs,
        ResponseOp::Txn(_) => unreachable!("transactions were flattened"),
    }
}

pub(super) fn memory(request: &RequestOp, answer: &Answer) -> Bounds {
    let operations = answer.iter().flat_map(|response| flatten(request, response));
    operations.flat_map(|(one, answer)| keys_in(answer).iter().map(|kv| key_memory(one, kv))).sum()
}

/// A value that was read from the disk keeps its whole record in memory. A store may count
/// as much again for its allocator.
pub(super) fn key_memory(operation: &RequestOp, kv: &KeyValue) -> Bounds {
    let low = KEY_VALUE_BYTES + (kv.key.len() + kv.value.len()) as u64;
    match operation {
        RequestOp::Range(range) if range.keys_only => Bounds { low, high: 2 * low },
        _ => Bounds { low, high: 2 * (KEY_VALUE_BYTES + put_bytes(kv)) },
    }
}

pub(super) fn is_sorted(range: &RangeRequest) -> bool {
    range.sort_target != SortTarget::Key && !range.count_only
}

pub(super) fn is_filtered(range: &RangeRequest) -> bool {
    let modified = range.min_mod_revision.or(range.max_mod_revision);
    modified.or(range.min_create_revision).or(range.max_create_revision).is_some()
}

/// How many keys a read has to find: one beyond the limit shows that there are more.
pub(super) fn needed_keys(range: &RangeRequest) -> u64 {
    if range.limit == 0 { u64::MAX } else { range.limit.saturating_add(1) }
}

/// What a sort has to hold of a key.
pub(super) fn sort_memory(range: &RangeRequest, kv: &KeyValue) -> u64 {
    let value = if range.sort_target == SortTarget::Value { kv.value.len() } else { 0 };
    KEY_VALUE_BYTES + (kv.key.len() + value) as u64
}

/// All keys of a range at its revision, before filters and the limit.
pub(super) fn candidates<'a>(harness: &'a StoreHarness, range: &RangeRequest) -> Vec<&'a KeyValue> {
    let at = range.revision.filter(|at| *at > Revision(0)).unwrap_or(harness.model.state.revision);
    harness.model.keys((&range.key, &range.range_end), at).collect()
}

/// A key of an answer with its value, which the answer may lack.
pub(super) fn with_value<'a>(harness: &'a StoreHarness, kv: &KeyValue) -> &'a KeyValue {
    harness.model.keys((&kv.key, &[]), kv.mod_revision).next().expect("the model has answered it")
}
