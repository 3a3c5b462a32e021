//! All versions of all keys and leases, and how a request adds to them.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_mvcc::{ChangeEvent, EventKind, KeyValue, Lease, LeaseId, Revision};

#[derive(Clone, Debug, Default)]
pub struct History {
    pub(crate) keys: BTreeMap<Bytes, Versions<Revision, KeyValue>>,
    pub(crate) leases: BTreeMap<LeaseId, Versions<u64, Lease>>,
    pub(crate) ever_attached: BTreeSet<(LeaseId, Bytes)>,
}

/// A moment of a history.
#[derive(Clone, Copy, Debug)]
pub struct State {
    /// The index of the last request. Leases change without a revision.
    pub index: u64,
    pub revision: Revision,
    pub compacted: Revision,
    pub key_count: u64,
    /// How many leases were ever granted.
    pub grants: u64,
}

/// A request being executed, with its pending changes. After an error they have to be discarded.
pub struct Execution<'a> {
    pub(crate) history: &'a History,
    pub(crate) state: State,
    pub(crate) events: Vec<ChangeEvent>,
    pub(crate) leases: Vec<(LeaseId, Option<Lease>)>,
}

/// What a request changes.
pub struct Effect {
    state: State,
    pub events: Vec<ChangeEvent>,
    leases: Vec<(LeaseId, Option<Lease>)>,
}

/// The versions of a key or a lease, each with its start; `None` marks a deletion.
#[derive(Clone, Debug)]
pub(crate) struct Versions<Time, T>(Vec<(Time, Option<T>)>);

impl State {
    pub const EMPTY: State =
        State { index: 0, revision: Revision(1), compacted: Revision(-1), key_count: 0, grants: 0 };
}

impl History {
    pub fn begin(&self, state: State) -> Execution<'_> {
        Execution { history: self, state, events: Vec::new(), leases: Vec::new() }
    }

    /// Appends the effect of a request that ran on the newest state, and returns the next state.
    pub fn commit(&mut self, effect: &Effect) -> State {
        let mut state = effect.state;
        state.index += 1;
        for ChangeEvent { kind, kv, prev_kv } in &effect.events {
            let value = (*kind == EventKind::Put).then(|| kv.clone());
            state.revision = kv.mod_revision;
            state.key_count += u64::from(value.is_some());
            state.key_count -= u64::from(prev_kv.is_some());
            self.ever_attached.extend(kv.lease.map(|id| (id, kv.key.clone())));
            let versions = self.keys.entry(kv.key.clone()).or_insert(Versions(Vec::new()));
            versions.0.push((kv.mod_revision, value));
        }
        for &(id, lease) in &effect.leases {
            self.leases.entry(id).or_insert(Versions(Vec::new())).0.push((state.index, lease));
        }
        state
    }
}

impl Execution<'_> {
    pub fn finish(self) -> Effect {
        Effect { state: self.state, events: self.events, leases: self.leases }
    }

    /// A request's first change of a key increments the revision.
    pub(crate) fn revision(&self) -> Revision {
        Revision(self.state.revision.0 + i64::from(!self.events.is_empty()))
    }
}

impl<Time: Ord, T> Versions<Time, T> {
    pub(crate) fn at(&self, time: Time) -> Option<&T> {
        self.0.iter().rfind(|(since, _)| *since <= time)?.1.as_ref()
    }
}
