//! What all parts of the kernel share: the time, the future's events, the faults, and the record of
//! the run.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::PathBuf;
use std::sync::Arc;

use quorate_coverage::{BranchPoint, Feature, PointName};
use quorate_world::{EventQueue, Nanos, NodeId, Stream, TraceHash, WorldTime};

use super::clocks::{ClockKind, Clocks};
use super::config::Config;
use super::faults::Faults;
use super::file_operations::FileOperations;
use super::ids::{FileId, ThreadId, TimerId};
use super::notices::{Concurrency, Notice, UnmetRequest};
use super::output::Printed;
use super::randomness::{RandomUse, Randomness};
use super::requests::Requests;
use super::start_log::StartLog;
use crate::fault_points::{FaultPoint, PointFault};
use crate::machine_settings::Moment;
use crate::observations::Observations;
use crate::request_points::{RequestFault, RequestPoint};
use crate::trace::Trace;

#[derive(Clone, Debug)]
pub struct World {
    pub config: Arc<Config>,
    pub now: WorldTime,
    /// How often a thread has stopped, mostly for a system call.
    pub steps: u64,
    /// When the clock of files has last ticked out of turn, in nanoseconds of the world's time.
    pub(super) last_extra_tick: u64,
    pub(super) events: EventQueue<KernelEvent>,
    pub(super) machines: Vec<Machine>,
    pub faults: Faults,
    pub file_operations: FileOperations,
    pub requests: Requests,
    pub(crate) notices: VecDeque<Notice>,
    /// What gives the one [`Notice::Concurrent`].
    pub awaited_concurrency: Option<Concurrency>,
    /// From this step on, a reading of a clock is enough for that.
    pub awaits_reading_from: Option<u64>,
    /// Each once, with the one that was made last at the end.
    pub unmet_requests: Vec<UnmetRequest>,
    /// The standard input of the latest job that gets none.
    pub(crate) empty_input: Option<FileId>,
    /// Whether a program has read from that. It may be why the program fails.
    pub has_wanted_input: bool,
    pub(crate) printed: Printed,
    pub observations: Observations,
    pub trace: Trace,
    pub features: Features,
    pub start_log: StartLog,
    /// The hash of all system calls so far, and of the bytes that they wrote.
    pub hash: TraceHash,
    /// The last number that a job, file, timer or address space has got.
    last_id: u32,
}

/// What the run has done that the search may find rare.
#[derive(Clone, Debug, Default)]
pub struct Features {
    pub is_on: bool,
    /// Whether fault points are collected too.
    pub has_points: bool,
    /// When the faults began, and whether they are over.
    pub faults_began: Option<WorldTime>,
    pub is_healed: bool,
    /// The ids of those that were found.
    pub(crate) seen: BTreeSet<u64>,
    pub found: Vec<Feature>,
    /// One repeat of each fault point, with the lot by which it was drawn.
    pub passed_points: BTreeMap<FaultPoint, (u64, BranchPoint)>,
    /// The points of the start, in the order in which to try them.
    pub start_points: Vec<(PointName, BranchPoint)>,
    pub struck_points: Vec<(FaultPoint, PointFault)>,
    /// The same for requests.
    pub passed_requests: BTreeMap<RequestPoint, (u64, BranchPoint)>,
    pub struck_requests: Vec<(RequestPoint, RequestFault)>,
}

#[derive(Clone, Debug)]
pub(super) struct Machine {
    pub(super) clocks: Clocks,
    pub(super) boot: Boot,
    pub(super) has_power: bool,
    pub(super) is_paused: bool,
    /// All other machines refuse its connections and datagrams.
    pub(super) only_peer: Option<NodeId>,
    pub(super) name_status: NameStatus,
    /// When it has last looked up a name in vain, because its machines had stopped.
    pub(super) missed_name_at: Option<WorldTime>,
    /// The source of all randomness that programs see.
    pub(super) random: Randomness,
}

/// Whether the name server knows a container, or counts a machine among its group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NameStatus {
    Registered,
    NotStarted,
    Stopped,
}

/// What `/proc` tells of the time since a machine has got power.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Boot {
    pub(crate) id: u128,
    /// The processor time of all its threads.
    pub(crate) used: Nanos,
    /// How many it has started.
    pub(crate) processes: u64,
}

impl Boot {
    pub(super) fn new(config: &Config, node: usize, now: WorldTime) -> Boot {
        let id = Stream::new(config.seed, "boot id", node as u64, now.as_nanos()).next_u128();
        Boot { id, used: Nanos::ZERO, processes: 0 }
    }
}

/// A scheduled event. The numbers distinguish a current event from a superseded one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum KernelEvent {
    Wake(ThreadId, u64),
    Timer(TimerId, u64),
    Network(NetworkEvent),
    /// A second has passed for the disks.
    WriteBack,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NetworkEvent {
    /// A connection's oldest segment may arrive.
    Segment(FileId, u64),
    /// A machine has answered that it does not know a connection.
    Reset {
        from: NodeId,
        to: FileId,
        connection: u32,
    },
    KeepAlive(FileId),
    TimeWaitOver(FileId),
    /// The datagram with this number arrives.
    Datagram(u64),
}

impl World {
    pub(super) fn new(config: Config) -> World {
        let machine = |node: usize| Machine {
            clocks: Clocks::new(&config.machines[node].clock, config.start_date),
            boot: Boot::new(&config, node, WorldTime::ZERO),
            has_power: true,
            is_paused: false,
            only_peer: None,
            name_status: NameStatus::Registered,
            missed_name_at: None,
            random: Randomness::new(config.conditions.random, config.seed, node),
        };
        World {
            now: WorldTime::ZERO,
            steps: 0,
            last_extra_tick: 0,
            features: Features::default(),
            start_log: StartLog::default(),
            events: EventQueue::new(),
            machines: (0..config.machines.len()).map(machine).collect(),
            faults: Faults::default(),
            file_operations: FileOperations::default(),
            requests: Requests::default(),
            notices: VecDeque::new(),
            awaited_concurrency: None,
            awaits_reading_from: None,
            unmet_requests: Vec::new(),
            empty_input: None,
            has_wanted_input: false,
            printed: Printed::default(),
            observations: Observations::default(),
            trace: Trace::new(config.is_traced),
            hash: TraceHash::EMPTY,
            last_id: 0,
            config: Arc::new(config),
        }
    }

    pub(crate) fn new_id(&mut self) -> u32 {
        self.last_id += 1;
        self.last_id
    }

    pub(crate) fn clocks(&self, node: NodeId) -> &Clocks {
        &self.machines[node.index()].clocks
    }

    pub(crate) fn boot(&self, node: NodeId) -> Boot {
        self.machines[node.index()].boot
    }

    pub(crate) fn read_clock(&self, node: NodeId, kind: ClockKind) -> u64 {
        self.clocks(node).read(kind, self.now)
    }

    pub fn set_name_status(&mut self, node: NodeId, status: NameStatus) {
        self.machines[node.index()].name_status = status;
    }

    /// Whether a machine has looked up the name of a stopped one since a time.
    pub fn has_missed_name(&self, node: NodeId, since: WorldTime) -> bool {
        self.machines[node.index()].missed_name_at >= Some(since)
    }

    pub(super) fn has_power(&self, node: NodeId) -> bool {
        self.machines[node.index()].has_power
    }

    pub(super) fn refuses(&self, from: NodeId, to: NodeId) -> bool {
        from != to && self.machines[from.index()].only_peer.is_some_and(|peer| peer != to)
    }

    pub(crate) fn random(&mut self, node: NodeId) -> &mut Stream {
        self.random_for(node, RandomUse::Numbers)
    }

    pub(crate) fn random_for(&mut self, node: NodeId, purpose: RandomUse) -> &mut Stream {
        self.machines[node.index()].random.stream(purpose)
    }

    pub(crate) fn random_bytes(&mut self, node: NodeId, purpose: RandomUse, len: usize) -> Vec<u8> {
        let random = self.random_for(node, purpose);
        std::iter::repeat_with(|| random.next_u64().to_le_bytes()).flatten().take(len).collect()
    }

    /// Tells the simulation of a moment for which faults may wait.
    pub(crate) fn reach(&mut self, node: NodeId, moment: Moment) {
        self.notices.push_back(Notice::Moment { node, moment, path: None });
    }

    /// `find_path` is called only if a fault needs it, since a path is costly to find.
    pub(crate) fn reach_at_file(
        &mut self,
        node: NodeId,
        moment: Moment,
        find_path: impl FnOnce() -> PathBuf,
    ) {
        let path = self.faults.awaits_path.then(find_path);
        self.notices.push_back(Notice::Moment { node, moment, path });
    }

    pub(crate) fn hash_bytes(&mut self, bytes: &[u8]) {
        let (words, rest) = bytes.as_chunks();
        words.iter().for_each(|word| self.hash.mix(u64::from_le_bytes(*word)));
        self.hash.mix(rest.iter().fold(1, |word, byte| word << 8 | u64::from(*byte)));
    }
}

#[cfg(test)]
impl World {
    pub(super) fn for_tests() -> World {
        World::new(Config::for_tests(1))
    }

    /// Advances the time to the next event, and takes it.
    pub(super) fn next_event(&mut self) -> Option<KernelEvent> {
        self.now = self.now.max(self.events.next_time()?);
        self.events.pop_until(self.now).map(|(_, event)| event)
    }
}
