//! The simulated Linux, as plain data: machines with processes, clocks, disks and a network.
//!
//! Each part owns its data, and imports only parts below it. None knows of ptrace or of a program's
//! memory, so a [`Kernel`] can be cloned and tested without a process. The files `open_files`,
//! `inode_uses`, `lifecycle`, `containers`, `terminal_files`, `job_control`, `signal_effects` and
//! `fault_effects` carry one part's effects to the others.

pub(crate) mod activity;
pub(crate) mod call_progress;
pub(crate) mod capabilities;
pub(crate) mod clocks;
mod concurrency;
mod config;
mod containers;
pub(crate) mod credentials;
pub(crate) mod descriptors;
pub(crate) mod epoll;
mod fault_effects;
mod faults;
pub mod features;
mod file_clock;
pub mod file_operations;
pub(crate) mod fs;
pub(crate) mod futexes;
mod idleness;
pub mod ids;
mod inode_uses;
pub(crate) mod ipc;
mod job_control;
mod lifecycle;
pub(crate) mod limits;
mod lost_operations;
pub(crate) mod net;
mod notices;
mod open_files;
pub(crate) mod output;
mod own_connections;
mod pid_namespace;
pub(crate) mod placeholders;
pub(crate) mod processes;
pub(crate) mod processor_time;
mod provided_files;
pub(crate) mod randomness;
pub mod requests;
pub(crate) mod scheduler;
mod signal_effects;
pub(crate) mod signals;
pub mod start_log;
mod terminal_files;
pub(crate) mod terminals;
pub(crate) mod timers;
mod unmet_requests;
pub mod waits;
pub(crate) mod world;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use quorate_world::{Nanos, NodeId, NoiseSeed, Stream, WorldTime};

use self::activity::Activity;
pub use self::capabilities::is_capability;
pub use self::config::{Config, MachineConfig};
use self::descriptors::Descriptors;
use self::file_operations::Caller;
pub use self::fs::DiskVersions;
use self::fs::{MountTables, Storage, Storages};
use self::futexes::Futexes;
pub use self::ids::JobId;
use self::ids::{AddressSpace, FileId, IdMap, ProcessId, TerminalId, ThreadId};
use self::ipc::Ipc;
use self::net::Network;
pub use self::notices::{
    Concurrency, Connection, Execution, ExitStatus, Notice, OutputStream, ProcessEnd, RequestKind,
    Service, UnmetRequest,
};
pub use self::output::UnfinishedLine;
use self::processes::Processes;
use self::scheduler::{Scheduler, WaitKey};
use self::signals::Signals;
use self::terminals::Terminal;
use self::timers::{Effect, Timers};
pub use self::world::NameStatus;
use self::world::{KernelEvent, World};
use crate::changed_files::{ChangedFiles, Details};
use crate::loss_states::{LossState, LossStates, PossibleLoss};
use crate::machine_settings::{FileSystem, Scheduling, Stall};
use crate::observations::Observation;

/// One branch in this many measures the lines of the JVMs and interpreters that start in it. That
/// makes a start up to twice as slow, and most restarts reach the lines of the first start again.
const COVERED_BRANCH_ONE_IN: u64 = 8;

/// All machines of a run.
#[derive(Clone, Debug)]
pub struct Kernel {
    pub world: World,
    pub(crate) scheduler: Scheduler,
    pub processes: Processes,
    pub(crate) signals: Signals,
    pub(crate) futexes: Futexes,
    pub(crate) timers: Timers,
    pub(crate) descriptors: Descriptors,
    pub(crate) terminals: IdMap<TerminalId, Terminal>,
    pub(crate) mounts: MountTables,
    pub storage: Storages,
    /// What programs write to simulated files at these paths is also an output of their jobs. So no
    /// line is lost to a truncation or to a loss of power.
    pub assertion_files: BTreeSet<PathBuf>,
    provided_files: provided_files::ProvidedFiles,
    /// By machine.
    pub(crate) ipc: Vec<Ipc>,
    /// It is changed through [`Kernel::with_network`].
    network: Network,
    /// The sockets that the simulation has open itself.
    own_connections: BTreeSet<FileId>,
    /// The thread that takes its step, or has taken the last one.
    running: Option<ThreadId>,
    /// Until a test is concurrent: the JVMs, each with the thread that has run the project's code.
    jvms: BTreeMap<AddressSpace, Option<ThreadId>>,
    /// Whether programs that start now do without the library of coverage.
    pub(crate) skips_coverage: bool,
    /// Only a traced run has it.
    pub(crate) activity: Option<Box<Activity>>,
    /// The processes that have ended here, and still exist in Linux.
    pub(crate) to_kill: Vec<EndedProcess>,
}

#[derive(Clone, Debug)]
pub(crate) struct EndedProcess {
    pub(crate) node: NodeId,
    pub(crate) threads: Vec<ThreadId>,
    pub(crate) status: ExitStatus,
    pub(crate) is_killed_by_fault: bool,
}

impl Kernel {
    pub fn new(config: Config) -> Kernel {
        let mut mounts = MountTables::new(&config);
        let mut kernel = Kernel {
            scheduler: Scheduler::new(config.seed),
            processes: Processes::default(),
            signals: Signals::default(),
            futexes: Futexes::default(),
            timers: Timers::default(),
            descriptors: Descriptors::default(),
            terminals: IdMap::default(),
            storage: Storages::new(&config, &mut mounts),
            mounts,
            assertion_files: BTreeSet::new(),
            provided_files: BTreeMap::new(),
            network: Network::new(config.machines.len(), config.containers().collect()),
            own_connections: BTreeSet::new(),
            running: None,
            jvms: BTreeMap::new(),
            ipc: vec![Ipc::default(); config.machines.len()],
            skips_coverage: false,
            activity: config.is_traced.then(Box::default),
            to_kill: Vec::new(),
            world: World::new(config),
        };
        kernel.schedule_write_back();
        kernel
    }

    /// POSIX promises nothing without a sync, so only the others write back by itself.
    fn schedule_write_back(&mut self) {
        if self.world.config.file_system != FileSystem::Posix {
            self.world
                .events
                .push(self.world.now + Nanos::from_millis(1000), KernelEvent::WriteBack);
        }
    }

    /// Copies a machine's disks into a new folder of the host.
    pub fn export_disks(&mut self, node: NodeId, folder: &std::path::Path) -> std::io::Result<()> {
        self.storage[node.index()].export(&self.mounts[node], folder)
    }

    /// How the files of a machine without an image differ from the host's.
    pub fn changed_files(&self, node: NodeId) -> ChangedFiles {
        self.storage[node.index()].tree.changed_files(&self.mounts[node])
    }

    pub fn details_of_files(&self, node: NodeId) -> Details {
        self.storage[node.index()].tree.details_of_files(&self.mounts[node])
    }

    /// The files on a machine's disk that programs have mapped for writing.
    pub fn files_mapped_for_writing(&self, node: NodeId) -> BTreeSet<PathBuf> {
        self.storage[node.index()].files_mapped_for_writing().collect()
    }

    /// Up to `bound` of the states that a loss of power can leave now, on a machine that is no
    /// container. Each takes time for all files that the run has written, so the list is also cut as
    /// soon as it `is_enough`.
    pub fn loss_states(
        &self,
        node: NodeId,
        bound: usize,
        is_enough: impl Fn(&[PossibleLoss]) -> bool,
    ) -> LossStates {
        self.storage[node.index()].loss_states(&self.world.config, bound, is_enough)
    }

    /// Comes just before a machine's loss of power, which then leaves this state and no random one.
    pub fn choose_loss(&mut self, node: NodeId, state: LossState) {
        self.storage.disk_mut(node).chosen_loss = Some(state);
    }

    pub fn now(&self) -> WorldTime {
        self.world.now
    }

    /// The oldest notice that the simulation has not got yet.
    pub fn take_notice(&mut self) -> Option<Notice> {
        self.world.notices.pop_front()
    }

    pub fn is_paused(&self, node: NodeId) -> bool {
        self.world.machines[node.index()].is_paused
    }

    /// Handles one event that is due. Returns false if there is none.
    pub(crate) fn handle_due_event(&mut self) -> bool {
        let Some((_, event)) = self.world.events.pop_until(self.world.now) else { return false };
        match event {
            KernelEvent::Wake(thread, wait) => self.scheduler.end_wait(thread, wait),
            KernelEvent::WriteBack => {
                self.storage.iter_mut().for_each(Storage::pass_second);
                self.schedule_write_back();
            }
            KernelEvent::Network(event) => self.with_network(|net, world| net.handle(world, event)),
            KernelEvent::Timer(id, setting) => {
                if let Some(effect) = self.timers.fire(&mut self.world, id, setting) {
                    self.apply_timer(effect);
                }
            }
        }
        true
    }

    fn apply_timer(&mut self, effect: Effect) {
        match effect {
            Effect::Readable(file) => self.notify(file, nix::libc::EPOLLIN),
            Effect::Signal { owner, recipient, info } => {
                self.raise_for_timer(owner, recipient, info)
            }
        }
    }

    /// Advances the time to the next event, or else to `limit`, unless a stalled thread has only
    /// waited for the others.
    pub(crate) fn idle_until(&mut self, limit: WorldTime) {
        if self.scheduler.end_yielding_stall(&self.world) {
            return;
        }
        self.world.now = self.world.events.next_time().map_or(limit, |next| next.min(limit));
    }

    pub(crate) fn choose_thread(&mut self) -> Option<ThreadId> {
        let is_paused = |thread: ThreadId| {
            let process = &self.processes[self.processes[thread].process];
            process.is_stopped || self.world.machines[process.node.index()].is_paused
        };
        self.running = match self.world.config.scheduling {
            Scheduling { has_priorities: true, slice, .. } => {
                self.scheduler.choose_by_priority(slice, is_paused)
            }
            Scheduling { slice, .. } => self.scheduler.choose(slice, is_paused),
        };
        self.running
    }

    /// The handler of a thread's call is about to run, and may announce operations on files.
    pub(crate) fn enter_handler(&mut self, thread: ThreadId) {
        let operation = self.scheduler.call(thread).and_then(|call| call.operation.take());
        if self.world.file_operations.are_watched()
            || self.world.features.has_points
            || self.world.start_log.is_open()
            || operation.is_some()
        {
            let process = self.processes[thread].process;
            let program = self.processes[process].name.as_str().into();
            self.world.file_operations.caller =
                Some(Caller { process, thread, program, operation });
        }
    }

    /// A call that waits keeps the operation that it has not ended.
    pub(crate) fn leave_handler(&mut self, thread: ThreadId) {
        if let Some(operation) =
            self.world.file_operations.caller.take().and_then(|it| it.operation)
            && self.processes.thread(thread).is_some()
            && let Some(call) = self.scheduler.call(thread)
        {
            call.operation = Some(operation);
        }
    }

    /// Sometimes lets the thread that has just taken a step stand still, as on a busy machine.
    pub(crate) fn end_step(&mut self, thread: ThreadId) {
        if self.scheduler.stalls(&mut self.world, thread) {
            self.scheduler
                .set_busy(thread, &self.processes[self.processes[thread].process].threads);
        }
    }

    /// Like [`Kernel::stall`], but it is no fault.
    pub(crate) fn suspend(&mut self, thread: ThreadId, lasts: Nanos) {
        self.scheduler.stall(&mut self.world, thread, lasts, false);
    }

    /// Stops a process or lets it go on, unless it is gone. No program learns of that.
    pub(crate) fn set_frozen(&mut self, id: ProcessId, is_stopped: bool) {
        if self.processes.get(id).is_some() {
            self.processes[id].is_stopped = is_stopped;
            self.scheduler.reconsider_paused(self.processes[id].node);
        }
    }

    /// Lets a thread go on whose registers no longer lead back into its call.
    pub(crate) fn abandon_call(&mut self, thread: ThreadId) {
        self.scheduler.interrupt_call(thread);
        self.scheduler.wake(thread);
    }

    /// Lets a thread stand still where it is. Not even a signal ends that.
    pub(crate) fn stall(&mut self, thread: ThreadId, stall: &Stall) {
        self.scheduler.stall(&mut self.world, thread, stall.lasts, stall.hands_over);
        if stall.yields {
            self.scheduler.let_yield(thread, self.world.now + stall.lasts);
        }
        self.scheduler.set_busy(thread, &self.processes[self.processes[thread].process].threads);
        self.world.faults.count_name(Stall::KIND, 1);
        self.world.observations.note(Observation::Stall);
    }

    /// From now on threads, disks and programs draw from another seed, and with other settings.
    pub fn branch(&mut self, seed: NoiseSeed, change: impl FnOnce(&mut Config)) {
        self.world.keep_file_time();
        change(Arc::make_mut(&mut self.world.config));
        self.scheduler.chance = Stream::new(seed, "scheduler", 0, 0);
        self.skips_coverage = Stream::new(seed, "coverage", 0, 0).below(COVERED_BRANCH_ONE_IN) != 0;
        for node in 0..self.world.machines.len() {
            self.world.machines[node].random.branch(
                self.world.config.conditions.random,
                seed,
                node,
            );
            self.storage[node].disk().chance = Stream::new(seed, "disk", node as u64, 0);
        }
    }

    /// Lets a thread wait in its call. A busy one waits as for a disk.
    pub(crate) fn block(&mut self, thread: ThreadId, keys: Vec<WaitKey>, is_busy: bool) {
        let has_timeout = self.scheduler.progress(thread).is_some_and(|it| it.deadline.is_some());
        if has_timeout && !is_busy {
            self.note_timeout();
        }
        let siblings = &self.processes[self.processes[thread].process].threads;
        self.scheduler.block(&mut self.world, thread, keys, siblings);
        if is_busy {
            self.scheduler.set_busy(thread, siblings);
        }
    }

    /// Wakes up to `limit` threads that wait with one of the bits, and returns their number.
    pub(crate) fn wake_futex(&mut self, futex: WaitKey, limit: u32, bits: u32) -> u64 {
        let woken = self.futexes.wake(self.scheduler.waiters(futex), limit, bits);
        woken.iter().for_each(|thread| self.scheduler.wake(*thread));
        woken.len() as u64
    }
}

#[cfg(test)]
mod tests;
