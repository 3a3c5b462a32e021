//! Starts the plan's commands, with their placeholders and their environment.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::Path;

use quorate_base::advice::Setting;
use quorate_base::user_text::shell_word;
use quorate_engine::NodeId;
use quorate_engine::trace::{Entity, Kind};
use quorate_linux::container::{ContainerProcess, ProcessRole};
use quorate_linux::host_check::{remedy_for_limit, remedy_for_shell};
use quorate_linux::kernel::{ExitStatus, JobId};
use quorate_linux::supervisor::Program;
use quorate_linux::{SHELL, STOP_FAULTS_PROGRAM};

use super::assertions::{FILE_NAME, FILE_VARIABLE, FOLDER, FOLDER_VARIABLE, OTHER_FILE_NAME};
use super::context::{Context, RunResult};
use super::jobs::{Job, Role};
use super::quiet_periods;
use crate::failures::early_exit::{EarlyExit, Symptom, quote};
use crate::plan::Machine;
use crate::plan::containers::{ProcessPlan, command_line};
use crate::plan::placeholders::Values;

/// The default environment of every command. The cluster file may override it.
const ENVIRONMENT: [(&str, &str); 6] = [
    ("HOME", "/tmp"),
    ("LANG", "C.UTF-8"),
    ("TZ", "UTC"),
    // Python would write beside its sources, and keep its output until a buffer is full.
    ("PYTHONDONTWRITEBYTECODE", "1"),
    ("PYTHONUNBUFFERED", "1"),
    OPENSSL_WITHOUT_RDRAND,
];
/// What a container gets beside its own variables. Without the first, a report would lack all that
/// Python has printed.
const CONTAINER_ENVIRONMENT: [(&str, &str); 2] =
    [("PYTHONUNBUFFERED", "1"), OPENSSL_WITHOUT_RDRAND];
/// A command with one of these words needs a shell.
const SHELL_OPERATORS: [&str; 8] = ["&&", "||", "|", ";", "&", "<", ">", ">>"];
/// What a command gets beside its caller's variables. With the first, a Python that hangs can be
/// asked for its stacks.
const CALLER_ENVIRONMENT: [(&str, &str); 2] = [("PYTHONFAULTHANDLER", "1"), OPENSSL_WITHOUT_RDRAND];
/// OpenSSL and its forks do without the processor's random numbers, even if their code was built
/// without the tables by which those instructions are found.
const OPENSSL_WITHOUT_RDRAND: (&str, &str) = ("OPENSSL_ia32cap", "~0x4000000000000000:~0x40000");

/// The exit codes by which the shell says that it cannot execute a program, or cannot find it.
const EXEC_FAILURE_CODES: [i32; 2] = [126, 127];

pub fn is_exec_failure(status: ExitStatus) -> bool {
    status.code().is_some_and(|code| EXEC_FAILURE_CODES.contains(&code))
}

fn owned((name, value): (&str, &str)) -> (String, String) {
    (name.to_owned(), value.to_owned())
}

impl Context<'_> {
    /// `start` is the number of earlier starts of the same command.
    pub fn start_job(
        &mut self,
        node: NodeId,
        role: Role,
        command: &str,
        start: u32,
    ) -> RunResult<JobId> {
        let plan = self.plan;
        if let Some(container) = self.container_of(node) {
            let process = container.main.with_arguments(self.arguments_of(node, command, start)?);
            return self.start_in_container(node, role, process, ProcessRole::Exec, start);
        }
        let program = match plan.runs_as_caller() {
            true => self.program_of_caller(command),
            false => self.program(node, command, start)?,
        };
        self.watch_assertion_files(&program.environment);
        let has_input = self.has_input(node, role);
        let job =
            self.supervisor.spawn(self.kernel, node, &program, has_input).map_err(|error| {
                EarlyExit::cannot_run(
                    format!(
                        "cannot start a command in {}: {error}",
                        plan.project.directory.display()
                    ),
                    remedy_for_limit(&error).or(remedy_for_shell()).unwrap_or(
                        "check the permissions of the folder, and the length of the command",
                    ),
                )
            })?;
        self.add_job(job, node, role, &program.command, start);
        Ok(job)
    }

    /// Starts a file without arguments.
    pub(super) fn start_program(
        &mut self,
        node: NodeId,
        role: Role,
        path: &str,
    ) -> RunResult<JobId> {
        let Some(container) = self.container_of(node) else {
            return self.start_job(node, role, &format!("exec {}", shell_word(path)), 0);
        };
        let process = container.main.with_arguments(vec![path.to_owned()]);
        self.start_in_container(node, role, process, ProcessRole::Exec, 0)
    }

    pub(super) fn start_in_container(
        &mut self,
        node: NodeId,
        role: Role,
        process: ProcessPlan,
        process_role: ProcessRole,
        start: u32,
    ) -> RunResult<JobId> {
        let ProcessPlan { arguments, directory, identity, environment: own } = process;
        let mut environment = BTreeMap::from(CONTAINER_ENVIRONMENT.map(owned));
        // An image always has its own.
        environment.insert("PATH".to_owned(), self.plan.search_path());
        environment.extend(self.sdk_variables());
        environment.extend(own);
        environment.extend(self.variables_of(node, start)?);
        self.watch_assertion_files(&environment);
        self.kernel.assertion_files.insert(Path::new(FOLDER).join(OTHER_FILE_NAME));
        let line = command_line(&arguments);
        let process =
            ContainerProcess { arguments, directory, environment, identity, role: process_role };
        let has_input = self.has_input(node, role);
        let spawned = self.supervisor.spawn_in_container(self.kernel, node, &process, has_input);
        let job = spawned.map_err(|error| {
            EarlyExit::cannot_run(
                format!("{} cannot start `{}`: {error}", self.plan.name_of(node), quote(&line)),
                match error.kind() {
                    ErrorKind::PermissionDenied => {
                        "run chmod +x on it; if it is bound, check that the host has the file"
                    }
                    _ => remedy_for_limit(&error)
                        .unwrap_or("correct the command, or add what it lacks to the image"),
                },
            )
        })?;
        self.add_job(job, node, role, &line, start);
        Ok(job)
    }

    /// The arguments by which a container runs a command line with placeholders.
    pub(super) fn arguments_of(
        &self,
        node: NodeId,
        command: &str,
        start: u32,
    ) -> RunResult<Vec<String>> {
        let command = self.expand(node, command, start)?;
        if self.container_of(node).is_none_or(|container| container.has_shell) {
            return Ok(vec![SHELL.to_owned(), "-c".to_owned(), command]);
        }
        let words = shlex::split(command.strip_prefix("exec ").unwrap_or(&command));
        let is_operator = |word: &String| SHELL_OPERATORS.contains(&word.as_str());
        words.filter(|words| !words.iter().any(is_operator)).ok_or_else(|| {
            let name = self.plan.name_of(node);
            EarlyExit::cannot_run(
                format!("the image of {name} has no {SHELL} for `{}`", quote(&command)),
                "give one program with its arguments",
            )
        })
    }

    /// Aborts the run for a command whose end says nothing about the system. `what` names it.
    pub fn broken_command(&self, what: &str, job: &Job, status: ExitStatus) -> EarlyExit {
        // The same command has worked in the run whose start this one has interrupted.
        if self.checks.interruption.is_some() {
            let text = job.last_lines.explain(&format!("{what} has ended with {status}"));
            return EarlyExit::NoRecovery(Symptom::new(text).on([job.node]));
        }
        let remedy = match self.plan.origin.is_replay && Setting::DIRECTORY.is_flag() {
            true => {
                "install or build what it lacks, name the folder of the programs with --directory, \
                 or search your own PATH with --path \"$PATH\""
            }
            false => self.rules.remedy_for_command,
        };
        let lines = job.last_lines.quoted();
        EarlyExit::cannot_run(format!("{what} has ended with {status}{lines}"), remedy)
    }

    fn has_input(&self, node: NodeId, role: Role) -> bool {
        match role {
            Role::Client(_) | Role::Driver => true,
            Role::Program(_) => {
                let service = self.node(node).service.as_ref();
                self.rules.nodes_serve_on_stdio || service.is_some_and(|it| it.has_input)
            }
            _ => false,
        }
    }

    fn watch_assertion_files(&mut self, environment: &BTreeMap<String, String>) {
        let in_folder = Path::new(&environment[FOLDER_VARIABLE]).join(FILE_NAME);
        let named = (&environment[FILE_VARIABLE]).into();
        self.kernel.assertion_files.extend([in_folder, named]);
        // The script that stops the faults writes to this one, whatever the variables say.
        self.kernel.assertion_files.insert(Path::new(FOLDER).join(FILE_NAME));
    }

    fn add_job(&mut self, job: JobId, node: NodeId, role: Role, command: &str, start: u32) {
        let kind = match self.jobs.would_boot(node, role) {
            true => Kind::Boot { incarnation: start + 1, name: Some(self.plan.name_of(node)) },
            false => Kind::Run,
        };
        self.trace_step(node, kind, |step| {
            step.note(format!("runs {command}"), vec![Entity::topic("run"), Entity::text(command)]);
        });
        self.jobs.add(job, node, role);
    }

    /// Such a command has no placeholders, and the environment of whoever runs it.
    fn program_of_caller(&self, command: &str) -> Program {
        let plan = self.plan;
        let mut environment = BTreeMap::from(CALLER_ENVIRONMENT.map(owned));
        environment.insert(FOLDER_VARIABLE.to_owned(), FOLDER.to_owned());
        environment.insert(FILE_VARIABLE.to_owned(), format!("{FOLDER}/{FILE_NAME}"));
        environment.extend(plan.caller_variables());
        plan.tests.append_to(&mut environment);
        Program {
            command: command.to_owned(),
            directory: plan.project.directory.clone(),
            shown_directory: plan.shown_directory(),
            environment,
        }
    }

    fn program(&self, node: NodeId, command: &str, start: u32) -> RunResult<Program> {
        let plan = self.plan;
        let mut environment = BTreeMap::from(ENVIRONMENT.map(owned));
        environment.insert("PATH".to_owned(), plan.search_path());
        // A node that does not flush its messages would fail outside of quorate.
        environment
            .retain(|name, _| !self.rules.nodes_serve_on_stdio || name != "PYTHONUNBUFFERED");
        environment.extend(self.sdk_variables());
        environment.extend(self.variables_of(node, start)?);
        Ok(Program {
            command: self.expand(node, command, start)?,
            directory: plan.project.directory.clone(),
            shown_directory: plan.shown_directory(),
            environment,
        })
    }

    fn sdk_variables(&self) -> Vec<(String, String)> {
        let file = format!("{FOLDER}/{FILE_NAME}");
        let variables = [
            (FOLDER_VARIABLE, FOLDER),
            (FILE_VARIABLE, &file),
            (quiet_periods::VARIABLE, STOP_FAULTS_PROGRAM),
        ];
        variables.into_iter().map(owned).collect()
    }

    /// Those that the cluster gives a machine.
    fn variables_of(&self, node: NodeId, start: u32) -> RunResult<Vec<(String, String)>> {
        let own = match self.plan.machine(node) {
            Machine::Node(_) => &self.node(node).environment,
            Machine::Client(_) => &self.plan.clients.environment,
        };
        own.iter()
            .map(|(name, value)| Ok((name.clone(), self.expand(node, value, start)?)))
            .collect()
    }

    fn expand(&self, node: NodeId, template: &str, start: u32) -> RunResult<String> {
        let plan = self.plan;
        let values = Values {
            machine: plan.machine(node),
            nodes: &plan.nodes,
            start,
            seed: plan.workload.seed.0,
            quorate: &self.kernel.world.config.view.quorate.to_string_lossy(),
            variables: &plan.workload.variables,
        };
        values.expand(template).map_err(|name| {
            EarlyExit::cannot_run(format!("there is no placeholder {{{name}}}"), "correct its name")
        })
    }
}
