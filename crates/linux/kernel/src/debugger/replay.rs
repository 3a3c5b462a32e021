//! Moves a run to any instruction of one process, forward and back.
//!
//! Nothing is undone. To go back, the run begins again at an earlier checkpoint and goes forward:
//! once to find the place, and once to stop there.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender};
use std::time::Duration;

use nix::sys::signal::Signal;
use quorate_base::Error;
use quorate_world::WorldTime;

use crate::kernel::ids::ThreadId;
use crate::supervisor::probe::{
    Debuggee, Goal, Halt, ProcessState, Reply, Request, Shared, StopReason,
};

const INTERRUPT_POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A moment of the run. No counter of instructions is needed for it, which many machines lack.
#[derive(Clone, Debug, Default)]
struct Position {
    step: u64,
    /// The way from the beginning of that step's turn; `None` before the turn.
    legs: Option<Vec<Leg>>,
}

/// A thread goes on until it next arrives at an address.
#[derive(Clone, Copy, Debug)]
struct Leg {
    address: u64,
    is_one_instruction: bool,
}

/// Why the run stands where it does after a move.
#[derive(Clone, Copy, Debug)]
pub(super) enum Arrival {
    Breakpoint(ThreadId),
    Stepped(ThreadId),
    Trapped(ThreadId, Signal),
    Interrupted,
    /// The process has no earlier moment, or no later one.
    Beginning,
    End,
}

/// Why a move was cut short.
#[derive(Debug)]
enum Cut {
    Interrupted,
    /// The debuggee has ended, or the whole run.
    Over,
    Failed(Error),
}

pub(super) struct Replay {
    requests: Sender<Request>,
    replies: Receiver<Reply>,
    shared: Arc<Shared>,
    debuggee: Option<Debuggee>,
    position: Position,
    time: WorldTime,
    is_at_end: bool,
    /// Whether the user wants a move to stop.
    pub(super) wants_stop: Box<dyn FnMut() -> bool>,
}

impl Replay {
    /// Runs until a time, or to the end.
    pub(super) fn start(
        requests: Sender<Request>,
        replies: Receiver<Reply>,
        shared: Arc<Shared>,
        time: Option<WorldTime>,
    ) -> Result<Replay, Error> {
        let mut replay = Replay {
            requests,
            replies,
            shared,
            debuggee: None,
            position: Position::default(),
            time: WorldTime::ZERO,
            is_at_end: false,
            wants_stop: Box::new(|| false),
        };
        match replay.wait(None).and_then(|_| replay.go(Goal { time, ..Goal::default() })) {
            Err(Cut::Failed(reason)) => return Err(reason),
            Err(_) => replay.position.step = replay.shared.turns().by_step.len() as u64,
            Ok(_) => {}
        }
        Ok(replay)
    }

    /// Chooses the process, and goes back to its last moment if it has ended.
    pub(super) fn attach(&mut self, debuggee: Debuggee) -> Result<(), Error> {
        self.debuggee = Some(debuggee);
        match !self.is_at_end && self.inspect().is_some() {
            true => Ok(()),
            false => self.conclude(Err(Cut::Over)).map(drop),
        }
    }

    pub(super) fn step(&self) -> u64 {
        self.position.step
    }

    pub(super) fn time(&self) -> WorldTime {
        self.time
    }

    /// The debuggee's thread that is running, or that has run last.
    pub(super) fn thread(&self) -> Option<ThreadId> {
        let end = self.position.step + u64::from(self.position.legs.is_some());
        self.last_turn(end, None).map(|(_, thread)| thread)
    }

    pub(super) fn inspect(&mut self) -> Option<ProcessState> {
        self.requests.send(Request::Inspect(self.debuggee?.image)).ok()?;
        let Ok(Reply::Inspected(state)) = self.replies.recv() else { return None };
        *state
    }

    /// Lets the run go to its end.
    pub(super) fn finish(mut self) -> Result<(), Error> {
        (self.debuggee, self.wants_stop) = (None, Box::new(|| false));
        match self.go(Goal::default()) {
            _ if self.is_at_end => Ok(()),
            Err(Cut::Failed(reason)) => Err(reason),
            _ => Err(lost()),
        }
    }

    /// Goes on to a breakpoint, or until `stepped` has carried out one instruction. Other threads
    /// take their turns meanwhile. Without `breakpoints` they never halt the run.
    pub(super) fn forward(
        &mut self,
        breakpoints: Option<&BTreeSet<u64>>,
        stepped: Option<ThreadId>,
    ) -> Result<Arrival, Error> {
        let goal = Goal {
            breakpoints: breakpoints.cloned().unwrap_or_default(),
            stepped,
            ..Goal::default()
        };
        // If the instruction is a system call, it is over only at the beginning of the thread's next turn.
        let mut has_begun = self.position.legs.is_some() && self.thread() == stepped;
        let arrival = loop {
            match self.go(goal.clone()) {
                Ok(StopReason::Trapped(thread, signal))
                    if breakpoints.is_some() || Some(thread) == stepped =>
                {
                    break Ok(Arrival::Trapped(thread, signal));
                }
                Ok(StopReason::InTurn { thread, .. }) if Some(thread) != stepped => {
                    break Ok(Arrival::Breakpoint(thread));
                }
                Ok(StopReason::InTurn { thread, .. }) if has_begun => {
                    break Ok(Arrival::Stepped(thread));
                }
                Ok(StopReason::InTurn { .. }) => has_begun = true,
                Ok(_) => {}
                Err(cut) => break Err(cut),
            }
        };
        self.conclude(arrival)
    }

    pub(super) fn back_to(&mut self, breakpoints: &BTreeSet<u64>) -> Result<Arrival, Error> {
        let (mut end, first) = (self.position.clone(), self.debuggee.map_or(0, |it| it.first));
        let mut search = || loop {
            match self.replay_to(&end, breakpoints)? {
                (_, Some((hit, thread))) => {
                    return self.go_to(&hit).map(|()| Arrival::Breakpoint(thread));
                }
                (start, None) if start > first => end = Position { step: start, legs: None },
                (_, None) => {
                    let beginning = Position { step: first, legs: Some(Vec::new()) };
                    return self.go_to(&beginning).map(|()| Arrival::Beginning);
                }
            }
        };
        let arrival = search();
        self.conclude(arrival)
    }

    /// Goes back to before a thread's last instruction.
    pub(super) fn step_back(&mut self, thread: ThreadId) -> Result<Arrival, Error> {
        let mut from = self.position.clone();
        let last = from.legs.as_mut().filter(|_| self.thread() == Some(thread)).and_then(Vec::pop);
        if last.is_none() {
            let Some((step, _)) = self.last_turn(from.step, Some(thread)) else {
                return Ok(Arrival::Beginning);
            };
            from = Position { step, legs: Some(Vec::new()) };
        }
        let mut search = || {
            self.go_to(&from)?;
            if last.is_some_and(|leg| leg.is_one_instruction) {
                return Ok(());
            }
            let goal = Goal { stepped: Some(thread), step: Some(from.step + 1), ..Goal::default() };
            loop {
                match self.go(goal.clone()) {
                    Ok(StopReason::InTurn { address, .. })
                        if last.is_none_or(|it| it.address != address) =>
                    {
                        from.legs
                            .get_or_insert_default()
                            .push(Leg { address, is_one_instruction: true });
                    }
                    Ok(_) | Err(Cut::Over) => return self.go_to(&from),
                    Err(cut) => return Err(cut),
                }
            }
        };
        let arrival = search().map(|()| Arrival::Stepped(thread));
        self.conclude(arrival)
    }

    /// A debugger can look only at a process that exists, so the run goes back if that has ended.
    fn conclude(&mut self, arrival: Result<Arrival, Cut>) -> Result<Arrival, Error> {
        let arrival = match (arrival, self.last_turn(u64::MAX, None)) {
            (Err(Cut::Over), Some((step, _))) => {
                // The process may have ended within that turn.
                let after = self.go_to(&Position { step: step + 1, legs: None });
                let before = |_| self.go_to(&Position { step, legs: Some(Vec::new()) });
                after.or_else(before).map(|()| Arrival::End)
            }
            (other, _) => other,
        };
        match arrival {
            Ok(arrival) => Ok(arrival),
            Err(Cut::Interrupted) => Ok(Arrival::Interrupted),
            Err(Cut::Failed(reason)) => Err(reason),
            Err(Cut::Over) => Err(lost()),
        }
    }

    /// The debuggee's last turn before a step, of any of its threads or of one.
    fn last_turn(&self, before: u64, thread: Option<ThreadId>) -> Option<(u64, ThreadId)> {
        let (turns, image) = (&self.shared.turns().by_step, self.debuggee?.image);
        let earlier = &turns[..before.min(turns.len() as u64) as usize];
        let step =
            earlier.iter().rposition(|it| it.1 == image && thread.is_none_or(|id| id == it.0))?;
        Some((step as u64, turns[step].0))
    }

    fn go_to(&mut self, position: &Position) -> Result<(), Cut> {
        self.replay_to(position, &BTreeSet::new()).map(drop)
    }

    /// Runs from a checkpoint to `end`. Returns the checkpoint's step, and the last arrival at a
    /// breakpoint before `end`.
    fn replay_to(
        &mut self,
        end: &Position,
        breakpoints: &BTreeSet<u64>,
    ) -> Result<(u64, Option<(Position, ThreadId)>), Cut> {
        // A checkpoint of the very step may have been taken after the process has ended.
        let _ = self.requests.send(Request::Restart(end.step.saturating_sub(1)));
        self.wait(None)?;
        let (start, mut last_hit) = (self.position.step, None);
        // A hit counts only once the run goes on, since `end` itself may be at a breakpoint.
        let mut hit = None;
        let mut go = |replay: &mut Replay, mut goal: Goal| {
            last_hit = hit.take().or(last_hit.take());
            goal.breakpoints.extend(breakpoints);
            let reason = replay.go(goal)?;
            if let StopReason::InTurn { thread, address, .. } = reason
                && breakpoints.contains(&address)
            {
                hit = Some((replay.position.clone(), thread));
            }
            Ok(reason)
        };
        while go(self, Goal { step: Some(end.step), ..Goal::default() })?
            != StopReason::BetweenTurns
        {}
        if let Some(legs) = &end.legs {
            let stepped = self.last_turn(end.step + 1, None).map(|(_, thread)| thread);
            go(self, Goal { stepped, ..Goal::default() })?;
            for wanted in arrivals(legs) {
                let goal = Goal {
                    breakpoints: [wanted].into(),
                    step: Some(end.step + 1),
                    ..Goal::default()
                };
                loop {
                    match go(self, goal.clone())? {
                        StopReason::InTurn { address, .. } if address == wanted => break,
                        StopReason::InTurn { .. } => {}
                        _ => return Err(Cut::Failed(lost())),
                    }
                }
            }
        }
        self.position = end.clone();
        Ok((start, last_hit))
    }

    fn go(&mut self, goal: Goal) -> Result<StopReason, Cut> {
        let stepped = goal.stepped;
        let _ = self.requests.send(Request::Go(Goal { debuggee: self.debuggee, ..goal }));
        self.wait(stepped)
    }

    /// Waits for the run to halt, and follows it with the position.
    fn wait(&mut self, stepped: Option<ThreadId>) -> Result<StopReason, Cut> {
        let is_interrupted = &self.shared.is_interrupted;
        self.is_at_end = false;
        let Halt { step, time, reason } = loop {
            is_interrupted.fetch_or((self.wants_stop)(), Relaxed);
            match self.replies.recv_timeout(INTERRUPT_POLL_INTERVAL) {
                Ok(Reply::Halted(halt)) => break halt,
                Ok(Reply::Ended(result)) => {
                    result.map_err(Cut::Failed)?;
                    self.is_at_end = true;
                    return Err(Cut::Over);
                }
                Err(RecvTimeoutError::Timeout) => {}
                _ => return Err(Cut::Failed(lost())),
            }
        };
        let legs = self.position.legs.take().filter(|_| self.position.step == step);
        (self.position.step, self.time) = (step, time);
        if let StopReason::InTurn { thread, address, is_beginning } = reason {
            let leg = Leg { address, is_one_instruction: stepped == Some(thread) };
            self.position
                .legs
                .insert(legs.unwrap_or_default())
                .extend((!is_beginning).then_some(leg));
        }
        let has_begun = self.debuggee.is_some_and(|it| it.first < step);
        match reason {
            StopReason::Gone => Err(Cut::Over),
            _ if has_begun && is_interrupted.swap(false, Relaxed) => Err(Cut::Interrupted),
            _ => Ok(reason),
        }
    }
}

/// The fewest breakpoints that lead the same way. Single instructions through the addresses
/// `a b c b` end where two arrivals at `b` do.
fn arrivals(legs: &[Leg]) -> impl Iterator<Item = u64> {
    legs.chunk_by(|one, next| one.is_one_instruction && next.is_one_instruction).flat_map(|row| {
        let last = row[row.len() - 1].address;
        row.iter().map(|leg| leg.address).filter(move |address| *address == last)
    })
}

fn lost() -> Error {
    Error::with_remedy(
        "the run has not repeated itself under the debugger",
        "check with 'quorate replay' that it does without one",
    )
}
