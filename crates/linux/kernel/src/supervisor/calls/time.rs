//! Reading clocks, and sleeping.

use nix::errno::Errno;
use nix::libc;

use crate::kernel::clocks::{ClockKind, Deadline, SECOND};
use crate::kernel::ids::{ProcessId, ThreadId};
use crate::kernel::processor_time::Consumer;
use crate::supervisor::abi::{Time, Timespec};
use crate::supervisor::answer::{Answer, OnSignal, block, fail};
use crate::supervisor::arguments::Ptr;
use crate::supervisor::call::Call;
use crate::supervisor::date_readings;

/// The clocks of a given thread's or process's processor time have negative ids, and this bit says
/// which.
const CLOCK_OF_THREAD: i32 = 4;

/// With these bits the id is that of a device. The bits above all three are the complement of the
/// thread's or process's id.
const CLOCK_OF_FILE: i32 = 3;

/// Whose processor time a clock counts, if it is such a clock and the caller may use it.
pub(super) fn consumer_of(call: &Call<'_>, clock: i32) -> Option<Consumer> {
    let (is_of_thread, id) = match clock {
        libc::CLOCK_PROCESS_CPUTIME_ID => (false, 0),
        libc::CLOCK_THREAD_CPUTIME_ID => (true, 0),
        ..0 if clock & CLOCK_OF_FILE != CLOCK_OF_FILE => {
            (clock & CLOCK_OF_THREAD != 0, call.id_of_pid(!(clock >> 3) as u32))
        }
        _ => return None,
    };
    let processes = &call.kernel.processes;
    match (is_of_thread, id) {
        (true, 0) => Some(Consumer::Thread(call.thread)),
        (false, 0) => Some(Consumer::Process(call.process)),
        (true, _) => {
            let is_own = processes[call.process].threads.contains(&ThreadId(id));
            is_own.then_some(Consumer::Thread(ThreadId(id)))
        }
        (false, _) => {
            let exists = processes.find(call.node, call.pid_of(id)) == Ok(ProcessId(id));
            exists.then_some(Consumer::Process(ProcessId(id)))
        }
    }
}

/// It fails for the clocks of processor time.
pub(super) fn kind_of(clock: i32) -> Result<ClockKind, Errno> {
    match clock {
        libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE | libc::CLOCK_TAI => {
            Ok(ClockKind::RealTime)
        }
        libc::CLOCK_MONOTONIC
        | libc::CLOCK_MONOTONIC_RAW
        | libc::CLOCK_MONOTONIC_COARSE
        | libc::CLOCK_BOOTTIME => Ok(ClockKind::Monotonic),
        _ => Err(Errno::EINVAL),
    }
}

/// It also fails for the clocks that can only be read.
pub(super) fn kind_to_wait_for(clock: i32) -> Result<ClockKind, Errno> {
    match clock {
        libc::CLOCK_MONOTONIC_RAW | libc::CLOCK_MONOTONIC_COARSE | libc::CLOCK_REALTIME_COARSE => {
            Err(Errno::EOPNOTSUPP)
        }
        _ => kind_of(clock),
    }
}

/// In nanoseconds.
pub(super) fn read(call: &mut Call<'_>, clock: i32) -> Answer {
    end_turn(call)?;
    call.kernel.note_clock_reading();
    if kind_of(clock) == Ok(ClockKind::RealTime) {
        date_readings::handle_call(&mut call.kernel.world, call.node);
    }
    let own = call.kernel.processes[call.thread].used.as_nanos();
    match (kind_of(clock), clock) {
        (Ok(kind), _) => Ok(call.read_clock(kind)),
        (_, libc::CLOCK_THREAD_CPUTIME_ID) => Ok(own),
        (_, ..0) if clock & CLOCK_OF_THREAD != 0 => Ok(own),
        (_, libc::CLOCK_PROCESS_CPUTIME_ID | ..0) => {
            Ok(call.kernel.processes.processor_time(call.process))
        }
        (Err(errno), _) => fail(errno),
    }
}

pub(super) fn get<const UNIT: u64>(
    call: &mut Call<'_>,
    clock: i32,
    to: Option<Ptr<Time<UNIT>>>,
) -> Answer {
    let reading = read(call, clock)?;
    call.store(to, Time::of(reading))
}

pub(super) fn resolution(call: &mut Call<'_>, clock: i32, to: Option<Ptr<Timespec>>) -> Answer {
    read(call, clock)?;
    call.store(to, Time::of(1))
}

pub(super) fn seconds(call: &mut Call<'_>, to: Option<Ptr<u64>>) -> Answer {
    let seconds = read(call, libc::CLOCK_REALTIME)? / SECOND;
    call.store(to, seconds).map(|_| seconds)
}

pub(super) fn sleep(
    call: &mut Call<'_>,
    clock: i32,
    flags: i32,
    time: Ptr<Timespec>,
    left: Option<Ptr<Timespec>>,
) -> Answer {
    let is_absolute = flags & libc::TIMER_ABSTIME != 0;
    if !call.is_retry {
        let (clock, time) = (kind_to_wait_for(clock)?, call.load(time)?.nanoseconds()?);
        match is_absolute {
            true => call.progress().deadline = Some(Deadline::Local(clock, time)),
            false => call.set_timeout(Some(time)),
        }
        call.progress().has_slack = !is_absolute && time < SECOND / 1000;
    }
    match call.time_left().unwrap_or(0) {
        0 if call.is_retry => Ok(0),
        0 => end_turn(call),
        time => {
            if !is_absolute && call.has_pending_signals() {
                call.store(left, Time::of(time))?;
            }
            block([], OnSignal::Fail)
        }
    }
}

/// Lets other threads run.
pub(super) fn end_turn(call: &mut Call<'_>) -> Answer {
    call.note_idle();
    call.kernel.scheduler.end_turn();
    Ok(0)
}
