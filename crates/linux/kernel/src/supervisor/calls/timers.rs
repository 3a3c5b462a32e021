//! The calls that create, set and read timers. A setting is an interval and a time.

use bytemuck::{Pod, Zeroable};
use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::libc;

use super::time::{consumer_of, kind_of, kind_to_wait_for};
use crate::kernel::clocks::{ClockKind, SECOND};
use crate::kernel::descriptors::FileKind;
use crate::kernel::ids::{ThreadId, TimerId};
use crate::kernel::processor_time::Consumer;
use crate::kernel::signals::{MAX_SIGNAL, Recipient, SignalInfo};
use crate::kernel::timers::{Effect, Setting, TimerClock};
use crate::supervisor::abi::{Time, Timespec, Timeval};
use crate::supervisor::answer::{Answer, done, fail, require};
use crate::supervisor::arguments::{Fd, Ptr};
use crate::supervisor::call::Call;

/// The beginning of a `sigevent`.
#[derive(Clone, Copy, Debug, Pod, Zeroable)]
#[repr(C, packed)]
pub(super) struct SignalEvent {
    value: u64,
    signal: i32,
    how: i32,
    thread: u32,
}

pub(super) fn get<const UNIT: u64>(
    call: &mut Call<'_>,
    id: TimerId,
    to: Option<Ptr<[Time<UNIT>; 2]>>,
) -> Answer {
    let Setting { time, interval } = call.kernel.timers.get(&call.kernel.world, id);
    call.store(to, [interval, time].map(Time::of))
}

fn load_setting<const UNIT: u64>(call: &Call<'_>, from: Ptr<[Time<UNIT>; 2]>) -> Answer<Setting> {
    let [interval, time] = call.load(from)?.map(Time::nanoseconds);
    Ok(Setting { interval: interval?, time: time? })
}

/// The timer is set even if its old setting cannot be written.
fn set<const UNIT: u64>(
    call: &mut Call<'_>,
    id: TimerId,
    flags: i32,
    new: Setting,
    old: Option<Ptr<[Time<UNIT>; 2]>>,
) -> Answer {
    let stored = get(call, id, old);
    call.kernel.timers.set(&mut call.kernel.world, id, new, flags & libc::TIMER_ABSTIME != 0);
    stored
}

pub(super) fn create_file(call: &mut Call<'_>, clock: i32, flags: OFlag) -> Answer {
    require((OFlag::O_CLOEXEC | OFlag::O_NONBLOCK).contains(flags), Errno::EINVAL)?;
    require(
        [libc::CLOCK_REALTIME, libc::CLOCK_MONOTONIC, libc::CLOCK_BOOTTIME].contains(&clock),
        Errno::EINVAL,
    )?;
    let (clock, id) = (kind_of(clock)?, TimerId(call.kernel.world.new_id()));
    let file = call.kernel.open(call.node, FileKind::Timer(id), flags | OFlag::O_RDWR);
    call.kernel.timers.add(id, call.node, TimerClock::Machine(clock), Effect::Readable(file));
    call.add_descriptor(file, flags)
}

pub(super) fn set_file(
    call: &mut Call<'_>,
    fd: Fd,
    flags: i32,
    new: Ptr<[Timespec; 2]>,
    old: Option<Ptr<[Timespec; 2]>>,
) -> Answer {
    const REPORTS_JUMPS: i32 = libc::TFD_TIMER_ABSTIME | libc::TFD_TIMER_CANCEL_ON_SET;
    let new = load_setting(call, new)?;
    require(flags & !REPORTS_JUMPS == 0, Errno::EINVAL)?;
    let id = of_file(call, fd)?;
    call.kernel.timers.report_jumps(id, flags == REPORTS_JUMPS);
    set(call, id, flags, new, old)?;
    done(if new.time > 0 { call.kernel.timers.take_jump(id) } else { Ok(()) })
}

pub(super) fn of_file(call: &Call<'_>, fd: Fd) -> Answer<TimerId> {
    match call.kernel.descriptors[call.file(fd)?].kind {
        FileKind::Timer(id) => Ok(id),
        _ => fail(Errno::EINVAL),
    }
}

/// A timer of `alarm` and `setitimer`. All processor time counts as the user's, as in `getrusage`.
pub(super) fn of_alarm(call: &mut Call<'_>, which: i32) -> Answer<TimerId> {
    let owner = call.process;
    let (clock, signal) = match which {
        libc::ITIMER_REAL => (TimerClock::Machine(ClockKind::Monotonic), libc::SIGALRM),
        libc::ITIMER_VIRTUAL => (processor_clock(call, Consumer::Process(owner)), libc::SIGVTALRM),
        libc::ITIMER_PROF => (processor_clock(call, Consumer::Process(owner)), libc::SIGPROF),
        _ => return fail(Errno::EINVAL),
    };
    if let Some(id) = call.caller().interval_timers[which as usize] {
        return Ok(id);
    }
    let id = TimerId(call.kernel.world.new_id());
    let recipient = Recipient::Process(owner);
    let info = SignalInfo::from_kernel(signal);
    call.kernel.timers.add(id, call.node, clock, Effect::Signal { owner, recipient, info });
    Ok(*call.caller().interval_timers[which as usize].insert(id))
}

fn processor_clock(call: &Call<'_>, consumer: Consumer) -> TimerClock {
    TimerClock::Processor(consumer, call.kernel.time_used_by(consumer))
}

/// Without a setting it switches the timer off.
pub(super) fn set_alarm(
    call: &mut Call<'_>,
    which: i32,
    new: Option<Ptr<[Timeval; 2]>>,
    old: Option<Ptr<[Timeval; 2]>>,
) -> Answer {
    let new = new.map_or(Ok(Setting { time: 0, interval: 0 }), |new| load_setting(call, new))?;
    let id = of_alarm(call, which)?;
    set(call, id, 0, new, old)
}

pub(super) fn alarm(call: &mut Call<'_>, seconds: u32) -> Answer {
    let id = of_alarm(call, libc::ITIMER_REAL)?;
    let (timers, world) = (&mut call.kernel.timers, &mut call.kernel.world);
    let left = timers.get(world, id).time;
    timers.set(world, id, Setting { time: u64::from(seconds) * SECOND, interval: 0 }, false);
    // Linux rounds to the nearest second, but never down to none.
    Ok(((left + SECOND / 2) / SECOND).max((left > 0).into()))
}

pub(super) fn create(
    call: &mut Call<'_>,
    clock: i32,
    event: Option<Ptr<SignalEvent>>,
    result: Ptr<u32>,
) -> Answer {
    let clock = match consumer_of(call, clock) {
        Some(consumer) => processor_clock(call, consumer),
        None => TimerClock::Machine(kind_to_wait_for(clock)?),
    };
    let id = TimerId(call.kernel.world.new_id());
    let owner = call.process;
    let number = call.caller().timers_created;
    require(call.kernel.has_room_for_signal(owner), Errno::EAGAIN)?;
    let alarm = SignalEvent {
        value: number.into(),
        signal: libc::SIGALRM,
        how: libc::SIGEV_SIGNAL,
        thread: 0,
    };
    let SignalEvent { value, signal, how, thread } = event.map_or(Ok(alarm), |it| call.load(it))?;
    let thread = ThreadId(call.id_of_pid(thread));
    let (signal, recipient) = match how {
        libc::SIGEV_NONE => (0, Recipient::Process(owner)),
        _ if !(1..=MAX_SIGNAL).contains(&signal) => return fail(Errno::EINVAL),
        libc::SIGEV_THREAD_ID if call.caller().threads.contains(&thread) => {
            (signal, Recipient::Thread(thread))
        }
        libc::SIGEV_SIGNAL | libc::SIGEV_THREAD => (signal, Recipient::Process(owner)),
        _ => return fail(Errno::EINVAL),
    };
    let info =
        SignalInfo { timer: Some(id), ..SignalInfo::new(signal, libc::SI_TIMER, number, value) };
    call.store(result, number)?;
    call.caller().timers_created += 1;
    call.kernel.timers.add(id, call.node, clock, Effect::Signal { owner, recipient, info });
    Ok(0)
}

pub(super) fn own(call: &Call<'_>, number: u32) -> Answer<TimerId> {
    Ok(call.kernel.timers.find(call.process, number).ok_or(Errno::EINVAL)?)
}

pub(super) fn set_own(
    call: &mut Call<'_>,
    number: u32,
    flags: i32,
    new: Option<Ptr<[Timespec; 2]>>,
    old: Option<Ptr<[Timespec; 2]>>,
) -> Answer {
    let new = load_setting(call, new.ok_or(Errno::EINVAL)?)?;
    let id = own(call, number)?;
    call.kernel.signals.withdraw(id);
    set(call, id, flags, new, old)
}

pub(super) fn delete(call: &mut Call<'_>, number: u32) -> Answer {
    let id = own(call, number)?;
    call.kernel.signals.withdraw(id);
    call.kernel.timers.remove(id);
    Ok(0)
}
