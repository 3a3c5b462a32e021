//! The work of reads: the meter against the model's keys, and estimates against the meter.

use quorate_drill_kit::verdict::{at_most, require};
use quorate_drill_kit::{Checked, Drill};
use quorate_mvcc::{KEY_WORK, KeyValue, RECORD_WORK, RangeRequest, RangeResponse, Store};
use quorate_mvcc_reference::Part;

use super::answers::{self, is_filtered, is_sorted, needed_keys};
use super::requests;
use crate::harness::{Request, SLACK, StoreHarness, put_bytes};

/// Judges the work that a range has taken, and the estimate of it.
pub(super) fn check_range(
    harness: &StoreHarness,
    range: &RangeRequest,
    response: &RangeResponse,
    work: u64,
) -> Checked {
    let answered = response.kvs.iter().map(|kv| (kv.key.len() + kv.value.len()) as u64).sum();
    at_most("read-is-metered", answered, work)?;
    check_estimate(harness, work, max_work(harness, range), &|it, work| it.range_fits(range, work))
}

/// A transaction may cost as much as all its conditions and the ranges of all its branches.
pub(super) fn check_txn(drill: &mut Drill, harness: &mut StoreHarness) -> Checked {
    let txn = requests::txn(drill, harness, false);
    let request = Request::Txn(txn.clone());
    let before = harness.store.work_done();
    harness.apply(drill, &request)?;
    let work = harness.store.work_done() - before;
    let ample: u64 = ranges_of(&request).iter().map(|range| max_work(harness, range)).sum();
    check_estimate(harness, work, ample + RECORD_WORK, &|store, work| store.txn_fits(&txn, work))
}

/// All ranges that a request may read, those of its conditions too.
pub(super) fn ranges_of(request: &Request) -> Vec<RangeRequest> {
    let ranges = request.parts().into_iter().map(|part| match (part, part.keys()) {
        (Part::Range(range), _) => range.clone(),
        (_, (key, end)) => RangeRequest {
            key: key.to_vec().into(),
            range_end: end.to_vec().into(),
            ..RangeRequest::default()
        },
    });
    ranges.collect()
}

/// A read may fetch a record to filter it, to rank it and to answer with it.
pub(super) fn max_key_work(kv: &KeyValue) -> u64 {
    SLACK * (KEY_WORK + RECORD_WORK + put_bytes(kv))
}

/// A read may walk its whole range. Only a sort or a filter needs more records than it returns.
fn max_work(harness: &StoreHarness, range: &RangeRequest) -> u64 {
    let indexed = harness.model.history.ever_written((&range.key, &range.range_end));
    let mut works =
        Vec::from_iter(answers::candidates(harness, range).into_iter().map(max_key_work));
    works.sort_unstable();
    let fetched =
        if is_sorted(range) || is_filtered(range) { u64::MAX } else { needed_keys(range) };
    let fetched = if range.count_only { 0 } else { fetched as usize };
    SLACK * (indexed + 1) * KEY_WORK + works.iter().rev().take(fetched).sum::<u64>()
}

/// An estimate that is too low makes a step long. One that is too high makes a short read wait.
fn check_estimate(
    harness: &StoreHarness,
    work: u64,
    ample: u64,
    fits: &dyn Fn(&Store, u64) -> bool,
) -> Checked {
    at_most("work-of-read", work, ample)?;
    let store = &harness.store;
    require(work < SLACK * RECORD_WORK || !fits(store, work / SLACK), "low-estimate", || {
        format!("a read takes {work} units of work, and is said to fit into {}", work / SLACK)
    })?;
    require(fits(store, SLACK * ample), "high-estimate", || {
        format!("a read takes {work} units of work, and is said to exceed {}", SLACK * ample)
    })?;
    check_budget(store, ample)?;
    let before = store.work_done();
    fits(store, KEY_WORK);
    at_most("work-of-estimate", store.work_done() - before, 2 * SLACK * KEY_WORK)
}

/// The work that a member counts ends its step, neither far too early nor far too late.
fn check_budget(store: &Store, work: u64) -> Checked {
    let budget = store.budget(work);
    store.count_work(work / SLACK);
    let ends_early = budget.is_spent(store);
    store.count_work(2 * work + RECORD_WORK);
    require(!ends_early && budget.is_spent(store), "budget-left", || {
        format!(
            "a budget of {work} units ends far too {}",
            if ends_early { "early" } else { "late" }
        )
    })
}
