//! Requests that take one step: under limits on their answers, and while no value can be read.

use quorate_drill_kit::verdict::{at_most, require, same};
use quorate_drill_kit::{Breach, Checked, Drill};
use quorate_mvcc::{
    CompareTarget, Failure, PrevKvSizing, RangeRequest, RangeResponse, RequestOp, ResponseOp,
};
use quorate_mvcc_reference::Part;

use super::answers::{self, Answer, Bounds, is_filtered, is_sorted, sort_memory};
use super::{DATA_FILES, disk_reads, requests, work};
use crate::harness::{Request, SLACK, StoreHarness};

pub(super) fn range(drill: &mut Drill, harness: &StoreHarness) -> Checked {
    let StoreHarness { store, disk, .. } = harness;
    let range = requests::range(drill, harness);
    drill.note(|| Request::Range(range.clone()).to_string());
    let expected = answers::predict(harness, &Request::Range(range.clone()));
    let before = store.work_done();
    let (answer, reads) = disk.log_reads(|| store.reader(disk).range(&range));
    let answer = answer.map(ResponseOp::Range);
    same("range", &answer, &expected)?;
    let Ok(ResponseOp::Range(response)) = &answer else { return Ok(()) };
    work::check_range(harness, &range, response, store.work_done() - before)?;
    let reads_only_answers = !is_sorted(&range) && !is_filtered(&range);
    if range.count_only || (range.keys_only && range.revision.is_none() && reads_only_answers) {
        at_most("disk-reads-without-values", reads.len(), 0)?;
    } else if reads_only_answers && !range.keys_only {
        disk_reads::check(drill, &response.kvs, &reads)?;
    }

    let answered = answers::memory(&RequestOp::Range(range.clone()), &expected);
    let sorted = memory_of_sort(harness, &range, response);
    let memory = Bounds { low: answered.low.max(sorted.low), high: answered.high.max(sorted.high) };
    let limit = memory.draw_limit(drill);
    drill.note(|| format!("the same within {limit} bytes"));
    disk.take_counts();
    let limited = store.reader(disk).answering_within(limit).range(&range).map(ResponseOp::Range);
    check_limited(&limited, &expected, limit, memory)?;
    if reads_only_answers && limited.is_err() { require_no_reads(harness) } else { Ok(()) }
}

/// A sort holds the keys of its answer and the next one. Larger ones may have come before them.
fn memory_of_sort(harness: &StoreHarness, range: &RangeRequest, answer: &RangeResponse) -> Bounds {
    if !is_sorted(range) || answer.kvs.len() + usize::from(answer.more) <= 1 {
        return Bounds::default();
    }
    let candidates = answers::candidates(harness, range);
    let mut sizes = Vec::from_iter(candidates.iter().map(|kv| sort_memory(range, kv)));
    sizes.sort_unstable();
    let answered = answer.kvs.iter().map(|kv| sort_memory(range, answers::with_value(harness, kv)));
    Bounds {
        low: answered.sum::<u64>() / 2,
        high: SLACK * sizes.iter().rev().take(answer.kvs.len() + 1).sum::<u64>(),
    }
}

pub(super) fn check_limited(
    answer: &Answer,
    expected: &Answer,
    limit: u64,
    memory: Bounds,
) -> Checked {
    if *answer == Err(Failure::TooLarge) {
        return require(limit < memory.high, "refused-within-limit", || {
            format!("an answer of at most {} bytes is too large for {limit}", memory.high)
        });
    }
    same("limited-answer", answer, expected)?;
    require(limit >= memory.low, "answered-beyond-limit", || {
        format!("an answer of at least {} bytes passes a limit of {limit}", memory.low)
    })
}

/// A write has the same effect under any limit, which the digest shows afterwards.
pub(super) fn write(drill: &mut Drill, harness: &mut StoreHarness) -> Checked {
    let operation = requests::write(drill, harness);
    let request = Request::of(&operation);
    let mut expected = answers::predict(harness, &request);
    let mut memory = answers::memory(&operation, &expected);
    let tight = memory.draw_limit(drill);
    let limit = drill.pick(&[None, Some(u64::MAX), Some(tight), Some(tight)]);
    drill.note(|| format!("{request}, with a limit of {limit:?} bytes"));
    if request
        .parts()
        .into_iter()
        .any(|part| matches!(part, Part::Range(range) if is_sorted(range)))
    {
        // The keys that such a sort holds may be the transaction's own.
        memory.high = u64::MAX;
    }
    let foreseen = match (&operation, limit) {
        (RequestOp::DeleteRange(it), Some(limit)) => {
            let mut sizing = PrevKvSizing::new(it, limit);
            std::iter::repeat_with(|| sizing.exceeds(&harness.store, 1)).flatten().next()
        }
        _ => None,
    };
    let answer = apply_despite_damage(drill, harness, &operation, limit)?;
    if let Some(foreseen) = foreseen {
        same("foresees-large-delete", foreseen, answer == Err(Failure::TooLarge))?;
    }
    if foreseen == Some(true)
        || (limit.is_none() && !request.parts().into_iter().any(depends_on_record))
    {
        require_no_reads(harness)?;
    }
    if let Ok(response) = &mut expected {
        harness.model.apply(&request).expect("the model has just accepted it");
        if limit.is_none() {
            remove_keys(response);
        }
    }
    check_limited(&answer, &expected, limit.unwrap_or(u64::MAX), memory)
}

fn apply_despite_damage(
    drill: &mut Drill,
    harness: &mut StoreHarness,
    operation: &RequestOp,
    limit: Option<u64>,
) -> Result<Answer, Breach> {
    if drill.one_in(3) {
        drill.note(|| "the first attempt can read no data file".to_owned());
        harness.flush();
        harness.disk.unreadable = Some(DATA_FILES);
        let answer = apply(harness, operation, limit);
        harness.disk.unreadable = None;
        let Err(Failure::Damaged(damage)) = &answer else { return Ok(answer) };
        let request = Request::of(operation);
        let is_needed =
            request.parts().into_iter().any(|part| may_need_value(part, limit.is_some()));
        require(is_needed, "needless-value", || {
            format!("a write fails for a value that it does not need\n{damage}")
        })?;
        drill.mark("reads-drill:write-repeated");
    }
    Ok(apply(harness, operation, limit))
}

/// Without a limit, nobody waits for the answer.
fn apply(harness: &mut StoreHarness, operation: &RequestOp, limit: Option<u64>) -> Answer {
    harness.disk.take_counts();
    let applier = harness.store.applier(&harness.disk);
    let mut applier = match limit {
        Some(bytes) => applier.answering_within(bytes),
        None => applier.without_answers(),
    };
    match operation {
        RequestOp::Put(put) => applier.put(put).map(ResponseOp::Put),
        RequestOp::DeleteRange(delete) => applier.delete_range(delete).map(ResponseOp::DeleteRange),
        RequestOp::Txn(txn) => applier.txn(txn).map(ResponseOp::Txn),
        RequestOp::Range(_) => unreachable!("a range is no write"),
    }
}

fn may_need_value(part: Part<'_>, is_answered: bool) -> bool {
    match part {
        Part::Compare(compare) => matches!(compare.target, CompareTarget::Value(_)),
        Part::Range(range) => is_answered && !range.count_only,
        Part::Put(put) => put.ignore_value || (is_answered && put.prev_kv),
        Part::Delete(delete) => is_answered && delete.prev_kv,
    }
}

fn depends_on_record(part: Part<'_>) -> bool {
    match part {
        Part::Compare(_) => true,
        Part::Put(put) => put.ignore_value || put.ignore_lease,
        Part::Range(_) | Part::Delete(_) => false,
    }
}

fn remove_keys(response: &mut ResponseOp) {
    match response {
        ResponseOp::Range(range) => *range = RangeResponse::default(),
        ResponseOp::Put(put) => put.prev_kv = None,
        ResponseOp::DeleteRange(delete) => delete.prev_kvs.clear(),
        ResponseOp::Txn(txn) => txn.responses.iter_mut().for_each(remove_keys),
    }
}

fn require_no_reads(harness: &StoreHarness) -> Checked {
    let reads = harness.disk.take_counts().reads;
    require(reads == 0, "reads-for-nobody", || {
        format!("the store reads its disk {reads} times for an answer that it does not give")
    })
}
