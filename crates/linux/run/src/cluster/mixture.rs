//! The faults and actions of a cluster: its own, or else the default mixture.

use std::collections::{BTreeMap, BTreeSet};

use quorate_engine::Nanos;
use quorate_engine::nemesis::{FaultKind, Nemesis};
use quorate_engine::quantity::{Choices, Within};
use quorate_linux::machine_settings::Moment;

use super::description::Description;
use super::disruptions::ActionSpec;
use super::fault_tables::{ActionFaults, FaultTables, few};
use super::node_specs::Group;
use crate::plan::{
    ACTION_FAULTS, KILL, NodePlan, RESET, RESTART, name_in_group, name_of_child_kill,
};
use crate::plan::{OUTPUT, output_pattern};

impl Description {
    /// Whether it names no faults, and so gets the default mixture.
    pub(crate) fn has_default_faults(&self) -> bool {
        self.faults.is_none() && self.triggered.is_empty()
    }

    pub(super) fn nemesis(&self) -> Nemesis {
        let mut nemesis = Nemesis::swarm(self.time_unit, self.length);
        if !self.has_default_faults() {
            nemesis.faults = self.faults.as_ref().map(FaultTables::of_engine).unwrap_or_default();
            nemesis.swarm = None;
            nemesis.worlds = None;
            nemesis.triggers = None;
        }
        let is_left_out = |kind: &FaultKind| self.leaves_out(kind.name());
        nemesis
            .faults
            .kinds()
            .into_iter()
            .filter(is_left_out)
            .for_each(|kind| nemesis.faults.leave_out(kind));
        nemesis.swarm = self.swarm.clone().or(nemesis.swarm);
        nemesis.worlds = self.worlds.clone().or(nemesis.worlds);
        nemesis.triggers = self.triggers.clone().or(nemesis.triggers);
        nemesis.network = self.network.clone().unwrap_or(nemesis.network);
        nemesis.disk = self.disk.clone().unwrap_or(nemesis.disk);
        nemesis.clocks = self.clocks.clone().unwrap_or(nemesis.clocks);
        nemesis.moments = Moment::NAMES.into_iter().chain([OUTPUT]).map(str::to_owned).collect();
        let chosen =
            self.triggers.iter().flat_map(|triggers| &triggers.moments).flat_map(Choices::all);
        nemesis.moments.extend(chosen.filter(|moment| output_pattern(moment).is_some()).cloned());
        nemesis
    }

    /// Its own actions, and those that carry out its faults.
    pub(super) fn all_actions(&self) -> BTreeMap<String, ActionSpec> {
        let mut all = self.actions_of_faults();
        all.extend(self.actions.clone());
        all
    }

    pub(super) fn actions_of_faults(&self) -> BTreeMap<String, ActionSpec> {
        let nodes = self.node_plans();
        let usual = |kind| ActionFaults { kind, count: Within::new(0, 3), down: None };
        let of_cluster = match self.has_default_faults() {
            true => Vec::from(ACTION_FAULTS.map(usual)),
            false => self.faults.iter().flat_map(FaultTables::of_actions).collect(),
        };
        let mut all = BTreeMap::new();
        for faults in of_cluster {
            if !self.leaves_out(faults.kind) {
                all.extend(self.actions_for(faults, &nodes, |node| !node.is_spared(faults.kind)));
            }
        }
        for group in &self.groups {
            for faults in group.faults.iter().flat_map(FaultTables::of_actions) {
                let actions = self.actions_for(faults, &nodes, |node| node.group == group.name);
                let group = group.name.as_deref().unwrap_or_default();
                all.extend(actions.into_iter().map(|(name, it)| (name_in_group(&name, group), it)));
            }
            all.extend(self.child_kills(group, &nodes));
        }
        all
    }

    /// The actions that kill single child processes in a group, one for each of its programs.
    fn child_kills(&self, group: &Group, nodes: &[NodePlan]) -> Vec<(String, ActionSpec)> {
        let listed = self.listed_kills(group);
        // A service has only one program, so its `kill` would otherwise be just a crash.
        let is_service = group.containers.iter().any(|it| it.service.is_some()) && !group.is_job();
        if !group.kill_children.unwrap_or(is_service && listed.is_some()) {
            return Vec::new();
        }
        let faults = listed.unwrap_or(ActionFaults { kind: KILL, count: few(), down: None });
        let members = nodes.iter().zip(0..).filter(|(node, _)| node.group == group.name);
        let programs = members.clone().flat_map(|(node, _)| node.programs());
        let mut actions = Vec::new();
        for program in BTreeSet::from_iter(programs.map(|(name, _)| name)) {
            let name = name_of_child_kill(&program);
            let name = group.name.as_ref().map(|group| name_in_group(&name, group)).unwrap_or(name);
            let action = ActionSpec {
                nodes: Some(members.clone().map(|(_, id)| id).collect()),
                kills: Some(program),
                takes_child: true,
                down: Some(faults.down.unwrap_or(self.usual_downtime())),
                ..ActionSpec::empty(faults.count)
            };
            actions.push((name, action));
        }
        actions
    }

    /// The table `faults.kill` that applies to a group, if the file has one.
    fn listed_kills(&self, group: &Group) -> Option<ActionFaults> {
        let is_left_out = self.leaves_out(KILL) || group.leaves_out(KILL);
        let tables = group.faults.as_ref().or(self.faults.as_ref().filter(|_| !is_left_out))?;
        tables.of_actions().into_iter().find(|faults| faults.kind == KILL)
    }

    fn usual_downtime(&self) -> Within<Nanos> {
        Within::new(Nanos::ZERO, self.time_unit * 3)
    }

    /// The actions, each with its name, by which faults of one kind strike some of the nodes.
    fn actions_for(
        &self,
        ActionFaults { kind, count, down }: ActionFaults,
        nodes: &[NodePlan],
        is_struck: impl Fn(&NodePlan) -> bool,
    ) -> Vec<(String, ActionSpec)> {
        let none = ActionSpec::empty(count);
        let down = down.or(Some(self.usual_downtime()));
        let kill = |(name, _)| {
            (format!("{KILL} {name}"), ActionSpec { down, kills: Some(name), ..none.clone() })
        };
        // The default mixture has crashes for the nodes with only one program.
        let is_named = |node: &NodePlan| {
            let group = self.groups.iter().find(|group| group.name == node.group);
            !self.has_default_faults()
                || group.is_some_and(|it| it.faults.is_some() && is_struck(node))
        };
        let killable = nodes.iter().filter(|node| node.programs().len() > 1 || is_named(node));
        let mut actions = match kind {
            RESET => vec![(kind.to_owned(), ActionSpec { resets: true, ..none.clone() })],
            RESTART => vec![(kind.to_owned(), ActionSpec { down, ..none.clone() })],
            _ => killable.flat_map(NodePlan::programs).map(kill).collect(),
        };
        actions.retain_mut(|(_, action)| {
            let mut targets = self.targets(action);
            targets.retain(|id| is_struck(&nodes[*id as usize]));
            !action.nodes.insert(targets).is_empty()
        });
        actions
    }

    /// The nodes from which an action chooses.
    pub(super) fn targets(&self, action: &ActionSpec) -> Vec<u32> {
        let kills = Vec::from_iter(action.all_steps().into_iter().filter_map(|step| step.kills));
        let is_meant = |(node, id): &(NodePlan, u32)| {
            action.nodes.as_ref().is_none_or(|ids| ids.contains(id))
                && (action.group.is_none() || action.group == node.group)
                // A job has ended before any action begins.
                && node.service.as_ref().is_none_or(|service| !service.is_job)
                && kills.iter().all(|name| node.programs().iter().any(|it| it.0 == *name))
        };
        self.node_plans().into_iter().zip(0..).filter(is_meant).map(|(_, id)| id).collect()
    }
}
