//! Answers that contradict each other, whatever else happened.
//!
//! If no order explains a window of a history, the explanation of the windows before may be at fault. But
//! an acknowledged write says by itself what its revision did to a key. If another answer shows that
//! revision otherwise, or an older one when there was this one, no order can explain both.

use std::collections::BTreeMap;

use quorate_history::{
    Data, EtcdOp, EtcdResponse, KeyValue, LeaseId, Op, OpResult, OperationId, Put, Range,
    RangeResponse, Txn, TxnResponse, WatchEventKind,
};

use crate::etcd::model::key_range::in_range;
use crate::etcd::model::writes::{Writes, writes};
use crate::etcd::prepare::watch_events::is_filtered;
use crate::etcd::prepare::watch_tracker::{Following, holds};
use crate::etcd::report::findings::{Finding, Named, Shown};
use crate::hash_table::Table;
use crate::window_buffer::{Held, State};

/// So many revisions are looked at to find out whether a key was deleted since it was put.
const FOLLOWED: u64 = 10_000;

/// The change of a key by an acknowledged write.
#[derive(Clone, Copy)]
struct Write<'a> {
    revision: u64,
    /// `None` if it deleted it.
    put: Option<&'a Put>,
    id: OperationId,
    op: &'a EtcdOp,
}

impl<'a> Write<'a> {
    const fn named(&self) -> Named<'a> {
        Named::new(self.id, self.op, self.revision)
    }
}

/// All acknowledged writes whose answers show every change that they made.
#[derive(Default)]
struct Known<'a> {
    by_key: BTreeMap<&'a Data, Vec<Write<'a>>>,
    /// The maker of each revision.
    makers: Table<u64, (OperationId, &'a EtcdOp)>,
}

/// Everything that is contradicted among operations that are held, each time with the operation that shows
/// something else than was written.
pub(crate) fn find<'a>(
    held: impl Iterator<Item = &'a Held<'a>> + Clone,
    watches: &'a [Following<'a>],
) -> Vec<(OperationId, Finding<'a>)> {
    let answered = held.filter_map(|held| {
        let (Op::Etcd(op), State::Answered(answer)) = (&*held.op, &held.state) else { return None };
        let OpResult::Etcd(result) = &**answer else { return None };
        Some((held.id, op, result.revision?.0, &result.response))
    });
    let mut known = Known::default();
    for (id, op, revision, response) in answered.clone() {
        if writes(op, response) == Writes::Yes {
            known.add(id, op, revision, response);
        }
    }
    known.by_key.values_mut().for_each(|writes| writes.sort_by_key(|write| write.revision));
    let mut found = Vec::new();
    for (id, op, revision, response) in answered {
        let mut shown = Vec::new();
        let wrong = match writes(op, response) {
            Writes::No => {
                let answered = Named::new(id, op, revision);
                reads(op, response, &mut shown);
                let wrong =
                    shown.iter().flat_map(|(range, kvs)| kvs.iter().map(move |kv| (*range, kv)));
                let mut wrong = wrong.map(|(range, kv)| known.contradict(answered, range, kv));
                wrong.find_map(|wrong| wrong).or_else(|| {
                    shown.iter().find_map(|(range, kvs)| known.left_out(answered, range, kvs))
                })
            }
            // The previous state of a key that a write answers is that of the revision before.
            Writes::Yes => {
                let mut before = Vec::new();
                replaced(op, response, &mut before);
                let whole = Range::default();
                let answered = Named::new(id, op, revision - 1);
                before.iter().find_map(|kv| known.contradict(answered, &whole, kv))
            }
            Writes::Maybe => None,
        };
        found.extend(wrong.map(|finding| (id, finding)));
    }
    for watch in watches.iter().filter(|watch| !watch.is_excused) {
        found.extend(known.contradict_watch(watch).map(|finding| (watch.id, finding)));
    }
    found
}

impl<'a> Known<'a> {
    fn add(&mut self, id: OperationId, op: &'a EtcdOp, revision: u64, response: &'a EtcdResponse) {
        let mut wrote = Vec::new();
        if effects(op, response, &mut wrote).is_none()
            || self.makers.insert(revision, (id, op)).is_some()
        {
            return;
        }
        for (key, put) in wrote {
            self.by_key.entry(key).or_default().push(Write { revision, put, id, op });
        }
    }

    /// The contradiction of a key that a range answered, if there is one.
    fn contradict(
        &self,
        answered: Named<'a>,
        range: &Range,
        kv: &'a KeyValue,
    ) -> Option<Finding<'a>> {
        let against = |write: &Write<'a>, shown| {
            Some(Finding::AgainstWrite { answered, write: write.named(), shown })
        };
        let modified = kv.modified?.0;
        let writes = self.by_key.get(&kv.key).map_or(&[][..], |writes| writes);
        let before = writes.partition_point(|write| write.revision <= answered.revision);
        match writes[..before].last() {
            Some(last) if last.revision > modified => against(last, Shown::Older(kv)),
            Some(last) if last.revision == modified => {
                let is_shown = last.put.is_some_and(|put| shows(kv, put, range.keys_only));
                if is_shown { None } else { against(last, Shown::Otherwise(kv)) }
            }
            _ => {
                let (maker, made) = self.makers.get(&modified)?;
                let made = Write { revision: modified, put: None, id: *maker, op: made };
                against(&made, Shown::Otherwise(kv))
            }
        }
    }

    /// The contradiction of a range that leaves out a key which was put, if all writes since then are known
    /// and were of other keys.
    fn left_out(
        &self,
        answered: Named<'a>,
        range: &'a Range,
        shown: &[KeyValue],
    ) -> Option<Finding<'a>> {
        let revision = answered.revision;
        let asked = Range {
            key: range.key.clone(),
            range_end: range.range_end.clone(),
            keys_only: range.keys_only,
            serializable: range.serializable,
            at: range.at,
            sort: range.sort,
            ..Range::default()
        };
        if *range != asked {
            // A limit or a filter may have left it out.
            return None;
        }
        let is_shown = |key: &Data| shown.iter().any(|kv| kv.key == *key);
        let there = self.by_key.range::<&Data, _>(&range.key..);
        let mut there =
            there.take_while(|(key, _)| in_range(&range.key, range.range_end.as_ref(), key));
        there.find_map(|(key, writes)| {
            let last =
                writes[..writes.partition_point(|write| write.revision <= revision)].last()?;
            let is_known = |revision| self.makers.contains_key(&revision);
            let is_there = last.put.is_some()
                && revision - last.revision <= FOLLOWED
                && !is_shown(key)
                && (last.revision + 1..=revision).all(is_known);
            let (write, shown) = (last.named(), Shown::LeftOut(key));
            is_there.then_some(Finding::AgainstWrite { answered, write, shown })
        })
    }

    fn contradict_watch(&self, watch: &'a Following<'a>) -> Option<Finding<'a>> {
        let (op, asked) = watch.asked();
        let against = |revision: u64, write, shown| {
            let answered = Named::new(watch.id, op, revision);
            Some(Finding::AgainstWrite { answered, write, shown })
        };
        let (first, last) = watch.reading.covers();
        let events = &watch.reading.events;
        let events = &events[..events.partition_point(|(revision, _)| *revision <= last)];
        for (revision, event) in events {
            let Some(&(id, made)) = self.makers.get(revision) else { continue };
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
                let write = Named::new(id, made, *revision);
                return against(*revision, write, Shown::Otherwise(kv));
            }
        }
        for (key, writes) in self.by_key.iter().filter(|(key, _)| holds(asked, key)) {
            for write in writes.iter().filter(|write| (first..=last).contains(&write.revision)) {
                let from = events.partition_point(|(revision, _)| *revision < write.revision);
                let mut told = events[from..].iter().take_while(|told| told.0 == write.revision);
                if !told.any(|(_, event)| event.kv.key == **key)
                    && !is_filtered(asked, write.put.is_some())
                {
                    return against(write.revision, write.named(), Shown::NotTold(key));
                }
            }
        }
        None
    }
}

/// All ranges that an operation answers as they are, with what they asked for.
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

/// The keys that a write says it has replaced or deleted, as they were.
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

/// The answer without the previous state of keys.
pub(crate) fn of_write_alone(answer: &OpResult) -> OpResult {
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

/// Whether an answer shows a key as a put wrote it, as far as it shows anything.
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
