//! Scheduled faults and their triggers in words. The caller names the nodes, since some subjects have names of their own.

use std::fmt;

use super::{Fault, ScheduledFault, Trigger};
use crate::ids::NodeId;

impl ScheduledFault {
    /// The fault with its time or its trigger, and with the nodes that `name` names.
    #[doc(hidden)]
    pub fn describe(&self, name: &dyn Fn(NodeId) -> String) -> String {
        self.describe_with(name, reaches)
    }

    /// The same, with `action` for what a node does at the trigger point of a name.
    #[doc(hidden)]
    pub fn describe_with(
        &self,
        name: &dyn Fn(NodeId) -> String,
        action: fn(&str) -> String,
    ) -> String {
        let ScheduledFault { at, on, fault } = self;
        let Some(trigger) = on else { return format!("at {at}: {}", fault.describe(name)) };
        let what = match fault.nodes()[..] {
            [] | [_] => fault.describe(&|_| "that node".to_owned()),
            [first, ..] => {
                format!("{}, with that node and {} swapped", fault.describe(name), name(first))
            }
        };
        format!("from {at} on, {}: {what}", trigger.describe(action))
    }
}

impl Trigger {
    fn describe(&self, action: fn(&str) -> String) -> String {
        let ending = match (self.times % 100, self.times % 10) {
            (11..=13, _) | (_, 0 | 4..) => "th",
            (_, 1) => "st",
            (_, 2) => "nd",
            (_, 3) => "rd",
        };
        format!("the {}{ending} time that any node {}", self.times, action(&self.moment))
    }
}

impl fmt::Display for Trigger {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.describe(reaches))
    }
}

fn reaches(point: &str) -> String {
    format!("reaches {point}")
}

impl fmt::Display for ScheduledFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.describe(&|node| node.to_string()))
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.describe(&|node| node.to_string()))
    }
}
