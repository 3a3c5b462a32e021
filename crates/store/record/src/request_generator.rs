//! Draws a client's requests.

use std::ops;
use std::sync::Arc;

use quorate_history::{
    Compare, CompareTarget, Data, DeleteRange, EtcdOp, EtcdResponse, LeaseId, Put, Range, Relation,
    Sort, SortOrder, SortTarget, Txn,
};
use rand::RngExt as _;

use crate::observed_state::ObservedState;
use crate::operation_mix::{OperationMix, RequestKind, Rng, choose};
use crate::padded_values;
use crate::settings::Feature;

/// A client forgets its oldest lease beyond this number, which then expires with its keys.
const MAX_LEASES: usize = 3;
/// The times to live that clients ask for, in seconds.
const LEASE_TTLS: [i64; 6] = [1, 2, 2, 3, 5, 30];
const MAX_TXN_DEPTH: u32 = 2;
/// Well below etcd's limit of 128 operations.
const MAX_PUTS_PER_TXN: usize = 64;

/// A client's next action.
#[derive(Debug)]
pub(crate) enum Action {
    Request(EtcdOp),
    /// Reads these keys page by page.
    ListInPages(Range),
    Defragment,
}

/// The parameters that make a client's values and lease ids unique.
#[derive(Clone, Debug)]
pub(crate) struct UniqueIds {
    /// Consists of digits and dots.
    pub(crate) value_prefix: String,
    /// The id of the client's first lease, and the distance to its next.
    pub(crate) first_lease: i64,
    pub(crate) lease_step: i64,
}

/// One client's source of requests.
pub(crate) struct Generator {
    mix: Arc<OperationMix>,
    rng: Rng,
    unique_ids: UniqueIds,
    values: u64,
    grants: i64,
    /// The leases that were granted to the client, the oldest first.
    leases: Vec<LeaseId>,
}

impl Generator {
    pub(crate) const fn new(mix: Arc<OperationMix>, rng: Rng, unique_ids: UniqueIds) -> Self {
        Self { mix, rng, unique_ids, values: 0, grants: 0, leases: Vec::new() }
    }

    /// Draws an action of a kind that `is_allowed`, which has to allow [`RequestKind::Get`].
    pub(crate) fn next(
        &mut self,
        seen: &ObservedState,
        is_allowed: impl Fn(RequestKind) -> bool,
    ) -> Action {
        let needs_lease = |kind| {
            matches!(kind, RequestKind::KeepAlive | RequestKind::TimeToLive | RequestKind::Revoke)
        };
        let is_possible = |kind| is_allowed(kind) && !(needs_lease(kind) && self.leases.is_empty());
        let mut kinds = self.mix.weights.iter().filter(|(kind, _)| is_possible(*kind));
        let total: u32 = kinds.clone().map(|(_, weight)| weight).sum();
        let (ticket, mut sum) = (self.rng.random_range(0..total), 0);
        let drawn = kinds.find(|(_, weight)| {
            sum += weight;
            ticket < sum
        });
        let (kind, _) = *drawn.expect("a ticket lies below the sum of the weights");
        self.action(kind, seen)
    }

    /// Transactions that together put every key, so that every watch has an event to wait for.
    pub(crate) fn final_writes(&mut self) -> Vec<EtcdOp> {
        let numbers: Vec<u32> = (0..self.mix.keys.count).collect();
        let txn = |numbers: &[u32]| {
            let put = |&number: &u32| {
                let (key, value) = (self.mix.keys.key(number), self.value_of(0));
                EtcdOp::Put(Put { key, value, prev_kv: true, ..Put::default() })
            };
            EtcdOp::Txn(Txn { then: numbers.iter().map(put).collect(), ..Txn::default() })
        };
        numbers.chunks(MAX_PUTS_PER_TXN).map(txn).collect()
    }

    pub(crate) fn single_write(&mut self) -> Vec<EtcdOp> {
        vec![EtcdOp::Put(self.put(self.mix.keys.key(0)))]
    }

    /// Tracks the client's leases. The client keeps using some that are gone, which the store has
    /// to refuse.
    pub(crate) fn note_outcome(&mut self, op: &EtcdOp, outcome: Result<&EtcdResponse, &str>) {
        let is_gone = match outcome {
            Ok(EtcdResponse::Lease(lease)) => lease.ttl.is_some_and(|ttl| ttl <= 0),
            Ok(_) => matches!(op, EtcdOp::LeaseRevoke { .. }),
            Err(message) => message.contains("lease not found"),
        };
        match *op {
            EtcdOp::LeaseGrant { id, .. } if outcome.is_ok() => {
                self.leases.push(id);
                self.leases.drain(..self.leases.len().saturating_sub(MAX_LEASES));
            }
            EtcdOp::LeaseRevoke { id }
            | EtcdOp::LeaseKeepAlive { id }
            | EtcdOp::LeaseTimeToLive { id }
            | EtcdOp::Put(Put { lease: Some(id), .. })
                if is_gone && self.rng.random_ratio(2, 3) =>
            {
                self.leases.retain(|lease| *lease != id);
            }
            _ => {}
        }
    }

    fn action(&mut self, kind: RequestKind, seen: &ObservedState) -> Action {
        let mix = Arc::clone(&self.mix);
        let (keys, back) = (&mix.keys, mix.max_revisions_back);
        let key = keys.any(&mut self.rng);
        Action::Request(match kind {
            RequestKind::Put => EtcdOp::Put(self.put(key)),
            RequestKind::PutKeeping => EtcdOp::Put(self.put_keeping(key)),
            RequestKind::Delete => self.delete((key, None)),
            RequestKind::DeleteRange => {
                let range = keys.any_range(&mut self.rng);
                self.delete(range)
            }
            RequestKind::Get => get(key),
            RequestKind::List => EtcdOp::Range(self.list(seen)),
            RequestKind::ListInPages => {
                let limit = self.rng.random_range(1..=keys.count.div_ceil(3)).into();
                return Action::ListInPages(Range { limit, ..keys.list() });
            }
            RequestKind::SerializableRead => {
                EtcdOp::Range(Range { serializable: true, ..self.read(seen) })
            }
            RequestKind::ReadAtRevision => EtcdOp::Range(Range {
                at: Some(seen.any_revision(&mut self.rng, back)),
                serializable: self.sometimes(Feature::SerializableReads, 5),
                ..self.read(seen)
            }),
            RequestKind::Guarded => EtcdOp::Txn(self.guarded(key, seen)),
            RequestKind::PutMany => EtcdOp::Txn(self.put_many()),
            RequestKind::ReadOnlyTxn => EtcdOp::Txn(self.read_only_txn(seen)),
            RequestKind::AnyTxn => {
                let first = self.rng.random_range(0..keys.count.div_ceil(2));
                EtcdOp::Txn(self.any_txn(seen, &mut (first..keys.count), 0))
            }
            RequestKind::PutWithLease if !self.leases.is_empty() => {
                EtcdOp::Put(Put { lease: Some(self.lease()), ..self.put(key) })
            }
            RequestKind::Grant | RequestKind::PutWithLease => {
                let id =
                    LeaseId(self.unique_ids.first_lease + self.grants * self.unique_ids.lease_step);
                self.grants += 1;
                EtcdOp::LeaseGrant { id, ttl: choose(&mut self.rng, &LEASE_TTLS) }
            }
            RequestKind::KeepAlive => EtcdOp::LeaseKeepAlive { id: self.lease() },
            RequestKind::TimeToLive => EtcdOp::LeaseTimeToLive { id: self.lease() },
            RequestKind::Revoke => EtcdOp::LeaseRevoke { id: self.lease() },
            RequestKind::Compact if self.rng.random_ratio(1, 10) => {
                EtcdOp::Compact { at: seen.any_revision(&mut self.rng, back) }
            }
            RequestKind::Compact => {
                EtcdOp::Compact { at: seen.recent_revision(&mut self.rng, back) }
            }
            RequestKind::Defragment => return Action::Defragment,
        })
    }

    /// True with probability 1/`one_in`, if the run has the feature.
    fn sometimes(&mut self, feature: Feature, one_in: u32) -> bool {
        self.rng.random_ratio(1, one_in) && self.mix.has(feature)
    }

    fn lease(&mut self) -> LeaseId {
        choose(&mut self.rng, &self.leases)
    }

    fn value_of(&mut self, padding_bytes: usize) -> Data {
        self.values += 1;
        padded_values::short_form(
            &format!("{}.{}", self.unique_ids.value_prefix, self.values),
            padding_bytes,
        )
    }

    fn put(&mut self, key: Data) -> Put {
        let is_padded = self.rng.random_ratio(self.mix.padded_percent, 100);
        let padding_bytes = self.rng.random_range(1..=self.mix.max_padding_bytes);
        let value = self.value_of(if is_padded { padding_bytes } else { 0 });
        Put { key, value, prev_kv: self.rng.random(), ..Put::default() }
    }

    /// A put within a transaction, at times with a lease.
    fn put_in_txn(&mut self, key: Data) -> EtcdOp {
        let has_lease = !self.leases.is_empty() && self.rng.random_ratio(1, 8);
        EtcdOp::Put(Put { lease: has_lease.then(|| self.lease()), ..self.put(key) })
    }

    fn put_keeping(&mut self, key: Data) -> Put {
        let (ignore_value, ignore_lease) =
            choose(&mut self.rng, &[(true, false), (false, true), (true, true)]);
        let put = Put { ignore_value, ignore_lease, ..self.put(key) };
        if ignore_value { Put { value: Data::default(), ..put } } else { put }
    }

    /// A deletion, or a read if deletions are left out.
    fn delete(&mut self, (key, range_end): (Data, Option<Data>)) -> EtcdOp {
        if !self.mix.allows(Feature::Deletions) {
            return EtcdOp::Range(Range { key, range_end, ..Range::default() });
        }
        EtcdOp::DeleteRange(DeleteRange { key, range_end, prev_kv: self.rng.random() })
    }

    /// A read of one key, or a list.
    fn read(&mut self, seen: &ObservedState) -> Range {
        let key = self.mix.keys.any(&mut self.rng);
        if self.rng.random() { Range { key, ..Range::default() } } else { self.list(seen) }
    }

    /// A range; in half of the cases with options.
    fn list(&mut self, seen: &ObservedState) -> Range {
        use SortTarget::{Create, Key, Mod, Value, Version};
        let rng = &mut self.rng;
        let (key, range_end) = self.mix.keys.any_range(rng);
        if rng.random() {
            return Range { key, range_end, ..Range::default() };
        }
        let sort = Sort {
            target: choose(rng, &[Key, Version, Create, Mod, Value]),
            order: choose(rng, &[SortOrder::None, SortOrder::Ascend, SortOrder::Descend]),
        };
        let back = self.mix.max_revisions_back;
        let [min_mod, max_mod, min_create, max_create] =
            [(); 4].map(|()| rng.random_ratio(1, 10).then(|| seen.recent_revision(rng, back)));
        Range {
            key,
            range_end,
            limit: rng.random_range(0..8_u64).saturating_sub(3),
            count_only: rng.random_ratio(1, 8),
            keys_only: rng.random_ratio(1, 5),
            sort: rng.random::<bool>().then_some(sort),
            min_mod,
            max_mod,
            min_create,
            max_create,
            ..Range::default()
        }
    }

    fn guarded(&mut self, key: Data, seen: &ObservedState) -> Txn {
        let modified = seen.key(&key).and_then(|kv| kv.modified);
        let target = CompareTarget::Mod(modified.unwrap_or_default());
        let write = if modified.is_some() && self.rng.random_ratio(1, 4) {
            self.delete((key.clone(), None))
        } else {
            self.put_in_txn(key.clone())
        };
        let compare = Compare { key: key.clone(), range_end: None, op: Relation::Equal, target };
        Txn { compare: vec![compare], then: vec![write], or_else: vec![get(key)] }
    }

    fn put_many(&mut self) -> Txn {
        let count = self.mix.keys.count;
        let first = self.rng.random_range(0..count);
        // With one put more than there are keys, a key is written twice, which the store has to
        // refuse.
        let max_puts = if self.rng.random_ratio(1, 20) { count + 1 } else { count };
        let puts = self.rng.random_range(2..=8).min(max_puts);
        let put = |index| self.put_in_txn(self.mix.keys.key((first + index) % count));
        Txn { then: (0..puts).map(put).collect(), ..Txn::default() }
    }

    fn read_only_txn(&mut self, seen: &ObservedState) -> Txn {
        let serializable = self.sometimes(Feature::SerializableReads, 4);
        let [then, or_else] = [(); 2].map(|()| {
            let reads = 0..self.rng.random_range(1..=3);
            let read = |_| EtcdOp::Range(Range { serializable, ..self.read_in_txn(seen) });
            reads.map(read).collect()
        });
        Txn { compare: self.comparisons(seen), then, or_else }
    }

    fn read_in_txn(&mut self, seen: &ObservedState) -> Range {
        let at = seen.any_revision(&mut self.rng, self.mix.max_revisions_back);
        Range { at: self.sometimes(Feature::OldRevisions, 8).then_some(at), ..self.read(seen) }
    }

    /// Each write takes its keys from the front of `unwritten`, since etcd refuses a transaction
    /// that may write a key twice.
    fn any_txn(
        &mut self,
        seen: &ObservedState,
        unwritten: &mut ops::Range<u32>,
        depth: u32,
    ) -> Txn {
        let mut of_else = unwritten.clone();
        let then = self.branch(seen, unwritten, depth, 1);
        let or_else = self.branch(seen, &mut of_else, depth, 0);
        unwritten.start = unwritten.start.max(of_else.start);
        Txn { compare: self.comparisons(seen), then, or_else }
    }

    fn branch(
        &mut self,
        seen: &ObservedState,
        unwritten: &mut ops::Range<u32>,
        depth: u32,
        min_ops: u32,
    ) -> Vec<EtcdOp> {
        let mix = Arc::clone(&self.mix);
        let length = self.rng.random_range(min_ops..=3);
        let op = |_| {
            let kind = self.rng.random_range(0..12);
            if kind < 2 && depth < MAX_TXN_DEPTH {
                return EtcdOp::Txn(self.any_txn(seen, unwritten, depth + 1));
            }
            let Some(number) = (kind >= 5).then(|| unwritten.next()).flatten() else {
                return EtcdOp::Range(self.read_in_txn(seen));
            };
            match kind {
                5 => self.delete((mix.keys.key(number), None)),
                6 => {
                    let last = unwritten.next().unwrap_or(number);
                    self.delete(mix.keys.range(number..last + 1))
                }
                _ => self.put_in_txn(mix.keys.key(number)),
            }
        };
        (0..length).map(op).collect()
    }

    /// Comparisons with what the client last saw, so that they come out either way.
    fn comparisons(&mut self, seen: &ObservedState) -> Vec<Compare> {
        use Relation::{Equal, Greater, Less, NotEqual};
        let (rng, keys) = (&mut self.rng, &self.mix.keys);
        let count = choose(rng, &[0, 1, 1, 2]);
        let comparison = |_| {
            let (key, range_end) = keys.any_key_or_range(rng, 6);
            let kv = seen.key(&key).cloned().unwrap_or_default();
            let target = match rng.random_range(0..5) {
                0 => CompareTarget::Version(kv.version.unwrap_or_default()),
                1 => CompareTarget::Create(kv.create.unwrap_or_default()),
                2 => CompareTarget::Mod(kv.modified.unwrap_or_default()),
                3 => CompareTarget::Value(kv.value.unwrap_or_default()),
                _ => CompareTarget::Lease(kv.lease.unwrap_or_default()),
            };
            let op = choose(rng, &[Equal, Equal, NotEqual, Less, Greater]);
            Compare { key, range_end, op, target }
        };
        (0..count).map(comparison).collect()
    }
}

fn get(key: Data) -> EtcdOp {
    EtcdOp::Range(Range { key, ..Range::default() })
}
