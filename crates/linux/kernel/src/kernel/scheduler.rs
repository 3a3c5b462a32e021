//! Chooses the thread that runs, and keeps those that wait.
//!
//! A thread alternates between two kinds of steps: it runs until its next system call, and that
//! call is handled. Another thread may come between any two. A handler that has to wait names what
//! it waits for, and runs again from its start when the thread is woken, so a wake-up without cause
//! does no harm.

use std::collections::{BTreeMap, BTreeSet};

use quorate_world::{Nanos, NodeId, NoiseSeed, Stream, WorldTime};

use super::call_progress::{Progress, WaitKind};
use super::idleness::Idleness;
use super::ids::{AddressSpace, FileId, IdMap, ProcessId, ThreadId};
use super::world::{KernelEvent, World};
use crate::machine_settings::Scheduling;

/// The simulated time from one stop of a thread to the next, however much it computes.
pub(crate) const STEP_TIME: Nanos = Nanos::from_micros(2);
/// After this many calls in a row that changed nothing, a thread is taken to spin.
const MAX_IDLE_CALLS: u32 = 16;
/// The longest pause between two calls of a thread that spins. Without it a simulated second would
/// take a hundred times as long.
const MAX_IDLE_PAUSE: Nanos = Nanos::from_millis(1);
/// A thread that spins on memory pauses for this long, and for twice as long each further time.
const FIRST_SPIN_PAUSE: Nanos = Nanos::from_micros(500);
/// The pause doubles this often, to half a simulated minute.
const MAX_SPINS: u32 = 16;
/// After this many readings of a counter in a row, each takes this much longer than the one before.
/// Programs also read them to time short pieces of work, so their pauses grow slowly.
const QUICK_COUNTER_READS: u64 = 256;
const COUNTER_PAUSE_STEP: Nanos = Nanos::from_nanos(250);
/// With priorities, a thread loses its rank once in this many slices. So none starves the others.
const SLICES_PER_PRIORITY: u64 = 4;
/// A stall that yields still waits for an event that is this near. Go sleeps for 3 µs before it takes
/// a goroutine from a stalled thread, but its monitor, which never rests, sleeps for 20.
const YIELD_TIMEOUT: Nanos = Nanos::from_micros(10);

#[derive(Clone, Debug)]
pub(crate) struct Scheduler {
    tasks: IdMap<ThreadId, Task>,
    runnable: Vec<ThreadId>,
    /// The threads that would run if their machine or their process were not paused.
    paused: Vec<ThreadId>,
    /// The thread whose turn it is, and how many steps it has left.
    current: Option<(ThreadId, u32)>,
    waiters: BTreeMap<WaitKey, Vec<ThreadId>>,
    /// The stalls that yield, some of which may be over: the latest end, the thread and its wait.
    yielding: BTreeSet<(WorldTime, ThreadId, u64)>,
    /// No thread has a lower priority.
    lowest_priority: i64,
    pub(crate) chance: Stream,
}

/// Something for which threads wait.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum WaitKey {
    File(FileId),
    /// A word that only this address space has, and its address.
    Futex(AddressSpace, u64),
    /// A word of shared memory: Linux's number of the inode behind it, and the offset in that.
    SharedFutex(u64, u64),
    /// One of a machine's System V semaphores has changed.
    Semaphores(NodeId),
    /// A child of this process has ended, stopped, gone on or replaced its program.
    Child(ProcessId),
    Locks(NodeId),
}

/// The scheduler's view of a thread.
#[derive(Clone, Debug, Default)]
struct Task {
    node: NodeId,
    /// Set while the thread is stopped at an unanswered system call.
    call: Option<Progress>,
    is_waiting: bool,
    /// When its last wait began.
    since: WorldTime,
    is_stalled: bool,
    /// It is drawn when the thread first competes.
    priority: Option<i64>,
    /// Counts the thread's waits, so that the deadline of an earlier one wakes nobody.
    wait: u64,
    keys: Vec<WaitKey>,
    /// Whether Linux would show the thread as running or as waiting for a disk.
    is_busy: bool,
    /// How many of its calls in a row have changed nothing, and whether the present one is such.
    idle_calls: u32,
    is_idle: bool,
    idleness: Idleness,
    /// How many of its turns in a row have ended in a loop that only waits.
    spins: u32,
    /// Whether its last turn has ended in a loop of any kind.
    is_in_loop: bool,
    counter_reads: u64,
    /// The beginning and the end of a pause that stands for spinning or polling.
    busy_pause: Option<(WorldTime, WorldTime)>,
}

impl Scheduler {
    pub(super) fn new(seed: NoiseSeed) -> Scheduler {
        Scheduler {
            tasks: IdMap::default(),
            runnable: Vec::new(),
            paused: Vec::new(),
            current: None,
            waiters: BTreeMap::new(),
            yielding: BTreeSet::new(),
            lowest_priority: 0,
            chance: Stream::new(seed, "scheduler", 0, 0),
        }
    }

    pub(super) fn add(&mut self, id: ThreadId, node: NodeId) {
        self.tasks.insert(id, Task { node, ..Task::default() });
        self.runnable.push(id);
    }

    pub(super) fn remove(&mut self, id: ThreadId) {
        self.stop_waiting(id);
        self.deschedule(id);
        self.paused.retain(|other| *other != id);
        self.tasks.remove(&id);
    }

    /// Lets a thread that has replaced its program go on under another id.
    pub(super) fn exec(&mut self, old: ThreadId, new: ThreadId) {
        let task = Task { call: None, idleness: Idleness::default(), ..self.tasks[old].clone() };
        self.remove(old);
        self.tasks.insert(new, task);
        self.runnable.push(new);
    }

    /// Removes a thread from the runnable ones.
    pub(crate) fn deschedule(&mut self, id: ThreadId) {
        self.runnable.retain(|other| *other != id);
        self.current.take_if(|(current, _)| *current == id);
    }

    pub(crate) fn end_turn(&mut self) {
        self.current.take().into_iter().for_each(|(id, _)| self.demote(id));
    }

    fn demote(&mut self, id: ThreadId) {
        self.lowest_priority -= 1;
        self.tasks[id].priority = Some(self.lowest_priority);
    }

    /// The thread with the highest priority, as in PCT (Burckhardt and others, 2010). The points at
    /// which a thread gets the lowest are its stalls, its yields, and a few random steps.
    pub(super) fn choose_by_priority(
        &mut self,
        slice: u32,
        is_paused: impl Fn(ThreadId) -> bool,
    ) -> Option<ThreadId> {
        self.paused.extend(self.runnable.extract_if(.., |id| is_paused(*id)));
        let ranks = 2 * self.tasks.len() as u64;
        let priority = |id: &ThreadId| {
            let draw = || self.lowest_priority + self.chance.below(ranks) as i64;
            *self.tasks[*id].priority.get_or_insert_with(draw)
        };
        let id = self.runnable.iter().copied().max_by_key(priority)?;
        self.current = Some((id, 0));
        if self.chance.below(SLICES_PER_PRIORITY * u64::from(slice)) == 0 {
            self.demote(id);
        }
        Some(id)
    }

    /// A stall that hands over ends those of the machine's other threads, so that threads take turns
    /// from one breakpoint to the next.
    pub(super) fn stall(
        &mut self,
        world: &mut World,
        id: ThreadId,
        lasts: Nanos,
        hands_over: bool,
    ) {
        let node = self.tasks[id].node;
        self.end_stalls(|other| hands_over && other == node);
        self.sleep(world, id, Some(world.now + lasts));
        self.tasks[id].is_stalled = true;
        self.demote(id);
    }

    /// Lets the stall that a thread has just begun end early, once no other thread has work.
    pub(super) fn let_yield(&mut self, id: ThreadId, latest_end: WorldTime) {
        self.yielding.insert((latest_end, id, self.tasks[id].wait));
    }

    /// Is called when no thread can run. Ends the yielding stall that is due first, so their lengths
    /// act as priorities. Returns false if time has to pass instead.
    pub(super) fn end_yielding_stall(&mut self, world: &World) -> bool {
        if world.events.next_time().is_some_and(|next| next.since(world.now) <= YIELD_TIMEOUT) {
            return false;
        }
        while let Some((_, id, wait)) = self.yielding.pop_first() {
            if self.tasks.get(&id).is_some_and(|task| task.is_stalled && task.wait == wait) {
                self.end_wait(id, wait);
                return true;
            }
        }
        false
    }

    /// Lets the stalled threads of some machines go on.
    pub(super) fn end_stalls(&mut self, is_meant: impl Fn(NodeId) -> bool) {
        for id in self.tasks.ids(|task| task.is_stalled && is_meant(task.node)) {
            self.end_wait(id, self.tasks[id].wait);
        }
    }

    pub(crate) fn has_stalled_thread(&self) -> bool {
        self.tasks.values().any(|task| task.is_stalled)
    }

    /// Whether a thread's call has waited until its deadline, and for longer than runtimes poll.
    pub(crate) fn has_slept(&self, world: &World, id: ThreadId) -> bool {
        let task = &self.tasks[id];
        let call =
            task.call.as_ref().filter(|it| it.is_retry && !it.has_slack && it.sync.is_none());
        let deadline = call.and_then(|call| call.deadline);
        deadline.is_some_and(|it| world.clocks(task.node).world_time(it) <= world.now)
    }

    /// Since when a thread waits in a call that has no deadline.
    pub(crate) fn waits_without_deadline(&self, id: ThreadId) -> Option<WorldTime> {
        let task = &self.tasks[id];
        (!task.keys.is_empty() && task.call.as_ref()?.deadline.is_none()).then_some(task.since)
    }

    /// What a thread waits for in its call, and since when. A wait for its disk is work.
    pub(crate) fn blocked_on(&self, id: ThreadId) -> Option<(&[WaitKey], WorldTime)> {
        let task = &self.tasks[id];
        let is_working = task.is_busy && task.keys.is_empty();
        (task.is_waiting && !is_working && task.call.as_ref()?.is_retry)
            .then_some((&task.keys, task.since))
    }

    /// Follows shared memory to its copies, by Linux's numbers of the inodes.
    pub(crate) fn rename_shared_memory(&mut self, inodes: &BTreeMap<u64, u64>) {
        let renamed = |key| match key {
            WaitKey::SharedFutex(old, at) => {
                WaitKey::SharedFutex(*inodes.get(&old).unwrap_or(&old), at)
            }
            other => other,
        };
        self.tasks
            .values_mut()
            .flat_map(|task| &mut task.keys)
            .for_each(|key| *key = renamed(*key));
        let waiters = std::mem::take(&mut self.waiters).into_iter();
        self.waiters = waiters.map(|(key, threads)| (renamed(key), threads)).collect();
    }

    /// The thread that takes the next step. One takes up to `slice` in a row.
    pub(super) fn choose(
        &mut self,
        slice: u32,
        is_paused: impl Fn(ThreadId) -> bool,
    ) -> Option<ThreadId> {
        if let Some((thread, steps @ 1..)) = &mut self.current {
            *steps -= 1;
            return Some(*thread);
        }
        while !self.runnable.is_empty() {
            let id = *self.chance.pick(&self.runnable);
            if !is_paused(id) {
                self.current = Some((id, self.chance.below(slice.into()) as u32));
                return Some(id);
            }
            self.paused.push(id);
            self.deschedule(id);
        }
        None
    }

    /// Looks again at a machine's threads, after a pause has begun or ended.
    pub(super) fn reconsider_paused(&mut self, node: NodeId) {
        self.runnable.extend(self.paused.extract_if(.., |id| self.tasks[*id].node == node));
        self.end_turn();
    }

    /// Sometimes lets the thread that has just taken a step stand still. Returns whether it does.
    pub(super) fn stalls(&mut self, world: &mut World, id: ThreadId) -> bool {
        let settings = world.config.scheduling;
        let stalls = self.current.is_some() && self.chance.chance(settings.stall_ppm);
        if stalls {
            // Each order of magnitude is equally likely.
            let limit = settings.longest_stall.as_nanos() >> self.chance.below(10);
            let until = world.now + Nanos::from_nanos(self.chance.below(limit + 1));
            self.sleep(world, id, Some(until));
        }
        stalls
    }

    /// Pauses a thread whose turn has ended in a loop that only waits.
    pub(crate) fn pause_spinning(&mut self, world: &mut World, id: ThreadId) {
        let spins = self.tasks[id].spins;
        self.tasks[id].spins = MAX_SPINS.min(spins + 1);
        self.pause_computing(world, id, FIRST_SPIN_PAUSE * (1 << spins));
    }

    /// Lets the time pass for which a thread has computed.
    pub(crate) fn pause_computing(&mut self, world: &mut World, id: ThreadId, lasts: Nanos) {
        self.tasks[id].is_in_loop = true;
        self.pause_busily(world, id, lasts);
    }

    /// The threads that were preempted or found spinning in their last turn.
    pub(crate) fn threads_in_loops(&self) -> Vec<ThreadId> {
        self.tasks.ids(|task| task.is_in_loop)
    }

    /// Pauses a thread whose turns keep ending at a reading of a counter.
    pub(crate) fn pace_counter_reads(&mut self, world: &mut World, id: ThreadId, is_reading: bool) {
        let reads = &mut self.tasks[id].counter_reads;
        *reads = if is_reading { *reads + 1 } else { 0 };
        if let Some(excess) = reads.checked_sub(QUICK_COUNTER_READS) {
            self.pause_busily(world, id, MAX_IDLE_PAUSE.min(COUNTER_PAUSE_STEP * excess));
        }
    }

    pub(crate) fn pause_busily(&mut self, world: &mut World, id: ThreadId, lasts: Nanos) {
        self.tasks[id].busy_pause = Some((world.now, world.now + lasts));
        self.sleep(world, id, Some(world.now + lasts));
    }

    /// For how long a thread that goes on now would have been spinning or polling.
    pub(super) fn take_busy_pause(&mut self, id: ThreadId, now: WorldTime) -> Nanos {
        let pause = self.tasks[id].busy_pause.take();
        pause.map_or(Nanos::ZERO, |(from, until)| until.min(now).since(from))
    }

    /// Records a stop that is no such loop.
    pub(crate) fn note_stop(&mut self, id: ThreadId, is_at_call: bool) {
        let task = &mut self.tasks[id];
        (task.spins, task.call) = (0, is_at_call.then(Progress::default));
        task.is_in_loop = false;
    }

    /// The state of the call at which a thread has stopped.
    pub(crate) fn call(&mut self, id: ThreadId) -> Option<&mut Progress> {
        self.tasks[id].call.as_mut()
    }

    pub(crate) fn progress(&self, id: ThreadId) -> Option<&Progress> {
        self.tasks.get(&id)?.call.as_ref()
    }

    /// Records that the present call has changed nothing.
    pub(crate) fn note_idle_call(&mut self, id: ThreadId) {
        let task = &mut self.tasks[id];
        (task.idle_calls, task.is_idle) = (task.idle_calls.saturating_add(1), true);
    }

    /// Ends a call that has its answer.
    pub(crate) fn end_call(&mut self, world: &mut World, id: ThreadId) {
        let task = &mut self.tasks[id];
        let call = task.call.take().unwrap_or_default();
        if !std::mem::take(&mut task.is_idle) {
            task.idleness.note_call(&call);
            task.idle_calls = 0;
        } else if let Some(excess) = task.idle_calls.checked_sub(MAX_IDLE_CALLS) {
            let pause = STEP_TIME * (1 << (excess / 4).min(16));
            self.pause_busily(world, id, pause.min(MAX_IDLE_PAUSE));
        }
    }

    /// Ends a call because of a signal.
    pub(crate) fn interrupt_call(&mut self, id: ThreadId) {
        let task = &mut self.tasks[id];
        (task.call, task.is_idle) = (None, false);
    }

    /// Lets a thread wait in its call, for one of the keys or for the call's deadline. `siblings`
    /// are all threads of its process.
    pub(super) fn block(
        &mut self,
        world: &mut World,
        id: ThreadId,
        keys: Vec<WaitKey>,
        siblings: &[ThreadId],
    ) {
        keys.iter().for_each(|key| self.waiters.entry(*key).or_default().push(id));
        let slack = self.slack_of_call(world, id, siblings);
        let task = &mut self.tasks[id];
        let call = task.call.as_mut().expect("it is in a call");
        (call.is_retry, task.keys, task.idle_calls, task.is_idle) = (true, keys, 0, false);
        let clocks = world.clocks(task.node);
        let mut until = call.deadline.map(|it| clocks.world_time(it).saturating_add(slack));
        if let (Some(until), Some(lateness)) = (&mut until, world.config.scheduling.lateness) {
            let most = lateness.min(until.since(world.now));
            *until = until.saturating_add(self.chance.between(Nanos::ZERO, most));
        }
        self.sleep(world, id, until);
    }

    /// How long after its deadline a thread is woken that begins to wait.
    fn slack_of_call(&mut self, world: &World, id: ThreadId, siblings: &[ThreadId]) -> Nanos {
        let Scheduling { slack, delays_idle_threads, .. } = world.config.scheduling;
        let task = &self.tasks[id];
        let Some(Progress { deadline: Some(deadline), has_slack, wait, is_retry, .. }) = task.call
        else {
            return Nanos::ZERO;
        };
        if has_slack {
            let has_busy_sibling = siblings.iter().any(|other| self.tasks[*other].is_busy);
            match (delays_idle_threads, has_busy_sibling) {
                (true, _) => task.idleness.lateness_of_sleep(slack, has_busy_sibling),
                (false, true) => Nanos::ZERO,
                (false, false) => slack,
            }
        } else if delays_idle_threads && wait == Some(WaitKind::Poll) {
            // What is left of a poll that waits again is no timeout that the thread has chosen.
            if is_retry {
                return task.idleness.lateness_of_poll().min(slack);
            }
            let timeout = world.clocks(task.node).left_until(deadline, world.now);
            self.tasks[id].idleness.begin_poll(Nanos::from_nanos(timeout)).min(slack)
        } else {
            Nanos::ZERO
        }
    }

    /// Ends the slack of the process's other threads. Runtimes poll in short sleeps for a thread
    /// that is held up, and hand its work to another. At all other times the slack saves half of
    /// all stops.
    pub(super) fn set_busy(&mut self, id: ThreadId, siblings: &[ThreadId]) {
        self.tasks[id].is_busy = true;
        for other in siblings.iter().filter(|other| **other != id) {
            self.tasks[*other].idleness.note_busy_sibling();
            if self.call(*other).is_some_and(|call| call.has_slack) {
                self.wake(*other);
            }
        }
    }

    fn sleep(&mut self, world: &mut World, id: ThreadId, until: Option<WorldTime>) {
        self.deschedule(id);
        let task = &mut self.tasks[id];
        (task.is_waiting, task.wait, task.since) = (true, task.wait + 1, world.now);
        if let Some(until) = until {
            world.events.push(until, KernelEvent::Wake(id, task.wait));
        }
    }

    pub(super) fn waiters(&self, key: WaitKey) -> &[ThreadId] {
        self.waiters.get(&key).map_or(&[], Vec::as_slice)
    }

    pub(crate) fn wake_all(&mut self, key: WaitKey) {
        self.waiters.remove(&key).into_iter().flatten().for_each(|thread| self.wake(thread));
    }

    /// Lets a machine's calls work out again when they are due, after its clocks have changed.
    pub(super) fn follow_clocks(&mut self, node: NodeId) {
        let has_deadline = |call: &Progress| call.deadline.is_some();
        let is_meant =
            |task: &Task| task.node == node && task.call.as_ref().is_some_and(has_deadline);
        self.tasks.ids(is_meant).into_iter().for_each(|thread| self.wake(thread));
    }

    /// Makes a thread runnable if it waits, and is not stalled.
    pub(super) fn wake(&mut self, id: ThreadId) {
        if !self.tasks[id].is_stalled && self.stop_waiting(id) {
            self.runnable.push(id);
        }
    }

    /// Handles the event of a wait's deadline.
    pub(super) fn end_wait(&mut self, id: ThreadId, wait: u64) {
        if let Some(task) = self.tasks.get_mut(&id).filter(|task| task.wait == wait) {
            task.is_stalled = false;
            self.wake(id);
        }
    }

    /// Returns whether the thread has waited.
    fn stop_waiting(&mut self, id: ThreadId) -> bool {
        let task = &mut self.tasks[id];
        for key in task.keys.drain(..) {
            let Some(waiters) = self.waiters.get_mut(&key) else { continue };
            waiters.retain(|waiter| *waiter != id);
            if waiters.is_empty() {
                self.waiters.remove(&key);
            }
        }
        task.is_busy = false;
        std::mem::take(&mut task.is_waiting)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kernel::clocks::Deadline;

    const THREAD: ThreadId = ThreadId(1);
    const KEYS: [WaitKey; 2] = [WaitKey::File(FileId(1)), WaitKey::File(FileId(2))];

    fn started() -> (Scheduler, World) {
        let mut scheduler = Scheduler::new(NoiseSeed(1));
        scheduler.add(THREAD, NodeId(0));
        (scheduler, World::for_tests())
    }

    fn block_until(scheduler: &mut Scheduler, world: &mut World, nanos: u64) {
        scheduler.note_stop(THREAD, true);
        let deadline = Deadline::World(WorldTime::from_nanos(nanos));
        scheduler.call(THREAD).unwrap().deadline = Some(deadline);
        scheduler.block(world, THREAD, KEYS.to_vec(), &[THREAD]);
    }

    #[test]
    fn one_key_ends_the_wait_for_all() {
        let (mut scheduler, mut world) = started();
        block_until(&mut scheduler, &mut world, 100);
        assert_eq!(scheduler.choose(1, |_| false), None);
        scheduler.wake_all(KEYS[1]);
        assert_eq!(scheduler.waiters(KEYS[0]), []);
        assert_eq!(scheduler.choose(1, |_| false), Some(THREAD));
    }

    #[test]
    fn the_deadline_of_an_earlier_wait_wakes_nobody() {
        let (mut scheduler, mut world) = started();
        block_until(&mut scheduler, &mut world, 100);
        scheduler.wake(THREAD);
        block_until(&mut scheduler, &mut world, 900);
        while scheduler.choose(1, |_| false).is_none() {
            let Some(KernelEvent::Wake(id, wait)) = world.next_event() else {
                panic!("it sleeps on")
            };
            scheduler.end_wait(id, wait);
        }
        assert_eq!(world.now.as_nanos(), 900);
    }

    #[test]
    fn a_paused_thread_waits_for_its_own_machine() {
        let (mut scheduler, _) = started();
        assert_eq!(scheduler.choose(1, |_| true), None);
        scheduler.reconsider_paused(NodeId(1));
        assert_eq!(scheduler.choose(1, |_| false), None);
        scheduler.reconsider_paused(NodeId(0));
        assert_eq!(scheduler.choose(1, |_| false), Some(THREAD));
    }

    #[test]
    fn only_its_end_wakes_a_stalled_thread() {
        let (mut scheduler, mut world) = started();
        scheduler.stall(&mut world, THREAD, Nanos::from_secs(9), false);
        scheduler.wake(THREAD);
        scheduler.end_stalls(|node| node == NodeId(1));
        assert_eq!(scheduler.choose(1, |_| false), None);
        scheduler.end_stalls(|_| true);
        assert_eq!(scheduler.choose(1, |_| false), Some(THREAD));
    }

    #[test]
    fn a_yielding_stall_ends_when_nothing_else_is_near() {
        let (mut scheduler, mut world) = started();
        let lasts = Nanos::from_secs(9);
        scheduler.stall(&mut world, THREAD, lasts, false);
        assert!(!scheduler.end_yielding_stall(&world));
        scheduler.let_yield(THREAD, world.now + lasts);
        world.events.push(world.now + YIELD_TIMEOUT, KernelEvent::WriteBack);
        assert!(!scheduler.end_yielding_stall(&world));
        world.next_event();
        assert!(scheduler.end_yielding_stall(&world));
        assert_eq!(scheduler.choose(1, |_| false), Some(THREAD));
    }

    #[test]
    fn the_highest_priority_runs_until_it_stalls_and_starves_nobody() {
        let (mut scheduler, mut world) = started();
        scheduler.add(ThreadId(2), NodeId(0));
        let first = scheduler.choose_by_priority(u32::MAX, |_| false).unwrap();
        assert!((0..50).all(|_| scheduler.choose_by_priority(u32::MAX, |_| false) == Some(first)));
        scheduler.stall(&mut world, first, Nanos::ZERO, false);
        scheduler.end_stalls(|_| true);
        assert!((0..50).all(|_| scheduler.choose_by_priority(u32::MAX, |_| false) != Some(first)));
        assert!((0..50).any(|_| scheduler.choose_by_priority(1, |_| false) == Some(first)));
    }

    #[test]
    fn a_thread_that_only_polls_is_slowed_down() {
        let (mut scheduler, mut world) = started();
        for _ in 0..MAX_IDLE_CALLS {
            assert_eq!(scheduler.choose(1, |_| false), Some(THREAD));
            scheduler.note_idle_call(THREAD);
            scheduler.end_call(&mut world, THREAD);
        }
        assert_eq!(scheduler.choose(1, |_| false), None);
    }
}
