//! The configuration of the simulated kernel.

use std::net::Ipv4Addr;
use std::sync::Arc;

use quorate_image::Image;
use quorate_world::{DiskConfig, NetworkConfig, NodeConfig, NodeId, NoiseSeed};

use crate::conditions::Conditions;
use crate::container::{Attachment, Container, Volume};
use crate::host_files::{HostFiles, HostView};
use crate::machine_settings::{ComputingThreads, FileSystem, Scheduling, User};
use crate::processor_features::ProcessorFeatures;
use crate::sysctls::Sysctl;

#[derive(Clone, Debug)]
pub struct Config {
    pub seed: NoiseSeed,
    pub machines: Vec<MachineConfig>,
    /// The machines from this one on have their files in common, unless they are containers.
    pub last_storage: usize,
    /// The volumes of the containers that may replace those of the machines. A folder that they bind
    /// has to be one disk with the bound folders within it, from the start.
    pub later_volumes: Vec<Volume>,
    pub network: NetworkConfig,
    pub disk: DiskConfig,
    pub file_system: FileSystem,
    pub disk_bytes: u64,
    /// Whether the host's files lie on each machine's faulty disk, unless it is a container.
    pub has_host_on_disk: bool,
    /// For all processes of one machine.
    pub memory_bytes: u64,
    /// Changes what losses of power take.
    pub loss_seed: u32,
    pub conditions: Conditions,
    pub scheduling: Scheduling,
    pub computing_threads: Vec<ComputingThreads>,
    /// Without it the host decides addresses, the frames of signals, and the answers of calls about
    /// memory. Some hosts lack the means to hide that.
    pub hides_host: bool,
    /// Whether the programs of each machine have addresses of their own, if the host is hidden.
    pub separates_addresses: bool,
    /// What the simulated processor lacks, if the host is hidden.
    pub missing_features: ProcessorFeatures,
    pub user: User,
    /// How many processors each machine says that it has.
    pub processors: u32,
    /// What a perfect clock shows at the start, in seconds since 1970.
    pub start_date: u64,
    /// The program by which Antithesis' workloads ask for a quiet period.
    pub stop_faults_script: &'static str,
    /// Whether JVMs and CPython load the library of hooks.
    pub has_hooks: bool,
    /// Whether JVMs get the agent that orders hash collections and JUnit's tests.
    pub adapts_java: bool,
    /// On the machines below this one they load the library that reports their lines.
    pub covered_machines: NodeId,
    pub view: HostView,
    pub host: HostFiles,
    pub is_traced: bool,
}

#[derive(Clone, Debug)]
pub struct MachineConfig {
    pub name: String,
    /// The name that it shares with others of its kind. It counts only without [`Attachment`]s.
    pub group: Option<String>,
    pub address: Ipv4Addr,
    pub clock: NodeConfig,
    pub container: Option<Container>,
    /// The root of a container. Without one it has the host's files, as other machines do.
    pub image: Option<Arc<Image>>,
}

impl MachineConfig {
    pub(crate) fn hostname(&self) -> &str {
        self.container.as_ref().and_then(|it| it.hostname.as_deref()).unwrap_or(&self.name)
    }

    /// What `uname` says.
    pub(crate) fn domainname(&self) -> &str {
        self.container.as_ref().and_then(|it| it.domainname.as_deref()).unwrap_or("(none)")
    }

    pub(crate) fn is_isolated(&self) -> bool {
        self.container.as_ref().is_some_and(|it| it.is_isolated)
    }

    /// `None` if it has Linux's default. A repro file may have been edited, and have any number.
    pub(crate) fn own_sysctl(&self, sysctl: Sysctl) -> Option<u32> {
        let value = self.container.as_ref()?.sysctls.get(&sysctl);
        value.copied().filter(|value| sysctl.values().contains(value))
    }

    pub(crate) fn sysctl(&self, sysctl: Sysctl) -> u32 {
        self.own_sysctl(sysctl).unwrap_or(sysctl.usual())
    }

    /// A machine without any reaches all others, and all reach it.
    pub(crate) fn attachments(&self) -> &[Attachment] {
        self.container.as_ref().map_or(&[], |it| &it.networks)
    }
}

impl Config {
    pub(crate) fn containers(&self) -> impl Iterator<Item = NodeId> {
        let machines = (0..).map(NodeId).zip(&self.machines);
        machines.filter(|(_, it)| it.container.is_some() || it.image.is_some()).map(|(id, _)| id)
    }
}

#[cfg(test)]
impl Config {
    /// Two machines, `10.0.0.1` and `10.0.0.2`, with perfect clocks and a network that loses nothing.
    pub(super) fn for_tests(seed: u64) -> Config {
        let machine = |id: u8| MachineConfig {
            name: format!("n{id}"),
            group: None,
            address: Ipv4Addr::new(10, 0, 0, id + 1),
            clock: NodeConfig::default(),
            container: None,
            image: None,
        };
        let zero = quorate_world::Nanos::ZERO;
        Config {
            seed: NoiseSeed(seed),
            machines: vec![machine(0), machine(1)],
            last_storage: 1,
            later_volumes: Vec::new(),
            network: NetworkConfig::default(),
            disk: DiskConfig::default(),
            file_system: FileSystem::Posix,
            disk_bytes: 1 << 20,
            has_host_on_disk: false,
            memory_bytes: 1 << 30,
            loss_seed: 0,
            conditions: Conditions::default(),
            scheduling: Scheduling {
                slice: 1,
                stall_ppm: 0,
                longest_stall: zero,
                slack: zero,
                delays_idle_threads: false,
                lateness: None,
                preempt_ppm: 0,
                has_priorities: false,
            },
            computing_threads: Vec::new(),
            hides_host: true,
            separates_addresses: true,
            missing_features: ProcessorFeatures::missing_on_host(),
            user: User::default(),
            processors: 2,
            start_date: 1_700_000_000,
            stop_faults_script: "",
            has_hooks: false,
            adapts_java: false,
            covered_machines: NodeId(0),
            view: HostView::default(),
            host: HostFiles::Own,
            is_traced: false,
        }
    }
}
