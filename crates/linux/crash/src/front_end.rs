//! How the plan of one pair is run, shrunk and looked for again.

use quorate_engine::WorldTime;
use quorate_engine::campaign::Shrinker;
use quorate_engine::trace::TraceEvent;
use quorate_run_core::front_ends::Registration;
use quorate_run_core::plan::inherited_variables::InheritedVariables;
use quorate_run_core::plan::{FrontEnd, Plan, RunSetup};

use super::crash_plan::CrashPlan;
use super::grid::Scope;
use super::pairing;

inventory::submit!(Registration::new::<CrashPlan>("crash"));

impl FrontEnd for CrashPlan {
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    fn set_up(&self, plan: &Plan) -> RunSetup {
        super::running_command::set_up(plan, super::lifecycle::DisturbedRun::new(self))
    }

    /// One fault is as small as it gets, so only one in the recovery can go.
    fn shrink(&self, shrinker: &mut Shrinker<Plan>) {
        let mut plan = shrinker.best.clone();
        if shrinker.attempt(plan.clone()) && plan.triggers.len() > 1 {
            plan.triggers.truncate(1);
            shrinker.attempt(plan);
        }
    }

    fn validate(&self, plan: &Plan) -> Result<(), String> {
        let has_other_faults = !plan.world.faults.is_empty()
            || !plan.actions.is_empty()
            || plan.triggers.iter().any(|it| it.request.is_some());
        if self.command.is_empty() || self.samples == 0 || self.max_states == 0 {
            Err("`command`, `samples` and `max_states` cannot be none".to_owned())
        } else if has_other_faults || plan.triggers.iter().any(|it| it.lasts.is_some()) {
            Err("the only faults of a crash sweep are triggers without `for_ns` or `request`"
                .to_owned())
        } else {
            Ok(())
        }
    }

    /// Another build has other points, so the stored fault is tried at each of them.
    fn all_variants(&self, plan: &Plan) -> Option<Vec<Plan>> {
        let scope = Scope {
            faults: plan.triggers.iter().map(|it| it.fault).collect(),
            interrupts_recovery: plan.triggers.len() > 1,
            is_after_output: false,
        };
        let undisturbed = Plan { triggers: Vec::new(), ..plan.clone() };
        let grid = pairing::run_undisturbed(self, &undisturbed)
            .and_then(|()| pairing::grid_of(self, &undisturbed, &scope))
            .unwrap_or_default();
        Some(grid.pairs.iter().map(|pair| grid.plan_of(pair, plan)).collect())
    }

    fn is_sweep(&self) -> bool {
        true
    }

    fn inherited(&self) -> Option<&InheritedVariables> {
        Some(&self.inherited)
    }

    fn inherited_mut(&mut self) -> Option<&mut InheritedVariables> {
        Some(&mut self.inherited)
    }

    fn reports_times(&self) -> bool {
        false
    }

    /// The failure has the operations around its fault already.
    fn max_reported_steps(&self, _: &[TraceEvent]) -> Option<usize> {
        Some(0)
    }
}

/// Whether it is a run of `quorate crash`.
#[must_use]
pub fn is_crash(plan: &Plan) -> bool {
    plan.front_end.downcast::<CrashPlan>().is_some()
}

/// When the last fault of such a run strikes, and whose call, as `NODE/PROGRAM`. Finding out takes
/// a run. `None` if it strikes after the command's end, or not at all.
#[must_use]
pub fn struck_program(plan: &Plan) -> Option<(WorldTime, String)> {
    plan.check().ok()?;
    let operation = pairing::struck_operation(plan.front_end.downcast()?, plan)?;
    Some((operation.time, format!("{}/{}", plan.name_of(operation.node), operation.program)))
}
