//! Processes and threads, with ids of the simulation.

mod exit;
mod signal_delivery;
mod signals;
mod spawn;

use std::collections::BTreeMap;
use std::path::PathBuf;

use nix::sys::signal::Signal;
use quorate_engine::{Nanos, NodeId};
use syscalls::Sysno;

pub(super) use self::signals::{Recipient, SignalAction, SignalInfo};
use super::descriptors::FileId;
use super::scheduler::{CallState, Wait};
use super::syscall_result::{Answer, Call, linux_answer};
use super::timers::TimerId;
use super::{ExitStatus, JobId, Kernel};
use crate::tracee::Tracee;

/// Ids of threads and processes begin above this one.
pub(super) const FIRST_ID: u32 = 100;

/// The id of a process is that of its first thread.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ProcessId(pub(super) u32);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ThreadId(pub(super) u32);

#[derive(Clone, Debug)]
pub(super) struct Process {
    pub(super) node: NodeId,
    pub(super) job: JobId,
    /// The last part of its program's path.
    pub(super) name: String,
    pub(super) parent: Option<ProcessId>,
    pub(super) group: u32,
    pub(super) session: u32,
    pub(super) threads: Vec<ThreadId>,
    /// Its simulated files. Linux knows each of these numbers as a placeholder, and has the host's
    /// files itself.
    pub(super) descriptors: BTreeMap<u32, FileId>,
    pub(super) directory: PathBuf,
    /// Whether Linux has the same working directory for it.
    pub(super) is_in_host_directory: bool,
    pub(super) umask: u32,
    /// Processes that share their memory have the same number.
    pub(super) address_space: u32,
    /// Memory for the arguments of calls that the kernel has its threads carry out.
    pub(super) scratch: u64,
    /// Whether its parent waits in `vfork` for it.
    pub(super) suspends_parent: bool,
    pub(super) actions: BTreeMap<i32, SignalAction>,
    pub(super) pending: Vec<SignalInfo>,
    pub(super) alarm: Option<TimerId>,
    pub(super) is_stopped: bool,
    /// The processor time of the threads that have ended.
    pub(super) used: Nanos,
    /// The exit status, until the parent reaps the process.
    pub(super) status: Option<ExitStatus>,
}

#[derive(Debug)]
pub(super) struct Thread {
    pub(super) tracee: Tracee,
    pub(super) process: ProcessId,
    pub(super) node: NodeId,
    /// Set while the thread is stopped at an unanswered system call.
    pub(super) call: Option<CallState>,
    pub(super) wait: Wait,
    pub(super) pending: Vec<SignalInfo>,
    /// The signal that its last instruction has caused.
    pub(super) fault_signal: Option<Signal>,
    /// The futex that is woken when the thread exits.
    pub(super) clear_at_exit: u64,
    /// Whether it has ended. Linux keeps a process's first thread until all have, and so does the
    /// kernel.
    pub(super) has_exited: bool,
    pub(super) used: Nanos,
}

impl Process {
    pub(super) fn new(node: NodeId, job: JobId, directory: PathBuf) -> Process {
        Process {
            node,
            job,
            name: "sh".to_owned(),
            parent: None,
            group: 0,
            session: 0,
            threads: Vec::new(),
            descriptors: BTreeMap::new(),
            directory,
            is_in_host_directory: true,
            umask: 0o022,
            address_space: 0,
            scratch: 0,
            suspends_parent: false,
            actions: BTreeMap::new(),
            pending: Vec::new(),
            alarm: None,
            is_stopped: false,
            used: Nanos::ZERO,
            status: None,
        }
    }
}

impl Kernel {
    pub(super) fn add_process(
        &mut self,
        mut process: Process,
        tracee: Tracee,
    ) -> (ProcessId, ThreadId) {
        let id = ProcessId(self.last_task + 1);
        if process.parent.is_none() {
            (process.group, process.session) = (id.0, id.0);
        }
        self.processes.insert(id, process);
        (id, self.add_thread(id, tracee))
    }

    fn add_thread(&mut self, process: ProcessId, tracee: Tracee) -> ThreadId {
        self.last_task += 1;
        let id = ThreadId(self.last_task);
        let thread = Thread {
            tracee,
            process,
            node: self.processes[process].node,
            call: None,
            wait: Wait::default(),
            pending: Vec::new(),
            fault_signal: None,
            clear_at_exit: 0,
            has_exited: false,
            used: Nanos::ZERO,
        };
        self.threads.insert(id, thread);
        self.processes[process].threads.push(id);
        self.scheduler.add(id);
        id
    }

    /// Has Linux carry out a system call in the calling thread.
    pub(super) fn execute(&mut self, call: Call, number: Sysno, arguments: &[u64]) -> Answer {
        linux_answer(self.threads[call.thread].tracee.execute(&mut self.tracer, number, arguments))
    }

    /// Puts an argument for [`Kernel::execute`] into the caller's memory, and returns its address.
    pub(super) fn write_scratch(&mut self, call: Call, bytes: &[u8]) -> Answer {
        let scratch = self.processes[call.process].scratch;
        call.memory.write(scratch, bytes)?;
        Ok(scratch)
    }

    /// The process on the caller's machine that an argument names. 0 names the caller's own.
    pub(super) fn named_process(&self, call: Call, id: u64) -> Answer<ProcessId> {
        let id = match id as u32 {
            0 => call.process,
            id => self.threads.get(&ThreadId(id)).map_or(ProcessId(id), |thread| thread.process),
        };
        let is_there = self.processes.get(&id).is_some_and(|process| process.node == call.node);
        Ok(is_there.then_some(id).ok_or(nix::errno::Errno::ESRCH)?)
    }

    /// The caller's folder in the host's `/proc`.
    pub(super) fn host_proc(&self, thread: ThreadId) -> PathBuf {
        format!("/proc/{}", self.threads[thread].tracee.tid).into()
    }
}
