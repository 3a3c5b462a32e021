//! Reading clocks, and sleeping.

use nix::errno::Errno;
use nix::libc;
use quorate_engine::{LocalTime, Nanos, WorldTime};

use super::Kernel;
use super::machine::Machine;
use super::process::ProcessId;
use super::scheduler::OnSignal;
use super::syscall_result::{Answer, Call, fail, has};
use crate::tracee::Memory;

pub(super) const SECOND: u64 = 1_000_000_000;
/// The clocks of a given thread's or process's processor time have negative ids, and this bit says
/// which.
const CLOCK_OF_THREAD: i32 = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ClockKind {
    Monotonic,
    RealTime,
}

/// When something is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Deadline {
    /// When one of the machine's clocks shows this reading.
    Local(ClockKind, u64),
    World(WorldTime),
}

impl ClockKind {
    /// `None` for the clocks of processor time.
    pub(super) fn of(id: u64) -> Option<ClockKind> {
        match id as i32 {
            libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE | libc::CLOCK_TAI => {
                Some(ClockKind::RealTime)
            }
            libc::CLOCK_MONOTONIC
            | libc::CLOCK_MONOTONIC_RAW
            | libc::CLOCK_MONOTONIC_COARSE
            | libc::CLOCK_BOOTTIME => Some(ClockKind::Monotonic),
            _ => None,
        }
    }

    pub(super) fn at(self, reading: u64) -> Deadline {
        Deadline::Local(self, reading)
    }

    pub(super) fn read(self, machine: &Machine, now: WorldTime) -> u64 {
        match self {
            ClockKind::Monotonic => machine.monotonic(now),
            ClockKind::RealTime => machine.real_time(now),
        }
    }
}

impl Deadline {
    /// When it is due, unless the machine's clocks change before.
    pub(super) fn world_time(self, machine: &Machine) -> WorldTime {
        let monotonic = match self {
            Deadline::World(time) => return time,
            Deadline::Local(ClockKind::Monotonic, reading) => reading,
            Deadline::Local(ClockKind::RealTime, reading) => {
                reading.saturating_sub(machine.real_time_ahead)
            }
        };
        machine.clock.world_at(LocalTime::from_nanos(monotonic))
    }

    /// The nanoseconds until it is due.
    pub(super) fn left(self, machine: &Machine, now: WorldTime) -> u64 {
        match self {
            Deadline::World(time) => time.since(now).as_nanos(),
            Deadline::Local(clock, reading) => reading.saturating_sub(clock.read(machine, now)),
        }
    }
}

/// The nanoseconds of a `timespec` or, with a `unit` of 1000, of a `timeval`.
pub(super) fn nanoseconds([seconds, fraction]: [u64; 2], unit: u64) -> Result<u64, Errno> {
    match (seconds as i64) >= 0 && fraction < SECOND / unit {
        true => Ok(seconds.saturating_mul(SECOND).saturating_add(fraction * unit)),
        false => Err(Errno::EINVAL),
    }
}

/// The fields of a `timespec` or, with a `unit` of 1000, of a `timeval`.
pub(super) fn time_fields(nanoseconds: u64, unit: u64) -> [u64; 2] {
    [nanoseconds / SECOND, nanoseconds % SECOND / unit]
}

/// `None` for a null pointer.
pub(super) fn read_timespec(memory: Memory, address: u64) -> Result<Option<u64>, Errno> {
    (address != 0).then(|| nanoseconds(memory.read_words(address)?, 1)).transpose()
}

impl Kernel {
    /// Sets the call's deadline, at its first attempt.
    pub(super) fn set_timeout(&mut self, call: Call, timeout: Option<u64>) {
        if !call.is_retry {
            let now = self.machines[call.node.index()].monotonic(self.now);
            let deadline =
                timeout.map(|timeout| ClockKind::Monotonic.at(now.saturating_add(timeout)));
            self.progress(call).deadline = deadline;
        }
    }

    /// The nanoseconds until the call's deadline.
    pub(super) fn time_left(&mut self, call: Call) -> Option<u64> {
        let deadline = self.progress(call).deadline?;
        Some(deadline.left(&self.machines[call.node.index()], self.now))
    }

    pub(super) fn is_timed_out(&mut self, call: Call) -> bool {
        self.time_left(call) == Some(0)
    }

    /// The simulated processor time of a process.
    pub(super) fn processor_time(&self, process: ProcessId) -> u64 {
        let process = &self.processes[process];
        let threads = process.threads.iter().map(|thread| self.threads[*thread].used);
        threads.fold(process.used, Nanos::saturating_add).as_nanos()
    }

    pub(super) fn read_clock(&mut self, call: Call, id: u64) -> Answer {
        self.note_idle_call(call);
        self.scheduler.end_turn();
        let own = self.threads[call.thread].used.as_nanos();
        match (ClockKind::of(id), id as i32) {
            (Some(clock), _) => Ok(clock.read(&self.machines[call.node.index()], self.now)),
            (None, libc::CLOCK_THREAD_CPUTIME_ID) => Ok(own),
            (None, id @ ..0) if id & CLOCK_OF_THREAD != 0 => Ok(own),
            (None, libc::CLOCK_PROCESS_CPUTIME_ID | ..0) => Ok(self.processor_time(call.process)),
            _ => fail(Errno::EINVAL),
        }
    }

    /// Writes a clock's reading as a `timespec` or, with a `unit` of 1000, as a `timeval`.
    pub(super) fn clock_gettime(&mut self, call: Call, id: u64, address: u64, unit: u64) -> Answer {
        call.memory.write_words(address, time_fields(self.read_clock(call, id)?, unit))?;
        Ok(0)
    }

    pub(super) fn time(&mut self, call: Call, address: u64) -> Answer {
        let seconds = self.read_clock(call, libc::CLOCK_REALTIME as u64)? / SECOND;
        call.memory.write_words(address, [seconds])?;
        Ok(seconds)
    }

    pub(super) fn clock_nanosleep(
        &mut self,
        call: Call,
        [id, flags, time, left]: [u64; 4],
    ) -> Answer {
        let is_absolute = has(flags, libc::TIMER_ABSTIME);
        if !call.is_retry {
            let clock = ClockKind::of(id).ok_or(Errno::EINVAL)?;
            let time = read_timespec(call.memory, time)?.ok_or(Errno::EFAULT)?;
            match is_absolute {
                true => self.progress(call).deadline = Some(clock.at(time)),
                false => self.set_timeout(call, Some(time)),
            }
            self.progress(call).has_slack = !is_absolute && time < SECOND / 1000;
        }
        match self.time_left(call).unwrap_or(0) {
            0 if call.is_retry => Ok(0),
            0 => self.sched_yield(call),
            time => {
                if !is_absolute && self.has_pending_signals(call.thread) {
                    call.memory.write_words(left, time_fields(time, 1))?;
                }
                self.block(call, &[], OnSignal::Fail)
            }
        }
    }

    pub(super) fn sched_yield(&mut self, call: Call) -> Answer {
        self.note_idle_call(call);
        self.scheduler.end_turn();
        Ok(0)
    }
}
