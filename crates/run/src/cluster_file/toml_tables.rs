//! The tables of a cluster file, with their defaults.

use std::collections::BTreeMap;

use quorate_engine::Nanos;
use quorate_engine::nemesis::{
    ClocksSpec, DiskSpec, FaultKind, FaultsSpec, Nemesis, NetworkSpec, SwarmSpec, TriggersSpec,
    WorldsSpec,
};
use quorate_engine::quantity::{Bytes, Choices, Within, single};
use quorate_history::{Consistency, Error, Model};
use quorate_linux::machine_settings::{
    FileSystem, Moment, User, default_disk_bytes, default_memory_bytes,
};
use serde::Deserialize;
use serde::de::DeserializeOwned;

use crate::maelstrom::{ClientWorkload, MaelstromSpec};
use crate::plan::{NodePlan, NodeProgram, Protocol, StepNodes};

/// A moment with this prefix is a line of output. A regular expression may follow after a colon.
pub(crate) const OUTPUT: &str = "output";
/// The names of the actions that the default mixture has.
pub(super) const RESET: &str = "reset";
pub(super) const RESTART: &str = "restart";
pub(super) const KILL: &str = "kill";

#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ClusterFile {
    /// A description for readers of the file.
    #[serde(default, rename = "about")]
    _about: String,
    /// Where the commands start, from the file's folder.
    pub(super) directory: Option<String>,
    /// How long faults strike.
    #[serde(default = "seconds::<10>", deserialize_with = "single")]
    pub(super) length: Nanos,
    /// How long the system waits before it gives a node up. The default faults are scaled to it.
    #[serde(default = "milliseconds::<500>", deserialize_with = "single")]
    pub(super) time_unit: Nanos,
    #[serde(default = "seconds::<60>", deserialize_with = "single")]
    pub(super) start_timeout: Nanos,
    #[serde(default = "seconds::<60>", deserialize_with = "single")]
    pub(super) recovery_timeout: Nanos,
    #[serde(default = "seconds::<10>", deserialize_with = "single")]
    pub(super) spin_limit: Nanos,
    #[serde(default = "year::<2030>")]
    pub(super) year: u32,
    #[serde(default)]
    pub(super) user: User,
    pub(super) setup: Option<String>,
    pub(super) check: Option<String>,
    pub(super) fails_on: Option<String>,
    /// How long the cluster is left alone before the last reads.
    pub(super) settle: Option<Within<Nanos>>,
    #[serde(default)]
    pub(super) floors: FloorsSpec,
    /// Kinds of faults to leave out of the default mixture.
    #[serde(default)]
    pub(super) leave_out: Vec<String>,
    #[serde(default = "empty_table")]
    pub(super) nodes: NodesSpec,
    /// `[group.NAME]`
    #[serde(default)]
    pub(super) group: BTreeMap<String, GroupSpec>,
    /// `[node.ID]`
    #[serde(default)]
    pub(super) node: BTreeMap<NodeNumber, NodeSpec>,
    #[serde(default = "empty_table")]
    pub(super) clients: ClientsSpec,
    pub(super) maelstrom: Option<MaelstromSpec>,
    /// Placeholders, and the values from which each run draws one.
    #[serde(default)]
    pub(super) vary: BTreeMap<String, Vec<toml::Value>>,
    #[serde(default)]
    pub(super) actions: BTreeMap<String, ActionSpec>,
    #[serde(default)]
    pub(super) triggered: Vec<TriggeredSpec>,
    pub(super) faults: Option<FaultsSpec>,
    pub(super) swarm: Option<SwarmSpec>,
    pub(super) worlds: Option<WorldsSpec>,
    pub(super) triggers: Option<TriggersSpec>,
    pub(super) network: Option<NetworkSpec>,
    pub(super) disk: Option<DiskSpec>,
    pub(super) clocks: Option<ClocksSpec>,
}

/// `[nodes]`
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct NodesSpec {
    pub(super) count: Option<u32>,
    pub(super) command: Option<String>,
    pub(super) prepare: Option<String>,
    pub(super) ready: Option<String>,
    #[serde(default)]
    pub(super) program: BTreeMap<String, NodeProgram>,
    #[serde(default)]
    pub(super) environment: BTreeMap<String, String>,
    #[serde(default = "one_processor")]
    pub(super) processors: Choices<u32>,
    #[serde(default)]
    pub(super) file_system: FileSystem,
    #[serde(default = "default_disk_size", deserialize_with = "single")]
    pub(super) disk_size: Bytes,
    #[serde(default = "default_memory_size", deserialize_with = "single")]
    pub(super) memory_size: Bytes,
    #[serde(default)]
    pub(super) strict_disks: bool,
}

/// `[group.NAME]`: nodes of one kind.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct GroupSpec {
    /// Without it there is one node, which has the group's name.
    pub(super) count: Option<u32>,
    pub(super) command: Option<String>,
    pub(super) prepare: Option<String>,
    pub(super) ready: Option<String>,
    #[serde(default)]
    pub(super) program: BTreeMap<String, NodeProgram>,
    #[serde(default)]
    pub(super) environment: BTreeMap<String, String>,
    #[serde(default)]
    pub(super) leave_out: Vec<String>,
    /// These replace the cluster's faults, except for those of the network.
    pub(super) faults: Option<FaultsSpec>,
}

/// `[floors]`
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct FloorsSpec {
    pub(super) operations: Option<u32>,
}

/// The `ID` of `[node.ID]`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct NodeNumber(pub(super) u32);

impl<'de> Deserialize<'de> for NodeNumber {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<NodeNumber, D::Error> {
        let text = String::deserialize(deserializer)?;
        let number = text.parse().ok().filter(|number: &u32| number.to_string() == text);
        number.map(NodeNumber).ok_or_else(|| {
            quorate_engine::document::refusal(Error::with_remedy(
                format!("there is no node '{text}'"),
                "write [nodes] for all nodes, or [node.0] for the first",
            ))
        })
    }
}

/// `[node.ID]`: what differs for one node.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct NodeSpec {
    pub(super) command: Option<String>,
    pub(super) prepare: Option<String>,
    pub(super) ready: Option<String>,
    #[serde(default)]
    pub(super) environment: BTreeMap<String, String>,
}

/// `[clients]`
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ClientsSpec {
    pub(super) count: Option<u32>,
    pub(super) model: Option<Model>,
    pub(super) templates: Option<String>,
    #[serde(default)]
    pub(super) share_files: bool,
    pub(super) workload: Option<ClientWorkload>,
    pub(super) consistency: Option<Consistency>,
    pub(super) command: Option<String>,
    #[serde(default)]
    pub(super) protocol: Protocol,
    #[serde(default)]
    pub(super) environment: BTreeMap<String, String>,
    pub(super) operations: Option<Vec<String>>,
    #[serde(default = "few_keys")]
    pub(super) keys: Within<u32>,
    pub(super) think: Option<Within<Nanos>>,
    #[serde(default = "seconds::<3>", deserialize_with = "single")]
    pub(super) timeout: Nanos,
    /// Where the built-in clients of etcd's API connect, and more of their options.
    pub(super) endpoints: Option<String>,
    pub(super) options: Option<String>,
}

/// `[actions.NAME]`
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ActionSpec {
    pub(super) count: Within<u32>,
    /// The nodes to choose from; left out: all.
    pub(super) nodes: Option<Vec<u32>>,
    pub(super) group: Option<String>,
    #[serde(default)]
    pub(super) resets: bool,
    pub(super) kills: Option<String>,
    pub(super) fails_read: Option<Within<u32>>,
    pub(super) down: Option<Within<Nanos>>,
    pub(super) command: Option<String>,
    pub(super) then: Option<String>,
    /// Replaces the six fields above, and makes the action a procedure.
    #[serde(default)]
    pub(super) steps: Vec<StepSpec>,
}

/// One of an action's `steps`.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct StepSpec {
    #[serde(default)]
    pub(super) on: StepNodes,
    pub(super) kills: Option<String>,
    #[serde(default)]
    pub(super) resets: bool,
    pub(super) fails_read: Option<Within<u32>>,
    pub(super) down: Option<Within<Nanos>>,
    pub(super) command: Option<String>,
    pub(super) then: Option<String>,
}

impl ActionSpec {
    /// The step that the action's own fields describe.
    pub(super) fn own_step(&self) -> StepSpec {
        let ActionSpec { resets, kills, fails_read, down, command, then, .. } = self.clone();
        StepSpec { on: StepNodes::One, resets, kills, fails_read, down, command, then }
    }

    pub(super) fn all_steps(&self) -> Vec<StepSpec> {
        if self.steps.is_empty() { vec![self.own_step()] } else { self.steps.clone() }
    }
}

impl StepSpec {
    pub(super) fn does_something(&self) -> bool {
        self.resets
            || self.kills.is_some()
            || self.fails_read.is_some()
            || self.down.is_some()
            || self.command.is_some()
            || self.then.is_some()
    }
}

/// `[[triggered]]`: a fault that every run has, at a moment.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct TriggeredSpec {
    pub(super) fault: TriggeredKind,
    pub(super) on: String,
    #[serde(default = "first")]
    pub(super) times: Within<u32>,
    /// When the counting begins.
    #[serde(default = "at_once")]
    pub(super) after: Within<Nanos>,
    pub(super) lasts: Option<Within<Nanos>>,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum TriggeredKind {
    Crash,
    Pause,
    PowerLoss,
}

fn seconds<const N: u64>() -> Nanos {
    Nanos::from_secs(N)
}

fn milliseconds<const N: u64>() -> Nanos {
    Nanos::from_millis(N)
}

fn year<const N: u32>() -> u32 {
    N
}

fn default_memory_size() -> Bytes {
    Bytes(default_memory_bytes())
}

fn default_disk_size() -> Bytes {
    Bytes(default_disk_bytes())
}

/// A table whose fields all have defaults.
fn empty_table<T: DeserializeOwned>() -> T {
    toml::Table::new().try_into().expect("no field is required")
}

fn first() -> Within<u32> {
    Within::exactly(1)
}

fn at_once() -> Within<Nanos> {
    Within::exactly(Nanos::ZERO)
}

fn one_processor() -> Choices<u32> {
    Choices::new(vec![1])
}

fn few_keys() -> Within<u32> {
    Within::new(1, 8)
}

impl ClusterFile {
    /// Whether the file names no faults, and so gets the default mixture.
    pub(super) fn has_default_faults(&self) -> bool {
        self.faults.is_none() && self.triggered.is_empty()
    }

    pub(super) fn nemesis(&self) -> Nemesis {
        let mut nemesis = Nemesis::swarm(self.time_unit, self.length);
        if !self.has_default_faults() {
            nemesis.faults = self.faults.clone().unwrap_or_default();
            (nemesis.swarm, nemesis.worlds, nemesis.triggers) = (None, None, None);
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

    /// The file's actions, and those of the default mixture.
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

impl ClientsSpec {
    pub(super) fn has_history(&self) -> bool {
        self.model.is_some() || self.workload.is_some()
    }

    pub(super) fn count(&self) -> u32 {
        self.count.unwrap_or(match (&self.templates, &self.command) {
            _ if self.has_history() => 3,
            (Some(_), _) => 1,
            (None, Some(_)) => 3,
            (None, None) => 0,
        })
    }

    /// Each command of a template is a new process, which costs more than an operation.
    pub(super) fn think(&self) -> Within<Nanos> {
        let shortest = Nanos::from_millis(if self.templates.is_some() { 100 } else { 10 });
        self.think.unwrap_or(Within::new(shortest, shortest * 10))
    }

    /// The kinds of operations that the supervisor can draw for the model, and how many of them it
    /// does by default.
    pub(super) fn known_operations(&self) -> (&'static [&'static str], usize) {
        match self.model {
            _ if self.workload.is_some() => (&[], 0),
            Some(Model::Register) => (&["read", "write", "cas", "add"], 3),
            Some(Model::Kv) => (&["get", "put", "append", "txn"], 3),
            Some(Model::Etcd) | None => (&[], 0),
        }
    }
}

/// The regular expression of a moment that is a line of output.
pub(crate) fn output_pattern(moment: &str) -> Option<&str> {
    let rest = moment.strip_prefix(OUTPUT)?;
    if rest.is_empty() { Some(rest) } else { rest.strip_prefix(':') }
}
