//! How the plan of a test is run, shrunk and shown.

use std::ops::RangeInclusive;

use quorate_engine::Nanos;
use quorate_engine::campaign::Shrinker;
use quorate_engine::trace::{DiskAction, TraceEvent};
use quorate_run_core::front_ends::Registration;
use quorate_run_core::plan::inherited_variables::InheritedVariables;
use quorate_run_core::plan::{FrontEnd, Plan, Redraw, RunSetup};
use quorate_run_core::shrinking;
use quorate_run_core::simulation::Run;

use super::{TestPlan, causes, interleaving};

/// What `--margin` takes. Stalls are drawn from multiples of it, which must not overflow.
const MARGINS: RangeInclusive<Nanos> = Nanos::from_millis(1)..=Nanos::from_secs(30 * 24 * 3600);
const MAX_REPORTED_STEPS: usize = 7;

inventory::submit!(Registration::new::<TestPlan>("test"));

impl FrontEnd for TestPlan {
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    fn set_up(&self, plan: &Plan) -> RunSetup {
        super::lifecycle::set_up(self, plan)
    }

    fn shrink(&self, shrinker: &mut Shrinker<Plan>) {
        shrinking::shrink(shrinker, causes::shrink);
    }

    fn follow_up(&self, plan: &Plan, run: &mut Run) {
        interleaving::note_single_stall(plan, run);
    }

    fn validate(&self, plan: &Plan) -> Result<(), String> {
        if self.margin.is_some_and(|it| !MARGINS.contains(&it)) {
            return Err("`margin_ns` is not from 1 ms to 30 days".to_owned());
        }
        if self.plain_processors.is_some_and(|it| !(1..=64).contains(&it)) {
            return Err("`plain_processors` is not from 1 to 64".to_owned());
        }
        plan.tests.validate()
    }

    /// It draws stalls from a profile of the present build, and favours the functions of listed ones.
    fn variants(&self, plan: &Plan) -> Option<Redraw> {
        let mut profile = interleaving::measure(plan);
        let functions = plan.threads.stalls.iter().filter_map(|it| it.function.clone());
        profile.focus_like(&plan.threads.stalls);
        profile.focus_on(&Vec::from_iter(functions));
        Some(Box::new(move |plan, seed| interleaving::fork(plan, Nanos::ZERO, seed, &profile)))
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

    /// The report shows the threads and their code. Steps add to that only if the test has sent
    /// requests, or has read a file of its own making.
    fn max_reported_steps(&self, trace: &[TraceEvent]) -> Option<usize> {
        let reads = |event: &TraceEvent| event.disk.iter().any(|it| it.action == DiskAction::Read);
        let has_io = trace.iter().any(|it| reads(it) || !it.exchanges.is_empty());
        Some(if has_io { MAX_REPORTED_STEPS } else { 0 })
    }
}
