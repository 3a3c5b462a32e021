//! Judges deletions in parts: which requests need parts, how large each is, and what readers see.

use quorate_drill::{Breach, Checked};
use quorate_member::{LeaseRequest, LeaseResponse, Request, ResponseBody};
use quorate_mvcc::{
    CHANGE_WORK, DeleteRangeRequest, Deleted, Deletion, Error, Event, EventKind, Failure, KEY_WORK,
    KeyValue, LeaseRevokeRequest, PutRequest, RequestOp, TxnRequest,
};
use quorate_vfs::MemDisk;

use super::StoreDrill;
use crate::store_harness::{describe, execute, frame_bytes, put_bytes, rounding};
use quorate_drill::Drill;
use quorate_drill::verdict::require;

/// A long write that has begun.
struct Parts {
    /// The work that each part may take.
    work: u64,
    is_answered: bool,
    /// A transaction's parts also end with each operation.
    is_txn: bool,
    /// The most work that a part can spend on keys that are deleted already.
    skipped_work: u64,
    /// The work of finding a key to delete. A lease has a list of its keys.
    search_work: u64,
}

impl StoreDrill {
    pub(super) fn long_write(&mut self, drill: &mut Drill) -> Checked {
        // The end of a long write may resume a blocked merge, which the drill could not tell.
        self.recheck_damage(drill)?;
        self.check_refusals()?;
        let request = self.draw_deletion(drill);
        let expected = self.harness.model.apply(None, &request).ok();
        let mut parts = self.draw_parts(drill, &request);
        drill.note(|| format!("in parts of {} units: {}", parts.work, describe(&request)));
        let is_long = self.check_estimates(&request, &parts)?;
        let harness = &mut self.harness;
        let begun = harness.store.applier(&harness.disk).begin_long_write(deletion(&request));
        require(begun.is_ok(), "long-write", || format!("it does not begin: {begun:?}"))?;
        let mut answer = self.write_part(drill, &parts)?;
        require(parts.is_txn || is_long == answer.is_none(), "is-long", || {
            format!("is_long is {is_long}, and the first part returns {answer:?}")
        })?;
        while answer.is_none() {
            self.check_like_twin()?;
            self.check_unwritten()?;
            match drill.below(6) {
                0 => parts.is_answered = false,
                1 => self.advance_disk(drill)?,
                2 => self.work_a_while(drill)?,
                3 if drill.one_in(3) => self.work_until_idle(drill)?,
                _ => {}
            }
            answer = self.write_part(drill, &parts)?;
        }
        let in_one_step = self.apply_to_twin(&request).ok();
        let agree = in_one_step == expected && (!parts.is_answered || answer == expected);
        require(agree, "answer-in-parts", || {
            format!("{answer:?} in parts, {in_one_step:?} at once, {expected:?} in the model")
        })?;
        self.check_like_twin()
    }

    /// A store does not rely on its member to validate requests.
    fn check_refusals(&mut self) -> Checked {
        let store = &mut self.harness.store;
        let disk = &self.harness.disk;
        let delete = Request::DeleteRange(DeleteRangeRequest::default());
        let refusals = [
            execute(store, disk, &Request::Put(PutRequest::default())).err(),
            execute(store, disk, &delete).err(),
            store.applier(disk).begin_long_write(deletion(&delete)).err(),
        ];
        let all_refused = refusals.iter().all(|it| *it == Some(Error::EmptyKey.into()));
        require(all_refused, "empty-key", || format!("writes without a key get {refusals:?}"))
    }

    fn draw_deletion(&self, drill: &mut Drill) -> Request {
        let model = &self.harness.model;
        let workload = &self.harness.workload;
        match (drill.below(3), drill.any(model.leases(model.last_index()))) {
            (0, Some((id, _))) => {
                Request::Lease(LeaseRequest::Revoke(LeaseRevokeRequest { id, grant: None }))
            }
            (1, _) => {
                let inner = workload.txn(drill, model);
                let success = vec![RequestOp::Txn(inner.clone())];
                Request::Txn(drill.pick(&[inner, TxnRequest { success, ..TxnRequest::default() }]))
            }
            _ => {
                let (key, range_end) = workload.range(drill);
                let prev_kv = drill.one_in(2);
                Request::DeleteRange(DeleteRangeRequest { key, range_end, prev_kv })
            }
        }
    }

    /// The model's events that the store has not logged yet.
    fn pending(&self) -> &[Event] {
        &self.harness.model.events[self.ledger.changes.len()..]
    }

    fn draw_parts(&self, drill: &mut Drill, request: &Request) -> Parts {
        let keys = drill.below(4) as usize;
        let search_work = if matches!(request, Request::Lease(_)) { 0 } else { KEY_WORK };
        let indexed: usize =
            self.harness.store.footprint().chunks.iter().map(|it| it.keys.len).sum();
        Parts {
            work: drill.around(deletion_work(self.pending()).take(keys).sum()),
            is_answered: true,
            is_txn: matches!(request, Request::Txn(_)),
            skipped_work: (indexed as u64 - self.twin.key_count()) * search_work,
            search_work,
        }
    }

    /// Returns whether the store takes the request for long.
    fn check_estimates(&self, request: &Request, parts: &Parts) -> Result<bool, Breach> {
        let store = &self.harness.store;
        if let Request::DeleteRange(delete) = request {
            let old = self.pending().iter().flat_map(|event| &event.prev_kv);
            let sizes = old.map(|kv| size_of::<KeyValue>() as u64 + put_bytes(kv));
            let bytes = if delete.prev_kv { sizes.sum() } else { 0 };
            let is_right = !store.prev_kvs_exceed(delete, bytes + rounding(bytes))
                && (bytes == 0 || store.prev_kvs_exceed(delete, bytes - 1));
            require(is_right, "response-size", || format!("{bytes} bytes are misjudged"))?;
        }
        let is_long = store.is_long(deletion(request), parts.work);
        let is_right = match request {
            _ if is_long => max_work(self.pending(), parts) >= parts.work,
            Request::Txn(txn) => txn.success.iter().all(|operation| match operation {
                RequestOp::DeleteRange(it) => !store.is_long(Deletion::Range(it), parts.work),
                RequestOp::Txn(nested) => !store.is_long(Deletion::Txn(nested), parts.work),
                _ => true,
            }),
            _ => true,
        };
        require(is_right, "is-long", || format!("is_long is {is_long}"))?;
        Ok(is_long)
    }

    /// Writes one part. It needs the disk only for its response.
    fn write_part(
        &mut self,
        drill: &mut Drill,
        parts: &Parts,
    ) -> Result<Option<ResponseBody>, Breach> {
        drill.note(|| format!("a part is written; its client waits: {}", parts.is_answered));
        let store = &mut self.harness.store;
        let before = store.segments();
        let work_before = store.work_done();
        let no_files = MemDisk::new();
        let written = if parts.is_answered {
            let first_attempt = store.applier(&no_files).write_part(parts.work);
            first_attempt.or_else(|_| store.applier(&self.harness.disk).write_part(parts.work))
        } else {
            store.applier(&no_files).without_answers().write_part(parts.work)
        };
        require(written.is_ok(), "long-write", || format!("a part fails: {written:?}"))?;
        let answer = response(written);
        let work = store.work_done() - work_before;
        let [old, new] =
            [&before, &store.segments()].map(|all| all.iter().map(|it| it.records).sum::<u64>());
        let events = &self.pending()[..(new - old) as usize];
        self.check_part(events, parts, answer.is_some(), work)?;
        self.log_changes(before.last().copied(), self.ledger.changes.len() + events.len())?;
        Ok(answer)
    }

    /// A part ends with the key that uses up its work: not later, and not sooner.
    fn check_part(&self, events: &[Event], parts: &Parts, is_last: bool, work: u64) -> Checked {
        let before_last = &events[..events.len().saturating_sub(1)];
        let is_bounded = deletion_work(before_last).sum::<u64>() < parts.work.max(1);
        let is_full = is_last || parts.is_txn || max_work(events, parts) >= parts.work;
        require(is_bounded && is_full, "part-size", || {
            format!("a part of {} units has {} changes", parts.work, events.len())
        })?;
        let changes: u64 = events.iter().map(|event| CHANGE_WORK + frame_bytes(event)).sum();
        let min = changes + before_last.len() as u64 * parts.search_work;
        let max = min + parts.search_work + parts.skipped_work;
        let max = if parts.is_answered { u64::MAX } else { max };
        self.harness.check_within("work-of-part", work, min..=max)
    }
}

/// What each deleted key takes of a part's work. Its value counts, since a watcher may need it.
fn deletion_work(events: &[Event]) -> impl Iterator<Item = u64> {
    let deletes = events.iter().filter(|event| event.kind == EventKind::Delete);
    deletes.flat_map(|event| &event.prev_kv).map(|old| CHANGE_WORK + put_bytes(old))
}

fn max_work(events: &[Event], parts: &Parts) -> u64 {
    let rounded = deletion_work(events).map(|work| work + rounding(work - CHANGE_WORK));
    rounded.sum::<u64>() + parts.skipped_work
}

fn deletion(request: &Request) -> Deletion<'_> {
    match request {
        Request::DeleteRange(delete) => Deletion::Range(delete),
        Request::Txn(txn) => Deletion::Txn(txn),
        Request::Lease(LeaseRequest::Revoke(revoke)) => Deletion::Revocation(revoke),
        other => unreachable!("{other:?} deletes nothing"),
    }
}

fn response(written: Result<Option<Deleted>, Failure>) -> Option<ResponseBody> {
    Some(match written.ok()?? {
        Deleted::Range(response) => ResponseBody::DeleteRange(response),
        Deleted::Txn(response) => ResponseBody::Txn(response),
        Deleted::Revocation(response) => ResponseBody::Lease(LeaseResponse::Revoked(response)),
        other => unreachable!("the drill has not asked for {other:?}"),
    })
}
