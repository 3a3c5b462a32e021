//! Runs unchanged Linux programs under a seed.
//!
//! A front end describes a [`Cluster`], a seed draws a [`Plan`] from it, and the plan runs. Each
//! module imports only those below it:
//!
//! | module | job |
//! | --- | --- |
//! | `front_ends` | cluster files, Compose files, tests, crash sweeps and Maelstrom: each one's input, lifecycle and verdict |
//! | `campaign_adapter` | makes clusters and plans the subjects and schedules of the engine |
//! | `reruns` | what becomes of a failure on another file system, host or build |
//! | `archive` | copies of the host's files that a run has used, for another machine |
//! | `shrinking` | chooses smaller plans for a failure, and runs them |
//! | `simulation` | starts nodes and clients, strikes them with faults, and records the history |
//! | `cluster` | the description of the programs and their faults; checks it, and draws plans |
//! | `plan` | all of one run, as data |
//! | `failures` | their kinds, names and messages, and what programs print about them |
//! | `workloads` | Antithesis' test templates and Maelstrom's workloads |
//!
//! The machines on which the programs run are those of the crate `quorate-linux`.
#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "runs start real programs, from real files, on threads of their own"
)]
#![cfg_attr(
    not(all(target_os = "linux", target_arch = "x86_64")),
    allow(dead_code, unused_imports)
)]

pub mod archive;
mod campaign_adapter;
mod cluster;
mod deprecated;
mod failures;
mod front_ends;
mod plan;
mod reruns;
mod shrinking;
#[cfg_attr(
    not(all(target_os = "linux", target_arch = "x86_64")),
    path = "simulation/unsupported_platform.rs"
)]
mod simulation;
mod workloads;

pub use cluster::Cluster;
#[expect(deprecated, reason = "the released names stay")]
pub use deprecated::{check_machine, debug};
#[doc(hidden)]
pub use failures::START_FAILED;
pub use front_ends::cluster_file::ImageSources;
pub use front_ends::compose_file::ComposeFiles;
#[doc(hidden)]
pub use front_ends::crash_command;
#[doc(hidden)]
pub use front_ends::test_command;
#[doc(hidden)]
pub use front_ends::test_command::interleaving::{Switch, SwitchSide};
pub use plan::project_folder::way_between;
#[doc(hidden)]
pub use plan::strace_options::StraceOptions;
pub use plan::{Choice, Plan};
#[doc(hidden)]
pub use quorate_linux::places::{Access, SourceLine, WAKE_UP};
#[doc(hidden)]
pub use quorate_linux::strace_line::StraceLine;
#[doc(hidden)]
pub use reruns::recording::{Change, Recording};
#[doc(hidden)]
pub use reruns::variants::{Nearby, search_variants};
#[doc(hidden)]
pub use simulation::{serve_as_job, try_strace, use_job_processes};
pub use simulation::{try_check_machine, try_debug};
pub use workloads::maelstrom::{FiguresLog, RunFigures};

/// What `quorate doctor` lists, and what commands warn of.
#[doc(hidden)]
pub mod host_check {
    pub use quorate_linux::host_check::{
        Finding, Status, findings, kernel_release, processor_name, require_executable_folder,
        warnings,
    };
}

/// The names of the system calls that the supervisor answers, for the tests that compare them with
/// Linux.
#[doc(hidden)]
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub fn simulated_calls() -> impl Iterator<Item = &'static str> {
    quorate_linux::supervisor::simulated_calls()
}
