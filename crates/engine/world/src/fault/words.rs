//! Faults in words. The caller names the nodes, since some subjects have names of their own.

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

impl Fault {
    /// The fault in words, with the nodes that `name` names.
    #[doc(hidden)]
    pub fn describe(&self, name: &dyn Fn(NodeId) -> String) -> String {
        let list = |nodes: &[NodeId]| {
            let names = Vec::from_iter(nodes.iter().copied().map(name));
            names.join(if names.iter().any(|it| it.contains(' ')) { ", " } else { " " })
        };
        let action = match self {
            Fault::Crash { node, .. } => format!("crash {node}", node = name(*node)),
            Fault::PowerLoss { nodes, .. } => format!("cut the power of {}", list(nodes)),
            Fault::Pause { node, .. } => format!("pause {node}", node = name(*node)),
            Fault::Partition { groups, .. } => {
                let groups: Vec<String> = groups.iter().map(|group| list(group)).collect();
                format!("partition {}", groups.join(" | "))
            }
            Fault::OneWay { from, to, .. } => {
                format!("block messages from {} to {}", list(from), list(to))
            }
            Fault::SlowLink { from, to, extra, .. } => {
                format!(
                    "slow the link {from} to {to} by {extra}",
                    from = name(*from),
                    to = name(*to)
                )
            }
            Fault::Intercept { messages, to, holds, .. } => {
                let verb = if *holds { "hold back" } else { "lose" };
                format!("{verb} each {messages} to {}", list(to))
            }
            Fault::Noise { noise, .. } => format!("network noise ({noise})"),
            Fault::ClockJump { node, by } => {
                format!("set the clock of {node} by {by}", node = name(*node))
            }
            Fault::ClockDrift { node, ppm, .. } => {
                format!("let the clock of {node} drift by {:+} ppm", ppm.0, node = name(*node))
            }
            Fault::WriteError { node } => {
                format!("fail a write on the disk of {node}", node = name(*node))
            }
            Fault::SyncError { node } => {
                format!("fail a sync of the disk of {node}", node = name(*node))
            }
            Fault::DiskFull { node, .. } => format!("fill the disk of {node}", node = name(*node)),
            Fault::BitRot { node, files, bits } => {
                format!("flip {bits} bits in the {files} of {node}", node = name(*node))
            }
            Fault::MisdirectedWrite { node, files, into } => {
                let into = into.map(|into| format!(" into its {into}")).unwrap_or_default();
                format!("misdirect a write to the {files} of {node}{into}", node = name(*node))
            }
            Fault::MisdirectedRead { node, files } => {
                format!("misdirect a read of the {files} of {node}", node = name(*node))
            }
            Fault::SlowDisk { node, factor, .. } => {
                format!("slow the disk of {node} {factor} times", node = name(*node))
            }
        };
        match self.duration() {
            Some(duration) => format!("{action} for {duration}"),
            None => action,
        }
    }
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
