//! What a plan stores of a test, and how such a plan is run, shrunk and shown.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::path::PathBuf;

use quorate_engine::Nanos;
use quorate_engine::campaign::Shrinker;
use quorate_engine::trace::{DiskAction, TraceEvent};
use serde::{Deserialize, Serialize};

use super::invocation::Invocation;
use super::neighbour::Neighbour;
use super::{causes, interleaving};
use crate::front_ends::caller::Today;
use crate::plan::inherited_variables::InheritedVariables;
use crate::plan::{Choice, FrontEnd, Plan, Redraw, RunSetup};
use crate::shrinking;
use crate::simulation::Run;

/// A test has to survive any shorter delay, unless the user asks for another margin.
pub(super) const DEFAULT_MARGIN: Nanos = Nanos::from_secs(1);
/// What `--margin` takes. Stalls are drawn from multiples of it, which must not overflow.
const MARGINS: RangeInclusive<Nanos> = Nanos::from_millis(1)..=Nanos::from_secs(30 * 24 * 3600);
const MAX_REPORTED_STEPS: usize = 7;

/// How the command of a test runs. The plan's times count from when it first does something whose
/// timing can vary, such as starting a thread. So runs share all that comes before.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TestPlan {
    /// The command hangs if it has not ended after this time.
    #[serde(rename = "timeout_ns")]
    pub(super) timeout: Nanos,
    /// The delay that a test has to survive, if not [`DEFAULT_MARGIN`].
    #[serde(rename = "margin_ns", skip_serializing_if = "Option::is_none")]
    pub(super) margin: Option<Nanos>,
    /// Whether the command's first processes only launch an interpreter, and are no part of the test.
    pub(super) has_launcher: bool,
    pub(super) inherited: InheritedVariables,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) invocation: Option<Invocation>,
    /// What the user wants to be the same in all runs.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(super) left_out: BTreeSet<Choice>,
    /// The day from which its campaign has counted.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) today: Option<Today>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) neighbour: Option<Neighbour>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) plain_processors: Option<u32>,
}

impl FrontEnd for TestPlan {
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    fn set_up(&self, plan: &Plan) -> RunSetup {
        super::lifecycle::set_up(self, plan)
    }

    fn shrink(&self, shrinker: &mut Shrinker<Plan>) {
        shrinking::shrink(shrinker, causes::shrink);
    }

    fn further_mark(&self, plan: &Plan, run: &Run) -> Option<String> {
        interleaving::mark_of_single_stall(plan, run)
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

impl Plan {
    /// Any timeout fires after some delay. A test that needs this much or more to fail is not flaky.
    pub(super) fn margin(&self) -> Nanos {
        self.front_end.downcast::<TestPlan>().and_then(|it| it.margin).unwrap_or(DEFAULT_MARGIN)
    }

    /// `None` in the plans of 0.5.0, whose dates do not vary.
    pub(super) fn today(&self) -> Option<Today> {
        self.front_end.downcast::<TestPlan>()?.today
    }

    pub(super) fn plain_processors(&self) -> u32 {
        let test = self.front_end.downcast::<TestPlan>();
        test.and_then(|it| it.plain_processors).unwrap_or(self.machines.processors)
    }

    /// Whether it is a run of `quorate test`.
    #[doc(hidden)]
    pub fn is_test(&self) -> bool {
        self.front_end.downcast::<TestPlan>().is_some()
    }

    /// The command that the user gave to `quorate test`, and the folder in which to give it.
    #[doc(hidden)]
    #[must_use]
    pub fn test_command(&self) -> Option<(&[String], PathBuf)> {
        let invocation = self.front_end.downcast::<TestPlan>()?.invocation.as_ref()?;
        Some((&invocation.command, self.directory().join(&invocation.folder)))
    }

    pub(super) fn leaves_out(&self, choice: Choice) -> bool {
        self.front_end.downcast::<TestPlan>().is_some_and(|it| it.left_out.contains(&choice))
    }
}
