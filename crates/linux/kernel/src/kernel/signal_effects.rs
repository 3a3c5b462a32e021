//! Sends and takes signals, with what that does to threads, files and timers.

use nix::libc;

use super::ids::{ProcessId, ThreadId};
use super::notices::ExitStatus;
use super::processes::Process;
use super::scheduler::WaitKey;
use super::signals::{
    Disposition, MAX_SIGNAL, Recipient, SignalAction, SignalInfo, SignalSet, TERMINAL_STOPS,
    UNBLOCKABLE, bit,
};
use super::{Kernel, limits};

impl Kernel {
    /// Sends a signal, if its recipient still exists.
    pub(crate) fn raise(&mut self, recipient: Recipient, info: SignalInfo) {
        let id = match recipient {
            Recipient::Process(process) => Some(process),
            Recipient::Thread(thread) => self.processes.thread(thread).map(|it| it.process),
        };
        let is_alive = |id: &ProcessId| self.processes.get(*id).is_some_and(|it| it.is_alive());
        let Some(id) = id.filter(is_alive) else { return };
        self.drop_opposite_signals(id, info.signal);
        match info.signal {
            libc::SIGKILL => return self.end_process(id, ExitStatus::KILLED),
            libc::SIGSTOP => return self.set_stopped(id, Some(libc::SIGSTOP)),
            libc::SIGCONT => self.set_stopped(id, None),
            1..=MAX_SIGNAL => {}
            _ => return,
        }
        if self.is_dropped_by_init(id, recipient, info) {
            return;
        }
        self.signals.add(recipient, info);
        match recipient {
            Recipient::Thread(thread) => self.scheduler.wake(thread),
            Recipient::Process(_) => {
                self.processes[id].threads.iter().for_each(|thread| self.scheduler.wake(*thread));
            }
        }
        for file in self.descriptors.signal_files(id) {
            self.notify(file, libc::EPOLLIN);
        }
    }

    /// Of a signal to stop and one to go on, only the later stays pending.
    fn drop_opposite_signals(&mut self, id: ProcessId, signal: i32) {
        let opposite = match signal {
            libc::SIGCONT => TERMINAL_STOPS,
            libc::SIGSTOP | libc::SIGTSTP | libc::SIGTTIN | libc::SIGTTOU => bit(libc::SIGCONT),
            _ => return,
        };
        for thread in self.processes[id].threads.clone() {
            self.drop_signals(thread, opposite);
        }
    }

    /// A blocked signal stays, since an init may wait for it or get a handler meanwhile.
    fn is_dropped_by_init(&self, id: ProcessId, recipient: Recipient, info: SignalInfo) -> bool {
        let (Recipient::Process(ProcessId(thread)) | Recipient::Thread(ThreadId(thread))) =
            recipient;
        self.signals.is_protected_from(id, info.signal)
            && info.timer.is_none()
            && self.processes[ThreadId(thread)].mask & bit(info.signal) == 0
    }

    /// The user that the signals of a process name.
    pub(crate) fn sending_user(&self, id: ProcessId) -> Option<u32> {
        self.processes.get(id).map(|sender| sender.credentials.user.real)
    }

    /// Stops a process by a signal, or lets it go on.
    pub(crate) fn set_stopped(&mut self, id: ProcessId, signal: Option<i32>) {
        let is_stopped = signal.is_some();
        let process = &mut self.processes[id];
        if std::mem::replace(&mut process.is_stopped, is_stopped) == is_stopped {
            return;
        }
        let change = signal.map_or(ExitStatus::CONTINUED, ExitStatus::stopped_by);
        process.change = Some(change);
        for thread in &process.threads {
            if let Some(call) = self.scheduler.call(*thread).filter(|call| call.is_retry) {
                call.was_stopped = true;
                self.scheduler.wake(*thread);
            }
        }
        self.scheduler.reconsider_paused(process.node);
        let Some(parent) = process.parent else { return };
        self.scheduler.wake_all(WaitKey::Child(parent));
        if !self.signals.action(parent, libc::SIGCHLD).has(libc::SA_NOCLDSTOP) {
            let pid = self.processes.pid_of(self.processes[id].node, id.0);
            self.raise(Recipient::Process(parent), change.as_signal(pid));
        }
    }

    /// Sends the signal of a timer that has expired. One that would be ignored is not sent, so the
    /// timer rests.
    pub(super) fn raise_for_timer(&mut self, owner: ProcessId, to: Recipient, info: SignalInfo) {
        let (Recipient::Process(ProcessId(id)) | Recipient::Thread(ThreadId(id))) = to;
        let mask = self.processes.thread(ThreadId(id)).map_or(0, |thread| thread.mask);
        let is_ignored = self.signals.action(owner, info.signal).handler == libc::SIG_IGN;
        if !is_ignored || mask & bit(info.signal) != 0 {
            self.raise(to, info);
        }
    }

    /// Takes the lowest pending signal that is in `set`. A timer that has sent it goes on.
    pub(crate) fn take_signal(&mut self, from: Recipient, set: SignalSet) -> Option<SignalInfo> {
        let mut info = self.signals.take(from, set)?;
        if let Some(timer) = info.timer {
            self.timers.take_expirations(&mut self.world, timer);
            info.overruns = self.timers.overruns(timer);
        }
        // The signal of `setitimer` may have merged with one from elsewhere.
        if let (Recipient::Process(process), libc::SIGALRM) = (from, info.signal)
            && let Some(alarm) = self.processes[process].interval_timers[libc::ITIMER_REAL as usize]
        {
            self.timers.take_expirations(&mut self.world, alarm);
        }
        Some(info)
    }

    /// A signal that is ignored from now on is no longer pending for the process or its threads.
    pub(crate) fn set_action(&mut self, process: ProcessId, signal: i32, action: SignalAction) {
        let was_ignored = self.signals.action(process, signal).handler == libc::SIG_IGN;
        self.signals.set_action(process, signal, action);
        if was_ignored {
            // Those of `timer_create` go on, but that of `setitimer` rests until it is set again.
            for (timer, recipient, info) in self.timers.resting(process, signal) {
                self.signals.withdraw(timer);
                self.raise(recipient, info);
            }
        }
        if self.signals.disposition(process, signal) == Disposition::Ignore
            && !self.signals.is_protected_from(process, signal)
        {
            for thread in self.processes[process].threads.clone() {
                self.drop_signals(thread, bit(signal));
            }
        }
    }

    /// Delivers those of a thread's pending signals in `set` that have no effect.
    pub(crate) fn drop_ignored_signals(&mut self, thread: ThreadId, set: SignalSet) {
        let process = self.processes[thread].process;
        self.drop_signals(thread, set & !self.signals.pending_with_effect(thread, process));
    }

    fn drop_signals(&mut self, thread: ThreadId, set: SignalSet) {
        for from in [Recipient::Thread(thread), Recipient::Process(self.processes[thread].process)]
        {
            while self.take_signal(from, set).is_some() {}
        }
    }

    /// Changes the signals that a thread blocks. The other threads take over those of the process
    /// that were left to it.
    pub(crate) fn set_mask(&mut self, id: ThreadId, mask: SignalSet) {
        let thread = &mut self.processes[id];
        let added = mask & !thread.mask;
        thread.mask = mask & !UNBLOCKABLE;
        let process = thread.process;
        if added & self.signals.pending(id, process) != 0 {
            let others = self.processes[process].threads.iter().filter(|it| **it != id);
            others.for_each(|other| self.scheduler.wake(*other));
        }
    }

    /// Whether `RLIMIT_SIGPENDING` lets a process have another queued signal or another timer.
    pub(crate) fn has_room_for_signal(&self, id: ProcessId) -> bool {
        let count = |(id, process): (ProcessId, &Process)| {
            let threads = process.threads.iter().map(|thread| Recipient::Thread(*thread));
            let queues = threads.chain([Recipient::Process(id)]);
            queues.map(|queue| self.signals.count(queue)).sum::<usize>() + self.timers.count_of(id)
        };
        let used = self.processes.of_same_user(id).map(count).sum::<usize>();
        (used as u64) < self.processes[id].limits[limits::SIGPENDING].soft
    }
}
