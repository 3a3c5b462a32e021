//! The fault that kills one child process of a program, as the OOM killer does.
//!
//! Linux takes the largest process. Sizes depend on the host, so here the plan chooses.

use nix::libc::SIGKILL;
use quorate_engine::{Count, Nanos, NodeId};
use quorate_linux::kernel::ExitStatus;

use super::services::ending_signal;
use super::{Node, Nodes};
use crate::failures::early_exit::quote;
use crate::plan::Kill;
use crate::plan::containers::command_line;
use crate::simulation::context::Context;

impl Nodes {
    /// Returns what has happened in words, or `None` if there is no child to kill now.
    pub(in crate::simulation) fn kill_child(
        &mut self,
        cx: &mut Context<'_>,
        id: NodeId,
        kill: &Kill,
    ) -> Option<String> {
        if self.is_spared_now(cx, id) {
            return None;
        }
        let program =
            self.all[id.index()].programs.iter_mut().find(|it| it.name == kill.program)?;
        let children = cx.kernel.children_of(program.job?);
        let position = (kill.child? as usize).checked_rem(children.len())?;
        let (pid, victim) = cx.kernel.kill_process(children[position]);
        program.down_with_child = Some(kill.down);
        cx.count(Count::Kill.name(), 1);
        let arguments = String::from_utf8_lossy(&victim.arguments);
        let arguments = Vec::from_iter(arguments.split_terminator('\0').map(str::to_owned));
        Some(format!("its process {pid} (`{}`) is killed", quote(&command_line(&arguments))))
    }
}

impl Node {
    /// How long the program at this position stays down, if its end belongs to the kill of a child.
    ///
    /// A wrapper that passes the kill on was in effect killed itself. Any other end of a service is
    /// left to its restart policy. Other nodes have none, and may count on a service manager.
    pub(super) fn downtime_with_child(&self, number: usize, status: ExitStatus) -> Option<Nanos> {
        let is_expected = match ending_signal(status) {
            Some(signal) => signal == SIGKILL,
            None => self.service.is_none(),
        };
        self.programs[number].down_with_child.filter(|_| is_expected)
    }
}
