//! What a run does about the failures that its plan knows: it counts them, and goes on if it can.

use std::collections::BTreeMap;

use quorate_engine::campaign::{Failure, FailureKind, MarkKind, Outcome};

use super::agenda::Phase;
use super::context::{Context, RunResult};
use super::rules::Rules;
use crate::failures::early_exit::EarlyExit;
use crate::failures::known_failures::{FailureNames, matches_whole};
use crate::findings::request_in;
use crate::plan::Plan;
use crate::workloads::maelstrom::Workload;

/// Why a run is empty that has not got as far as its faults.
const ENDED_BEFORE_FAULTS: &str = "a known failure ended the run before its faults";

type Marks = BTreeMap<String, u64>;

/// Counts a failure under each of its names that the plan knows. Returns whether there is one.
pub(super) fn count(plan: &Plan, marks: &mut Marks, failure: &Failure) -> bool {
    let names = FailureNames::of(failure);
    let known =
        Vec::from_iter(plan.criteria.known_failures.iter().filter(|name| names.include(name)));
    marks.extend(known.iter().map(|name| (MarkKind::KnownFailure.key_of(name), 1)));
    !known.is_empty()
}

impl Context<'_> {
    fn known_failures_so_far(&self) -> usize {
        let names = self.plan.criteria.known_failures.iter();
        names.filter(|name| self.checks.marks[&MarkKind::KnownFailure.key_of(name)] > 0).count()
    }

    /// Counts a failure that the front end itself sets aside.
    pub fn count_known_failure(&mut self, name: &str) {
        self.checks.marks.insert(MarkKind::KnownFailure.key_of(name), 1);
    }

    /// Counts the closed ports and the failed requests that the plan knows, at the end of a run.
    pub(super) fn count_known_doubts(&mut self) {
        let findings = &mut self.checks.findings;
        findings.known_failures.extend(self.plan.criteria.known_failures.iter().cloned());
        let failed = findings.replies.iter().filter(|(_, it)| it.successes == 0);
        let requests = failed.map(|(shape, _)| request_in(shape));
        let ports = findings.anomalies.closed_ports.keys().map(String::as_str);
        let seen = Vec::from_iter(requests.chain(ports).map(str::to_owned));
        for name in &self.plan.criteria.known_failures {
            if seen.iter().any(|it| matches_whole(name.trim(), it)) {
                self.count_known_failure(name);
            }
        }
    }

    /// Ends the run, unless the failure is a known one.
    pub fn fail_unless_known(&mut self, exit: EarlyExit) -> RunResult {
        let Ok(Some(failure)) = exit.clone().into_failure() else { return Err(exit) };
        let before = self.known_failures_so_far();
        if !count(self.plan, &mut self.checks.marks, &failure) {
            return Err(exit);
        }
        self.checks.uncaught.set_aside_with(&failure);
        // An assertion may be false a million times.
        if self.known_failures_so_far() > before {
            self.note(|| format!("a known failure is set aside: {}", failure.headline()));
        }
        Ok(())
    }
}

/// Corrects the judgement of a run that a known failure has ended in this phase. Of its history only
/// a wrong answer counts: answers and final reads may be missing just because the run was cut short.
pub(super) fn excuse_early_end(plan: &Plan, rules: &Rules, phase: Phase, outcome: &mut Outcome) {
    let has_wrong_answer =
        outcome.failure.as_ref().is_some_and(|it| it.kind == FailureKind::History);
    let lacks_final_reads =
        phase < Phase::Check && plan.maelstrom_workload().is_some_and(Workload::has_final_reads);
    if !has_wrong_answer || lacks_final_reads {
        drop_failure(outcome);
    }
    outcome.empty = (phase < Phase::Faults && rules.needs_faults).then_some(ENDED_BEFORE_FAULTS);
}

/// Sets the failure of a judged run aside if it is known, and otherwise says how to do that.
pub(super) fn conclude(plan: &Plan, outcome: &mut Outcome) {
    let Some(failure) = &mut outcome.failure else { return };
    if count(plan, &mut outcome.marks, failure) {
        drop_failure(outcome);
    } else {
        failure.known_as = Some(FailureNames::of(failure).narrowest());
    }
}

fn drop_failure(outcome: &mut Outcome) {
    outcome.set_failure(None);
    outcome.refuting.clear();
}
