//! The commands that are running, and what each is for.

use std::collections::{BTreeMap, BTreeSet};

use quorate_engine::{Nanos, NodeId, WorldTime};
use quorate_linux::kernel::{ExitStatus, JobId};

use super::machine_output::MachineOutput;
use crate::failures::early_exit::LastLines;

/// A command exits at once when it has said what is wrong. An older line tells of its progress.
const MAX_SILENCE: Nanos = Nanos::from_millis(500);

#[derive(Clone, Debug, Default)]
pub struct Jobs {
    running: BTreeMap<JobId, Job>,
    /// Those that have just ended. The kernel may still have lines of theirs.
    ended: BTreeMap<JobId, Job>,
    /// The machines on which a job has ever run.
    used_machines: BTreeSet<NodeId>,
    pub(super) output: MachineOutput,
    /// All lines, if the rules ask for them.
    pub kept_output: Vec<String>,
    /// When each of them was printed.
    pub kept_output_times: Vec<WorldTime>,
    /// The positions of those that were written to standard error.
    pub lines_on_stderr: BTreeSet<usize>,
    /// Whether the last of them was written to standard error.
    pub ends_on_stderr: bool,
}

#[derive(Clone, Debug)]
pub struct Job {
    pub(super) node: NodeId,
    pub role: Role,
    pub(super) last_lines: LastLines,
    pub(super) last_line_at: WorldTime,
    /// The number among its errors of the last one that was taken for an exception.
    pub(super) last_exception: u64,
    /// Whether a look at its unfinished lines is scheduled.
    pub(super) is_watched: bool,
    /// Whether its last line on standard output was the greeting of an SDK.
    pub(super) has_just_greeted: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Prepare,
    /// Has the program's position among those of its node.
    Program(usize),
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
    /// The user's end-to-end tests.
    Suite,
    Action,
    /// A command that the front end starts and judges itself.
    Own,
    HealthCheck,
    /// Has the command's position among those of the hook.
    Hook(Hook, usize),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Hook {
    PostStart,
    PreStop,
}

impl Job {
    /// The message for a command that has failed just now. `ended` says which one, and how.
    pub(super) fn explain_failure(
        &self,
        ended: &str,
        status: ExitStatus,
        now: WorldTime,
    ) -> String {
        let has_ended_itself =
            status.code().is_some() || self.last_lines.errors().last_fatal().is_some();
        match has_ended_itself && now.since(self.last_line_at) <= MAX_SILENCE {
            true => self.last_lines.explain_in_own_words(ended),
            false => self.last_lines.explain(ended),
        }
    }
}

impl Jobs {
    pub(super) fn add(&mut self, id: JobId, node: NodeId, role: Role) {
        self.used_machines.insert(node);
        let last_lines = LastLines::default();
        let job = Job {
            node,
            role,
            last_lines,
            last_line_at: WorldTime::ZERO,
            last_exception: 0,
            is_watched: false,
            has_just_greeted: false,
        };
        self.running.insert(id, job);
    }

    /// Notes that a machine works without a job. Returns whether that is the first work there.
    pub(super) fn use_machine(&mut self, node: NodeId) -> bool {
        self.used_machines.insert(node)
    }

    pub(super) fn remove(&mut self, id: JobId) -> Option<Job> {
        self.running.remove(&id).inspect(|job| _ = self.ended.insert(id, job.clone()))
    }

    pub(super) fn remove_all_on(&mut self, node: NodeId) {
        let ids = Vec::from_iter(self.iter().filter(|(_, job)| job.node == node).map(|(id, _)| id));
        ids.into_iter().for_each(|id| _ = self.remove(id));
    }

    /// The kernel has no more notices.
    pub(super) fn forget_ended(&mut self) {
        self.ended.clear();
    }

    pub(super) fn running_or_ended(&mut self, id: JobId) -> Option<&mut Job> {
        self.running.get_mut(&id).or(self.ended.get_mut(&id))
    }

    pub(super) fn get(&self, id: JobId) -> Option<&Job> {
        self.running.get(&id)
    }

    pub(super) fn get_mut(&mut self, id: JobId) -> Option<&mut Job> {
        self.running.get_mut(&id)
    }

    /// All of them, the oldest first.
    pub(super) fn iter(&self) -> impl Iterator<Item = (JobId, &Job)> {
        self.running.iter().map(|(id, job)| (*id, job))
    }

    /// The oldest one that meets a condition.
    pub(super) fn find(&self, is_meant: impl Fn(&Job) -> bool) -> Option<&Job> {
        self.running.values().find(|job| is_meant(job))
    }

    /// The job that has a role on a machine.
    pub(crate) fn with_role(&self, node: NodeId, role: Role) -> Option<JobId> {
        self.iter().find(|(_, job)| job.node == node && job.role == role).map(|(id, _)| id)
    }

    /// The node, and the position among its programs, of a job that is one.
    pub(super) fn program_of(&self, id: JobId) -> Option<(NodeId, usize)> {
        match self.get(id)? {
            Job { node, role: Role::Program(number), .. } => Some((*node, *number)),
            _ => None,
        }
    }

    /// Whether the trace shows the start of a further job as a boot of its machine.
    pub(super) fn would_boot(&self, node: NodeId, role: Role) -> bool {
        match role {
            Role::Program(_) => {
                self.find(|job| job.node == node && matches!(job.role, Role::Program(_))).is_none()
            }
            Role::Client(_) | Role::Own => true,
            Role::Driver
            | Role::Entrypoint { .. }
            | Role::Template(_)
            | Role::Suite
            | Role::Setup
            | Role::Check => !self.used_machines.contains(&node),
            Role::Prepare | Role::Action | Role::HealthCheck | Role::Hook(..) => false,
        }
    }
}
