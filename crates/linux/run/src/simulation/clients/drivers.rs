//! Clients without a model: a command of the user's own, or the commands of a test template. Each
//! has to end with the exit code 0.

use quorate_engine::trace::Entity;
use quorate_engine::trace::Kind;
use quorate_engine::{Nanos, NodeId, NoiseSeed, Seed, Stream, WorldTime};
use quorate_linux::kernel::{ExitStatus, JobId};

use super::entrypoints::{self, PREPARING};
use super::{Clients, FINISH, Report};
use crate::failures::early_exit::{EarlyExit, Symptom};
use crate::plan::{Branch, Plan};
use crate::simulation::agenda::{ClientEvent, Phase};
use crate::simulation::context::{Context, RunResult};
use crate::simulation::jobs::{Job, Role};
use crate::workloads::test_template::{CommandKind, success_mark};

const MIN_PAUSE: Nanos = Nanos::from_millis(1);
/// A driver that takes longer than the faults would never succeed if an `eventually_` command always
/// killed it. So one run in this many waits for it.
const WAIT_FOR_DRIVERS_ONE_IN: u64 = 3;
/// The driver may never end, so that wait is also limited to about the steps of an ordinary run.
const MAX_WAIT_STEPS: u64 = 1_000_000;
const WATCH_INTERVAL: Nanos = Nanos::from_secs(1);

#[derive(Clone, Debug)]
pub(in crate::simulation) struct Drivers {
    chance: Stream,
    /// How many drivers run side by side, and how many should.
    parallel: u32,
    wanted_parallel: u32,
    think: Nanos,
    /// The serial driver that waits for the other drivers to end.
    next_serial: Option<usize>,
    /// When a command of the template has last begun or ended, or when the faults have ended. It is
    /// `None` until the first one begins.
    last_change: Option<WorldTime>,
}

impl Drivers {
    pub(super) fn new(plan: &Plan) -> Drivers {
        Drivers {
            chance: stream(plan.workload.seed),
            parallel: plan.clients.parallel,
            wanted_parallel: plan.clients.parallel,
            think: plan.clients.think,
            next_serial: None,
            last_change: None,
        }
    }

    /// Begins the template, unless it has begun or waits for the clients' command.
    pub(in crate::simulation) fn run_first_command(
        &mut self,
        cx: &mut Context<'_>,
    ) -> RunResult<Report> {
        let has_begun = self.last_change.is_some();
        if cx.phase() != Phase::WarmUp || has_begun || entrypoints::are_preparing(cx) {
            return Ok(Report::Nothing);
        }
        match commands(cx.plan, &[CommandKind::First]).first() {
            Some(first) => self.start_command(cx, *first).map(|()| Report::Nothing),
            None => Ok(Report::WarmedUp),
        }
    }

    fn start_driver(&mut self, cx: &mut Context<'_>) -> RunResult {
        use CommandKind::{ParallelDriver, SerialDriver};
        let drivers = commands(cx.plan, &[ParallelDriver, SerialDriver]);
        if cx.phase() != Phase::Faults || drivers.is_empty() {
            return Ok(());
        }
        if self.parallel > self.wanted_parallel {
            self.parallel -= 1;
            return Ok(());
        }
        let next = self.next_serial.take().unwrap_or_else(|| *self.chance.pick(&drivers));
        let is_serial = kind_of(cx.plan, Role::Template(next)) == Some(SerialDriver);
        let is_in_the_way = |job: &Job| {
            let kind = kind_of(cx.plan, job.role);
            kind.is_some_and(|kind| kind == SerialDriver || is_serial && kind.is_driver())
        };
        if cx.jobs.find(is_in_the_way).is_none() {
            return self.start_command(cx, next);
        }
        self.next_serial = is_serial.then_some(next);
        self.after_pause(cx, ClientEvent::Driver);
        Ok(())
    }

    fn start_anytime(&mut self, cx: &mut Context<'_>) -> RunResult {
        let commands = commands(cx.plan, &[CommandKind::Anytime]);
        if cx.phase() != Phase::Faults || commands.is_empty() {
            return Ok(());
        }
        let next = *self.chance.pick(&commands);
        self.start_command(cx, next)
    }

    fn start_command(&mut self, cx: &mut Context<'_>, number: usize) -> RunResult {
        let path = &cx.plan.clients.template[number];
        let candidates = machines_for(cx, path);
        if candidates.is_empty() {
            self.schedule_successor(cx, Role::Template(number));
            return Ok(());
        }
        let machine = *self.chance.pick(&candidates);
        self.last_change = Some(cx.now());
        cx.start_program(machine, Role::Template(number), path).map(drop)
    }

    /// Lets another command of the same kind follow one that is over, if that kind repeats.
    fn schedule_successor(&mut self, cx: &mut Context<'_>, role: Role) {
        match kind_of(cx.plan, role) {
            Some(CommandKind::Anytime) => self.after_pause(cx, ClientEvent::Anytime),
            Some(CommandKind::ParallelDriver | CommandKind::SerialDriver) => {
                self.after_pause(cx, ClientEvent::Driver);
            }
            _ => {}
        }
    }

    fn handle_interruption(&mut self, cx: &mut Context<'_>, number: usize) -> Report {
        self.schedule_successor(cx, Role::Template(number));
        if cx.phase() == Phase::Recovery { done_unless_working(cx) } else { Report::Nothing }
    }

    fn after_pause(&mut self, cx: &mut Context<'_>, event: ClientEvent) {
        let pause = self.chance.between(MIN_PAUSE, self.think.max(MIN_PAUSE));
        cx.after(pause, event);
    }

    /// Kills the drivers for which the run has waited since a step, before their time is over.
    fn watch(&mut self, cx: &mut Context<'_>, first_step: u64) -> Report {
        let working = working(cx);
        if cx.phase() != Phase::Recovery || working.is_empty() {
            return Report::Nothing;
        }
        let has_time = self.deadline(cx) > Some(cx.now() + WATCH_INTERVAL);
        if has_time && cx.kernel.world.steps - first_step < MAX_WAIT_STEPS {
            cx.after(WATCH_INTERVAL, ClientEvent::WatchDrivers(first_step));
            return Report::Nothing;
        }
        working.into_iter().for_each(|job| cx.kill_job(job));
        self.last_change = Some(cx.now());
        Report::RoundDone
    }
}

impl Clients for Drivers {
    /// Beside a template, the clients' command prepares their machines.
    fn warm_up(&mut self, cx: &mut Context<'_>) -> RunResult<Report> {
        if !cx.plan.clients.template.is_empty() {
            start_on_each_machine(cx, PREPARING)?;
            entrypoints::watch(cx);
        }
        self.run_first_command(cx)
    }

    /// Starts what runs while the faults strike.
    fn begin_faults(&mut self, cx: &mut Context<'_>) -> RunResult {
        if cx.plan.clients.template.is_empty() {
            return start_on_each_machine(cx, Role::Driver);
        }
        if let Some(singleton) = commands(cx.plan, &[CommandKind::SingletonDriver]).first() {
            self.start_command(cx, *singleton)?;
        }
        (0..cx.plan.clients.parallel).try_for_each(|_| self.start_driver(cx))?;
        self.start_anytime(cx)
    }

    fn begin_branch(&mut self, cx: &mut Context<'_>, branch: &Branch) {
        self.chance = stream(branch.seed);
        let Some(wanted) = branch.parallel else { return };
        self.wanted_parallel = wanted;
        self.think = branch.think;
        while self.parallel < wanted {
            self.parallel += 1;
            self.after_pause(cx, ClientEvent::Driver);
        }
    }

    /// Tells the commands that the faults are over. A template with an `eventually_` command mostly
    /// does not wait for them.
    fn begin_recovery(&mut self, cx: &mut Context<'_>) -> Report {
        self.last_change = self.last_change.map(|_| cx.now());
        let is_interrupted = !commands(cx.plan, &[CommandKind::Eventually]).is_empty();
        let may_wait = is_interrupted && self.chance.below(WAIT_FOR_DRIVERS_ONE_IN) == 0;
        for job in working(cx) {
            cx.kernel.write_input(job, FINISH);
            if is_interrupted && (!may_wait || has_succeeded_before(cx, job)) {
                cx.kill_job(job);
            }
        }
        if may_wait {
            cx.after(WATCH_INTERVAL, ClientEvent::WatchDrivers(cx.kernel.world.steps));
        }
        done_unless_working(cx)
    }

    fn begin_last_reads(&mut self, cx: &mut Context<'_>) -> RunResult<Report> {
        let last = commands(cx.plan, &[CommandKind::Eventually, CommandKind::Finally]);
        if let Some(last) = last.first() {
            self.start_command(cx, *last)?;
        }
        Ok(done_unless_working(cx))
    }

    fn handle_end(
        &mut self,
        cx: &mut Context<'_>,
        job: Job,
        status: ExitStatus,
    ) -> RunResult<Report> {
        if !status.is_success() {
            let text = format!("{} has ended with {status}", describe(cx.plan, &job));
            cx.trace_step(job.node, Kind::Run, |step| step.error = Some(text.clone()));
            let command = match job.role {
                Role::Template(number) => &cx.plan.clients.template[number],
                _ => "client",
            };
            let text = job.explain_failure(&text, status, cx.now());
            let mut symptom = Symptom::of_exit(text, command, status.signal(), &job.last_lines);
            symptom.about.extend(status.code().map(Entity::ExitCode));
            let exit = EarlyExit::CommandFailed(symptom.on([job.node]));
            // The other commands count on what those before the faults have prepared.
            if cx.phase() < Phase::Faults {
                return Err(exit);
            }
            cx.fail_unless_known(exit)?;
        } else if let Role::Template(number) = job.role {
            let mark = success_mark(&cx.plan.clients.template[number]);
            *cx.checks.marks.entry(mark).or_default() += 1;
        }
        if matches!(job.role, Role::Template(_)) {
            self.last_change = Some(cx.now());
        }
        match kind_of(cx.plan, job.role) {
            _ if matches!(job.role, Role::Entrypoint { .. }) => return self.run_first_command(cx),
            Some(CommandKind::First) => return Ok(Report::WarmedUp),
            _ => self.schedule_successor(cx, job.role),
        }
        cx.checks.has_checked = true;
        Ok(done_unless_working(cx))
    }

    fn wait_only_for_nodes(&self, cx: &Context<'_>) -> bool {
        working(cx).is_empty()
    }

    fn handle(&mut self, cx: &mut Context<'_>, event: ClientEvent) -> RunResult<Report> {
        match event {
            ClientEvent::Driver => self.start_driver(cx).map(|()| Report::Nothing),
            ClientEvent::Anytime => self.start_anytime(cx).map(|()| Report::Nothing),
            ClientEvent::Interrupted(number) => Ok(self.handle_interruption(cx, number)),
            ClientEvent::WatchEntrypoints => {
                entrypoints::watch(cx);
                self.run_first_command(cx)
            }
            ClientEvent::WatchDrivers(first_step) => Ok(self.watch(cx, first_step)),
            _ => unreachable!("drivers never schedule {event:?}"),
        }
    }

    fn are_recorded(&self) -> bool {
        false
    }

    fn deadline(&self, cx: &Context<'_>) -> Option<WorldTime> {
        let machines = &cx.plan.machines;
        let is_working = cx.jobs.find(works).is_some();
        let timeout = if is_working { machines.command_timeout } else { machines.recovery_timeout };
        Some(self.last_change?.saturating_add(timeout))
    }

    fn unfinished_command(&self, cx: &Context<'_>) -> Option<(String, String)> {
        unfinished(cx)
    }

    fn unfinished(&self, cx: &Context<'_>) -> RunResult<Option<(String, String)>> {
        // The command is not to blame while it has time left.
        let late = unfinished(cx).filter(|_| self.deadline(cx) <= Some(cx.now()));
        Ok(late.map(|(command, lines)| (format!("{command} had not ended"), lines)))
    }
}

/// Whether the command of a job of the template has succeeded earlier in the run.
fn has_succeeded_before(cx: &Context<'_>, id: JobId) -> bool {
    let Some(Role::Template(number)) = cx.jobs.get(id).map(|job| job.role) else { return false };
    cx.checks.marks.contains_key(&success_mark(&cx.plan.clients.template[number]))
}

/// The commands that have to end before the run goes on.
pub(super) fn working(cx: &Context<'_>) -> Vec<JobId> {
    cx.jobs.iter().filter(|(_, job)| works(job)).map(|(id, _)| id).collect()
}

/// The command for which the run waits, and what it has printed.
fn unfinished(cx: &Context<'_>) -> Option<(String, String)> {
    let job = cx.jobs.find(works).or_else(|| cx.jobs.find(|job| job.role == PREPARING))?;
    let hint = match job.role {
        Role::Driver => {
            "\n  It has been given `finish`, and has to end its work and exit. If it waits for \
             operations instead, its clients need a `model`."
        }
        PREPARING => {
            "\n  It has to call `setup_complete`, to exit, or to go on to `sleep infinity`."
        }
        _ => "",
    };
    Some((describe(cx.plan, job), job.last_lines.brief() + hint))
}

fn works(job: &Job) -> bool {
    matches!(job.role, Role::Driver | Role::Template(_) | Role::Suite)
}

fn done_unless_working(cx: &Context<'_>) -> Report {
    if cx.jobs.find(works).is_none() { Report::RoundDone } else { Report::Nothing }
}

fn start_on_each_machine(cx: &mut Context<'_>, role: Role) -> RunResult {
    let command = &cx.plan.clients.command;
    if command.is_empty() {
        return Ok(());
    }
    machines(cx.plan).into_iter().try_for_each(|it| cx.start_job(it, role, command, 0).map(drop))
}

fn stream(seed: Seed) -> Stream {
    Stream::new(NoiseSeed(seed.0), "drivers", 0, 0)
}

fn machines(plan: &Plan) -> Vec<NodeId> {
    plan.clients.running.iter().map(|id| NodeId(plan.nodes.len() as u32 + id)).collect()
}

/// The machines on which a command of the template can start now.
fn machines_for(cx: &Context<'_>, path: &str) -> Vec<NodeId> {
    let Some(nodes) = cx.plan.clients.template_nodes.get(path) else { return machines(cx.plan) };
    let may_be_held_down = |id: &NodeId| {
        let node = &cx.plan.nodes[id.index()];
        let is_upgraded = node.upgraded.is_some() || cx.plan.may_restart_with_others(*id);
        cx.phase() == Phase::Faults
            && (node.service.as_ref().is_none_or(|it| !it.is_spared) || is_upgraded)
            && cx.jobs.with_role(*id, Role::Program(0)).is_none()
    };
    nodes.iter().copied().filter(|id| !may_be_held_down(id)).collect()
}

/// The positions in the template of the commands of some kinds.
fn commands(plan: &Plan, kinds: &[CommandKind]) -> Vec<usize> {
    let is_meant = |number: &usize| {
        kind_of(plan, Role::Template(*number)).is_some_and(|kind| kinds.contains(&kind))
    };
    (0..plan.clients.template.len()).filter(is_meant).collect()
}

fn kind_of(plan: &Plan, role: Role) -> Option<CommandKind> {
    let Role::Template(number) = role else { return None };
    CommandKind::of(&plan.clients.template[number])
}

fn describe(plan: &Plan, job: &Job) -> String {
    let name = plan.name_of(job.node);
    match job.role {
        Role::Template(number) => format!("`{}` on {name}", plan.clients.template[number]),
        _ => format!("the command of {name}"),
    }
}
