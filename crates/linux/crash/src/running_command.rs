//! Watches one command until it has ended or hangs.
//!
//! A lifecycle looks at its command at fixed intervals of simulated time. That lets it limit steps as
//! well as time, and at each look the kernel has delivered all that the command has printed.

use std::collections::BTreeSet;

use quorate_engine::{Nanos, NodeId, WorldTime};
use quorate_linux::SHELL;
use quorate_linux::kernel::{ExitStatus, JobId};
use quorate_run_core::front_ends::caller::shell_line;
use quorate_run_core::plan::Plan;
use quorate_run_core::simulation::{
    Context, Lifecycle, Role, Rules, RunResult, RunSetup, ScheduledEvent,
};

use super::check::{Ending, Observation};
use super::hang::Hang;

pub(super) const MACHINE: NodeId = NodeId(0);
/// A busy command takes 5,000 steps in this time.
const POLL_INTERVAL: Nanos = Nanos::from_millis(10);
/// Children may outlive the command, to clean up after Ctrl-C or to finish its work. Those that are
/// left after this are daemons. It is shorter than the five seconds after which a journal commits.
const GRACE: Cost = Cost { time: Nanos::from_secs(2), steps: 100_000 };
/// These take many minutes of real time, so a sweep of a longer command would take days.
const MAX_STEPS: u64 = 20_000_000;
/// A recovery may have to rebuild a cache or wait for a stale lock, and to cut it short would be a
/// false alarm. So it gets this multiple of the baseline's steps, these further ones, and all its time.
const RECOVERY_FACTOR: u64 = 10;
const RECOVERY_STEPS: u64 = 100_000;

pub(super) fn set_up(plan: &Plan, lifecycle: impl Lifecycle + 'static) -> RunSetup {
    let usual = RunSetup::new(plan, lifecycle);
    let rules = Rules {
        // Each command has limits of its own, at which a deadlock ends like any other hang.
        max_steps: u64::MAX,
        fails_on_deadlock: false,
        needs_faults: false,
        judges_errors: false,
        begins_faults_at_once: true,
        tracks_progress: false,
        quotes_writes: false,
        keeps_output: true,
        names_machines: false,
        explains_waits: false,
        ..usual.rules
    };
    RunSetup { rules, ..usual }
}

fn executing(words: &[String]) -> String {
    format!("exec {}", shell_line(words))
}

pub(super) fn schedule_poll(cx: &mut Context<'_>) {
    cx.after(POLL_INTERVAL, ScheduledEvent::Timeout);
}

/// Simulated time and steps, as a sum or as a limit.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Cost {
    pub(super) time: Nanos,
    pub(super) steps: u64,
}

impl Cost {
    /// The limit of a command of which nothing is known.
    pub(super) fn up_to(time: Nanos) -> Cost {
        Cost { time, steps: MAX_STEPS }
    }

    /// The limit of what runs on damaged files, if this is the cost of the baseline.
    pub(super) fn limit_of_recovery(self, time: Nanos) -> Cost {
        Cost { time, steps: self.steps * RECOVERY_FACTOR + RECOVERY_STEPS }
    }

    pub(super) fn so_far(cx: &Context<'_>) -> Cost {
        Cost { time: cx.now().since(WorldTime::ZERO), steps: cx.kernel.world.steps }
    }

    pub(super) fn plus(self, other: Cost) -> Cost {
        Cost { time: self.time.saturating_add(other.time), steps: self.steps + other.steps }
    }

    fn reaches(self, limit: Cost) -> bool {
        self.time >= limit.time || self.steps >= limit.steps
    }
}

#[derive(Clone, Debug)]
pub(super) struct RunningCommand {
    pub(super) words: Vec<String>,
    job: JobId,
    /// How many lines the run had printed before it.
    first_line: usize,
    deadline: Cost,
    /// That of its first process.
    status: Option<ExitStatus>,
    is_gone: bool,
    hang: Hang,
    /// The names of the processes that have outlived it for too long.
    pub(super) killed_programs: BTreeSet<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Progress {
    Running,
    /// It has reached its limit, and still runs.
    Overdue,
    /// None of its processes is left.
    Gone,
}

impl RunningCommand {
    /// The first command of a run. All runs of a sweep have to begin in just this way.
    pub(super) fn first(
        cx: &mut Context<'_>,
        words: &[String],
        timeout: Nanos,
        has_terminal: bool,
    ) -> RunResult<RunningCommand> {
        cx.kernel.world.file_operations.begin_log();
        cx.checks.has_checked = true;
        schedule_poll(cx);
        let command = RunningCommand::of_line(cx, words, &executing(words), Cost::up_to(timeout))?;
        if has_terminal {
            cx.kernel.print_to_terminal(command.job);
        }
        Ok(command)
    }

    pub(super) fn start(
        cx: &mut Context<'_>,
        words: &[String],
        limit: Cost,
    ) -> RunResult<RunningCommand> {
        // Each job begins as a shell, which need not start another.
        let line = match words {
            [shell, flag, line] if shell == SHELL && flag == "-c" => line.clone(),
            _ => executing(words),
        };
        RunningCommand::of_line(cx, words, &line, limit)
    }

    fn of_line(
        cx: &mut Context<'_>,
        words: &[String],
        line: &str,
        limit: Cost,
    ) -> RunResult<RunningCommand> {
        let job = cx.start_job(MACHINE, Role::Own, line, 0)?;
        cx.kernel.processes.keep_status_of_first(job);
        Ok(RunningCommand {
            words: words.to_vec(),
            job,
            first_line: cx.jobs.kept_output.len(),
            deadline: Cost::so_far(cx).plus(limit),
            status: None,
            is_gone: false,
            hang: Hang::default(),
            killed_programs: BTreeSet::new(),
        })
    }

    /// Replaces its limit by one that counts from now, unless only its children are left.
    pub(super) fn allow(&mut self, cx: &Context<'_>, limit: Cost) {
        if self.status.is_none() {
            self.deadline = Cost::so_far(cx).plus(limit);
        }
    }

    /// Its last process has ended. Without a status it was killed.
    pub(super) fn note_end(&mut self, status: Option<ExitStatus>) {
        self.status = self.status.or(status);
        self.is_gone = true;
    }

    /// Notes where it waits, and kills it.
    pub(super) fn end_hang(&mut self, cx: &mut Context<'_>) {
        self.hang = Hang::of(&cx.living_processes());
        self.kill(cx);
    }

    /// The next poll finds it gone.
    fn kill(&mut self, cx: &mut Context<'_>) {
        cx.kill_job(self.job);
        self.note_end(None);
    }

    pub(super) fn poll(&mut self, cx: &mut Context<'_>) -> Progress {
        if self.is_gone {
            return Progress::Gone;
        }
        if let Some(status) = cx.kernel.processes.status_of_first(self.job) {
            self.allow(cx, GRACE);
            self.status = Some(status);
        }
        if Cost::so_far(cx).reaches(self.deadline) {
            if self.status.is_none() {
                return Progress::Overdue;
            }
            cx.note(|| "the processes that the command has left behind are killed".to_owned());
            let left = cx.kernel.children_of(self.job).into_iter();
            self.killed_programs.extend(left.map(|id| cx.kernel.processes[id].name.clone()));
            self.kill(cx);
        }
        Progress::Running
    }

    pub(super) fn observe(&self, cx: &mut Context<'_>) -> Observation {
        let output = cx.jobs.kept_output[self.first_line..].to_vec();
        let on_stderr = cx.jobs.lines_on_stderr.range(self.first_line..);
        let lines_on_stderr = on_stderr.map(|position| position - self.first_line).collect();
        Observation {
            ending: Ending {
                status: self.status,
                output,
                lines_on_stderr,
                hang: self.hang.clone(),
            },
            looked_up: cx.kernel.world.observations.paths.clone().unwrap_or_default(),
            files: cx.kernel.changed_files(MACHINE),
        }
    }
}
