//! The front end of `quorate test`: a command that runs tests becomes clusters of one machine.
//!
//! `runners` builds the tests natively, and finds the programs that the command would start. Each
//! is a [`Target`], and a subject of the campaign. Its `planner` searches the orders of threads
//! (`interleaving`), and its `lifecycle` judges a run by the exit code and by each attempt of a test.
//! For `--changed` and `--failed`, `selection` first gives each target its `focus`.
//!
//! # The way of a test command
//! 1. `runners` lets the runner build natively, and notes which programs it would start.
//!    `runners/wrappers` finds it below make, tox and the like. Each program becomes a cluster of
//!    one machine without faults, and `survey.rs` finds those that share a path or a port. For
//!    `--changed` and `--failed`, `selection` first chooses among the tests that each program
//!    lists.
//! 2. A few runs log which places touch shared memory (`interleaving`). Each plan then gets rules
//!    that stall threads there. A place is an instruction, a system call, a reading of a clock, or
//!    a line that `hooks` reports (`crates/linux/kernel/src/places.rs`). `turns.rs` says which
//!    tests each fork has.
//! 3. `variations` has a file for each choice, which draws, resets and explains it. `frameworks`
//!    has the adapters that order tests, and report each attempt.
//! 4. The run ends with its command (`lifecycle`). It fails by the exit code, or by any failed
//!    attempt of a test. `test_output` reads names and messages from what it printed. What fails no
//!    test, such as a thread's exception, fails the run unless each run has it (`usual_errors`).
//! 5. Shrinking leaves the fewest tests, choices and stalls, and one more run logs what other
//!    threads did during the stalls. `causes` confirms each choice by experiment, and
//!    `diagnosis.rs` measures the rate.
//! 6. For `--verify`, `verification.rs` aims the runs of a new build at the stored cause.
//!    `renaming.rs` finds a test's new name, and `delay.rs` its margin.
#![allow(
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "it runs the caller's own command, with their files and variables"
)]
#![cfg_attr(
    not(all(target_os = "linux", target_arch = "x86_64")),
    allow(dead_code, unused_imports)
)]

mod baseline;
mod causes;
mod delay;
mod diagnosis;
mod evidence;
mod experiments;
mod findings;
mod focus;
mod frameworks;
mod front_end;
mod interleaving;
mod invocation;
mod junit_names;
mod late_readings;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod lifecycle;
mod narrowing;
mod neighbour;
mod new_starts;
mod planner;
mod renaming;
mod reseeding;
mod runners;
mod selection;
mod survey;
mod target;
mod test_output;
mod test_plan;
mod turns;
mod usual_errors;
mod variations;
mod verification;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_engine::Nanos;
use quorate_engine::quantity::Choices;
use quorate_run_core::cluster::{Cluster, Description, MachinesSpec};
pub use quorate_run_core::failures::assertion::Assertion;
use quorate_run_core::front_ends::caller;
pub use quorate_run_core::front_ends::caller::{DEFAULT_SPIN_LIMIT, DEFAULT_TIMEOUT};
use quorate_run_core::plan::inherited_variables::InheritedVariables;
pub use quorate_run_core::plan::result_files::DIAGNOSIS_FILE;
pub use quorate_run_core::plan::today::Today;
use quorate_run_core::plan::{Choice, Plan};
use quorate_run_core::reruns::recording::Recording;

pub use self::causes::{Cause, Explanation, explain_failure};
pub use self::delay::{delay_of_shrunk, least_delay};
pub use self::diagnosis::{Rate, Verdict, plans_beside, sample, test_of};
pub use self::evidence::{Evidence, findings_of_profile, findings_of_selection};
pub use self::findings::{Margin, Sighting, TestFindings};
pub use self::interleaving::{SimpleSchedules, Switch, SwitchSide, Switches, deciding_switches};
use self::invocation::Invocation;
pub use self::junit_names::junit_name;
use self::planner::TestPlanner;
pub use self::planner::plans_beside_stored;
pub use self::renaming::{known_tests, new_name};
use self::runners::is_saved_binary;
pub use self::runners::{NativeRun, no_tests, prepare};
pub use self::selection::{Request, Selection};
pub use self::survey::survey;
pub use self::target::Target;
use self::test_plan::{DEFAULT_MARGIN, TestPlan};
pub use self::test_plan::{command_of, is_test, varied_start};
pub use self::verification::{Aim, Observed, Verification};

/// The scale of a test's sleeps and timeouts, from which the lengths of its stalls follow.
const TIME_UNIT: Nanos = Nanos::from_millis(10);

/// What the user can set for all targets.
#[derive(Clone, Debug)]
pub struct Settings {
    /// A command hangs if it has not ended after this simulated time.
    pub timeout: Nanos,
    /// A thread that computes for this much real time without a system call is taken to loop.
    pub spin_limit: Nanos,
    /// How many processors the machine says that it has.
    pub processors: u32,
    /// For all of a test's processes.
    pub memory_bytes: u64,
    /// Whether the threads of Java and Python stall in their own code too.
    pub has_hooks: bool,
    /// The variables whose values a repro file may hold.
    pub environment: BTreeMap<String, String>,
}

/// What a campaign varies, and what it stores with each failure.
#[derive(Clone, Debug, Default)]
pub struct CampaignSettings {
    /// The user's command, by which `--verify` builds the tests again.
    pub command: Option<Vec<String>>,
    /// Dates count from this day. It is no part of a cluster's digest, so the campaigns of different
    /// days can be merged and pooled.
    pub today: Today,
    /// The stalls of a test add up to just below this.
    pub margin: Option<Nanos>,
    /// These choices have their plain values in all runs.
    pub left_out: BTreeSet<Choice>,
}

/// One machine without faults, on which a target runs.
#[must_use]
pub fn cluster_of(target: &Target, settings: &Settings, campaign: &CampaignSettings) -> Cluster {
    let machines = MachinesSpec {
        processors: Choices::new(vec![settings.processors]),
        memory_bytes: settings.memory_bytes,
        environment: settings.environment.clone(),
        hooks: settings.has_hooks,
        ..MachinesSpec::default()
    };
    let description = Description {
        length: settings.timeout,
        time_unit: TIME_UNIT,
        spin_limit: settings.spin_limit,
        ..caller::description(target.command.clone(), machines)
    };
    let margin = campaign.margin.filter(|margin| *margin != DEFAULT_MARGIN);
    let test = TestPlan {
        timeout: settings.timeout,
        margin,
        has_launcher: target.has_launcher,
        inherited: InheritedVariables::of_caller(&settings.environment),
        invocation: campaign
            .command
            .as_ref()
            .and_then(|command| Invocation::here(command, &target.directory)),
        left_out: campaign.left_out.clone(),
        today: Some(campaign.today),
        plain_processors: Some(settings.processors),
        neighbour: None,
        chosen: target.focus.iter().flat_map(|it| it.chosen.clone()).collect(),
        baseline: Some(target.baseline.clone()).filter(|it| !it.is_empty()),
    };
    let planner = Arc::new(TestPlanner::of_target(test, target));
    // A resumed campaign compares this to detect a change. Shards differ in their folders.
    let mut source = format!("{} {settings:?}", target.identity);
    source.extend(margin.map(|margin| format!(" with a margin of {margin}")));
    source.extend(campaign.left_out.iter().map(|choice| format!(" without {}", choice.name())));
    if let Some(focus) = &target.focus {
        // Whether it has the others too, and in which order, decides the runs as well.
        source += &format!(" only {focus:?}");
    }
    let mut cluster =
        Cluster::new(description, planner, &source, target.directory.clone(), Path::new(""));
    cluster.name.clone_from(&target.name);
    // Many projects compile their tests into a folder of the same name as our usual one.
    if quorate_run_core::plan::result_files::has_files_of_user(Path::new("out")) {
        cluster.project.unlisted.clear();
    }
    cluster
}

impl Settings {
    /// Those with which a stored plan was drawn. `None` if it is not that of a test.
    #[must_use]
    pub fn of(plan: &Plan) -> Option<Settings> {
        Some(Settings {
            timeout: plan.front_end.downcast::<TestPlan>()?.timeout,
            spin_limit: plan.machines.spin_limit,
            processors: plan.machines.processors,
            memory_bytes: plan.machines.memory_bytes,
            has_hooks: plan.machines.hooks,
            environment: plan.nodes.first()?.environment.clone(),
        })
    }
}

/// The campaign's copy of the test binary, if the run used one and it still exists.
#[must_use]
pub fn saved_binary(recording: &Recording, plan: &Plan) -> Option<PathBuf> {
    recording.paths(plan).find(|path| is_saved_binary(path))?.canonicalize().ok()
}
