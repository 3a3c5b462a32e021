//! Creates and ends jobs, processes and threads in all parts.

use std::path::PathBuf;

use nix::fcntl::OFlag;
use nix::libc;
use nix::sys::signal::Signal;
use quorate_world::NodeId;

use super::clocks::ClockKind;
use super::credentials::Credentials;
use super::descriptors::FileKind;
use super::fs::Directory;
use super::ids::{AddressSpace, JobId, ProcessId, ThreadId};
use super::net::Envelope;
use super::notices::{Concurrency, ExitStatus, Notice, OutputStream, ProcessEnd, Refusal, Service};
use super::output::{Output, UnfinishedLine};
use super::scheduler::WaitKey;
use super::signals::{Recipient, SignalInfo};
use super::world::Boot;
use super::{EndedProcess, Kernel};
use crate::container::ProcessRole;
use crate::observations::Observation;

impl Kernel {
    /// Starts a job on a machine, which has power from then on. Without `has_input` it reads
    /// `/dev/null`.
    pub(crate) fn start_job(
        &mut self,
        node: NodeId,
        directory: PathBuf,
        has_input: bool,
    ) -> ProcessId {
        let machine = &mut self.world.machines[node.index()];
        if !std::mem::replace(&mut machine.has_power, true) {
            machine.clocks.boot(self.world.now);
            machine.boot = Boot::new(&self.world.config, node.index(), self.world.now);
        }
        let job = JobId(self.world.new_id());
        let (stdin, input) = if has_input {
            let ends = self.with_network(|net, world| net.add_pipe(world, node));
            (self.open_socket(ends[0]), Some(self.open_socket(ends[1])))
        } else {
            let null = self.storage[node.index()].tree.add_null_device();
            let file = self.open_inode(node, null, OFlag::O_RDONLY);
            self.world.empty_input = Some(file);
            (file, None)
        };
        let [stdout, stderr] = [OutputStream::Output, OutputStream::Error].map(|stream| {
            self.open(node, FileKind::Output(Output::new(job, stream)), OFlag::O_WRONLY)
        });
        let process = self.processes.start_job(job, node, directory, input);
        self.enter_first_directory(process);
        self.processes[process].credentials = Credentials::of(self.world.config.user);
        for (descriptor, file) in (0..).zip([stdin, stdout, stderr]) {
            self.set_descriptor(process, descriptor, Some(file));
        }
        self.start_process(process);
        process
    }

    fn start_process(&mut self, id: ProcessId) {
        let node = self.processes[id].node;
        self.processes[id].start_time = self.world.read_clock(node, ClockKind::Monotonic);
        self.world.machines[node.index()].boot.processes += 1;
        self.scheduler.add(id.first_thread(), node);
    }

    /// Appends to the standard input of a job that has one.
    pub fn write_input(&mut self, job: JobId, bytes: &[u8]) {
        if let Some(input) = self.processes.input_of(job) {
            self.with_network(|net, world| net.send(world, input, bytes, Envelope::default()));
        }
    }

    /// Lets the standard output of a job that has not run yet pass for a terminal. Most runtimes
    /// then write each line at once.
    pub fn print_to_terminal(&mut self, job: JobId) {
        for output in self.descriptors.outputs_mut().filter(|it| it.job == job) {
            output.is_terminal = output.stream == OutputStream::Output;
        }
    }

    /// What the running jobs have printed since their last newlines.
    pub fn unfinished_lines(&self) -> impl Iterator<Item = UnfinishedLine> {
        self.descriptors.outputs().filter_map(Output::unfinished_line)
    }

    /// Sends a signal to each process of a job, as a service manager does.
    pub fn signal_job(&mut self, job: JobId, signal: Signal) {
        for process in self.processes.of_job(job) {
            self.raise(Recipient::Process(process), SignalInfo::from_kernel(signal as i32));
        }
    }

    /// Sends the signal at which a runtime prints its stacks. They become output of its job, even if
    /// a test runner has captured the process's own, and the job outlasts the process.
    pub fn ask_for_stacks(&mut self, id: ProcessId, signal: i32) {
        self.capture_output(id);
        self.raise(Recipient::Process(id), SignalInfo::from_kernel(signal));
    }

    pub(crate) fn capture_output(&mut self, id: ProcessId) {
        let Some(process) = self.processes.get(id).filter(|it| it.is_alive()) else { return };
        let node = process.node;
        let job = process.job;
        self.processes.set_ends_with_first(job, false);
        for (descriptor, stream) in [(1, OutputStream::Output), (2, OutputStream::Error)] {
            let file = self.open(node, FileKind::Output(Output::new(job, stream)), OFlag::O_WRONLY);
            self.set_descriptor(id, descriptor, Some(file));
        }
    }

    /// Ends a job without a notice.
    pub fn kill_job(&mut self, job: JobId) {
        let input = self.processes.remove_job(job);
        self.processes.detach_job(job);
        for process in self.processes.of_job(job) {
            self.end_process(process, ExitStatus::KILLED);
        }
        input.into_iter().for_each(|input| self.release_file(input));
    }

    pub(crate) fn add_thread(&mut self, process: ProcessId) -> ThreadId {
        self.world.observations.note(Observation::Thread);
        self.note_concurrency(Concurrency::Thread);
        let thread = self.processes.add_thread(process);
        self.scheduler.add(thread, self.processes[process].node);
        thread
    }

    pub(crate) fn fork(&mut self, parent: ProcessId, shares_memory: bool) -> ProcessId {
        self.world.observations.note(Observation::Process);
        self.note_concurrency(Concurrency::Process);
        let new = AddressSpace(self.world.new_id());
        let space = if shares_memory { self.processes[parent].address_space } else { new };
        let child = self.processes.fork(parent, space);
        self.descriptors.fork(parent, child);
        self.inherit_inodes(child);
        self.signals.fork(parent, child);
        self.start_process(child);
        child
    }

    /// Gives a process another program. Its other threads end, and the caller goes on as the first.
    pub(crate) fn exec(&mut self, caller: ThreadId, name: String) {
        let process = self.processes[caller].process;
        for other in self.processes[process].threads.clone().into_iter().filter(|it| *it != caller)
        {
            self.remove_thread(other);
        }
        self.processes.exec(caller, name);
        self.scheduler.exec(caller, process.first_thread());
        self.signals.exec(process, caller);
        self.futexes.forget(caller);
        self.timers.remove_those_of(process, &self.processes[process].interval_timers);
        self.release_parent(process);
    }

    pub(crate) fn remove_thread(&mut self, id: ThreadId) {
        self.release_held_files(id);
        self.scheduler.remove(id);
        self.processes.remove_thread(id);
        self.signals.forget(Recipient::Thread(id));
        self.futexes.forget(id);
    }

    /// Ends a process, unless it has ended.
    pub(crate) fn end_process(&mut self, id: ProcessId, status: ExitStatus) {
        let Some(process) = self.processes.get(id).filter(|it| it.is_alive()) else { return };
        let job = process.job;
        let role = process.role;
        let threads = process.threads.clone();
        let (node, program) = (process.node, process.execution.clone());
        // A child that was only forked is its parent's business.
        let has_failed = process.has_executed && !status.is_success();
        let stopped_groups = self.stopped_groups();
        self.processes[id].status = Some(status);
        self.leave_terminal(id);
        threads.iter().for_each(|thread| self.remove_thread(*thread));
        self.to_kill.push(EndedProcess { node, threads, status, is_killed_by_fault: false });
        self.signals.forget(Recipient::Process(id));
        self.timers.remove_those_of(id, &[]);
        for file in self.descriptors.take_all(id) {
            if let FileKind::Output(output) = &mut self.descriptors[file].kind {
                output.is_cut |= status.is_requested();
            }
            self.close_file(id, file);
        }
        let abandoned = self.abandoned_services(id);
        self.network.abandon(node, &abandoned);
        self.set_directory(id, Directory::root());
        self.set_program(id, None);
        if self.ipc[node.index()].semaphores.undo(id) {
            self.scheduler.wake_all(WaitKey::Semaphores(node));
        }
        for file in self.descriptors.files_naming(id) {
            self.notify(file, libc::EPOLLIN);
        }
        if role.is_some() {
            self.end_command(job, status);
        }
        self.notify_relatives(id, status);
        self.hang_up_orphaned(stopped_groups);
        if matches!(role, Some(ProcessRole::Init | ProcessRole::UnderInit)) {
            self.stop_container(node);
        } else if let Some(status) = self.processes.note_end(job, id, status) {
            self.world.notices.push_back(Notice::Ended { job, status });
            self.kill_job(job);
        } else if (has_failed || !abandoned.is_empty()) && self.processes.has_job(job) {
            let end = ProcessEnd { job, program, status, has_failed, abandoned };
            self.world.notices.push_back(Notice::ProcessEnded(end));
        }
    }

    /// Tells the parent and the children of a process that it has ended.
    fn notify_relatives(&mut self, id: ProcessId, status: ExitStatus) {
        let pid = self.processes.pid_of(self.processes[id].node, id.0);
        let orphans = self.processes.abandon_children(id);
        self.notify_parent(id, status);
        for orphan in orphans {
            let Some(process) = self.processes.get(orphan) else { continue };
            let info = SignalInfo::new(process.parent_death_signal, libc::SI_USER, pid, 0);
            match process.status {
                Some(status) => self.notify_parent(orphan, status),
                None => self.raise(Recipient::Process(orphan), info),
            }
        }
    }

    fn notify_parent(&mut self, id: ProcessId, status: ExitStatus) {
        let parent = self.processes[id].parent;
        let pid = self.processes.pid_of(self.processes[id].node, id.0);
        let info = SignalInfo { user: self.sending_user(id), ..status.as_signal(pid) };
        self.release_parent(id);
        if parent.is_none_or(|parent| self.signals.reaps_by_itself(parent)) {
            self.processes.reap(id);
        }
        // Linux sends nothing to a parent that ignores the signal, even while that blocks it.
        let is_told =
            |it: &ProcessId| self.signals.action(*it, libc::SIGCHLD).handler != libc::SIG_IGN;
        if let Some(parent) = parent.filter(is_told) {
            self.raise(Recipient::Process(parent), info);
        }
    }

    /// The services of a process that has closed its files, unless another process goes on with
    /// one. So a daemon's parent, a worker, and a server that has handed its socket on have none.
    fn abandoned_services(&self, id: ProcessId) -> Vec<Service> {
        let process = &self.processes[id];
        let mut own = Vec::from_iter(process.closed_services.iter().cloned());
        // Nobody takes over a server's work by inheriting the socket for its administration.
        if own.iter().any(Service::is_public) {
            own.retain(Service::is_public);
        }
        if self.services(process.node).any(|other| own.contains(&other)) { Vec::new() } else { own }
    }

    /// What the programs of a machine offer.
    pub fn services(&self, node: NodeId) -> impl Iterator<Item = Service> {
        self.network.services(node)
    }

    /// Lets a machine's connections reach only one other machine.
    pub fn confine(&mut self, node: NodeId, to: NodeId) {
        self.world.machines[node.index()].only_peer = Some(to);
        self.with_network(|net, world| net.reset_connections(world, node));
    }

    pub fn end_confinement(&mut self, node: NodeId) {
        self.world.machines[node.index()].only_peer = None;
    }

    /// Ends the run, because a process has left no way to go on with it.
    pub(crate) fn refuse(&mut self, id: ProcessId, action: String, remedy: &'static str) {
        let (node, program) = (self.processes[id].node, self.processes[id].name.clone());
        self.world.notices.push_back(Notice::Refused(Refusal { node, program, action, remedy }));
        self.end_process(id, ExitStatus::KILLED);
    }

    fn release_parent(&mut self, process: ProcessId) {
        self.processes[process].suspends_parent = false;
        if let Some(parent) = self.processes[process].parent {
            self.scheduler.wake_all(WaitKey::Child(parent));
        }
    }
}

impl ExitStatus {
    /// The signal by which a parent learns of this status.
    pub(crate) fn as_signal(self, child_pid: u32) -> SignalInfo {
        let (code, value) = match (self.stop_signal(), self.code()) {
            (Some(signal), _) => (libc::CLD_STOPPED, signal),
            _ if self == ExitStatus::CONTINUED => (libc::CLD_CONTINUED, libc::SIGCONT),
            (_, Some(code)) => (libc::CLD_EXITED, code),
            (_, None) => (libc::CLD_KILLED, self.0),
        };
        SignalInfo::new(libc::SIGCHLD, code, child_pid, value as u64)
    }
}
