//! Draws valid writes for a store, with leases and revisions from the model's present state.

use bytes::Bytes;
use quorate_member::{LeaseRequest, Request};
use quorate_mvcc::{
    CompactRequest, DeleteRangeRequest, LeaseId, LeaseRevokeRequest, PutRequest, RequestOp,
    Revision, Ttl, TxnRequest,
};
use quorate_oracle::etcd_model::Model;

use quorate_drill::Drill;

/// So few that each lease gets several keys.
const LEASES: u64 = 3;

/// The shape of a drill's writes. A drill may change it at any time.
#[derive(Clone, Debug)]
pub(crate) struct Workload {
    /// The number of different keys; at least 1.
    pub(crate) keys: u64,
    pub(crate) max_value_bytes: u64,
    /// The weight of deletes, where puts have 12.
    pub(crate) deletes: u64,
    /// The weight of grants and revocations.
    pub(crate) leases: u64,
}

impl Workload {
    pub(super) fn draw(drill: &mut Drill) -> Workload {
        Workload {
            keys: drill.pick(&[2, 6, 16, 40]),
            max_value_bytes: drill.pick(&[4, 40, 120, 600]),
            deletes: drill.pick(&[1, 3, 6]),
            leases: drill.pick(&[0, 1, 2]),
        }
    }

    /// Keys sort as their numbers do.
    pub(crate) fn nth_key(number: u64) -> Bytes {
        Bytes::from(format!("k{number:04}"))
    }

    pub(crate) fn key(&self, drill: &mut Drill) -> Bytes {
        Workload::nth_key(drill.below(self.keys))
    }

    /// A key and a range's end: one key, all from a key on, or an interval that may be empty.
    pub(crate) fn range(&self, drill: &mut Drill) -> (Bytes, Bytes) {
        let range_end = match drill.below(8) {
            0 => Bytes::from_static(b"\0"),
            1..4 => self.key(drill),
            _ => Bytes::new(),
        };
        (self.key(drill), range_end)
    }

    /// A put, a delete, a transaction, a grant or a revocation.
    pub(crate) fn write(&self, drill: &mut Drill, model: &Model) -> Request {
        match drill.below(15 + self.deletes + self.leases) {
            0..12 => {
                let key = self.key(drill);
                Request::Put(self.put(drill, model, key))
            }
            12..15 => Request::Txn(self.txn(drill, model)),
            draw if draw < 15 + self.deletes => {
                let (key, range_end) = self.range(drill);
                let prev_kv = drill.one_in(3);
                Request::DeleteRange(DeleteRangeRequest { key, range_end, prev_kv })
            }
            _ => Request::Lease(grant_or_revoke(drill, model)),
        }
    }

    pub(crate) fn put(&self, drill: &mut Drill, model: &Model, key: Bytes) -> PutRequest {
        let revision = model.state(model.last_index()).revision;
        let exists = model.keys((&key, &[]), revision).next().is_some();
        let ignore_value = exists && drill.one_in(8);
        let ignore_lease = exists && drill.one_in(8);
        let len = if ignore_value { 0 } else { drill.within(0..=self.max_value_bytes) };
        let value = Bytes::from(vec![b'a' + drill.below(26) as u8; len as usize]);
        let lease = drill.any(model.leases(model.last_index()).map(|(id, _)| id));
        let lease = lease.filter(|_| !ignore_lease && drill.one_in(2));
        PutRequest { key, value, lease, prev_kv: drill.one_in(4), ignore_value, ignore_lease }
    }

    /// Puts and deletes of different keys, without conditions.
    pub(crate) fn txn(&self, drill: &mut Drill, model: &Model) -> TxnRequest {
        let mut success = Vec::new();
        let mut next = drill.below(self.keys);
        while next < self.keys && success.len() < 6 {
            let key = Workload::nth_key(next);
            next += drill.within(1..=3);
            let operation = if drill.one_in(4) {
                let range_end = Workload::nth_key(next);
                let prev_kv = drill.one_in(3);
                RequestOp::DeleteRange(DeleteRangeRequest { key, range_end, prev_kv })
            } else {
                RequestOp::Put(self.put(drill, model, key))
            };
            success.insert(drill.within(0..=success.len() as u64) as usize, operation);
        }
        TxnRequest { success, ..TxnRequest::default() }
    }

    /// A compaction from the last one to just beyond the current revision. Both ends are refused.
    pub(crate) fn compaction(drill: &mut Drill, model: &Model) -> Request {
        let state = model.state(model.last_index());
        let current = state.revision.0 as u64;
        let any = drill.within(state.compacted.0.max(0) as u64..=current + 1);
        let revision = Revision(drill.pick(&[any, any, current]) as i64);
        Request::Compact(CompactRequest { revision })
    }
}

fn grant_or_revoke(drill: &mut Drill, model: &Model) -> LeaseRequest {
    let id = LeaseId::from_wire(drill.within(1..=LEASES) as i64).expect("the id is not zero");
    if model.leases(model.last_index()).any(|(granted, _)| granted == id) {
        LeaseRequest::Revoke(LeaseRevokeRequest { id, grant: None })
    } else {
        LeaseRequest::Grant { id: Some(id), ttl: Ttl(drill.within(1..=100)) }
    }
}
