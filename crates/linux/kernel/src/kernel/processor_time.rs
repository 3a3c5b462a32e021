//! Counts the processor time of threads, and sends the signals of its timers and of its limit.
//!
//! A thread uses [`STEP_TIME`](super::scheduler::STEP_TIME) from one stop to the next. The pauses
//! of a thread that computes, spins or polls count too.
//!
//! Timers of processor time and `RLIMIT_CPU` expire at whole milliseconds.
//!
//! # Limits
//!
//! After `exec`, the clock of the process counts the calling thread's earlier time twice.

use nix::libc;
use quorate_world::Nanos;

use super::clocks::SECOND;
use super::ids::{ProcessId, ThreadId};
use super::signals::{Recipient, SignalInfo};
use super::{Kernel, limits};

/// The thread or the process whose time a clock counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Consumer {
    Process(ProcessId),
    Thread(ThreadId),
}

impl Kernel {
    /// In nanoseconds.
    pub(crate) fn time_used_by(&self, consumer: Consumer) -> u64 {
        match consumer {
            Consumer::Process(process) => self.processes.processor_time(process),
            Consumer::Thread(thread) => self.processes[thread].used.as_nanos(),
        }
    }

    pub(crate) fn charge(&mut self, thread: ThreadId, time: Nanos) {
        self.processes[thread].used += time;
        self.world.machines[self.processes[thread].node.index()].boot.used += time;
        self.timers.charge(self.consumers(thread), time.as_nanos());
    }

    /// Sends the signals that are due by the time of a thread that is about to run. So that thread
    /// takes those of its process, as in Linux, and profilers see who uses the time.
    pub(crate) fn check_processor_time(&mut self, thread: ThreadId) {
        let process = self.processes[thread].process;
        let consumers = self.consumers(thread);
        let pause = self.scheduler.take_busy_pause(thread, self.world.now);
        let is_limited = self.processes[process].limits[limits::CPU].soft != libc::RLIM_INFINITY;
        let is_awaited = is_limited || self.timers.waits_for(consumers);
        if is_awaited || pause > Nanos::ZERO {
            self.charge(thread, pause);
        }
        if !is_awaited {
            return;
        }
        for effect in self.timers.fire_used_up(&mut self.world, consumers) {
            self.apply_timer(effect);
        }
        // A timer's signal may have been SIGKILL.
        if self.processes.thread(thread).is_none() {
            return;
        }
        let seconds = self.processes.processor_time(process) / SECOND;
        if let Some(signal) = self.processes[process].limits.signal_after(seconds) {
            self.raise(Recipient::Process(process), SignalInfo::from_kernel(signal));
        }
    }

    fn consumers(&self, thread: ThreadId) -> [Consumer; 2] {
        [Consumer::Thread(thread), Consumer::Process(self.processes[thread].process)]
    }
}
