//! The reference model as a bare store sees it: without a log, users or alarms.

use quorate_mvcc::{
    Change, ChangeEvent, EventKind, KeyValue, Lease, LeaseId, ResponseOp, Revision,
};
use quorate_mvcc_reference::validation::{validate_part, validate_ttl, validate_txn};
use quorate_mvcc_reference::{Effect, Execution, History, State};

use super::{Outcome, Request, Response, frame_bytes};

#[derive(Clone)]
pub(crate) struct Model {
    pub(crate) history: History,
    pub(crate) state: State,
    /// All changes of keys, in order.
    pub(crate) events: Vec<ChangeEvent>,
    /// Their size in data files.
    pub(crate) logged_bytes: u64,
    /// The size of the largest revision, by which a step may exceed its limit.
    pub(crate) largest_bytes: u64,
}

impl Model {
    pub(super) fn new() -> Model {
        let history = History::default();
        Model {
            history,
            state: State::EMPTY,
            events: Vec::new(),
            logged_bytes: 0,
            largest_bytes: 0,
        }
    }

    /// The outcome that a request would have.
    pub(crate) fn predict(&self, request: &Request) -> Outcome {
        run(&mut self.history.begin(self.state), request)
    }

    pub(crate) fn apply(&mut self, request: &Request) -> Outcome {
        let mut execution = self.history.begin(self.state);
        let response = run(&mut execution, request)?;
        self.commit(execution.finish());
        Ok(response)
    }

    /// Begins with one key, and a compaction at its revision.
    pub(super) fn restore(&mut self, kv: KeyValue) {
        let mut execution = self.history.begin(State { compacted: kv.mod_revision, ..self.state });
        execution.restore(kv);
        self.commit(execution.finish());
    }

    fn commit(&mut self, effect: Effect) {
        let bytes = effect.events.iter().map(frame_bytes).sum();
        self.largest_bytes = self.largest_bytes.max(bytes);
        self.logged_bytes += bytes;
        self.state = self.history.commit(&effect);
        self.events.extend(effect.events);
    }

    /// The oldest readable revision.
    pub(crate) fn oldest(&self) -> Revision {
        self.state.compacted.max(Revision::INITIAL)
    }

    pub(crate) fn keys<'a>(
        &'a self,
        range: (&[u8], &[u8]),
        at: Revision,
    ) -> impl Iterator<Item = &'a KeyValue> {
        self.history.keys(range, at)
    }

    pub(crate) fn keys_at(&self, revision: Revision) -> impl Iterator<Item = &KeyValue> {
        self.keys((b"\0", b"\0"), revision)
    }

    pub(crate) fn leases(&self) -> impl Iterator<Item = (LeaseId, &Lease)> {
        self.history.leases(self.state.index)
    }

    /// Whether reads or watches can still see an event after a compaction.
    pub(crate) fn survives(&self, event: &ChangeEvent, compacted: Revision) -> bool {
        let visible = || self.keys((&event.kv.key, &[]), compacted).next();
        event.kv.mod_revision >= compacted
            || visible().is_some_and(|kv| kv.mod_revision == event.kv.mod_revision)
    }
}

fn run(execution: &mut Execution<'_>, request: &Request) -> Outcome {
    use Response::Keys;
    match request {
        Request::Txn(txn) => validate_txn(txn)?,
        Request::Grant(grant) => validate_ttl(grant.ttl)?,
        _ => request.parts().into_iter().try_for_each(validate_part)?,
    }
    Ok(match request {
        Request::Range(range) => Keys(ResponseOp::Range(execution.range(range)?)),
        Request::Put(put) => Keys(ResponseOp::Put(execution.put(put)?)),
        Request::DeleteRange(it) => Keys(ResponseOp::DeleteRange(execution.delete_range(it))),
        Request::Txn(txn) => Keys(ResponseOp::Txn(execution.txn(txn)?)),
        &Request::Compact(revision) => Response::Compacted(execution.compact(revision)?),
        Request::Grant(grant) => Response::Granted(execution.grant(grant.id, grant.ttl)?),
        &Request::Revoke(revoke) => Response::Revoked(execution.revoke(revoke)?),
        &Request::CheckpointLease(checkpoint) => {
            execution.checkpoint_leases(&[checkpoint]);
            Response::Checkpointed
        }
    })
}

/// Numbers the events within their revisions, and keeps some of them.
pub(crate) fn changes(events: &[ChangeEvent], keep: &dyn Fn(&ChangeEvent) -> bool) -> Vec<Change> {
    let revisions = events.chunk_by(|one, next| one.kv.mod_revision == next.kv.mod_revision);
    let numbered = revisions.flat_map(|events| events.iter().zip(0..));
    let change = |(event, sub): (&ChangeEvent, u32)| Change {
        sub,
        is_deletion: event.kind == EventKind::Delete,
        kv: event.kv.clone(),
    };
    numbered.filter(|(event, _)| keep(event)).map(change).collect()
}
