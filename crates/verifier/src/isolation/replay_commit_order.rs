//! Carries out the writes of transactions in a given order, and checks each read by the definition
//! of a level.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use quorate_history::{Consistency, Data, Effect, Isolation, Precedence};

use super::{Function, MicroOp, Transactions};

/// The number of commits up to a point; a transaction's rank is that just after its own.
type Rank = usize;

/// The committed versions of a key, each with the rank of its writer. The first one is the initial
/// value.
struct Versions {
    /// Appended versions share their bytes.
    bytes: Vec<u8>,
    all: Vec<(Rank, Range<usize>)>,
}

impl Versions {
    fn newest_first(&self, until: Rank) -> impl Iterator<Item = (Rank, &[u8])> {
        let known = &self.all[..self.all.partition_point(|version| version.0 <= until)];
        known.iter().rev().map(|(rank, range)| (*rank, &self.bytes[range.clone()]))
    }

    fn at(&self, rank: Rank) -> (Rank, &[u8]) {
        self.newest_first(rank).next().expect("the initial version has rank 0")
    }

    fn write(&mut self, rank: Rank, op: &MicroOp) {
        let latest = self.all.last().expect("there is an initial version").1.start;
        let start = if op.f == Function::Append { latest } else { self.bytes.len() };
        self.bytes.extend(&op.value[..]);
        self.all.pop_if(|version| version.0 == rank);
        self.all.push((rank, start..self.bytes.len()));
    }
}

struct Execution<'t> {
    history: &'t Transactions,
    level: Consistency,
    /// The transaction of each rank, from 1 on.
    order: Vec<usize>,
    keys: BTreeMap<&'t Data, Versions>,
}

pub(super) fn follow(
    history: &Transactions,
    level: Consistency,
    order: &[Effect],
) -> Result<(), String> {
    let (order, ranks) = ranks(history, order)?;
    let earliest = earliest_snapshots(history, level, &ranks);
    let initial = |key| {
        let bytes = history.initial(key).to_vec();
        (key, Versions { all: vec![(0, 0..bytes.len())], bytes })
    };
    let mut keys: BTreeMap<_, _> = history.writes.keys().map(initial).collect();
    for (&txn, rank) in order.iter().zip(1..) {
        let (id, ops) = (history.all[txn].id, &history.all[txn].ops);
        if earliest[txn] >= rank {
            return Err(format!("operation {id} comes before one that {level} puts first"));
        }
        for op in ops.iter().filter(|op| !op.is_read()) {
            let versions = keys.get_mut(&op.key).filter(|_| op.f != Function::Other);
            versions
                .ok_or_else(|| format!("the effect of operation {id} is not known"))?
                .write(rank, op);
        }
    }
    let execution = Execution { history, level, order, keys };
    let first_that_fails =
        |fits: &dyn Fn(Rank) -> bool| (1..=execution.order.len()).find(|&rank| !fits(rank));
    let has_snapshot = |rank: Rank| match level.isolation() {
        Isolation::Serializable => execution.has_snapshot(rank, rank - 1),
        _ => execution.has_snapshot(rank, earliest[execution.order[rank - 1]]),
    };
    // Snapshots prove all weaker levels, even if values do not identify their writers.
    let wrong = first_that_fails(&has_snapshot).and_then(|wrong| match level.isolation() {
        Isolation::Snapshot | Isolation::Serializable => Some(wrong),
        Isolation::ReadAtomic | Isolation::Causal => {
            first_that_fails(&|it| execution.sees_whole_transactions(it))
        }
        Isolation::ReadCommitted => first_that_fails(&|it| execution.reads_committed(it)),
        Isolation::ReadUncommitted => first_that_fails(&|it| execution.reads_written(it, &ranks)),
    });
    wrong.map_or(Ok(()), |rank| {
        let id = history.all[execution.order[rank - 1]].id;
        Err(format!("in this order {level} does not allow operation {id}"))
    })
}

/// The transactions in order, and the rank of each, which is 0 if it has not taken effect.
fn ranks(history: &Transactions, effects: &[Effect]) -> Result<(Vec<usize>, Vec<Rank>), String> {
    let setup: Vec<_> = history.setup.iter().copied().map(Effect::Operation).collect();
    let (mut order, mut ranks) = (Vec::new(), vec![0; history.all.len()]);
    for effect in effects.strip_prefix(&setup[..]).unwrap_or(effects) {
        let Effect::Operation(id) = effect else { return Err("there are no leases".to_owned()) };
        let txn = history
            .positions
            .get(id)
            .filter(|&&txn| ranks[txn] == 0 && !history.all[txn].has_failed);
        let &txn = txn.ok_or_else(|| {
            format!("operation {id} is repeated, failed, or is not in the history")
        })?;
        order.push(txn);
        ranks[txn] = order.len();
    }
    match history.all.iter().zip(&ranks).find(|(txn, rank)| txn.completed.is_some() && **rank == 0)
    {
        Some((txn, _)) => Err(format!("operation {} committed, and is not in the order", txn.id)),
        None => Ok((order, ranks)),
    }
}

/// For each transaction, the highest rank of those that precede it by session or real time.
fn earliest_snapshots(history: &Transactions, level: Consistency, ranks: &[Rank]) -> Vec<Rank> {
    let (mut sessions, mut running, mut past) = (BTreeMap::new(), BTreeSet::new(), 0);
    let each = history.all.iter().zip(ranks).map(|(txn, &rank)| {
        while let Some(&(_, rank)) =
            running.first().filter(|&&(completed, _)| completed < txn.invoked)
        {
            past = Rank::max(past, rank);
            running.pop_first();
        }
        let session = sessions.get(&txn.client).copied().unwrap_or(0);
        if let Some(completed) = txn.completed {
            running.insert((completed, rank));
            sessions.insert(txn.client, rank.max(session));
        }
        match level.precedence() {
            Precedence::Unordered => 0,
            Precedence::Session => session,
            Precedence::RealTime => past,
        }
    });
    each.collect()
}

/// The value of a key after each of a transaction's operations on it.
fn states<'o>(
    ops: &'o [MicroOp],
    key: &Data,
    start: &[u8],
) -> impl Iterator<Item = (&'o MicroOp, Vec<u8>)> {
    ops.iter().filter(move |op| op.key == *key).scan(start.to_vec(), |held, op| {
        match op.f {
            Function::Write => *held = op.value.to_vec(),
            Function::Append => held.extend(&op.value[..]),
            _ => {}
        }
        Some((op, held.clone()))
    })
}

/// Whether a transaction that begins with this value of a key reads what it did.
fn explains(ops: &[MicroOp], key: &Data, start: &[u8]) -> bool {
    states(ops, key, start).all(|(op, held)| !op.is_read() || op.accepts(&held))
}

impl Execution<'_> {
    fn ops(&self, rank: Rank) -> &[MicroOp] {
        &self.history.all[self.order[rank - 1]].ops
    }

    fn reads(&self, rank: Rank) -> impl Iterator<Item = &MicroOp> {
        self.ops(rank).iter().filter(|op| op.is_read())
    }

    /// Whether one state from `earliest` on explains all reads, and no key that the transaction
    /// writes has changed since then.
    fn has_snapshot(&self, rank: Rank, earliest: Rank) -> bool {
        let ops = self.ops(rank);
        let overwritten =
            ops.iter().filter(|op| !op.is_read()).map(|op| self.keys[&op.key].at(rank - 1).0);
        let (earliest, mut snapshot) = (overwritten.fold(earliest, Rank::max), rank - 1);
        loop {
            let mut versions =
                self.reads(rank).map(|op| (&op.key, self.keys[&op.key].at(snapshot)));
            match versions.find(|(key, (_, value))| !explains(ops, key, value)) {
                None => return true,
                Some((_, (writer, _))) if writer <= earliest => return false,
                Some((_, (writer, _))) => snapshot = writer - 1,
            }
        }
    }

    /// Whether each read returned an earlier committed version, or one that the transaction had
    /// written.
    fn reads_committed(&self, rank: Rank) -> bool {
        let ops = self.ops(rank);
        ops.iter().enumerate().filter(|(_, op)| op.is_read()).all(|(index, op)| {
            let versions = &self.keys[&op.key];
            states(&ops[..index], &op.key, versions.at(rank - 1).1)
                .any(|(_, held)| op.accepts(&held))
                || versions.newest_first(rank - 1).any(|(_, value)| op.accepts(value))
        })
    }

    /// Whether somebody wrote each value that was read, and lists show their committed elements in
    /// order.
    fn reads_written(&self, rank: Rank, ranks: &[Rank]) -> bool {
        self.reads(rank).all(|op| {
            let writes = &self.history.writes[&op.key];
            if !writes.is_list {
                return op.f == Function::ReadOther
                    || op.accepts(self.history.initial(&op.key))
                    || writes.with_value(&op.value).next().is_some();
            }
            writes.elements(&op.value).is_some_and(|elements| {
                let committed = elements.into_iter().filter(|&(txn, _)| ranks[txn] > 0);
                let text =
                    committed.flat_map(|(txn, index)| &self.history.all[txn].ops[index].value[..]);
                self.keys[&op.key].bytes.starts_with(&text.copied().collect::<Vec<_>>())
            })
        })
    }

    /// For each key that a transaction read from others, the rank of the version's writer.
    fn sources(&self, rank: Rank) -> Option<Vec<(&Data, Rank)>> {
        let (ops, mut sources) = (self.ops(rank), Vec::new());
        for MicroOp { key, .. } in self.reads(rank) {
            let (source, _) =
                self.keys[key].newest_first(rank - 1).find(|it| explains(ops, key, it.1))?;
            let first = ops.iter().find(|op| op.key == *key)?;
            sources.extend((first.f != Function::Write).then_some((key, source)));
        }
        Some(sources)
    }

    /// Whether the transaction sees none that wrote a later version of a key than it read.
    fn sees_whole_transactions(&self, rank: Rank) -> bool {
        let Some(sources) = self.sources(rank).filter(|_| self.reads_committed(rank)) else {
            return false;
        };
        let writers = |key, until| self.keys[key].newest_first(until).map(|version| version.0);
        let newer =
            |&(key, source)| writers(key, rank - 1).take_while(move |&writer| writer > source);
        let missed: BTreeSet<Rank> = sources.iter().flat_map(newer).collect();
        let Some(&oldest) = missed.first() else { return true };
        // Going back in the order meets each transaction after all that can see it. Of the
        // observers in one session, or in all, the one that was invoked last has the most
        // predecessors.
        let (mut seen, mut observers) = (BTreeSet::from([rank]), BTreeMap::new());
        for current in (oldest..=rank).rev() {
            let txn = self.order[current - 1];
            let group = (self.level.precedence() == Precedence::Session)
                .then_some(self.history.all[txn].client);
            let is_before = |&observer: &usize| self.history.precedes(self.level, txn, observer);
            if !seen.contains(&current) && !observers.get(&group).is_some_and(is_before) {
                continue;
            }
            if missed.contains(&current) {
                return false;
            }
            if current == rank || self.level.isolation() == Isolation::Causal {
                observers.entry(group).and_modify(|last| *last = txn.max(*last)).or_insert(txn);
                for (key, source) in self.sources(current).unwrap_or_default() {
                    let shown = if self.history.writes[key].is_register { 1 } else { usize::MAX };
                    seen.extend(
                        writers(key, source).take(shown).take_while(|&writer| writer >= oldest),
                    );
                }
            }
        }
        true
    }
}
