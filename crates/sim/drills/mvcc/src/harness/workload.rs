//! Draws valid writes for a store, with leases and revisions from the model's present state.

use bytes::Bytes;
use quorate_drill_kit::Drill;
use quorate_mvcc::{
    DeleteRangeRequest, GrantNumber, LeaseCheckpoint, LeaseGrantRequest, LeaseId,
    LeaseRevokeRequest, PutRequest, RequestOp, Revision, Ttl, TxnRequest,
};
use quorate_mvcc_reference::validation::MAX_TTL;

use super::{Model, Request, mostly};

/// So few that each lease gets several keys.
const LEASES: [i64; 3] = [i64::MIN, 1, i64::MAX];

/// The shape of a drill's writes. A drill may change it at any time.
#[derive(Clone, Debug, Default)]
pub(crate) struct Workload {
    /// The number of different keys; at least 1.
    pub(crate) keys: u64,
    pub(crate) max_value_bytes: u64,
    /// The weight of deletes, where puts have 12.
    pub(crate) deletes: u64,
    /// The weight of requests for leases.
    pub(crate) leases: u64,
}

impl Workload {
    pub(super) fn draw(drill: &mut Drill) -> Workload {
        Workload {
            keys: drill.pick(&[2, 6, 16, 40]),
            max_value_bytes: mostly(drill, &[4, 40, 120, 600], 0..=1 << 17),
            deletes: drill.pick(&[1, 3, 6]),
            leases: drill.pick(&[0, 2, 4]),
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

    /// A put, a delete, a transaction or a request for a lease.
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
            _ => lease_request(drill, model),
        }
    }

    pub(crate) fn put(&self, drill: &mut Drill, model: &Model, key: Bytes) -> PutRequest {
        let revision = model.state.revision;
        let exists = model.keys((&key, &[]), revision).next().is_some();
        let ignore_value = exists && drill.one_in(8);
        let ignore_lease = exists && drill.one_in(8);
        // Large values take long, so few are large.
        let usual = drill.within(0..=self.max_value_bytes.min(6000));
        let len =
            if ignore_value { 0 } else { mostly(drill, &[usual], usual..=self.max_value_bytes) };
        let value = Bytes::from(vec![b'a' + drill.below(26) as u8; len as usize]);
        let lease = drill.any(model.leases().map(|(id, _)| id));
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
        let state = model.state;
        let current = state.revision.0 as u64;
        let any = drill.within(state.compacted.0.max(0) as u64..=current + 1);
        let revision = Revision(drill.pick(&[any, any, current]) as i64);
        Request::Compact(revision)
    }
}

/// Some of these name the wrong grant, or a lease that has ended.
fn lease_request(drill: &mut Drill, model: &Model) -> Request {
    let id = LeaseId::from_wire(drill.pick(&LEASES)).expect("the id is not zero");
    let lease = model.leases().find(|(granted, _)| *granted == id).map(|(_, lease)| lease);
    let grant = GrantNumber(lease.map_or(0, |it| it.grant.0) ^ u64::from(drill.one_in(6)));
    if lease.is_none() != drill.one_in(8) {
        let ttl = Ttl(drill.magnitude(1..=MAX_TTL) + drill.within(0..=1));
        Request::Grant(LeaseGrantRequest { id, ttl })
    } else if drill.one_in(2) {
        Request::Revoke(LeaseRevokeRequest { id, grant: drill.pick(&[None, Some(grant)]) })
    } else {
        let ttl = lease.map_or(1, |lease| lease.ttl.0);
        let remaining = drill.pick(&[None, Some(0), Some(ttl - 1), Some(ttl)]).map(Ttl);
        Request::CheckpointLease(LeaseCheckpoint { id, grant, remaining })
    }
}
