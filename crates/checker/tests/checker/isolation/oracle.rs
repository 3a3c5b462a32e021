//! The levels by their definitions: tries every order of commits, every outcome of the unknown
//! transactions, every snapshot and every set of visible transactions. It knows no dependencies and
//! no cycles.

use quorate_history::{Consistency, Isolation, Precedence};

use super::random_histories::{Case, KEYS, MicroOp, Outcome, Shape, State, Txn};

/// Positions in the order so far, as bits.
type Visible = u32;

pub(super) fn holds(case: &Case, level: Consistency) -> bool {
    Search { case, level, order: Vec::new(), states: vec![State::default()] }.extend()
}

struct Search<'c> {
    case: &'c Case,
    level: Consistency,
    order: Vec<(usize, Visible)>,
    /// The state before each commit, and after the last.
    states: Vec<State>,
}

fn writes(txn: &Txn) -> impl Iterator<Item = (usize, u8)> {
    txn.ops.iter().filter_map(|(key, op)| {
        if let MicroOp::Write(value) = op { Some((*key, *value)) } else { None }
    })
}

fn accepts(op: &MicroOp, held: &[u8]) -> bool {
    match op {
        MicroOp::Read(read) => read == held,
        MicroOp::Mismatch(expected) => expected != held,
        MicroOp::Write(_) => true,
    }
}

impl Search<'_> {
    fn extend(&mut self) -> bool {
        let txns = &self.case.txns;
        let left: Vec<_> = (0..txns.len())
            .filter(|&it| txns[it].outcome != Outcome::Fail && !self.has(it))
            .collect();
        if left.iter().all(|&it| txns[it].outcome != Outcome::Ok)
            && self.reads_only_what_was_written()
        {
            return true;
        }
        left.iter().any(|&next| {
            let is_ready = !left.iter().any(|&other| self.precedes(other, next));
            let Some(visible) = is_ready.then(|| self.allows(next)).flatten() else { return false };
            let mut state = self.states[self.order.len()].clone();
            writes(&txns[next])
                .for_each(|(key, value)| self.case.shape.write(&mut state[key], value));
            self.states.push(state);
            self.order.push((next, visible));
            let is_complete = self.extend();
            self.order.pop();
            self.states.pop();
            is_complete
        })
    }

    fn has(&self, txn: usize) -> bool {
        self.order.iter().any(|it| it.0 == txn)
    }

    fn precedes(&self, first: usize, second: usize) -> bool {
        let (a, b) = (&self.case.txns[first], &self.case.txns[second]);
        a.outcome == Outcome::Ok
            && match self.level.precedence() {
                Precedence::Unordered => false,
                Precedence::Session => a.client == b.client && first < second,
                Precedence::RealTime => a.completed < b.invoked,
            }
    }

    /// The reads of an unanswered transaction are not known, but the comparison of a
    /// compare-and-set is.
    fn is_observed(&self, txn: &Txn) -> bool {
        txn.outcome == Outcome::Ok || self.case.shape == Shape::SingleOperations
    }

    /// The smallest set of transactions that the next one may see.
    fn allows(&self, next: usize) -> Option<Visible> {
        let (txn, count) = (&self.case.txns[next], self.order.len());
        let those = |is_such: &dyn Fn(usize) -> bool| {
            (0..count).filter(|&at| is_such(self.order[at].0)).map(|at| 1 << at).sum::<Visible>()
        };
        let conflicts =
            |other: usize| writes(&self.case.txns[other]).any(|a| writes(txn).any(|b| a.0 == b.0));
        let required = those(&|other| self.precedes(other, next));
        let fits =
            |&visible: &Visible| visible & required == required && self.explains(txn, visible);
        let is_closed =
            |set: &Visible| (0..count).all(|at| set >> at & 1 == 0 || self.order[at].1 & !set == 0);
        match self.level.isolation() {
            Isolation::ReadUncommitted => Some(0),
            _ if !self.reads_versions(txn) => None,
            Isolation::ReadCommitted => Some(0),
            Isolation::ReadAtomic => (0..1 << count).find(fits),
            Isolation::Causal => (0..1 << count).filter(is_closed).find(fits),
            Isolation::Snapshot => (0..=count)
                .map(|it| (1 << it) - 1)
                .filter(|it| those(&conflicts) & !it == 0)
                .find(fits),
            Isolation::Serializable => Some((1 << count) - 1).filter(fits),
        }
    }

    /// Whether a transaction that runs on the writes of `visible` reads what this one did.
    fn explains(&self, txn: &Txn, visible: Visible) -> bool {
        let mut state = State::default();
        for (_, &(other, _)) in
            self.order.iter().enumerate().filter(|(at, _)| visible >> at & 1 == 1)
        {
            writes(&self.case.txns[other])
                .for_each(|(key, value)| self.case.shape.write(&mut state[key], value));
        }
        !self.is_observed(txn)
            || txn.ops.iter().all(|(key, op)| {
                if let MicroOp::Write(value) = op {
                    self.case.shape.write(&mut state[*key], *value);
                }
                accepts(op, &state[*key])
            })
    }

    /// Whether each read returns a committed state, or one that the transaction itself has made.
    fn reads_versions(&self, txn: &Txn) -> bool {
        let mut own: [Vec<_>; KEYS] = self.states[self.order.len()].clone().map(|held| vec![held]);
        !self.is_observed(txn)
            || txn.ops.iter().all(|&(key, ref op)| {
                if let MicroOp::Write(value) = op {
                    let mut held = own[key].last().expect("it begins with one").clone();
                    self.case.shape.write(&mut held, *value);
                    own[key].push(held);
                }
                own[key]
                    .iter()
                    .chain(self.states.iter().map(|state| &state[key]))
                    .any(|it| accepts(op, it))
            })
    }

    /// Read uncommitted: elements were written, appear once, and the committed ones begin the final
    /// list.
    fn reads_only_what_was_written(&self) -> bool {
        let txns = &self.case.txns;
        txns.iter().filter(|txn| txn.outcome == Outcome::Ok).flat_map(|txn| &txn.ops).all(
            |&(key, ref op)| {
                let MicroOp::Read(held) = op else { return true };
                let is_written =
                    |&value: &u8| txns.iter().flat_map(writes).any(|write| write == (key, value));
                let last = &self.states[self.order.len()][key];
                let committed: Vec<u8> =
                    held.iter().copied().filter(|it| last.contains(it)).collect();
                held.iter().enumerate().all(|(at, it)| is_written(it) && !held[..at].contains(it))
                    && last.starts_with(&committed)
            },
        )
    }
}
