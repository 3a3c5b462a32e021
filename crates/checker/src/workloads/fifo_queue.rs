//! Linearizability of a FIFO queue of distinct elements, without a search.
//!
//! Such a history is linearizable unless it has one of four faults: an element comes out that did
//! not go in, an element comes out twice, an element overtakes another, or the queue is found empty
//! while it never was.
//!
//! A dequeue of unknown outcome may take one element at any time after its invocation. The sooner
//! an element was acknowledged, the sooner it is in the way. So the elements that nobody got, in
//! that order, are given to those dequeues in the order of their invocations: no other choice
//! explains more.
//!
//! A drain dequeues one element after another until it finds the queue empty.

use super::{Call, Checked, invalid, pass, unknown};
use crate::anomaly_class::AnomalyClass;
use crate::budget::Budget;
use crate::hash_table::Table;
use crate::operation_intervals::NEVER;
use crate::ruling::Ruling;
use crate::verdict::Guarantee;

/// Limits the elements in a message.
const MAX_LISTED: usize = 8;

fn is_drain(call: &Call<'_>) -> bool {
    call.key.starts_with("drain")
}

pub(super) fn check(calls: &[Call<'_>], budget: &mut Budget<'_>) -> Checked {
    let answered = || calls.iter().filter(|call| call.got.is_some());
    if answered().next().is_none() {
        return Err(unknown("nothing was observed: no dequeue was answered"));
    }
    let mut queue = Queue::of(calls)?;
    for dequeue in answered() {
        pass(budget)?;
        queue.take(dequeue)?;
    }
    queue.assign_unanswered(calls);
    for dequeue in answered() {
        pass(budget)?;
        let from = queue.check_order(dequeue)?;
        if is_drain(dequeue) || dequeue.elements().next().is_none() {
            queue.check_empty(dequeue, from, budget)?;
        }
    }
    Ok(())
}

struct Element<'a> {
    name: &'a str,
    enqueue: &'a Call<'a>,
    dequeue: Option<&'a Call<'a>>,
}

impl<'a> Element<'a> {
    /// The element is certainly in the queue from its acknowledgement until this time.
    fn stays_until(&self) -> u64 {
        self.dequeue.map_or(NEVER, Call::invoked)
    }

    fn calls(&self) -> impl Iterator<Item = &'a Call<'a>> + use<'a> {
        std::iter::once(self.enqueue).chain(self.dequeue)
    }
}

struct Queue<'a> {
    /// In the order of their acknowledgements.
    elements: Vec<Element<'a>>,
    by_name: Table<&'a str, usize>,
    /// For each prefix of the elements, the one that stays longest.
    longest: Vec<usize>,
}

impl<'a> Queue<'a> {
    fn of(calls: &'a [Call<'a>]) -> Checked<Self> {
        let element =
            |enqueue: &'a Call<'a>| Some(Element { name: enqueue.given?, enqueue, dequeue: None });
        let mut elements: Vec<_> =
            calls.iter().filter(|call| !call.has_failed()).filter_map(element).collect();
        elements.sort_by_key(|element| element.enqueue.completed());
        let mut by_name = Table::default();
        for (at, Element { name, .. }) in elements.iter().enumerate() {
            if by_name.insert(*name, at).is_some() {
                return Err(unknown(format!(
                    "{name} is enqueued twice, and only distinct elements are judged"
                )));
            }
        }
        Ok(Self { elements, by_name, longest: Vec::new() })
    }

    fn take(&mut self, dequeue: &'a Call<'a>) -> Checked {
        for name in dequeue.elements() {
            let wrong = |class, how: &str, other| {
                let message = format!("{dequeue} dequeued {name}{how}");
                Err(invalid(Guarantee::Linearizability, class, message, &[dequeue, other]))
            };
            let Some(element) = self.by_name.get(name).map(|at| &mut self.elements[*at]) else {
                return wrong(
                    AnomalyClass::GarbageRead,
                    ", which nobody enqueued, or only in an operation that failed",
                    dequeue,
                );
            };
            if dequeue.completed() < element.enqueue.invoked() {
                return wrong(
                    AnomalyClass::FutureRead,
                    &format!(" before {} began to enqueue it", element.enqueue),
                    element.enqueue,
                );
            }
            if let Some(other) = element.dequeue.replace(dequeue) {
                return wrong(
                    AnomalyClass::Duplicate,
                    &format!(", which {other} dequeued as well"),
                    other,
                );
            }
        }
        Ok(())
    }

    /// Gives the elements that nobody got to the dequeues of unknown outcome, which settles how
    /// long each stays.
    fn assign_unanswered(&mut self, calls: &'a [Call<'a>]) {
        let is_unanswered = |call: &&Call<'_>| call.given.is_none() && call.completed() == NEVER;
        let mut unanswered = calls.iter().filter(is_unanswered).peekable();
        let mut longest = (0, 0);
        for (at, element) in self.elements.iter_mut().enumerate() {
            if element.dequeue.is_none() {
                element.dequeue = unanswered.peek().copied();
                unanswered.next_if(|call| !is_drain(call));
            }
            if element.stays_until() > longest.0 {
                longest = (element.stays_until(), at);
            }
            self.longest.push(longest.1);
        }
    }

    /// An element that was acknowledged before `from` and stays beyond `to`: the one that stays
    /// longest.
    fn present(&self, from: u64, to: u64) -> Option<&Element<'a>> {
        let before = self.elements.partition_point(|element| element.enqueue.completed() < from);
        let element = &self.elements[self.longest[before.checked_sub(1)?]];
        (element.stays_until() > to).then_some(element)
    }

    /// Checks that no element of a dequeue overtook another. Returns when it can have had them all.
    fn check_order(&self, dequeue: &Call<'_>) -> Checked<u64> {
        let mut newest: Option<&Element<'_>> = None;
        for element in dequeue.elements().map(|name| &self.elements[self.by_name[name]]) {
            if let Some(older) = self.present(element.enqueue.invoked(), dequeue.completed()) {
                return Err(overtaken(dequeue, element, older));
            }
            match newest {
                Some(newer) if element.enqueue.completed() < newer.enqueue.invoked() => {
                    return Err(overtaken(dequeue, newer, element));
                }
                Some(newer) if element.enqueue.invoked() < newer.enqueue.invoked() => {}
                _ => newest = Some(element),
            }
        }
        Ok(newest.map_or(0, |element| element.enqueue.invoked()).max(dequeue.invoked()))
    }

    /// Checks that the queue may have been empty at some moment from `now` to the end of a dequeue.
    fn check_empty(&self, dequeue: &Call<'_>, mut now: u64, budget: &mut Budget<'_>) -> Checked {
        let mut held = Vec::new();
        while now <= dequeue.completed() {
            pass(budget)?;
            let Some(element) = self.present(now, now) else { return Ok(()) };
            held.push(element);
            now = element.stays_until();
        }
        let listed = held.iter().take(MAX_LISTED);
        let listed =
            listed.map(|element| format!("{} (enqueued by {})", element.name, element.enqueue));
        let message = format!(
            "{dequeue} found the queue empty while it held {}{}",
            listed.collect::<Vec<_>>().join(", then "),
            if held.len() > MAX_LISTED { ", then others" } else { "" }
        );
        let calls = std::iter::once(dequeue).chain(held.iter().flat_map(|element| element.calls()));
        Err(invalid(
            Guarantee::Linearizability,
            AnomalyClass::FalselyEmpty,
            message,
            &calls.collect::<Vec<_>>(),
        ))
    }
}

fn overtaken(dequeue: &Call<'_>, newer: &Element<'_>, older: &Element<'_>) -> Ruling {
    let (new, old) = (newer.name, older.name);
    let message = format!(
        "{dequeue} dequeued {new} while {old} was still in the queue, though {} had enqueued {old} before {} began to enqueue {new}",
        older.enqueue, newer.enqueue
    );
    let calls: Vec<_> = [dequeue, newer.enqueue].into_iter().chain(older.calls()).collect();
    invalid(Guarantee::FifoOrder, AnomalyClass::Reordered, message, &calls)
}
