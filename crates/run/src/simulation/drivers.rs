//! Clients without a model: a command of the user's own, or the commands of a test template. Each
//! has to end with the exit code 0.

use quorate_engine::trace::Kind;
use quorate_engine::{Nanos, NodeId, NoiseSeed, Seed, Stream};
use quorate_history::user_text::shell_word;
use quorate_linux::kernel::{ExitStatus, JobId};

use super::clients::FINISH;
use super::command_execution::{Job, Role};
use super::{Phase, RunResult, ScheduledEvent, Simulation};
use crate::early_exit::{EarlyExit, Symptom};
use crate::plan::Plan;
use crate::test_template::{CommandKind, success_mark};

const PREPARING: Role = Role::Entrypoint { is_ready: false };

#[derive(Clone, Debug)]
pub(super) struct Drivers {
    chance: Stream,
    /// The serial driver that waits for the other drivers to end.
    next_serial: Option<usize>,
    /// Whether any of the template's commands was started.
    has_begun: bool,
}

impl Drivers {
    pub(super) fn new(plan: &Plan) -> Drivers {
        let chance = Stream::new(NoiseSeed(plan.workload_seed.0), "drivers", 0, 0);
        Drivers { chance, next_serial: None, has_begun: false }
    }

    pub(super) fn branch(&mut self, seed: Seed) {
        self.chance = Stream::new(NoiseSeed(seed.0), "drivers", 0, 0);
    }
}

impl Simulation<'_> {
    fn client_machines(&self) -> Vec<NodeId> {
        self.plan.clients.running.iter().map(|id| NodeId(self.nodes.len() as u32 + id)).collect()
    }

    /// The positions in the template of the commands that meet a condition.
    fn commands(&self, is_meant: impl Fn(CommandKind) -> bool) -> Vec<usize> {
        let paths = self.plan.clients.template.iter().zip(0..);
        paths.filter(|it| CommandKind::of(it.0).is_some_and(&is_meant)).map(|it| it.1).collect()
    }

    fn kind_of(&self, role: Role) -> Option<CommandKind> {
        let Role::Template(number) = role else { return None };
        CommandKind::of(&self.plan.clients.template[number])
    }

    fn start_command(&mut self, number: usize) -> RunResult {
        let machines = self.client_machines();
        let machine = *self.drivers.chance.pick(&machines);
        let command = format!("exec {}", shell_word(&self.plan.clients.template[number]));
        self.drivers.has_begun = true;
        self.start_job(machine, Role::Template(number), &command, 0).map(drop)
    }

    fn start_on_each_client(&mut self, role: Role) -> RunResult {
        let command = &self.plan.clients.command;
        let machines = self.client_machines().into_iter().filter(|_| !command.is_empty());
        machines.into_iter().try_for_each(|it| self.start_job(it, role, command, 0).map(drop))
    }

    /// Beside a template, the clients' command prepares their machines.
    pub(super) fn warm_up_drivers(&mut self) -> RunResult {
        if !self.plan.clients.template.is_empty() {
            self.start_on_each_client(PREPARING)?;
        }
        self.run_first_command()
    }

    /// Begins the template, unless it has begun or waits for the clients' command.
    pub(super) fn run_first_command(&mut self) -> RunResult {
        let is_preparing = self.jobs.values().any(|job| job.role == PREPARING);
        if self.phase != Phase::WarmUp || self.drivers.has_begun || is_preparing {
            return Ok(());
        }
        match self.commands(|kind| kind == CommandKind::First).first() {
            Some(first) => self.start_command(*first),
            None => self.begin_faults(),
        }
    }

    pub(super) fn start_drivers(&mut self) -> RunResult {
        if self.plan.clients.template.is_empty() {
            return self.start_on_each_client(Role::Driver);
        }
        if let Some(singleton) = self.commands(|it| it == CommandKind::SingletonDriver).first() {
            self.start_command(*singleton)?;
        }
        (0..self.plan.clients.parallel).try_for_each(|_| self.start_driver())?;
        self.start_anytime()
    }

    fn after_pause(&mut self, event: ScheduledEvent) {
        let pause = self
            .drivers
            .chance
            .between(Nanos::from_millis(1), self.plan.clients.think.max(Nanos::from_millis(1)));
        self.after(pause, event);
    }

    pub(super) fn start_driver(&mut self) -> RunResult {
        use CommandKind::{ParallelDriver, SerialDriver};
        let drivers = self.commands(|kind| matches!(kind, ParallelDriver | SerialDriver));
        if self.phase != Phase::Faults || drivers.is_empty() {
            return Ok(());
        }
        let waiting = self.drivers.next_serial.take();
        let next = waiting.unwrap_or_else(|| *self.drivers.chance.pick(&drivers));
        let is_serial = self.kind_of(Role::Template(next)) == Some(SerialDriver);
        let mut running = self.jobs.values().filter_map(|job| self.kind_of(job.role));
        if !running.any(|kind| kind == SerialDriver || is_serial && kind.is_driver()) {
            return self.start_command(next);
        }
        self.drivers.next_serial = is_serial.then_some(next);
        self.after_pause(ScheduledEvent::Driver);
        Ok(())
    }

    pub(super) fn start_anytime(&mut self) -> RunResult {
        let commands = self.commands(|kind| kind == CommandKind::Anytime);
        if self.phase != Phase::Faults || commands.is_empty() {
            return Ok(());
        }
        let next = *self.drivers.chance.pick(&commands);
        self.start_command(next)
    }

    fn working_drivers(&self) -> Vec<JobId> {
        let works = |job: &Job| matches!(job.role, Role::Driver | Role::Template(_));
        self.jobs.iter().filter(|(_, job)| works(job)).map(|(id, _)| *id).collect()
    }

    /// The faults are over.
    pub(super) fn finish_drivers(&mut self) -> RunResult {
        let is_interrupted = !self.commands(|kind| kind == CommandKind::Eventually).is_empty();
        for job in self.working_drivers() {
            self.kernel.write_input(job, FINISH);
            if is_interrupted {
                self.kernel.kill_job(job);
                self.jobs.remove(&job);
            }
        }
        self.end_round_of_drivers()
    }

    pub(super) fn run_last_command(&mut self) -> RunResult {
        if self.messages.is_some() {
            return self.with_maelstrom(|maelstrom| maelstrom.begin_final_reads());
        }
        let last = self.commands(|it| matches!(it, CommandKind::Eventually | CommandKind::Finally));
        last.first().map_or(Ok(()), |last| self.start_command(*last))?;
        self.end_round_of_drivers()
    }

    /// No client's request shows that the nodes are back after the faults, so the run waits for them.
    pub(super) fn end_round_of_drivers(&mut self) -> RunResult {
        let is_back = self.phase != Phase::Recovery || self.late_node().is_none();
        if is_back && self.working_drivers().is_empty() { self.end_round() } else { Ok(()) }
    }

    fn describe(&self, job: &Job) -> String {
        let name = self.plan.name_of(job.node);
        match job.role {
            Role::Template(number) => format!("`{}` on {name}", self.plan.clients.template[number]),
            _ => format!("the command of {name}"),
        }
    }

    /// The command for which the run waits, and what it has printed.
    pub(super) fn unfinished_driver(&self) -> Option<(String, String)> {
        let first = self.working_drivers().first().map(|job| &self.jobs[job]);
        let job = first.or_else(|| self.jobs.values().find(|job| job.role == PREPARING))?;
        let hint = match job.role {
            Role::Driver => {
                "\n  It has been given `finish`. A client that answers operations needs a `model`."
            }
            _ => "",
        };
        Some((self.describe(job), job.last_lines.quoted() + hint))
    }

    pub(super) fn handle_end_of_driver(&mut self, job: &Job, status: ExitStatus) -> RunResult {
        if !status.is_success() {
            let text = format!("{} has ended with {status}", self.describe(job));
            self.kernel.world.trace.step(self.kernel.now(), job.node, Kind::Run, |step| {
                step.error = Some(text.clone());
            });
            let command = match job.role {
                Role::Template(number) => &self.plan.clients.template[number],
                _ => "client",
            };
            let text = text + &job.last_lines.explanation();
            let symptom = Symptom::of_exit(text, command, status.signal(), &job.last_lines);
            return Err(EarlyExit::CommandFailed(symptom.on([job.node])));
        }
        if let Role::Template(number) = job.role {
            *self.marks.entry(success_mark(&self.plan.clients.template[number])).or_default() += 1;
        }
        match self.kind_of(job.role) {
            _ if matches!(job.role, Role::Entrypoint { .. }) => return self.run_first_command(),
            Some(CommandKind::First) => return self.begin_faults(),
            Some(CommandKind::Anytime) => self.after_pause(ScheduledEvent::Anytime),
            Some(CommandKind::ParallelDriver | CommandKind::SerialDriver) => {
                self.after_pause(ScheduledEvent::Driver);
            }
            _ => {}
        }
        self.has_checked = true;
        self.end_round_of_drivers()
    }
}
