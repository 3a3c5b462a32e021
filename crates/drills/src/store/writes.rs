//! Judges writes of one step: their work, their reads, their segment, and their rollback.

use bytes::Bytes;
use quorate_drill::Checked;
use quorate_member::{LeaseRequest, LeaseResponse, Request, ResponseBody};
use quorate_mvcc::{CHANGE_WORK, Failure, PutRequest, RECORD_WORK, RequestOp, SegmentUse};
use quorate_oracle::etcd_model::contains;
use quorate_vfs::MemDisk;

use super::StoreDrill;
use crate::store_harness::{describe, execute, frame_bytes, put_bytes, rounding};
use quorate_drill::Drill;
use quorate_drill::verdict::require;

/// A few keys of this length fill a block of a keys file.
const LONG_KEY_BYTES: usize = 3000;

/// The sizes of a drill's records.
#[derive(Clone, Copy)]
pub(super) enum Shape {
    Any,
    /// Each put takes 64 bytes, so that sums often equal a limit.
    Aligned,
    LongKeys,
}

impl Shape {
    pub(super) fn draw(drill: &mut Drill) -> Shape {
        drill.weighted(&[(6, Shape::Any), (5, Shape::Aligned), (1, Shape::LongKeys)])
    }

    pub(super) fn segment_factor(self) -> u32 {
        if matches!(self, Shape::LongKeys) { 64 } else { 1 }
    }

    fn adjust(self, put: &mut PutRequest) {
        match self {
            Shape::Aligned if !put.ignore_value => put.value = Bytes::from_static(b"padded"),
            Shape::LongKeys => put.key = [&put.key[..], &[b'.'; LONG_KEY_BYTES]].concat().into(),
            _ => {}
        }
    }
}

impl StoreDrill {
    pub(super) fn write(&mut self, drill: &mut Drill) -> Checked {
        let request = self.draw_write(drill);
        self.apply(drill, request)
    }

    /// No later request touches such a key, so merges leave small segments.
    pub(super) fn write_lasting_key(&mut self, drill: &mut Drill) -> Checked {
        let key = format!("a{:04}", self.twin.revision().0).into();
        let mut put = PutRequest { key, ..PutRequest::default() };
        self.shape.adjust(&mut put);
        self.apply(drill, Request::Put(put))
    }

    fn apply(&mut self, drill: &mut Drill, request: Request) -> Checked {
        let harness = &mut self.harness;
        let tail = harness.store.segments().pop();
        let mut before = harness.store.work_done();
        harness.disk.take_counts();
        let mut answer = None;
        if drill.one_in(3) {
            drill.note(|| "the first attempt at the next request can read no file".to_owned());
            match execute(&mut harness.store, &MemDisk::new(), &request) {
                Err(Failure::Damaged(_)) if drill.one_in(2) => {
                    drill.note(|| format!("{} fails, and is not repeated", describe(&request)));
                    drill.mark("store-drill:write-rolled-back");
                    return self.check_like_twin();
                }
                Err(Failure::Damaged(_)) => before = harness.store.work_done(),
                other => answer = Some(other),
            }
        }
        drill.note(|| describe(&request));
        let answer = answer.unwrap_or_else(|| execute(&mut harness.store, &harness.disk, &request));
        harness.check_answer(&request, &answer)?;
        self.check_write_cost(&request, before)?;
        self.log_changes(tail, self.harness.model.events.len())?;
        let expected = self.apply_to_twin(&request);
        require(answer == expected, "answer-in-memory", || {
            format!("a store in memory answers {expected:?}, and one on a disk {answer:?}")
        })?;
        self.check_like_twin()
    }

    fn draw_write(&self, drill: &mut Drill) -> Request {
        let mut request = self.harness.workload.write(drill, &self.harness.model);
        match &mut request {
            Request::Put(put) => self.shape.adjust(put),
            Request::Txn(txn) => txn.success.iter_mut().for_each(|operation| {
                if let RequestOp::Put(put) = operation {
                    self.shape.adjust(put);
                }
            }),
            _ => {}
        }
        request
    }

    /// A write pays for its changes, and for the old records that it asks for.
    fn check_write_cost(&self, request: &Request, work_before: u64) -> Checked {
        let harness = &self.harness;
        let mut work = 0;
        let mut error = 0;
        let mut fetches = 0;
        for event in &harness.model.events[self.ledger.changes.len()..] {
            work += CHANGE_WORK + frame_bytes(event);
            if let Some(old) = event.prev_kv.as_ref().filter(|old| asks_for(request, &old.key)) {
                work += RECORD_WORK + put_bytes(old);
                error += rounding(put_bytes(old));
                fetches += 1;
            }
        }
        harness.check_within("reads-of-write", harness.disk.take_counts().reads, 0..=fetches)?;
        let done = harness.store.work_done() - work_before;
        harness.check_within("work-of-write", done, work..=work + error)
    }

    /// Enters the model's events up to `end`. `before` is the last segment before they were logged.
    pub(super) fn log_changes(&mut self, before: Option<SegmentUse>, end: usize) -> Checked {
        let events = &self.harness.model.events[self.ledger.changes.len()..end];
        let Some(first) = events.first() else { return Ok(()) };
        let tail = self.harness.store.segments().pop().expect("a change lies in a segment").id;
        if let Some(before) = before {
            let continues = self.ledger.last_revision(before.id) == first.kv.mod_revision;
            let has_room = before.data_bytes < u64::from(self.harness.options.segment_bytes);
            let may_end = !has_room || self.open_tail != Some(before.id);
            let is_right =
                if tail == before.id { continues || has_room } else { !continues && may_end };
            require(is_right, "segment-end", || {
                format!("after {before:?}, the next change goes to segment {tail}")
            })?;
        }
        // A long write may still add to a tail that has had its reason to end.
        if before.is_none_or(|before| before.id != tail) {
            self.open_tail = Some(tail);
        }
        events.iter().for_each(|event| self.ledger.log(event, tail));
        Ok(())
    }

    /// Uses the methods that only a store in memory has.
    pub(super) fn apply_to_twin(&mut self, request: &Request) -> Result<ResponseBody, Failure> {
        let twin = &mut self.twin;
        Ok(match request {
            Request::Put(put) => ResponseBody::Put(twin.put(put)?),
            Request::DeleteRange(delete) => ResponseBody::DeleteRange(twin.delete_range(delete)?),
            Request::Txn(txn) => ResponseBody::Txn(twin.txn(txn)?),
            Request::Lease(LeaseRequest::Revoke(revoke)) => {
                ResponseBody::Lease(LeaseResponse::Revoked(twin.revoke_lease(revoke)?))
            }
            other => execute(twin, &MemDisk::new(), other)?,
        })
    }

    pub(super) fn check_like_twin(&self) -> Checked {
        let [found, expected] = [&self.harness.store, &self.twin]
            .map(|store| (store.revision(), store.key_count(), store.digest()));
        require(found == expected, "twin", || {
            format!("revision, keys and digest are {found:?}, and if undisturbed {expected:?}")
        })
    }
}

/// Whether a request needs the record that it overwrites or deletes.
fn asks_for(request: &Request, key: &[u8]) -> bool {
    let needs_old = |put: &PutRequest| put.prev_kv || put.ignore_value || put.ignore_lease;
    match request {
        Request::Put(put) => needs_old(put),
        Request::DeleteRange(delete) => delete.prev_kv,
        Request::Txn(txn) => txn.success.iter().any(|operation| match operation {
            RequestOp::Put(put) => put.key == key && needs_old(put),
            RequestOp::DeleteRange(it) => it.prev_kv && contains((&it.key, &it.range_end), key),
            _ => false,
        }),
        _ => false,
    }
}
