//! The real thread behind each of the kernel's.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::ops::{Index, IndexMut};
use std::path::PathBuf;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use nix::libc;
use nix::sys::signal::Signal;
use quorate_world::NodeId;

use super::breakpoints::{Breakpoints, Trap};
use super::futex_words::release_robust_futexes;
use super::hooks::Hooks;
use super::processor;
use super::reading_watch::{ReadingWatch, Watched};
use crate::kernel::Kernel;
use crate::kernel::credentials::Credentials;
use crate::kernel::ids::{AddressSpace, IdMap, ProcessId, ThreadId};
use crate::kernel::randomness::RandomUse;
use crate::machine_settings::Stall;
use crate::places::Place;
use crate::strace::Strace;
use crate::tracee::{Addresses, AuxiliaryValues, SharedPages, Stop, Tracee, Tracer};

#[derive(Debug)]
pub(super) struct Tracees {
    threads: IdMap<ThreadId, RealThread>,
    /// The memory of System V's segments, by machine and id.
    pub(super) segments: BTreeMap<(NodeId, i32), Arc<File>>,
    /// The files that stand in for anonymous shared memory since a checkpoint.
    pub(super) restored_memory: Vec<Arc<File>>,
    pub(super) pages: Rc<SharedPages>,
    pub(super) breakpoints: Breakpoints,
    pub(super) hooks: Hooks,
    pub(super) strace: Option<Strace>,
    pub(super) tracer: Tracer,
}

#[derive(Debug)]
pub(super) struct RealThread {
    pub(super) tracee: Tracee,
    /// The signal that its last instruction has caused.
    pub(super) fault_signal: Option<Signal>,
    /// The address of memory for the arguments of calls that it is made to carry out.
    pub(super) scratch: u64,
    /// The address of the list of the robust futexes that it holds, or 0.
    pub(super) robust_list: u64,
}

impl RealThread {
    /// Its folder in the host's `/proc`.
    pub(super) fn host_proc(&self) -> PathBuf {
        format!("/proc/{}", self.tracee.tid).into()
    }
}

impl Tracees {
    pub(super) fn new(
        spin_limit: Duration,
        memory_bytes: u64,
        hides_host: bool,
    ) -> io::Result<Tracees> {
        let pages = SharedPages::new(hides_host)?.into();
        let tracer = Tracer::new(spin_limit, memory_bytes, hides_host)?;
        let (threads, segments, restored_memory, breakpoints) = Default::default();
        Ok(Tracees {
            threads,
            segments,
            restored_memory,
            pages,
            breakpoints,
            hooks: Hooks::default(),
            strace: None,
            tracer,
        })
    }

    pub(super) fn add(&mut self, id: ThreadId, tracee: Tracee, scratch: u64) {
        self.threads.insert(id, RealThread { tracee, fault_signal: None, scratch, robust_list: 0 });
    }

    pub(super) fn remove(&mut self, id: ThreadId) -> Tracee {
        self.threads.remove(&id).expect("each thread has a real one").tracee
    }

    pub(super) fn get(&mut self, id: ThreadId) -> (&mut Tracee, &mut Tracer) {
        (&mut self.threads[id].tracee, &mut self.tracer)
    }

    /// Lets a thread run until its next stop.
    pub(super) fn resume(&mut self, kernel: &mut Kernel, id: ThreadId) -> Stop {
        let choose = &mut |count| kernel.scheduler.chance.below(count);
        self.threads[id].tracee.resume(&mut self.tracer, choose)
    }

    /// The same, and reports the calls that Linux answers meanwhile.
    pub(super) fn resume_with_strace(&mut self, kernel: &mut Kernel, id: ThreadId) -> Stop {
        self.report_passed_call(kernel, id);
        self.tracer.untraced_calls = Some(Vec::new());
        let stop = self.resume(kernel, id);
        if let Some((strace, calls)) = self.strace.as_mut().zip(self.tracer.untraced_calls.take()) {
            let memory = self.threads[id].tracee.memory();
            calls.into_iter().for_each(|call| strace.note_untraced_call(kernel, id, memory, call));
        }
        stop
    }

    pub(super) fn report_passed_call(&mut self, kernel: &Kernel, id: ThreadId) {
        if let Some(strace) = &mut self.strace {
            strace.complete_passed_call(kernel, id, &mut self.threads[id].tracee, &mut self.tracer);
        }
    }

    pub(super) fn is_straced(&self, id: ThreadId) -> bool {
        self.strace.as_ref().is_some_and(|strace| strace.follows(id))
    }

    /// Lets a thread run past the breakpoints at which it does not stall. `resume` is
    /// [`Tracees::resume`], or a debugger's way to do the same.
    pub(super) fn take_turn(
        &mut self,
        kernel: &mut Kernel,
        id: ThreadId,
        mut resume: impl FnMut(&mut Kernel, &mut Tracees) -> Stop,
    ) -> (Stop, Option<(Stall, Place)>) {
        self.prepare_breakpoints(kernel, id);
        // In counted code the further instructions would move the point of the next preemption.
        let watches = self.breakpoints.stalls.want_readings() && self.tracer.counter.is_none();
        let mut watch = watches.then(|| ReadingWatch::begin(&self.pages));
        loop {
            let stop = resume(kernel, self);
            let tracee = &mut self.threads[id].tracee;
            if let Some(watch) = watch.as_mut().filter(|_| stop == Stop::Call) {
                match watch.handle_call(kernel, &mut self.breakpoints, &self.pages, id, tracee) {
                    Watched::Call => {}
                    Watched::Passed => continue,
                    Watched::Stalls(stall, place) => return (stop, Some((stall, place))),
                }
            }
            let trap = match stop {
                Stop::Call => {
                    match self.hooks.handle_report(kernel, &mut self.breakpoints, id, tracee) {
                        Some(trap) => trap,
                        None => return (stop, self.breakpoints.stall_at_call(kernel, id, tracee)),
                    }
                }
                Stop::Signal(libc::SIGTRAP) => {
                    self.breakpoints.handle_trap(kernel, id, tracee, &mut self.tracer)
                }
                stop => Trap::Other(stop),
            };
            match trap {
                Trap::Passed => {}
                Trap::Stalls(stall, place) => return (Stop::Interrupted, Some((stall, place))),
                Trap::Other(stop) => return (stop, None),
            }
        }
    }

    /// May let a thread stall whose sleep has just ended.
    pub(super) fn wake_up(&mut self, kernel: &mut Kernel, id: ThreadId) {
        // Its process may have had no turn since the stalls have begun.
        self.prepare_breakpoints(kernel, id);
        self.breakpoints.wake_up(kernel, id, &self.threads[id].tracee);
    }

    fn prepare_breakpoints(&mut self, kernel: &Kernel, id: ThreadId) {
        let RealThread { tracee, scratch, .. } = &mut self.threads[id];
        self.breakpoints.prepare(kernel, id, (tracee, &mut self.tracer), *scratch);
    }

    /// Kills the processes that have ended in the kernel.
    pub(super) fn kill_ended(&mut self, kernel: &mut Kernel) {
        for process in std::mem::take(&mut kernel.to_kill) {
            if let Some(strace) = &mut self.strace {
                strace.note_end(kernel, &process);
            }
            let threads = process.threads;
            for id in &threads {
                let tid = kernel.processes.pid_of(process.node, id.0);
                release_robust_futexes(kernel, tid, &self[*id].tracee, self[*id].robust_list, None);
            }
            let tids = Vec::from_iter(threads.into_iter().map(|id| self.remove(id).tid));
            self.tracer.kill(&tids);
        }
    }

    /// The largest process of a machine whose processes together use more memory than it has.
    pub(super) fn largest_beyond_memory(&self, kernel: &Kernel, node: NodeId) -> Option<ProcessId> {
        let alive = kernel.processes.all().filter(|(_, it)| it.node == node && it.is_alive());
        // A child of `vfork` has its parent's memory.
        let owners = BTreeMap::from_iter(alive.map(|(id, it)| (it.address_space.0, id)));
        let largest = |measure: fn(&Tracee) -> u64| {
            let size = |id| (measure(&self[kernel.processes.running_thread(id)].tracee), id);
            let sizes = Vec::from_iter(owners.values().copied().map(size));
            let total = sizes.iter().map(|(bytes, _)| bytes).sum::<u64>();
            sizes.into_iter().max().filter(|_| total > kernel.world.config.memory_bytes)
        };
        largest(Tracee::resident_bytes)?;
        let largest = largest(Tracee::proportional_bytes);
        // A tick during this slow count must not begin the next one at once.
        self.tracer.take_tick();
        largest.map(|(_, id)| id)
    }

    /// Prepares a process whose `execve` has just loaded a program.
    pub(super) fn prepare_program(
        &mut self,
        kernel: &mut Kernel,
        id: ProcessId,
    ) -> nix::Result<()> {
        let process = &mut kernel.processes[id];
        process.address_space = AddressSpace(kernel.world.new_id());
        let Credentials { user, group, .. } = process.credentials;
        let random = kernel.world.random_for(process.node, RandomUse::Auxiliary);
        let values = AuxiliaryValues {
            random: random.next_u128().to_le_bytes(),
            ids: [user.real, user.effective, group.real, group.effective],
            features: processor::BASIC_FEATURES,
        };
        let thread = &mut self.threads[id.first_thread()];
        let addresses = match kernel.world.config.separates_addresses {
            true => Addresses::of_machine(process.node.index()),
            false => Addresses::OF_LINUX,
        };
        thread.scratch =
            thread.tracee.prepare_program(&mut self.tracer, &self.pages, &values, addresses)?;
        process.start_of_stack = thread.tracee.registers.rsp;
        Ok(())
    }
}

impl Index<ThreadId> for Tracees {
    type Output = RealThread;

    fn index(&self, id: ThreadId) -> &RealThread {
        &self.threads[id]
    }
}

impl IndexMut<ThreadId> for Tracees {
    fn index_mut(&mut self, id: ThreadId) -> &mut RealThread {
        &mut self.threads[id]
    }
}
