//! What a client has learnt of the store, from its answers and its watches. It only steers the next
//! requests, and may be out of date.

use std::collections::BTreeMap;

use quorate_history::{
    Data, EtcdOp, EtcdResponse, EtcdResult, KeyValue, Revision, WatchEventKind, WatchResponse,
};
use rand::RngExt as _;

use crate::operation_mix::Rng;

/// One client's picture of the store.
#[derive(Debug)]
pub(crate) struct ObservedState {
    /// The store's revision before the run. No request names an older one.
    first: u64,
    pub(crate) newest: u64,
    compacted: u64,
    last_deletion: u64,
    keys: BTreeMap<Data, KeyValue>,
}

impl ObservedState {
    pub(crate) const fn new(first: u64) -> Self {
        Self { first, newest: first, compacted: first, last_deletion: first, keys: BTreeMap::new() }
    }

    pub(crate) fn key(&self, key: &Data) -> Option<&KeyValue> {
        self.keys.get(key)
    }

    /// A revision to read or watch from: mostly a recent one, else one at the compaction, or a
    /// future one.
    pub(crate) fn any_revision(&self, rng: &mut Rng, max_back: u64) -> Revision {
        let revision = match rng.random_range(0..12) {
            0 | 1 => self.compacted,
            2 => self.compacted + rng.random_range(0..=2) - 1,
            3 | 4 => self.newest + rng.random_range(1..=max_back),
            5 => rng.random_range(self.first..=self.newest),
            _ => return self.recent_revision(rng, max_back),
        };
        Revision(revision.max(self.first))
    }

    /// The newest revision, that of the last deletion, or one a little before.
    pub(crate) fn recent_revision(&self, rng: &mut Rng, max_back: u64) -> Revision {
        let revision = match rng.random_range(0..5) {
            0 => self.newest,
            1 => self.last_deletion,
            _ => self.newest.saturating_sub(rng.random_range(0..=max_back)),
        };
        Revision(revision.max(self.first))
    }

    pub(crate) fn note_answer(&mut self, op: &EtcdOp, result: &EtcdResult) {
        let revision = result.revision.unwrap_or_default();
        self.newest = self.newest.max(revision.0);
        self.note_response(op, &result.response, revision);
    }

    fn note_response(&mut self, op: &EtcdOp, response: &EtcdResponse, revision: Revision) {
        match (op, response) {
            (EtcdOp::Put(put), _) => {
                let kv = self.keys.entry(put.key.clone()).or_default();
                (kv.modified, kv.lease) = (Some(revision), put.lease);
                kv.value = Some(put.value.clone());
            }
            (EtcdOp::Range(range), EtcdResponse::Range(answer)) if range.at.is_none() => {
                self.keys.remove(&range.key);
                let kvs = answer.kvs.iter().flatten();
                self.keys.extend(kvs.map(|kv| (kv.key.clone(), kv.clone())));
            }
            (EtcdOp::DeleteRange(delete), EtcdResponse::DeleteRange(answer)) => {
                self.keys.remove(&delete.key);
                if answer.deleted != Some(0) {
                    self.last_deletion = self.last_deletion.max(revision.0);
                }
            }
            (EtcdOp::Txn(txn), EtcdResponse::Txn(answer)) => {
                let branch = if answer.succeeded == Some(true) { &txn.then } else { &txn.or_else };
                for (op, response) in branch.iter().zip(answer.responses.iter().flatten()) {
                    self.note_response(op, response, revision);
                }
            }
            (EtcdOp::Compact { at }, _) => self.compacted = self.compacted.max(at.0),
            _ => {}
        }
    }

    pub(crate) fn note_events(&mut self, response: &WatchResponse) {
        self.newest = self.newest.max(response.revision.unwrap_or_default().0);
        self.compacted = self.compacted.max(response.compact_revision.unwrap_or_default().0);
        for event in &response.events {
            let kv = &event.kv;
            if self.keys.get(&kv.key).is_some_and(|known| known.modified > kv.modified) {
                continue;
            }
            if event.kind == WatchEventKind::Put {
                self.keys.insert(kv.key.clone(), kv.clone());
            } else {
                self.keys.remove(&kv.key);
                self.last_deletion = self.last_deletion.max(kv.modified.unwrap_or_default().0);
            }
        }
    }
}
