//! The front end of `quorate crash`: one command, interrupted at each of its file operations in turn.
//!
//! | module | job |
//! | --- | --- |
//! | `sweep`, `planner` | make a finite campaign, in which seed n is the n-th pair of point and fault |
//! | `file_systems` | repeats a failure's power loss on the other file systems |
//! | `front_end`, `crash_plan` | what a repro file stores, and how it is run and shrunk |
//! | `pairing`, `sampling` | choose the points, and the faults of each |
//! | `lifecycle` | runs the command, lets the fault strike, and drives the check |
//! | `baseline` | the undisturbed run, to which all others are compared |
//! | `examination`, `survey` | what that run shows of the command, and a control of the user's check |
//! | `usage_errors` | says why that run has failed |
//! | `repeated_states` | finds the kill or Ctrl-C that leaves the same files as another fault |
//! | `running_command` | watches one command until it ends or hangs |
//! | `report` | names the mistake, and shows the operations around the fault |
//! | `findings` | what a run tells its sweep |
//! | `check` | decides whether the user's data is harmed |
#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "it runs the caller's own command, with their files and variables"
)]
#![cfg_attr(
    not(all(target_os = "linux", target_arch = "x86_64")),
    allow(dead_code, unused_imports)
)]

#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod baseline;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod check;
mod crash_plan;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod examination;
mod file_systems;
mod findings;
mod front_end;
mod grid;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod lifecycle;
#[cfg_attr(not(all(target_os = "linux", target_arch = "x86_64")), path = "unsupported_platform.rs")]
mod pairing;
mod paths;
mod planner;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod repeated_states;
mod report;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod running_command;
mod sampling;
mod settings;
mod survey;
mod sweep;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod usage_errors;
mod wrong_line;

pub use quorate_linux::fault_points::PointFault;
pub use quorate_linux::machine_settings::FileSystem;
pub use quorate_run_core::front_ends::caller::Today;
pub use quorate_run_core::plan::result_files::{REPORT_FILE, RESULTS_SUBFOLDER, is_result};

pub use self::findings::SweepFindings;
pub use self::front_end::{is_crash, struck_program};
pub use self::grid::{Pair, Point, Variant};
#[cfg(not(all(target_os = "linux", target_arch = "x86_64")))]
use self::pairing as examination;
pub use self::planner::cluster_of;
pub use self::report::FailureReport;
pub use self::settings::Settings;
pub use self::survey::{Demands, Noticed, Survey};
pub use self::sweep::{PairResult, Sweep};
