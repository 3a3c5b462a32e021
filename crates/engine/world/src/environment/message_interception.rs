//! Faults that lose or hold back the messages of one kind.
//!
//! A message is intercepted when it arrives. One that was held back arrives once more when its
//! fault is over or its link is healed, and then meets the faults of that time. So does a disk's
//! batch, under the kind [`Fault::DISK_BATCH`].

use super::{Envelope, QueuedEvent, WorldState};
use crate::fault::Fault;
use crate::fault_and_event_counters::Count;
use crate::ids::NodeId;
use crate::time::{Nanos, WorldTime};

/// A batch that is held back is tried again after this time, so that healing frees it soon.
const BATCH_RETRY: Nanos = Nanos::from_millis(10);

/// An active [`Fault::Intercept`], and the messages that it holds, oldest first.
pub(crate) struct Intercept<M> {
    fault: u32,
    ends: WorldTime,
    held: Vec<Envelope<M>>,
}

impl<M: Clone> WorldState<M> {
    pub(crate) fn begin_intercept(&mut self, fault: u32, lasts: Nanos) {
        let ends = self.now.saturating_add(lasts);
        self.intercepts.push(Intercept { fault, ends, held: Vec::new() });
    }

    pub(crate) fn end_intercept(&mut self, fault: u32) {
        self.release_held();
        self.intercepts.retain(|intercept| intercept.fault != fault);
    }

    /// Lets all held messages arrive now. A fault that still applies to one takes it again.
    pub(crate) fn release_held(&mut self) {
        for envelope in self.intercepts.iter_mut().flat_map(|intercept| intercept.held.drain(..)) {
            self.queue.push(self.now, QueuedEvent::Message(envelope));
        }
    }

    /// The index of the first intercept at a node for whose kind and moment `is_meant` holds.
    fn find_intercept(
        &self,
        node: NodeId,
        is_meant: impl Fn(&str, Option<&str>) -> bool,
    ) -> Option<usize> {
        self.intercepts.iter().position(|intercept| {
            let scheduled = &self.faults[intercept.fault as usize].scheduled;
            let Fault::Intercept { messages, to, .. } = &scheduled.fault else { return false };
            is_meant(messages, scheduled.on.as_ref().map(|it| &*it.moment)) && to.contains(&node)
        })
    }

    /// The index of the first intercept that applies to an arriving message of this kind.
    pub(crate) fn intercept_for(&self, envelope: &Envelope<M>, kind: &str) -> Option<usize> {
        let index = self.find_intercept(envelope.to, |messages, _| messages == kind)?;
        (!self.link(envelope.from, envelope.to).healed).then_some(index)
    }

    /// The time left of the intercept that `find_intercept` finds. It has then had an effect.
    #[inline]
    pub(crate) fn intercepted_for(
        &mut self,
        node: NodeId,
        is_meant: impl Fn(&str, Option<&str>) -> bool,
    ) -> Option<Nanos> {
        let index = self.find_intercept(node, is_meant);
        let index = index.filter(|_| !self.processes[node.index()].healed)?;
        let Intercept { fault, ends, .. } = self.intercepts[index];
        if !self.faults[fault as usize].took_effect {
            self.count_effect(fault);
        }
        Some(ends.since(self.now))
    }

    /// When a disk whose batch is held back tries again.
    pub(crate) fn batch_held_until(&mut self, node: NodeId) -> Option<WorldTime> {
        let left = self.intercepted_for(node, |kind, _| kind == Fault::DISK_BATCH)?;
        (left > Nanos::ZERO).then(|| self.now + left.min(BATCH_RETRY))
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
