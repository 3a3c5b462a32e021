//! The order of time, which is the same whatever a search chooses.

use super::{Entry, Object};
use crate::operations::NEVER;

/// Entries and classes by number, since there may be millions.
pub(super) type Index = u32;

/// The entries in the order of time. An operation is open between its invocation and its completion; those
/// that never complete are apart from the others.
#[derive(Debug)]
pub(super) struct Plan {
    /// The operations that complete, in that order. At the completion of each, at the latest, it has
    /// taken effect.
    pub(super) stops: Vec<Index>,
    /// The same in order of invocation.
    arrivals: Vec<Index>,
    /// How many of them were invoked by each stop.
    arrived: Vec<Index>,
    /// For each entry the one that completes before it, of those open when it is invoked; `HEAD` if
    /// it is the first to complete.
    before: Vec<Index>,
    /// Those of `stops` whose answers fit some states only,
    expecting: Vec<Index>,
    /// and how many of them complete before each stop.
    expected: Vec<Index>,
    /// Those of `arrivals` that may lead to an answer from any state,
    restoring: Vec<Index>,
    /// and how many of them were invoked by each stop.
    restored: Vec<Index>,
    /// The operations of unknown outcome that may change something: those that ask the same together,
    /// in order of invocation.
    pub(super) unknown: Vec<Vec<Index>>,
}

/// Stands before the first open operation.
const HEAD: Index = Index::MAX;

impl Plan {
    pub(super) fn new<O: Object>(entries: &[Entry<O::Call>]) -> Self {
        let at = |i: &Index| &entries[*i as usize];
        let (mut arrivals, mut unknown): (Vec<Index>, Vec<Index>) =
            (0..entries.len() as Index).partition(|i| at(i).completed != NEVER);
        let mut stops = arrivals.clone();
        arrivals.sort_by_key(|i| at(i).invoked);
        stops.sort_by_key(|i| at(i).completed);
        unknown.retain(|i| !O::only_observes(&at(i).call));
        unknown.sort_by(|i, j| (&at(i).call, at(i).invoked).cmp(&(&at(j).call, at(j).invoked)));
        let unknown =
            unknown.chunk_by(|i, j| at(i).call == at(j).call).map(<[Index]>::to_vec).collect();

        let mut plan = Plan {
            stops: Vec::new(),
            arrivals,
            arrived: Vec::with_capacity(stops.len()),
            before: vec![HEAD; entries.len()],
            expecting: stops.iter().copied().filter(|i| O::expects(&at(i).call)).collect(),
            expected: Vec::with_capacity(stops.len()),
            restoring: Vec::new(),
            restored: Vec::with_capacity(stops.len()),
            unknown,
        };
        let mut open: Vec<Index> = Vec::new();
        let (mut arrived, mut expected) = (0, 0);
        for &stop in &stops {
            let now = at(&stop).completed;
            // Closed intervals: what is invoked at this very moment is concurrent.
            while let Some(&i) = plan.arrivals.get(arrived).filter(|i| at(i).invoked <= now) {
                arrived += 1;
                let entry = at(&i);
                let place = open.partition_point(|j| (at(j).completed, *j) < (entry.completed, i));
                plan.before[i as usize] = place.checked_sub(1).map_or(HEAD, |place| open[place]);
                open.insert(place, i);
                if O::may_restore(&entry.call) {
                    plan.restoring.push(i);
                }
            }
            plan.arrived.push(arrived as Index);
            plan.restored.push(plan.restoring.len() as Index);
            plan.expected.push(expected);
            expected += Index::from(O::expects(&at(&stop).call));
            assert_eq!(open.remove(0), stop, "open operations are kept by completion");
        }
        plan.stops = stops;
        plan
    }

    /// Those that complete at a stop or later, but before another one, and whose answers fit some states
    /// only, in order of completion.
    pub(super) fn expecting_between(
        &self,
        stop: usize,
        before: usize,
    ) -> impl Iterator<Item = Index> {
        let until = self.expected.get(before).map_or(self.expecting.len(), |until| *until as usize);
        self.expecting[(self.expected[stop] as usize).min(until)..until].iter().copied()
    }

    /// Those that are invoked after a stop, in order of invocation.
    pub(super) fn arriving_after(&self, stop: usize) -> impl Iterator<Item = Index> {
        self.arrivals[self.arrived[stop] as usize..].iter().copied()
    }

    /// Those of them that may lead to an answer from any state.
    pub(super) fn restoring_after(&self, stop: usize) -> impl Iterator<Item = Index> {
        self.restoring[self.restored[stop] as usize..].iter().copied()
    }

    /// Those that are invoked between a stop and the one before.
    pub(super) fn arriving_at(&self, stop: usize) -> &[Index] {
        let from = stop.checked_sub(1).map_or(0, |before| self.arrived[before]);
        let to = self.arrived.get(stop).copied().unwrap_or(from);
        &self.arrivals[from as usize..to as usize]
    }
}

/// The operations that are open at a stop, in order of completion. It goes from stop to stop, forwards
/// and backwards.
#[derive(Debug)]
pub(super) struct Open {
    /// The open operation that completes next after each. A completed one keeps its own, so that going back
    /// finds its place again.
    next: Vec<Index>,
    first: Index,
    stop: usize,
}

impl Open {
    pub(super) fn new(plan: &Plan) -> Self {
        let mut open = Self { next: vec![HEAD; plan.before.len()], first: HEAD, stop: 0 };
        open.arrive(plan);
        open
    }

    fn after(&mut self, i: Index) -> &mut Index {
        if i == HEAD { &mut self.first } else { &mut self.next[i as usize] }
    }

    fn arrive(&mut self, plan: &Plan) {
        for &i in plan.arriving_at(self.stop) {
            let before = plan.before[i as usize];
            self.next[i as usize] = std::mem::replace(self.after(before), i);
        }
    }

    /// The operation of this stop completes.
    pub(super) fn advance(&mut self, plan: &Plan) {
        self.first = self.next[self.first as usize];
        self.stop += 1;
        self.arrive(plan);
    }

    /// Back to an earlier stop.
    pub(super) fn go_back(&mut self, stop: usize, plan: &Plan) {
        while self.stop > stop {
            for &i in plan.arriving_at(self.stop).iter().rev() {
                let next = self.next[i as usize];
                *self.after(plan.before[i as usize]) = next;
            }
            self.stop -= 1;
            self.first = plan.stops[self.stop];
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
