//! One command that runs as its user would run it: in their folder, with their variables, and on
//! their day.

mod words;

use quorate_engine::{DiskConfig, Nanos, NetworkConfig, NodeConfig, Seed};

pub use self::words::{file_name, folder_name, shell_line};
use crate::cluster::{Cluster, Description, FaultTables, Group, MachinesSpec};
use crate::plan::today::Today;
use crate::plan::{FrontEnd, Plan};

/// The simulated time after which a command hangs, unless its user gives another.
pub const DEFAULT_TIMEOUT: Nanos = Nanos::from_secs(300);
/// The same for the real time that a thread may compute without a system call.
pub const DEFAULT_SPIN_LIMIT: Nanos = Nanos::from_secs(10);

/// With so many steps in a turn, a thread mostly runs until it waits. One that polls still has to
/// let the others run.
pub const LONG_SLICE: u32 = 128;
/// The default of `PR_SET_TIMERSLACK`.
pub const SLACK_OF_LINUX: Nanos = Nanos::from_micros(50);

/// One machine with this line for the shell, and no random faults.
pub fn description(command: String, machines: MachinesSpec) -> Description {
    Description {
        machines,
        groups: vec![Group { command: Some(command), ..Group::default() }],
        faults: Some(FaultTables::default()),
        ..Description::default()
    }
}

/// A plan of such a cluster, with an ordinary clock, network and disk.
pub fn plain_plan(
    cluster: &Cluster,
    seed: Seed,
    front_end: Box<dyn FrontEnd>,
    today: Today,
) -> Plan {
    let mut plan = cluster.draw_plan(seed, front_end);
    plan.project.cluster_file = None;
    // The command inherits it, like all other variables.
    plan.project.path = None;
    plan.set_start_time(today.plain_start());
    plan.settling.time = Nanos::ZERO;
    plan.world.fault_time = cluster.description.length;
    plan.world.nodes = vec![NodeConfig::default()];
    plan.world.network = NetworkConfig::default();
    plan.world.disk = DiskConfig { tail_ppm: 0, ..DiskConfig::default() };
    plan
}
