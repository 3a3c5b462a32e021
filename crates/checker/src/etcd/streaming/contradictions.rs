//! Finds pairs of answers that contradict each other in any order.
//!
//! If no order explains a window of a history, the order chosen for earlier windows may be at
//! fault. But an acknowledged write determines by itself what its revision did to a key. If another
//! answer shows a different result of that revision, or a version that it had replaced, no order
//! can explain both.

use std::collections::BTreeMap;

use quorate_history::{
    Data, EtcdOp, EtcdResponse, KeyValue, LeaseId, Op, OpResult, OperationId, Put, Range,
    RangeResponse, Txn, TxnResponse, WatchEventKind,
};

use crate::etcd::model::classify_operations::{Writes, writes};
use crate::etcd::model::key_range::in_range;
use crate::etcd::prepare::streaming_watch_tracker::{TrackedWatch, holds};
use crate::etcd::prepare::watch_event_checks::is_filtered;
use crate::etcd::report::findings::{Finding, OpRef, WriteMismatch};
use crate::hash_table::Table;
use crate::window_buffer::{BufferedOp, OpStatus};

/// Limits the scan that proves that a key was not deleted since its last put.
const MAX_REVISIONS_SCANNED: u64 = 10_000;

/// The change of a key by an acknowledged write.
#[derive(Clone, Copy)]
struct Write<'a> {
    revision: u64,
    /// `None` for a delete.
    put: Option<&'a Put>,
    id: OperationId,
    op: &'a EtcdOp,
}

impl<'a> Write<'a> {
    const fn op_ref(&self) -> OpRef<'a> {
        OpRef::new(self.id, self.op, self.revision)
    }
}

/// All acknowledged writes whose answers show every change that they made.
#[derive(Default)]
struct AckedWrites<'a> {
    by_key: BTreeMap<&'a Data, Vec<Write<'a>>>,
    /// The writer of each revision.
    writers: Table<u64, (OperationId, &'a EtcdOp)>,
}

/// All contradictions among the buffered operations, each with the operation whose answer differs
/// from a write.
pub(crate) fn find<'a>(
    buffered: impl Iterator<Item = &'a BufferedOp<'a>> + Clone,
    watches: &'a [TrackedWatch<'a>],
) -> Vec<(OperationId, Finding<'a>)> {
    let answered = buffered.filter_map(|buffered| {
        let (Op::Etcd(op), OpStatus::Answered(answer)) = (&*buffered.op, &buffered.state) else {
            return None;
        };
        let OpResult::Etcd(result) = &**answer else { return None };
        Some((buffered.id, op, result.revision?.0, &result.response))
    });
    let mut acked = AckedWrites::default();
    for (id, op, revision, response) in answered.clone() {
        if writes(op, response) == Writes::Yes {
            acked.add(id, op, revision, response);
        }
    }
    acked.by_key.values_mut().for_each(|writes| writes.sort_by_key(|write| write.revision));
    let mut found = Vec::new();
    for (id, op, revision, response) in answered {
        let mut shown = Vec::new();
        let wrong = match writes(op, response) {
            Writes::No => {
                let answered = OpRef::new(id, op, revision);
                reads(op, response, &mut shown);
                let wrong =
                    shown.iter().flat_map(|(range, kvs)| kvs.iter().map(move |kv| (*range, kv)));
                let mut wrong = wrong.map(|(range, kv)| acked.contradict(answered, range, kv));
                wrong.find_map(|wrong| wrong).or_else(|| {
                    shown.iter().find_map(|(range, kvs)| acked.left_out(answered, range, kvs))
                })
            }
            // A write's `prev_kv` shows the revision before the write.
            Writes::Yes => {
                let mut before = Vec::new();
                replaced(op, response, &mut before);
                let full_range = Range::default();
                let answered = OpRef::new(id, op, revision - 1);
                before.iter().find_map(|kv| acked.contradict(answered, &full_range, kv))
            }
            Writes::Maybe => None,
        };
        found.extend(wrong.map(|finding| (id, finding)));
    }
    for watch in watches.iter().filter(|watch| !watch.is_excused) {
        found.extend(acked.contradict_watch(watch).map(|finding| (watch.id, finding)));
    }
    found
}

impl<'a> AckedWrites<'a> {
    fn add(&mut self, id: OperationId, op: &'a EtcdOp, revision: u64, response: &'a EtcdResponse) {
        let mut wrote = Vec::new();
        if effects(op, response, &mut wrote).is_none()
            || self.writers.insert(revision, (id, op)).is_some()
        {
            return;
        }
        for (key, put) in wrote {
            self.by_key.entry(key).or_default().push(Write { revision, put, id, op });
        }
    }

    /// Compares a key in the answer of a range with the acknowledged writes.
    fn contradict(
        &self,
        answered: OpRef<'a>,
        range: &Range,
        kv: &'a KeyValue,
    ) -> Option<Finding<'a>> {
        let against = |write: &Write<'a>, shown| {
            Some(Finding::AgainstWrite { answered, write: write.op_ref(), shown })
        };
        let modified = kv.modified?.0;
        let writes = self.by_key.get(&kv.key).map_or(&[][..], |writes| writes);
        let before = writes.partition_point(|write| write.revision <= answered.revision);
        match writes[..before].last() {
            Some(last) if last.revision > modified => against(last, WriteMismatch::Older(kv)),
            Some(last) if last.revision == modified => {
                let is_shown = last.put.is_some_and(|put| shows(kv, put, range.keys_only));
                if is_shown { None } else { against(last, WriteMismatch::Different(kv)) }
            }
            _ => {
                let (writer, made) = self.writers.get(&modified)?;
                let made = Write { revision: modified, put: None, id: *writer, op: made };
                against(&made, WriteMismatch::Different(kv))
            }
        }
    }

    /// Finds a key that a range omits although it was put, and all later writes are known to be of
    /// other keys.
    fn left_out(
        &self,
        answered: OpRef<'a>,
        range: &'a Range,
        shown: &[KeyValue],
    ) -> Option<Finding<'a>> {
        let revision = answered.revision;
        let request = Range {
            key: range.key.clone(),
            range_end: range.range_end.clone(),
            keys_only: range.keys_only,
            serializable: range.serializable,
            at: range.at,
            sort: range.sort,
            ..Range::default()
        };
        if *range != request {
            // A limit or a filter may have excluded the key.
            return None;
        }
        let is_shown = |key: &Data| shown.iter().any(|kv| kv.key == *key);
        let there = self.by_key.range::<&Data, _>(&range.key..);
        let mut there =
            there.take_while(|(key, _)| in_range(&range.key, range.range_end.as_ref(), key));
        there.find_map(|(key, writes)| {
            let last =
                writes[..writes.partition_point(|write| write.revision <= revision)].last()?;
            let is_known = |revision| self.writers.contains_key(&revision);
            let is_there = last.put.is_some()
                && revision - last.revision <= MAX_REVISIONS_SCANNED
                && !is_shown(key)
                && (last.revision + 1..=revision).all(is_known);
            let (write, shown) = (last.op_ref(), WriteMismatch::LeftOut(key));
            is_there.then_some(Finding::AgainstWrite { answered, write, shown })
        })
    }

    fn contradict_watch(&self, watch: &'a TrackedWatch<'a>) -> Option<Finding<'a>> {
        let (op, request) = watch.watch_request();
        let against = |revision: u64, write, shown| {
            let answered = OpRef::new(watch.id, op, revision);
            Some(Finding::AgainstWrite { answered, write, shown })
        };
        let (first, last) = watch.progress.covers();
        let events = &watch.progress.events;
        let events = &events[..events.partition_point(|(revision, _)| *revision <= last)];
        for (revision, event) in events {
            let Some(&(id, made)) = self.writers.get(revision) else { continue };
            let kv = &event.kv;
            let write = self.by_key.get(&kv.key).and_then(|writes| {
                let at = writes.binary_search_by_key(revision, |write| write.revision);
                at.ok().map(|at| writes[at])
            });
            let is_right = write.is_some_and(|write| match (write.put, event.kind) {
                (Some(put), WatchEventKind::Put) => shows(kv, put, false),
                (None, WatchEventKind::Delete) => true,
                _ => false,
            });
            if !is_right {
                let write = OpRef::new(id, made, *revision);
                return against(*revision, write, WriteMismatch::Different(kv));
            }
        }
        for (key, writes) in self.by_key.iter().filter(|(key, _)| holds(request, key)) {
            for write in writes.iter().filter(|write| (first..=last).contains(&write.revision)) {
                let from = events.partition_point(|(revision, _)| *revision < write.revision);
                let mut received =
                    events[from..].iter().take_while(|received| received.0 == write.revision);
                if !received.any(|(_, event)| event.kv.key == **key)
                    && !is_filtered(request, write.put.is_some())
                {
                    return against(
                        write.revision,
                        write.op_ref(),
                        WriteMismatch::MissingEvent(key),
                    );
                }
            }
        }
        None
    }
}

/// Collects the operation's ranges at the current revision, each with the keys that it returned.
fn reads<'a>(
    op: &'a EtcdOp,
    response: &'a EtcdResponse,
    shown: &mut Vec<(&'a Range, &'a [KeyValue])>,
) {
    match (op, response) {
        (EtcdOp::Range(range), EtcdResponse::Range(answer))
            if range.at.is_none_or(|at| at.0 == 0) && !range.count_only =>
        {
            shown.extend(answer.kvs.as_ref().map(|kvs| (range, &kvs[..])));
        }
        (EtcdOp::Txn(txn), EtcdResponse::Txn(answer)) => {
            let Some(branch) = branch_of(txn, answer) else { return };
            for (op, response) in branch.iter().zip(answer.responses.iter().flatten()) {
                reads(op, response, shown);
            }
        }
        _ => {}
    }
}

/// Collects the `prev_kv`s in the answer of a write.
fn replaced<'a>(op: &'a EtcdOp, response: &'a EtcdResponse, before: &mut Vec<&'a KeyValue>) {
    match (op, response) {
        (EtcdOp::Put(_), EtcdResponse::Put(answer)) => {
            before.extend(answer.prev_kv.iter().flatten())
        }
        (EtcdOp::DeleteRange(_), EtcdResponse::DeleteRange(answer)) => {
            before.extend(answer.prev_kvs.iter().flatten());
        }
        (EtcdOp::Txn(txn), EtcdResponse::Txn(answer)) => {
            let Some(branch) = branch_of(txn, answer) else { return };
            for (op, response) in branch.iter().zip(answer.responses.iter().flatten()) {
                replaced(op, response, before);
            }
        }
        _ => {}
    }
}

/// The answer without its `prev_kv`s and range results.
pub(crate) fn without_reads(answer: &OpResult) -> OpResult {
    fn forget(response: &mut EtcdResponse) {
        match response {
            EtcdResponse::Put(answer) => answer.prev_kv = None,
            EtcdResponse::DeleteRange(answer) => answer.prev_kvs = None,
            EtcdResponse::Range(answer) => *answer = RangeResponse::default(),
            EtcdResponse::Txn(answer) => answer.responses.iter_mut().flatten().for_each(forget),
            _ => {}
        }
    }
    let mut answer = answer.clone();
    if let OpResult::Etcd(result) = &mut answer {
        forget(&mut result.response);
    }
    answer
}

/// The branch that a transaction carried out, if its answer says so.
fn branch_of<'a>(txn: &'a Txn, answer: &TxnResponse) -> Option<&'a [EtcdOp]> {
    answer.succeeded.map(|succeeded| if succeeded { &txn.then[..] } else { &txn.or_else[..] })
}

/// Whether the recorded fields of `kv` match what `put` wrote.
fn shows(kv: &KeyValue, put: &Put, keys_only: bool) -> bool {
    let has_value = |value: &Data| keys_only || put.ignore_value || *value == put.value;
    let has_lease = |lease| put.ignore_lease || lease == put.lease.unwrap_or(LeaseId(0));
    kv.value.as_ref().is_none_or(has_value) && kv.lease.is_none_or(has_lease)
}

/// All keys that an answered operation wrote; `None` if its answer does not say.
fn effects<'a>(
    op: &'a EtcdOp,
    response: &'a EtcdResponse,
    wrote: &mut Vec<(&'a Data, Option<&'a Put>)>,
) -> Option<()> {
    match (op, response) {
        (EtcdOp::Put(put), _) => wrote.push((&put.key, Some(put))),
        (EtcdOp::Range(_), _) => {}
        (EtcdOp::DeleteRange(delete), EtcdResponse::DeleteRange(answer)) => {
            match (answer.deleted?, &answer.prev_kvs) {
                (0, _) => {}
                (1, _) if delete.range_end.is_none() => wrote.push((&delete.key, None)),
                (deleted, Some(kvs)) if kvs.len() as u64 == deleted => {
                    wrote.extend(kvs.iter().map(|kv| (&kv.key, None)));
                }
                _ => return None,
            }
        }
        (EtcdOp::Txn(txn), EtcdResponse::Txn(answer)) => {
            let branch = branch_of(txn, answer)?;
            let responses = answer.responses.as_ref().filter(|all| all.len() == branch.len())?;
            for (op, response) in branch.iter().zip(responses) {
                effects(op, response, wrote)?;
            }
        }
        _ => return None,
    }
    Some(())
}
