//! A system call under way: its caller, and what every handler needs of it.

use std::cell::RefCell;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use bytemuck::Pod;
use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::libc;
use quorate_world::NodeId;
use syscalls::Sysno;

use super::abi::Time;
use super::answer::{
    Answer, NoResult, OnSignal, block, fail, linux_answer, out_of_host_descriptors, require,
};
use super::arguments::{Fd, Ptr, Text};
use super::tracees::Tracees;
use crate::kernel::call_progress::Progress;
use crate::kernel::clocks::ClockKind;
use crate::kernel::credentials::Credentials;
use crate::kernel::descriptors::FileKind;
use crate::kernel::fs::{Actor, Mounts, Storage, Tree};
use crate::kernel::ids::{FileId, ProcessId, ThreadId};
use crate::kernel::processes::{INIT_PID, Process};
use crate::kernel::scheduler::WaitKey;
use crate::kernel::signals::{Recipient, SignalInfo};
use crate::kernel::world::World;
use crate::kernel::{Kernel, limits};
use crate::tracee::{Memory, host_limit};

/// No process has a descriptor of this number.
const NO_DESCRIPTOR: u32 = u32::MAX;

#[derive(Debug)]
pub(super) struct Call<'a> {
    pub(super) kernel: &'a mut Kernel,
    pub(super) tracees: &'a mut Tracees,
    pub(super) thread: ThreadId,
    pub(super) process: ProcessId,
    pub(super) node: NodeId,
    pub(super) memory: Memory,
    /// Whether the call has blocked before. A handler runs again whenever its thread is woken.
    pub(super) is_retry: bool,
    /// The descriptors that the handler has looked up.
    used: RefCell<Vec<u32>>,
}

/// The caller, and its machine.
impl<'a> Call<'a> {
    pub(super) fn new(kernel: &'a mut Kernel, tracees: &'a mut Tracees, thread: ThreadId) -> Self {
        let is_retry = kernel.scheduler.call(thread).is_some_and(|call| call.is_retry);
        let (process, node) = (kernel.processes[thread].process, kernel.processes[thread].node);
        let memory = tracees[thread].tracee.memory();
        Call { kernel, tracees, thread, process, node, memory, is_retry, used: RefCell::default() }
    }

    pub(super) fn caller(&mut self) -> &mut Process {
        &mut self.kernel.processes[self.process]
    }

    /// Whether the plan lets no answer depend on the host.
    pub(super) fn hides_host(&self) -> bool {
        self.kernel.world.config.hides_host
    }

    pub(super) fn credentials(&self) -> &Credentials {
        &self.kernel.processes[self.process].credentials
    }

    /// The caller's soft limit of a resource.
    pub(super) fn limit(&self, resource: u32) -> u64 {
        self.kernel.processes[self.process].limits[resource].soft
    }

    pub(super) fn actor(&self) -> Actor {
        Actor::of(self.credentials())
    }

    /// The id by which the caller knows its process.
    pub(super) fn pid(&self) -> u32 {
        self.pid_of(self.process.0)
    }

    /// What the caller sees for the id of a thread, process, group or session.
    pub(super) fn pid_of(&self, id: u32) -> u32 {
        self.kernel.processes.pid_of(self.node, id)
    }

    /// The inverse of [`Call::pid_of`].
    pub(super) fn id_of_pid(&self, pid: u32) -> u32 {
        self.kernel.processes.id_of_pid(self.node, pid)
    }

    /// The process on the caller's machine that an argument names. 0 names the caller's own, and
    /// the child of `docker-init` answers for that.
    pub(super) fn named_process(&self, id: u32) -> Result<ProcessId, Errno> {
        match (id, self.kernel.processes.under_init(self.node)) {
            (0, _) => Ok(self.process),
            (INIT_PID, Some(main)) => Ok(main.id),
            _ => self.kernel.processes.find(self.node, id),
        }
    }

    /// Whether a signal would interrupt the call if that waited.
    pub(super) fn has_pending_signals(&self) -> bool {
        let pending = self.kernel.signals.pending_with_effect(self.thread, self.process);
        pending & !self.kernel.processes[self.thread].mask != 0
    }

    /// Sends the caller a signal that the call causes. Linux names the caller as its sender.
    pub(super) fn raise(&mut self, signal: i32) {
        let info = SignalInfo::new(signal, libc::SI_USER, self.pid(), 0);
        self.kernel.raise(Recipient::Thread(self.thread), info);
    }

    pub(super) fn read_clock(&self, kind: ClockKind) -> u64 {
        self.kernel.world.read_clock(self.node, kind)
    }

    pub(super) fn file_time(&self) -> u64 {
        self.kernel.world.file_time(self.node)
    }

    pub(super) fn storage(&mut self) -> (&mut Storage, &mut World) {
        (&mut self.kernel.storage[self.node.index()], &mut self.kernel.world)
    }

    pub(super) fn mounts(&self) -> &Mounts {
        &self.kernel.mounts[self.node]
    }

    pub(super) fn tree(&mut self) -> &mut Tree {
        &mut self.storage().0.tree
    }
}

/// The caller's memory.
impl Call<'_> {
    pub(super) fn load<T: Pod>(&self, from: Ptr<T>) -> Result<T, Errno> {
        let mut value = T::zeroed();
        self.memory.read_into(from.address, bytemuck::bytes_of_mut(&mut value)).map(|()| value)
    }

    pub(super) fn load_all<T: Pod>(&self, from: Ptr<T>, count: usize) -> Result<Vec<T>, Errno> {
        let mut values = vec![T::zeroed(); count];
        self.memory.read_into(from.address, bytemuck::cast_slice_mut(&mut values)).map(|()| values)
    }

    pub(super) fn load_text(&self, from: Ptr<Text>) -> Result<Vec<u8>, Errno> {
        self.memory.read_c_string(from.address)
    }

    /// In nanoseconds.
    pub(super) fn load_time<const UNIT: u64>(
        &self,
        from: Option<Ptr<Time<UNIT>>>,
    ) -> Result<Option<u64>, Errno> {
        from.map(|from| self.load(from)?.nanoseconds()).transpose()
    }

    /// Returns 0, as the calls do that end with this. An optional pointer may be null.
    pub(super) fn store<T: Pod>(&self, to: impl Into<Option<Ptr<T>>>, value: T) -> Answer {
        to.into().map_or(Ok(0), |to| self.store_all(to, &[value]).map(|_| 0))
    }

    /// Returns the number of values.
    pub(super) fn store_all<T: Pod>(&self, to: Ptr<T>, values: &[T]) -> Answer {
        self.memory.write(to.address, bytemuck::cast_slice(values))?;
        Ok(values.len() as u64)
    }
}

/// Calls that Linux carries out.
impl Call<'_> {
    pub(super) fn execute(&mut self, call: Sysno, arguments: &[u64]) -> Answer {
        self.hide_spares_from(call, arguments);
        let (tracee, tracer) = self.tracees.get(self.thread);
        let answer = linux_answer(tracee.execute(tracer, call, arguments));
        if let Err(NoResult::Failed(Errno::EMFILE)) = answer {
            self.require_host_allows(self.limit(limits::NOFILE).saturating_sub(1))?;
        }
        answer
    }

    /// Leaves the call to Linux, unless the plan hides the host.
    pub(super) fn pass_if_host_is_visible(&self) -> Answer<()> {
        if self.hides_host() { Ok(()) } else { Err(NoResult::Passed) }
    }

    /// Opens a file that the supervisor needs in the caller for a moment, whatever its limit.
    pub(super) fn open_beyond_limit(&mut self, path: &[u8], flags: i32) -> Answer {
        let path = self.write_scratch(path)?;
        let (tracee, tracer) = self.tracees.get(self.thread);
        match linux_answer(tracee.open_beyond_limit(tracer, path, flags)) {
            Err(NoResult::Failed(Errno::EMFILE)) if self.hides_host() => {
                Err(out_of_host_descriptors())
            }
            answer => answer,
        }
    }

    /// Puts an argument for [`Call::execute`] into the caller's memory, and returns its address.
    pub(super) fn write_scratch(&self, bytes: &[u8]) -> Answer {
        let scratch = self.tracees[self.thread].scratch;
        self.memory.write(scratch, bytes)?;
        Ok(scratch)
    }

    pub(super) fn write_scratch_path(&self, path: &Path) -> Answer {
        self.write_scratch(&[path.as_os_str().as_bytes(), &[0]].concat())
    }

    /// The caller's folder in the host's `/proc`.
    pub(super) fn host_proc(&self) -> PathBuf {
        self.tracees[self.thread].host_proc()
    }

    /// The same for any process that is alive.
    pub(super) fn host_proc_of(&self, process: ProcessId) -> PathBuf {
        self.tracees[self.kernel.processes.running_thread(process)].host_proc()
    }
}

/// Waiting.
impl Call<'_> {
    pub(super) fn progress(&mut self) -> &mut Progress {
        self.kernel.scheduler.call(self.thread).expect("the thread is in a call")
    }

    /// Sets the call's deadline, at its first attempt.
    pub(super) fn set_timeout(&mut self, timeout: Option<u64>) {
        if !self.is_retry {
            let world = &self.kernel.world;
            let deadline = timeout.map(|timeout| world.clocks(self.node).after(world.now, timeout));
            self.progress().deadline = deadline;
        }
    }

    /// The nanoseconds until the call's deadline.
    pub(super) fn time_left(&mut self) -> Option<u64> {
        let deadline = self.progress().deadline?;
        Some(self.kernel.world.clocks(self.node).left_until(deadline, self.kernel.now()))
    }

    pub(super) fn is_timed_out(&mut self) -> bool {
        self.time_left() == Some(0)
    }

    /// For the few calls that Linux does not resume after their process was stopped.
    pub(super) fn fail_after_stop(&mut self) -> Answer<()> {
        require(!self.progress().was_stopped, Errno::EINTR)
    }

    /// Records that the call changes nothing.
    pub(super) fn note_idle(&mut self) {
        self.kernel.scheduler.note_idle_call(self.thread);
    }

    /// Keeps the files that the call has used open while it waits.
    pub(super) fn hold_files(&mut self) {
        self.kernel.hold_files(self.thread, &self.used.take());
    }

    /// Gives back what the call has kept while it waited.
    pub(super) fn end_wait(&mut self) {
        self.kernel.release_held_files(self.thread);
        let progress = self.kernel.scheduler.call(self.thread);
        if let Some(number) = progress.and_then(|it| it.reserved.take()) {
            let _ = self.execute(Sysno::close, &[number.into()]);
        }
    }

    /// Waits for a file, unless that is non-blocking or the call's time is over.
    pub(super) fn block_on_file<T>(&mut self, file: FileId, may_wait: bool) -> Answer<T> {
        if may_wait && !self.kernel.descriptors[file].is_nonblocking() && !self.is_timed_out() {
            return block([WaitKey::File(file)], OnSignal::Restart);
        }
        self.note_idle();
        fail(Errno::EAGAIN)
    }
}

/// Descriptors.
impl Call<'_> {
    /// The simulated file behind a descriptor. If there is none, the call passes through to Linux.
    pub(super) fn file(&self, fd: Fd) -> Answer<FileId> {
        let file = self.file_or_place(fd)?;
        require(!self.kernel.descriptors[file].flags.contains(OFlag::O_PATH), Errno::EBADF)?;
        Ok(file)
    }

    /// Like [`Call::file`], for the few calls that take a descriptor of `O_PATH` too.
    pub(super) fn file_or_place(&self, fd: Fd) -> Answer<FileId> {
        self.used.borrow_mut().push(fd.0);
        match self.held_file(fd).or_else(|| self.kernel.descriptors.get(self.process, fd.0)) {
            Some(file) => Ok(file),
            None if self.is_reserved(fd) => fail(Errno::EBADF),
            None => Err(NoResult::Passed),
        }
    }

    /// The simulated file behind the first descriptor that the handler has looked up.
    pub(super) fn first_used_file(&self) -> Option<FileId> {
        self.kernel.descriptors.get(self.process, *self.used.borrow().first()?)
    }

    /// The file that was behind a descriptor when the call began to wait.
    pub(super) fn held_file(&self, fd: Fd) -> Option<FileId> {
        self.kernel.scheduler.progress(self.thread)?.held.get(&fd.0).copied()
    }

    /// Whether a call that waits has set this number aside.
    pub(super) fn is_reserved(&self, fd: Fd) -> bool {
        self.kernel.reserved_descriptors(self.process).any(|number| number == fd.0)
    }

    /// Where Linux shows one of the caller's descriptors. For a closed one the path leads nowhere.
    pub(super) fn host_link(&self, fd: Fd) -> PathBuf {
        let number = if self.is_spare(self.process, fd.0) { NO_DESCRIPTOR } else { fd.0 };
        self.host_proc().join(format!("fd/{number}"))
    }

    /// Whether Linux knows this descriptor.
    pub(super) fn is_open(&self, fd: Fd) -> bool {
        self.host_link(fd).symlink_metadata().is_ok() && !self.is_reserved(fd)
    }

    /// Answers a call on a file of the host that is not to reach Linux.
    pub(super) fn answer_for_host(&self, fd: Fd, answer: Answer) -> Answer {
        require(self.is_open(fd) && self.file_or_place(fd).is_err(), Errno::EBADF).and(answer)
    }

    /// Fails unless the caller can have this many more descriptors. Linux finds that out before a
    /// call has any effect.
    pub(super) fn require_free_descriptors(&self, count: usize) -> Answer<()> {
        let limit = self.limit(limits::NOFILE) as u32;
        if count == 1
            && self.kernel.processes[self.process].placeholders.next_spare(limit).is_some()
        {
            return Ok(());
        }
        let is_free = |number: &u32| {
            self.kernel.descriptors.get(self.process, *number).is_none()
                && self.host_link(Fd(*number)).symlink_metadata().is_err()
        };
        let on_host = if self.hides_host() { host_limit(limits::NOFILE) } else { u64::MAX };
        let end = on_host.min(limit.into());
        // The highest numbers are the last to be taken.
        if (0..end as u32).rev().filter(is_free).take(count).count() == count {
            return Ok(());
        }
        self.require_host_allows(end).and(fail(Errno::EMFILE))
    }

    /// Ends the run if the caller's limit allows a descriptor of this number, and the host's does not.
    pub(super) fn require_host_allows(&self, number: u64) -> Answer<()> {
        let lacking = host_limit(limits::NOFILE)..self.limit(limits::NOFILE);
        match self.hides_host() && lacking.contains(&number) {
            true => Err(out_of_host_descriptors()),
            false => Ok(()),
        }
    }

    /// Sets the lowest free number aside for the next [`Call::add_descriptor`], which has these flags.
    pub(super) fn reserve_descriptor(&mut self, flags: OFlag) -> Answer<u32> {
        if let Some(number) = self.progress().reserved {
            return Ok(number);
        }
        let number = self.add_placeholder(flags)?;
        Ok(*self.progress().reserved.insert(number))
    }

    /// Hands a reference to a file over to a new descriptor. `flags` may ask for close-on-exec and
    /// no blocking.
    pub(super) fn add_descriptor(&mut self, file: FileId, flags: OFlag) -> Answer {
        self.kernel.descriptors[file].flags |= flags & OFlag::O_NONBLOCK;
        let fd = self.progress().reserved.take().map_or_else(|| self.add_placeholder(flags), Ok);
        match fd {
            Ok(fd) => self.kernel.set_descriptor(self.process, fd, Some(file)),
            Err(_) => self.kernel.release_file(file),
        }
        fd.map(u64::from)
    }

    pub(super) fn open(&mut self, kind: FileKind, flags: OFlag) -> Answer {
        let file = self.kernel.open(self.node, kind, flags);
        self.add_descriptor(file, flags)
    }
}

/// Placeholders, and [their spares](crate::kernel::placeholders).
impl Call<'_> {
    fn add_placeholder(&mut self, flags: OFlag) -> Answer<u32> {
        let closes_on_exec = flags.contains(OFlag::O_CLOEXEC);
        let limit = self.limit(limits::NOFILE) as u32;
        let number = match self.caller().placeholders.take_spare(limit) {
            Some(spare)
                if self.caller().placeholders.closes_on_exec(spare) == Some(closes_on_exec) =>
            {
                return Ok(spare);
            }
            Some(spare) => {
                self.execute(
                    Sysno::fcntl,
                    &[spare.into(), libc::F_SETFD as u64, closes_on_exec.into()],
                )?;
                spare
            }
            None => {
                let flags = (flags & OFlag::O_CLOEXEC).bits() as u64;
                self.execute(Sysno::eventfd2, &[0, flags])? as u32
            }
        };
        if !self.has_passed_call_pending() {
            self.caller().placeholders.note_created(number);
            self.caller().placeholders.note_flag(number, Some(closes_on_exec));
        }
        Ok(number)
    }

    pub(super) fn close_placeholder(&mut self, fd: Fd) -> Answer {
        if !self.has_passed_call_pending() && self.caller().placeholders.keep(fd.0) {
            return Ok(0);
        }
        // If the call passed, the placeholder would stay while other threads run.
        self.execute(Sysno::close, &[fd.into()])
    }

    pub(super) fn is_spare(&self, process: ProcessId, number: u32) -> bool {
        self.kernel.processes[process].placeholders.spares().contains(&number)
    }

    /// Comes before Linux carries out a call. Closes the spares if the call could notice them.
    pub(super) fn hide_spares_from(&mut self, call: Sysno, arguments: &[u64]) {
        let [fd, command] =
            [0, 1].map(|at| arguments.get(at).map_or(NO_DESCRIPTOR, |it| *it as u32));
        let placeholders = &mut self.caller().placeholders;
        let spares = placeholders.spares();
        let could_notice = match call {
            Sysno::open | Sysno::openat | Sysno::dup | Sysno::dup2 | Sysno::dup3 => true,
            Sysno::fcntl if matches!(command as i32, libc::F_DUPFD | libc::F_DUPFD_CLOEXEC) => true,
            Sysno::eventfd2 => !spares.is_empty(),
            // These are frequent, and have small numbers among their arguments.
            Sysno::mprotect | Sysno::rt_sigreturn => false,
            _ => arguments.iter().any(|argument| spares.contains(&(*argument as u32))),
        };
        match call {
            _ if could_notice => self.close_spares(),
            Sysno::close => placeholders.note_closed(fd),
            Sysno::fcntl | Sysno::ioctl => placeholders.note_flag(fd, None),
            _ => {}
        }
    }

    /// It also forgets all that is known of the caller's other placeholders.
    pub(super) fn close_spares(&mut self) {
        let placeholders = std::mem::take(&mut self.caller().placeholders);
        let (tracee, tracer) = self.tracees.get(self.thread);
        for number in placeholders.spares() {
            tracee.execute_before_own_call(tracer, Sysno::close, &[(*number).into()]);
        }
    }

    /// Whether a thread's call was left to Linux, and may change the descriptors when that one goes on.
    fn has_passed_call_pending(&self) -> bool {
        self.kernel.processes[self.process].threads.iter().any(|thread| {
            self.kernel.scheduler.progress(*thread).is_none()
                && self.tracees[*thread].tracee.has_unanswered_call()
        })
    }
}
