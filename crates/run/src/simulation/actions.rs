//! What operators do to a node: they stop it, run a command on its machine, and start it again.

use nix::sys::signal::Signal;
use quorate_engine::Nanos;

use super::jobs::Role;
use super::{Due, Simulation, Step};
use crate::kernel::{ExitStatus, JobId};

/// How long a node may take to stop before it is killed.
const STOP_TIMEOUT: Nanos = Nanos::from_secs(10);
/// How long an action waits when its node is down or busy with another one.
const RETRY_DELAY: Nanos = Nanos::from_millis(200);

impl Simulation<'_> {
    pub(super) fn begin_action(&mut self, number: usize) -> Step {
        let action = &self.plan.actions[number];
        let node = &mut self.nodes[action.node.index()];
        let Some(job) = node.job.filter(|_| node.action.is_none()) else {
            self.after(RETRY_DELAY, Due::Action(number));
            return Ok(());
        };
        node.action = Some(number);
        node.holds += u32::from(action.down.is_some());
        if let Some(command) = &action.then {
            node.command.clone_from(command);
        }
        self.record_fault(
            serde_json::json!({ "kind": action.name, "node": action.node }),
            action.to_string(),
            true,
        );
        if action.resets {
            let connections = self.kernel.reset_connections(action.node);
            self.kernel.count_name("connection_reset", connections as u64);
        }
        if action.down.is_none() {
            return self.run_action_command(number);
        }
        self.kernel.count_name("stop", 1);
        self.kernel.signal_job(job, Signal::SIGTERM);
        self.after(STOP_TIMEOUT, Due::Kill(job));
        Ok(())
    }

    pub(super) fn kill_stopping(&mut self, job: JobId) -> Step {
        self.kernel.signal_job(job, Signal::SIGKILL);
        Ok(())
    }

    pub(super) fn run_action_command(&mut self, number: usize) -> Step {
        let action = &self.plan.actions[number];
        match &action.command {
            Some(command) => {
                self.start_job(action.node, Role::Action(number), command, number as u32).map(drop)
            }
            None => self.finish_action(number, None),
        }
    }

    /// `status` is that of the action's command, if that has ended by itself. It may well fail while faults strike.
    pub(super) fn finish_action(&mut self, number: usize, status: Option<ExitStatus>) -> Step {
        let action = &self.plan.actions[number];
        self.nodes[action.node.index()].action = None;
        if let Some(status) = status {
            self.kernel
                .count_name(if status.is_success() { "command_done" } else { "command_failed" }, 1);
            self.note(|| format!("the command of '{}' has ended with {status}", action.name));
        }
        self.record_fault(
            serde_json::json!({ "kind": action.name, "node": action.node }),
            action.to_string(),
            false,
        );
        if let Some(down) = action.down {
            self.after(down, Due::Release(action.node));
        }
        Ok(())
    }
}
