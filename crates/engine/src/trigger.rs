//! Faults that wait for an event.
//!
//! A system reports *moments* by names of its own ([`Io::moment`](super::Io::moment)). A fault with
//! a trigger waits from its time on for such a moment, and strikes right after the step that
//! reaches it, at the node that reaches it: that node and the first node that the fault names are
//! swapped in the fault. So a schedule can say 'cut the power of the next node that has appended
//! and not synced' before it is known which node that will be.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::core::{Core, Event};
use super::counters::Count;
use super::system::NodeId;

/// The moment for which a fault waits.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Trigger {
    /// The moment's name.
    pub moment: String,
    /// The fault strikes at this occurrence of the moment after its start, counted from 1.
    #[serde(default = "first", skip_serializing_if = "is_first")]
    pub times: u32,
}

fn first() -> u32 {
    1
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde asks for a reference")]
fn is_first(times: &u32) -> bool {
    *times == first()
}

impl fmt::Display for Trigger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.times {
            1 => write!(f, "the next {}", self.moment),
            times => write!(f, "{} number {times}", self.moment),
        }
    }
}

/// A fault that waits for a moment.
#[derive(Debug)]
pub(super) struct Waiting {
    fault: u32,
    /// How many such moments are still to come, this one included.
    left: u32,
}

impl<M: Clone> Core<M> {
    /// Starts a fault's wait, once its time has come. Returns whether it has to wait.
    pub(super) fn waits_for_moment(&mut self, index: u32) -> bool {
        let entry = &mut self.faults[index as usize];
        match &entry.scheduled.on {
            Some(trigger) if !entry.has_waited => {
                entry.has_waited = true;
                self.waiting.push(Waiting { fault: index, left: trigger.times });
                true
            }
            _ => false,
        }
    }

    /// Reports a moment at a node: the faults that have waited for it begin at this instant.
    pub(super) fn moment(&mut self, node: NodeId, moment: &str) {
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
