//! Stops a run where a debugger on another thread wants it, between two turns or within one.
//!
//! A *turn* is what a thread does in one step of the run. The probe may split a turn with
//! breakpoints and single instructions, but the turn ends as it would have, so the run stays the same.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::mpsc::{Receiver, Sender};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use nix::sys::signal::Signal;
use quorate_base::Error;
use quorate_world::{NodeId, WorldTime};

use super::tracees::Tracees;
use crate::kernel::Kernel;
use crate::kernel::fs::Mounts;
use crate::kernel::ids::{AddressSpace, ProcessId, ThreadId};
use crate::tracee::{Stop, Tracee};

/// A process, for as long as it runs one program.
pub(crate) type Image = (ProcessId, AddressSpace);

#[derive(Clone, Copy, Debug)]
pub(crate) struct Debuggee {
    pub(crate) image: Image,
    /// The step of its first turn.
    pub(crate) first: u64,
}

/// Where the run halts next.
#[derive(Clone, Debug, Default)]
pub(crate) struct Goal {
    /// The run also halts once this has ended, and before one of its threads gets a trap's signal.
    pub(crate) debuggee: Option<Debuggee>,
    pub(crate) breakpoints: BTreeSet<u64>,
    /// This thread halts at the beginning of each turn, and after each instruction.
    pub(crate) stepped: Option<ThreadId>,
    pub(crate) step: Option<u64>,
    pub(crate) time: Option<WorldTime>,
}

#[derive(Debug)]
pub(crate) enum Request {
    Go(Goal),
    Inspect(Image),
    /// The run begins again, and halts at once. It may begin at a checkpoint up to this step.
    Restart(u64),
}

#[derive(Debug)]
pub(crate) enum Reply {
    Halted(Halt),
    /// `None` if the process has ended, or runs another program.
    Inspected(Box<Option<ProcessState>>),
    Ended(Result<(), Error>),
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Halt {
    pub(crate) step: u64,
    pub(crate) time: WorldTime,
    pub(crate) reason: StopReason,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StopReason {
    BetweenTurns,
    /// Between turns too, after an instruction has caused a signal.
    Trapped(ThreadId, Signal),
    /// The debuggee has ended.
    Gone,
    InTurn {
        thread: ThreadId,
        address: u64,
        is_beginning: bool,
    },
}

#[derive(Debug)]
pub(crate) struct ProcessState {
    /// Each with its [vector registers](Tracee::vector_registers).
    pub(crate) threads: BTreeMap<ThreadId, (Tracee, Option<Vec<u8>>)>,
    pub(crate) mounts: Mounts,
    pub(crate) hides_host: bool,
}

/// The turns as far as the run has ever got.
#[derive(Debug, Default)]
pub(crate) struct Turns {
    pub(crate) by_step: Vec<(ThreadId, Image)>,
    pub(crate) names: BTreeMap<Image, (NodeId, String)>,
    pub(crate) pids: BTreeMap<Image, u32>,
}

/// What the debugger and the probe both have.
#[derive(Debug, Default)]
pub(crate) struct Shared {
    turns: Mutex<Turns>,
    /// Makes the run halt after its present turn.
    pub(crate) is_interrupted: AtomicBool,
}

impl Shared {
    pub(crate) fn turns(&self) -> MutexGuard<'_, Turns> {
        self.turns.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The run's end of the connection to a debugger.
#[derive(Debug)]
pub struct Link {
    pub(crate) requests: Receiver<Request>,
    pub(crate) replies: Sender<Reply>,
    pub(crate) shared: Arc<Shared>,
    /// The step of the present goal.
    pub(crate) heading_for: Cell<Option<u64>>,
    /// The [`Request::Restart`] for which the run was abandoned.
    pub(crate) restart: Cell<Option<u64>>,
}

impl Link {
    /// The step at which the debugger wants the run to halt next, if it has named one.
    pub fn heading_for(&self) -> Option<u64> {
        self.heading_for.get()
    }

    /// Reports the end of a run, unless the debugger has abandoned that run. Returns the step up to
    /// which the next one may begin at a checkpoint, or `None` once the debugger has gone.
    pub fn end_run(&self, result: Result<(), Error>) -> Option<u64> {
        self.restart.take().or_else(|| {
            self.replies.send(Reply::Ended(result)).ok()?;
            match self.requests.recv() {
                Ok(Request::Restart(step)) => Some(step),
                _ => None,
            }
        })
    }
}

#[derive(Debug)]
pub(crate) struct Probe {
    link: Rc<Link>,
    goal: Goal,
    pub(super) is_abandoned: bool,
    /// The step of the last turn, and its thread.
    turn: Option<(u64, ThreadId)>,
    /// Whether that thread has been reported with its signal.
    has_reported_trap: bool,
    /// The address at which that thread has arrived, and which it has not left yet.
    stands_at: Option<u64>,
}

fn image_of(kernel: &Kernel, process: ProcessId) -> Option<Image> {
    kernel.processes.get(process).filter(|it| it.is_alive()).map(|it| (process, it.address_space))
}

impl Probe {
    /// It halts at once.
    pub(crate) fn new(link: Rc<Link>) -> Probe {
        let goal = Goal { step: Some(0), ..Goal::default() };
        Probe {
            link,
            goal,
            is_abandoned: false,
            turn: None,
            has_reported_trap: false,
            stands_at: None,
        }
    }

    pub(super) fn between_turns(&mut self, kernel: &Kernel, tracees: &mut Tracees) {
        while let Some(reason) = self.reason_between_turns(kernel, tracees) {
            self.halt(kernel, tracees, reason);
        }
    }

    fn reason_between_turns(&mut self, kernel: &Kernel, tracees: &Tracees) -> Option<StopReason> {
        let (Goal { debuggee, step, time, .. }, steps) = (&self.goal, kernel.world.steps);
        let debuggee = debuggee.filter(|it| it.first < steps).map(|it| it.image);
        let trapped = || {
            let (_, id) = self.turn.filter(|_| !self.has_reported_trap)?;
            kernel.processes.thread(id).filter(|it| Some(it.process) == debuggee.map(|it| it.0))?;
            Some(StopReason::Trapped(id, tracees[id].fault_signal?))
        };
        if self.is_abandoned {
            None
        } else if debuggee.is_some_and(|image| image_of(kernel, image.0) != Some(image)) {
            Some(StopReason::Gone)
        } else if let Some(reason) = trapped() {
            self.has_reported_trap = true;
            Some(reason)
        } else {
            let is_due = step.is_some_and(|step| steps >= step)
                || time.is_some_and(|time| kernel.now() >= time)
                || debuggee.is_some() && self.link.shared.is_interrupted.load(Relaxed);
            is_due.then_some(StopReason::BetweenTurns)
        }
    }

    /// Takes the place of [`Tracee::resume`], which one turn may call several times.
    pub(super) fn resume(
        &mut self,
        kernel: &mut Kernel,
        tracees: &mut Tracees,
        id: ThreadId,
    ) -> Stop {
        let process = kernel.processes[id].process;
        let image = (process, kernel.processes[process].address_space);
        let mut is_beginning = self.begin_turn(kernel, id, image);
        let is_watched = self.goal.debuggee.is_some_and(|it| it.image == image)
            && (self.goal.stepped == Some(id) || !self.goal.breakpoints.is_empty());
        if !is_watched {
            return tracees.resume(kernel, id);
        }
        let (tracee, tracer) = tracees.get(id);
        tracee.leave_call(tracer);
        loop {
            let address = tracees[id].tracee.registers.rip;
            let is_wanted =
                |goal: &Goal| goal.stepped == Some(id) || goal.breakpoints.contains(&address);
            if self.stands_at.replace(address) != Some(address) && is_wanted(&self.goal) {
                self.halt(
                    kernel,
                    tracees,
                    StopReason::InTurn { thread: id, address, is_beginning },
                );
            }
            let (tracee, tracer) = tracees.get(id);
            let moved = if self.is_abandoned {
                Err(Stop::Interrupted)
            } else if is_wanted(&self.goal) {
                tracee.step_instruction(tracer)
            } else {
                self.stands_at = None;
                let choose = &mut |count| kernel.scheduler.chance.below(count);
                tracee.resume_until(tracer, &self.goal.breakpoints, choose)
            };
            if let Err(stop) = moved {
                return stop;
            }
            (self.stands_at, is_beginning) = (None, false);
        }
    }

    /// Returns whether the turn is new.
    fn begin_turn(&mut self, kernel: &Kernel, id: ThreadId, image: Image) -> bool {
        let step = kernel.world.steps;
        if self.turn.replace((step, id)) == Some((step, id)) {
            return false;
        }
        (self.has_reported_trap, self.stands_at) = (false, None);
        let (mut turns, process) = (self.link.shared.turns(), &kernel.processes[image.0]);
        if turns.by_step.len() as u64 == step {
            turns.by_step.push((id, image));
            turns.names.entry(image).or_insert_with(|| (process.node, process.name.clone()));
            turns
                .pids
                .entry(image)
                .or_insert_with(|| kernel.processes.shown_id(image.0.first_thread()));
        }
        true
    }

    /// Answers the debugger until it lets the run go on.
    fn halt(&mut self, kernel: &Kernel, tracees: &mut Tracees, reason: StopReason) {
        let mut reply =
            Reply::Halted(Halt { step: kernel.world.steps, time: kernel.now(), reason });
        loop {
            let _ = self.link.replies.send(reply);
            match self.link.requests.recv() {
                Ok(Request::Inspect(image)) => {
                    reply = Reply::Inspected(inspect(kernel, tracees, image).into())
                }
                Ok(Request::Go(goal)) => {
                    self.link.heading_for.set(goal.step);
                    return self.goal = goal;
                }
                Ok(Request::Restart(step)) => break self.link.restart.set(Some(step)),
                Err(_) => break,
            }
        }
        self.is_abandoned = true;
    }
}

fn inspect(kernel: &Kernel, tracees: &mut Tracees, image: Image) -> Option<ProcessState> {
    image_of(kernel, image.0).filter(|it| *it == image)?;
    let mut threads = BTreeMap::new();
    for id in kernel.processes[image.0].threads.iter().copied() {
        let scratch = tracees[id].scratch;
        let is_at_trap = tracees[id].fault_signal.is_some();
        let (tracee, tracer) = tracees.get(id);
        threads.insert(id, (tracee.clone(), tracee.vector_registers(tracer, scratch, is_at_trap)));
    }
    Some(ProcessState {
        threads,
        mounts: kernel.mounts[kernel.processes[image.0].node].clone(),
        hides_host: kernel.world.config.hides_host,
    })
}
