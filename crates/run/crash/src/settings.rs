//! What the user asks of a sweep.

use std::collections::{BTreeMap, BTreeSet};

use quorate_engine::Nanos;
use quorate_linux::fault_points::PointFault;
use quorate_linux::machine_settings::{FileSystem, default_memory_bytes};
use quorate_run_core::front_ends::caller::{DEFAULT_SPIN_LIMIT, DEFAULT_TIMEOUT, Today};
use serde::{Deserialize, Serialize};

/// The command, its faults and its machine.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Settings {
    /// The program and its arguments.
    pub command: Vec<String>,
    /// A line for the shell that replaces the default check.
    pub check: Option<String>,
    /// The faults to try at each point.
    pub faults: BTreeSet<FaultKind>,
    /// It decides what a power loss can take.
    pub file_system: FileSystem,
    /// How many operations of one shape are tried.
    pub samples: usize,
    /// How many states of the disk a power loss tries at one point.
    pub max_states: usize,
    /// Whether a second fault strikes the command that runs after the first.
    pub interrupts_recovery: bool,
    /// A command hangs if it has not ended after this simulated time.
    pub timeout: Nanos,
    /// A thread that computes for this much real time without a system call is taken to loop.
    pub spin_limit: Nanos,
    /// How many processors the machine says that it has.
    pub processors: u32,
    /// For all of the command's processes.
    pub memory_bytes: u64,
    /// The variables whose values a repro file may hold. The command inherits all others.
    pub environment: BTreeMap<String, String>,
    /// The day on the machine's clock.
    pub today: Today,
}

impl Settings {
    /// The defaults of `quorate crash`, with the host's date.
    #[must_use]
    pub fn new(command: Vec<String>) -> Settings {
        Settings {
            command,
            check: None,
            faults: FaultKind::ALL.iter().copied().collect(),
            file_system: FileSystem::Ext4,
            samples: 4,
            max_states: 4,
            interrupts_recovery: false,
            timeout: DEFAULT_TIMEOUT,
            spin_limit: DEFAULT_SPIN_LIMIT,
            processors: 2,
            memory_bytes: default_memory_bytes(),
            environment: BTreeMap::new(),
            today: Today::on_host(),
        }
    }
}

/// A way to interrupt a command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum FaultKind {
    /// All of its processes get `SIGKILL`.
    Kill,
    /// Its foreground processes get `SIGINT`, as by Ctrl-C.
    #[serde(rename = "ctrl-c")]
    Interrupt,
    /// The machine stops, and the disk may lose what was not synced.
    PowerLoss,
    /// The disk has no space until the command has ended.
    DiskFull,
    /// One call fails with `EIO`.
    IoError,
}

impl FaultKind {
    /// In the order in which a sweep tries them at a point.
    pub const ALL: &[FaultKind] =
        &[Self::Kill, Self::Interrupt, Self::PowerLoss, Self::DiskFull, Self::IoError];

    /// Its name in flags and reports.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            FaultKind::Interrupt => "ctrl-c",
            other => other.at_point().name(),
        }
    }

    pub(super) fn of(fault: PointFault) -> FaultKind {
        match fault {
            PointFault::Kill => FaultKind::Kill,
            PointFault::Interrupt => FaultKind::Interrupt,
            PointFault::PowerLoss => FaultKind::PowerLoss,
            PointFault::DiskFull => FaultKind::DiskFull,
            PointFault::IoError => FaultKind::IoError,
            PointFault::AtRequest(_) => unreachable!("a valid plan of a sweep has no request"),
        }
    }

    pub(super) fn at_point(self) -> PointFault {
        match self {
            FaultKind::Kill => PointFault::Kill,
            FaultKind::Interrupt => PointFault::Interrupt,
            FaultKind::PowerLoss => PointFault::PowerLoss,
            FaultKind::DiskFull => PointFault::DiskFull,
            FaultKind::IoError => PointFault::IoError,
        }
    }
}
