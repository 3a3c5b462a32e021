//! Deletions in parts: how large and how many the parts are, and that readers see none of them.

use quorate_drill_kit::verdict::{at_most, breach, failed, same};
use quorate_drill_kit::{Breach, Checked, Drill};
use quorate_mvcc::{
    CHANGE_WORK, ChangeEvent, Compare, CompareResult, CompareTarget, DeleteRangeRequest, Deleted,
    Deletion, EventKind, GrantNumber, KEY_WORK, LeaseRevokeRequest, RangeRequest, RequestOp,
    ResponseOp, Store, TxnRequest,
};
use quorate_mvcc_reference::Part;
use quorate_vfs::MemDisk;

use super::StoreDrill;
use crate::harness::{
    Request, Response, SLACK, StoreHarness, all_keys, execute, mostly, put_bytes,
};

impl StoreDrill {
    pub(super) fn long_write(&mut self, drill: &mut Drill) -> Checked {
        if drill.one_in(4) {
            self.compact(drill)?;
        }
        let request = self.draw_deletion(drill);
        let work = mostly(drill, &[0, CHANGE_WORK, 2 * CHANGE_WORK, 4 * CHANGE_WORK], 0..=1 << 40);
        drill.note(|| format!("in parts of {work} units: {request}"));
        let StoreHarness { store, disk, model, .. } = &mut self.harness;
        let mut next = model.events.len();
        let expected = model.apply(&request);
        let events = &model.events[next..];
        // A part may also pass keys that are deleted already.
        let all_work = deletion_work(events) + next as u64 * KEY_WORK;
        let operations = request.parts().len().max(1) as u64;
        let ranges = request.parts().iter().filter(|it| matches!(it, Part::Range(_))).count();
        let reading_work = (ranges * model.events.len()) as u64
            * (CHANGE_WORK + model.largest_bytes).min(work.max(KEY_WORK));
        if store.is_long(deletion(&request), work) && expected.is_ok() {
            at_most("short-write-counts-as-long", work, SLACK * all_work)?;
        } else {
            let beyond = operations * (CHANGE_WORK + model.largest_bytes);
            at_most("long-write-counts-as-short", deletion_work(events), 2 * work + beyond)?;
        }
        if let Err(failure) = store.applier(disk).begin_long_write(deletion(&request)) {
            return same("answer-in-parts", Err(failure), expected);
        }
        let mut is_answered = true;
        for _ in 0..SLACK * (operations + (all_work + reading_work) / work.max(KEY_WORK)) {
            if let Some(answer) = self.write_part(work, is_answered, &mut next)? {
                if is_answered {
                    same("answer-in-parts", &Ok(answer), &expected)?;
                }
                self.follow(request, expected)?;
                return self.work_a_while(drill);
            }
            self.check_unseen(drill)?;
            match drill.below(32) {
                0..4 => is_answered = false,
                4..10 => self.advance_disk(drill)?,
                10..16 => self.work_a_while(drill)?,
                16..21 => self.work_until_idle(drill)?,
                21 => {
                    execute(&mut self.twin, &MemDisk::new(), &request).map_err(failed)?;
                    self.log.push(request);
                    return self.crash(drill);
                }
                _ => {}
            }
        }
        Err(breach("number-of-parts", "a long write takes far too many parts".to_owned()))
    }

    fn draw_deletion(&self, drill: &mut Drill) -> Request {
        let StoreHarness { model, workload, .. } = &self.harness;
        match (drill.below(12), drill.any(model.leases())) {
            (0..4, Some((id, lease))) => {
                let grant = Some(GrantNumber(lease.grant.0 + u64::from(drill.one_in(6))));
                Request::Revoke(LeaseRevokeRequest { id, grant })
            }
            (4..8, _) => {
                let inner = workload.txn(drill, model);
                let success = vec![RequestOp::Txn(inner.clone()), RequestOp::Range(all_keys(None))];
                Request::Txn(drill.pick(&[inner, TxnRequest { success, ..TxnRequest::default() }]))
            }
            (8, _) => Request::DeleteRange(DeleteRangeRequest::default()),
            _ => {
                let (key, range_end) = workload.range(drill);
                let delete = DeleteRangeRequest { key, range_end, prev_kv: drill.one_in(2) };
                let alone = RequestOp::DeleteRange(delete);
                Request::of(
                    &(0..drill.pick(&[0, 0, 1, 2])).fold(alone, |inner, _| as_else_branch(inner)),
                )
            }
        }
    }

    /// Writes a part, which needs the disk only for its response. `next` is its first event.
    fn write_part(
        &mut self,
        work: u64,
        is_answered: bool,
        next: &mut usize,
    ) -> Result<Option<Response>, Breach> {
        let StoreHarness { store, disk, model, .. } = &mut self.harness;
        let records = |store: &Store| store.segments().iter().map(|it| it.records).sum::<u64>();
        let before = records(store);
        let no_files = MemDisk::new();
        let written = if is_answered {
            let first_attempt = store.applier(&no_files).write_part(work);
            first_attempt.or_else(|_| store.applier(disk).write_part(work))
        } else {
            store.applier(&no_files).without_answers().write_part(work)
        };
        let changes = (records(store) - before) as usize;
        let before_last = &model.events[*next..][..changes.saturating_sub(1)];
        *next += changes;
        at_most("size-of-part", deletion_work(before_last), 2 * work)?;
        Ok(written.map_err(failed)?.map(|deleted| match deleted {
            Deleted::Range(response) => Response::Keys(ResponseOp::DeleteRange(response)),
            Deleted::Txn(response) => Response::Keys(ResponseOp::Txn(response)),
            Deleted::Revocation(response) => Response::Revoked(response),
            other => unreachable!("the drill has not asked for {other:?}"),
        }))
    }

    fn check_unseen(&self, drill: &mut Drill) -> Checked {
        let read = RangeRequest { keys_only: drill.one_in(2), ..all_keys(None) };
        let found = self.harness.store.reader(&self.harness.disk).range(&read);
        same("read-between-parts", found.ok(), self.twin.range(&read).ok())?;
        self.check_like_twin()?;
        self.check_unwritten()
    }
}

/// A transaction whose condition fails.
fn as_else_branch(operation: RequestOp) -> RequestOp {
    let target = CompareTarget::Version(0);
    let never =
        Compare { key: "k".into(), range_end: "".into(), result: CompareResult::Less, target };
    RequestOp::Txn(TxnRequest { compare: vec![never], success: vec![], failure: vec![operation] })
}

/// The value of a deleted key counts, since a watcher may need it.
fn deletion_work(events: &[ChangeEvent]) -> u64 {
    let deletes = events.iter().filter(|event| event.kind == EventKind::Delete);
    deletes.flat_map(|event| &event.prev_kv).map(|old| CHANGE_WORK + put_bytes(old)).sum()
}

fn deletion(request: &Request) -> Deletion<'_> {
    match request {
        Request::DeleteRange(delete) => Deletion::Range(delete),
        Request::Txn(txn) => Deletion::Txn(txn),
        Request::Revoke(revoke) => Deletion::Revocation(revoke),
        other => unreachable!("'{other}' deletes nothing"),
    }
}
