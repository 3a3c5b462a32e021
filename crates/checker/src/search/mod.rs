//! Linearizability of one object by search: just-in-time linearization (Lowe, 'Testing for
//! linearizability', 2017) with the memory of Wing, Gong and Lowe's search.
//!
//! Time is walked from completion to completion. Only when an operation completes that was not yet given a
//! place must something be decided: which open operations take effect now, and in which order, up to that
//! one. These rules keep the search small:
//! - an operation that only observes is placed as soon as its answer fits: it changes nothing, so
//!   that earlier is never worse;
//! - of operations that ask and answer the same, the one that completes first goes first;
//! - nothing takes effect that leads away from the next answer, unless something else can still
//!   lead there;
//! - an operation of unknown outcome is placed only right before something that needs its effect or
//!   replaces a part of it, and is tried only when there is no way on without it;
//! - from where there was no way on, with the same open operations done, nothing is tried again.
//!
//! There is one place in the search at a time, and the way there: a step changes it, and going back
//! takes the steps back. So an operation costs no more if there are many.

mod dead_ends;
mod real_time_order;

use quorate_history::{Data, OperationId};

use crate::budget::{Budget, Exhausted};
use crate::operations::Operation;
use crate::verdict::Verdict;
use dead_ends::DeadEnds;
use real_time_order::{Index, PendingList, RealTimeOrder};

/// A state of the object, as its model numbers them. Equal numbers are equal states.
pub(crate) type State = u32;

/// A sequential object, and how its answers are told from wrong ones.
pub(crate) trait Object {
    /// What was asked together with what was answered, as far as it was observed.
    type Call: Ord + Clone;

    /// The state before all operations.
    fn initial(&mut self) -> State;

    /// The state after the call, or `None` if it could not have been answered so.
    fn apply(&mut self, state: State, call: &Self::Call) -> Option<State>;

    /// The memory that all numbered states take. It never shrinks, and a search pays for its growth.
    fn bytes(&self) -> u64;

    /// Whether the call never changes the state.
    fn only_observes(call: &Self::Call) -> bool;

    /// Whether the answer, or what the call does, depends on the state.
    fn observes(call: &Self::Call) -> bool;

    /// Whether the answer fits some states only.
    fn expects(call: &Self::Call) -> bool;

    /// Whether the call, made in this state, leads to one that the answer of `next` fits, or nearer to
    /// one, without anything that [may restore](Object::may_restore) it.
    fn leads(&self, state: State, call: &Self::Call, next: &Self::Call) -> bool;

    /// Whether what the call does may be needed for the answer of `next`, be it together with others.
    fn helps(&self, state: State, call: &Self::Call, next: &Self::Call) -> bool {
        self.leads(state, call, next)
    }

    /// Whether `other` replaces a part of what the call does, and leaves the rest for later answers.
    fn outlasts(_call: &Self::Call, _other: &Self::Call) -> bool {
        false
    }

    /// Whether there may be a state that does not lead to the answer of some call, and does after this
    /// one.
    fn may_restore(call: &Self::Call) -> bool;

    /// Whether it is so for the answer of `next`.
    fn restores(&self, call: &Self::Call, next: &Self::Call) -> bool;

    /// Whether two calls come to the same in either order, from any state.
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

/// What a search comes to.
#[derive(Debug)]
pub(crate) enum SearchResult {
    /// The entries in an order that explains all answers, without those that need not have happened.
    Linearizable(Vec<usize>),
    /// No order explains the completion of `entry`, the latest that any order got to.
    Stuck {
        entry: usize,
        /// The states that orders led to before it, at most a few.
        states: Vec<State>,
    },
    Exhausted {
        limit: Exhausted,
        /// The operation at whose completion the search came no further.
        furthest: Option<usize>,
    },
}

/// The operations of which there is something to explain, each with its call.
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

/// That a search came to a limit, and how far it had got with a key.
pub(crate) fn undecided<C>(
    key: &Data,
    entries: &[Entry<C>],
    limit: Exhausted,
    furthest: Option<usize>,
) -> Verdict {
    let progress = furthest.map_or_else(String::new, |entry| {
        let id = entries[entry].id;
        format!("; key {key} is explained up to operation {id}'s completion")
    });
    Verdict::Unknown { reason: format!("{limit}{progress}") }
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
    // The search looks ahead, and followed no order that leads away from a later answer. So the operation
    // at whose completion all orders ended may not be at fault itself, unless it changes nothing. A search
    // that does not look further ahead finds the one at fault, but may take long.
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
    /// Everything that completes before this stop has its place.
    completion: usize,
    state: State,
    /// The state before an operation of unknown outcome, as long as nothing has needed that.
    unneeded: Option<State>,
    /// So many entries have taken effect.
    linearized: usize,
}

/// What may take effect next.
#[derive(Clone, Copy, Debug)]
struct Choice {
    entry: Index,
    /// If its outcome is unknown: which of those that it is like.
    class: Option<Index>,
    after: State,
    unneeded: Option<State>,
}

/// A place where there was something to decide.
#[derive(Debug)]
struct ChoicePoint {
    config: Configuration,
    /// Where its choices begin among those of all forks; the most promising is the last.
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
    /// Which entries have taken effect.
    done: Vec<bool>,
    /// The same in order, with the class of each whose outcome is unknown.
    order: Vec<(Index, Option<Index>)>,
    /// How many of each class of unknown operations have taken effect.
    used: Vec<Index>,
    /// The way here.
    choice_points: Vec<ChoicePoint>,
    choices: Vec<Choice>,
    dead_ends: DeadEnds,
    /// For the names of places, and of what is used there.
    cache_key: (Vec<Index>, Vec<Index>),
    /// The latest stop that was not passed yet, and the states there.
    furthest: Option<(usize, Vec<State>)>,
    /// The answers of this stop and later ones are not looked at before it is their turn.
    horizon: usize,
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
            choice_points: Vec::with_capacity(entries.len()),
            choices: Vec::with_capacity(entries.len()),
            dead_ends: DeadEnds::new(real_time.completions.len()),
            cache_key: (Vec::new(), Vec::new()),
            furthest: None,
            real_time,
            horizon,
        }
    }

    /// The object's first `given_bytes` are the history's own values, which the limit does not count.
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
                } else {
                    self.choose_unknown();
                }
            };
            let grown = self.object.bytes() - *counted_bytes;
            *counted_bytes += grown;
            if let Err(limit) = budget.remember(grown).and_then(|()| budget.step()) {
                return self.exhausted(limit);
            }
            self.linearize(choice.entry, choice.class);
            (self.config.state, self.config.unneeded) = (choice.after, choice.unneeded);
        }
    }

    fn call(&self, entry: Index) -> &O::Call {
        &self.entries[entry as usize].call
    }

    /// The entry takes effect now.
    fn linearize(&mut self, entry: Index, class: Option<Index>) {
        self.done[entry as usize] = true;
        self.order.push((entry, class));
        self.config.linearized += 1;
        if let Some(class) = class {
            self.used[class as usize] += 1;
        }
    }

    /// Takes back all that was done since it was there.
    fn backtrack(&mut self, config: Configuration) {
        for (entry, class) in self.order.drain(config.linearized..) {
            self.done[entry as usize] = false;
            if let Some(class) = class {
                self.used[class as usize] -= 1;
            }
        }
        self.open.backtrack(config.completion, self.real_time);
        self.config = config;
    }

    /// Advances as far as nothing must be decided. True when all operations have their place.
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

    /// An entry that only observes takes effect now if its answer fits.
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

    /// The next answer that has to be explained, of those that fit some states only; but for one.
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
            // The completing operation has to take effect now, and comes first. If its effect depends on
            // the state, choices that lead on are tried before the others.
            if observes && !leads { aside.push(choice) } else { self.choices.push(choice) }
        }
        self.choices.extend(aside);
        self.choices[from..].reverse();
    }

    /// The same of the operations of unknown outcome.
    fn choose_unknown(&mut self) {
        let now =
            self.entries[self.real_time.completions[self.config.completion] as usize].completed;
        for class in 0..self.real_time.unknown.len() as Index {
            let Some(entry) = self.left_of(class, now) else { continue };
            let is_like =
                |other: Index| !self.done[other as usize] && self.call(other) == self.call(entry);
            if !self.open.iter().any(is_like)
                && let Some((choice, _)) = self.consider(entry, Some(class))
                && choice.after != self.config.state
                && self.is_wanted(entry)
            {
                let choice = Choice { unneeded: Some(self.config.state), ..choice };
                self.choices.push(choice);
            }
        }
    }

    /// The next operation of a class, if it was invoked by then.
    fn left_of(&self, class: Index, by: u64) -> Option<Index> {
        let next = self.real_time.unknown[class as usize].get(self.used[class as usize] as usize);
        next.copied().filter(|&entry| self.entries[entry as usize].invoked <= by)
    }

    /// Whether an entry may take effect now, and whether it leads on to the next answer.
    fn consider(&mut self, entry: Index, class: Option<Index>) -> Option<(Choice, bool)> {
        let Configuration { state, unneeded, .. } = self.config;
        let call = &self.entries[entry as usize].call;
        let next = self.next_answer(entry);
        let leads = next.is_none_or(|next| self.object.leads(state, call, self.call(next)));
        if !leads && !next.is_some_and(|next| self.can_restore(next, entry)) {
            return None;
        }
        let after = self.object.apply(state, call)?;
        // A call that would have come to the same before the unknown operation does not need that one.
        if let Some(before) = unneeded
            && let Some(then) = self.object.apply(before, call)
            && (then == after || (then == before && after == state) || self.may_wait(entry, class))
        {
            return None;
        }
        Some((Choice { entry, class, after, unneeded: None }, leads))
    }

    /// Whether the unknown operation that has just taken effect may do so after this one as well, where
    /// it is looked at again. Of two unknown ones the order of their classes decides.
    fn may_wait(&self, entry: Index, class: Option<Index>) -> bool {
        let Some(&(last, Some(last_class))) = self.order.last() else { return false };
        class.is_none_or(|class| class < last_class)
            && O::commute(self.call(last), self.call(entry))
    }

    /// Whether anything but one operation may still lead from any state to an answer.
    fn can_restore(&self, answer: Index, but: Index) -> bool {
        let restores = |entry: Index| {
            entry != answer && self.object.restores(self.call(entry), self.call(answer))
        };
        let later = self.real_time.restoring_after(self.config.completion);
        self.is_any_left(answer, but, later, restores)
    }

    /// Whether an operation without a place yet may need the effect that an unknown operation would have
    /// now: the answer of the former has to be explained before the next one is, or after it. An operation
    /// that replaces a part of that effect counts too, since the unknown one cannot wait until after it.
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

    /// Whether it is so for any operation but one that has no place yet and may take effect before an
    /// answer. `later` are those that are invoked after this stop.
    fn is_any_left(
        &self,
        answer: Index,
        but: Index,
        later: impl Iterator<Item = Index>,
        predicate: impl Fn(Index) -> bool,
    ) -> bool {
        /// So many that are not invoked yet are looked at. Of more, one will do.
        const MAX_LOOKAHEAD: usize = 64;
        let by = self.entries[answer as usize].completed;
        let is_in_time = |entry: &Index| self.entries[*entry as usize].invoked <= by;
        let is_it = |entry: Index| entry != but && !self.done[entry as usize] && predicate(entry);
        let mut later = later.take_while(is_in_time);
        let mut unknown =
            self.real_time.unknown.iter().zip(&self.used).filter_map(|(members, used)| {
                let left = members.get(*used as usize..)?;
                left.iter().copied().find(|entry| *entry != but).filter(is_in_time)
            });
        self.open.iter().any(is_it)
            || later.by_ref().take(MAX_LOOKAHEAD).any(is_it)
            || later.next().is_some()
            || unknown.any(is_it)
    }

    /// Names the place, for the memory.
    fn update_cache_key(&mut self) {
        let Configuration { completion, state, unneeded, .. } = self.config;
        let ahead = self.open.iter().filter(|entry| self.done[*entry as usize]);
        dead_ends::write_key(&mut self.cache_key.0, completion, state, unneeded, ahead);
        self.cache_key.1.clear();
        self.cache_key.1.extend(self.order.iter().filter_map(|(_, class)| *class));
        self.cache_key.1.sort_unstable();
    }

    fn is_dead_end(&mut self) -> bool {
        self.dead_ends.knows_of(self.config.completion) && {
            self.update_cache_key();
            self.dead_ends.rules_out(&self.cache_key.0, &self.cache_key.1)
        }
    }

    /// There is no way on from the last fork, where the search is.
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
        let (completion, states) = self.furthest.take().expect("the first place has a stop");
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
