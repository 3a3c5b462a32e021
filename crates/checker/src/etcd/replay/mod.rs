//! Replays a history revision by revision, and searches for the operations of unknown outcome that
//! made the gaps.
//!
//! Usually an answer shows what a gap wrote, which leaves one candidate. Otherwise the search tries
//! the candidates, starting with those that [`likely_changes`] suggests. On a contradiction it
//! returns to the latest choice that involves the same keys (conflict-directed backjumping, Prosser
//! 1993). There it tries only operations that write one of these keys, since any other would repeat
//! the contradiction.
//!
//! Operations of unknown outcome that no gap needs cost nothing. Among equivalent ones the search
//! tries only the earliest, which can do whatever the others can.

mod backjumping;
mod missing_writer;

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};

use super::constraints::compaction;
use super::constraints::real_time::RealTimeBounds;
use super::constraints::{answer_shape, garbage_reads};
use super::inference::possible_key_changes::KeyChange;
use super::inference::revision_gaps::GapFacts;
use super::inference::search_heuristic::likely_changes;
use super::model::ranked_requests::Call;
use super::model::revision_indexed_list::ByRevision;
use super::model::store::{Checkpoint, Mismatch, Store};
use super::prepare::indexed_history::{IndexedHistory, Item};
use super::report::findings::{
    CheckError, Difference, Finding, Impossibility, RevisionFault, UnknownReason, WrongAnswer,
};
use crate::budget::{Budget, Exhausted};

use backjumping::Conflict;

/// Why the replay cannot go on.
enum Failure<'a> {
    Mismatch { item: usize, revision: u64, mismatch: Mismatch<'a> },
    NoWriter { revision: u64 },
    Compaction(Box<Finding<'a>>),
}

/// A gap, and the candidates for its writer.
struct Choice {
    revision: u64,
    /// Acknowledged operations at this revision that may have made it, still to be tried.
    maybe: Vec<usize>,
    /// The untried candidates of the heuristic, the likeliest last.
    likely: Vec<usize>,
    /// The length of the untried prefix of `GapFacts::candidates`, which is tried backwards.
    left: usize,
    chosen: Option<usize>,
    /// The candidates that cannot have made the revision in the current state of the store.
    rejected: Vec<usize>,
    tried: BTreeSet<usize>,
    /// The revision must write a key of each set, or an earlier contradiction recurs.
    must_write: Vec<BTreeSet<u32>>,
    /// The earlier choices involved in the contradictions that followed this one.
    conflict: Conflict,
}

/// Which candidates are tried first.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Heuristic {
    /// Operations that make one of the likely changes.
    Needed,
    /// Operations invoked just after the writer of the previous revision. That is right when
    /// requests queue for a disk or a leader.
    Next,
}

/// Each heuristic gets this many steps in the first round, plus one for each operation.
const INITIAL_STEPS: u64 = 500_000;
/// Limits the candidates of [`Heuristic::Next`].
const MAX_NEXT_INVOKED: usize = 8;

pub(super) struct Replay<'p, 'a> {
    history: &'p IndexedHistory<'a>,
    real_time: &'p RealTimeBounds,
    facts: &'p GapFacts<'a>,
    likely: Heuristic,
    likely_changes: BTreeMap<u64, Vec<KeyChange>>,
    store: Store<'p, 'a>,
    /// The writer of each revision so far; `None` for the initial revision.
    chain: ByRevision<Option<usize>>,
    choices: Vec<Choice>,
    /// How many operations of each class are in use.
    used: Vec<usize>,
    /// The number of candidates examined since the budget was last charged.
    looks: Cell<u64>,
    /// The contradiction at the highest revision so far, and that revision.
    furthest: Option<(u64, Box<Finding<'a>>)>,
}

impl<'p, 'a> Replay<'p, 'a> {
    /// Searches a writer for each revision, so that all answers fit. Also returns the checkpoint at
    /// the revision `snapshot_at`.
    pub(super) fn search(
        history: &'p IndexedHistory<'a>,
        real_time: &'p RealTimeBounds,
        snapshot_at: Option<u64>,
        budget: &mut Budget<'_>,
    ) -> Result<(ByRevision<Option<usize>>, Option<Checkpoint>), CheckError<'a>> {
        let facts = GapFacts::of(history, budget)?;
        let begin = |likely| Replay::begin(history, real_time, &facts, likely);
        // The wrong heuristic can make the search very slow. So the heuristics take turns, with
        // twice the steps in each round.
        let mut steps = INITIAL_STEPS + history.items.len() as u64;
        let mut is_first = true;
        loop {
            for likely in [Heuristic::Needed, Heuristic::Next] {
                let (found, may_go_on) = budget.attempt(steps, |budget| {
                    let (writers, store) = begin(likely).run(budget)?;
                    let changes = |revision| match &history.watches[..] {
                        [] => Vec::new(),
                        _ => store.changes(revision),
                    };
                    let left = |revision| Checkpoint {
                        base: store.snapshot_at(revision),
                        changes: changes(revision),
                    };
                    Ok((writers, snapshot_at.map(left)))
                });
                if matches!(found, Err(CheckError::Unknown(_))) && std::mem::take(&mut is_first) {
                    // These refute the history even if the search cannot decide.
                    garbage_reads::check(history)?;
                    answer_shape::check(history)?;
                }
                if !may_go_on {
                    return found;
                }
            }
            steps = steps.saturating_mul(2);
        }
    }

    fn begin(
        history: &'p IndexedHistory<'a>,
        real_time: &'p RealTimeBounds,
        facts: &'p GapFacts<'a>,
        likely: Heuristic,
    ) -> Self {
        let likely_changes = likely_changes(history, real_time, facts);
        let used = vec![0; facts.members.len()];
        Self {
            history,
            real_time,
            facts,
            likely,
            likely_changes,
            store: Store::new(&history.keys, history.base),
            chain: ByRevision::new(history.base.revision, vec![None]),
            choices: Vec::new(),
            used,
            looks: Cell::new(0),
            furthest: None,
        }
    }

    fn run(
        mut self,
        budget: &mut Budget<'_>,
    ) -> Result<(ByRevision<Option<usize>>, Store<'p, 'a>), CheckError<'a>> {
        let mut outcome = self.observe(self.history.base.revision);
        loop {
            if outcome.is_ok() {
                outcome = self.forward(budget)?;
            }
            match outcome {
                Ok(()) => return Ok((self.chain, self.store)),
                Err(failure) => {
                    let conflict = self.conflict_of(&failure);
                    self.note(failure);
                    outcome = self.backjump(conflict, budget)?;
                }
            }
        }
    }

    /// Replays up to `max_revision`, or to the first answer that does not fit.
    fn forward(
        &mut self,
        budget: &mut Budget<'_>,
    ) -> Result<Result<(), Failure<'a>>, CheckError<'a>> {
        while self.chain.next() <= self.history.max_revision {
            let revision = self.chain.next();
            budget.pass().map_err(|limit| self.exhausted(limit))?;
            let step = match self.history.acked_writer[revision] {
                Some(acked_writer) => self.make(revision, acked_writer),
                None => {
                    self.open_choice(revision);
                    self.try_next(budget)?
                }
            };
            if let Err(failure) = step {
                return Ok(Err(failure));
            }
        }
        match compaction::check(self.history, self.real_time, &self.chain, &self.store, budget) {
            Ok(()) => Ok(Ok(())),
            Err(CheckError::Invalid(finding)) => Ok(Err(Failure::Compaction(finding))),
            Err(stop) => Err(stop),
        }
    }

    /// Executes `writer` as the next revision, and compares all answers at that revision.
    fn make(&mut self, revision: u64, writer: usize) -> Result<(), Failure<'a>> {
        let item = &self.history.items[writer];
        let fail = |mismatch| Failure::Mismatch { item: writer, revision, mismatch };
        let run = self.store.run(&item.call, revision - 1, item.response);
        run.map_err(fail)?;
        if self.store.written(revision).next().is_none() {
            let why = Impossibility::RevisionWithoutChange;
            return Err(fail(Mismatch::of_call(Difference::Impossible(why))));
        }
        self.chain.push(Some(writer));
        self.observe(revision)
    }

    /// Compares all answers at the current revision but that of its writer.
    fn observe(&mut self, revision: u64) -> Result<(), Failure<'a>> {
        let history = self.history;
        for &(_, item, _) in history.observers_at(revision) {
            if self.chain.get(revision) == Some(&Some(item)) {
                continue;
            }
            let fail = |mismatch| Failure::Mismatch { item, revision, mismatch };
            let operation = &history.items[item];
            let run = self.store.run(&operation.call, revision, operation.response);
            run.map_err(fail)?;
            if self.store.written(revision + 1).next().is_some() {
                let why = Impossibility::ChangeWithoutRevision;
                return Err(fail(Mismatch::of_call(Difference::Impossible(why))));
            }
        }
        if revision > history.base.revision && !history.watches.is_empty() {
            let may_be_compacted = history.may_be_compacted(revision);
            for watched in &history.watches {
                let compared =
                    watched.compare(revision, &self.store, &history.keys, may_be_compacted);
                compared.map_err(|mismatch| Failure::Mismatch {
                    item: watched.item,
                    revision,
                    mismatch,
                })?;
            }
        }
        Ok(())
    }

    fn open_choice(&mut self, revision: u64) {
        // A candidate must be invoked before any operation of a later revision completes.
        let deadline = self.real_time.deadline(revision).time;
        let candidates = self.facts.candidates(self.history, revision);
        let left = candidates.partition_point(|&i| self.history.items[i].invoked <= deadline);
        let items = &self.history.items;
        let observers = self.history.observers_at(revision).iter();
        let maybe = observers.filter(|observer| observer.2).map(|observer| observer.1);
        let maybe = maybe.filter(|&item| items[item].invoked <= deadline).collect();
        self.choices.push(Choice {
            revision,
            maybe,
            likely: self.likely_candidates(revision, deadline),
            left,
            chosen: None,
            rejected: Vec::new(),
            tried: BTreeSet::new(),
            must_write: Vec::new(),
            conflict: Conflict::default(),
        });
    }

    /// A few operations that make the change that the revision probably made, the likeliest last.
    fn likely_candidates(&self, revision: u64, deadline: u64) -> Vec<usize> {
        let mut likely = Vec::new();
        if self.likely == Heuristic::Next
            && let Some(before) = self.chain[revision - 1]
        {
            let invoked = |item: usize| self.history.items[item].invoked;
            let unknown = &self.history.unknown;
            let next = unknown.partition_point(|&item| invoked(item) <= invoked(before));
            let next =
                unknown[next..].iter().copied().take_while(|&item| invoked(item) <= deadline);
            likely.extend(next.filter(|&item| self.is_free(item)).take(MAX_NEXT_INVOKED));
        }
        for &change in self.likely_changes.get(&revision).into_iter().flatten() {
            let before = self.store.at(change.rank, revision - 1);
            let modified = before.map_or(0, |version| version.modified);
            let classes = [Some(modified), None].into_iter();
            let classes = classes.filter_map(|wanted| self.facts.effects.get(&(change, wanted)));
            likely.extend(classes.flatten().find_map(|&class| {
                let next = self.facts.members[class].get(self.used[class]).copied();
                next.filter(|&index| {
                    let Item { invoked, call, .. } = &self.history.items[index];
                    // A transaction makes the change only if its comparisons hold.
                    *invoked <= deadline
                        && !matches!(call, Call::Txn(txn) if !self.store.succeeds(txn, revision - 1))
                        && self.is_eligible(index, revision)
                })
            }));
        }
        likely.reverse();
        likely
    }

    /// Tries the next candidate of the last choice, until one makes its revision.
    fn try_next(
        &mut self,
        budget: &mut Budget<'_>,
    ) -> Result<Result<(), Failure<'a>>, CheckError<'a>> {
        loop {
            let last = self.choices.len() - 1;
            let revision = self.choices[last].revision;
            let Some(candidate) = self.next_candidate() else {
                return Ok(Err(Failure::NoWriter { revision }));
            };
            let steps = 1 + self.looks.take();
            budget.spend(steps).map_err(|limit| self.exhausted(limit))?;
            if self.try_candidate(revision, candidate) {
                self.choose(candidate);
                return Ok(self.observe(revision));
            }
            self.store.roll_back(revision - 1);
            self.choices[last].rejected.push(candidate);
        }
    }

    fn next_candidate(&mut self) -> Option<usize> {
        let choice = self.choices.last_mut().expect("a choice is open");
        if let Some(maybe) = choice.maybe.pop() {
            return Some(maybe);
        }
        let revision = choice.revision;
        let (mut likely, mut left) = (std::mem::take(&mut choice.likely), choice.left);
        let candidates = self.facts.candidates(self.history, revision);
        let choice = self.choices.last().expect("it is still open");
        let mut found = None;
        while found.is_none() {
            let index = if let Some(index) = likely.pop() {
                index
            } else if left > 0 {
                left -= 1;
                candidates[left]
            } else {
                break;
            };
            let fits = !choice.tried.contains(&index)
                && self.may_help(choice, index)
                && self.is_free(index)
                && self.is_eligible(index, revision);
            found = fits.then_some(index);
        }
        let choice = self.choices.last_mut().expect("it is still open");
        (choice.likely, choice.left) = (likely, left);
        choice.tried.extend(found);
        found
    }

    /// Whether an operation writes a key of each set in `must_write`.
    fn may_help(&self, choice: &Choice, index: usize) -> bool {
        choice.must_write.iter().all(|keys| self.writes_any(index, keys))
    }

    fn writes_any(&self, index: usize, keys: &BTreeSet<u32>) -> bool {
        let mut any = false;
        self.history.items[index].call.footprint(&mut |span, writes| {
            any |= writes && keys.range(span.ranks()).next().is_some();
        });
        any
    }

    /// Whether the facts that hold for all choices allow an operation to have made `revision`.
    fn is_eligible(&self, index: usize, revision: u64) -> bool {
        self.looks.set(self.looks.get() + 1);
        if self.facts.reserved.get(&index).is_some_and(|for_revision| *for_revision != revision) {
            return false;
        }
        let item = &self.history.items[index];
        // An excused write keeps its completion time.
        if item.completed < self.real_time.latest_call(revision).time {
            return false;
        }
        let touched = match &item.call {
            Call::Put(rank, _) => !self.facts.keys[*rank as usize].untouched.contains(revision),
            // A lease cannot end before its last successful use.
            Call::EndLease(lease, _) => {
                self.history.leases.0.get(lease).is_none_or(|lease| lease.used_at < revision)
            }
            _ => true,
        };
        touched && self.facts.may_have_shown(self.history, index, revision)
    }

    /// Whether an operation of unknown outcome is the first unused one of its class.
    fn is_free(&self, index: usize) -> bool {
        let class = self.facts.class(index);
        class.is_some_and(|class| self.facts.members[class].get(self.used[class]) == Some(&index))
    }

    /// Executes a candidate, and returns whether it can have made the revision.
    fn try_candidate(&mut self, revision: u64, candidate: usize) -> bool {
        let item = &self.history.items[candidate];
        let base = revision - 1;
        if self.store.run(&item.call, base, item.response).is_err() {
            return false;
        }
        let mut written = self.store.written(revision).peekable();
        if written.peek().is_none() || written.any(|rank| self.contradicts(rank, revision)) {
            return false;
        }
        let created = self.facts.created.get(&revision).into_iter().flatten();
        let mut created = created.map(|&rank| self.store.at(rank, revision));
        if !created.all(|version| version.is_some_and(|version| version.create == revision)) {
            return false;
        }
        let compared = self.facts.compared.get(&revision).into_iter().flatten();
        let mut compared = compared.map(|&rank| self.store.at(rank, revision));
        if !compared.all(|version| version.is_some_and(|version| version.modified == revision)) {
            return false;
        }
        let shown = self.facts.shown.get(&revision).into_iter().flatten();
        shown.into_iter().all(|(_, kv)| {
            let Some(rank) = self.history.rank(&kv.key) else {
                return false;
            };
            let Some(version) = self.store.at(rank, revision) else {
                return false;
            };
            let keys_only = kv.value.as_ref().is_some_and(|value| value.is_empty());
            version.modified == revision
                && self.store.compare_kv(kv, rank, version, keys_only).is_ok()
        })
    }

    /// Whether the revision's change of a key contradicts the inferred facts.
    fn contradicts(&self, rank: u32, revision: u64) -> bool {
        self.facts.contradict(rank, revision, self.store.at(rank, revision))
    }

    fn choose(&mut self, candidate: usize) {
        if let Some(class) = self.facts.class(candidate) {
            self.used[class] += 1;
        }
        self.choices.last_mut().expect("a choice is open").chosen = Some(candidate);
        self.chain.push(Some(candidate));
    }

    fn unchoose(&mut self) {
        let choice = self.choices.last_mut().expect("a choice is open");
        if let Some(candidate) = choice.chosen.take()
            && let Some(class) = self.facts.class(candidate)
        {
            self.used[class] -= 1;
        }
        self.chain.truncate(choice.revision);
        self.store.roll_back(choice.revision - 1);
    }

    /// Returns to the latest choice in the conflict, and tries its next candidate.
    fn backjump(
        &mut self,
        mut conflict: Conflict,
        budget: &mut Budget<'_>,
    ) -> Result<Result<(), Failure<'a>>, CheckError<'a>> {
        let Some((latest, any_helps)) = conflict.culprits.pop_last() else {
            return Err(self.take_furthest().expect("a failure was noted").into());
        };
        while self.choices.len() > latest + 1 {
            self.unchoose();
            self.choices.pop();
        }
        let chosen = self.choices[latest].chosen;
        self.unchoose();
        if !any_helps && !chosen.is_some_and(|chosen| self.writes_any(chosen, &conflict.keys)) {
            self.narrow(latest, &conflict.keys);
        }
        self.choices[latest].conflict.extend(conflict);
        self.try_next(budget)
    }

    /// Restricts a choice to the operations that write one of `keys`.
    fn narrow(&mut self, choice: usize, keys: &BTreeSet<u32>) {
        let deadline = self.real_time.deadline(self.choices[choice].revision).time;
        let in_time = |index: &usize| self.history.items[*index].invoked <= deadline;
        let Choice { must_write, likely, left, .. } = &mut self.choices[choice];
        if must_write.is_empty() {
            let writers = keys.iter().map(|&rank| &self.facts.keys[rank as usize].writers);
            let writers = writers.flat_map(|writers| writers.iter().copied().take_while(in_time));
            *likely = writers.collect();
            *left = 0;
        }
        must_write.push(keys.clone());
    }

    /// Keeps the failure at the highest revision.
    fn note(&mut self, failure: Failure<'a>) {
        let revision = match &failure {
            Failure::Mismatch { revision, .. } | Failure::NoWriter { revision } => *revision,
            Failure::Compaction(_) => self.history.max_revision + 1,
        };
        if self.furthest.as_ref().is_some_and(|(furthest, _)| *furthest >= revision) {
            return;
        }
        let finding = match failure {
            Failure::Mismatch { item, revision, mismatch } => {
                Finding::Mismatch(self.wrong_answer(item, revision, mismatch.difference)).into()
            }
            Failure::NoWriter { revision } => {
                let after = self.history.items.get(self.real_time.deadline(revision).item);
                Finding::Revisions(RevisionFault::NoWriter {
                    revision,
                    has_leases: !self.history.leases.is_empty(),
                    shown: None,
                    after: after.map(Item::op_ref),
                })
                .into()
            }
            Failure::Compaction(finding) => finding,
        };
        self.furthest = Some((revision, finding));
    }

    /// The contradiction at the highest revision. The answers about a revision without a writer are
    /// looked up only here, since the search records many contradictions that its next choice
    /// resolves.
    fn take_furthest(&mut self) -> Option<Box<Finding<'a>>> {
        let (_, mut finding) = self.furthest.take()?;
        if let Finding::Revisions(fault) = &mut *finding {
            self.add_answers_about_gap(fault);
        }
        Some(finding)
    }

    fn wrong_answer(
        &self,
        item: usize,
        revision: u64,
        difference: Difference<'a>,
    ) -> WrongAnswer<'a> {
        let items = &self.history.items;
        let writer = |revision: u64| self.chain.get(revision).copied().flatten();
        WrongAnswer {
            answered: items[item].op_ref(),
            serializable: items[item].serializable,
            revision,
            difference,
            writer: difference.written().and_then(writer).map(|writer| items[writer].op_ref()),
            is_ambiguous: !self.choices.is_empty(),
        }
    }

    /// The error for a search that reached a limit.
    fn exhausted(&mut self, limit: Exhausted) -> CheckError<'a> {
        let furthest = self.take_furthest();
        CheckError::Unknown(UnknownReason::Writers {
            limit,
            explained: self.chain.next() - 1,
            furthest,
        })
    }
}
