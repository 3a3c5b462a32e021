//! Pending signals, and what each process does about them.
//!
//! Linux knows nothing of either. Each thread's mask is among the data of that thread.

use std::collections::{BTreeMap, BTreeSet};

use bytemuck::{Pod, Zeroable};
use nix::libc;

use super::ids::{ProcessId, ThreadId, TimerId};

pub(crate) const MAX_SIGNAL: i32 = 64;
/// From this one on, signals queue up. The others are pending at most once.
pub(crate) const FIRST_REAL_TIME_SIGNAL: i32 = 32;
/// Without a handler these stop a process, if there is job control.
pub(super) const TERMINAL_STOPS: SignalSet =
    bit(libc::SIGTSTP) | bit(libc::SIGTTIN) | bit(libc::SIGTTOU);
/// Without a handler these signals end no process.
const HARMLESS: SignalSet = bit(libc::SIGCHLD)
    | bit(libc::SIGCONT)
    | bit(libc::SIGSTOP)
    | bit(libc::SIGURG)
    | bit(libc::SIGWINCH)
    | TERMINAL_STOPS;

/// No mask holds these, and their actions cannot be changed.
pub(crate) const UNBLOCKABLE: SignalSet = bit(libc::SIGKILL) | bit(libc::SIGSTOP);

pub(crate) type SignalSet = u64;

/// The set that holds only this signal.
pub(crate) const fn bit(signal: i32) -> SignalSet {
    1 << (signal - 1)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Recipient {
    Process(ProcessId),
    Thread(ThreadId),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SignalInfo {
    pub(crate) signal: i32,
    pub(crate) code: i32,
    pub(crate) sender: u32,
    /// The real user of the sender. By default it is that of the recipient.
    pub(crate) user: Option<u32>,
    pub(crate) value: u64,
    /// The timer of `timer_create` that has sent it.
    pub(crate) timer: Option<TimerId>,
    /// How often that has expired again before the signal was taken.
    pub(crate) overruns: u32,
}

impl SignalInfo {
    pub(crate) fn new(signal: i32, code: i32, sender: u32, value: u64) -> SignalInfo {
        SignalInfo { signal, code, sender, user: None, value, timer: None, overruns: 0 }
    }

    pub(crate) fn from_kernel(signal: i32) -> SignalInfo {
        SignalInfo::new(signal, libc::SI_KERNEL, 0, 0)
    }
}

/// Linux's `sigaction`.
#[derive(Clone, Copy, Debug, Default, Pod, Zeroable)]
#[repr(C)]
pub(crate) struct SignalAction {
    pub(crate) handler: usize,
    pub(crate) flags: u64,
    pub(crate) restorer: u64,
    pub(crate) mask: SignalSet,
}

impl SignalAction {
    pub(crate) fn has(self, flag: i32) -> bool {
        self.flags as i32 & flag != 0
    }
}

/// What the delivery of a signal does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Disposition {
    Ignore,
    Terminate,
    /// Unless the process group is orphaned.
    Stop,
    Handle,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Signals {
    actions: BTreeMap<ProcessId, BTreeMap<i32, SignalAction>>,
    pending: BTreeMap<Recipient, Vec<SignalInfo>>,
    /// The inits of containers, which get only the signals that they have asked for.
    protected: BTreeSet<ProcessId>,
}

impl Signals {
    pub(crate) fn action(&self, process: ProcessId, signal: i32) -> SignalAction {
        self.actions.get(&process).and_then(|all| all.get(&signal)).copied().unwrap_or_default()
    }

    pub(super) fn set_action(&mut self, process: ProcessId, signal: i32, action: SignalAction) {
        self.actions.entry(process).or_default().insert(signal, action);
    }

    /// What `SA_RESETHAND` does.
    pub(crate) fn reset_handler(&mut self, process: ProcessId, signal: i32) {
        self.actions.entry(process).or_default().entry(signal).or_default().handler = libc::SIG_DFL;
    }

    pub(super) fn protect(&mut self, init: ProcessId) {
        self.protected.insert(init);
    }

    /// Whether a signal would end or stop the process if that were no init.
    pub(crate) fn is_protected_from(&self, process: ProcessId, signal: i32) -> bool {
        self.protected.contains(&process)
            && (HARMLESS & !UNBLOCKABLE) & bit(signal) == 0
            && self.action(process, signal).handler == libc::SIG_DFL
    }

    pub(crate) fn disposition(&self, process: ProcessId, signal: i32) -> Disposition {
        match self.action(process, signal).handler {
            libc::SIG_IGN => Disposition::Ignore,
            libc::SIG_DFL if self.protected.contains(&process) => Disposition::Ignore,
            libc::SIG_DFL if TERMINAL_STOPS & bit(signal) != 0 => Disposition::Stop,
            libc::SIG_DFL if HARMLESS & bit(signal) != 0 => Disposition::Ignore,
            libc::SIG_DFL => Disposition::Terminate,
            _ => Disposition::Handle,
        }
    }

    /// Whether a process has declared that it will not wait for its children.
    pub(super) fn reaps_by_itself(&self, process: ProcessId) -> bool {
        let action = self.action(process, libc::SIGCHLD);
        action.handler == libc::SIG_IGN || action.has(libc::SA_NOCLDWAIT)
    }

    pub(super) fn fork(&mut self, parent: ProcessId, child: ProcessId) {
        self.actions.insert(child, self.actions.get(&parent).cloned().unwrap_or_default());
    }

    /// A new program has no handlers and no timers. Its only thread keeps the signals of the one that has asked
    /// for it.
    pub(super) fn exec(&mut self, process: ProcessId, caller: ThreadId) {
        let actions = self.actions.entry(process).or_default();
        actions.retain(|_, action| action.handler == libc::SIG_IGN);
        let ignore = SignalAction { handler: libc::SIG_IGN, ..SignalAction::default() };
        actions.values_mut().for_each(|action| *action = ignore);
        if let Some(pending) = self.pending.remove(&Recipient::Thread(caller)) {
            self.pending.insert(Recipient::Thread(process.first_thread()), pending);
        }
        for recipient in [Recipient::Process(process), Recipient::Thread(process.first_thread())] {
            self.pending.entry(recipient).or_default().retain(|info| info.timer.is_none());
        }
    }

    /// Forgets a thread or a process that has ended.
    pub(super) fn forget(&mut self, recipient: Recipient) {
        self.pending.remove(&recipient);
        if let Recipient::Process(process) = recipient {
            self.actions.remove(&process);
            self.protected.remove(&process);
        }
    }

    pub(super) fn add(&mut self, recipient: Recipient, info: SignalInfo) {
        let pending = self.pending.entry(recipient).or_default();
        // Each timer has a place of its own in the queue.
        if info.signal >= FIRST_REAL_TIME_SIGNAL
            || info.timer.is_some()
            || pending.iter().all(|other| other.signal != info.signal)
        {
            pending.push(info);
        }
    }

    /// The pending signals, without those of timers.
    pub(super) fn count(&self, recipient: Recipient) -> usize {
        self.pending.get(&recipient).into_iter().flatten().filter(|it| it.timer.is_none()).count()
    }

    /// The signals that are pending for a thread or for its process.
    pub(crate) fn pending(&self, thread: ThreadId, process: ProcessId) -> SignalSet {
        self.pending_for(Recipient::Thread(thread)) | self.pending_for(Recipient::Process(process))
    }

    pub(crate) fn pending_for(&self, recipient: Recipient) -> SignalSet {
        let pending = self.pending.get(&recipient).into_iter().flatten();
        pending.fold(0, |set, info| set | bit(info.signal))
    }

    /// Those of the pending signals whose delivery would do anything.
    pub(crate) fn pending_with_effect(&self, thread: ThreadId, process: ProcessId) -> SignalSet {
        let pending = self.pending(thread, process);
        let has_effect = |signal: &i32| {
            pending & bit(*signal) != 0 && self.disposition(process, *signal) != Disposition::Ignore
        };
        (1..=MAX_SIGNAL).filter(has_effect).fold(0, |set, signal| set | bit(signal))
    }

    /// Drops the signal of a timer that is set anew or deleted.
    pub(crate) fn withdraw(&mut self, timer: TimerId) {
        self.pending.values_mut().for_each(|queue| queue.retain(|it| it.timer != Some(timer)));
    }

    /// Takes the lowest pending signal that is in `set`.
    pub(super) fn take(&mut self, recipient: Recipient, set: SignalSet) -> Option<SignalInfo> {
        let pending = self.pending.get_mut(&recipient)?;
        let wanted = pending.iter().enumerate().filter(|(_, info)| set & bit(info.signal) != 0);
        let (position, _) = wanted.min_by_key(|(_, info)| info.signal)?;
        Some(pending.remove(position))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PROCESS: ProcessId = ProcessId(101);

    #[test]
    fn only_real_time_signals_queue_up() {
        let (mut signals, to) = (Signals::default(), Recipient::Process(PROCESS));
        for signal in [40, libc::SIGUSR1, libc::SIGUSR1, 40] {
            signals.add(to, SignalInfo::from_kernel(signal));
        }
        assert_eq!(signals.pending(ThreadId(102), PROCESS), bit(libc::SIGUSR1) | bit(40));
        assert_eq!(signals.take(to, bit(libc::SIGTERM)), None);
        let taken = std::iter::from_fn(|| signals.take(to, SignalSet::MAX)).map(|it| it.signal);
        assert_eq!(Vec::from_iter(taken), [libc::SIGUSR1, 40, 40]);
    }

    #[test]
    fn a_new_program_has_no_handlers_and_ignores_what_the_old_one_did() {
        let (mut signals, child) = (Signals::default(), ProcessId(102));
        let action = |handler| SignalAction { handler, ..SignalAction::default() };
        signals.set_action(PROCESS, libc::SIGTERM, action(0x4000));
        signals.set_action(PROCESS, libc::SIGPIPE, action(libc::SIG_IGN));
        signals.fork(PROCESS, child);
        signals.exec(child, child.first_thread());
        let of = |it| [libc::SIGTERM, libc::SIGPIPE].map(|signal| signals.disposition(it, signal));
        assert_eq!(of(PROCESS), [Disposition::Handle, Disposition::Ignore]);
        assert_eq!(of(child), [Disposition::Terminate, Disposition::Ignore]);
    }
}
