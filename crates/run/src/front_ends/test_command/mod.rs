//! The front end of `quorate test`: a command that runs tests becomes clusters of one machine.
//!
//! `runners` builds the tests natively, and finds the programs that the command would start. Each
//! is a [`Target`], and a subject of the campaign. Its `planner` searches the orders of threads
//! (`interleaving`), and its `lifecycle` judges a run by the exit code.

mod causes;
mod deprecated;
mod diagnosis;
mod evidence;
mod experiments;
mod frameworks;
mod front_end;
pub(crate) mod interleaving;
mod invocation;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod lifecycle;
mod narrowing;
mod neighbour;
mod new_starts;
mod planner;
mod runners;
mod survey;
mod target;
mod variations;
mod verification;

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use quorate_engine::Nanos;
use quorate_engine::quantity::Choices;

pub use self::causes::{Cause, Explanation};
#[expect(deprecated, reason = "the released names stay")]
pub use self::deprecated::{FAILED_PREFIX, NODE_WAS_A_TEST, PASSED_PREFIX};
pub use self::diagnosis::{Rate, Verdict, test_of};
pub use self::evidence::Evidence;
use self::front_end::DEFAULT_MARGIN;
pub(super) use self::front_end::TestPlan;
pub use self::interleaving::Switches;
pub use self::interleaving::{Margin, SimpleSchedules};
use self::invocation::Invocation;
use self::planner::TestPlanner;
use self::runners::is_saved_binary;
pub use self::runners::{NativeRun, no_tests, prepare};
pub use self::survey::survey;
pub use self::target::Target;
pub use self::verification::{Aim, Observed, Verification};
use crate::cluster::{Cluster, Description, MachinesSpec};
pub use crate::failures::assertion::Assertion;
use crate::front_ends::caller;
pub use crate::front_ends::caller::{DEFAULT_SPIN_LIMIT, DEFAULT_TIMEOUT, Today};
use crate::plan::inherited_variables::InheritedVariables;
pub use crate::plan::result_files::DIAGNOSIS_FILE;
use crate::plan::{Choice, Plan};
use crate::reruns::recording::Recording;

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

impl Cluster {
    /// One machine without faults, on which a target runs.
    #[doc(hidden)]
    #[must_use]
    pub fn of_test(target: &Target, settings: &Settings) -> Cluster {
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
        let test = TestPlan {
            timeout: settings.timeout,
            margin: None,
            has_launcher: target.has_launcher,
            inherited: InheritedVariables::of_caller(&settings.environment),
            invocation: None,
            left_out: BTreeSet::new(),
            today: Some(Today::default()),
            plain_processors: Some(settings.processors),
            neighbour: None,
        };
        let planner = Arc::new(TestPlanner::new(test, target.harness));
        // A resumed campaign compares this to detect a change. Shards differ in their folders.
        let source = format!("{} {settings:?}", target.identity);
        let mut cluster =
            Cluster::new(description, planner, &source, target.directory.clone(), Path::new(""));
        cluster.name.clone_from(&target.name);
        cluster
    }

    /// Counts the dates of a test from this day. It is no part of the cluster's digest, so the
    /// campaigns of different days can be merged and pooled.
    #[doc(hidden)]
    #[must_use]
    pub fn with_today(self, today: Today) -> Cluster {
        self.with_test(|test| test.today = Some(today))
    }

    /// Lets the stalls of a test add up to just below this.
    #[doc(hidden)]
    #[must_use]
    pub fn with_margin(mut self, margin: Nanos) -> Cluster {
        let margin = Some(margin).filter(|it| *it != DEFAULT_MARGIN);
        self.text.extend(margin.map(|it| format!(" with a margin of {it}")));
        self.with_test(|test| test.margin = margin)
    }

    /// Gives these choices their plain values in all runs of a test.
    #[doc(hidden)]
    #[must_use]
    pub fn leaving_out(mut self, choices: &BTreeSet<Choice>) -> Cluster {
        self.text.extend(choices.iter().map(|it| format!(" without {}", it.name())));
        self.with_test(|test| test.left_out.extend(choices))
    }

    /// Stores the user's command with each failure.
    #[doc(hidden)]
    #[must_use]
    pub fn with_command(self, command: &[String]) -> Cluster {
        let invocation = Invocation::here(command, &self.project.directory);
        self.with_test(|test| test.invocation = invocation)
    }

    fn with_test(mut self, change: impl FnOnce(&mut TestPlan)) -> Cluster {
        if let Some(planner) = TestPlanner::of(&self) {
            let mut test = planner.test.clone();
            change(&mut test);
            self.planner = Arc::new(TestPlanner::new(test, planner.harness));
        }
        self
    }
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

impl Recording {
    /// The campaign's copy of the test binary, if the run used one and it still exists.
    #[doc(hidden)]
    #[must_use]
    pub fn saved_binary(&self, plan: &Plan) -> Option<PathBuf> {
        self.paths(plan).find(|path| is_saved_binary(path))?.canonicalize().ok()
    }
}
