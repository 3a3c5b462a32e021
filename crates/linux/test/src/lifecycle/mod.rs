//! The run of a test: one command, with a limit on its time.

mod adapter_files;
mod hang;
mod obstacles;
mod periods;
mod quoting;
mod sightings;
mod stray_errors;
mod verdict;

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use quorate_engine::campaign::{MarkKind, Outcome};
use quorate_engine::{Nanos, NodeId, WorldTime};
use quorate_linux::kernel::ids::ThreadId;
use quorate_linux::kernel::{Concurrency, ExitStatus, Kernel, UnmetRequest};
use quorate_run_core::failures::assertion::Assertion;
use quorate_run_core::failures::early_exit::{EarlyExit, Symptom, TEST_HANGS};
use quorate_run_core::plan::test_control::ObservedTests;
use quorate_run_core::plan::test_harness::{Harness, HarnessKind};
use quorate_run_core::plan::{Choice, Plan};
use quorate_run_core::simulation::{
    Context, Job, Jobs, Lifecycle, Parts, RecordedRun, Role, Rules, RunResult, RunSetup,
    ScheduledEvent, Timeline, is_exec_failure, step_budget,
};

use super::TestPlan;
use super::variations::{has_had_effect, varied_in};
use crate::findings::TestFindings;
use crate::test_output::TestOutput;

/// A test gets these for each second of its timeout, which is far longer than it should run.
const STEPS_PER_SECOND: u64 = 2_000;

pub(super) fn set_up(test: &TestPlan, plan: &Plan) -> RunSetup {
    let run = TestRun {
        test: test.clone(),
        findings: TestFindings::default(),
        requests_of_imports: Vec::new(),
    };
    let usual = RunSetup::new(plan, run);
    let programs = 1 + u64::from(test.neighbour.is_some());
    let rules = Rules {
        max_steps: step_budget(test.timeout, STEPS_PER_SECOND) * programs,
        needs_faults: false,
        judges_errors: false,
        // Setting a breakpoint in each block of a large binary takes longer than most tests. Their
        // features are the orders of their accesses.
        tracks_progress: false,
        // A test without hooks is to run at its full speed.
        reports_lines: plan.machines.coverage && plan.machines.hooks,
        // No disk fails, but threads may race for any file.
        traces_all_files: true,
        quotes_writes: false,
        keeps_output: true,
        names_machines: false,
        explains_waits: false,
        ..usual.rules
    };
    RunSetup { rules, ..usual }
}

#[derive(Clone)]
struct TestRun {
    test: TestPlan,
    findings: TestFindings,
    /// What the command had asked for in vain when an adapter began the first test.
    requests_of_imports: Vec<UnmetRequest>,
}

impl Lifecycle for TestRun {
    fn start(&mut self, cx: &mut Context<'_>, _: &mut Parts) -> RunResult {
        adapter_files::install(&cx.plan.tests, cx.kernel);
        let command = cx.plan.nodes[0].command.as_deref().unwrap_or_default();
        let alone = cx.plan.tests.command(command);
        let command = self.test.neighbour.as_ref().map(|it| it.beside(&alone)).unwrap_or(alone);
        let job = cx.start_job(NodeId(0), Role::Own, &command, 0)?;
        cx.kernel.processes.set_ends_with_first(job, true);
        let awaited = if cx.plan.tests.awaits_first_test {
            Concurrency::FirstTest
        } else if cx.plan.tests.awaits_reading {
            Concurrency::Reading
        } else if self.test.has_launcher {
            Concurrency::Thread
        } else {
            Concurrency::Process
        };
        cx.kernel.world.awaited_concurrency = Some(awaited);
        cx.kernel.world.awaits_reading_from = cx.plan.tests.awaits_reading_from;
        cx.checks.has_checked = true;
        // The test may have to wait until its neighbour has ended, which can take as long again.
        let waiting = if self.test.neighbour.is_some() { self.test.timeout } else { Nanos::ZERO };
        cx.after(self.test.timeout.saturating_add(waiting), ScheduledEvent::Timeout);
        Ok(())
    }

    /// From here on timing matters, so stalls begin, and other runs branch off.
    fn handle_concurrency(&mut self, cx: &mut Context<'_>, timeline: &mut Timeline) {
        let tests = &cx.plan.tests;
        let awaits_reading = tests.awaits_reading || tests.awaits_reading_from.is_some();
        let event = match (tests.awaits_first_test, awaits_reading) {
            (true, _) => "the first test begins",
            (false, true) => "the test begins to depend on timing",
            (false, false) => "the test becomes concurrent",
        };
        if tests.awaits_first_test {
            self.requests_of_imports.clone_from(&cx.kernel.world.unmet_requests);
        }
        cx.note(|| format!("{event}: the times of stalls count from here"));
        timeline.begin(cx);
    }

    fn begin_plan(&mut self, cx: &mut Context<'_>) {
        adapter_files::write_order(&cx.plan.tests, cx.kernel);
    }

    /// The command goes on without further stalls.
    fn end_faults(&mut self, _: &mut Context<'_>) -> bool {
        false
    }

    fn handle_end(
        &mut self,
        cx: &mut Context<'_>,
        job: &Job,
        status: ExitStatus,
    ) -> RunResult<ControlFlow<()>> {
        match job.role {
            Role::Own if is_exec_failure(status) => {
                Err(cx.broken_command("cannot run here: the command", job, status))
            }
            Role::Own => verdict::judge(cx, status, &mut self.findings).map(ControlFlow::Break),
            _ => Ok(ControlFlow::Continue(())),
        }
    }

    fn handle_timeout(&mut self, cx: &mut Context<'_>) -> RunResult {
        Err(still_running(&format!("{} of simulated time", cx.now().since(WorldTime::ZERO))))
    }

    fn judge_deadlock(&self, _: &Context<'_>, threads: &[ThreadId]) -> EarlyExit {
        let text = format!("a deadlock: {} threads wait for each other's locks", threads.len());
        EarlyExit::TestHangs(Symptom::new(text))
    }

    fn judge_runaway(&self, steps: u64) -> EarlyExit {
        still_running(&format!("{steps} system calls"))
    }

    fn observed_tests(&self, plan: &Plan, kernel: &Kernel, jobs: &Jobs) -> ObservedTests {
        match plan.tests.harness {
            Some(harness) => observe_output(harness, jobs),
            None => adapter_files::observe(&plan.tests, kernel),
        }
    }

    fn examine(&mut self, run: RecordedRun<'_>) {
        let RecordedRun { plan, supervisor, kernel, jobs, mut failure } = run;
        for choice in varied_in(plan).filter(|it| has_had_effect(*it, &kernel.world.observations)) {
            self.findings.varied.note(choice);
        }
        let of_start = [Choice::Date, Choice::TimeZone].into_iter();
        let asked_for = of_start.filter(|it| has_had_effect(*it, &kernel.world.observations));
        self.findings.asked_for.extend(asked_for.filter(|it| !self.test.left_out.contains(it)));
        let output = &jobs.kept_output;
        if let Some(hang) = failure.as_mut().filter(|it| it.violation == TEST_HANGS)
            && let Some(test) = hang::examine(plan, supervisor, kernel, output, hang)
        {
            self.findings.failed_tests.note(test);
        }
        // By these the diagnosis tells a test that cannot run here from one that always fails.
        let of_imports = &self.requests_of_imports;
        for obstacle in obstacles::of_run(plan, kernel, output, failure.as_deref(), of_imports) {
            self.findings.obstacles.note(obstacle);
        }
    }

    /// The verdict has quoted the errors already, and the summary says how to set a failure aside.
    fn conclude(&self, _: &Plan, _: &Jobs, outcome: &mut Outcome) {
        let hang = outcome.signature().filter(|it| it.violation == TEST_HANGS);
        if let Some(Assertion { test, .. }) = hang.as_ref().and_then(Assertion::of_signature)
            && self.test.baseline.as_ref().is_some_and(|it| it.has_hang(test))
        {
            outcome.marks.insert(MarkKind::KnownFailure.key_of(test), 1);
            outcome.set_failure(None);
        }
        if let Some(failure) = &mut outcome.failure {
            failure.known_as = None;
        }
        outcome.add_findings(self.findings.clone());
    }
}

fn observe_output(harness: Harness, jobs: &Jobs) -> ObservedTests {
    let output = &jobs.kept_output;
    let results = TestOutput::of(output).results();
    let failed = results.failed.iter().map(|it| &it.name);
    let all = failed.chain(&results.passed).chain(&results.unfinished);
    let names = BTreeSet::from_iter(all.map(|name| harness.unit_of(name).to_owned()));
    let may_overlap = match harness.kind {
        HarnessKind::Go => output.iter().any(|line| line.starts_with("=== PAUSE ")),
        HarnessKind::Libtest => true,
    };
    let periods = periods::of_harness(harness.kind, jobs);
    ObservedTests { names: Vec::from_iter(names), may_overlap, periods, ..ObservedTests::default() }
}

/// The failure of a command that has not ended at a limit. `hang` completes it.
fn still_running(limit: &str) -> EarlyExit {
    EarlyExit::TestHangs(Symptom::new(format!("it has not ended after {limit} (see --timeout)")))
}
