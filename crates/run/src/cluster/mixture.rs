//! The faults and actions of a cluster: its own, or else the default mixture.

use std::collections::BTreeMap;

use quorate_engine::Nanos;
use quorate_engine::nemesis::{FaultKind, Nemesis};
use quorate_engine::quantity::{Choices, Within};
use quorate_linux::machine_settings::Moment;

use super::description::Description;
use super::disruptions::{ActionSpec, KILL, OUTPUT, RESET, RESTART, output_pattern};
use crate::plan::NodePlan;

impl Description {
    /// Whether it names no faults, and so gets the default mixture.
    pub(super) fn has_default_faults(&self) -> bool {
        self.faults.is_none() && self.triggered.is_empty()
    }

    pub(super) fn nemesis(&self) -> Nemesis {
        let mut nemesis = Nemesis::swarm(self.time_unit, self.length);
        if !self.has_default_faults() {
            nemesis.faults = self.faults.clone().unwrap_or_default();
            nemesis.swarm = None;
            nemesis.worlds = None;
            nemesis.triggers = None;
        }
        let is_left_out = |kind: &FaultKind| self.leave_out.iter().any(|name| name == kind.name());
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

    /// Its own actions, and those of the default mixture.
    pub(super) fn all_actions(&self) -> BTreeMap<String, ActionSpec> {
        let none = ActionSpec {
            count: Within::new(0, 3),
            nodes: None,
            group: None,
            resets: false,
            kills: None,
            fails_read: None,
            down: None,
            command: None,
            then: None,
            steps: Vec::new(),
        };
        let down = Some(Within::new(Nanos::ZERO, self.time_unit * 3));
        let nodes = self.node_plans();
        let mut defaults = vec![
            (RESET, RESET.to_owned(), ActionSpec { resets: true, ..none.clone() }),
            (RESTART, RESTART.to_owned(), ActionSpec { down, ..none.clone() }),
        ];
        let programs = nodes.iter().map(NodePlan::programs).filter(|programs| programs.len() > 1);
        for (name, _) in programs.flatten() {
            let action = ActionSpec { down, kills: Some(name.clone()), ..none.clone() };
            defaults.push((KILL, format!("{KILL} {name}"), action));
        }
        let mut all = BTreeMap::new();
        for (kind, name, action) in defaults.into_iter().filter(|_| self.has_default_faults()) {
            let mut targets = self.targets(&action);
            targets.retain(|id| !nodes[*id as usize].is_spared(kind));
            if !targets.is_empty() && !self.leave_out.iter().any(|other| other == kind) {
                all.insert(name, ActionSpec { nodes: Some(targets), ..action });
            }
        }
        all.extend(self.actions.clone());
        all
    }

    /// The nodes from which an action chooses.
    pub(super) fn targets(&self, action: &ActionSpec) -> Vec<u32> {
        let kills = Vec::from_iter(action.all_steps().into_iter().filter_map(|step| step.kills));
        let is_meant = |(node, id): &(NodePlan, u32)| {
            action.nodes.as_ref().is_none_or(|ids| ids.contains(id))
                && (action.group.is_none() || action.group == node.group)
                && kills.iter().all(|name| node.programs().iter().any(|it| it.0 == *name))
        };
        self.node_plans().into_iter().zip(0..).filter(is_meant).map(|(_, id)| id).collect()
    }
}
