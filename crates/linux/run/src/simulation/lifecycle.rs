//! Where a front end decides how its runs begin, go on and are judged.

use std::any::Any;
use std::ops::ControlFlow;

use dyn_clone::DynClone;
use quorate_base::Error;
use quorate_engine::campaign::{Failure, Outcome};
use quorate_linux::fault_points::FileOperation;
use quorate_linux::kernel::ids::ThreadId;
use quorate_linux::kernel::{ExitStatus, Kernel};
use quorate_linux::supervisor::Supervisor;

use super::agenda::Phase;
use super::clients::{self, Clients};
use super::context::{Context, RunResult};
use super::jobs::{Job, Jobs};
use super::nodes::Nodes;
use super::parts::Parts;
use super::rules::Rules;
use super::timeline::Timeline;
use crate::failures::early_exit::{EarlyExit, Symptom};
use crate::plan::test_control::ObservedTests;
use crate::plan::{FaultTrigger, Plan, Simulated};

/// All that a front end brings to a run.
pub struct RunSetup {
    pub lifecycle: Box<dyn Lifecycle>,
    pub clients: Box<dyn Clients>,
    pub rules: Rules,
}

impl Simulated for Plan {
    type Run = super::Run;
    type Setup = RunSetup;
}

impl RunSetup {
    /// With the plan's clients, and the usual rules.
    pub fn new(plan: &Plan, lifecycle: impl Lifecycle + 'static) -> RunSetup {
        RunSetup {
            lifecycle: Box::new(lifecycle),
            clients: clients::of(plan),
            rules: Rules::usual(plan),
        }
    }
}

/// The turning points of a run, in their order. By default the nodes start, bear the faults, and have
/// to recover. A checkpoint has a clone of it.
pub trait Lifecycle: Any + DynClone {
    fn start(&mut self, cx: &mut Context<'_>, parts: &mut Parts) -> RunResult {
        parts.start_nodes(cx)
    }

    /// The programs have begun to run side by side, as `start` has told the kernel to report.
    fn handle_concurrency(&mut self, _: &mut Context<'_>, _: &mut Timeline) {}

    /// It is the plan's time zero. The run may have come here by the checkpoint of another plan.
    fn begin_plan(&mut self, _: &mut Context<'_>) {}

    /// Nodes and clients are ready.
    fn begin_faults(&mut self, _: &mut Context<'_>) {}

    /// A trigger has struck, and the operation has had no effect yet. After a kill or a loss of power
    /// the machine's jobs are gone, and their ends are not reported.
    fn handle_trigger(
        &mut self,
        _: &mut Context<'_>,
        _: &mut Parts,
        _: &FaultTrigger,
        _: &FileOperation,
    ) -> RunResult {
        Ok(())
    }

    /// A program has done something with which the simulator cannot go on.
    fn handle_refusal(&mut self, _: &mut Context<'_>, error: Error) -> RunResult {
        Err(EarlyExit::CannotRun(error))
    }

    /// The plan has no more entries. Returns whether the recovery begins.
    fn end_faults(&mut self, _: &mut Context<'_>) -> bool {
        true
    }

    /// The recovery and the plan's `check` have succeeded.
    fn finish(&mut self, cx: &mut Context<'_>, _: &mut Nodes) {
        *cx.phase = Phase::Over;
    }

    /// `finish` has begun [`Phase::HealthChecks`], and all nodes have passed them.
    fn end_health_checks(&mut self, _: &mut Context<'_>, _: &Nodes) {}

    /// Sees the end of each job first. It breaks if the run has passed with that.
    fn handle_end(
        &mut self,
        _: &mut Context<'_>,
        _: &Job,
        _: ExitStatus,
    ) -> RunResult<ControlFlow<()>> {
        Ok(ControlFlow::Continue(()))
    }

    /// A timeout that it has scheduled is due.
    fn handle_timeout(&mut self, _: &mut Context<'_>) -> RunResult {
        Ok(())
    }

    fn judge_deadlock(&self, cx: &Context<'_>, threads: &[ThreadId]) -> EarlyExit {
        EarlyExit::Deadlock(deadlock(cx, threads, "wait for each other's locks"))
    }

    /// The run has used up its [`Rules::max_steps`].
    fn judge_runaway(&self, steps: u64) -> EarlyExit {
        EarlyExit::Storm(format!(
            "the programs have made more than {steps} system calls, and the run is not over"
        ))
    }

    fn observed_tests(&self, _: &Plan, _: &Kernel, _: &Jobs) -> ObservedTests {
        ObservedTests::default()
    }

    /// Looks at the programs before they are ended.
    fn examine(&mut self, _: RecordedRun<'_>) {}

    /// Has the last word on a run that has been judged, and hands over its findings.
    fn conclude(&self, plan: &Plan, jobs: &Jobs, outcome: &mut Outcome) {
        if let Some(failure) = &outcome.failure {
            outcome.add_to_message(&jobs.output.errors_beside(plan, &failure.message));
        }
    }
}

dyn_clone::clone_trait_object!(Lifecycle);

/// A run whose trace is complete, so that its programs can go on without changing it.
pub struct RecordedRun<'a> {
    pub plan: &'a Plan,
    pub supervisor: &'a mut Supervisor,
    pub kernel: &'a mut Kernel,
    pub jobs: &'a Jobs,
    pub failure: Option<&'a mut Failure>,
}

/// `what` is the rest of a sentence about the threads.
pub(super) fn deadlock(cx: &Context<'_>, threads: &[ThreadId], what: &str) -> Symptom {
    let process = &cx.kernel.processes[cx.kernel.processes[threads[0]].process];
    let node = cx.plan.name_of(process.node);
    let stacks = cx.supervisor.stacks(cx.kernel, threads);
    let text = format!("{} threads of `{}` on {node} {what}{stacks}", threads.len(), process.name);
    Symptom::new(text).on([process.node])
}
