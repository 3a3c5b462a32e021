//! The work of reads: the meter against the model's keys, and estimates against the meter.

use quorate_drill::Checked;
use quorate_member::Request;
use quorate_mvcc::{
    KEY_WORK, KeyValue, RECORD_WORK, RangeRequest, RangeResponse, SortTarget, Store,
};
use quorate_oracle::etcd_model::validation::validate;
use quorate_oracle::etcd_model::{Part, any_part};

use super::answers::{self, Bounds, is_filtered, is_sorted, needed_keys};
use super::requests;
use crate::store_harness::StoreHarness;
use quorate_drill::Drill;
use quorate_drill::verdict::require;

/// A read fetches a key's record at most to filter it, to rank it and to answer with it.
pub(super) const MAX_FETCHES: u64 = 3;

/// Judges the work that a range has taken, and the estimate of it.
pub(super) fn check_range(
    harness: &StoreHarness,
    range: &RangeRequest,
    response: &RangeResponse,
    work: u64,
) -> Checked {
    let needed = needed_work(harness, range, response);
    require(needed.contains(work), "work-of-range", || {
        format!("the read takes {work} units of work, and its keys need {needed:?}")
    })?;
    let allowed = allowed_estimate(harness, range, response, work);
    check_estimate(harness, allowed, &|store, work| store.range_fits(range, work))
}

/// A transaction may cost as much as all its conditions and the ranges of all its branches.
pub(super) fn check_txn_estimate(drill: &mut Drill, harness: &StoreHarness) -> Checked {
    let writes = drill.one_in(2);
    let txn = requests::txn(drill, harness, writes);
    let request = Request::Txn(txn.clone());
    if validate(&request).is_err() {
        return Ok(());
    }
    drill.note(|| format!("an estimate of {txn:?}"));
    let mut parts = Vec::new();
    for (range, is_condition) in ranges_of(&request) {
        let before = harness.store.work_done();
        let Ok(response) = harness.store.reader(&harness.disk).range(&range) else { continue };
        let work = harness.store.work_done() - before;
        let mut allowed = allowed_estimate(harness, &range, &response, work);
        if is_condition {
            // A condition does not count its keys.
            allowed.low = needed_work(harness, &range, &response).low;
        }
        parts.push(allowed);
    }
    check_estimate(harness, parts.into_iter().sum(), &|store, work| store.txn_fits(&txn, work))
}

/// All ranges that a request may read, and whether each is that of a condition.
pub(super) fn ranges_of(request: &Request) -> Vec<(RangeRequest, bool)> {
    let mut ranges = Vec::new();
    any_part(request, |part| {
        match part {
            Part::Range(range) => ranges.push((range.clone(), false)),
            Part::Compare(compare) => {
                let key = compare.key.clone();
                let range_end = compare.range_end.clone();
                ranges.push((RangeRequest { key, range_end, ..RangeRequest::default() }, true));
            }
            Part::Put(_) | Part::Delete(_) => {}
        }
        false
    });
    ranges
}

pub(super) fn fetch_work(kv: &KeyValue) -> Bounds {
    let Bounds { low, high } = answers::record_bytes(kv);
    Bounds { low: RECORD_WORK + low, high: RECORD_WORK + high }
}

/// The index has all fields of a key's newest change but the value.
fn is_newest(harness: &StoreHarness, kv: &KeyValue) -> bool {
    let newest = harness.model.keys((&kv.key, &[]), harness.state().revision).next();
    newest.is_some_and(|newest| newest.mod_revision == kv.mod_revision)
}

fn answer_work(harness: &StoreHarness, range: &RangeRequest, kv: &KeyValue) -> Bounds {
    match range.keys_only {
        true if is_newest(harness, kv) => Bounds::exactly(RECORD_WORK + kv.key.len() as u64),
        true => fetch_work(answers::with_value(harness, kv)),
        false => fetch_work(kv),
    }
}

fn needed_work(harness: &StoreHarness, range: &RangeRequest, response: &RangeResponse) -> Bounds {
    let indexed = harness.model.ever_written((&range.key, &range.range_end));
    let counting = indexed * KEY_WORK;
    if range.count_only || response.count == 0 {
        return Bounds { low: 0, high: counting };
    }
    let sorts = u64::from(is_sorted(range));
    let mut work: Bounds = response.kvs.iter().map(|kv| answer_work(harness, range, kv)).sum();
    work.low += response.kvs.len() as u64 * (KEY_WORK + sorts * RECORD_WORK);
    let deleted = indexed - response.count;
    work.high += counting + (deleted + response.count.min(needed_keys(range))) * KEY_WORK;
    if is_sorted(range) || is_filtered(range) {
        for kv in answers::candidates(harness, range) {
            let fetches = match is_newest(harness, kv) {
                true => u64::from(range.sort_target == SortTarget::Value),
                false => sorts + u64::from(is_filtered(range)),
            };
            work.high += KEY_WORK + sorts * RECORD_WORK + fetches * fetch_work(kv).high;
        }
    }
    work
}

/// An estimate that is too low makes a step long. One that is too high makes a short read wait.
fn allowed_estimate(
    harness: &StoreHarness,
    range: &RangeRequest,
    response: &RangeResponse,
    work: u64,
) -> Bounds {
    if range.count_only {
        return Bounds { low: work, high: work + KEY_WORK };
    }
    let walk = harness.model.ever_written((&range.key, &range.range_end)) * KEY_WORK;
    let candidates = answers::candidates(harness, range).into_iter();
    if is_sorted(range) || is_filtered(range) {
        // Without the records, nobody knows which keys pass.
        let records: u64 = candidates.map(|kv| fetch_work(kv).high).sum();
        return Bounds { low: work * 2 / 3, high: KEY_WORK + 2 * walk + MAX_FETCHES * records };
    }
    // The read has skipped an empty range, and has not fetched the key beyond its limit.
    let skipped = if response.count == 0 { walk } else { 0 };
    let beyond =
        candidates.filter(|_| response.more).map(|kv| answer_work(harness, range, kv).high);
    Bounds { low: work, high: work + KEY_WORK + skipped + beyond.max().unwrap_or(0) }
}

fn check_estimate(
    harness: &StoreHarness,
    allowed: Bounds,
    fits: &dyn Fn(&Store, u64) -> bool,
) -> Checked {
    let too_little = [allowed.low / 32, allowed.low.saturating_sub(1)];
    for work in too_little.into_iter().filter(|work| *work < allowed.low).chain([allowed.high]) {
        let before = harness.store.work_done();
        let verdict = fits(&harness.store, work);
        let own = harness.store.work_done() - before;
        require(verdict == (work == allowed.high), "estimate", || {
            format!("the read needs {allowed:?}; the estimate whether {work} suffice is {verdict}")
        })?;
        require(own <= work + KEY_WORK, "work-of-estimate", || {
            format!("it takes {own} units of work to estimate whether {work} suffice")
        })?;
    }
    Ok(())
}
