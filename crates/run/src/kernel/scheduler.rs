//! Chooses the thread that runs, lets it take one step, and keeps those that wait.
//!
//! A thread alternates between two kinds of steps: it runs until its next system call, and that
//! call is handled. Another thread may come between any two. A handler that has to wait names what
//! it waits for, and runs again from its start when the thread is woken, so a wake-up without cause
//! does no harm.

use std::collections::BTreeMap;

use nix::errno::Errno;
use quorate_engine::{Nanos, NodeId, NoiseSeed, Stream, WorldTime};

use super::descriptors::FileId;
use super::process::{ProcessId, ThreadId};
use super::syscall_result::{Answer, Call, NoResult};
use super::time::Deadline;
use super::{Event, ExitStatus, Kernel, Notice, Refusal};
use crate::tracee::{MAX_CLOCK_READS, Stop, Stuck};

/// The simulated time from one stop of a thread to the next, however much it computes.
const STEP_TIME: Nanos = Nanos::from_micros(2);
/// After this many calls in a row that changed nothing, a thread is taken to spin.
const MAX_IDLE_CALLS: u32 = 16;
/// The longest pause between two calls of a thread that spins. Without it a simulated second would
/// take a hundred times as long.
const MAX_IDLE_PAUSE: Nanos = Nanos::from_millis(1);
/// A thread that spins on memory pauses for this long, and for twice as long each further time.
const FIRST_SPIN_PAUSE: Nanos = Nanos::from_micros(500);
/// A thread may spin this often in a row, which takes half a simulated minute.
const MAX_SPINS: u32 = 16;

#[derive(Debug)]
pub(super) struct Scheduler {
    runnable: Vec<ThreadId>,
    /// The thread whose turn it is, and how many steps it has left.
    current: Option<(ThreadId, u32)>,
    waiters: BTreeMap<WaitKey, Vec<ThreadId>>,
    chance: Stream,
}

/// Something for which threads wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum WaitKey {
    File(FileId),
    /// An address space, and an address in it.
    Futex(u32, u64),
    /// A child of this process has ended or replaced its program.
    Child(ProcessId),
    Locks(NodeId),
}

/// The effect of a signal handler on a blocked call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OnSignal {
    /// The call begins again if the handler asks for that, and else fails.
    Restart,
    Fail,
    /// The signal has to wait.
    Ignore,
}

/// The state of a system call that is not answered yet.
#[derive(Debug, Default)]
pub(super) struct CallState {
    pub(super) is_retry: bool,
    pub(super) deadline: Option<Deadline>,
    /// The handler's own state, such as the number of bytes written so far.
    pub(super) done: u64,
    /// The signals that are blocked during the call, if they differ from the thread's.
    pub(super) mask: Option<u64>,
    /// Whether the call may end late.
    pub(super) has_slack: bool,
}

/// Why a thread does not run.
#[derive(Debug, Default)]
pub(super) struct Wait {
    pub(super) is_waiting: bool,
    /// Counts the thread's waits, so that the deadline of an earlier one wakes nobody.
    number: u64,
    pub(super) keys: Vec<WaitKey>,
    /// Whether Linux would show the thread as running or as waiting for a disk.
    is_busy: bool,
    idle_calls: u32,
    /// How many of its turns in a row have ended in a loop that only waits.
    spins: u32,
}

impl Scheduler {
    pub(super) fn new(seed: NoiseSeed) -> Scheduler {
        let chance = Stream::new(seed, "scheduler", 0, 0);
        Scheduler { runnable: Vec::new(), current: None, waiters: BTreeMap::new(), chance }
    }

    pub(super) fn add(&mut self, thread: ThreadId) {
        self.runnable.push(thread);
    }

    /// Removes a thread from the runnable ones.
    pub(super) fn remove(&mut self, thread: ThreadId) {
        self.runnable.retain(|other| *other != thread);
        self.current.take_if(|(current, _)| *current == thread);
    }

    pub(super) fn end_turn(&mut self) {
        self.current = None;
    }

    pub(super) fn waiters(&self, key: WaitKey) -> Vec<ThreadId> {
        self.waiters.get(&key).cloned().unwrap_or_default()
    }
}

impl Kernel {
    pub(super) fn choose_thread(&mut self) -> Option<ThreadId> {
        let scheduler = &mut self.scheduler;
        if let Some((thread, steps @ 1..)) = &mut scheduler.current {
            *steps -= 1;
            return Some(*thread);
        }
        while !self.scheduler.runnable.is_empty() {
            let id = *self.scheduler.chance.pick(&self.scheduler.runnable);
            let process = &self.processes[self.threads[id].process];
            let machine = &mut self.machines[process.node.index()];
            if !machine.is_paused && !process.is_stopped {
                let steps = self.scheduler.chance.below(self.config.scheduling.slice.into());
                self.scheduler.current = Some((id, steps as u32));
                return Some(id);
            }
            machine.paused_threads.push(id);
            self.scheduler.remove(id);
        }
        None
    }

    /// Lets the scheduler look again at a machine's threads, after a pause has begun or ended.
    pub(super) fn reconsider_paused(&mut self, node: NodeId) {
        let paused = std::mem::take(&mut self.machine(node).paused_threads);
        self.scheduler
            .runnable
            .extend(paused.into_iter().filter(|id| self.threads.contains_key(id)));
        self.scheduler.end_turn();
    }

    pub(super) fn step(&mut self, id: ThreadId) {
        match self.threads[id].call.is_some() {
            true => self.handle_call(id),
            false => self.resume(id),
        }
        let settings = self.config.scheduling;
        if self.scheduler.current.is_some() && self.scheduler.chance.chance(settings.stall_ppm) {
            // Each order of magnitude is equally likely.
            let limit = settings.longest_stall.as_nanos() >> self.scheduler.chance.below(10);
            let stall = Nanos::from_nanos(self.scheduler.chance.below(limit + 1));
            self.sleep(id, Some(self.now + stall));
            self.set_busy(id);
        }
    }

    fn resume(&mut self, id: ThreadId) {
        self.deliver_signal(id);
        let Some(thread) = self.threads.get_mut(&id) else { return };
        let machine = &self.machines[thread.node.index()];
        let readings = match self.scheduler.chance.chance(self.config.scheduling.preempt_ppm) {
            true => self.scheduler.chance.below(4),
            false => MAX_CLOCK_READS,
        };
        self.pages.set_clocks(machine.monotonic(self.now), machine.real_time(self.now), readings);
        let choose = &mut |count| self.scheduler.chance.below(count);
        let stop = thread.tracee.resume(&mut self.tracer, thread.fault_signal.take(), choose);
        (self.now, self.stops) = (self.now + STEP_TIME, self.stops + 1);
        thread.used += STEP_TIME;
        let registers = &thread.tracee.registers;
        for word in [id.0.into(), registers.orig_rax, registers.rip, registers.rsp] {
            self.hash.mix(word);
        }
        let (process, spins) = (thread.process, std::mem::take(&mut thread.wait.spins));
        match stop {
            Stop::Spinning if spins < MAX_SPINS => {
                thread.wait.spins = spins + 1;
                self.sleep(id, Some(self.now + FIRST_SPIN_PAUSE * (1 << spins)));
            }
            Stop::Spinning => {
                let action = "spins on memory that no other thread changes".to_owned();
                self.refuse(process, action, "look for a deadlock or an endless loop");
            }
            Stop::Call => thread.call = Some(CallState::default()),
            Stop::Signal(signal) => self.handle_trap(id, signal),
            Stop::Gone(status) => self.handle_death(process, status),
            Stop::CallBoundary | Stop::Spawned(_) | Stop::Exec(_) | Stop::Interrupted => {}
        }
    }

    /// Linux has ended a process.
    fn handle_death(&mut self, process: ProcessId, status: i32) {
        match self.tracer.stuck() {
            None => self.end_process(process, ExitStatus(status & !0x80)),
            Some(Stuck::Spinning) => {
                let limit = self.config.spin_limit;
                let action = format!("computes for more than {limit:?} without a system call");
                let remedy = "if it waits for another thread, make it yield or sleep, \
                              and if it has that much to do, raise `spin_limit`";
                self.refuse(process, action, remedy);
            }
            Some(Stuck::Asleep) => {
                let action = "waits for something outside of the simulation".to_owned();
                self.refuse(
                    process,
                    action,
                    "let it use no pipe, terminal or network drive of the host",
                );
            }
        }
    }

    pub(super) fn refuse(&mut self, process: ProcessId, action: String, remedy: &'static str) {
        let (node, program) = (self.processes[process].node, self.processes[process].name.clone());
        self.notices.push_back(Notice::Refused(Refusal { node, program, action, remedy }));
        self.end_process(process, ExitStatus::KILLED);
    }

    fn handle_call(&mut self, id: ThreadId) {
        let thread = &mut self.threads[id];
        let is_retry = thread.call.as_ref().is_some_and(|call| call.is_retry);
        let (process, node, memory) = (thread.process, thread.node, thread.tracee.memory());
        let (number, arguments) = thread.tracee.call();
        let idle_calls = thread.wait.idle_calls;
        let answer =
            self.dispatch(Call { thread: id, process, node, memory, is_retry }, number, arguments);
        let Some(thread) = self.threads.get_mut(&id) else { return };
        match answer {
            Ok(result) => thread.tracee.answer(result as i64),
            Err(NoResult::Failed(errno)) => thread.tracee.answer(-(errno as i64)),
            Err(NoResult::Passed | NoResult::Handled) => {}
            Err(NoResult::Blocked(on_signal)) => return self.suspend_call(id, on_signal),
            Err(NoResult::Refused { action, remedy }) => {
                return self.refuse(process, action, remedy);
            }
        }
        thread.call = None;
        match thread.wait.idle_calls {
            calls if calls == idle_calls => thread.wait.idle_calls = 0,
            calls @ MAX_IDLE_CALLS.. => {
                let pause = STEP_TIME * (1 << ((calls - MAX_IDLE_CALLS) / 4).min(16));
                self.sleep(id, Some(self.now + pause.min(MAX_IDLE_PAUSE)));
            }
            _ => {}
        }
    }

    /// Records a call that changed nothing.
    pub(super) fn note_idle_call(&mut self, call: Call) {
        let wait = &mut self.threads[call.thread].wait;
        wait.idle_calls = wait.idle_calls.saturating_add(1);
    }

    /// Lets a thread wait in its call, unless a signal interrupts that.
    fn suspend_call(&mut self, id: ThreadId, on_signal: OnSignal) {
        if on_signal != OnSignal::Ignore && self.interrupt_call(id, on_signal) {
            return;
        }
        let thread = &mut self.threads[id];
        let progress = thread.call.as_mut().expect("it is in a call");
        (progress.is_retry, thread.wait.idle_calls) = (true, 0);
        let machine = &self.machines[thread.node.index()];
        let mut until = progress.deadline.map(|deadline| deadline.world_time(machine));
        let (has_slack, process) = (progress.has_slack, thread.process);
        for key in &thread.wait.keys {
            self.scheduler.waiters.entry(*key).or_default().push(id);
        }
        if has_slack
            && !self.processes[process]
                .threads
                .iter()
                .any(|other| self.threads[*other].wait.is_busy)
        {
            until = until.map(|until| until + self.config.scheduling.slack);
        }
        self.sleep(id, until);
        if on_signal == OnSignal::Ignore {
            self.set_busy(id);
        }
    }

    /// Ends the slack of the process's other threads. Runtimes poll in short sleeps for a thread
    /// that is held up, and hand its work to another. At all other times the slack saves half of
    /// all stops.
    fn set_busy(&mut self, id: ThreadId) {
        self.threads[id].wait.is_busy = true;
        let mut others = self.processes[self.threads[id].process].threads.clone();
        others.retain(|other| {
            *other != id && self.threads[*other].call.as_ref().is_some_and(|call| call.has_slack)
        });
        others.into_iter().for_each(|other| self.wake(other));
    }

    pub(super) fn sleep(&mut self, id: ThreadId, until: Option<WorldTime>) {
        self.scheduler.remove(id);
        let wait = &mut self.threads[id].wait;
        (wait.is_waiting, wait.number) = (true, wait.number + 1);
        if let Some(until) = until {
            self.events.push(until, Event::Wake(id, wait.number));
        }
    }

    pub(super) fn progress(&mut self, call: Call) -> &mut CallState {
        self.threads[call.thread].call.as_mut().expect("it is in a call")
    }

    /// Ends a handler that has to wait for one of the keys, or for the call's deadline.
    pub(super) fn block<T>(
        &mut self,
        call: Call,
        keys: &[WaitKey],
        on_signal: OnSignal,
    ) -> Answer<T> {
        self.threads[call.thread].wait.keys = keys.to_vec();
        Err(NoResult::Blocked(on_signal))
    }

    /// Like [`Kernel::block`], for a file that may be non-blocking or have a timeout.
    pub(super) fn block_on_file<T>(
        &mut self,
        call: Call,
        file: FileId,
        may_wait: bool,
    ) -> Answer<T> {
        if may_wait && !self.files[file].is_nonblocking() && !self.is_timed_out(call) {
            return self.block(call, &[WaitKey::File(file)], OnSignal::Restart);
        }
        self.note_idle_call(call);
        Err(Errno::EAGAIN.into())
    }

    pub(super) fn wake_all(&mut self, key: WaitKey) {
        self.scheduler.waiters(key).into_iter().for_each(|thread| self.wake(thread));
    }

    /// Makes a thread runnable if it waits.
    pub(super) fn wake(&mut self, id: ThreadId) {
        if self.stop_waiting(id) {
            self.scheduler.add(id);
        }
    }

    /// Returns whether the thread has waited.
    pub(super) fn stop_waiting(&mut self, id: ThreadId) -> bool {
        let wait = &mut self.threads[id].wait;
        for key in wait.keys.drain(..) {
            let Some(waiters) = self.scheduler.waiters.get_mut(&key) else { continue };
            waiters.retain(|waiter| *waiter != id);
            if waiters.is_empty() {
                self.scheduler.waiters.remove(&key);
            }
        }
        wait.is_busy = false;
        std::mem::take(&mut wait.is_waiting)
    }

    pub(super) fn end_wait(&mut self, id: ThreadId, number: u64) {
        if self.threads.get(&id).is_some_and(|thread| thread.wait.number == number) {
            self.wake(id);
        }
    }
}
