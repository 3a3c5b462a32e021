//! The real-time order of invocations and completions, which no choice of the search changes.

use super::{Entry, Object};
use crate::operation_intervals::NEVER;

/// The index of an entry or a class. It is small, since there may be millions.
pub(super) type Index = u32;

/// The entries in time order. An operation is pending between its invocation and its completion;
/// those that never complete are kept separately.
#[derive(Debug)]
pub(super) struct RealTimeOrder {
    /// The operations that complete, in order of completion. Each has taken effect by then.
    pub(super) completions: Vec<Index>,
    /// The same operations in order of invocation.
    arrivals: Vec<Index>,
    /// For each completion, the number of `arrivals` invoked by then.
    arrived: Vec<Index>,
    /// Each entry's predecessor in the [`PendingList`] at its invocation; `HEAD` if it completes
    /// first.
    before: Vec<Index>,
    /// The `completions` whose answers constrain the state.
    expecting: Vec<Index>,
    /// For each completion, the number of `expecting` before it.
    expected: Vec<Index>,
    /// The `arrivals` for which [`Object::may_restore`] holds.
    restoring: Vec<Index>,
    /// For each completion, the number of `restoring` invoked by then.
    restored: Vec<Index>,
    /// The operations of unknown outcome that may change the state, in classes of equal requests.
    /// Each class is in order of invocation.
    pub(super) unknown: Vec<Vec<Index>>,
}

/// The sentinel of the [`PendingList`].
const HEAD: Index = Index::MAX;

impl RealTimeOrder {
    pub(super) fn new<O: Object>(entries: &[Entry<O::Call>]) -> Self {
        let at = |i: &Index| &entries[*i as usize];
        let (mut arrivals, mut unknown): (Vec<Index>, Vec<Index>) =
            (0..entries.len() as Index).partition(|i| at(i).completed != NEVER);
        let mut completions = arrivals.clone();
        arrivals.sort_by_key(|i| at(i).invoked);
        completions.sort_by_key(|i| at(i).completed);
        unknown.retain(|i| !O::only_observes(&at(i).call));
        unknown.sort_by(|i, j| (&at(i).call, at(i).invoked).cmp(&(&at(j).call, at(j).invoked)));
        let unknown =
            unknown.chunk_by(|i, j| at(i).call == at(j).call).map(<[Index]>::to_vec).collect();

        let mut real_time = RealTimeOrder {
            completions: Vec::new(),
            arrivals,
            arrived: Vec::with_capacity(completions.len()),
            before: vec![HEAD; entries.len()],
            expecting: completions.iter().copied().filter(|i| O::expects(&at(i).call)).collect(),
            expected: Vec::with_capacity(completions.len()),
            restoring: Vec::new(),
            restored: Vec::with_capacity(completions.len()),
            unknown,
        };
        let mut open: Vec<Index> = Vec::new();
        let (mut arrived, mut expected) = (0, 0);
        for &completion in &completions {
            let now = at(&completion).completed;
            // Intervals are closed, so an invocation at the same time is concurrent.
            while let Some(&i) = real_time.arrivals.get(arrived).filter(|i| at(i).invoked <= now) {
                arrived += 1;
                let entry = at(&i);
                let position =
                    open.partition_point(|j| (at(j).completed, *j) < (entry.completed, i));
                real_time.before[i as usize] =
                    position.checked_sub(1).map_or(HEAD, |position| open[position]);
                open.insert(position, i);
                if O::may_restore(&entry.call) {
                    real_time.restoring.push(i);
                }
            }
            real_time.arrived.push(arrived as Index);
            real_time.restored.push(real_time.restoring.len() as Index);
            real_time.expected.push(expected);
            expected += Index::from(O::expects(&at(&completion).call));
            assert_eq!(open.remove(0), completion, "open operations are kept by completion");
        }
        real_time.completions = completions;
        real_time
    }

    /// The entries of `expecting` from `completion` up to, but not including, the completion
    /// `before`.
    pub(super) fn expecting_between(
        &self,
        completion: usize,
        before: usize,
    ) -> impl Iterator<Item = Index> {
        let until = self.expected.get(before).map_or(self.expecting.len(), |until| *until as usize);
        self.expecting[(self.expected[completion] as usize).min(until)..until].iter().copied()
    }

    /// The entries invoked after `completion`, in order of invocation.
    pub(super) fn arriving_after(&self, completion: usize) -> impl Iterator<Item = Index> {
        self.arrivals[self.arrived[completion] as usize..].iter().copied()
    }

    /// The entries of `restoring` invoked after `completion`.
    pub(super) fn restoring_after(&self, completion: usize) -> impl Iterator<Item = Index> {
        self.restoring[self.restored[completion] as usize..].iter().copied()
    }

    /// The entries invoked between `completion` and the previous one.
    pub(super) fn arriving_at(&self, completion: usize) -> &[Index] {
        let from = completion.checked_sub(1).map_or(0, |before| self.arrived[before]);
        let to = self.arrived.get(completion).copied().unwrap_or(from);
        &self.arrivals[from as usize..to as usize]
    }
}

/// A linked list of the pending operations, in order of completion. It moves forwards and backwards
/// through the completions.
#[derive(Debug)]
pub(super) struct PendingList {
    /// Each entry's successor. A completed entry keeps its link, so that backtracking can reinsert
    /// it.
    next: Vec<Index>,
    first: Index,
    completion: usize,
}

impl PendingList {
    pub(super) fn new(real_time: &RealTimeOrder) -> Self {
        let mut open =
            Self { next: vec![HEAD; real_time.before.len()], first: HEAD, completion: 0 };
        open.arrive(real_time);
        open
    }

    fn after(&mut self, i: Index) -> &mut Index {
        if i == HEAD { &mut self.first } else { &mut self.next[i as usize] }
    }

    fn arrive(&mut self, real_time: &RealTimeOrder) {
        for &i in real_time.arriving_at(self.completion) {
            let before = real_time.before[i as usize];
            self.next[i as usize] = std::mem::replace(self.after(before), i);
        }
    }

    /// Removes the operation that completes now, and inserts those invoked until the next
    /// completion.
    pub(super) fn advance(&mut self, real_time: &RealTimeOrder) {
        self.first = self.next[self.first as usize];
        self.completion += 1;
        self.arrive(real_time);
    }

    /// Restores the list of an earlier completion.
    pub(super) fn backtrack(&mut self, completion: usize, real_time: &RealTimeOrder) {
        while self.completion > completion {
            for &i in real_time.arriving_at(self.completion).iter().rev() {
                let next = self.next[i as usize];
                *self.after(real_time.before[i as usize]) = next;
            }
            self.completion -= 1;
            self.first = real_time.completions[self.completion];
        }
    }

    pub(super) fn first(&self) -> Option<Index> {
        (self.first != HEAD).then_some(self.first)
    }

    pub(super) fn next(&self, i: Index) -> Option<Index> {
        Some(self.next[i as usize]).filter(|next| *next != HEAD)
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = Index> {
        std::iter::successors(self.first(), |i| self.next(*i))
    }
}
