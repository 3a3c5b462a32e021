//! The faults that a run has drawn so far, and the choice of the nodes that the next one strikes.

use serde::Deserialize;

use crate::nemesis::correlated_faults::FaultPattern;
use crate::quantity::{Choices, Within};
use crate::{Fault, Nanos, NodeId, ScheduledFault, Stream, WorldTime};

/// How long a dead process's messages are dropped: long enough for those in flight.
pub(in crate::nemesis) const LAST_MESSAGES_LOSS_TIME: Within<Nanos> =
    Within::new(Nanos::from_millis(1), Nanos::from_millis(100));

/// How many servers a fault hits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[cfg_attr(feature = "file-schemas", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Extent {
    /// One node.
    One,
    /// Fewer than half of the nodes, but at least one.
    Minority,
    /// More than half of the nodes, but not all, unless there are only one or two.
    Majority,
    /// All nodes.
    All,
}

/// The input of the draws, and the faults drawn so far.
pub(in crate::nemesis) struct Mix<'a> {
    pattern: &'a FaultPattern,
    members_at: &'a dyn Fn(Nanos) -> Vec<NodeId>,
    /// The nodes that belong to the cluster when the present fault begins.
    pub(super) members: Vec<NodeId>,
    /// All nodes that may ever belong to the cluster.
    pub(super) nodes: Vec<NodeId>,
    pub(super) clients: Vec<NodeId>,
    /// The kinds of messages that the system has.
    pub(in crate::nemesis) messages: &'a [String],
    /// Those of them that only clients get.
    pub(in crate::nemesis) replies: &'a [String],
    pub(in crate::nemesis) faults: Vec<ScheduledFault>,
}

impl<'a> Mix<'a> {
    pub(in crate::nemesis) fn new(
        pattern: &'a FaultPattern,
        servers: u32,
        clients: u32,
        members_at: &'a dyn Fn(Nanos) -> Vec<NodeId>,
    ) -> Mix<'a> {
        Mix {
            pattern,
            members_at,
            members: members_at(Nanos::ZERO),
            nodes: (0..servers).map(NodeId).collect(),
            clients: (servers..servers + clients).map(NodeId).collect(),
            messages: &[],
            replies: &[],
            faults: Vec::new(),
        }
    }

    /// Lets the next fault strike the nodes that belong to the cluster at this time.
    pub(in crate::nemesis) fn aim_at_members_of(&mut self, time: Nanos) {
        self.members = (self.members_at)(time);
        if self.members.len() < 2 {
            // A fault of a link needs two nodes.
            self.members.clone_from(&self.nodes);
        }
    }

    /// Adds series of faults, of the kinds that this run has: the second one strikes a member that
    /// has not recovered from the first yet.
    pub(in crate::nemesis) fn add_series(&mut self, fault_time: Nanos, stream: &mut Stream) {
        let possible: Vec<Fault> = self
            .faults
            .iter()
            .map(|planned| planned.fault.clone())
            .filter(|fault| is_repeatable(fault) && fault.nodes().len() == 1)
            .collect();
        for series in self.pattern.series(fault_time, stream) {
            let begins = WorldTime::ZERO + series.begins;
            let mut at = begins;
            self.members = (self.members_at)(series.begins);
            if self.members.is_empty() || possible.is_empty() {
                continue;
            }
            let victim = self.any_member(stream);
            let mut repeated: Vec<Fault> =
                (0..series.kinds).map(|_| stream.pick(&possible).clone()).collect();
            repeated.iter_mut().flat_map(Fault::nodes_mut).for_each(|node| *node = victim);
            for _ in 0..series.rounds {
                for fault in &repeated {
                    self.push(at, fault.clone());
                    at = at + fault.duration().unwrap_or(Nanos::ZERO) + series.apart;
                }
                at = at + series.rest;
            }
            let others: Vec<NodeId> =
                self.nodes.iter().copied().filter(|node| *node != victim).collect();
            if series.is_cut_off && !others.is_empty() {
                let groups = vec![vec![victim], others];
                self.push(begins, Fault::Partition { groups, lasts: at.since(begins) });
            }
        }
    }

    pub(super) fn push(&mut self, at: WorldTime, fault: Fault) {
        self.faults.push(ScheduledFault { at, on: None, fault });
    }

    pub(super) fn any_member(&self, stream: &mut Stream) -> NodeId {
        let mut one = [*stream.pick(&self.members)];
        self.pattern.prefer_target(&mut one, &self.members, stream);
        one[0]
    }

    /// Two different members.
    pub(super) fn two_members(&self, stream: &mut Stream) -> (NodeId, NodeId) {
        let shuffled = self.shuffled(stream);
        (shuffled[0], shuffled[1])
    }

    /// Picks a member that an earlier fault keeps down, and the middle of that downtime.
    pub(super) fn downtime(&self, stream: &mut Stream) -> Option<(NodeId, WorldTime)> {
        let downs: Vec<(NodeId, WorldTime)> = self.faults.iter().flat_map(middle_of_down).collect();
        (!downs.is_empty()).then(|| *stream.pick(&downs))
    }

    pub(super) fn shuffled(&self, stream: &mut Stream) -> Vec<NodeId> {
        let mut members = self.members.clone();
        for last in (1..members.len()).rev() {
            let other = stream.below(last as u64 + 1) as usize;
            members.swap(last, other);
        }
        self.pattern.prefer_target(&mut members, &self.members, stream);
        members
    }

    pub(super) fn victims(&self, extent: Extent, stream: &mut Stream) -> Vec<NodeId> {
        let members = self.members.len() as u64;
        let bits = stream.next_u64();
        let between = |min: u64, max: u64| min + bits % (max.max(min) - min + 1);
        let number = match extent {
            Extent::One => 1,
            Extent::Minority => between(1, (members - 1) / 2),
            Extent::Majority => between(members / 2 + 1, (members - 1).max(members / 2 + 1)),
            Extent::All => members,
        };
        let mut victims = self.shuffled(stream);
        victims.truncate(number as usize);
        victims.sort_unstable();
        victims
    }
}

/// Whether a fault may be repeated without breaking a bound. Clocks have bounds.
fn is_repeatable(fault: &Fault) -> bool {
    !matches!(fault, Fault::ClockJump { .. } | Fault::ClockDrift { .. })
}

/// The nodes that a fault keeps down, and the time when half of their downtime is over.
fn middle_of_down(planned: &ScheduledFault) -> Vec<(NodeId, WorldTime)> {
    let (nodes, down_for) = match &planned.fault {
        Fault::Crash { node, down_for } => (std::slice::from_ref(node), *down_for),
        Fault::PowerLoss { nodes, down_for } => (&nodes[..], *down_for),
        _ => return Vec::new(),
    };
    let middle = planned.at + Nanos::from_nanos(down_for.as_nanos() / 2);
    nodes.iter().map(|node| (*node, middle)).collect()
}

/// Picks one of `chosen`, or one of `all` if nothing is chosen.
pub(in crate::nemesis) fn pick_name(
    chosen: Option<&Choices<String>>,
    all: &[String],
    stream: &mut Stream,
) -> Option<String> {
    let names = chosen.map_or(all, Choices::all);
    (!names.is_empty()).then(|| stream.pick(names).clone())
}
