//! The cluster as the engine's `System`: boots the nodes, dispatches their inputs, records the
//! history, and calls the invariants after every step.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use quorate_history::{ClientId, EtcdOp, History, Model, Recorder};
use quorate_member::{FirstStartMessage, Member, Standing};
use quorate_mvcc::Revision;
use quorate_raft::{Configuration, LogIndex};
use quorate_vfs::DiskPath;
use serde_json::{Map, Value};

use super::Stopped;
use super::corruption_phase;
use super::state_at_step::RewindRequest;
use crate::check_exceptions::Exception;
use crate::consensus::Violation;
use crate::engine::{
    Cause, Exposed, FileKind, Input, Io, NoStart, NodeId, Step, Stop, System, TimerId, View, World,
    WorldTime,
};
use crate::invariants::{Event, Invariants, Observation, ShadowCluster};
use crate::nodes::held_states::Pairs;
use crate::nodes::step_descriptions::{self, MemberState};
use crate::nodes::{
    ClientContext, ClientCounts, ClientNode, ClusterNode, LockerNode, MemberNode, Message,
    OperatorContext, OperatorNode, WatcherNode, directory, exposed, from_timer_id, to_node,
    to_raft_id,
};
use crate::run_phase::Phase;
use crate::schedule::{PlannedChange, Schedule};

/// The client id under which the history lists automatic compactions.
const AUTO_COMPACTION_CLIENT: u64 = 1_000_000;
/// The share of ordinary clients whose pause ends when a state is held open.
const WOKEN_SHARE: u32 = 300_000;

pub(crate) struct Cluster {
    phase: Phase,
    pub(super) schedule: Arc<Schedule>,
    recorder: Recorder,
    pub(super) invariants: Invariants,
    pub(super) counts: ClientCounts,
    pub(super) alarm_is_active: bool,
    /// The members to which watchers and lockers connect.
    reachable: Vec<NodeId>,
    /// The latest compaction at any member.
    compacted: Revision,
    /// For each client node, which of its requests have reached a member: a connection delivers a
    /// request once or never, however often the network delivers its packets.
    delivered: Vec<Vec<bool>>,
    /// The id of the operator's open request, until a member receives it.
    operator_asks: Option<u32>,
    /// The latest configuration that is committed anywhere, and the index of its entry.
    committed: (LogIndex, Configuration),
    /// The member nodes whose machine was replaced. They no longer found the cluster when they
    /// start.
    replaced: Vec<bool>,
    /// The members that refuse to start from their disks, and why.
    pub(super) refusals: BTreeMap<NodeId, String>,
    /// The members that stay down at first when the faults are over.
    pub(super) absent: Vec<NodeId>,
    /// The keys of lockers that died as holders.
    left_behind: BTreeSet<Bytes>,
    /// The request for the members' state after a step, if the run is repeated for that.
    pub(super) rewound: Option<RewindRequest>,
    /// The member whose entries are altered, in [`Phase::Corruption`].
    pub(super) altered: Option<NodeId>,
    /// The history that was recorded before that phase.
    history: Option<History>,
    /// The member whose state is held open, and until when at most.
    held: Option<(NodeId, WorldTime)>,
    /// Each member's transient states after its last step.
    states: Vec<u32>,
    pub(super) pairs: Pairs,
}

impl Cluster {
    pub(crate) fn new(schedule: Arc<Schedule>) -> Cluster {
        let members = schedule.cluster.member_nodes() as usize;
        let clients = schedule.clients.len() + members + schedule.lockers.len();
        let founders = (0..schedule.cluster.members).map(|index| to_raft_id(NodeId(index)));
        let mut source = Map::new();
        source.insert("scenario".into(), schedule.scenario.clone().into());
        source.insert("seed".into(), schedule.seed.to_string().into());
        Cluster {
            recorder: Recorder::new(Model::Etcd, source),
            invariants: Invariants::new(Arc::clone(&schedule)),
            counts: ClientCounts { probers_done: vec![false; members], ..ClientCounts::default() },
            delivered: vec![Vec::new(); clients + 1 + schedule.watchers.len()],
            operator_asks: None,
            phase: Phase::Faults,
            alarm_is_active: false,
            reachable: (0..members as u32).map(NodeId).collect(),
            compacted: Revision(0),
            committed: (LogIndex::ZERO, Configuration::of_voters(founders)),
            replaced: vec![false; members],
            refusals: BTreeMap::new(),
            absent: Vec::new(),
            left_behind: BTreeSet::new(),
            rewound: None,
            altered: None,
            history: None,
            held: None,
            states: vec![0; members],
            pairs: Pairs::new(),
            schedule,
        }
    }

    /// How many nodes may be members: those that found the cluster, and the spares.
    pub(crate) fn members(&self) -> usize {
        self.schedule.cluster.member_nodes() as usize
    }

    /// How many clients there are before the operator: the schedule's, the probers, the lockers.
    fn clients(&self) -> usize {
        self.schedule.clients.len() + self.members() + self.schedule.lockers.len()
    }

    /// The operator's node, if it has anything to do.
    pub(crate) fn operator(&self) -> Option<NodeId> {
        let operator = self.members() + self.clients();
        let idle = self.schedule.operator.operations.is_empty();
        (!idle).then_some(NodeId(operator as u32))
    }

    /// The operator's state, if it has anything to do.
    pub(crate) fn operator_in<'a>(&self, view: &View<'a, Cluster>) -> Option<&'a OperatorNode> {
        match view.node(self.operator()?)? {
            ClusterNode::Operator(operator) => Some(operator),
            _ => None,
        }
    }

    /// The changes that the operator still has to make.
    pub(super) fn planned_changes<'a>(&self, view: &View<'a, Cluster>) -> &'a [PlannedChange] {
        self.operator_in(view).map_or(&[], OperatorNode::planned)
    }

    /// The first watcher's node. Watchers come last.
    pub(crate) fn first_watcher(&self) -> usize {
        self.members() + self.clients() + usize::from(self.operator().is_some())
    }

    /// The first locker's node. Lockers follow the probers.
    fn first_locker(&self) -> usize {
        self.members() + self.schedule.clients.len() + self.members()
    }

    /// Begins a phase. Members have to answer their probers anew in each.
    pub(super) fn enter(&mut self, phase: Phase) {
        self.phase = phase;
        self.note_reachable();
        match phase {
            Phase::Corruption => self.history = Some(self.recorder.clone().into_history()),
            _ => self.counts.probers_done.fill(false),
        }
    }

    fn note_reachable(&mut self) {
        if self.phase.is_healed() {
            self.reachable = self.committed.1.members().into_iter().map(to_node).collect();
        }
    }

    /// Passes an event between two steps to the invariants.
    pub(super) fn check(world: &World<Cluster>, event: Event<'_>) -> Result<(), Stopped> {
        let (system, step) = (world.system(), world.last_step().expect("members have started"));
        let history = system.recorder.events();
        let seen = Observation { step: &step, cluster: &world.view(), history };
        system.invariants.on(event, seen).map_err(|violation| Stop::Violation { step, violation })
    }

    pub(crate) fn is_member(&self, node: NodeId) -> bool {
        node.index() < self.members()
    }

    pub(crate) fn shadow(&self) -> &ShadowCluster {
        &self.invariants.shadow
    }

    #[expect(deprecated, reason = "the released fields keep their meaning")]
    pub(super) fn final_counts(&self) -> ClientCounts {
        let (healed, quiet) = (self.phase.is_healed(), self.phase.is_quiet());
        ClientCounts { healed, quiet, needs_relief: self.alarm_is_active, ..self.counts.clone() }
    }

    pub(crate) fn record_fault(&mut self, at: WorldTime, fault: Value) {
        self.recorder.fault(quorate_history::Time(at.as_nanos()), fault);
    }

    /// Records a possibly automatic compaction in the history, as a request with an unknown
    /// outcome.
    fn record_compaction(&mut self, at: WorldTime, revision: Revision) {
        if revision <= self.compacted || self.schedule.cluster.retention.is_none() {
            return;
        }
        self.compacted = revision;
        let (at, nobody) = (quorate_history::Time(at.as_nanos()), ClientId(AUTO_COMPACTION_CLIENT));
        let compaction = EtcdOp::Compact { at: quorate_history::Revision(revision.0 as u64) };
        let operation = self.recorder.invoke(at, nobody, compaction);
        self.recorder.info(at, operation, "members compact by themselves");
    }

    pub(crate) fn into_parts(self) -> (History, Invariants) {
        (self.history.unwrap_or_else(|| self.recorder.into_history()), self.invariants)
    }

    /// Notes a member's committed configuration, if it is the newest so far.
    fn note_committed(&mut self, node: &MemberNode) {
        let view = node.member.view();
        if view.membership.current_index() <= self.committed.0 {
            return;
        }
        let (index, configuration) = view.membership.at(view.commit);
        if index > self.committed.0 {
            self.committed = (index, configuration.clone());
            self.note_reachable();
        }
    }

    fn client_context(&mut self) -> ClientContext<'_> {
        let Cluster { recorder, counts, alarm_is_active, left_behind, .. } = self;
        let (phase, members) = (self.phase, &self.reachable);
        let held = self.held.map(|(node, _)| node);
        ClientContext { phase, recorder, counts, members, alarm_is_active, left_behind, held }
    }

    /// Aims the clients at a member while one of its states is held open.
    fn aim(&mut self, member: &MemberNode, io: &mut Io<'_, Message>) {
        let (node, now) = (io.node(), WorldTime::from_nanos(io.recorded_at().0));
        match member.note_states(&mut self.states[node.index()], io) {
            Some(left) if self.held.is_none() => {
                self.held = Some((node, now + left));
                let clients = self.schedule.clients.iter().zip(self.members() as u32..);
                for (plan, client) in clients {
                    if plan.is_aimed() || io.stream("aim").chance(WOKEN_SHARE) {
                        io.fire_timer_of(NodeId(client), ClientNode::NEXT);
                    }
                }
                let watchers = (self.first_watcher() as u32..).take(self.schedule.watchers.len());
                let watchers = watchers.map(|it| (NodeId(it), WatcherNode::LEAVE));
                for (node, timer) in watchers.chain(self.operator().zip(Some(OperatorNode::NEXT))) {
                    if io.stream("aim").chance(WOKEN_SHARE) {
                        io.fire_timer_of(node, timer);
                    }
                }
            }
            None => drop(self.held.take_if(|(held, _)| *held == node)),
            Some(_) => {}
        }
    }

    /// Whether a member gets a message that the network has delivered to its node.
    fn reaches(&mut self, member: &Member, from: NodeId, message: &Message) -> bool {
        match message {
            Message::Request { id, .. } => self.arrives_first(from, *id),
            Message::Peer(message)
                if !self.admits(member, from) || !member.has_room_for(message) =>
            {
                false
            }
            Message::Peer(message)
                if FirstStartMessage::of(message) == Some(FirstStartMessage::HasStarted) =>
            {
                let (view, shadow) = (member.view(), self.shadow());
                let is_misled = view.leader.is_none()
                    && shadow.knows_former_machine(from.index(), to_node(view.id).index());
                !shadow.exceptions.allow(Exception::AnswerAboutFormerMachine, is_misled)
            }
            _ => true,
        }
    }

    /// Whether a member admits a peer's connection, as a server would enforce it.
    fn admits(&self, member: &Member, peer: NodeId) -> bool {
        match member.admission().of(to_raft_id(peer)) {
            Standing::Admitted => true,
            Standing::Unknown => false,
            Standing::Removed => {
                let returns = self.shadow().was_added_again(peer.index());
                self.shadow().exceptions.allow(Exception::RemovedIdReturns, returns)
            }
        }
    }

    /// Whether a request arrives for the first time, and its connection is open.
    fn arrives_first(&mut self, client: NodeId, id: u32) -> bool {
        if self.operator() == Some(client) {
            return self.operator_asks.take_if(|open| *open == id).is_some();
        }
        let members = self.members();
        let seen = &mut self.delivered[client.index() - members];
        let position = id as usize;
        if seen.len() <= position {
            seen.resize(position + 1, false);
        }
        !std::mem::replace(&mut seen[position], true)
    }
}

impl System for Cluster {
    type Node = ClusterNode;
    type Message = Message;
    type Violation = Violation;

    fn boot(&mut self, io: &mut Io<'_, Message>) -> Result<ClusterNode, NoStart> {
        let node = io.node();
        if self.is_member(node) {
            let founds = node.0 < self.schedule.cluster.members && !self.replaced[node.index()];
            let booted = MemberNode::boot(&self.schedule, founds, io);
            return match booted {
                Ok(member) => {
                    self.aim(&member, io);
                    io.note(|| step_descriptions::of_start(&member.member).into());
                    Ok(ClusterNode::Member(Box::new(member)))
                }
                Err((NoStart::Refused, reason)) => {
                    io.note(|| format!("says: {reason}").into());
                    self.refusals.insert(node, reason);
                    Err(NoStart::Refused)
                }
                Err((failed, _)) => Err(failed),
            };
        }
        if self.operator() == Some(node) {
            return Ok(ClusterNode::Operator(Box::new(OperatorNode::boot(&self.schedule, io))));
        }
        if let Some(index) = node.index().checked_sub(self.first_watcher()) {
            let watcher = WatcherNode::boot(&self.schedule, index, io);
            return Ok(ClusterNode::Watcher(Box::new(watcher)));
        }
        if let Some(index) = node.index().checked_sub(self.first_locker()) {
            let locker = LockerNode::boot(&self.schedule, index, io);
            return Ok(ClusterNode::Locker(Box::new(locker)));
        }
        let index = node.index() - self.members();
        Ok(ClusterNode::Client(Box::new(ClientNode::boot(&self.schedule, index, io))))
    }

    fn handle(
        &mut self,
        node: &mut ClusterNode,
        mut input: Input<Message>,
        io: &mut Io<'_, Message>,
    ) {
        if self.altered == Some(io.node()) {
            corruption_phase::alter(&mut input);
        }
        self.held
            .take_if(|(_, until)| self.phase.is_healed() || until.as_nanos() < io.recorded_at().0);
        match node {
            ClusterNode::Member(member) => {
                let states = self.states[io.node().index()];
                if let Input::Message { from, message } = &input {
                    if !self.reaches(&member.member, *from, message) {
                        return member.activity.clear();
                    }
                } else if let Input::Timer(timer) = input
                    && MemberNode::puts_off(states, timer, io)
                {
                    member.activity.clear();
                    return self.aim(member, io);
                }
                self.pairs.note_input(states, &input);
                if self.held.is_some_and(|(held, _)| held == io.node()) {
                    member.control_compactions(io);
                }
                let acknowledged = self.invariants.shadow.acknowledged;
                let before = io.is_traced().then(|| MemberState::of(&member.member));
                member.handle(input, acknowledged, io);
                self.aim(member, io);
                if let Some(before) = before {
                    step_descriptions::note_step(&before, member, io);
                }
            }
            ClusterNode::Client(client) => client.handle(input, &mut self.client_context(), io),
            ClusterNode::Watcher(watcher) => watcher.handle(input, &mut self.client_context(), io),
            ClusterNode::Locker(locker) => locker.handle(input, &mut self.client_context(), io),
            ClusterNode::Operator(operator) => {
                let (before, shadow) = (operator.pending_id(), &self.invariants.shadow);
                let stays_down =
                    |node| self.refusals.contains_key(&node) || self.absent.contains(&node);
                let mut context = OperatorContext {
                    committed: &self.committed.1,
                    may_replace: &|node| shadow.may_replace(node.index()),
                    may_change_to: &|next| shadow.has_sound_quorum(next, None),
                    stays_down: &stays_down,
                    recorder: &mut self.recorder,
                    held: self.held.map(|(node, _)| node),
                };
                operator.handle(input, &mut context, io);
                if operator.pending_id() != before {
                    self.operator_asks = operator.pending_id();
                }
            }
        }
    }

    fn observe(&mut self, step: &Step, view: &View<'_, Cluster>) -> Result<(), Violation> {
        if let Some(rewound) = &mut self.rewound {
            rewound.look(step, view);
        }
        if step.cause == Cause::Replaced {
            self.replaced[step.node.index()] = true;
            self.refusals.remove(&step.node);
        }
        if let Some(states) = self.states.get_mut(step.node.index()) {
            self.pairs.note_fault(*states, step.cause);
            if let Some(ClusterNode::Member(node)) = view.node(step.node) {
                self.note_committed(node);
                self.record_compaction(step.time, node.member.store().compact_revision());
            } else {
                *states = 0;
                self.held.take_if(|(held, _)| *held == step.node);
            }
        }
        if self.phase == Phase::Corruption {
            return Ok(());
        }
        let history = self.recorder.events();
        let seen = Observation { step, cluster: view, history };
        if let Some(reason) = self.refusals.get(&step.node) {
            self.invariants.on(Event::Refused(reason), seen)?;
        }
        self.invariants.observe(seen)
    }

    fn directory(&self, node: NodeId, files: FileKind) -> Option<DiskPath> {
        self.is_member(node).then(|| directory(files).clone())
    }

    fn exposed(
        &self,
        node: NodeId,
        files: FileKind,
        view: &View<'_, Cluster>,
    ) -> Option<Vec<Exposed>> {
        let asked = self.operator_in(view).and_then(OperatorNode::expected);
        let allowed = self.is_member(node) && self.shadow().may_damage_now(node, asked);
        let disk = view.disk(node).filter(|_| allowed)?;
        Some(exposed(disk, files))
    }

    fn message_kind(&self, message: &Message) -> &'static str {
        message.kind().name()
    }

    fn message_digest(&self, message: &Message) -> u64 {
        message.digest()
    }

    fn describe_message(&self, message: &Message) -> Value {
        message.describe()
    }

    fn describe_node(&self, node: &ClusterNode) -> Value {
        node.describe()
    }

    fn message_text(&self, message: &Message) -> Option<String> {
        Some(step_descriptions::of_message(message))
    }

    fn node_name(&self, node: NodeId) -> Option<String> {
        let after =
            |first: usize, what: &str| Some(format!("{what} {}", node.index().checked_sub(first)?));
        if self.operator() == Some(node) {
            return Some("the operator".to_owned());
        }
        (after(self.first_watcher(), "watcher"))
            .or_else(|| after(self.first_locker(), "locker"))
            .or_else(|| after(self.members(), "client"))
    }

    fn timer_name(&self, node: NodeId, timer: TimerId) -> Option<String> {
        self.is_member(node).then(|| format!("{:?}", from_timer_id(timer)).to_lowercase())
    }
}
