//! Sending signals, and the calls that wait for them.
//!
//! A signal is pending here, never in Linux. Linux keeps each thread's mask, since the return from
//! a handler changes it without a stop.

use nix::errno::Errno;
use nix::libc;

use super::{Process, ProcessId, ThreadId};
use crate::kernel::descriptors::{FileKind, OpenFile};
use crate::kernel::scheduler::OnSignal;
use crate::kernel::syscall_result::{Answer, Call, NoResult, fail, has, require};
use crate::kernel::time::read_timespec;
use crate::kernel::{ExitStatus, Kernel};

const MAX_SIGNAL: i32 = 64;
/// From this one on, signals queue up. The others are pending at most once.
const FIRST_REAL_TIME_SIGNAL: i32 = 32;

/// The set that holds only this signal.
pub(super) const fn bit(signal: i32) -> u64 {
    1 << (signal - 1)
}

#[derive(Clone, Copy, Debug)]
pub(in crate::kernel) enum Recipient {
    Process(ProcessId),
    Thread(ThreadId),
}

#[derive(Clone, Copy, Debug)]
pub(in crate::kernel) struct SignalInfo {
    pub(in crate::kernel) signal: i32,
    pub(in crate::kernel) code: i32,
    pub(in crate::kernel) sender: u32,
    pub(in crate::kernel) value: u64,
}

impl SignalInfo {
    pub(in crate::kernel) fn from_kernel(signal: i32) -> SignalInfo {
        SignalInfo { signal, code: libc::SI_KERNEL, sender: 0, value: 0 }
    }

    /// As a `siginfo_t`.
    pub(super) fn encode(self) -> [u64; 16] {
        let user = if self.code == libc::SI_TIMER { 0 } else { rustix::process::getuid().as_raw() };
        let sender = u64::from(self.sender) | u64::from(user) << 32;
        let mut words = [0; 16];
        words[..4].copy_from_slice(&[
            self.signal as u64,
            (self.code as u32).into(),
            sender,
            self.value,
        ]);
        words
    }

    /// As a `signalfd_siginfo`.
    fn encode_for_file(self) -> Vec<u8> {
        let mut words = [0; 16];
        words[0] = self.signal as u64;
        words[1] = u64::from(self.code as u32) | u64::from(self.sender) << 32;
        (words[5], words[6]) = (self.value & 0xffff_ffff | self.value << 32, self.value);
        words.map(u64::to_le_bytes).concat()
    }
}

/// The fields of Linux's `sigaction`.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::kernel) struct SignalAction {
    pub(super) handler: u64,
    pub(super) flags: u64,
    pub(super) restorer: u64,
    pub(super) mask: u64,
}

impl SignalAction {
    pub(super) fn is_ignored(self) -> bool {
        self.handler == libc::SIG_IGN as u64
    }
}

impl Process {
    pub(super) fn action(&self, signal: i32) -> SignalAction {
        self.actions.get(&signal).copied().unwrap_or_default()
    }

    /// Whether the process has declared that it will not wait for its children.
    pub(super) fn reaps_by_itself(&self) -> bool {
        let action = self.action(libc::SIGCHLD);
        action.is_ignored() || has(action.flags, libc::SA_NOCLDWAIT)
    }
}

impl Kernel {
    /// Sends a signal, if its recipient still exists.
    pub(in crate::kernel) fn raise(&mut self, recipient: Recipient, info: SignalInfo) {
        let (id, thread) = match recipient {
            Recipient::Process(process) => (Some(process), None),
            Recipient::Thread(thread) => {
                (self.threads.get(&thread).map(|it| it.process), Some(thread))
            }
        };
        let is_alive =
            |id: &ProcessId| self.processes.get(id).is_some_and(|it| it.status.is_none());
        let Some(id) = id.filter(is_alive).filter(|_| (1..=MAX_SIGNAL).contains(&info.signal))
        else {
            return;
        };
        let process = &mut self.processes[id];
        match info.signal {
            libc::SIGKILL => return self.end_process(id, ExitStatus::KILLED),
            libc::SIGSTOP | libc::SIGCONT => {
                process.is_stopped = info.signal == libc::SIGSTOP;
                let node = process.node;
                self.reconsider_paused(node);
            }
            _ => {}
        }
        let pending = match thread {
            Some(thread) => &mut self.threads[thread].pending,
            None => &mut self.processes[id].pending,
        };
        if info.signal >= FIRST_REAL_TIME_SIGNAL
            || pending.iter().all(|other| other.signal != info.signal)
        {
            pending.push(info);
        }
        let threads =
            thread.map_or_else(|| self.processes[id].threads.clone(), |thread| vec![thread]);
        threads.into_iter().for_each(|thread| self.wake(thread));
        let is_for_it = |file: &OpenFile| matches!(file.kind, FileKind::Signals { process, .. } if process == id);
        self.files.ids(is_for_it).into_iter().for_each(|file| self.notify(file, libc::EPOLLIN));
    }

    pub(in crate::kernel) fn has_pending_signals(&self, thread: ThreadId) -> bool {
        self.pending_set(thread) != 0
    }

    pub(in crate::kernel) fn pending_set(&self, id: ThreadId) -> u64 {
        let thread = &self.threads[id];
        let pending = thread.pending.iter().chain(&self.processes[thread.process].pending);
        pending.fold(0, |set, info| set | bit(info.signal))
    }

    /// Takes the first pending signal of the thread that is in `own`, or else of its process that
    /// is in `shared`.
    pub(super) fn take_signal(
        &mut self,
        id: ThreadId,
        own: u64,
        shared: u64,
    ) -> Option<SignalInfo> {
        let take = |pending: &mut Vec<SignalInfo>, set: u64| {
            Some(pending.remove(pending.iter().position(|info| set & bit(info.signal) != 0)?))
        };
        let thread = &mut self.threads[id];
        take(&mut thread.pending, own)
            .or_else(|| take(&mut self.processes[thread.process].pending, shared))
    }

    pub(in crate::kernel) fn rt_sigaction(&mut self, call: Call, signal: i32, new: u64) -> Answer {
        if new != 0
            && (1..=MAX_SIGNAL).contains(&signal)
            && signal != libc::SIGKILL
            && signal != libc::SIGSTOP
        {
            let [handler, flags, restorer, mask] = call.memory.read_words(new)?;
            let action = SignalAction { handler, flags, restorer, mask };
            self.processes[call.process].actions.insert(signal, action);
        }
        Err(NoResult::Passed)
    }

    pub(in crate::kernel) fn kill(&mut self, call: Call, which: i32, signal: i32) -> Answer {
        let group = match which {
            1.. => {
                let process = self.named_process(call, which as u64)?;
                return self.send_signal(call, Recipient::Process(process), signal, 0);
            }
            -1 => None,
            0 => Some(self.processes[call.process].group),
            _ => Some(which.unsigned_abs()),
        };
        let mut processes = self
            .processes
            .ids(|it| it.node == call.node && group.is_none_or(|group| it.group == group));
        processes.retain(|process| group.is_some() || *process != call.process);
        require(!processes.is_empty(), Errno::ESRCH)?;
        for process in processes {
            self.send_signal(call, Recipient::Process(process), signal, 0)?;
        }
        Ok(0)
    }

    pub(in crate::kernel) fn named_thread(&self, call: Call, id: u64) -> Answer<Recipient> {
        match self.threads.get(&ThreadId(id as u32)) {
            Some(thread) if thread.node == call.node => Ok(Recipient::Thread(ThreadId(id as u32))),
            _ => fail(Errno::ESRCH),
        }
    }

    /// `info` is the address of a `siginfo_t`, or null.
    pub(in crate::kernel) fn send_signal(
        &mut self,
        call: Call,
        to: Recipient,
        signal: i32,
        info: u64,
    ) -> Answer {
        require((0..=MAX_SIGNAL).contains(&signal), Errno::EINVAL)?;
        let (code, value) = match (info, to) {
            (0, Recipient::Process(_)) => (libc::SI_USER, 0),
            (0, Recipient::Thread(_)) => (libc::SI_TKILL, 0),
            _ => call.memory.read_words(info).map(|[_, code, _, value]| (code as i32, value))?,
        };
        self.raise(to, SignalInfo { signal, code, sender: call.process.0, value });
        Ok(0)
    }

    /// Sets the signals that are blocked during a call, unless the address of the set is null.
    pub(in crate::kernel) fn block_signals_in_call(&mut self, call: Call, set: u64) -> Answer<()> {
        if set != 0 && !call.is_retry {
            let [mask] = call.memory.read_words(set)?;
            self.progress(call).mask = Some(mask);
        }
        Ok(())
    }

    pub(in crate::kernel) fn rt_sigsuspend(&mut self, call: Call, set: u64) -> Answer {
        self.block_signals_in_call(call, set)?;
        self.block(call, &[], OnSignal::Fail)
    }

    pub(in crate::kernel) fn rt_sigtimedwait(
        &mut self,
        call: Call,
        [set, result, timeout]: [u64; 3],
    ) -> Answer {
        self.set_timeout(call, read_timespec(call.memory, timeout)?);
        let [set] = call.memory.read_words(set)?;
        match self.take_signal(call.thread, set, set) {
            Some(info) => {
                Ok(call.memory.write_words(result, info.encode()).map(|()| info.signal as u64)?)
            }
            None if self.is_timed_out(call) => fail(Errno::EAGAIN),
            None => self.block(call, &[], OnSignal::Fail),
        }
    }

    pub(in crate::kernel) fn signalfd(
        &mut self,
        call: Call,
        descriptor: u64,
        set: u64,
        flags: u64,
    ) -> Answer {
        let [set] = call.memory.read_words(set)?;
        let kind = FileKind::Signals { process: call.process, set };
        if descriptor as i32 == -1 {
            return Ok(self.open_file(call, kind, flags)?.0);
        }
        let file = self.file(call, descriptor)?;
        require(matches!(self.files[file].kind, FileKind::Signals { .. }), Errno::EINVAL)?;
        self.files[file].kind = kind;
        Ok(descriptor)
    }

    /// The next record of a `signalfd`.
    pub(in crate::kernel) fn read_signal(&mut self, call: Call, set: u64) -> Option<Vec<u8>> {
        self.take_signal(call.thread, set, set).map(SignalInfo::encode_for_file)
    }

    /// Whether one of these signals is pending for a process or one of its threads.
    pub(in crate::kernel) fn has_signal_of(&self, process: ProcessId, set: u64) -> bool {
        let threads = self.processes.get(&process).map_or(&[][..], |process| &process.threads);
        threads.iter().any(|thread| self.pending_set(*thread) & set != 0)
    }
}
