//! The run of one pair: the command, its fault, and whatever the check wants to run after that.

use std::cell::LazyCell;
use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use quorate_base::Error;
use quorate_engine::campaign::Outcome;
use quorate_engine::{Fault, Nanos, ScheduledFault, Seed, TraceHash};
use quorate_linux::changed_files::ChangedFiles;
use quorate_linux::fault_points::{FileOperation, PointFault};
use quorate_linux::kernel::ExitStatus;
use quorate_run_core::failures::early_exit::EarlyExit;
use quorate_run_core::plan::{FaultTrigger, Plan};
use quorate_run_core::simulation::{
    Context, Job, Jobs, Lifecycle, Parts, Phase, RunResult, ScheduledEvent, probe,
};
use serde_json::json;

use super::baseline::Baseline;
use super::check::{
    Check, CheckStep, Finding, FindingKind, HarmedFile, Observation, Pass, SecondRun, is_error,
};
use super::crash_plan::CrashPlan;
use super::findings::SweepFindings;
use super::grid::Variant;
use super::known_passes::Situation;
use super::paths::shown_path;
use super::repeated_states::Repeats;
use super::report::{Evidence, FailureReport, has_met_fault};
use super::restoration::{Restoration, files_at_fault};
use super::running_command::{Cost, MACHINE, Progress, RunningCommand, schedule_poll};

/// After its fault a command may take what the whole baseline took, and this for retries and for
/// cleaning up. A loop that retries for ever costs each pair that much.
const AFTER_FAULT: Cost = Cost { time: Nanos::from_secs(60), steps: 20_000 };
/// A summary names only a few files.
const MAX_NOTED_FILES: usize = 8;

#[derive(Clone)]
pub(super) struct DisturbedRun {
    crash: CrashPlan,
    purpose: Purpose,
    command: Option<RunningCommand>,
    /// The fault that has struck this command.
    fault: Option<PointFault>,
    is_disk_full: bool,
    /// The time for which the check has asked to wait.
    pause: Option<Nanos>,
    recovery: Option<Recovery>,
    report: Option<FailureReport>,
    findings: SweepFindings,
    has_passed: bool,
}

#[derive(Clone)]
enum Purpose {
    Verdict,
    /// The same, but the check is always made, since its operations are wanted.
    Log,
    /// The run ends with the command that its fault has struck.
    FilesLeft,
    /// The check gets the files with one of them restored, and its failure is not explained.
    Trial(Restoration),
}

/// What follows the command that the first fault has struck.
#[derive(Clone)]
struct Recovery {
    fault: PointFault,
    /// How that command has ended, and the files after the last fault.
    found: Observation,
    /// Those of that command after a failed sync.
    reads: Vec<FileOperation>,
    /// The length of the log of operations after that command.
    first_operation: usize,
    /// The same after the last command that a fault has struck.
    disturbed_operations: usize,
    check: Check,
    /// Whether the command that runs now restores a file.
    is_restoring: bool,
    /// The run's hash and situation before its check, if a pass of that check can serve other runs.
    shared: Option<(TraceHash, Situation)>,
}

impl Lifecycle for DisturbedRun {
    fn start(&mut self, cx: &mut Context<'_>, _: &mut Parts) -> RunResult {
        let CrashPlan { command, timeout, has_terminal, .. } = &self.crash;
        self.command = Some(RunningCommand::first(cx, command, *timeout, *has_terminal)?);
        Ok(())
    }

    fn handle_trigger(
        &mut self,
        cx: &mut Context<'_>,
        _: &mut Parts,
        trigger: &FaultTrigger,
        _: &FileOperation,
    ) -> RunResult {
        self.fault = Some(trigger.fault);
        self.is_disk_full = trigger.fault == PointFault::DiskFull;
        if Variant::of(trigger) == Some(Variant::ThenPowerLoss) {
            cx.kernel.world.file_operations.reads = Some(Vec::new());
        }
        if matches!(trigger.fault, PointFault::Kill | PointFault::PowerLoss) {
            self.command().note_end(None);
        }
        self.limit_command(cx)
    }

    /// What only one fault leads to must not keep a sweep from its other pairs. A replay has no
    /// summary that could tell of it, and would seem to pass.
    fn handle_refusal(&mut self, cx: &mut Context<'_>, error: Error) -> RunResult {
        let is_disturbed = self.fault.is_some() || self.recovery.is_some();
        if !is_disturbed || !cx.plan.is_of_campaign() {
            return Err(EarlyExit::CannotRun(error));
        }
        // The further lines quote the command's output, which a record must not have.
        let reason = Vec::from_iter(error.what.lines().take(1).chain(error.remedy.as_deref()));
        self.findings.refused.insert((cx.plan.origin.seed, reason.join("; ")));
        *cx.phase = Phase::Over;
        Ok(())
    }

    fn end_faults(&mut self, _: &mut Context<'_>) -> bool {
        false
    }

    fn handle_end(
        &mut self,
        _: &mut Context<'_>,
        _: &Job,
        status: ExitStatus,
    ) -> RunResult<ControlFlow<()>> {
        self.command().note_end(Some(status));
        Ok(ControlFlow::Continue(()))
    }

    fn handle_timeout(&mut self, cx: &mut Context<'_>) -> RunResult {
        let result = match self.command().poll(cx) {
            Progress::Running => Ok(()),
            Progress::Overdue => self.handle_hang(cx),
            Progress::Gone if self.recovery.is_none() => self.begin_recovery(cx),
            Progress::Gone => self.continue_recovery(cx),
        };
        match self.pause.take() {
            Some(pause) => cx.after(pause, ScheduledEvent::Timeout),
            None => schedule_poll(cx),
        }
        result
    }

    /// Errors that a command prints after a fault are to be expected.
    fn conclude(&self, plan: &Plan, _: &Jobs, outcome: &mut Outcome) {
        if let Some(failure) = &mut outcome.failure {
            failure.known_as = None;
        }
        // A run has the same hash whether its check was made or remembered.
        if let Some((hash, _)) = self.recovery.as_ref().and_then(|it| it.shared.as_ref())
            && self.has_passed
        {
            outcome.trace_hash = *hash;
        }
        outcome.add_findings(self.findings.clone());
        if let Some(report) = &self.report {
            report.add_to(outcome, plan.origin.seed);
        }
    }
}

impl DisturbedRun {
    pub(super) fn new(crash: &CrashPlan) -> DisturbedRun {
        DisturbedRun {
            crash: crash.clone(),
            purpose: Purpose::Verdict,
            command: None,
            fault: None,
            is_disk_full: false,
            pause: None,
            recovery: None,
            report: None,
            findings: SweepFindings::default(),
            has_passed: false,
        }
    }

    pub(super) fn for_log(crash: &CrashPlan) -> DisturbedRun {
        DisturbedRun { purpose: Purpose::Log, ..DisturbedRun::new(crash) }
    }

    /// The files that a plan's fault leaves. `None` if its run does not get so far.
    pub(super) fn files_left(crash: &CrashPlan, plan: &Plan) -> Option<ChangedFiles> {
        let lifecycle = DisturbedRun { purpose: Purpose::FilesLeft, ..DisturbedRun::new(crash) };
        let probed = probe(plan, lifecycle, Vec::new(), |_| ()).ok()?;
        Some(probed.lifecycle.recovery?.found.files)
    }

    fn passes_with(crash: &CrashPlan, plan: &Plan, restoration: Restoration) -> bool {
        let lifecycle =
            DisturbedRun { purpose: Purpose::Trial(restoration), ..DisturbedRun::new(crash) };
        probe(plan, lifecycle, Vec::new(), |_| ()).is_ok_and(|it| it.lifecycle.has_passed)
    }

    pub(super) fn first_operation_of_recovery(&self) -> Option<usize> {
        self.recovery.as_ref().map(|it| it.first_operation)
    }

    fn command(&mut self) -> &mut RunningCommand {
        self.command.as_mut().expect("the run has started")
    }

    fn baseline(&self, cx: &Context<'_>) -> RunResult<Arc<Baseline>> {
        Baseline::of(&self.crash, cx.plan).map_err(EarlyExit::CannotRun)
    }

    fn limit_command(&mut self, cx: &Context<'_>) -> RunResult {
        let limit = self.baseline(cx)?.cost.plus(AFTER_FAULT);
        self.command().allow(cx, limit);
        Ok(())
    }

    /// Does what a user would do: makes room on the disk, or else kills the command.
    fn handle_hang(&mut self, cx: &mut Context<'_>) -> RunResult {
        if self.is_disk_full {
            cx.note(|| "the command does not end, so the disk gets space again".to_owned());
            self.heal(cx);
            return self.limit_command(cx);
        }
        cx.note(|| "the command hangs, and is killed".to_owned());
        self.command().end_hang(cx);
        Ok(())
    }

    fn heal(&mut self, cx: &mut Context<'_>) {
        cx.kernel.heal();
        self.is_disk_full = false;
    }

    fn begin_recovery(&mut self, cx: &mut Context<'_>) -> RunResult {
        // Even a run without a fault needs it, or a program that no longer works would pass.
        let baseline = self.baseline(cx)?;
        let struck = self.fault.take();
        let after_end = cut_power_after_end(cx, struck);
        let Some(fault) = struck.or(after_end) else {
            cx.note(|| "the command has ended, and no fault has struck".to_owned());
            self.findings.missed.insert(cx.plan.origin.seed);
            *cx.phase = Phase::Over;
            return Ok(());
        };
        self.heal(cx);
        let found = self.command().observe(cx);
        let reads = cx.kernel.world.file_operations.reads.take().unwrap_or_default();
        let log = &cx.kernel.world.file_operations;
        if !log.iter().any(has_met_fault)
            && log.len() == baseline.run.operations.len()
            && found.is_like(&baseline.run.end)
        {
            self.findings.without_effect.insert(cx.plan.origin.seed);
        }
        let reference = Arc::clone(&baseline.reference);
        let check = match (&cx.plan.criteria.check, &baseline.reading) {
            (Some(line), _) => Check::of_user(line, reference, fault),
            (None, Some(reading)) => {
                Check::of_reader(Arc::clone(reading), reference, fault, log.iter())
            }
            (None, None) => {
                let repeats = Repeats::of(&self.crash, cx, fault, &found, &baseline)
                    .filter(|_| !matches!(self.purpose, Purpose::Trial(_)));
                Check::by_default(
                    reference,
                    fault,
                    log.iter(),
                    repeats.map(|it| it.into_finder(DisturbedRun::files_left)),
                )
            }
        };
        let first_operation = log.len();
        let situation =
            self.can_share_pass(cx, fault, &found).then(|| Situation::of(cx, fault, &found));
        // Whoever looks at a run wants to see its check.
        let may_skip = cx.plan.is_of_campaign() && !cx.kernel.world.config.is_traced;
        let known_pass =
            situation.as_ref().filter(|_| may_skip).and_then(|it| baseline.passes.find(it));
        self.recovery = Some(Recovery {
            fault,
            found: found.clone(),
            reads,
            first_operation,
            disturbed_operations: first_operation,
            check,
            is_restoring: matches!(self.purpose, Purpose::Trial(_)),
            shared: situation.map(|it| (cx.kernel.world.hash, it)),
        });
        match &self.purpose {
            Purpose::Log => return self.ask_check(cx, found),
            Purpose::FilesLeft => {}
            Purpose::Trial(restoration) => {
                let words = restoration.prepare(cx);
                return self.start_in_recovery(cx, &words);
            }
            Purpose::Verdict => match known_pass {
                Some(pass) => self.note_pass(cx, &pass),
                None => return self.ask_check(cx, found),
            },
        }
        *cx.phase = Phase::Over;
        Ok(())
    }

    /// Whether the verdict follows from the files, and from what the user's judge is told.
    fn can_share_pass(&self, cx: &Context<'_>, fault: PointFault, found: &Observation) -> bool {
        let mut log = cx.kernel.world.file_operations.iter();
        // The disk then has other bytes than the cache.
        let has_failed_sync = is_error(fault) && log.any(|it| it.is_struck && it.kind.is_sync());
        let has_ignored_error = is_error(fault) && found.ending.is_success();
        matches!(self.purpose, Purpose::Verdict)
            && self.crash.has_own_judge(cx.plan)
            && cx.plan.triggers.len() == 1
            && !has_failed_sync
            && (cx.plan.criteria.check.is_some() || !has_ignored_error)
    }

    fn note_pass(&mut self, cx: &Context<'_>, pass: &Pass) {
        self.has_passed = self.report.is_none();
        note_pass(&mut self.findings, pass, cx.plan.origin.seed, &cx.plan.shown_directory());
    }

    /// A command that a second fault has struck runs once more, and only that run is judged.
    fn continue_recovery(&mut self, cx: &mut Context<'_>) -> RunResult {
        if self.fault.take().is_some()
            && let Some(recovery) = &mut self.recovery
        {
            recovery.found.files = cx.kernel.changed_files(MACHINE);
            recovery.disturbed_operations = cx.kernel.world.file_operations.len();
            self.heal(cx);
            let words = self.command().words.clone();
            return self.start_in_recovery(cx, &words);
        }
        let mut observed = self.command().observe(cx);
        if let Some(recovery) = &mut self.recovery
            && std::mem::take(&mut recovery.is_restoring)
        {
            observed = Observation { files: observed.files, ..recovery.found.clone() };
        }
        self.ask_check(cx, observed)
    }

    fn ask_check(&mut self, cx: &mut Context<'_>, observed: Observation) -> RunResult {
        let baseline = self.baseline(cx)?;
        let recovery = self.recovery.as_mut().expect("the recovery has begun");
        match recovery.check.advance(observed.clone()) {
            CheckStep::Run(words) => return self.start_in_recovery(cx, &words),
            CheckStep::Wait(pause) => {
                cx.note(|| format!("{pause} pass, so that locks can expire"));
                self.pause = Some(pause);
                return Ok(());
            }
            CheckStep::Passed(pass) => {
                if let Some((_, situation)) = &recovery.shared
                    && self.report.is_none()
                {
                    baseline.passes.add(situation.clone(), pass.clone());
                }
                self.note_pass(cx, &pass);
            }
            CheckStep::Failed(_) if matches!(self.purpose, Purpose::Trial(_)) => {}
            CheckStep::Failed(finding) => {
                let report = recovery.report(&self.crash, cx, &finding, &observed, &baseline);
                let report = self.report.insert(report);
                cx.fail_unless_known(report.to_exit())?;
                self.findings.known.insert(cx.plan.origin.seed);
                // A file that is set aside must not hide another that the same fault has harmed.
                if finding.kind == FindingKind::DataLost {
                    return self.ask_check(cx, observed);
                }
            }
        }
        *cx.phase = Phase::Over;
        Ok(())
    }

    fn start_in_recovery(&mut self, cx: &mut Context<'_>, words: &[String]) -> RunResult {
        let limit = self.baseline(cx)?.cost.limit_of_recovery(self.crash.timeout);
        cx.kernel.world.observations.paths = Some(BTreeSet::new());
        self.command = Some(RunningCommand::start(cx, words, limit)?);
        Ok(())
    }
}

impl Recovery {
    fn report(
        &self,
        crash: &CrashPlan,
        cx: &Context<'_>,
        finding: &Finding,
        last_command: &Observation,
        baseline: &Baseline,
    ) -> FailureReport {
        let operations = cx.kernel.world.file_operations.iter().take(self.disturbed_operations);
        let mut checked_paths = last_command.looked_up.clone();
        if finding.kind == FindingKind::NoLongerWorks {
            // It has had several attempts, so what it has put right is not why it still fails.
            let expected = &baseline.run.end.files;
            checked_paths.retain(|path| last_command.files.get(path) != expected.get(path));
        }
        let at_fault = LazyCell::new(|| files_at_fault(crash, cx.plan));
        // A second fault would strike the restoration.
        let passes_with_restored = |file: &HarmedFile| {
            cx.plan.triggers.len() == 1
                && Restoration::all_of(file, at_fault.as_ref())
                    .into_iter()
                    .any(|it| DisturbedRun::passes_with(crash, cx.plan, it))
        };
        let evidence = Evidence {
            folder: &cx.plan.shown_directory(),
            fault: self.fault,
            variant: cx.plan.triggers.first().and_then(Variant::of),
            has_temporary_disk: cx.plan.conditions.has_temporary_disk,
            output: (&cx.jobs.kept_output, &cx.jobs.kept_output_times),
            operations: &Vec::from_iter(operations.cloned()),
            reads: &self.reads,
            recovery_start: self.first_operation,
            found: &self.found,
            undisturbed: &baseline.run,
            checked_paths: &checked_paths,
            passes_with_restored: &passes_with_restored,
        };
        FailureReport::new(finding, &evidence)
    }
}

/// The last point is a power loss that waits for any operation, when none is left to come. One can
/// also follow the fault that has `struck`.
fn cut_power_after_end(cx: &mut Context<'_>, struck: Option<PointFault>) -> Option<PointFault> {
    let trigger = cx.plan.triggers.first().filter(|it| match struck {
        Some(_) => Variant::of(it) == Some(Variant::ThenPowerLoss),
        None => it.operation.is_none(),
    })?;
    cx.kernel.choose_loss(MACHINE, trigger.loss?);
    cx.kernel.world.file_operations.triggers.clear();
    let fault = Fault::PowerLoss { nodes: vec![MACHINE], down_for: Nanos::ZERO };
    let planned = ScheduledFault { at: cx.now(), on: None, fault };
    cx.record_fault(json!(planned), "cut the power after the command's end".to_owned(), true);
    cx.kernel.begin_fault(0, &planned.fault);
    Some(PointFault::PowerLoss)
}

fn note_pass(findings: &mut SweepFindings, pass: &Pass, seed: Seed, folder: &Path) {
    match pass.second_run {
        SecondRun::None => {}
        SecondRun::Shared(other) => _ = findings.repeats.insert(seed, other),
        SecondRun::Works => findings.working_second_runs += 1,
        SecondRun::Refuses => findings.refusing_second_runs += 1,
    }
    if pass.second_run == SecondRun::Refuses || !pass.undecided.is_empty() {
        findings.unjudged.insert(seed);
    }
    findings.remarking_checks += u64::from(pass.has_remarks);
    findings.emptied.extend(pass.emptied.iter().map(|path| (seed, shown_path(path, folder))));
    for path in pass.stale_locks.iter().take(MAX_NOTED_FILES) {
        findings.stale_locks.note(shown_path(path, folder));
    }
    for path in pass.repaired.iter().take(MAX_NOTED_FILES) {
        findings.repaired_files.note(shown_path(path, folder));
    }
    for path in pass.undecided.iter().take(MAX_NOTED_FILES) {
        findings.unjudged_files.note(shown_path(path, folder));
    }
}
