//! Finds threads that wait for each other's locks, and describes their stacks.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use quorate_world::WorldTime;
use syscalls::Sysno;

use super::code_map::CodeMap;
use super::tracees::Tracees;
use crate::kernel::Kernel;
use crate::kernel::ids::ThreadId;
use crate::tracee::Tracee;

/// The word of a lock for which threads wait, in the libraries of C, Rust and Go.
const CONTENDED: u32 = 2;
/// Where glibc's mutex has the id of its owner.
const OWNER_OFFSET: u64 = 8;
const MAX_FRAMES: usize = 16;
const MAX_STACKS: usize = 6;

impl Tracees {
    /// The address of the lock for which a thread waits without a timeout, and since when.
    fn awaited_lock(&self, kernel: &Kernel, id: ThreadId) -> Option<(u64, WorldTime)> {
        let (number, [address, _, value, ..]) = self[id].tracee.call();
        let is_lock = number == Sysno::futex.id() as u64 && value as u32 == CONTENDED;
        is_lock.then(|| Some((address, kernel.scheduler.waits_without_deadline(id)?)))?
    }

    /// The thread that has the lock for which another one waits. Only glibc says that.
    pub(super) fn owner(&self, kernel: &Kernel, waiter: ThreadId) -> Option<ThreadId> {
        let (lock, _) = self.awaited_lock(kernel, waiter)?;
        let [owner] = self[waiter].tracee.memory().read_words(lock + OWNER_OFFSET).ok()?;
        let owner =
            ThreadId(kernel.processes.id_of_pid(kernel.processes[waiter].node, owner as u32));
        let process = kernel.processes.thread(owner)?.process;
        (process == kernel.processes[waiter].process).then_some(owner)
    }

    /// The threads that wait in a circle, if this one has just closed it.
    pub(super) fn circle_of(&self, kernel: &Kernel, id: ThreadId) -> Option<Vec<ThreadId>> {
        let mut circle = vec![id];
        loop {
            let owner = self.owner(kernel, circle[circle.len() - 1])?;
            // A thread that waits for itself may use its lock as a semaphore.
            if circle.contains(&owner) {
                return (owner == id && circle.len() > 1).then_some(circle);
            }
            circle.push(owner);
        }
    }

    /// One thread for each lock, in a process in which several locks are awaited since a time.
    pub(super) fn long_waits(&self, kernel: &Kernel, since: WorldTime) -> Option<Vec<ThreadId>> {
        kernel.processes.all().find_map(|(_, process)| {
            let mut locks = BTreeSet::new();
            let is_first = |id: &ThreadId| {
                self.awaited_lock(kernel, *id)
                    .is_some_and(|(lock, began)| began <= since && locks.insert(lock))
            };
            Some(Vec::from_iter(process.threads.iter().copied().filter(is_first)))
                .filter(|it| it.len() > 1)
        })
    }

    /// Further lines for a message, on the threads that compute.
    pub(super) fn stacks_of_loops(&self, kernel: &Kernel) -> String {
        let mut text = String::new();
        for id in kernel.scheduler.threads_in_loops().into_iter().take(MAX_STACKS) {
            let process = &kernel.processes[kernel.processes[id].process];
            let machine = &kernel.world.config.machines[process.node.index()].name;
            let _ = write!(
                text,
                "\n  Thread {} of `{}` on {machine} computes without a system call, in:",
                kernel.processes.shown_id(id),
                process.name
            );
            let mut frames = stack(&self[id].tracee);
            if frames.is_empty() {
                frames.push("an interpreter, or code that was generated at run time".to_owned());
            }
            frames.iter().for_each(|frame| text.extend(["\n    ", frame]));
        }
        if !text.is_empty() {
            text += "\n  Look for an endless loop. If it has that much to do, raise `spin_limit`.";
        }
        text
    }

    /// Further lines for a message.
    pub(super) fn stacks(&self, kernel: &Kernel, threads: &[ThreadId]) -> String {
        let mut text = String::new();
        for id in threads.iter().take(MAX_STACKS) {
            let owner = self.owner(kernel, *id).map(|it| kernel.processes.shown_id(it));
            let owner = owner.map(|it| format!(" for a lock of thread {it}"));
            let waiter = kernel.processes.shown_id(*id);
            let _ = write!(text, "\n  Thread {waiter} waits{}, in:", owner.unwrap_or_default());
            stack(&self[*id].tracee).iter().for_each(|frame| text.extend(["\n    ", frame]));
        }
        text
    }
}

pub(super) fn stack(tracee: &Tracee) -> Vec<String> {
    // A run without breakpoints keeps no map.
    let mut map = CodeMap::default();
    map.update(tracee);
    map.walk_stack(tracee)
        .take(MAX_FRAMES)
        .filter(|(binary, offset)| !binary.is_runtime() || binary.has_symbol(*offset))
        .map(|(binary, offset)| binary.describe(offset))
        .collect()
}
