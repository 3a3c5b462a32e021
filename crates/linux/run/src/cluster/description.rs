//! What a cluster consists of, and what may happen to it, whichever format has said so.

use std::collections::BTreeMap;

use quorate_engine::Nanos;
use quorate_engine::nemesis::{
    ClocksSpec, DiskSpec, NetworkSpec, SwarmSpec, TriggersSpec, WorldsSpec,
};
use quorate_engine::quantity::{Choices, Within};
use quorate_linux::machine_settings::{FileSystem, User, default_disk_bytes, default_memory_bytes};
use serde::Deserialize;

use super::clients::ClientsSpec;
use super::disruptions::ActionSpec;
use super::fault_tables::FaultTables;
use super::node_specs::{Group, NodeOverride};
use super::triggered_faults::TriggeredSpec;
use crate::plan::Strategy;
use crate::plan::today::Today;

/// A front end begins with the default, and sets what its user has said. It has to add at least one
/// group. A mistake in it is named by the path that the field has in a cluster file.
#[derive(Clone, Debug)]
pub struct Description {
    /// How long faults strike.
    pub length: Nanos,
    /// How long the system waits before it gives a node up. The default faults are scaled to it.
    pub time_unit: Nanos,
    pub start_timeout: Nanos,
    pub recovery_timeout: Nanos,
    /// How long a command of a template may run outside the time of the faults.
    pub command_timeout: Option<Nanos>,
    pub spin_limit: Nanos,
    /// How long the cluster is left alone before the last reads.
    pub settle: Option<Within<Nanos>>,
    pub setup: Option<String>,
    pub check: Option<String>,
    pub fails_on: Option<String>,
    pub control: ControlSetting,
    /// The names of the failures that are only counted.
    pub known_failures: Vec<String>,
    pub machines: MachinesSpec,
    /// The nodes have their numbers in the order of these.
    pub groups: Vec<Group>,
    /// By the numbers of the nodes.
    pub overrides: BTreeMap<u32, NodeOverride>,
    pub clients: ClientsSpec,
    /// Placeholders, and the values from which each run draws one.
    pub vary: BTreeMap<String, Vec<String>>,
    pub actions: BTreeMap<String, ActionSpec>,
    pub upgrade_strategy: Strategy,
    /// Whether some runs go back to the old version, after an upgrade or amid it.
    pub has_rollback: bool,
    /// Without these two, the cluster gets the default mixture of faults.
    pub faults: Option<FaultTables>,
    pub triggered: Vec<TriggeredSpec>,
    /// Kinds of faults to leave out of the default mixture.
    pub leave_out: Vec<String>,
    /// Whether requests may get error answers, unless their callee's group says otherwise.
    pub error_answers: bool,
    /// Whether faults wait for random requests in runs that are aimed at none.
    pub has_random_request_faults: bool,
    /// These replace parts of the engine's default nemesis.
    pub swarm: Option<SwarmSpec>,
    pub worlds: Option<WorldsSpec>,
    pub triggers: Option<TriggersSpec>,
    pub network: Option<NetworkSpec>,
    pub disk: Option<DiskSpec>,
    pub clocks: Option<ClocksSpec>,
}

/// What follows if a run passes with the nodes' data destroyed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum ControlSetting {
    /// The campaign is undecided, and exits with 3. A check that could not be tried gets a warning.
    #[default]
    Auto,
    /// The summary has a warning, and the exit code stays.
    Warn,
    /// The campaign is undecided, also if the check could not be tried.
    Error,
    /// There is no such run.
    Skip,
}

/// What all machines have in common.
#[derive(Clone, Debug)]
pub struct MachinesSpec {
    pub processors: Choices<u32>,
    pub file_system: FileSystem,
    pub disk_bytes: u64,
    pub memory_bytes: u64,
    pub strict_disks: bool,
    pub hooks: bool,
    pub coverage: bool,
    pub user: User,
    /// The clocks start at the beginning of this year, or else late on the day `today`.
    pub year: Option<u32>,
    pub today: Today,
    /// The variables of all nodes, to which each group adds its own. The clients do not have them.
    pub environment: BTreeMap<String, String>,
}

impl Description {
    /// A test suite takes minutes. A longer default would make each hanging command costly, since
    /// the nodes run for all that time.
    pub(super) fn command_timeout(&self) -> Nanos {
        self.command_timeout.unwrap_or((self.recovery_timeout * 10).max(self.start_timeout))
    }
}

impl Default for Description {
    fn default() -> Description {
        Description {
            length: Nanos::from_secs(10),
            time_unit: Nanos::from_millis(500),
            start_timeout: Nanos::from_secs(60),
            recovery_timeout: Nanos::from_secs(60),
            command_timeout: None,
            spin_limit: Nanos::from_secs(10),
            settle: None,
            setup: None,
            check: None,
            fails_on: None,
            control: ControlSetting::default(),
            known_failures: Vec::new(),
            machines: MachinesSpec::default(),
            groups: Vec::new(),
            overrides: BTreeMap::new(),
            clients: ClientsSpec::default(),
            vary: BTreeMap::new(),
            actions: BTreeMap::new(),
            upgrade_strategy: Strategy::Rolling,
            has_rollback: false,
            faults: None,
            triggered: Vec::new(),
            leave_out: Vec::new(),
            error_answers: false,
            has_random_request_faults: false,
            swarm: None,
            worlds: None,
            triggers: None,
            network: None,
            disk: None,
            clocks: None,
        }
    }
}

impl Default for MachinesSpec {
    fn default() -> MachinesSpec {
        MachinesSpec {
            processors: Choices::new(vec![1]),
            file_system: FileSystem::default(),
            disk_bytes: default_disk_bytes(),
            memory_bytes: default_memory_bytes(),
            strict_disks: false,
            hooks: false,
            coverage: true,
            user: User::default(),
            year: None,
            today: Today::on_host(),
            environment: BTreeMap::new(),
        }
    }
}
