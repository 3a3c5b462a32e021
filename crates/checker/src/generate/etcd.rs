//! A correct etcd store and its workload: puts, ranges of one or several keys, deletes,
//! compare-and-swap transactions, and optionally leases.

use std::collections::BTreeMap;

use quorate_history::{
    Compare, CompareTarget, Data, DeleteRange, DeleteRangeResponse, EtcdOp, EtcdResponse,
    EtcdResult, KeyValue, LeaseId, LeaseResponse, Op, OpResult, Put, PutResponse, Range,
    RangeResponse, Relation, Revision, Txn, TxnResponse, Version, WatchEvent, WatchEventKind,
};

use super::random::Random;
use super::{Store, Values};

/// Ranges have no limit: a truncated answer would count keys without naming them, and only a search
/// could then find the operations of unknown outcome that took effect.
const KEYS_PER_RANGE: usize = 10;

pub(super) struct EtcdStore {
    keys: Vec<Data>,
    /// The value of each of `keys`.
    stored: Vec<Option<StoredValue>>,
    revision: u64,
    leases: Option<Leases>,
    changes: Vec<WatchEvent>,
}

#[derive(Clone)]
struct StoredValue {
    lease: LeaseId,
    value: Data,
    create: u64,
    modified: u64,
    version: u64,
}

impl EtcdStore {
    pub(super) fn new(keys: Vec<Data>, has_leases: bool) -> Self {
        let (stored, leases) = (vec![None; keys.len()], has_leases.then(Leases::default));
        Self { stored, keys, revision: 1, leases, changes: Vec::new() }
    }

    /// Notes the change of a key by the last revision.
    fn note(&mut self, at: usize, before: Option<KeyValue>) {
        let modified = Some(Revision(self.revision));
        let gone = || KeyValue { key: self.keys[at].clone(), modified, ..KeyValue::default() };
        let now = self.show(at);
        let kind = if now.is_some() { WatchEventKind::Put } else { WatchEventKind::Delete };
        let kv = now.unwrap_or_else(gone);
        self.changes.push(WatchEvent { kind, kv, prev_kv: Some(before) });
    }

    /// Deletes all keys that are attached to a lease.
    fn end(&mut self, lease: LeaseId) {
        let is_attached =
            |stored: &Option<StoredValue>| stored.as_ref().is_some_and(|it| it.lease == lease);
        let attached: Vec<usize> =
            (0..self.keys.len()).filter(|&at| is_attached(&self.stored[at])).collect();
        self.revision += u64::from(!attached.is_empty());
        for at in attached {
            let before = self.show(at);
            self.stored[at] = None;
            self.note(at, before);
        }
    }

    fn at(&self, key: &Data) -> usize {
        self.keys.binary_search(key).expect("requests name only known keys")
    }

    fn show(&self, at: usize) -> Option<KeyValue> {
        self.stored[at].as_ref().map(|stored| KeyValue {
            key: self.keys[at].clone(),
            value: Some(stored.value.clone()),
            create: Some(Revision(stored.create)),
            modified: Some(Revision(stored.modified)),
            version: Some(Version(stored.version)),
            lease: Some(stored.lease),
        })
    }

    fn modified(&self, at: usize) -> Revision {
        Revision(self.stored[at].as_ref().map_or(0, |stored| stored.modified))
    }

    fn put(&mut self, put: &Put) -> PutResponse {
        let at = self.at(&put.key);
        let before = self.show(at);
        self.revision += 1;
        let (create, version) = match &self.stored[at] {
            Some(stored) => (stored.create, stored.version + 1),
            None => (self.revision, 1),
        };
        let value = put.value.clone();
        let lease = put.lease.unwrap_or_default();
        self.stored[at] =
            Some(StoredValue { lease, value, create, modified: self.revision, version });
        self.note(at, before.clone());
        PutResponse { prev_kv: put.prev_kv.then_some(before) }
    }

    fn range(&self, range: &Range) -> RangeResponse {
        let from = self.at(&range.key);
        let to = match &range.range_end {
            Some(end) => self.keys.partition_point(|key| key < end),
            None => from + 1,
        };
        let kvs: Vec<_> = (from..to).filter_map(|at| self.show(at)).collect();
        let count = kvs.len() as u64;
        RangeResponse { kvs: Some(kvs), count: Some(count), more: Some(false) }
    }

    fn delete(&mut self, delete: &DeleteRange) -> DeleteRangeResponse {
        let at = self.at(&delete.key);
        let before = self.show(at);
        self.stored[at] = None;
        let deleted = u64::from(before.is_some());
        self.revision += deleted;
        if before.is_some() {
            self.note(at, before.clone());
        }
        let shown = before.into_iter().filter(|_| delete.prev_kv).collect();
        DeleteRangeResponse { deleted: Some(deleted), prev_kvs: Some(shown) }
    }

    fn txn(&mut self, txn: &Txn) -> TxnResponse {
        let succeeded = txn.compare.iter().all(|compare| {
            compare.target == CompareTarget::Mod(self.modified(self.at(&compare.key)))
        });
        let branch = if succeeded { &txn.then } else { &txn.or_else };
        let responses = branch.iter().map(|op| self.carry_out(op)).collect();
        TxnResponse { succeeded: Some(succeeded), responses: Some(responses) }
    }

    fn carry_out(&mut self, op: &EtcdOp) -> EtcdResponse {
        match op {
            EtcdOp::Put(put) => EtcdResponse::Put(self.put(put)),
            EtcdOp::Range(range) => EtcdResponse::Range(self.range(range)),
            EtcdOp::DeleteRange(delete) => EtcdResponse::DeleteRange(self.delete(delete)),
            EtcdOp::Txn(txn) => EtcdResponse::Txn(self.txn(txn)),
            EtcdOp::LeaseRevoke { id } => {
                self.leases.iter_mut().for_each(|leases| leases.remove(*id));
                self.end(*id);
                EtcdResponse::Done {}
            }
            EtcdOp::LeaseGrant { id, .. } | EtcdOp::LeaseKeepAlive { id } => {
                let leases = self.leases.as_mut().expect("only workloads with leases request them");
                let is_renewed = matches!(op, EtcdOp::LeaseKeepAlive { .. });
                let is_there = !is_renewed || leases.ends.contains_key(id);
                if is_there {
                    let end = leases.now + LEASE_TTL_S as u64 * 1_000_000_000;
                    leases.ends.insert(*id, end);
                    leases.next = leases.next.min(end);
                }
                let ttl = Some(if is_there { LEASE_TTL_S } else { 0 });
                EtcdResponse::Lease(LeaseResponse { id: Some(*id), ttl })
            }
            other => unreachable!("{other:?} is never asked for"),
        }
    }
}

const LEASE_TTL_S: i64 = 1;

/// The live leases.
#[derive(Default)]
struct Leases {
    now: u64,
    /// No lease expires before this time.
    next: u64,
    /// The expiry time of each lease.
    ends: BTreeMap<LeaseId, u64>,
    /// The leases that clients know of.
    known: Vec<LeaseId>,
}

impl Leases {
    fn remove(&mut self, id: LeaseId) {
        self.ends.remove(&id);
        // Clients keep using some leases after their end.
        if id.0 % 8 != 0 {
            self.known.retain(|known| *known != id);
        }
    }

    /// Draws a lease operation in a tenth of all calls.
    fn draw_request(&self, random: &mut Random, key: &Data, value: &Data) -> Option<EtcdOp> {
        if !random.percent(10) {
            return None;
        }
        let id = LeaseId(1 + random.below(i64::MAX as u64) as i64);
        let what = random.below(100);
        let of = |known: &[LeaseId], random: &mut Random| known[random.index(known)];
        Some(match what {
            _ if self.known.is_empty() => EtcdOp::LeaseGrant { id, ttl: LEASE_TTL_S },
            0..15 => EtcdOp::LeaseGrant { id, ttl: LEASE_TTL_S },
            15..40 => EtcdOp::LeaseKeepAlive { id: of(&self.known, random) },
            40..50 => EtcdOp::LeaseRevoke { id: of(&self.known, random) },
            _ => {
                let lease = Some(of(&self.known, random));
                let (key, value) = (key.clone(), value.clone());
                EtcdOp::Put(Put { key, value, lease, ..Put::default() })
            }
        })
    }
}

impl Store for EtcdStore {
    fn advance_time(&mut self, now: u64) {
        let Some(leases) = &mut self.leases else { return };
        leases.now = now;
        if now < leases.next {
            return;
        }
        let over = leases.ends.iter().filter(|(_, end)| **end <= now);
        let over: Vec<LeaseId> = over.map(|(id, _)| *id).collect();
        let left = leases.ends.values().filter(|end| **end > now);
        leases.next = left.min().copied().unwrap_or(u64::MAX);
        for id in over {
            self.leases.iter_mut().for_each(|leases| leases.remove(id));
            self.end(id);
        }
    }

    fn refuse(&self, op: &Op) -> Option<&'static str> {
        let (
            Op::Etcd(EtcdOp::LeaseRevoke { id } | EtcdOp::Put(Put { lease: Some(id), .. })),
            Some(leases),
        ) = (op, &self.leases)
        else {
            return None;
        };
        (!leases.ends.contains_key(id)).then_some("etcdserver: requested lease not found")
    }

    fn learn(&mut self, answer: &OpResult) {
        if let (
            OpResult::Etcd(EtcdResult { response: EtcdResponse::Lease(lease), .. }),
            Some(leases),
        ) = (answer, &mut self.leases)
            && let Some(id) = lease.id.filter(|id| !leases.known.contains(id))
            && leases.ends.contains_key(&id)
        {
            leases.known.push(id);
        }
    }

    fn changes(&mut self) -> Vec<WatchEvent> {
        std::mem::take(&mut self.changes)
    }

    fn draw_request(&mut self, random: &mut Random, values: &mut Values) -> Op {
        let at = random.index(&self.keys);
        let key = self.keys[at].clone();
        if let Some(leases) = &self.leases {
            let value = format!("v{}", values.next(random)).into();
            if let Some(op) = leases.draw_request(random, &key, &value) {
                return op.into();
            }
        }
        let mut put = |random: &mut Random, prev_kv| {
            let value = format!("v{}", values.next(random)).into();
            EtcdOp::Put(Put { key: key.clone(), value, prev_kv, ..Put::default() })
        };
        Op::Etcd(match random.below(100) {
            0..40 => {
                let prev_kv = random.percent(10);
                put(random, prev_kv)
            }
            40..75 => {
                let serializable = random.percent(10);
                EtcdOp::Range(Range { key, serializable, ..Range::default() })
            }
            75..80 => {
                // All keys begin with a k.
                let end = self.keys.get(at + KEYS_PER_RANGE).cloned();
                let range_end = Some(end.unwrap_or_else(|| Data::short(b"l")));
                EtcdOp::Range(Range { key, range_end, ..Range::default() })
            }
            80..88 => {
                let prev_kv = random.percent(25);
                EtcdOp::DeleteRange(DeleteRange { key, range_end: None, prev_kv })
            }
            _ => {
                let then = vec![put(random, false)];
                let or_else = vec![EtcdOp::Range(Range { key: key.clone(), ..Range::default() })];
                let target = CompareTarget::Mod(self.modified(at));
                let compare = Compare { key, range_end: None, op: Relation::Equal, target };
                EtcdOp::Txn(Txn { compare: vec![compare], then, or_else })
            }
        })
    }

    fn answer(&mut self, op: &Op) -> OpResult {
        let Op::Etcd(op) = op else { unreachable!("`draw_request` made the request") };
        let response = self.carry_out(op);
        let revision = Some(Revision(self.revision));
        OpResult::Etcd(EtcdResult { revision, member: None, term: None, response })
    }
}
