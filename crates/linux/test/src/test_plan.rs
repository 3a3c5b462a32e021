//! The table `[test]` of a repro file.

use std::collections::BTreeSet;
use std::path::PathBuf;

use quorate_engine::Nanos;
use quorate_run_core::plan::inherited_variables::InheritedVariables;
use quorate_run_core::plan::today::Today;
use quorate_run_core::plan::{Choice, Plan};
use serde::{Deserialize, Serialize};

use super::baseline::Baseline;
use super::invocation::Invocation;
use super::neighbour::Neighbour;

/// A test has to survive any shorter delay, unless the user asks for another margin.
pub(super) const DEFAULT_MARGIN: Nanos = Nanos::from_secs(1);
/// A late reading waits for up to a millisecond. It is a system call, and the scheduler pauses a
/// thread that makes many of those in a row for up to another.
pub(super) const MAX_DELAY_OF_READING: Nanos = Nanos::from_millis(2);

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
    /// If there are any, the failures of other tests do not fail a run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) chosen: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) baseline: Option<Baseline>,
}

/// Any timeout fires after some delay. A test that needs this much or more to fail is not flaky.
pub(super) fn margin_of(plan: &Plan) -> Nanos {
    plan.front_end.downcast::<TestPlan>().and_then(|it| it.margin).unwrap_or(DEFAULT_MARGIN)
}

/// How many readings of a plan are late. Its branches mostly repeat the row of their start.
pub(super) fn late_reading_count(plan: &Plan) -> u64 {
    let branches = plan.branches.iter().map(|it| &it.conditions);
    let mut rows = Vec::from_iter(
        [&plan.conditions].into_iter().chain(branches).filter_map(|it| it.late_readings),
    );
    rows.dedup();
    rows.iter().fold(0, |sum, row| sum.saturating_add(row.count))
}

/// What they can take of the margin.
pub(super) fn delay_of_late_readings(plan: &Plan) -> Nanos {
    Nanos::from_nanos(MAX_DELAY_OF_READING.as_nanos().saturating_mul(late_reading_count(plan)))
}

/// `None` in the plans of 0.5.0, whose dates do not vary.
pub(super) fn today_of(plan: &Plan) -> Option<Today> {
    plan.front_end.downcast::<TestPlan>()?.today
}

/// When a run has begun, in words, unless plain runs begin then too.
#[must_use]
pub fn varied_start(plan: &Plan) -> Option<String> {
    let start = plan.start_time();
    let (hour, minute, second) = start.as_hms();
    (start != today_of(plan)?.plain_start())
        .then(|| format!("{} at {hour:02}:{minute:02}:{second:02} UTC", start.date()))
}

pub(super) fn chosen_in(plan: &Plan) -> &[String] {
    plan.front_end.downcast::<TestPlan>().map_or(&[], |it| &it.chosen)
}

pub(super) fn baseline_of(plan: &Plan) -> Option<&Baseline> {
    plan.front_end.downcast::<TestPlan>()?.baseline.as_ref()
}

pub(super) fn has_launcher(plan: &Plan) -> bool {
    plan.front_end.downcast::<TestPlan>().is_some_and(|it| it.has_launcher)
}

pub(super) fn plain_processors(plan: &Plan) -> u32 {
    let test = plan.front_end.downcast::<TestPlan>();
    test.and_then(|it| it.plain_processors).unwrap_or(plan.machines.processors)
}

/// Whether it is a run of `quorate test`.
pub fn is_test(plan: &Plan) -> bool {
    plan.front_end.downcast::<TestPlan>().is_some()
}

/// The command that the user gave to `quorate test`, and the folder in which to give it.
#[must_use]
pub fn command_of(plan: &Plan) -> Option<(&[String], PathBuf)> {
    let invocation = plan.front_end.downcast::<TestPlan>()?.invocation.as_ref()?;
    Some((&invocation.command, plan.directory().join(&invocation.folder)))
}

pub(super) fn leaves_out(plan: &Plan, choice: Choice) -> bool {
    plan.front_end.downcast::<TestPlan>().is_some_and(|it| it.left_out.contains(&choice))
}
