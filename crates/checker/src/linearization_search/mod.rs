//! Searches for a linearization of one object: just-in-time linearization (Lowe, 'Testing for
//! linearizability', 2017) with the memoization of Wing, Gong and Lowe's search.
//!
//! The search goes from completion to completion. It has a choice only when an operation completes
//! that is not yet linearized: which pending operations take effect up to that one, and in which
//! order. These rules prune it:
//! - a read is linearized as soon as its answer fits: it changes nothing, so earlier is never
//!   worse;
//! - of operations with equal requests and answers, the one that completes first goes first;
//! - no operation is tried that leads away from the next answer, unless another can restore it;
//! - an operation of unknown outcome is tried last, and only just before one that needs its effect
//!   or overwrites a part of it;
//! - a dead end is not explored again with the same pending operations linearized.
//!
//! The search keeps one configuration, and undoes its steps when it backtracks. So the cost of a
//! step does not grow with the history.

mod dead_end_cache;
mod real_time_order;

use std::cell::Cell;

use quorate_history::{Data, OperationId};

use crate::budget::{Budget, Exhausted};
use crate::operation_intervals::Operation;
use crate::ruling::Ruling;
use dead_end_cache::{DeadEnds, UsedClass};
use real_time_order::{Index, PendingList, RealTimeOrder};

/// An interned state of the object: equal numbers are equal states.
pub(crate) type State = u32;

/// A sequential model, with the lookahead that prunes the search.
pub(crate) trait Object {
    /// A request with the observed part of its answer.
    type Call: Ord + Clone;

    /// The state before all operations.
    fn initial(&mut self) -> State;

    /// The state after the call, or `None` if it could not have been answered so.
    fn apply(&mut self, state: State, call: &Self::Call) -> Option<State>;

    /// The memory that all numbered states take. It never shrinks, and a search pays for its
    /// growth.
    fn bytes(&self) -> u64;

    /// Whether the call never changes the state.
    fn only_observes(call: &Self::Call) -> bool;

    /// Whether the answer, or what the call does, depends on the state.
    fn observes(call: &Self::Call) -> bool;

    /// Whether the answer fits some states only.
    fn expects(call: &Self::Call) -> bool;

    /// Whether `call` leads from `state` to, or towards, a state that fits the answer of `next`,
    /// without the help of a call that [may restore](Object::may_restore) such a state.
    fn leads(&self, state: State, call: &Self::Call, next: &Self::Call) -> bool;

    /// Whether the answer of `next` may need the effect of `call`, alone or with other calls.
    fn helps(&self, state: State, call: &Self::Call, next: &Self::Call) -> bool {
        self.leads(state, call, next)
    }

    /// Whether `other` replaces a part of what the call does, and leaves the rest for later
    /// answers.
    fn outlasts(_call: &Self::Call, _other: &Self::Call) -> bool {
        false
    }

    /// Whether the call can make an unreachable answer reachable again, as a write can.
    fn may_restore(call: &Self::Call) -> bool;

    /// Whether `call` can make the answer of `next` reachable again.
    fn restores(&self, call: &Self::Call, next: &Self::Call) -> bool;

    /// Whether the call plainly cannot change this state. It only saves time.
    fn cannot_change(_state: State, _call: &Self::Call) -> bool {
        false
    }

    /// Whether two calls have the same result in either order, from any state.
    fn commute(_one: &Self::Call, _other: &Self::Call) -> bool {
        false
    }
}

/// A call with its interval.
#[derive(Clone, Debug)]
pub(crate) struct Entry<C> {
    pub(crate) id: OperationId,
    pub(crate) invoked: u64,
    pub(crate) completed: u64,
    pub(crate) call: C,
}

#[derive(Debug)]
pub(crate) enum SearchResult {
    /// The entries in an order that explains all answers, without those that need not have
    /// happened.
    Linearizable(Vec<usize>),
    /// No order explains the completion of `entry`, the latest that any order got to.
    Stuck {
        entry: usize,
        /// A few of the states that orders reached before that completion.
        states: Vec<State>,
    },
    Exhausted {
        limit: Exhausted,
        /// The operation at whose completion the search came no further.
        furthest: Option<usize>,
    },
}

/// The operations that constrain the order, each with its call.
pub(crate) fn entries<'a, C>(
    operations: &[&Operation<'a>],
    mut call: impl FnMut(&Operation<'a>) -> Option<C>,
) -> Vec<Entry<C>> {
    let calls = operations.iter().filter_map(|operation| {
        let Operation { id, invoked, completed, .. } = **operation;
        Some(Entry { id, invoked, completed, call: call(operation)? })
    });
    calls.collect()
}

/// The verdict for a search that reached a limit, with its progress on `key`.
pub(crate) fn undecided<C>(
    key: &Data,
    entries: &[Entry<C>],
    limit: Exhausted,
    furthest: Option<usize>,
) -> Ruling {
    let progress = furthest.map_or_else(String::new, |entry| {
        let id = entries[entry].id;
        format!("; key {key} is explained up to operation {id}'s completion")
    });
    Ruling::Unknown { reason: format!("{limit}{progress}") }
}

/// Searches an order of the entries that explains all answers.
pub(crate) fn search<O: Object>(
    object: &mut O,
    entries: &[Entry<O::Call>],
    budget: &mut Budget<'_>,
) -> SearchResult {
    let real_time = RealTimeOrder::new::<O>(entries);
    let (before, bytes) = (budget.spent(), object.bytes());
    let finding =
        Search::new(object, entries, &real_time, real_time.completions.len()).run(bytes, budget);
    // The lookahead prunes orders that lead away from a later answer. So the operation at which all
    // orders ended may not be at fault, unless it is a read. A second search without lookahead
    // beyond it finds the one at fault, but may take long.
    let SearchResult::Stuck { entry, .. } = finding else { return finding };
    if O::only_observes(&entries[entry].call) {
        return finding;
    }
    let completion =
        real_time.completions.iter().position(|completion| *completion as usize == entry);
    let completion = completion.expect("it completes");
    let max_steps = 2 * (budget.spent() - before) + 1000;
    let search = Search::new(object, entries, &real_time, completion);
    match budget.attempt(max_steps, |budget| search.run(bytes, budget)).0 {
        SearchResult::Exhausted { .. } => finding,
        exact => exact,
    }
}

/// The position of the search, without the list of operations that have taken effect.
#[derive(Clone, Copy, Debug)]
struct Configuration {
    /// An index into `RealTimeOrder::completions`. All earlier operations there are linearized.
    completion: usize,
    state: State,
    /// The state before the last operation of unknown outcome, until an operation needs its effect.
    unneeded: Option<State>,
    /// The number of linearized entries.
    linearized: usize,
}

/// An operation that may be linearized next.
#[derive(Clone, Copy, Debug)]
struct Choice {
    entry: Index,
    /// The operation's equivalence class, if its outcome is unknown.
    class: Option<Index>,
    after: State,
    unneeded: Option<State>,
}

/// A configuration to which the search can backtrack.
#[derive(Debug)]
struct ChoicePoint {
    config: Configuration,
    /// The index of its first choice in `Search::choices`. The most promising choice is the last.
    choices: usize,
    /// Operations of unknown outcome are tried last.
    tried_unknown: bool,
}

struct Search<'a, O: Object> {
    object: &'a mut O,
    entries: &'a [Entry<O::Call>],
    real_time: &'a RealTimeOrder,
    config: Configuration,
    open: PendingList,
    /// For each entry, whether it is linearized.
    done: Vec<bool>,
    /// The linearized entries in order, with the class of each whose outcome is unknown.
    order: Vec<(Index, Option<Index>)>,
    /// For each class, the number of its linearized operations.
    used: Vec<Index>,
    /// The classes that have any, in the order of their first ones.
    used_classes: Vec<Index>,
    /// The backtracking stack.
    choice_points: Vec<ChoicePoint>,
    choices: Vec<Choice>,
    dead_ends: DeadEnds,
    /// Buffers for the key of a configuration and for its used classes.
    cache_key: (Vec<Index>, Vec<UsedClass>),
    /// The furthest completion that the search has reached, and the states there.
    furthest: Option<(usize, Vec<State>)>,
    /// The lookahead ignores the answers from this completion on.
    horizon: usize,
    /// The looks at operations of unknown outcome that the budget has not counted yet.
    looks: Cell<u64>,
}

impl<'a, O: Object> Search<'a, O> {
    fn new(
        object: &'a mut O,
        entries: &'a [Entry<O::Call>],
        real_time: &'a RealTimeOrder,
        horizon: usize,
    ) -> Self {
        Self {
            config: Configuration {
                completion: 0,
                state: object.initial(),
                unneeded: None,
                linearized: 0,
            },
            object,
            entries,
            open: PendingList::new(real_time),
            done: vec![false; entries.len()],
            order: Vec::with_capacity(entries.len()),
            used: vec![0; real_time.unknown.len()],
            used_classes: Vec::new(),
            choice_points: Vec::with_capacity(entries.len()),
            choices: Vec::with_capacity(entries.len()),
            dead_ends: DeadEnds::new(real_time.completions.len()),
            cache_key: (Vec::new(), Vec::new()),
            furthest: None,
            real_time,
            horizon,
            looks: Cell::new(0),
        }
    }

    /// The object's first `given_bytes` are the history's own values, which the limit does not
    /// count.
    fn run(mut self, given_bytes: u64, budget: &mut Budget<'_>) -> SearchResult {
        let mut counted_bytes = given_bytes;
        let finding = self.find(&mut counted_bytes, budget);
        budget.forget(self.dead_ends.bytes + counted_bytes - given_bytes);
        finding
    }

    fn find(&mut self, counted_bytes: &mut u64, budget: &mut Budget<'_>) -> SearchResult {
        loop {
            if self.advance() {
                let order = self.order.iter().map(|(entry, _)| *entry as usize);
                return SearchResult::Linearizable(order.collect());
            }
            self.note_furthest();
            if !self.is_dead_end() {
                let choices = self.choices.len();
                self.choice_points.push(ChoicePoint {
                    config: self.config,
                    choices,
                    tried_unknown: false,
                });
                self.choose();
            }
            let choice = loop {
                let Some(choice_point) = self.choice_points.last_mut() else { return self.stuck() };
                if self.choices.len() > choice_point.choices {
                    let config = choice_point.config;
                    self.backtrack(config);
                    break self.choices.pop().expect("there is one more");
                }
                let (config, tried_unknown) = (choice_point.config, choice_point.tried_unknown);
                choice_point.tried_unknown = true;
                self.backtrack(config);
                if tried_unknown || self.real_time.unknown.is_empty() {
                    if let Err(limit) = self.record_dead_end(budget) {
                        return self.exhausted(limit);
                    }
                } else if let Err(limit) = self.choose_unknown(budget) {
                    return self.exhausted(limit);
                }
            };
            let grown = self.object.bytes() - *counted_bytes;
            *counted_bytes += grown;
            let steps = 1 + self.dead_ends.take_steps();
            if let Err(limit) = budget.remember(grown).and_then(|()| budget.spend(steps)) {
                return self.exhausted(limit);
            }
            self.linearize(choice.entry, choice.class);
            (self.config.state, self.config.unneeded) = (choice.after, choice.unneeded);
        }
    }

    fn call(&self, entry: Index) -> &O::Call {
        &self.entries[entry as usize].call
    }

    /// Appends an entry to the order.
    fn linearize(&mut self, entry: Index, class: Option<Index>) {
        self.done[entry as usize] = true;
        self.order.push((entry, class));
        self.config.linearized += 1;
        if let Some(class) = class {
            self.used[class as usize] += 1;
            if self.used[class as usize] == 1 {
                self.used_classes.push(class);
            }
        }
    }

    /// Undoes all steps since `config`.
    fn backtrack(&mut self, config: Configuration) {
        for (entry, class) in self.order.drain(config.linearized..) {
            self.done[entry as usize] = false;
            if let Some(class) = class {
                self.used[class as usize] -= 1;
            }
        }
        while self.used_classes.pop_if(|class| self.used[*class as usize] == 0).is_some() {}
        self.open.backtrack(config.completion, self.real_time);
        self.config = config;
    }

    /// Advances to the next choice. Returns true when all completed operations are linearized.
    fn advance(&mut self) -> bool {
        let mut at = self.open.first();
        while let Some(entry) = at {
            at = self.open.next(entry);
            self.observe(entry);
        }
        let real_time = self.real_time;
        while let Some(&completion) = real_time.completions.get(self.config.completion) {
            if !self.done[completion as usize] {
                return false;
            }
            self.open.advance(real_time);
            self.config.completion += 1;
            for &entry in real_time.arriving_at(self.config.completion) {
                self.observe(entry);
            }
        }
        true
    }

    /// Linearizes a read if its answer fits the current state.
    fn observe(&mut self, entry: Index) {
        let call = &self.entries[entry as usize].call;
        if !self.done[entry as usize]
            && O::only_observes(call)
            && self.object.apply(self.config.state, call).is_some()
        {
            self.linearize(entry, None);
            self.config.unneeded = None;
        }
    }

    fn note_furthest(&mut self) {
        let Configuration { completion, state, .. } = self.config;
        match &mut self.furthest {
            Some((furthest, states)) if *furthest == completion => {
                if states.len() < 8 && !states.contains(&state) {
                    states.push(state);
                }
            }
            Some((furthest, _)) if *furthest > completion => {}
            furthest => *furthest = Some((completion, vec![state])),
        }
    }

    /// The next unlinearized entry, other than `but`, whose answer constrains the state.
    fn next_answer(&self, but: Index) -> Option<Index> {
        let mut expecting = self.real_time.expecting_between(self.config.completion, self.horizon);
        expecting.find(|&entry| entry != but && !self.done[entry as usize])
    }

    /// Collects the operations of known outcome that may take effect next.
    fn choose(&mut self) {
        let from = self.choices.len();
        let completing = self.real_time.completions[self.config.completion];
        let observes = O::observes(self.call(completing));
        let mut aside = Vec::new();
        let mut at = self.open.first();
        while let Some(entry) = at {
            at = self.open.next(entry);
            if self.done[entry as usize] || O::only_observes(self.call(entry)) {
                continue;
            }
            let Some((choice, leads)) = self.consider(entry, None) else { continue };
            let mut others = self.choices[from..].iter().chain(&aside);
            if others.any(|other: &Choice| self.call(other.entry) == self.call(entry)) {
                continue;
            }
            // The completing operation has to take effect now, and comes first. If it depends on
            // the state, choices that lead towards the next answer are tried before the others.
            if observes && !leads { aside.push(choice) } else { self.choices.push(choice) }
        }
        self.choices.extend(aside);
        self.choices[from..].reverse();
    }

    /// Collects the operations of unknown outcome that may take effect next.
    fn choose_unknown(&mut self, budget: &mut Budget<'_>) -> Result<(), Exhausted> {
        let now =
            self.entries[self.real_time.completions[self.config.completion] as usize].completed;
        for class in 0..self.real_time.unknown.len() as Index {
            budget.look(1 + self.looks.take())?;
            let Some(entry) = self.left_of(class, now) else { continue };
            let is_like =
                |other: Index| !self.done[other as usize] && self.call(other) == self.call(entry);
            if !O::cannot_change(self.config.state, self.call(entry))
                && !self.open.iter().any(is_like)
                && let Some((choice, _)) = self.consider(entry, Some(class))
                && choice.after != self.config.state
                && self.is_wanted(entry)
            {
                let choice = Choice { unneeded: Some(self.config.state), ..choice };
                self.choices.push(choice);
            }
        }
        Ok(())
    }

    /// The next unused operation of a class, if it was invoked by the time `by`.
    fn left_of(&self, class: Index, by: u64) -> Option<Index> {
        let next = self.real_time.unknown[class as usize].get(self.used[class as usize] as usize);
        next.copied().filter(|&entry| self.entries[entry as usize].invoked <= by)
    }

    /// The choice of an entry, if it may take effect now, and whether it leads towards the next
    /// answer.
    fn consider(&mut self, entry: Index, class: Option<Index>) -> Option<(Choice, bool)> {
        let Configuration { state, unneeded, .. } = self.config;
        let call = &self.entries[entry as usize].call;
        let next = self.next_answer(entry);
        let leads = next.is_none_or(|next| self.object.leads(state, call, self.call(next)));
        if !leads && !next.is_some_and(|next| self.can_restore(next, entry)) {
            return None;
        }
        let after = self.object.apply(state, call)?;
        // A call that has the same result without the preceding operation of unknown outcome does
        // not need it.
        if let Some(before) = unneeded
            && let Some(then) = self.object.apply(before, call)
            && (then == after || (then == before && after == state) || self.may_wait(entry, class))
        {
            return None;
        }
        Some((Choice { entry, class, after, unneeded: None }, leads))
    }

    /// Whether the operation of unknown outcome that was just linearized commutes with `entry`, so
    /// that the search can try it later instead. Two such operations are ordered by class.
    fn may_wait(&self, entry: Index, class: Option<Index>) -> bool {
        let Some(&(last, Some(last_class))) = self.order.last() else { return false };
        class.is_none_or(|class| class < last_class)
            && O::commute(self.call(last), self.call(entry))
    }

    /// Whether an operation other than `but` can still make `answer` reachable from any state.
    fn can_restore(&self, answer: Index, but: Index) -> bool {
        let restores = |entry: Index| {
            entry != answer && self.object.restores(self.call(entry), self.call(answer))
        };
        let later = self.real_time.restoring_after(self.config.completion);
        self.is_any_left(answer, but, later, restores)
    }

    /// Whether an unlinearized operation, invoked before the next answer, may need the effect that
    /// `entry` would have now. One that overwrites a part of that effect counts too, since `entry`
    /// cannot wait until after it.
    fn is_wanted(&self, entry: Index) -> bool {
        let Some(next) = self.next_answer(entry) else {
            return self.horizon < self.real_time.completions.len();
        };
        let wants = |other: Index| {
            let (call, other) = (self.call(entry), self.call(other));
            O::expects(other) && self.object.helps(self.config.state, call, other)
                || O::outlasts(call, other)
        };
        self.is_any_left(next, entry, self.real_time.arriving_after(self.config.completion), wants)
    }

    /// Whether `predicate` holds for an unlinearized operation, other than `but`, that may take
    /// effect before `answer`. `later` yields the operations invoked after the current completion.
    fn is_any_left(
        &self,
        answer: Index,
        but: Index,
        later: impl Iterator<Item = Index>,
        predicate: impl Fn(Index) -> bool,
    ) -> bool {
        /// With more `later` operations than this, the search assumes that one of them matches.
        const MAX_LOOKAHEAD: usize = 64;
        let by = self.entries[answer as usize].completed;
        let is_in_time = |entry: &Index| self.entries[*entry as usize].invoked <= by;
        let is_it = |entry: Index| entry != but && !self.done[entry as usize] && predicate(entry);
        let mut later = later.take_while(is_in_time);
        let mut unknown =
            self.real_time.unknown.iter().zip(&self.used).filter_map(|(members, used)| {
                self.looks.set(self.looks.get() + 1);
                let left = members.get(*used as usize..)?;
                left.iter().copied().find(|entry| *entry != but).filter(is_in_time)
            });
        self.open.iter().any(is_it)
            || later.by_ref().take(MAX_LOOKAHEAD).any(is_it)
            || later.next().is_some()
            || unknown.any(is_it)
    }

    /// Computes the current configuration's key for `dead_ends`.
    fn update_cache_key(&mut self) {
        let Configuration { completion, state, unneeded, .. } = self.config;
        let ahead = self.open.iter().filter(|entry| self.done[*entry as usize]);
        dead_end_cache::write_key(&mut self.cache_key.0, completion, state, unneeded, ahead);
        self.cache_key.1.clear();
        let used = |&class: &Index| UsedClass { class, count: self.used[class as usize] };
        self.cache_key.1.extend(self.used_classes.iter().map(used));
        self.cache_key.1.sort_unstable();
    }

    fn is_dead_end(&mut self) -> bool {
        self.dead_ends.knows_of(self.config.completion) && {
            self.update_cache_key();
            self.dead_ends.rules_out(&self.cache_key.0, &self.cache_key.1)
        }
    }

    /// Pops the current choice point, which has no choice left, and caches it as a dead end.
    fn record_dead_end(&mut self, budget: &mut Budget<'_>) -> Result<(), Exhausted> {
        self.choice_points.pop();
        self.update_cache_key();
        self.dead_ends.remember(
            self.config.completion,
            &self.cache_key.0,
            &self.cache_key.1,
            budget,
        )
    }

    fn stuck(&mut self) -> SearchResult {
        let (completion, states) = self.furthest.take().expect("the search reached a completion");
        SearchResult::Stuck { entry: self.real_time.completions[completion] as usize, states }
    }

    fn exhausted(&self, limit: Exhausted) -> SearchResult {
        let furthest = self.furthest.as_ref();
        SearchResult::Exhausted {
            limit,
            furthest: furthest
                .map(|&(completion, _)| self.real_time.completions[completion] as usize),
        }
    }
}
