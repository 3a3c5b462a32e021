//! Faults that wait for an event.
//!
//! A system reports *moments* by names of its own ([`Io::moment`](crate::Io::moment)). A fault with
//! a trigger waits from its time on for such a moment, and strikes right after the step that
//! reaches it, at the node that reaches it: that node and the first node that the fault names are
//! swapped in the fault. So a schedule can say 'cut the power of the next node that has appended
//! and not synced' before it is known which node that will be.

use super::{QueuedEvent, WorldState};
use crate::fault_and_event_counters::Count;
use crate::ids::NodeId;

/// A fault that waits for a moment.
#[derive(Debug)]
pub(crate) struct ArmedTrigger {
    fault: u32,
    /// A copy of the trigger's, since nearly every step searches for a moment.
    moment: Box<str>,
    /// How many such moments are still to come, this one included.
    left: u32,
}

impl<M: Clone> WorldState<M> {
    /// Starts a fault's wait, once its time has come. Returns whether it has to wait.
    pub(crate) fn waits_for_moment(&mut self, index: u32) -> bool {
        let entry = &mut self.faults[index as usize];
        match &entry.scheduled.on {
            Some(trigger) if !entry.has_waited => {
                entry.has_waited = true;
                let (moment, left) = (trigger.moment.as_str().into(), trigger.times);
                self.waiting.push(ArmedTrigger { fault: index, moment, left });
                true
            }
            _ => false,
        }
    }

    /// Reports a moment at a node: the faults that have waited for it begin at this instant.
    pub(crate) fn moment(&mut self, node: NodeId, moment: &str) {
        let mut is_due = false;
        for waiting in self.waiting.iter_mut().filter(|it| *it.moment == *moment) {
            waiting.left = waiting.left.saturating_sub(1);
            is_due |= waiting.left == 0;
        }
        if !is_due {
            return;
        }
        for due in self.waiting.extract_if(.., |it| it.left == 0 && *it.moment == *moment) {
            let fault = &mut self.faults[due.fault as usize].scheduled.fault;
            if let Some(named) = fault.nodes().first() {
                fault.exchange(*named, node);
            }
            self.counters.one(Count::FaultTriggered);
            self.queue.push(self.now, QueuedEvent::FaultBegins(due.fault));
        }
    }
}
