//! Runs unchanged Linux programs under a seed.
//!
//! A [`Cluster`] file names the programs, a seed draws a [`Plan`] from it, and the plan runs:
//!
//! | module | job |
//! | --- | --- |
//! | `cluster_file`, `plan` | the programs to run, and their faults and actions |
//! | `project_folder` | finds a repro file's programs, and shows them at a fixed path |
//! | `host_files`, `archive` | the host's files as a run sees them, and their copies for another machine |
//! | `test_template` | reads Antithesis' test templates, and draws a run's commands |
//! | `maelstrom` | the clients, services and workloads of Maelstrom's protocol, as plain data |
//! | `simulation` | starts nodes and clients, strikes them with faults, and records the history |
//! | `supervisor` | runs one thread at a time, and answers its system calls from the kernel |
//! | `kernel` | processes, clocks, disks and a network, as plain data |
//! | `tracee` | holds the real threads, by ptrace and seccomp |
//! | `debugger` | serves gdb, and moves a run forward and back |
//! | `binary` | the functions, instructions and symbols of programs and libraries |
#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "the supervisor is what stands between programs and the real machine"
)]
#![cfg_attr(
    not(all(target_os = "linux", target_arch = "x86_64")),
    allow(dead_code, unused_imports)
)]

pub mod archive;
mod campaign_adapter;
mod cluster_file;
mod command_placeholders;
mod early_exit;
mod ext4_reruns;
mod host_files;
mod machine_settings;
mod maelstrom;
mod plan;
mod project_folder;
mod shrinking;
mod test_template;
mod validate_plan;

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod binary;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod debugger;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod kernel;
#[cfg_attr(not(all(target_os = "linux", target_arch = "x86_64")), path = "unsupported_platform.rs")]
mod simulation;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod supervisor;
mod trace;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod tracee;

pub use cluster_file::Cluster;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub use debugger::debug;
pub use maelstrom::{FiguresLog, RunFigures};
pub use plan::Plan;
pub use project_folder::way_between;
pub use simulation::check_machine;
#[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
pub use simulation::debug;

/// The names of the system calls that the supervisor answers, for the tests that compare them with
/// Linux.
#[doc(hidden)]
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub fn simulated_calls() -> impl Iterator<Item = &'static str> {
    supervisor::SIMULATED_CALLS.iter().map(syscalls::Sysno::name)
}

/// The size of a page of memory, and of a block of a simulated disk.
const PAGE_BYTES: u64 = 4096;
/// Commands start with these limits, unless the hard ones are lower. The size of the stack decides
/// where Linux maps everything else.
const STACK_BYTES: u64 = 8 << 20;
const MAX_OPEN_FILES: u64 = 16_384;
/// The value of `{data}`. Each machine has its own.
const DATA_DIRECTORY: &str = "/quorate/data";
/// Here each machine can read the data directories of all, under their names.
const MACHINES_DIRECTORY: &str = "/quorate/machines";
/// Each machine has these to itself, and they are empty after a loss of power.
const TEMPORARY_FOLDERS: [&str; 4] = ["/tmp", "/var/tmp", "/dev/shm", "/run"];
