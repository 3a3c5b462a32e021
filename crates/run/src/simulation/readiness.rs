//! When nodes are ready: at their first start, and again after the faults.

use quorate_engine::NodeId;
use quorate_linux::kernel::{Execution, JobId};
use regex_lite::Regex;

use super::command_execution::Role;
use super::node_lifecycle::Node;
use super::{Phase, RunResult, Simulation};
use crate::early_exit::{EarlyExit, Symptom};

/// As the value of `ready`, it stands for the SDKs' message and for no line of output.
const SETUP_COMPLETE: &str = "setup_complete";

impl Node {
    /// The pattern of a line for which the node still waits.
    fn awaited_line(&self) -> Option<&Regex> {
        self.programs.iter().filter(|it| !it.is_ready).find_map(|it| it.ready.as_ref())
    }

    fn is_running(&self) -> bool {
        self.programs.iter().all(|program| program.job.is_some())
    }

    fn is_ready(&self) -> bool {
        let has_pattern = self.programs.iter().any(|program| program.ready.is_some());
        self.is_running()
            && if has_pattern { self.awaited_line().is_none() } else { self.has_listened }
    }
}

impl Simulation<'_> {
    pub(super) fn handle_listening(&mut self, job: JobId, server: &Execution) -> RunResult {
        let Some((id, number)) = self.program_of(job) else { return Ok(()) };
        let node = &mut self.nodes[id.index()];
        node.has_listened |= self.messages.is_none();
        node.servers.insert(server.arguments.clone());
        node.programs[number].failed.retain(|failed| !failed.is_replaced_by(server));
        self.go_on_if_ready()
    }

    pub(super) fn handle_line_of_node(&mut self, job: JobId, line: &str) -> RunResult {
        let Some((id, number)) = self.program_of(job) else { return Ok(()) };
        let program = &mut self.nodes[id.index()].programs[number];
        let awaited =
            program.ready.as_ref().filter(|it| !program.is_ready && it.as_str() != SETUP_COMPLETE);
        if awaited.is_none_or(|pattern| !pattern.is_match(line)) {
            return Ok(());
        }
        program.is_ready = true;
        self.go_on_if_ready()
    }

    /// A node for which the run has to wait. One that has never shown that it is ready only has to
    /// run, once a node has said that the setup is complete.
    pub(super) fn late_node(&self) -> Option<NodeId> {
        self.node_ids().find(|id| match &self.nodes[id.index()] {
            node if node.is_lost => false,
            node if self.is_set_up && !node.shows_readiness => !node.is_running(),
            node => !node.is_ready(),
        })
    }

    pub(super) fn go_on_if_ready(&mut self) -> RunResult {
        self.nodes.iter_mut().for_each(|node| node.shows_readiness |= node.is_ready());
        match self.phase {
            Phase::Starting if self.late_node().is_none() => self.end_starting(),
            Phase::Recovery if !self.plan.clients.has_history() => {
                return self.end_round_of_drivers();
            }
            _ => {}
        }
        Ok(())
    }

    /// What a node that is not ready has failed to do, and what it has printed.
    pub(super) fn lateness(&self, id: NodeId) -> (String, String) {
        let (name, job) = (self.plan.name_of(id), self.jobs.values().find(|job| job.node == id));
        let node = &self.nodes[id.index()];
        let what = match node.awaited_line().map(Regex::as_str) {
            _ if job.is_some_and(|job| job.role == Role::Prepare) => {
                format!("`prepare` has not ended on {name}")
            }
            _ if !node.is_running() => format!("an action has not let {name} start"),
            Some(SETUP_COMPLETE) => "no node has called `setup_complete`".to_owned(),
            Some(pattern) => format!("{name} has printed no line that matches `{pattern}`"),
            None => match &self.messages {
                Some(network) => network.maelstrom.missing_setup(id.0),
                None => format!(
                    "{name} has not listened on {} or 0.0.0.0",
                    self.plan.machine(id).address()
                ),
            },
        };
        // Maelstrom's messages are not among a node's last lines.
        let job = job.filter(|job| self.messages.is_none() || !job.last_lines.is_empty());
        (what, job.map(|job| job.last_lines.quoted()).unwrap_or_default())
    }

    pub(super) fn not_ready(&self) -> EarlyExit {
        let (what, lines) = match (self.late_node(), self.unfinished_driver()) {
            (Some(id), _) if self.phase == Phase::Starting => self.lateness(id),
            (_, Some((command, lines))) => (format!("{command} has not let the test begin"), lines),
            _ => {
                let setup = self.jobs.values().find(|job| job.role == Role::Setup);
                let lines = setup.map(|job| job.last_lines.quoted()).unwrap_or_default();
                ("`setup` has not ended".to_owned(), lines)
            }
        };
        let (timeout, ended) = (self.plan.machines.start_timeout, self.failed_processes());
        let mut text = format!("{what} within {timeout}{lines}{ended}");
        if self.messages.is_none() {
            text += "\n  No fault has struck yet. If all seeds fail like this, correct the cluster \
                     file, or raise its `start_timeout`.";
        }
        EarlyExit::NotReady(Symptom::new(text).on(self.late_node()))
    }
}
