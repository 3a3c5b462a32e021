//! A multi-version database under Elle's workloads: transactions of one to four reads and writes on
//! a few keys, each of which is retired after some writes, so that lists stay short.

use std::collections::{BTreeMap, VecDeque};

use quorate_history::{
    Consistency, Data, Isolation, KvOp, KvResult, Op, OpResult, Precedence, Step,
};

use super::random::Random;
use super::{CLIENT_TIMEOUT_NS, MAX_DELAY_NS, Store, Values};

const MAX_OPERATIONS: u64 = 4;
const WRITES_PER_KEY: u64 = 32;
/// Where neither sessions nor real time count, a snapshot may be this much older than its
/// transaction.
const MAX_STALENESS_NS: u64 = 2 * MAX_DELAY_NS;

/// Elle's workloads of transactions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum TransactionKind {
    /// Appends to lists, and reads of whole lists.
    ListAppend,
    /// Writes and reads of registers.
    RwRegister,
}

impl TransactionKind {
    /// Elle's name.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::ListAppend => "list-append",
            Self::RwRegister => "rw-register",
        }
    }
}

pub(super) struct Database {
    kind: TransactionKind,
    level: Consistency,
    now: u64,
    /// The keys in use, each with the number of its writes.
    active: Vec<(u64, u64)>,
    next_key: u64,
    /// The other keys that an open transaction may use, each with the time of its last request.
    retired: VecDeque<(u64, Data)>,
    /// The committed versions of each key, with their times.
    versions: BTreeMap<Data, Vec<(u64, Data)>>,
}

impl Database {
    pub(super) fn new(kind: TransactionKind, level: Consistency, keys: u64) -> Self {
        let active = (0..keys).map(|key| (key, 0)).collect();
        Self {
            kind,
            level,
            now: 0,
            active,
            next_key: keys,
            retired: VecDeque::new(),
            versions: BTreeMap::new(),
        }
    }

    fn micro_operation(&mut self, random: &mut Random, values: &mut Values) -> KvOp {
        let slot = random.index(&self.active);
        let key = Data::from(self.active[slot].0.to_string());
        if random.percent(50) {
            return KvOp::Get { key };
        }
        self.active[slot].1 += 1;
        let writes = self.active[slot].1;
        if writes == WRITES_PER_KEY {
            self.active[slot] = (self.next_key, 0);
            self.next_key += 1;
            self.retired.push_back((self.now, key.clone()));
        }
        let value = if values.different.is_some() { values.next(random) } else { writes };
        match self.kind {
            TransactionKind::ListAppend => KvOp::Append { key, value: format!("{value} ").into() },
            TransactionKind::RwRegister => KvOp::Put { key, value: value.to_string().into() },
        }
    }

    fn value_at(&self, key: &Data, time: u64) -> Data {
        let mut versions = self.versions.get(key).into_iter().flatten();
        versions
            .rfind(|version| version.0 <= time)
            .map(|version| version.1.clone())
            .unwrap_or_default()
    }

    /// Commits a transaction, whose reads see the times that `snapshot` returns.
    fn commit(&mut self, ops: &[KvOp], mut snapshot: impl FnMut() -> u64) -> OpResult {
        let mut written = BTreeMap::<&Data, Data>::new();
        let responses = ops.iter().map(|op| {
            let stored = |time| {
                written.get(op.key()).cloned().unwrap_or_else(|| self.value_at(op.key(), time))
            };
            let (value, response) = match op {
                KvOp::Append { value, .. } => {
                    ([&stored(self.now)[..], value].concat().into(), KvResult::Append {})
                }
                KvOp::Put { value, .. } => (value.clone(), KvResult::Put {}),
                _ => return KvResult::Get { value: Some(stored(snapshot())) },
            };
            written.insert(op.key(), value);
            response
        });
        let responses = Some(responses.collect());
        for (key, value) in written {
            self.versions.entry(key.clone()).or_default().push((self.now, value));
        }
        KvResult::Txn { responses }.into()
    }
}

fn micro_operations(op: &Op) -> &[KvOp] {
    let Op::Kv(KvOp::Txn { ops }) = op else { unreachable!("`draw_request` made the request") };
    ops
}

impl Store for Database {
    fn draw_request(&mut self, random: &mut Random, values: &mut Values) -> Op {
        let count = 1 + random.below(MAX_OPERATIONS);
        KvOp::Txn { ops: (0..count).map(|_| self.micro_operation(random, values)).collect() }.into()
    }

    fn answer(&mut self, op: &Op) -> OpResult {
        self.commit(micro_operations(op), || u64::MAX)
    }

    fn execute(&mut self, op: &Op, invoked: u64, random: &mut Random) -> Step {
        let (ops, now) = (micro_operations(op), self.now);
        let may_be_stale = self.level.precedence() == Precedence::Unordered;
        let snapshot =
            invoked.saturating_sub(if may_be_stale { random.below(MAX_STALENESS_NS) } else { 0 });
        let mut writes = ops.iter().filter(|op| !matches!(op, KvOp::Get { .. }));
        let has_changed = |op: &KvOp| {
            self.versions
                .get(op.key())
                .and_then(|versions| versions.last())
                .is_some_and(|it| it.0 > snapshot)
        };
        Step::Ok(match self.level.isolation() {
            Isolation::Serializable if !may_be_stale || writes.next().is_some() => self.answer(op),
            Isolation::ReadUncommitted | Isolation::ReadCommitted => {
                self.commit(ops, || snapshot + random.below(now - snapshot + 1))
            }
            _ if writes.any(has_changed) => return Step::Fail("write conflict".into()),
            _ => self.commit(ops, || snapshot),
        })
    }

    fn advance_time(&mut self, now: u64) {
        // A key's time was that of the last effect before its request, so the margin is wide.
        while let Some((_, key)) =
            self.retired.front().filter(|it| it.0 + 100 * CLIENT_TIMEOUT_NS < now)
        {
            self.versions.remove(key);
            self.retired.pop_front();
        }
        self.now = now;
    }
}
