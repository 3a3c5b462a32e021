//! Finds out on which file systems a failure by a power loss can happen.
//!
//! A command runs alike on all of them until the power fails, so the failure's trigger strikes the
//! same operation on each. A run that shows the same mistake is a proof. Runs that do not are none,
//! since their number is bounded.
//!
//! The states of the failure's own point come first, and then those of the nearest other points.
//! The replay of an archive leaves this out, since it may lack the files for other runs.

use std::sync::Arc;

use quorate_engine::campaign::subject::{RunFor, Schedule as _};
use quorate_linux::loss_states::LossState;
use quorate_linux::machine_settings::FileSystem;
use quorate_run_core::plan::{FrontEnd as _, Plan};
use quorate_run_core::simulation::drop_checkpoints;

use super::crash_plan::CrashPlan;
use super::pairing::states_at_fault;
use super::report::{FailureReport, FileSystemResult, PowerLossFacts};

/// Mostly one of the first states fails. These bound the time for a file system on which none does.
const MAX_STATES_AT_FAULT: usize = 16;
const MAX_STATES: usize = 64;

impl FailureReport {
    /// If the fault is a power loss, repeats it on the other file systems.
    #[must_use]
    pub fn with_file_systems(self, plan: &Plan) -> FailureReport {
        // An archive lacks the files that only the recovery from another state would read.
        if plan.project.host.copied().is_some() {
            return self;
        }
        let crash = plan.front_end.downcast::<CrashPlan>();
        let state =
            plan.triggers.first().filter(|it| it.fault.is_power_loss()).and_then(|it| it.loss);
        let Some((crash, state)) = crash.zip(state) else { return self };
        let failure = Failure { crash, plan, name: self.known_failure() };
        let all = [FileSystem::Ext4, FileSystem::Xfs, FileSystem::Posix];
        let facts = PowerLossFacts {
            state: failure.describe(state),
            file_systems: all.into_iter().filter_map(|it| failure.try_on(it)).collect(),
        };
        drop_checkpoints();
        self.with_power_loss(facts)
    }
}

struct Failure<'a> {
    crash: &'a CrashPlan,
    plan: &'a Plan,
    /// Other runs have the same if they show the same mistake.
    name: &'a str,
}

impl Failure<'_> {
    fn describe(&self, state: LossState) -> Option<String> {
        let listed = states_at_fault(self.crash, self.plan, self.crash.listed_states()).ok()?;
        let own = listed.states.iter().find(|it| it.state == state)?;
        Some(own.summary.describe(&self.plan.shown_directory()))
    }

    /// `None` if a run cannot be made, as after Ctrl-C.
    fn try_on(&self, file_system: FileSystem) -> Option<FileSystemResult> {
        if file_system == self.plan.machines.file_system {
            return Some(FileSystemResult { file_system, fails: true, tried_states: 1 });
        }
        let mut plan = self.plan.clone();
        plan.machines.file_system = file_system;
        let listed = states_at_fault(self.crash, &plan, MAX_STATES_AT_FAULT).ok()?;
        let at_fault = listed.states.iter().map(|it| with_state(&plan, it.state));
        let elsewhere = std::iter::once_with(|| self.at_other_points(&plan)).flatten();
        let mut result = FileSystemResult { file_system, fails: false, tried_states: 0 };
        for variant in at_fault.chain(elsewhere).take(MAX_STATES) {
            let outcome = Arc::new(variant).run(RunFor::Verdict).ok()?;
            result.tried_states += 1;
            if FailureReport::of_outcome(&outcome).is_some_and(|it| it.known_failure() == self.name)
            {
                result.fails = true;
                break;
            }
        }
        Some(result)
    }

    /// The window of a mistake may open later on another file system. The nearest points come first.
    fn at_other_points(&self, plan: &Plan) -> Vec<Plan> {
        let own = plan.triggers[0].at;
        let mut others = self.crash.all_variants(plan).unwrap_or_default();
        others.retain(|other| other.triggers[0].at != own);
        others.sort_by_key(|other| other.triggers[0].at.as_nanos().abs_diff(own.as_nanos()));
        others
    }
}

fn with_state(plan: &Plan, state: LossState) -> Plan {
    let mut plan = plan.clone();
    plan.triggers[0].loss = Some(state);
    plan.triggers[0].may_repeat_kill = false;
    plan
}
