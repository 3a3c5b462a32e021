//! Timers that send a signal or make a file readable.

use nix::errno::Errno;
use nix::libc;
use quorate_engine::NodeId;

use super::descriptors::{FileId, FileKind};
use super::process::{ProcessId, Recipient, SignalInfo, ThreadId};
use super::syscall_result::{Answer, Call, fail, has};
use super::time::{ClockKind, Deadline, SECOND, nanoseconds, time_fields};
use super::{Event, Kernel};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct TimerId(u32);

#[derive(Debug)]
pub(super) struct Timer {
    node: NodeId,
    clock: ClockKind,
    due: Option<Deadline>,
    interval: u64,
    /// How often it has expired since it was set or read.
    pub(super) expirations: u64,
    /// Counts the events queued for this timer. Only the last one is valid.
    setting: u64,
    effect: Effect,
}

#[derive(Clone, Copy, Debug)]
enum Effect {
    Readable(FileId),
    Signal(ProcessId, Recipient, SignalInfo),
}

impl Kernel {
    fn add_timer(&mut self, id: TimerId, node: NodeId, clock: ClockKind, effect: Effect) {
        let timer =
            Timer { node, clock, due: None, interval: 0, expirations: 0, setting: 0, effect };
        self.timers.insert(id, timer);
    }

    fn queue_timer(&mut self, id: TimerId) {
        let timer = &mut self.timers[id];
        timer.setting += 1;
        if let Some(due) = timer.due {
            let machine = &self.machines[timer.node.index()];
            self.events.push(due.world_time(machine), Event::Timer(id, timer.setting));
        }
    }

    /// Works out again when a machine's timers and waits are due, after its clocks have changed.
    pub(super) fn follow_clocks(&mut self, node: NodeId) {
        self.timers.ids(|timer| timer.node == node).into_iter().for_each(|id| self.queue_timer(id));
        let threads = self.threads.ids(|thread| {
            thread.node == node && thread.call.as_ref().is_some_and(|call| call.deadline.is_some())
        });
        threads.into_iter().for_each(|thread| self.wake(thread));
    }

    pub(super) fn fire_timer(&mut self, id: TimerId, setting: u64) {
        let Some(timer) = self.timers.get_mut(&id).filter(|timer| timer.setting == setting) else {
            return;
        };
        let Some(Deadline::Local(clock, due)) = timer.due else { return };
        let late = clock.read(&self.machines[timer.node.index()], self.now).saturating_sub(due);
        let times = 1 + late.checked_div(timer.interval).unwrap_or(0);
        timer.expirations += times;
        timer.due =
            (timer.interval > 0).then(|| clock.at(due.saturating_add(times * timer.interval)));
        let effect = timer.effect;
        self.queue_timer(id);
        match effect {
            Effect::Readable(file) => self.notify(file, libc::EPOLLIN),
            Effect::Signal(_, recipient, info) => self.raise(recipient, info),
        }
    }

    /// Removes the timers that send signals to a process, except `keep`.
    pub(super) fn remove_timers(&mut self, process: ProcessId, keep: Option<TimerId>) {
        let is_its =
            |timer: &Timer| matches!(timer.effect, Effect::Signal(owner, ..) if owner == process);
        self.timers.retain(|id, timer| !is_its(timer) || Some(*id) == keep);
    }

    /// A timer's interval and the time that is left, as an `itimerspec` or, with a `unit` of 1000,
    /// an `itimerval`.
    fn timer_fields(&self, id: TimerId, unit: u64) -> [u64; 4] {
        let timer = &self.timers[id];
        let left =
            timer.due.map_or(0, |due| due.left(&self.machines[timer.node.index()], self.now));
        let ([a, b], [c, d]) = (time_fields(timer.interval, unit), time_fields(left, unit));
        [a, b, c, d]
    }

    fn arm_timer(&mut self, id: TimerId, time: u64, interval: u64, is_absolute: bool) {
        let timer = &mut self.timers[id];
        let now = self.machines[timer.node.index()].monotonic(self.now);
        timer.due = (time > 0).then(|| match is_absolute {
            true => timer.clock.at(time),
            false => ClockKind::Monotonic.at(now.saturating_add(time)),
        });
        (timer.interval, timer.expirations) = (interval, 0);
        self.queue_timer(id);
    }

    pub(super) fn get_timer(&mut self, call: Call, id: TimerId, address: u64, unit: u64) -> Answer {
        call.memory.write_words(address, self.timer_fields(id, unit))?;
        Ok(0)
    }

    pub(super) fn set_timer(
        &mut self,
        call: Call,
        id: TimerId,
        [flags, new, old]: [u64; 3],
        unit: u64,
    ) -> Answer {
        let [a, b, c, d] = call.memory.read_words(new)?;
        let (interval, time) = (nanoseconds([a, b], unit)?, nanoseconds([c, d], unit)?);
        self.get_timer(call, id, old, unit)?;
        self.arm_timer(id, time, interval, has(flags, libc::TIMER_ABSTIME));
        Ok(0)
    }

    pub(super) fn timerfd_create(&mut self, call: Call, clock: u64, flags: u64) -> Answer {
        let (clock, id) = (ClockKind::of(clock).ok_or(Errno::EINVAL)?, TimerId(self.new_id()));
        let (descriptor, file) =
            self.open_file(call, FileKind::Timer(id), flags | libc::O_RDWR as u64)?;
        self.add_timer(id, call.node, clock, Effect::Readable(file));
        Ok(descriptor)
    }

    pub(super) fn timer_of_file(&self, call: Call, descriptor: u64) -> Answer<TimerId> {
        match self.files[self.file(call, descriptor)?].kind {
            FileKind::Timer(id) => Ok(id),
            _ => fail(Errno::EINVAL),
        }
    }

    /// The timer of `alarm` and `setitimer`. There are none of processor time.
    pub(super) fn alarm_timer(&mut self, call: Call, which: u64) -> Answer<TimerId> {
        if which != libc::ITIMER_REAL as u64 {
            return fail(Errno::EINVAL);
        }
        if let Some(id) = self.processes[call.process].alarm {
            return Ok(id);
        }
        let (id, info) = (TimerId(self.new_id()), SignalInfo::from_kernel(libc::SIGALRM));
        let effect = Effect::Signal(call.process, Recipient::Process(call.process), info);
        self.add_timer(id, call.node, ClockKind::Monotonic, effect);
        self.processes[call.process].alarm = Some(id);
        Ok(id)
    }

    pub(super) fn alarm(&mut self, call: Call, seconds: u32) -> Answer {
        let id = self.alarm_timer(call, libc::ITIMER_REAL as u64)?;
        let [_, _, left, fraction] = self.timer_fields(id, 1);
        self.arm_timer(id, u64::from(seconds) * SECOND, 0, false);
        Ok(left + u64::from(fraction > 0))
    }

    pub(super) fn timer_create(
        &mut self,
        call: Call,
        clock: u64,
        event: u64,
        result: u64,
    ) -> Answer {
        let (clock, id) = (ClockKind::of(clock).ok_or(Errno::EINVAL)?, TimerId(self.new_id()));
        let [value, how, thread] = match event {
            0 => [id.0.into(), libc::SIGALRM as u64, 0],
            _ => call.memory.read_words(event)?,
        };
        let (signal, recipient) = match (how >> 32) as i32 {
            libc::SIGEV_NONE => (0, Recipient::Process(call.process)),
            libc::SIGEV_THREAD_ID => (how as i32, Recipient::Thread(ThreadId(thread as u32))),
            _ => (how as i32, Recipient::Process(call.process)),
        };
        let info = SignalInfo { signal, code: libc::SI_TIMER, sender: id.0, value };
        call.memory.write_u32(result, id.0)?;
        self.add_timer(id, call.node, clock, Effect::Signal(call.process, recipient, info));
        Ok(0)
    }

    pub(super) fn own_timer(&self, call: Call, id: u64) -> Answer<TimerId> {
        let id = TimerId(id as u32);
        match self.timers.get(&id).map(|timer| timer.effect) {
            Some(Effect::Signal(owner, ..)) if owner == call.process => Ok(id),
            _ => fail(Errno::EINVAL),
        }
    }

    pub(super) fn timer_delete(&mut self, call: Call, id: u64) -> Answer {
        let id = self.own_timer(call, id)?;
        self.timers.remove(&id);
        Ok(0)
    }
}
