//! Runs unchanged Linux programs under a seed.
//!
//! A [`Cluster`] file names the programs, a seed draws a [`Plan`] from it, and the plan runs:
//!
//! | module | job |
//! | --- | --- |
//! | `cluster_file` | reads a description from TOML |
//! | `compose_file` | makes one of Compose files |
//! | `containers` | combines an image with the settings of a service |
//! | `test_command` | makes descriptions of a command that runs tests, and diagnoses their failures |
//! | `cluster` | the description of the programs and their faults; checks it, and draws plans |
//! | `plan`, `container_plan` | all of one run, as a repro file stores it |
//! | `project_folder` | finds a repro file's programs, and shows them at a fixed path |
//! | `archive` | copies of the host's files that a run has used, for another machine |
//! | `images` | how a plan names the images of its containers |
//! | `recording`, `variants` | why a replay takes another course, and where to look for its failure then |
//! | `interleaving` | searches the orders of a test's threads, and explains the one that fails |
//! | `shrinking`, `shrink_attempts` | choose smaller plans for a failure, and run them |
//! | `test_template` | reads Antithesis' test templates, and draws a run's commands |
//! | `maelstrom` | the clients, services and workloads of Maelstrom's protocol, as plain data |
//! | `simulation` | starts nodes and clients, strikes them with faults, and records the history |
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
mod interleaving;
mod maelstrom;
mod plan;
mod reruns;
mod shrink_attempts;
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
pub use front_ends::cluster_file::ImageSources;
pub use front_ends::compose_file::ComposeFiles;
#[doc(hidden)]
pub use front_ends::test_command;
#[doc(hidden)]
pub use interleaving::{Switch, SwitchSide};
pub use maelstrom::{FiguresLog, RunFigures};
pub use plan::Plan;
pub use plan::project_folder::way_between;
#[doc(hidden)]
pub use plan::strace_options::StraceOptions;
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

/// The names of the system calls that the supervisor answers, for the tests that compare them with
/// Linux.
#[doc(hidden)]
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub fn simulated_calls() -> impl Iterator<Item = &'static str> {
    quorate_linux::supervisor::simulated_calls()
}
