//! What the user asks of a sweep.

use std::collections::{BTreeMap, BTreeSet};

use quorate_engine::Nanos;
use quorate_linux::fault_points::PointFault;
use quorate_linux::machine_settings::{FileSystem, default_memory_bytes};
use quorate_run_core::front_ends::caller::{DEFAULT_SPIN_LIMIT, DEFAULT_TIMEOUT};
use quorate_run_core::plan::today::Today;

/// The command, its faults and its machine.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Settings {
    /// The program and its arguments.
    pub command: Vec<String>,
    /// A line for the shell that replaces the default check.
    pub check: Option<String>,
    /// A line for the shell that prints the data, by which they are then judged. A check overrides it.
    pub read: Option<String>,
    /// The faults to try at each point.
    pub faults: BTreeSet<PointFault>,
    /// It decides what a power loss can take.
    pub file_system: FileSystem,
    /// How many operations of one shape are tried.
    pub samples: usize,
    /// How many states of the disk a power loss tries at one point.
    pub max_states: usize,
    /// Whether a second fault strikes the command that runs after the first.
    pub interrupts_recovery: bool,
    /// Whether the points begin only when the command has printed something.
    pub is_after_output: bool,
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
            read: None,
            faults: PointFault::AT_FILES.iter().copied().collect(),
            file_system: FileSystem::Ext4,
            samples: 4,
            max_states: 4,
            interrupts_recovery: false,
            is_after_output: false,
            timeout: DEFAULT_TIMEOUT,
            spin_limit: DEFAULT_SPIN_LIMIT,
            processors: 2,
            memory_bytes: default_memory_bytes(),
            environment: BTreeMap::new(),
            today: Today::on_host(),
        }
    }
}
