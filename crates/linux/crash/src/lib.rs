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
//! | `known_passes` | spares the user's check the files that it has passed already |
//! | `restoration` | puts a suspect file back, to see whether the check then passes |
//! | `running_command` | watches one command until it ends or hangs |
//! | `hang` | says where it then waits |
//! | `report` | names the mistake, and shows the operations around the fault |
//! | `findings` | what a run tells its sweep |
//! | `check` | decides whether the user's data is harmed |
//!
//! # The way of a crash sweep
//! Like a test, the command has the caller's folder, variables and day
//! (`crates/linux/run/src/front_ends/caller`). But the host's files lie on its faulty disk.
//!
//! 1. `baseline.rs` runs the command without a fault, while the kernel logs its file operations
//!    (`crates/linux/kernel/src/fault_points.rs`). The baseline follows from any plan of the sweep,
//!    and each process makes its own. So a repro file holds none of the user's data, and a replay
//!    judges a fixed program by what that does now.
//! 2. `sampling.rs` chooses the **points**: a few operations of each shape. Many files that the run
//!    treats alike have one shape, so the number of points does not grow with them.
//! 3. `pairing.rs` gives each point the faults that can matter there. A second run lists the states
//!    that a power loss can leave at the points, and each state is tried once. The last point lies
//!    after the command's end. A trigger's `onset` keeps the kernel from drawing how a full disk or
//!    a failed sync turns out. `examination.rs` then gives the user's check or reader its control
//!    (`check/control.rs`), and notes what no run can judge. A command that moves a file out of
//!    `/tmp` gets a second baseline and its points too, with that folder on another disk.
//! 4. Seed n is the n-th **pair**, and its plan is the baseline's with one trigger. So a sweep is
//!    an ordinary campaign without a search. Pairs come in the order of time, and each job keeps
//!    one checkpoint, which it moves from point to point.
//! 5. `lifecycle.rs` waits until the disturbed command has ended or hangs, heals the disk, and
//!    drives the `check`. That may ask for a further command, the **recovery**, which a second
//!    trigger can interrupt. The default check runs the command again on each state that is neither
//!    the old nor the new one, unless a kill or a nearby Ctrl-C of the sweep leaves the same
//!    (`repeated_states.rs`).
//! 6. `report` turns the check's finding into a failure, whose signature is the mistake and not the
//!    point. Without a failure, `crates/cli/src/commands/crash_command/conclusion/pass.rs` says
//!    what the pass rests on.
//! 7. If a replay no longer fails, its point may only have moved. So its variants are a new sweep
//!    with the stored fault.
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
mod hang;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod known_passes;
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
mod restoration;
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
pub use quorate_run_core::plan::result_files::{REPORT_FILE, RESULTS_SUBFOLDER, is_result};
pub use quorate_run_core::plan::today::Today;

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
