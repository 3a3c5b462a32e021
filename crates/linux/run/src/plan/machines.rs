//! The table `[schedule.machines]` of a repro file.

use quorate_engine::Nanos;
use quorate_linux::machine_settings::{FileSystem, User, default_disk_bytes, default_memory_bytes};
use quorate_linux::processor_features::ProcessorFeatures;
use serde::{Deserialize, Serialize};

use super::is_zero;

/// The settings that all machines share.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Machines {
    pub processors: u32,
    pub file_system: FileSystem,
    #[serde(default = "default_disk_bytes")]
    pub(crate) disk_bytes: u64,
    #[serde(default = "default_memory_bytes")]
    pub memory_bytes: u64,
    /// Changes what losses of power take, and nothing before the first.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub(crate) loss_seed: u32,
    /// Whether only syncs make a node's first files durable, and a node has to start after a failed
    /// sync.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) strict_disks: bool,
    /// Whether faults strike the host's files too, which are durable at the start.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_host_on_disk: bool,
    #[serde(default, skip_serializing_if = "User::is_default")]
    pub user: User,
    /// Whether the threads of Java and Python can stall in their own code.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hooks: bool,
    /// Whether JVMs get the agent that orders hash collections and JUnit's tests.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub adapts_java: bool,
    /// Whether the project's lines are measured. Java and Python load a library for that.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub coverage: bool,
    /// Without it the host decides addresses, the frames of signals, and the answers of calls about
    /// memory. A new plan lacks it only on a host that has no means to hide that.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) hides_host: bool,
    /// Without it the programs of all machines have the same addresses, and none becomes resident.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) separates_addresses: bool,
    /// What the processor lacked on which the plan was drawn. Programs see all other features.
    #[serde(default, skip_serializing_if = "ProcessorFeatures::is_empty")]
    pub(crate) missing_features: ProcessorFeatures,
    /// In seconds since 1970.
    pub start_date: u64,
    #[serde(rename = "spin_limit_ns")]
    pub spin_limit: Nanos,
    #[serde(rename = "start_timeout_ns")]
    pub(crate) start_timeout: Nanos,
    #[serde(rename = "recovery_timeout_ns")]
    pub(crate) recovery_timeout: Nanos,
    /// How long a command of a template may run outside the time of the faults.
    #[serde(default = "default_command_timeout", rename = "command_timeout_ns")]
    pub(crate) command_timeout: Nanos,
}

fn default_command_timeout() -> Nanos {
    Nanos::from_secs(600)
}
