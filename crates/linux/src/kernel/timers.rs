//! Timers that send a signal or make a file readable.

use nix::libc;
use quorate_engine::NodeId;

use super::clocks::{ClockKind, Deadline};
use super::ids::{FileId, IdMap, ProcessId, TimerId};
use super::signals::{Recipient, SignalInfo};
use super::world::{Event, World};

#[derive(Clone, Debug, Default)]
pub(crate) struct Timers(IdMap<TimerId, Timer>);

#[derive(Clone, Debug)]
struct Timer {
    node: NodeId,
    clock: ClockKind,
    due: Option<Deadline>,
    interval: u64,
    /// How often it has expired since it was set or read.
    expirations: u64,
    /// Counts the events queued for this timer. Only the last one is valid.
    setting: u64,
    effect: Effect,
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

    fn queue(&mut self, world: &mut World, id: TimerId) {
        self.setting += 1;
        if let Some(due) = self.due {
            let at = world.clocks(self.node).world_time(due);
            world.events.push(at, Event::Timer(id, self.setting));
        }
    }
}

impl Timers {
    pub(crate) fn add(&mut self, id: TimerId, node: NodeId, clock: ClockKind, effect: Effect) {
        let timer =
            Timer { node, clock, due: None, interval: 0, expirations: 0, setting: 0, effect };
        self.0.insert(id, timer);
    }

    pub(crate) fn remove(&mut self, id: TimerId) {
        self.0.remove(&id);
    }

    /// Removes the timers that send signals to a process, except `keep`.
    pub(super) fn remove_those_of(&mut self, process: ProcessId, keep: Option<TimerId>) {
        self.0.retain(|id, timer| timer.owner() != Some(process) || Some(*id) == keep);
    }

    pub(crate) fn owner(&self, id: TimerId) -> Option<ProcessId> {
        self.0.get(&id)?.owner()
    }

    /// The number of timers that a process has got from `timer_create`.
    pub(super) fn count_of(&self, process: ProcessId) -> usize {
        self.0.values().filter(|it| it.owner() == Some(process) && it.number().is_some()).count()
    }

    /// The interval, and the time that is left.
    pub(crate) fn get(&self, world: &World, id: TimerId) -> Setting {
        let timer = &self.0[id];
        let time = timer.due.map_or(0, |due| world.clocks(timer.node).left_until(due, world.now));
        Setting { time, interval: timer.interval }
    }

    pub(crate) fn set(&mut self, world: &mut World, id: TimerId, to: Setting, is_absolute: bool) {
        let timer = &mut self.0[id];
        timer.due = (to.time > 0).then(|| match is_absolute {
            true => Deadline::Local(timer.clock, to.time),
            false => world.clocks(timer.node).after(world.now, to.time),
        });
        (timer.interval, timer.expirations) = (to.interval, 0);
        timer.queue(world, id);
    }

    pub(super) fn has_expired(&self, id: TimerId) -> bool {
        self.0[id].expirations > 0
    }

    pub(crate) fn take_expirations(&mut self, id: TimerId) -> u64 {
        std::mem::take(&mut self.0[id].expirations)
    }

    /// Works out again when a machine's timers are due, after its clocks have changed.
    pub(super) fn follow_clocks(&mut self, world: &mut World, node: NodeId) {
        let own = self.0.iter_mut().filter(|(_, timer)| timer.node == node);
        own.for_each(|(id, timer)| timer.queue(world, *id));
    }

    /// Handles a timer's event. `None` if a later setting has superseded it.
    pub(super) fn fire(&mut self, world: &mut World, id: TimerId, setting: u64) -> Option<Effect> {
        let timer = self.0.get_mut(&id).filter(|timer| timer.setting == setting)?;
        let Deadline::Local(clock, due) = timer.due? else { return None };
        let late = world.read_clock(timer.node, clock).saturating_sub(due);
        let times = 1 + late.checked_div(timer.interval).unwrap_or(0);
        timer.expirations += times;
        let next = Deadline::Local(clock, due.saturating_add(times * timer.interval));
        timer.due = (timer.interval > 0).then_some(next);
        timer.queue(world, id);
        Some(timer.effect)
    }
}

#[cfg(test)]
mod tests {
    use quorate_engine::Nanos;

    use super::*;

    const ID: TimerId = TimerId(1);

    fn started(setting: Setting) -> (Timers, World) {
        let (mut timers, mut world) = (Timers::default(), World::for_tests());
        timers.add(ID, NodeId(0), ClockKind::Monotonic, Effect::Readable(FileId(2)));
        timers.set(&mut world, ID, setting, false);
        (timers, world)
    }

    fn fire_next(timers: &mut Timers, world: &mut World) -> Option<Effect> {
        let Some(Event::Timer(id, setting)) = world.next_event() else { panic!("none is queued") };
        timers.fire(world, id, setting)
    }

    #[test]
    fn a_late_timer_counts_the_intervals_that_it_has_missed() {
        let (mut timers, mut world) = started(Setting { time: 100, interval: 30 });
        world.now = world.now + Nanos::from_nanos(170);
        assert_eq!(fire_next(&mut timers, &mut world), Some(Effect::Readable(FileId(2))));
        assert_eq!(timers.take_expirations(ID), 3);
        assert_eq!(timers.get(&world, ID), Setting { time: 20, interval: 30 });
    }

    #[test]
    fn only_the_last_setting_counts() {
        let (mut timers, mut world) = started(Setting { time: 100, interval: 0 });
        timers.set(&mut world, ID, Setting { time: 500, interval: 0 }, false);
        assert_eq!(fire_next(&mut timers, &mut world), None);
        assert!(!timers.has_expired(ID));
        assert!(fire_next(&mut timers, &mut world).is_some());
        assert_eq!((world.now.as_nanos(), world.next_event()), (500, None));
    }
}
