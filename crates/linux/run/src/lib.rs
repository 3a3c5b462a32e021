//! Runs unchanged Linux programs under a seed.
//!
//! A front end describes a [`Cluster`], a seed draws a [`Plan`] from it, and the plan runs. Each
//! module imports only those below it:
//!
//! | module | job |
//! | --- | --- |
//! | `front_ends` | cluster files, Compose files and Maelstrom: each one's input, lifecycle and verdict |
//! | `anomalies` | crashes and refused connections that have failed no run |
//! | `assurance` | what a campaign can show for its pass |
//! | `campaign_adapter` | makes clusters and plans the subjects and schedules of the engine |
//! | `reruns` | what becomes of a failure on another file system, host or build |
//! | `archive` | copies of the host's files that a run has used, for another machine |
//! | `shrinking` | chooses smaller plans for a failure, and runs them |
//! | `simulation` | starts nodes and clients, strikes them with faults, and records the history |
//! | `cluster` | the description of the programs and their faults; checks it, and draws plans |
//! | `plan` | all of one run, as data |
//! | `failures` | their kinds, names and messages, and what programs print about them |
//! | `findings` | what the runs of a cluster tell its summary |
//! | `live_status` | what the runs that are under way tell the progress line |
//! | `workloads` | Antithesis' test templates, Maelstrom's workloads, and that of a few requests |
//!
//! The machines on which the programs run are those of the crate `quorate-linux`. The front ends
//! of `quorate test` and `quorate crash` are crates too, and what is public here is all that they may use.
#![allow(missing_docs, reason = "most items are public only for `test`, `crash` and the commands")]
#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "runs start real programs, from real files, on threads of their own"
)]
#![cfg_attr(
    not(all(target_os = "linux", target_arch = "x86_64")),
    allow(dead_code, unused_imports)
)]

mod anomalies;
pub mod archive;
mod assurance;
mod campaign_adapter;
pub mod cluster;
pub mod failures;
mod findings;
pub mod front_ends;
mod live_status;
pub mod plan;
pub mod reruns;
pub mod secret_files;
pub mod shrinking;
#[cfg_attr(
    not(all(target_os = "linux", target_arch = "x86_64")),
    path = "simulation/unsupported_platform.rs"
)]
pub mod simulation;
mod workloads;

pub use anomalies::Anomalies;
pub use assurance::{assurance_of, run_campaign};
pub use cluster::Cluster;
pub use failures::START_FAILED;
pub use findings::ClusterFindings;
pub use front_ends::cluster_file::ImageSources;
pub use front_ends::compose_file::ComposeFiles;
pub use live_status::LiveStatus;
pub use plan::project_folder::way_between;
pub use plan::strace_options::StraceOptions;
pub use plan::{Choice, Plan};
pub use quorate_linux::places::{Access, CLOCK_READING, SourceLine, WAKE_UP};
pub use quorate_linux::strace_line::StraceLine;
pub use reruns::recording::{Change, Recording};
pub use reruns::variants::{Nearby, search_variants};
pub use simulation::{check_machine, debug, run_with_strace, serve_as_job, use_job_processes};
pub use workloads::maelstrom::{FiguresLog, RunFigures};

/// What `quorate doctor` lists, and what commands warn of.
pub mod host_check {
    pub use quorate_linux::host_check::{
        Finding, Status, findings, kernel_release, processor_name, require_executable_folder,
        warnings,
    };
}

/// The names of the system calls that the supervisor answers, for the tests that compare them with
/// Linux.
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
pub fn simulated_calls() -> impl Iterator<Item = &'static str> {
    quorate_linux::supervisor::simulated_calls()
}
