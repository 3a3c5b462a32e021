//! The simulated Linux: machines with processes, clocks, disks and a network between them.
//!
//! Real threads run one at a time, and every system call that could reveal the real world ends
//! here. Linux itself keeps only memory, and the host's files, which are read-only. A run is a
//! function of the [`Config`], the programs, and what the caller does between two calls of
//! [`Kernel::run_until`].

mod caller_notifications;
mod config;
mod descriptors;
mod epoll;
mod faults;
mod fs;
mod futex;
mod id_map;
mod io;
mod machine;
mod net;
mod poll;
mod process;
mod process_trees;
mod scheduler;
mod syscall_dispatch;
mod syscall_result;
mod system_info;
mod time;
mod timers;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use quorate_engine::{EventQueue, NodeId, TraceHash, WorldTime};

pub(crate) use self::caller_notifications::{Notice, OutputStream, Refusal};
pub(crate) use self::config::{Config, MachineConfig};
use self::descriptors::{FileId, OpenFile};
use self::faults::ActiveFault;
use self::id_map::IdMap;
use self::machine::Machine;
use self::process::{Process, ProcessId, Thread, ThreadId};
use self::process_trees::Job;
pub(crate) use self::process_trees::{ExitStatus, JobId};
use self::scheduler::Scheduler;
use self::timers::{Timer, TimerId};
use crate::machine_settings::Moment;
use crate::trace::Trace;
use crate::tracee::{SharedPages, Tracer};

/// All machines of a run. It must stay on the thread that made it, and that thread must have no
/// other children.
#[derive(Debug)]
pub(crate) struct Kernel {
    config: Config,
    now: WorldTime,
    events: EventQueue<Event>,
    scheduler: Scheduler,
    machines: Vec<Machine>,
    jobs: IdMap<JobId, Job>,
    processes: IdMap<ProcessId, Process>,
    threads: IdMap<ThreadId, Thread>,
    files: IdMap<FileId, OpenFile>,
    timers: IdMap<TimerId, Timer>,
    links: net::Links,
    mounts: fs::Mounts,
    faults: Vec<ActiveFault>,
    /// The numbers of the faults that have changed anything.
    effective_faults: BTreeSet<usize>,
    /// The last number that a job, file, timer or address space has got.
    last_id: u32,
    /// The last id that a thread has got.
    last_task: u32,
    notices: VecDeque<Notice>,
    pub(crate) trace: Trace,
    /// How often each fault and effect has happened, by the names of the engine's counts.
    counts: BTreeMap<&'static str, u64>,
    hash: TraceHash,
    stops: u64,
    pages: SharedPages,
    tracer: Tracer,
}

/// A scheduled event. The numbers distinguish a current event from a superseded one.
#[derive(Debug)]
enum Event {
    Wake(ThreadId, u64),
    Timer(TimerId, u64),
    Network(net::Event),
}

impl Kernel {
    pub(crate) fn new(config: Config) -> std::io::Result<Kernel> {
        let nodes = (0..config.machines.len() as u32).map(NodeId);
        Ok(Kernel {
            now: WorldTime::ZERO,
            events: EventQueue::new(),
            scheduler: Scheduler::new(config.seed),
            machines: nodes.map(|node| Machine::new(node, &config)).collect(),
            jobs: IdMap::new(),
            processes: IdMap::new(),
            threads: IdMap::new(),
            files: IdMap::new(),
            timers: IdMap::new(),
            links: net::Links::default(),
            mounts: fs::Mounts::new(&config),
            faults: Vec::new(),
            effective_faults: BTreeSet::new(),
            last_id: 0,
            last_task: process::FIRST_ID,
            notices: VecDeque::new(),
            trace: Trace::new(config.is_traced),
            counts: BTreeMap::new(),
            hash: TraceHash::EMPTY,
            stops: 0,
            pages: SharedPages::new()?,
            tracer: Tracer::new(config.spin_limit)?,
            config,
        })
    }

    pub(crate) fn now(&self) -> WorldTime {
        self.now
    }

    /// The hash of all system calls so far, and of the bytes that they wrote.
    pub(crate) fn hash(&self) -> TraceHash {
        self.hash
    }

    /// How often a thread has stopped, mostly for a system call.
    pub(crate) fn stops(&self) -> u64 {
        self.stops
    }

    pub(crate) fn counts(&self) -> &BTreeMap<&'static str, u64> {
        &self.counts
    }

    /// Runs until there is a notice, or else until `limit`. After a notice no thread has run yet.
    pub(crate) fn run_until(&mut self, limit: WorldTime) -> Option<Notice> {
        loop {
            if let Some(notice) = self.notices.pop_front() {
                return Some(notice);
            }
            if let Some((_, event)) = self.events.pop_until(self.now) {
                match event {
                    Event::Wake(thread, wait) => self.end_wait(thread, wait),
                    Event::Timer(timer, setting) => self.fire_timer(timer, setting),
                    Event::Network(event) => self.handle_network_event(event),
                }
            } else if self.now >= limit || self.is_cancelled() {
                return None;
            } else if let Some(thread) = self.choose_thread() {
                self.step(thread);
            } else {
                self.now = self.events.next_time().map_or(limit, |next| next.min(limit));
            }
        }
    }

    /// Whether the run's result is no longer wanted.
    pub(crate) fn is_cancelled(&self) -> bool {
        self.tracer.is_cancelled()
    }

    fn new_id(&mut self) -> u32 {
        self.last_id += 1;
        self.last_id
    }

    fn machine(&mut self, node: NodeId) -> &mut Machine {
        &mut self.machines[node.index()]
    }

    fn hash_bytes(&mut self, bytes: &[u8]) {
        let (words, rest) = bytes.as_chunks();
        words.iter().for_each(|word| self.hash.mix(u64::from_le_bytes(*word)));
        self.hash.mix(rest.iter().fold(1, |word, byte| word << 8 | u64::from(*byte)));
    }
}
