//! Checks linearizability against your own model of a sequential object.
//!
//! ```
//! use quorate_checker::object::{Calls, Object, check};
//! use quorate_checker::{Options, Verdict};
//!
//! /// A lock whose every holder gets a larger token.
//! struct Lock;
//! # #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
//! enum Request { Acquire, Release(u64) }
//!
//! impl Object for Lock {
//!     /// Whether it is held, and the last token.
//!     type State = (bool, u64);
//!     type Operation = Request;
//!     /// The token, or whether it was released.
//!     type Answer = Option<u64>;
//!
//!     fn initial(&self) -> (bool, u64) {
//!         (false, 0)
//!     }
//!
//!     fn apply(
//!         &self,
//!         (held, last): &(bool, u64),
//!         request: &Request,
//!         answer: Option<&Option<u64>>,
//!     ) -> Option<(bool, u64)> {
//!         match (request, answer) {
//!             (Request::Acquire, Some(Some(token))) => {
//!                 (!held && token > last).then_some((true, *token))
//!             }
//!             (Request::Acquire, _) => Some((true, *last)),
//!             (Request::Release(token), _) => Some((*held && token != last, *last)),
//!         }
//!     }
//! }
//!
//! let mut calls = Calls::new();
//! let one = calls.invoke(10, 1, Request::Acquire);
//! let two = calls.invoke(15, 2, Request::Acquire);
//! calls.ok(20, one, Some(1));
//! calls.ok(30, two, Some(2));
//! let report = check(&Lock, &calls, &Options::default());
//! let Verdict::Invalid(wrong) = report.verdict else { panic!() };
//! assert_eq!(
//!     wrong.message,
//!     "client 2's Acquire answered Some(2), and client 1's Acquire answered Some(1): \
//!      no order of the operations explains these answers"
//! );
//! ```

use std::collections::BTreeMap;
use std::fmt::Debug;

use quorate_history::OperationId;

use crate::budget::{Budget, Options};
use crate::delta_debugging::shrink_while;
use crate::hash_table::entry_bytes;
use crate::linearization_search::{self, Entry, SearchResult, State, search};
use crate::operation_intervals::NEVER;
use crate::verdict::{Guarantee, Report, Verdict, Violation};

/// A sequential object: what its operations do, and which answers are right.
pub trait Object {
    /// The object's state. Equal states give equal answers.
    type State: Clone + Ord;
    /// A client's request.
    type Operation: Clone + Ord + Debug;
    /// The object's response.
    type Answer: Clone + Ord + Debug;

    /// The state before all operations.
    fn initial(&self) -> Self::State;

    /// The state after an operation, or `None` if the answer is impossible in `state`. `answer` is
    /// `None` if it was not observed; the operation then still takes effect.
    fn apply(
        &self,
        state: &Self::State,
        operation: &Self::Operation,
        answer: Option<&Self::Answer>,
    ) -> Option<Self::State>;

    /// Whether an operation never changes the state. Declaring reads makes a check much faster.
    fn only_reads(&self, _operation: &Self::Operation) -> bool {
        false
    }

    /// The memory that a state holds outside of itself, as in a `Vec`. It counts towards
    /// [`Options::memory_bytes`].
    fn heap_bytes(&self, _state: &Self::State) -> usize {
        0
    }

    /// The partition that an operation belongs to, such as its key. Partitions are independent, and
    /// each is checked by itself from the initial state.
    fn part(&self, _operation: &Self::Operation) -> String {
        String::new()
    }
}

/// A history of operations on an object.
#[derive(Clone, Debug)]
pub struct Calls<Operation, Answer>(Vec<Call<Operation, Answer>>);

#[derive(Clone, Debug)]
struct Call<Operation, Answer> {
    client: u64,
    invoked: u64,
    completed: u64,
    operation: Operation,
    answer: Option<Answer>,
    has_failed: bool,
}

impl<Operation, Answer> Default for Calls<Operation, Answer> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<Operation, Answer> Calls<Operation, Answer> {
    /// An empty history.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Records an invocation. Times are on one clock, in any unit; events at the same time are
    /// concurrent.
    pub fn invoke(&mut self, time: u64, client: u64, operation: Operation) -> OperationId {
        let (completed, answer) = (NEVER, None);
        let invoked = time.min(NEVER - 1);
        self.0.push(Call { client, invoked, completed, operation, answer, has_failed: false });
        OperationId(self.0.len() as u64 - 1)
    }

    /// Records an answer. An operation without one may take effect at any later time, or never.
    ///
    /// # Panics
    /// If there is no such operation.
    pub fn ok(&mut self, time: u64, id: OperationId, answer: Answer) {
        let call = &mut self.0[id.0 as usize];
        (call.completed, call.answer) = (time.clamp(call.invoked, NEVER - 1), Some(answer));
    }

    /// Records that an operation certainly had no effect.
    ///
    /// # Panics
    /// If there is no such operation.
    pub fn fail(&mut self, id: OperationId) {
        self.0[id.0 as usize].has_failed = true;
    }
}

/// Checks whether the calls are linearizable: whether every answer is right in some order that puts
/// each operation between its invocation and its answer. A violation names a few operations whose
/// answers are enough to refute the history.
#[must_use]
pub fn check<O: Object>(
    object: &O,
    calls: &Calls<O::Operation, O::Answer>,
    options: &Options<'_>,
) -> Report {
    let mut parts: BTreeMap<String, Vec<usize>> = BTreeMap::new();
    for (index, call) in calls.0.iter().enumerate().filter(|(_, call)| !call.has_failed) {
        parts.entry(object.part(&call.operation)).or_default().push(index);
    }
    let operations = calls.0.len();
    let mut budget = Budget::new(options, operations);
    let mut verdict = Verdict::Valid;
    for part in parts.values() {
        match refute(object, calls, part, part, &mut budget) {
            Refuted::No => {}
            Refuted::Yes => {
                let subset = minimal_subset(object, calls, part, options, budget.spent());
                verdict = Verdict::Invalid(explain(calls, &subset));
                break;
            }
            Refuted::Unknown(reason) => verdict = Verdict::Unknown { reason },
        }
    }
    Report { verdict, operations, steps: budget.spent() }
}

enum Refuted {
    Yes,
    No,
    Unknown(String),
}

/// Whether the answers of `kept`, a subset of `part`, refute the history with all other answers
/// excused.
fn refute<O: Object>(
    object: &O,
    calls: &Calls<O::Operation, O::Answer>,
    part: &[usize],
    kept: &[usize],
    budget: &mut Budget<'_>,
) -> Refuted {
    let mut adapter =
        SearchAdapter { object, states: Vec::new(), numbers: BTreeMap::new(), heap_bytes: 0 };
    let entry = |index: &usize| {
        let call = &calls.0[*index];
        let is_kept = kept.binary_search(index).is_ok();
        let answer = call.answer.clone().filter(|_| is_kept);
        let only_reads = object.only_reads(&call.operation);
        (answer.is_some() || !only_reads).then(|| Entry {
            id: OperationId(*index as u64),
            invoked: call.invoked,
            completed: if is_kept { call.completed } else { NEVER },
            call: SearchCall { only_reads, answer, operation: call.operation.clone() },
        })
    };
    let entries: Vec<_> = part.iter().filter_map(entry).collect();
    match search(&mut adapter, &entries, budget) {
        SearchResult::Linearizable(_) => Refuted::No,
        SearchResult::Stuck { .. } => Refuted::Yes,
        SearchResult::Exhausted { limit, .. } => Refuted::Unknown(limit.to_string()),
    }
}

/// Shrinks a refuted partition to a few calls. Each try gets a multiple of `steps`, the cost of the
/// first refutation.
fn minimal_subset<O: Object>(
    object: &O,
    calls: &Calls<O::Operation, O::Answer>,
    part: &[usize],
    options: &Options<'_>,
    steps: u64,
) -> Vec<usize> {
    let mut left = options.steps;
    let mut kept: Vec<usize> =
        part.iter().copied().filter(|index| calls.0[*index].answer.is_some()).collect();
    shrink_while(&mut kept, |rest| {
        if left == 0 || options.is_out_of_time() {
            return None;
        }
        let steps = steps.saturating_mul(8).saturating_add(10_000).min(left);
        let options = Options { steps, ..*options };
        let mut budget = Budget::new(&options, part.len());
        let refuted = matches!(refute(object, calls, part, rest, &mut budget), Refuted::Yes);
        left = left.saturating_sub(budget.spent());
        Some(refuted)
    });
    kept
}

/// Lists the last answer first, since the history was valid until then.
fn explain<O: Debug, A: Debug>(calls: &Calls<O, A>, subset: &[usize]) -> Violation {
    let mut subset = subset.to_vec();
    subset.sort_by_key(|index| std::cmp::Reverse(calls.0[*index].completed));
    let descriptions = subset.iter().map(|index| {
        let Call { client, operation, answer, .. } = &calls.0[*index];
        let answer = answer.as_ref().map_or_else(String::new, |answer| format!("{answer:?}"));
        format!("client {client}'s {operation:?} answered {answer}")
    });
    let descriptions: Vec<String> = descriptions.collect();
    let message = format!(
        "{}: no order of the operations explains these answers",
        descriptions.join(", and ")
    );
    let operations = subset.into_iter().map(|index| OperationId(index as u64)).collect();
    Violation { guarantee: Guarantee::Linearizability, message, operations }
}

/// Adapts an [`Object`] to the search, by interning its states.
struct SearchAdapter<'a, O: Object> {
    object: &'a O,
    states: Vec<O::State>,
    numbers: BTreeMap<O::State, State>,
    heap_bytes: u64,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct SearchCall<Operation, Answer> {
    only_reads: bool,
    operation: Operation,
    answer: Option<Answer>,
}

impl<O: Object> SearchAdapter<'_, O> {
    fn number(&mut self, state: O::State) -> State {
        let next = self.states.len() as State;
        let number = *self.numbers.entry(state.clone()).or_insert(next);
        if number == next {
            self.heap_bytes += self.object.heap_bytes(&state) as u64;
            self.states.push(state);
        }
        number
    }
}

/// A custom model offers no lookahead, so the search tries every operation that may take effect.
impl<O: Object> linearization_search::Object for SearchAdapter<'_, O> {
    type Call = SearchCall<O::Operation, O::Answer>;

    fn initial(&mut self) -> State {
        let initial = self.object.initial();
        self.number(initial)
    }

    fn apply(&mut self, state: State, call: &Self::Call) -> Option<State> {
        let before = &self.states[state as usize];
        let after = self.object.apply(before, &call.operation, call.answer.as_ref())?;
        Some(self.number(after))
    }

    fn bytes(&self) -> u64 {
        2 * self.heap_bytes + entry_bytes::<(O::State, O::State, State)>(self.states.len())
    }

    fn only_observes(call: &Self::Call) -> bool {
        call.only_reads
    }

    fn observes(_: &Self::Call) -> bool {
        true
    }

    fn expects(call: &Self::Call) -> bool {
        call.answer.is_some()
    }

    fn leads(&self, _: State, _: &Self::Call, _: &Self::Call) -> bool {
        true
    }

    fn may_restore(_: &Self::Call) -> bool {
        true
    }

    fn restores(&self, _: &Self::Call, _: &Self::Call) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Random;

    /// Named counters, on which the check is compared with a brute-force search.
    struct Counters;

    #[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
    enum Request {
        Add(char, i64),
        Read(char),
    }

    impl Object for Counters {
        type State = i64;
        type Operation = Request;
        type Answer = i64;

        fn initial(&self) -> i64 {
            0
        }

        fn apply(&self, state: &i64, request: &Request, answer: Option<&i64>) -> Option<i64> {
            let after = match request {
                Request::Add(_, by) => state + by,
                Request::Read(_) => *state,
            };
            answer.is_none_or(|answer| *answer == after).then_some(after)
        }

        fn only_reads(&self, request: &Request) -> bool {
            matches!(request, Request::Read(_))
        }

        fn part(&self, request: &Request) -> String {
            let (Request::Add(name, _) | Request::Read(name)) = request;
            name.to_string()
        }
    }

    type CounterCalls = Calls<Request, i64>;

    /// Whether some order of the calls explains them: all orders are tried.
    fn has_order(calls: &[&Call<Request, i64>], state: i64) -> bool {
        if calls.iter().all(|call| call.completed == NEVER) {
            return true;
        }
        let first = calls.iter().map(|call| call.completed).min().unwrap_or(NEVER);
        (0..calls.len()).any(|next| {
            let mut rest = calls.to_vec();
            let call = rest.remove(next);
            let after = Counters.apply(&state, &call.operation, call.answer.as_ref());
            call.invoked <= first && after.is_some_and(|after| has_order(&rest, after))
        })
    }

    fn random(seed: u64) -> CounterCalls {
        let mut random = Random::new(seed);
        let mut calls = CounterCalls::new();
        for client in 0..6 {
            let invoked = random.below(20);
            let name = ['a', 'b'][random.below(2) as usize];
            let request =
                if random.below(2) == 0 { Request::Read(name) } else { Request::Add(name, 1) };
            let id = calls.invoke(invoked, client, request);
            match random.below(8) {
                0 => {}
                1 => calls.fail(id),
                _ => calls.ok(invoked + random.below(15), id, random.below(3) as i64),
            }
        }
        calls
    }

    #[test]
    fn the_verdict_agrees_with_all_orders_and_the_named_calls_are_enough() {
        let (mut valid, mut invalid) = (0, 0);
        for seed in 0..4_000 {
            let calls = random(seed);
            let of = |calls: &CounterCalls, name: &str| {
                let part = calls
                    .0
                    .iter()
                    .filter(|call| !call.has_failed && Counters.part(&call.operation) == name);
                has_order(&part.collect::<Vec<_>>(), 0)
            };
            let expected = of(&calls, "a") && of(&calls, "b");
            match check(&Counters, &calls, &Options::default()).verdict {
                Verdict::Valid => {
                    assert!(expected, "{calls:?}");
                    valid += 1;
                }
                Verdict::Invalid(wrong) => {
                    assert!(!expected, "{calls:?}");
                    invalid += 1;
                    let mut subset = calls.clone();
                    for (index, call) in subset.0.iter_mut().enumerate() {
                        if !wrong.operations.contains(&OperationId(index as u64)) {
                            (call.completed, call.answer) = (NEVER, None);
                        }
                    }
                    assert!(!(of(&subset, "a") && of(&subset, "b")), "{wrong:?} of {calls:?}");
                }
                Verdict::Unknown { reason } => panic!("{reason}"),
            }
        }
        assert!(valid > 100 && invalid > 100, "{valid} valid, {invalid} invalid");
    }
}
