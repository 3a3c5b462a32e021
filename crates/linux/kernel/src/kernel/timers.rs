//! Timers that send a signal or make a file readable.
//!
//! As in Linux, a timer that has expired rests until its signal is taken or its file is read. Only
//! then does it count the intervals that have passed, so a short interval costs nothing meanwhile.

use std::collections::BTreeSet;

use nix::errno::Errno;
use nix::libc;
use quorate_world::NodeId;

use super::clocks::{ClockKind, Deadline};
use super::ids::{FileId, IdMap, ProcessId, TimerId};
use super::processor_time::Consumer;
use super::signals::{Recipient, SignalInfo};
use super::world::{KernelEvent, World};

/// Linux looks at the timers of processor time only at its ticks, of which it has at most a thousand
/// a second. So a handler gets done before the next signal, however short the interval is.
const TICK_NS: u64 = 1_000_000;
/// What is left of such a timer while it waits for the tick. A `timeval` can show no less.
const OVERDUE_NS: u64 = 1_000;

#[derive(Clone, Debug, Default)]
pub(crate) struct Timers {
    all: IdMap<TimerId, Timer>,
    /// Those of processor time, at which each step of a thread looks.
    of_processor: BTreeSet<TimerId>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum TimerClock {
    Machine(ClockKind),
    /// Whose time it counts, and how many nanoseconds that has used.
    Processor(Consumer, u64),
}

#[derive(Clone, Debug)]
struct Timer {
    node: NodeId,
    clock: TimerClock,
    /// Whether it was set to a reading of its clock, and not to a time from then on.
    is_absolute: bool,
    /// The reading at which it expires.
    due: Option<u64>,
    interval: u64,
    /// Whether `due` has passed, and nobody has learnt of that yet.
    has_expired: bool,
    /// The expirations beyond the first that its last signal has stood for.
    overruns: u64,
    on_jump: OnJump,
    /// Counts the events queued for this timer. Only the last one is valid.
    setting: u64,
    effect: Effect,
}

/// What a timer does when the real-time clock jumps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum OnJump {
    GoOn,
    Report,
    /// It has a jump to report.
    Pending,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Effect {
    Readable(FileId),
    Signal { owner: ProcessId, recipient: Recipient, info: SignalInfo },
}

/// In nanoseconds. A timer whose `time` is 0 is off.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Setting {
    pub(crate) time: u64,
    pub(crate) interval: u64,
}

impl Timer {
    fn owner(&self) -> Option<ProcessId> {
        match self.effect {
            Effect::Signal { owner, .. } => Some(owner),
            Effect::Readable(_) => None,
        }
    }

    /// The number by which its process knows a timer of `timer_create`.
    fn number(&self) -> Option<u32> {
        match self.effect {
            Effect::Signal { info, .. } if info.code == libc::SI_TIMER => Some(info.sender),
            _ => None,
        }
    }

    /// The clock that `due` refers to. No jump moves a timer that was set to a time from then on.
    fn base(&self) -> TimerClock {
        match self.clock {
            TimerClock::Machine(_) if !self.is_absolute => {
                TimerClock::Machine(ClockKind::Monotonic)
            }
            clock => clock,
        }
    }

    fn reading(&self, world: &World) -> u64 {
        match self.base() {
            TimerClock::Machine(clock) => world.read_clock(self.node, clock),
            TimerClock::Processor(_, used) => used,
        }
    }

    /// If it waits for the time of one of these: how much that has used, and when the timer is due.
    fn progress(&self, consumers: [Consumer; 2]) -> Option<(u64, u64)> {
        let TimerClock::Processor(consumer, used) = self.clock else { return None };
        consumers.contains(&consumer).then_some((used, self.due?))
    }

    /// How often it has been due since `due`, and when it is due next.
    fn catch_up(&self, world: &World) -> (u64, Option<u64>) {
        let Some(due) = self.due else { return (0, None) };
        let late = self.reading(world).saturating_sub(due);
        let times = 1 + late.checked_div(self.interval).unwrap_or(0);
        let next = due.saturating_add(times.saturating_mul(self.interval));
        (times, (self.interval > 0).then_some(next))
    }

    fn queue(&mut self, world: &mut World, id: TimerId) {
        self.setting += 1;
        let Some(due) = self.due.filter(|_| !self.has_expired) else { return };
        let at = match self.base() {
            TimerClock::Machine(clock) => {
                world.clocks(self.node).world_time(Deadline::Local(clock, due))
            }
            TimerClock::Processor(_, used) if used >= due => world.now,
            TimerClock::Processor(..) => return,
        };
        world.events.push(at, KernelEvent::Timer(id, self.setting));
    }
}

impl Timers {
    pub(crate) fn add(&mut self, id: TimerId, node: NodeId, clock: TimerClock, effect: Effect) {
        let timer = Timer {
            node,
            clock,
            is_absolute: false,
            due: None,
            interval: 0,
            has_expired: false,
            overruns: 0,
            on_jump: OnJump::GoOn,
            setting: 0,
            effect,
        };
        self.all.insert(id, timer);
        self.of_processor.extend(matches!(clock, TimerClock::Processor(..)).then_some(id));
    }

    pub(crate) fn remove(&mut self, id: TimerId) {
        self.all.remove(&id);
        self.of_processor.remove(&id);
    }

    /// Removes the timers that send signals to a process, except `keep`.
    pub(super) fn remove_those_of(&mut self, process: ProcessId, keep: &[Option<TimerId>]) {
        self.all.retain(|id, timer| timer.owner() != Some(process) || keep.contains(&Some(*id)));
        self.of_processor.retain(|id| self.all.contains_key(id));
    }

    /// The timer of `timer_create` that has this number in a process.
    pub(crate) fn find(&self, process: ProcessId, number: u32) -> Option<TimerId> {
        self.all.ids(|it| it.owner() == Some(process) && it.number() == Some(number)).pop()
    }

    /// The number of timers that a process has got from `timer_create`.
    pub(super) fn count_of(&self, process: ProcessId) -> usize {
        self.all.values().filter(|it| it.owner() == Some(process) && it.number().is_some()).count()
    }

    /// A process's timers of `timer_create` that wait for this signal to be taken.
    pub(super) fn resting(
        &self,
        process: ProcessId,
        signal: i32,
    ) -> Vec<(TimerId, Recipient, SignalInfo)> {
        let expired = self.all.values().filter(|timer| timer.has_expired);
        let signals = expired.filter_map(|timer| match timer.effect {
            Effect::Signal { owner, recipient, info }
                if (owner, info.signal) == (process, signal) =>
            {
                Some((info.timer?, recipient, info))
            }
            _ => None,
        });
        signals.collect()
    }

    /// The interval, and the time that is left.
    pub(crate) fn get(&self, world: &World, id: TimerId) -> Setting {
        let timer = &self.all[id];
        let due = match timer.effect {
            _ if !timer.has_expired => timer.due,
            // `getitimer` shows no time while the signal is pending.
            Effect::Signal { .. } if timer.number().is_none() => None,
            _ => timer.catch_up(world).1,
        };
        let least = if self.of_processor.contains(&id) { OVERDUE_NS } else { 0 };
        let time = due.map_or(0, |due| due.saturating_sub(timer.reading(world)).max(least));
        Setting { time, interval: timer.interval }
    }

    pub(crate) fn set(&mut self, world: &mut World, id: TimerId, to: Setting, is_absolute: bool) {
        let timer = &mut self.all[id];
        timer.is_absolute = is_absolute;
        let from = if is_absolute { 0 } else { timer.reading(world) };
        timer.due = (to.time > 0).then(|| from.saturating_add(to.time));
        // Only a file keeps its interval while it is off.
        timer.interval = if to.time > 0 || timer.owner().is_none() { to.interval } else { 0 };
        timer.has_expired = false;
        timer.overruns = 0;
        timer.queue(world, id);
    }

    /// Whether a read of its file would not wait.
    pub(super) fn is_readable(&self, id: TimerId) -> bool {
        self.all[id].has_expired || self.all[id].on_jump == OnJump::Pending
    }

    /// How often a timer has expired since it was set or asked. It goes on from here.
    pub(crate) fn take_expirations(&mut self, world: &mut World, id: TimerId) -> u64 {
        let timer = &mut self.all[id];
        if !std::mem::take(&mut timer.has_expired) {
            return 0;
        }
        let (times, next) = timer.catch_up(world);
        timer.due = next;
        timer.overruns = times - 1;
        timer.queue(world, id);
        times
    }

    /// Linux counts no further than an `int` goes.
    pub(crate) fn overruns(&self, id: TimerId) -> u32 {
        self.all[id].overruns.min(i32::MAX as u64) as u32
    }

    /// `TFD_TIMER_CANCEL_ON_SET`, which only a timer of real time heeds.
    pub(crate) fn report_jumps(&mut self, id: TimerId, is_on: bool) {
        let timer = &mut self.all[id];
        timer.on_jump = match timer.on_jump {
            _ if !is_on || timer.clock != TimerClock::Machine(ClockKind::RealTime) => OnJump::GoOn,
            OnJump::Pending => OnJump::Pending,
            _ => OnJump::Report,
        };
    }

    /// A machine's real-time clock has jumped. Returns the files that are readable by that.
    pub(super) fn note_jump(&mut self, node: NodeId) -> Vec<FileId> {
        let mut files = Vec::new();
        for timer in
            self.all.values_mut().filter(|it| it.node == node && it.on_jump != OnJump::GoOn)
        {
            timer.on_jump = OnJump::Pending;
            if let Effect::Readable(file) = timer.effect {
                files.push(file);
            }
        }
        files
    }

    /// Fails once after a jump that the timer has to report.
    pub(crate) fn take_jump(&mut self, id: TimerId) -> Result<(), Errno> {
        let timer = &mut self.all[id];
        if timer.on_jump != OnJump::Pending {
            return Ok(());
        }
        timer.on_jump = OnJump::Report;
        // An expiration is lost with that, and the timer stands still until it is set again.
        if std::mem::take(&mut timer.has_expired) {
            timer.due = None;
        }
        Err(Errno::ECANCELED)
    }

    /// Works out again when a machine's timers are due, after its clocks have changed.
    pub(super) fn follow_clocks(&mut self, world: &mut World, node: NodeId) {
        let own = self.all.iter_mut().filter(|(_, timer)| timer.node == node);
        own.for_each(|(id, timer)| timer.queue(world, *id));
    }

    /// Handles a timer's event. `None` if a later setting has superseded it.
    pub(super) fn fire(&mut self, world: &mut World, id: TimerId, setting: u64) -> Option<Effect> {
        let timer = self.all.get_mut(&id).filter(|timer| timer.setting == setting)?;
        timer.has_expired = true;
        let effect = timer.effect;
        // Unlike that of real time, the other timers of `setitimer` do not rest.
        if timer.number().is_none() && self.of_processor.contains(&id) {
            self.take_expirations(world, id);
        }
        Some(effect)
    }

    /// A thread and its process have used more processor time.
    pub(super) fn charge(&mut self, consumers: [Consumer; 2], time: u64) {
        for id in &self.of_processor {
            if let TimerClock::Processor(consumer, used) = &mut self.all[*id].clock
                && consumers.contains(consumer)
            {
                *used += time;
            }
        }
    }

    /// Whether a timer is set that counts the time of a thread or of its process.
    pub(super) fn waits_for(&self, consumers: [Consumer; 2]) -> bool {
        self.of_processor.iter().any(|id| self.all[*id].progress(consumers).is_some())
    }

    /// Lets those of these timers expire that were due at the last tick.
    pub(super) fn fire_used_up(
        &mut self,
        world: &mut World,
        consumers: [Consumer; 2],
    ) -> Vec<Effect> {
        let is_due = |(used, due): (u64, u64)| used - used % TICK_NS >= due;
        let due = Vec::from_iter(self.of_processor.iter().copied().filter(|id| {
            !self.all[*id].has_expired && self.all[*id].progress(consumers).is_some_and(is_due)
        }));
        due.into_iter().filter_map(|id| self.fire(world, id, self.all[id].setting)).collect()
    }
}

#[cfg(test)]
mod tests {
    use quorate_world::Nanos;

    use super::*;

    const ID: TimerId = TimerId(1);

    fn started(setting: Setting) -> (Timers, World) {
        let (mut timers, mut world) = (Timers::default(), World::for_tests());
        timers.add(
            ID,
            NodeId(0),
            TimerClock::Machine(ClockKind::Monotonic),
            Effect::Readable(FileId(2)),
        );
        timers.set(&mut world, ID, setting, false);
        (timers, world)
    }

    fn fire_next(timers: &mut Timers, world: &mut World) -> Option<Effect> {
        let Some(KernelEvent::Timer(id, setting)) = world.next_event() else {
            panic!("none is queued")
        };
        timers.fire(world, id, setting)
    }

    #[test]
    fn a_late_timer_counts_the_intervals_that_it_has_missed() {
        let (mut timers, mut world) = started(Setting { time: 100, interval: 30 });
        world.now = world.now + Nanos::from_nanos(170);
        assert_eq!(fire_next(&mut timers, &mut world), Some(Effect::Readable(FileId(2))));
        assert_eq!(timers.take_expirations(&mut world, ID), 3);
        assert_eq!(timers.get(&world, ID), Setting { time: 20, interval: 30 });
    }

    #[test]
    fn an_expired_timer_has_no_events_until_it_is_read() {
        let (mut timers, mut world) = started(Setting { time: 1, interval: 1 });
        assert!(fire_next(&mut timers, &mut world).is_some());
        assert_eq!(world.next_event(), None);
        world.now = world.now + Nanos::from_secs(1);
        assert_eq!(timers.take_expirations(&mut world, ID), 1_000_000_001);
        assert!(fire_next(&mut timers, &mut world).is_some());
    }

    #[test]
    fn a_jump_is_reported_once_by_the_timers_that_ask_for_it() {
        let (mut timers, _) = started(Setting { time: 100, interval: 0 });
        let [asks, other] = [3, 4].map(TimerId);
        for id in [asks, other] {
            timers.add(
                id,
                NodeId(0),
                TimerClock::Machine(ClockKind::RealTime),
                Effect::Readable(FileId(id.0)),
            );
        }
        [ID, asks].into_iter().for_each(|id| timers.report_jumps(id, true));
        assert_eq!(timers.note_jump(NodeId(0)), [FileId(3)]);
        assert_eq!([ID, asks, other].map(|id| timers.is_readable(id)), [false, true, false]);
        assert_eq!([(); 2].map(|()| timers.take_jump(asks)), [Err(Errno::ECANCELED), Ok(())]);
    }

    #[test]
    fn only_the_last_setting_counts() {
        let (mut timers, mut world) = started(Setting { time: 100, interval: 0 });
        timers.set(&mut world, ID, Setting { time: 500, interval: 0 }, false);
        assert_eq!(fire_next(&mut timers, &mut world), None);
        assert!(!timers.is_readable(ID));
        assert!(fire_next(&mut timers, &mut world).is_some());
        assert_eq!((world.now.as_nanos(), world.next_event()), (500, None));
    }
}
