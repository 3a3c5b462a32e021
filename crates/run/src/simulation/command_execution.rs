//! Starts the plan's commands, and passes on what they print and how they end.

use std::collections::BTreeMap;
use std::path::Path;

use quorate_engine::NodeId;
use quorate_engine::campaign::{Case, FeatureKind, Source};
use quorate_engine::trace::{Entity, Kind, Output};
use quorate_linux::kernel::{ExitStatus, JobId, OutputStream};
use quorate_linux::supervisor::Program;

use super::assertions::{FILE_NAME, FILE_VARIABLE, FOLDER, FOLDER_VARIABLE, is_chatter};
use super::{Phase, RunResult, Simulation};
use crate::command_placeholders::Values;
use crate::early_exit::{EarlyExit, LastLines, Symptom, quote};
use crate::plan::Machine;

/// The exit codes by which the shell says that it cannot execute a program, or cannot find it.
const EXEC_FAILURE_CODES: [i32; 2] = [126, 127];

/// The default environment of every command. The cluster file may override it.
const ENVIRONMENT: [(&str, &str); 6] = [
    ("HOME", "/tmp"),
    ("LANG", "C.UTF-8"),
    ("TZ", "UTC"),
    // Python would write beside its sources, and keep its output until a buffer is full.
    ("PYTHONDONTWRITEBYTECODE", "1"),
    ("PYTHONUNBUFFERED", "1"),
    // OpenSSL and its forks do without the processor's random numbers, even if their code was
    // built without the tables by which those instructions are found.
    ("OPENSSL_ia32cap", "~0x4000000000000000:~0x40000"),
];

#[derive(Clone, Debug)]
pub(super) struct Job {
    pub(super) node: NodeId,
    pub(super) role: Role,
    pub(super) last_lines: LastLines,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Prepare,
    Node,
    Setup,
    Check,
    /// Has the client's index among the running clients.
    Client(usize),
    /// The command of a client without a model.
    Driver,
    /// The command of a client with a test template, and whether it has called `setup_complete`.
    Entrypoint {
        is_ready: bool,
    },
    /// Has the command's position in the template.
    Template(usize),
    Action,
}

impl Simulation<'_> {
    /// `start` is the number of earlier starts of the same command.
    pub(super) fn start_job(
        &mut self,
        node: NodeId,
        role: Role,
        command: &str,
        start: u32,
    ) -> Result<JobId, EarlyExit> {
        let (plan, machine) = (self.plan, self.plan.machine(node));
        let values = Values {
            machine,
            nodes: &plan.nodes,
            start,
            seed: plan.workload_seed.0,
            quorate: &self.quorate,
            variables: &plan.variables,
            expands_variables: !plan.is_legacy(),
        };
        let expand = |template: &str| {
            values.expand(template).map_err(|name| {
                EarlyExit::cannot_run(
                    format!("there is no placeholder {{{name}}}"),
                    "correct its name",
                )
            })
        };
        let mut environment: BTreeMap<_, _> =
            ENVIRONMENT.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        environment.insert("PATH".to_owned(), plan.search_path());
        // A node that does not flush its messages would fail under Maelstrom itself.
        environment.retain(|name, _| plan.maelstrom.is_none() || name != "PYTHONUNBUFFERED");
        environment.insert(FOLDER_VARIABLE.to_owned(), FOLDER.to_owned());
        environment.insert(FILE_VARIABLE.to_owned(), format!("{FOLDER}/{FILE_NAME}"));
        let own = match machine {
            Machine::Node(_) => &plan.nodes[node.index()].environment,
            Machine::Client(_) => &plan.clients.environment,
        };
        for (name, value) in own {
            environment.insert(name.clone(), expand(value)?);
        }
        let in_folder = Path::new(&environment[FOLDER_VARIABLE]).join(FILE_NAME);
        self.kernel.assertion_files.extend([in_folder, (&environment[FILE_VARIABLE]).into()]);
        let program = Program {
            command: expand(command)?,
            directory: plan.directory.clone(),
            shown_directory: plan.shown_directory(),
            environment,
        };
        let has_input = matches!(role, Role::Client(_) | Role::Driver)
            || role == Role::Node && self.messages.is_some();
        let job = self.supervisor.spawn(&mut self.kernel, node, &program, has_input).map_err(
            |error| {
                EarlyExit::cannot_run(
                    format!("cannot start a command in {}: {error}", plan.directory.display()),
                    "check the permissions of the folder, and the length of the command",
                )
            },
        )?;
        let is_boot = match role {
            Role::Node => self.nodes[node.index()].jobs().is_empty(),
            Role::Client(_) => true,
            Role::Driver | Role::Entrypoint { .. } | Role::Template(_) => {
                self.used_clients.insert(node)
            }
            _ => false,
        };
        let boot = || Kind::Boot { incarnation: start + 1, name: Some(plan.name_of(node)) };
        let kind = if is_boot { boot() } else { Kind::Run };
        self.kernel.world.trace.step(self.kernel.now(), node, kind, |step| {
            let about = vec![Entity::topic("run"), Entity::text(&program.command)];
            step.note(format!("runs {}", program.command), about);
        });
        self.jobs.insert(job, Job { node, role, last_lines: LastLines::default() });
        Ok(job)
    }

    pub(super) fn handle_output(
        &mut self,
        id: JobId,
        stream: OutputStream,
        line: String,
    ) -> RunResult {
        let has_messages = self.messages.is_some() && matches!(self.program_of(id), Some((_, 0)));
        let Some(job) = self.jobs.get_mut(&id) else { return Ok(()) };
        let (node, role) = (job.node, job.role);
        match (role, stream) {
            (_, OutputStream::Assertions) => return self.handle_sdk_line(id, node, &line),
            (_, OutputStream::Output) if is_chatter(&line) => return Ok(()),
            (_, OutputStream::Output) if has_messages => {
                return self.handle_message_line(node, &line);
            }
            (Role::Client(client), OutputStream::Output) => {
                return self.handle_client_line(client, &line);
            }
            _ => {}
        }
        job.last_lines.push(&line);
        self.kernel.world.note_text(FeatureKind::Output, &line);
        let output = if stream == OutputStream::Output { Output::Stdout } else { Output::Stderr };
        self.kernel.world.trace.step(self.kernel.now(), node, Kind::Run, |step| {
            step.output.push(output(line.clone()))
        });
        if self.fails_on.as_ref().is_some_and(|pattern| pattern.is_match(&line)) {
            let name = self.plan.name_of(node);
            let line = quote(&line);
            let lines = self.jobs[&id].last_lines.quoted();
            let symptom = Symptom {
                message: format!("{name} has printed: {line}{lines}"),
                case: Case::of_foreign_text(&line, Source::Output),
                about: vec![Entity::Text(line)],
            };
            return Err(EarlyExit::ForbiddenOutput(symptom.on([node])));
        }
        self.handle_line_of_node(id, &line)?;
        self.reach(node, |waiting| waiting.is_for_line(&line))
    }

    pub(super) fn handle_end(&mut self, id: JobId, status: ExitStatus) -> RunResult {
        let Some(job) = self.jobs.remove(&id) else { return Ok(()) };
        let name = self.plan.name_of(job.node);
        let remedy = match self.plan.is_replay {
            true => {
                "install or build what it lacks, name the folder of the programs with --directory, \
                 or search your own PATH with --path \"$PATH\""
            }
            false => "correct the command in the cluster file, or install what it lacks",
        };
        let fails = |what: &str| {
            let lines = job.last_lines.quoted();
            EarlyExit::cannot_run(format!("{what} has ended with {status}{lines}"), remedy)
        };
        match job.role {
            _ if status.code().is_some_and(|code| EXEC_FAILURE_CODES.contains(&code)) => {
                Err(fails(&format!("a command on {name}")))
            }
            Role::Prepare if !status.is_success() => Err(fails(&format!("`prepare` on {name}"))),
            Role::Setup if !status.is_success() && self.phase > Phase::Setup => {
                let lines = job.last_lines.explanation();
                let text = format!("`setup` has ended with {status}{lines}");
                Err(EarlyExit::CommandFailed(Symptom::of_exit(
                    text,
                    "setup",
                    status.signal(),
                    &job.last_lines,
                )))
            }
            Role::Setup if !status.is_success() => Err(fails("`setup`")),
            Role::Check if !status.is_success() => {
                let text = format!("`check` has ended with {status}{}", job.last_lines.quoted());
                Err(EarlyExit::CheckFailed(Symptom::new(text)))
            }
            Role::Check => {
                (self.phase, self.has_checked) = (Phase::Over, true);
                Ok(())
            }
            Role::Prepare => self.start_node(job.node),
            Role::Setup => self.begin_warm_up(),
            Role::Node => self.handle_end_of_node(id, &job, status),
            Role::Driver | Role::Entrypoint { .. } | Role::Template(_) => {
                self.handle_end_of_driver(&job, status)
            }
            Role::Client(client) => self.handle_end_of_client(client, job.last_lines, status),
            Role::Action => self.handle_end_of_step(job.node, Some(status)),
        }
    }
}
