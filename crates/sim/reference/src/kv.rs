//! The rules of the KV service: ranges, puts, deletes and transactions.

use std::cmp::Ordering;
use std::ops::Bound;

use bytes::Bytes;
use quorate_mvcc::{
    ChangeEvent, CompactResponse, Compare, CompareResult, CompareTarget, DeleteRangeRequest,
    DeleteRangeResponse, Error, EventKind, KeyValue, KvHash, LeaseId, PutRequest, PutResponse,
    RangeRequest, RangeResponse, RequestOp, ResponseOp, Revision, SortOrder, SortTarget,
    TxnRequest, TxnResponse,
};

use crate::{Execution, History, require};

/// Whether a range contains a key. An empty end means a single key, and `\0` no upper bound.
pub fn contains((first, range_end): (&[u8], &[u8]), key: &[u8]) -> bool {
    match range_end {
        [] => key == first,
        [0] => key >= first,
        end => key >= first && key < end,
    }
}

impl History {
    /// The keys of a range at a revision, in order.
    pub fn keys<'a>(
        &'a self,
        range: (&[u8], &[u8]),
        at: Revision,
    ) -> impl Iterator<Item = &'a KeyValue> {
        let from = self.keys.range::<[u8], _>((Bound::Included(range.0), Bound::Unbounded));
        let within = from.take_while(move |(key, _)| contains(range, key));
        within.filter_map(move |(_, versions)| versions.at(at))
    }

    /// How many keys of a range have ever existed.
    pub fn ever_written(&self, range: (&[u8], &[u8])) -> u64 {
        self.keys.keys().filter(|key| contains(range, key)).count() as u64
    }
}

impl Execution<'_> {
    /// The keys of a range with the changes that this request has made so far.
    fn current(&self, range: (&[u8], &[u8])) -> Vec<&KeyValue> {
        let mut kvs: Vec<_> = self.history.keys(range, self.state.revision).collect();
        for event in self.events.iter().filter(|event| contains(range, &event.kv.key)) {
            kvs.retain(|kv| kv.key != event.kv.key);
            if event.kind == EventKind::Put {
                kvs.insert(kvs.partition_point(|kv| kv.key < event.kv.key), &event.kv);
            }
        }
        kvs
    }

    /// The requested revision, if it is readable. `None` and revisions below 1 mean the current
    /// one.
    fn readable(&self, revision: Option<Revision>) -> Result<Option<Revision>, Error> {
        let Some(revision) = revision.filter(|revision| revision.0 > 0) else { return Ok(None) };
        require(revision <= self.state.revision, Error::FutureRevision)?;
        require(revision >= self.state.compacted, Error::Compacted)?;
        Ok(Some(revision))
    }

    pub fn range(&self, range: &RangeRequest) -> Result<RangeResponse, Error> {
        let keys = (&range.key[..], &range.range_end[..]);
        let mut kvs = match self.readable(range.revision)? {
            Some(past) => self.history.keys(keys, past).collect(),
            None => self.current(keys),
        };
        let count = kvs.len() as u64;
        let limit = if range.limit == 0 { usize::MAX } else { range.limit as usize };
        let modified = [range.min_mod_revision, range.max_mod_revision];
        let created = [range.min_create_revision, range.max_create_revision];
        if range.sort_order == SortOrder::None && [modified, created] == [[None; 2]; 2] {
            // Without an order or a filter, etcd fetches one key beyond the limit and sorts only
            // these.
            kvs.truncate(limit.saturating_add(1));
        }
        let passes = |at, [min, max]: [Option<Revision>; 2]| {
            (min.unwrap_or(at)..=max.unwrap_or(at)).contains(&at)
        };
        kvs.retain(|kv| {
            !range.count_only
                && passes(kv.mod_revision, modified)
                && passes(kv.create_revision, created)
        });
        kvs.sort_by(|one, other| {
            let order = match range.sort_target {
                SortTarget::Key => one.key.cmp(&other.key),
                SortTarget::Version => one.version.cmp(&other.version),
                SortTarget::CreateRevision => one.create_revision.cmp(&other.create_revision),
                SortTarget::ModRevision => one.mod_revision.cmp(&other.mod_revision),
                SortTarget::Value => one.value.cmp(&other.value),
            };
            if range.sort_order == SortOrder::Descend { order.reverse() } else { order }
        });
        let more = kvs.len() > limit;
        let mut kvs: Vec<_> = kvs.into_iter().take(limit).cloned().collect();
        if range.keys_only {
            kvs.iter_mut().for_each(|kv| kv.value.clear());
        }
        Ok(RangeResponse { revision: self.revision(), kvs, more, count })
    }

    pub fn put(&mut self, put: &PutRequest) -> Result<PutResponse, Error> {
        put.lease.map(|id| self.lease(id)).transpose()?;
        // A valid request has not written this key before.
        let old = self.history.keys((&put.key, &[]), self.state.revision).next();
        require(old.is_some() || !(put.ignore_value || put.ignore_lease), Error::KeyNotFound)?;
        let revision = Revision(self.state.revision.0 + 1);
        let kv = KeyValue {
            key: put.key.clone(),
            value: old.filter(|_| put.ignore_value).map_or(&put.value, |old| &old.value).clone(),
            create_revision: old.map_or(revision, |old| old.create_revision),
            mod_revision: revision,
            version: old.map_or(1, |old| old.version + 1),
            lease: old.filter(|_| put.ignore_lease).map_or(put.lease, |old| old.lease),
        };
        self.events.push(ChangeEvent { kind: EventKind::Put, kv, prev_kv: old.cloned() });
        Ok(PutResponse { revision, prev_kv: old.filter(|_| put.prev_kv).cloned() })
    }

    /// Adds a key of a backup, with the revisions and the version that it has there.
    pub fn restore(&mut self, kv: KeyValue) {
        self.events.push(ChangeEvent { kind: EventKind::Put, kv, prev_kv: None });
    }

    pub fn delete_range(&mut self, delete: &DeleteRangeRequest) -> DeleteRangeResponse {
        let kvs = self.current((&delete.key, &delete.range_end));
        let kvs: Vec<_> = kvs.into_iter().cloned().collect();
        kvs.iter().for_each(|kv| self.delete(kv));
        let deleted = kvs.len() as u64;
        let prev_kvs = if delete.prev_kv { kvs } else { Vec::new() };
        DeleteRangeResponse { revision: self.revision(), deleted, prev_kvs }
    }

    pub(crate) fn delete(&mut self, old: &KeyValue) {
        let mod_revision = Revision(self.state.revision.0 + 1);
        let kv = KeyValue { key: old.key.clone(), mod_revision, ..KeyValue::default() };
        self.events.push(ChangeEvent { kind: EventKind::Delete, kv, prev_kv: Some(old.clone()) });
    }

    pub fn compact(&mut self, at: Revision) -> Result<CompactResponse, Error> {
        require(at > self.state.compacted, Error::Compacted)?;
        require(at <= self.state.revision, Error::FutureRevision)?;
        self.state.compacted = at;
        Ok(CompactResponse { revision: self.state.revision })
    }

    /// The hash itself is 0.
    pub fn hash_kv(&self, at: Option<Revision>) -> Result<KvHash, Error> {
        let revision = self.state.revision;
        let hash_revision = self.readable(at)?.unwrap_or(revision);
        Ok(KvHash { revision, hash: 0, hash_revision, compact_revision: self.state.compacted })
    }

    pub fn txn(&mut self, txn: &TxnRequest) -> Result<TxnResponse, Error> {
        let response = self.nested_txn(txn)?;
        Ok(TxnResponse { revision: self.revision(), ..response })
    }

    /// The response has no revision, as that of a nested transaction has none in etcd.
    fn nested_txn(&mut self, txn: &TxnRequest) -> Result<TxnResponse, Error> {
        let succeeded = txn.compare.iter().all(|compare| self.holds(compare));
        let mut responses = Vec::new();
        for operation in if succeeded { &txn.success } else { &txn.failure } {
            responses.push(match operation {
                RequestOp::Range(range) => {
                    // Within a transaction, etcd compares even a negative revision with the
                    // compaction.
                    let is_kept = range.revision.is_none_or(|at| at >= self.state.compacted);
                    require(is_kept, Error::Compacted)?;
                    ResponseOp::Range(self.range(range)?)
                }
                RequestOp::Put(put) => ResponseOp::Put(self.put(put)?),
                RequestOp::DeleteRange(delete) => {
                    ResponseOp::DeleteRange(self.delete_range(delete))
                }
                RequestOp::Txn(nested) => ResponseOp::Txn(self.nested_txn(nested)?),
            });
        }
        Ok(TxnResponse { revision: Revision(0), succeeded, responses })
    }

    /// All comparisons, nested ones too, see the store as it was before the request.
    fn holds(&self, compare: &Compare) -> bool {
        let holds_for = |kv: &KeyValue| {
            let order = match &compare.target {
                CompareTarget::Version(version) => kv.version.cmp(version),
                CompareTarget::CreateRevision(revision) => kv.create_revision.0.cmp(revision),
                CompareTarget::ModRevision(revision) => kv.mod_revision.0.cmp(revision),
                CompareTarget::Value(value) => kv.value.cmp(value),
                CompareTarget::Lease(id) => LeaseId::to_wire(kv.lease).cmp(id),
                CompareTarget::Undefined(_) => Ordering::Equal,
            };
            match compare.result {
                CompareResult::Equal => order.is_eq(),
                CompareResult::NotEqual => order.is_ne(),
                CompareResult::Less => order.is_lt(),
                CompareResult::Greater => order.is_gt(),
                CompareResult::Undefined(_) => true,
            }
        };
        let kvs = self.history.keys((&compare.key, &compare.range_end), self.state.revision);
        // The numbers of a missing key are zero, and every comparison of its value fails.
        kvs.map(holds_for).reduce(|all, one| all && one).unwrap_or_else(|| {
            !matches!(compare.target, CompareTarget::Value(_)) && holds_for(&KeyValue::default())
        })
    }
}

/// A range request for all keys.
pub fn every_key() -> RangeRequest {
    let (key, range_end) = (Bytes::from_static(b"\0"), Bytes::from_static(b"\0"));
    RangeRequest { key, range_end, ..RangeRequest::default() }
}
