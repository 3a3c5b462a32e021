//! The configuration of the simulated kernel.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::time::Duration;

use quorate_engine::{DiskConfig, NetworkConfig, NodeConfig, NoiseSeed};

use crate::machine_settings::{FileSystem, Scheduling};
use crate::project_folder::Mount;

#[derive(Clone, Debug)]
pub(crate) struct Config {
    pub(crate) seed: NoiseSeed,
    pub(crate) machines: Vec<MachineConfig>,
    pub(crate) network: NetworkConfig,
    pub(crate) disk: DiskConfig,
    pub(crate) file_system: FileSystem,
    pub(crate) scheduling: Scheduling,
    /// How many processors each machine says that it has.
    pub(crate) processors: u32,
    /// What a perfect clock shows at the start, in seconds since 1970.
    pub(crate) start_date: u64,
    /// Entries of the host's temporary folders that programs see beside their own.
    pub(crate) host_entries: Vec<PathBuf>,
    /// The folder in which commands start.
    pub(crate) project: Mount,
    pub(crate) mounts: Vec<Mount>,
    /// Folders that no listing shows, since they change between a run and its replay.
    pub(crate) unlisted: Vec<PathBuf>,
    /// How much processor time a thread may use without a system call.
    pub(crate) spin_limit: Duration,
    pub(crate) is_traced: bool,
}

#[derive(Clone, Debug)]
pub(crate) struct MachineConfig {
    pub(crate) name: String,
    pub(crate) address: Ipv4Addr,
    pub(crate) clock: NodeConfig,
}
