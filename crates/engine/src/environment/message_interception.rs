//! Faults that lose or hold back the messages of one kind.
//!
//! A message is intercepted when it arrives. One that was held back arrives once more when its
//! fault is over or its link is healed, and then meets the faults of that time.

use super::{Envelope, Event, WorldState};
use crate::fault::Fault;
use crate::fault_and_event_counters::Count;

/// An active [`Fault::Intercept`], and the messages that it holds, oldest first.
pub(crate) struct Intercept<M> {
    fault: u32,
    held: Vec<Envelope<M>>,
}

impl<M: Clone> WorldState<M> {
    pub(crate) fn begin_intercept(&mut self, fault: u32) {
        self.intercepts.push(Intercept { fault, held: Vec::new() });
    }

    pub(crate) fn end_intercept(&mut self, fault: u32) {
        self.release_held();
        self.intercepts.retain(|intercept| intercept.fault != fault);
    }

    /// Lets all held messages arrive now. A fault that still applies to one takes it again.
    pub(crate) fn release_held(&mut self) {
        for envelope in self.intercepts.iter_mut().flat_map(|intercept| intercept.held.drain(..)) {
            self.queue.push(self.now, Event::Message(envelope));
        }
    }

    /// The index of the first intercept that applies to an arriving message of this kind.
    pub(crate) fn intercept_for(&self, envelope: &Envelope<M>, kind: &str) -> Option<usize> {
        let applies = |intercept: &Intercept<M>| {
            let fault = &self.faults[intercept.fault as usize].scheduled.fault;
            let Fault::Intercept { messages, to, .. } = fault else { return false };
            messages == kind && to.contains(&envelope.to)
        };
        let index = self.intercepts.iter().position(applies)?;
        (!self.link(envelope.from, envelope.to).healed).then_some(index)
    }

    /// Hands a message to the intercept at this index.
    pub(crate) fn intercept(&mut self, index: usize, envelope: Envelope<M>) {
        let fault = self.intercepts[index].fault;
        if !self.faults[fault as usize].took_effect {
            self.count_effect(fault);
        }
        match self.faults[fault as usize].scheduled.fault {
            Fault::Intercept { holds: true, .. } => self.intercepts[index].held.push(envelope),
            _ => self.note_drop(&envelope, Count::MessageBlocked),
        }
    }
}
