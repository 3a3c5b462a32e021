//! Controlling terminals, and the signals that they cause for sessions and process groups.

use std::collections::BTreeSet;

use nix::errno::Errno;
use nix::libc::{SI_USER, SIGCONT, SIGHUP, SIGINT};

use super::Kernel;
use super::ids::{ProcessId, TerminalId};
use super::processes::Process;
use super::signals::{Recipient, SignalInfo};
use super::terminals::Session;

/// A stopped process has to go on to notice the first.
const HANG_UP: [i32; 2] = [SIGHUP, SIGCONT];

impl Kernel {
    /// Makes a terminal the controlling one of a session's leader.
    pub(crate) fn acquire_terminal(
        &mut self,
        leader: ProcessId,
        id: TerminalId,
        may_steal: bool,
    ) -> Result<(), Errno> {
        let Process { session, group, terminal, .. } = self.processes[leader];
        let is_taken = self.terminals[id].session.is_some() && !may_steal;
        if session == leader.0 && terminal == Some(id) {
            return Ok(());
        } else if !self.may_control_terminal(leader) || terminal.is_some() || is_taken {
            return Err(Errno::EPERM);
        }
        self.detach_session(id);
        self.terminals[id].session = Some(Session { id: session, foreground_group: group });
        self.processes[leader].terminal = Some(id);
        self.processes[leader].hung_up_group = None;
        Ok(())
    }

    /// Only a session's leader may. Each command leads one here, but outside a container it stands for
    /// the child of a shell. It must not get a terminal by opening it, and `SIGHUP` by closing that.
    fn may_control_terminal(&self, id: ProcessId) -> bool {
        let process = &self.processes[id];
        let is_command = self.processes.first_of(process.job) == Some(id);
        process.session == id.0 && (!is_command || process.role.is_some())
    }

    /// Takes its controlling terminal from a process, and from the whole session if it leads that.
    pub(crate) fn leave_terminal(&mut self, id: ProcessId) {
        let process = &mut self.processes[id];
        let own = process.terminal.take().filter(|_| process.session == id.0);
        if let Some(group) = process.hung_up_group.take() {
            return self.signal_group(group, &HANG_UP);
        }
        let Some(session) = own.and_then(|terminal| self.detach_session(terminal)) else { return };
        if !self.processes[id].is_alive() {
            return self.signal_group(session.foreground_group, &[SIGHUP]);
        }
        // A leader that leaves by `TIOCNOTTY` counts as the sender.
        let sender = self.processes.pid_of(self.processes[id].node, id.0);
        for member in self.processes.ids(|it| it.group == session.foreground_group) {
            for signal in HANG_UP {
                self.raise(Recipient::Process(member), SignalInfo::new(signal, SI_USER, sender, 0));
            }
        }
    }

    /// Only the leader learns at once that the master is closed.
    pub(super) fn hang_up(&mut self, id: TerminalId) {
        let Some(session) = self.detach_session(id) else { return };
        let leader = ProcessId(session.id);
        self.processes[leader].hung_up_group = Some(session.foreground_group);
        self.signal_process(leader, &HANG_UP);
    }

    fn detach_session(&mut self, id: TerminalId) -> Option<Session> {
        for member in self.processes.ids(|it| it.terminal == Some(id)) {
            self.processes[member].terminal = None;
        }
        self.terminals[id].session.take()
    }

    /// Does what Ctrl-C would in the terminal from which the job of this process was started.
    pub fn interrupt_job_of(&mut self, process: u32) {
        let job = self.processes.get(ProcessId(process)).map(|it| it.job);
        if let Some(leader) = job.and_then(|job| self.processes.first_of(job)) {
            self.signal_group(leader.0, &[SIGINT]);
        }
    }

    pub(crate) fn signal_group(&mut self, group: u32, signals: &[i32]) {
        for member in self.processes.ids(|it| it.group == group) {
            self.signal_process(member, signals);
        }
    }

    fn signal_process(&mut self, id: ProcessId, signals: &[i32]) {
        for signal in signals {
            self.raise(Recipient::Process(id), SignalInfo::from_kernel(*signal));
        }
    }

    /// Whether no shell could let the group go on: no member has a parent elsewhere in its session.
    pub(crate) fn is_orphaned(&self, group: u32) -> bool {
        let mut members = self.processes.all().filter(|(_, it)| it.group == group && it.is_alive());
        !members.any(|(_, member)| {
            let parent = member.parent.and_then(|id| self.processes.get(id));
            parent.is_some_and(|it| it.group != group && it.session == member.session)
        })
    }

    /// The groups that have a stopped member, and are not orphaned.
    pub(super) fn stopped_groups(&self) -> BTreeSet<u32> {
        let stopped = self.processes.all().filter(|(_, it)| it.is_stopped && it.is_alive());
        stopped.map(|(_, it)| it.group).filter(|group| !self.is_orphaned(*group)).collect()
    }

    /// Those of [`Kernel::stopped_groups`] that the end of a process has orphaned would never go on.
    pub(super) fn hang_up_orphaned(&mut self, groups: BTreeSet<u32>) {
        for group in groups {
            if self.is_orphaned(group) {
                self.signal_group(group, &HANG_UP);
            }
        }
    }
}
