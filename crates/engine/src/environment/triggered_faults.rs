//! Faults that wait for an event.
//!
//! A system reports *moments* by names of its own ([`Io::moment`](crate::Io::moment)). A fault with
//! a trigger waits from its time on for such a moment, and strikes right after the step that
//! reaches it, at the node that reaches it: that node and the first node that the fault names are
//! swapped in the fault. So a schedule can say 'cut the power of the next node that has appended
//! and not synced' before it is known which node that will be.

use super::{Event, WorldState};
use crate::fault_and_event_counters::Count;
use crate::ids::NodeId;

/// A fault that waits for a moment.
#[derive(Debug)]
pub(crate) struct ArmedTrigger {
    fault: u32,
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
                self.waiting.push(ArmedTrigger { fault: index, left: trigger.times });
                true
            }
            _ => false,
        }
    }

    /// Reports a moment at a node: the faults that have waited for it begin at this instant.
    pub(crate) fn moment(&mut self, node: NodeId, moment: &str) {
        let (faults, queue, now) = (&mut self.faults, &mut self.queue, self.now);
        let counters = &mut self.counters;
        self.waiting.retain_mut(|waiting| {
            let scheduled = &mut faults[waiting.fault as usize].scheduled;
            let trigger = scheduled.on.as_ref().expect("it waits for something");
            if trigger.moment != moment {
                return true;
            }
            waiting.left = waiting.left.saturating_sub(1);
            if waiting.left > 0 {
                return true;
            }
            if let Some(named) = scheduled.fault.nodes().first() {
                scheduled.fault.exchange(*named, node);
            }
            counters.one(Count::FaultTriggered);
            queue.push(now, Event::FaultBegins(waiting.fault));
            false
        });
    }
}
