//! Encodes a level's constraints on the order of the named transactions, whatever all others did.
//! If no order meets them, the history does not keep the level.
//!
//! The named transaction at index `i` starts at the event `2 * i`, and commits at `2 * i + 1`. One
//! whose outcome is unknown can come after all others, which is the same as never.

use std::collections::BTreeMap;

use quorate_history::Isolation::{Causal, ReadAtomic, ReadCommitted, Snapshot};
use quorate_history::{Consistency, Data, OperationId};

use super::order_constraint_solver::Formula::{self, All, Any, Before};
use super::order_constraint_solver::{FALSE, Relation, TRUE};
use super::{Function, MicroOp, Transactions, WriteId};

/// Keeps the formula within a few million subformulas.
const MAX_TRANSACTIONS: usize = 200;

/// Whether the transactions have no order; `None` if a limit is reached.
pub(super) fn refute(
    history: &Transactions,
    level: Consistency,
    ids: &[OperationId],
) -> Option<bool> {
    let mut named: Vec<usize> =
        ids.iter().filter_map(|id| history.positions.get(id).copied()).collect();
    named.retain(|&txn| !history.all[txn].has_failed);
    named.sort_unstable();
    named.dedup();
    if named.len() > MAX_TRANSACTIONS {
        return None;
    }
    let events = 2 * named.len();
    let constraints = Constraints {
        history,
        level,
        named,
        lists: BTreeMap::new(),
        seen: Vec::new(),
        if_seen: Vec::new(),
    };
    constraints.formula().is_unsatisfiable(events)
}

struct Constraints<'t> {
    history: &'t Transactions,
    level: Consistency,
    named: Vec<usize>,
    /// The longest read of each list so far.
    lists: BTreeMap<&'t Data, Vec<WriteId>>,
    /// The pairs of which the second sees the first.
    seen: Vec<(usize, usize)>,
    /// The constraints that apply if the second transaction of a pair sees the first.
    if_seen: Vec<((usize, usize), Formula)>,
}

const fn commit(txn: usize) -> usize {
    2 * txn + 1
}

impl<'t> Constraints<'t> {
    fn start(&self, txn: usize) -> usize {
        if self.level.isolation() == Snapshot { 2 * txn } else { commit(txn) }
    }

    fn is_at_least(&self, isolation: quorate_history::Isolation) -> bool {
        self.level.isolation() >= isolation
    }

    fn before(&self, first: usize, second: usize) -> Formula {
        Before(commit(first), self.start(second))
    }

    fn formula(mut self) -> Formula {
        let (history, named, mut all) = (self.history, self.named.clone(), Vec::new());
        for (this, &txn) in named.iter().enumerate() {
            all.push(Before(2 * this, commit(this)));
            let ops = &history.all[txn].ops;
            for (other, &other_txn) in named.iter().enumerate().filter(|&(other, _)| other != this)
            {
                self.seen
                    .extend(history.precedes(self.level, other_txn, txn).then_some((other, this)));
                let conflicts = |op: &MicroOp| {
                    !op.is_read() && history.writes_of(other_txn, &op.key).next().is_some()
                };
                if self.level.isolation() == Snapshot && other < this && ops.iter().any(conflicts) {
                    all.push(Any(vec![self.before(this, other), self.before(other, this)]));
                }
            }
            for (index, op) in ops.iter().enumerate().filter(|(_, op)| op.is_read()) {
                let own: Vec<_> =
                    ops[..index].iter().filter(|earlier| earlier.key == op.key).collect();
                let read = match &history.writes[&op.key] {
                    writes if writes.is_list => self.list_read(this, op, &own).unwrap_or(FALSE),
                    writes if writes.is_register => self.register_read(this, op, &own),
                    _ => TRUE,
                };
                let committed =
                    (0..named.len()).filter(|&other| history.all[named[other]].completed.is_some());
                let comes_last = All(committed.map(|other| self.before(other, this)).collect());
                all.push(if history.all[txn].completed.is_some() {
                    read
                } else {
                    Any(vec![read, comes_last])
                });
            }
        }
        let mut causality = Relation::new(named.len());
        self.seen.sort_unstable();
        for &(first, second) in &self.seen {
            causality.add(first, second);
            all.push(self.before(first, second));
        }
        let sees = |pair: (usize, usize)| match self.level.isolation() {
            ReadAtomic => self.seen.binary_search(&pair).is_ok(),
            isolation => isolation == Causal && causality.has(pair.0, pair.1),
        };
        all.extend(self.if_seen.iter().filter(|it| sees(it.0)).map(|it| it.1.clone()));
        All(all)
    }

    /// `own` are the reader's earlier operations on the key.
    fn register_read(&mut self, reader: usize, read: &MicroOp, own: &[&MicroOp]) -> Formula {
        let (history, key) = (self.history, &read.key);
        if self.is_at_least(ReadAtomic) && own.last().is_some_and(|last| last.value != read.value) {
            return FALSE;
        }
        let is_initial = read.accepts(history.initial(key));
        let mut written =
            history.writes[key].by_value.iter().filter(|it| read.accepts(&it.0)).map(|it| it.1);
        if !self.is_at_least(ReadCommitted) {
            return if is_initial || read.f == Function::ReadOther || written.next().is_some() {
                TRUE
            } else {
                FALSE
            };
        }
        let is_version = |&(txn, index): &WriteId| {
            let is_last = history.writes_of(txn, key).next_back() == Some((txn, index));
            is_last && txn != self.named[reader] && !history.all[txn].has_failed
        };
        let writers = written
            .filter(is_version)
            .map(|(txn, _)| self.named.binary_search(&txn).ok().map(Some));
        let sources: Option<Vec<_>> = writers.chain(is_initial.then_some(Some(None))).collect();
        // The read says nothing if its own transaction, or one that is not named, may have written
        // the value.
        let is_own = own.iter().any(|op| !op.is_read() && op.value == read.value);
        let Some(sources) = sources.filter(|_| !is_own) else { return TRUE };
        let is_certain = sources.len() == 1 && history.all[self.named[reader]].completed.is_some();
        let mut alternatives = Vec::new();
        for source in sources {
            let mut all = Vec::from_iter(source.map(|writer| self.before(writer, reader)));
            self.seen.extend(source.filter(|_| is_certain).map(|writer| (writer, reader)));
            for other in
                (0..self.named.len()).filter(|&other| other != reader && Some(other) != source)
            {
                if history.writes_of(self.named[other], key).next().is_none() {
                    continue;
                }
                let is_older = source.map_or(FALSE, |writer| self.before(other, writer));
                if self.is_at_least(Snapshot) {
                    all.push(Any(vec![is_older, Before(self.start(reader), commit(other))]));
                } else if is_certain {
                    self.if_seen.push(((other, reader), is_older));
                }
            }
            alternatives.push(All(all));
        }
        Any(alternatives)
    }

    /// Whether a transaction has committed if a read shows it.
    fn counts(&self, txn: usize) -> bool {
        let txn = &self.history.all[txn];
        if self.is_at_least(ReadCommitted) { !txn.has_failed } else { txn.completed.is_some() }
    }

    /// The committed elements of a read; `None` if it is wrong in any order.
    fn list_elements(
        &mut self,
        txn: usize,
        read: &'t MicroOp,
        own: &[&MicroOp],
    ) -> Option<Vec<WriteId>> {
        let (history, key) = (self.history, &read.key);
        let (elements, dirty): (Vec<_>, Vec<_>) = history.writes[key]
            .elements(&read.value)?
            .into_iter()
            .partition(|it| self.counts(it.0));
        let appended: Vec<_> = history
            .writes_of(txn, key)
            .take(own.iter().filter(|op| !op.is_read()).count())
            .collect();
        let is_version = elements.last().is_none_or(|&last| match last.0 == txn {
            true => appended.contains(&last),
            false => history.writes_of(last.0, key).next_back() == Some(last),
        });
        let repeats = own.iter().rposition(|op| op.is_read()).is_none_or(|previous| {
            own[previous..].iter().flat_map(|op| &op.value[..]).eq(&read.value[..])
        });
        let longest = self.lists.entry(key).or_default();
        longest.extend(elements.iter().skip(longest.len()));
        let is_possible = longest.starts_with(&elements)
            && (!self.is_at_least(ReadCommitted) || is_version && dirty.is_empty())
            && (!self.is_at_least(ReadAtomic) || repeats && elements.ends_with(&appended));
        is_possible.then_some(elements)
    }

    fn list_read(&mut self, reader: usize, read: &'t MicroOp, own: &[&MicroOp]) -> Option<Formula> {
        let history = self.history;
        let elements = self.list_elements(self.named[reader], read, own)?;
        let named_elements =
            elements.iter().filter_map(|it| Some((self.named.binary_search(&it.0).ok()?, it.1)));
        let shown: Vec<(usize, usize)> = named_elements.collect();
        let writers = self.named.iter().enumerate().filter(|&(_, &txn)| self.counts(txn));
        let appends = writers
            .flat_map(|(this, &txn)| history.writes_of(txn, &read.key).map(move |it| (this, it.1)));
        let missing: Vec<_> = appends.filter(|append| !shown.contains(append)).collect();
        let mut all = Vec::new();
        for (index, &(first, first_op)) in shown.iter().enumerate() {
            for &(second, second_op) in shown[index + 1..].iter().chain(&missing) {
                if first == second && first_op > second_op {
                    return None;
                }
                all.extend((first != second).then(|| self.before(first, second)));
            }
            self.seen.extend(
                (first != reader && self.is_at_least(ReadCommitted)).then_some((first, reader)),
            );
        }
        for (other, _) in missing.into_iter().filter(|&(other, _)| other != reader) {
            self.if_seen.push(((other, reader), FALSE));
            all.extend(
                self.is_at_least(Snapshot).then(|| Before(self.start(reader), commit(other))),
            );
        }
        Some(All(all))
    }
}
