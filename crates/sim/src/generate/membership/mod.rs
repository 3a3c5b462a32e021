//! Generates the operator's plan: membership changes, leadership transfers and false alarms.
//!
//! Each reconfiguration is drawn for the cluster that the earlier ones leave. Faults delay the
//! operator, which skips entries that no longer apply by then.

use crate::engine::{Nanos, NodeId, Stream, scale};
use crate::generate::{Draw, is_present, whole_micros};
use crate::scenario::{FalseAlarmsSpec, MembershipSpec, Reconfiguration, Spec, TransfersSpec};
use crate::schedule::{MemberChange, OperatorAction, OperatorPlan, PlannedChange};

/// A cluster of this many voters or fewer does not shrink on purpose.
const FEW_VOTERS: usize = 3;
/// A cluster of this many voters or more does not grow.
const MANY_VOTERS: usize = 6;
/// The share of new members that stay learners until the next learner is added.
const STAYS_LEARNER_PPM: u32 = 250_000;
/// The limit on the operator's requests that leave the group unchanged.
const MAX_ADMIN_REQUESTS: u64 = 6;
/// One operation in this many goes to any node, member or not.
const NON_MEMBER_ONE_IN: u64 = 12;
/// How far actual membership may be from the plan's times, which say only when changes begin.
const MEMBERSHIP_SLACK: Nanos = Nanos::from_millis(400);

/// The operator's list, and the nodes that belong to the cluster at each time.
pub(super) struct Churn {
    pub(super) operator: OperatorPlan,
    pub(super) spares: u32,
    /// Members and spares.
    nodes: u32,
    /// The nodes that belong to the cluster, each list with the time from which it holds.
    timeline: Vec<(Nanos, Vec<NodeId>)>,
}

impl Churn {
    /// The nodes that belong to the cluster at about this time, in ascending order.
    pub(super) fn members_around(&self, at: Nanos) -> Vec<NodeId> {
        let from = at.saturating_sub(MEMBERSHIP_SLACK);
        let until = at.saturating_add(MEMBERSHIP_SLACK);
        let first = self.timeline.partition_point(|(since, _)| *since <= from).saturating_sub(1);
        let during = self.timeline[first..].iter().take_while(|(since, _)| *since <= until);
        let mut nodes: Vec<_> = during.flat_map(|(_, members)| members).copied().collect();
        nodes.sort_unstable();
        nodes.dedup();
        nodes
    }

    /// Draws a node: mostly one that belongs to the cluster at about that time.
    pub(super) fn any_member(&self, at: Nanos, stream: &mut Stream) -> NodeId {
        let (members, bits) = (self.members_around(at), stream.next_u64());
        // Stale answers come from nodes that do not know yet that they have left the cluster.
        let strays = self.nodes as usize > members.len() && bits.is_multiple_of(NON_MEMBER_ONE_IN);
        let index = scale(bits, if strays { self.nodes.into() } else { members.len() as u64 });
        if strays { NodeId(index as u32) } else { members[index as usize] }
    }
}

pub(super) fn draw(spec: &Spec, draw: Draw, members: u32) -> Churn {
    let present = |name| is_present(spec, &mut draw.stream(name, 0, 0));
    let membership = spec.membership.as_ref().filter(|_| present("membership"));
    let transfers = spec.transfers.as_ref().filter(|_| present("transfers"));
    let spares = *spec.cluster.spares.draw(&mut draw.stream("spares", 0, 0));
    // Spares are of no use in a run that never adds them to the cluster.
    let spares = if membership.is_some() { spares } else { 0 };
    let mut plan = Plan::new(members, spares);
    if let Some(membership) = membership {
        plan.draw_projects(membership, draw, spec.phases.fault_time);
    }
    let mut operations = plan.operations;
    if let Some(transfers) = transfers {
        operations.extend(draw_transfers(transfers, draw, spec.phases.fault_time));
    }
    if let Some(alarms) = spec.false_alarms.as_ref().filter(|_| present("false-alarms")) {
        operations.extend(draw_false_alarms(alarms, draw, spec.phases.fault_time));
    }
    if !operations.is_empty() {
        operations.extend(draw_administration(draw, spec.phases.fault_time));
    }
    operations.sort_by_key(|planned| planned.not_before);
    let (nodes, timeline) = (members + spares, plan.timeline);
    Churn { operator: OperatorPlan { operations }, spares, nodes, timeline }
}

fn draw_transfers(transfers: &TransfersSpec, draw: Draw, until: Nanos) -> Vec<PlannedChange> {
    let count = transfers.count.draw(&mut draw.stream("transfers", 0, 1));
    let mut operations = Vec::new();
    for number in 0..count {
        let mut stream = draw.stream("transfers", u64::from(number), 2);
        let not_before = whole_micros(stream.between(Nanos::ZERO, until));
        for _ in 0..transfers.burst.draw(&mut stream) {
            let action = OperatorAction::TransferAny(stream.below(100) as u32);
            operations.push(PlannedChange { not_before, action });
        }
    }
    operations
}

fn draw_false_alarms(
    alarms: &FalseAlarmsSpec,
    draw: Draw,
    until: Nanos,
) -> impl Iterator<Item = PlannedChange> {
    let mut stream = draw.stream("false-alarms", 0, 1);
    let count = alarms.count.draw(&mut stream);
    (0..count).map(move |_| {
        let not_before = whole_micros(stream.between(Nanos::ZERO, until));
        PlannedChange { not_before, action: OperatorAction::FalseAlarm }
    })
}

/// Draws the operator's other requests: lists, hashes, and URL updates, some of them invalid.
fn draw_administration(draw: Draw, until: Nanos) -> Vec<PlannedChange> {
    let count = draw.stream("administration", 0, 0).below(MAX_ADMIN_REQUESTS * 2);
    let mut stream = draw.stream("administration", 0, 1);
    let ask = |_| {
        let not_before = whole_micros(stream.between(Nanos::ZERO, until));
        let action = OperatorAction::Administer(stream.below(1 << 20) as u32);
        PlannedChange { not_before, action }
    };
    (0..count.min(MAX_ADMIN_REQUESTS)).map(ask).collect()
}

/// The list so far, and the cluster that it leads to.
struct Plan {
    voters: Vec<NodeId>,
    learners: Vec<NodeId>,
    /// All nodes outside the cluster; the one that left last comes last.
    outside: Vec<NodeId>,
    operations: Vec<PlannedChange>,
    timeline: Vec<(Nanos, Vec<NodeId>)>,
    now: Nanos,
}

impl Plan {
    fn new(members: u32, spares: u32) -> Plan {
        let voters: Vec<NodeId> = (0..members).map(NodeId).collect();
        Plan {
            timeline: vec![(Nanos::ZERO, voters.clone())],
            voters,
            learners: Vec::new(),
            outside: (members..members + spares).map(NodeId).collect(),
            operations: Vec::new(),
            now: Nanos::ZERO,
        }
    }

    fn draw_projects(&mut self, membership: &MembershipSpec, draw: Draw, until: Nanos) {
        let count = u64::from(membership.count.draw(&mut draw.stream("membership", 0, 1)));
        let start = |number| {
            let mut stream = draw.stream("membership", number, 2);
            (whole_micros(stream.between(Nanos::ZERO, until)), stream)
        };
        let mut streams: Vec<_> = (0..count).map(start).collect();
        streams.sort_by_key(|(begins, _)| *begins);
        for (begins, mut stream) in streams {
            self.now = self.now.max(begins);
            let project = *membership.projects.draw(&mut stream);
            let mut steps = Steps { plan: self, membership, stream };
            steps.draw(project);
        }
    }
}

/// Adds the steps of one reconfiguration to the plan.
struct Steps<'a> {
    plan: &'a mut Plan,
    membership: &'a MembershipSpec,
    stream: Stream,
}

impl Steps<'_> {
    fn draw(&mut self, project: Reconfiguration) {
        let voters = self.plan.voters.len();
        match project {
            Reconfiguration::Grow if voters >= MANY_VOTERS => self.shrink(),
            Reconfiguration::Shrink
                if voters <= FEW_VOTERS && !self.stream.chance(self.membership.below_three.0) =>
            {
                self.grow();
            }
            Reconfiguration::Grow => self.grow(),
            Reconfiguration::Shrink => self.shrink(),
            Reconfiguration::ReplaceOne => self.replace_one(),
            Reconfiguration::ReplaceMajority => {
                for _ in 0..voters / 2 + 1 {
                    self.replace_one();
                }
            }
            Reconfiguration::ReplaceMajorityAtOnce => self.replace_several(voters / 2 + 1, false),
            Reconfiguration::ExplicitJoint => {
                let count = 1 + self.stream.below(2) as usize;
                self.replace_several(count, true);
            }
            // The remaining ones take a vote away, so they need a second voter.
            _ if voters < 2 => {}
            Reconfiguration::DemotePromote => self.demote_and_promote(),
            Reconfiguration::RemoveLeader => self.remove_leader(),
            Reconfiguration::Rejoin => self.leave_and_return(false),
            Reconfiguration::ReplaceDisk => self.leave_and_return(true),
        }
    }

    fn push(&mut self, action: OperatorAction) {
        let plan = &mut *self.plan;
        plan.operations.push(PlannedChange { not_before: plan.now, action });
        let mut nodes = [&plan.voters[..], &plan.learners].concat();
        nodes.sort_unstable();
        plan.timeline.push((plan.now, nodes));
    }

    /// Plans a change and the gap after it.
    fn apply(&mut self, action: OperatorAction) {
        action.changes().into_iter().for_each(|change| self.set(change));
        self.push(action);
        let gap = whole_micros(self.membership.gap.draw(&mut self.stream));
        self.plan.now = self.plan.now.saturating_add(gap);
    }

    fn any_voter(&mut self) -> NodeId {
        *self.stream.pick(&self.plan.voters)
    }

    /// A node from outside the cluster: mostly the one that has been outside for longest.
    fn newcomer(&mut self) -> Option<NodeId> {
        let last = self.plan.outside.len().checked_sub(1)?;
        let any = self.stream.below(last as u64 + 1) as usize;
        let index = if self.stream.chance(700_000) { 0 } else { any };
        Some(self.plan.outside.remove(index))
    }

    fn set(&mut self, change: MemberChange) {
        let Plan { voters, learners, outside, .. } = &mut *self.plan;
        for nodes in [&mut *voters, learners, outside] {
            nodes.retain(|node| *node != change.member());
        }
        match change {
            MemberChange::Voter(node) => voters.push(node),
            MemberChange::Learner(node) => learners.push(node),
            MemberChange::Remove(node) => outside.push(node),
        }
    }

    fn grow(&mut self) {
        let Some(node) = self.newcomer() else { return };
        if self.plan.learners.is_empty() && self.stream.chance(STAYS_LEARNER_PPM) {
            self.apply(OperatorAction::AddLearner(node));
        } else {
            self.add_voter(node);
        }
    }

    /// Adds a voter, at once or first as a learner.
    fn add_voter(&mut self, node: NodeId) {
        if self.stream.chance(500_000) {
            self.promote_all();
            self.apply(OperatorAction::AddLearner(node));
            self.apply(OperatorAction::Promote(node));
        } else {
            self.apply(OperatorAction::AddVoter(node));
        }
    }

    /// Promotes all learners, since there may be only one at a time.
    fn promote_all(&mut self) {
        for learner in self.plan.learners.clone() {
            self.apply(OperatorAction::Promote(learner));
        }
    }

    fn shrink(&mut self) {
        if self.plan.voters.len() > 1 {
            let node = self.any_voter();
            self.apply(OperatorAction::Remove(node));
        }
    }

    fn replace_one(&mut self) {
        let node = self.any_voter();
        let Some(newcomer) = self.newcomer() else { return };
        if self.stream.chance(300_000) {
            let changes = vec![MemberChange::Voter(newcomer), MemberChange::Remove(node)];
            self.apply(OperatorAction::Change(changes));
        } else {
            self.add_voter(newcomer);
            self.apply(OperatorAction::Remove(node));
        }
    }

    /// Replaces several voters by others, as far as there are others.
    fn replace_several(&mut self, count: usize, is_explicit: bool) {
        let mut changes = Vec::new();
        for _ in 0..count {
            let node = self.any_voter();
            let newcomers = self.plan.outside.len();
            if newcomers == 0 || changes.iter().any(|change: &MemberChange| change.member() == node)
            {
                continue;
            }
            let newcomer = self.plan.outside[self.stream.below(newcomers as u64) as usize];
            if changes.iter().any(|change| change.member() == newcomer) {
                continue;
            }
            // Mostly the old voter leaves the cluster; at times it only loses its vote.
            let leaves = self.stream.chance(800_000);
            let old = if leaves { MemberChange::Remove(node) } else { MemberChange::Learner(node) };
            // The next draws see the roles so far.
            for change in [MemberChange::Voter(newcomer), old] {
                self.set(change);
                changes.push(change);
            }
        }
        if changes.is_empty() {
            return;
        }
        if is_explicit {
            self.apply(OperatorAction::ChangeExplicit(changes));
            self.apply(OperatorAction::Leave);
        } else {
            self.apply(OperatorAction::Change(changes));
        }
    }

    fn demote_and_promote(&mut self) {
        let node = self.any_voter();
        self.apply(OperatorAction::Demote(node));
        self.apply(OperatorAction::Promote(node));
    }

    fn remove_leader(&mut self) {
        let node = self.any_voter();
        self.push(OperatorAction::Transfer(node));
        self.apply(OperatorAction::Remove(node));
        // Otherwise each removal of a leader would leave one voter less.
        if self.plan.voters.len() < FEW_VOTERS {
            self.add_voter(node);
        }
    }

    /// A member leaves and returns: with its old disk, or on another machine.
    fn leave_and_return(&mut self, on_another_machine: bool) {
        let node = self.any_voter();
        self.apply(OperatorAction::Remove(node));
        if on_another_machine {
            self.push(OperatorAction::ReplaceDisk(node));
        }
        self.add_voter(node);
    }
}

#[cfg(test)]
mod tests;
