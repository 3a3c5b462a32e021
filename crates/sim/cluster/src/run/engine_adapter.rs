//! The cluster as the engine's `System`: boots the nodes, dispatches their inputs, records the
//! history, and calls the invariants after every step.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use quorate_engine::trace::TraceEvent;
use quorate_engine::{
    Cause, Exposed, FileKind, Input, Io, NoStart, NodeId, Step, Stop, System, TimerId, View, World,
    WorldTime,
};
use quorate_history::{ClientId, EtcdOp, History, Model, Recorder};
use quorate_member::{FirstStartMessage, Member, Standing};
use quorate_mvcc::Revision;
use quorate_oracle::consensus::Breach;
use quorate_oracle::disk_layout::{directory, exposed, followed_batches, witness_copy};
use quorate_raft::{Configuration, LogIndex, Role};
use quorate_vfs::DiskPath;
use serde_json::{Map, Value, json};

use super::aim_watch::AimWatch;
use super::lasting_faults::AimedEnding;
use super::measurements::Leadership;
use super::old_copies::{DiskCopy, Forgetting};
use super::state_at_step::RewindRequest;
use super::steering::Steering;
use super::tracing::Tracing;
use super::{Stopped, altered_entries, earlier_releases};
use crate::check_exceptions::Exception;
use crate::invariants::{ClusterEvent, Invariants, Observation, ShadowCluster};
use crate::nodes::calls::CALLS_TIMER;
use crate::nodes::held_states::Pairs;
use crate::nodes::state_features::StatesByRole;
use crate::nodes::step_descriptions::{self, MemberState};
use crate::nodes::{
    CallerNode, ClientCounts, ClientNode, ClusterNode, LockerNode, MemberNode, Message, NodeKind,
    OperatorContext, OperatorNode, SharedState, WatcherNode, from_timer_id, replica_record,
    to_node, to_raft_id,
};
use crate::run_phase::Phase;
use crate::schedule::{DiskPart, Intervention, MessageKind, PlannedChange, Schedule, Upgrade};

/// The client id under which the history lists automatic compactions.
pub(super) const AUTO_COMPACTION_CLIENT: ClientId = ClientId(1_000_000);
/// The share of ordinary clients whose pause ends when a state is held open.
const WOKEN_SHARE: u32 = 300_000;

pub(crate) struct Cluster {
    /// It has the faults and lockers of `steering` too.
    pub(super) schedule: Arc<Schedule>,
    /// The schedule as the nodes know it.
    plan: Arc<Schedule>,
    pub(super) steering: Steering,
    pub(super) nodes: Vec<NodeKind>,
    pub(super) invariants: Invariants,
    pub(super) shared: SharedState,
    /// The latest compaction at any member.
    compacted: Revision,
    /// For each node, which of its requests have reached a member: a connection delivers a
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
    pub(super) stops_removed_members: bool,
    /// The members that have stopped because they were removed.
    pub(super) stopped: BTreeSet<NodeId>,
    /// The member of whose disk a part hangs, which its driver plays.
    pub(super) hung: Option<(NodeId, DiskPart)>,
    /// Looks for the step that meets the schedule's aim, until that has come.
    pub(super) aim_watch: Option<AimWatch>,
    /// What has begun at that step, until the phase of faults is over.
    pub(super) ending: Option<AimedEnding>,
    /// The only member whose pre-votes arrive, and until when.
    pub(super) favoured: Option<(NodeId, WorldTime)>,
    /// The only bytes that rot may hit, while a record is damaged.
    pub(super) aimed_bytes: Option<Exposed>,
    /// The copies of disks that the schedule's rollback may use.
    pub(super) copies: BTreeMap<NodeId, DiskCopy>,
    /// Once it has happened, this takes the place of the invariants.
    pub(super) forgetting: Option<Forgetting>,
    /// The starts from an earlier release's files that are still to come.
    upgrades: Vec<Upgrade>,
    /// The request for the members' state after a step, if the run is repeated for that.
    pub(super) rewound: Option<RewindRequest>,
    /// The member whose entries are altered, in [`Phase::Corruption`].
    pub(super) altered: Option<NodeId>,
    /// The history that was recorded before that phase.
    history: Option<History>,
    /// Until when at most the held member's state stays open.
    held_until: WorldTime,
    /// Each member's transient states after its last step.
    pub(super) states: Vec<u32>,
    pub(super) leadership: Leadership,
    pub(super) pairs: Pairs,
    pub(super) states_by_role: StatesByRole,
    pub(super) tracing: Tracing,
}

impl Cluster {
    pub(crate) fn new(plan: Arc<Schedule>, interventions: &[Intervention]) -> Cluster {
        let members = plan.cluster.member_nodes() as usize;
        let mut nodes = NodeKind::all(&plan);
        let steering = Steering::new(interventions, &mut nodes);
        let schedule = steering.add_to(&plan);
        let founders = (0..schedule.cluster.members).map(|index| to_raft_id(NodeId(index)));
        let mut source = Map::new();
        source.insert("scenario".into(), schedule.scenario.clone().into());
        source.insert("seed".into(), schedule.seed.to_string().into());
        let name = |node| (to_raft_id(node).0.to_string(), Value::from(node.to_string()));
        source.insert("member_names".into(), (0..members as u32).map(NodeId).map(name).collect());
        let shared = SharedState {
            phase: Phase::Faults,
            recorder: Recorder::new(Model::Etcd, source),
            counts: ClientCounts { probers_done: vec![false; members], ..ClientCounts::default() },
            members: (0..members as u32).map(NodeId).collect(),
            alarm_is_active: false,
            left_behind: BTreeSet::new(),
            held: None,
            probe_round: 0,
        };
        Cluster {
            shared,
            invariants: Invariants::new(Arc::clone(&schedule)),
            delivered: vec![Vec::new(); nodes.len()],
            operator_asks: None,
            compacted: Revision(0),
            committed: (LogIndex::ZERO, Configuration::of_voters(founders)),
            replaced: vec![false; members],
            refusals: BTreeMap::new(),
            absent: Vec::new(),
            stops_removed_members: schedule.aftermath.removed_members_stop,
            stopped: BTreeSet::new(),
            hung: None,
            aim_watch: schedule.aftermath.aim.as_ref().map(|aim| AimWatch::new(aim, members)),
            ending: None,
            favoured: None,
            aimed_bytes: None,
            copies: BTreeMap::new(),
            forgetting: None,
            upgrades: schedule.upgrades.clone(),
            rewound: None,
            altered: None,
            history: None,
            held_until: WorldTime::ZERO,
            states: vec![0; members],
            leadership: Leadership::default(),
            pairs: Pairs::new(),
            states_by_role: StatesByRole::default(),
            tracing: Tracing::Off,
            nodes,
            schedule,
            plan,
            steering,
        }
    }

    pub(super) fn find(&self, kind: NodeKind) -> Option<NodeId> {
        self.nodes.iter().position(|it| *it == kind).map(|index| NodeId(index as u32))
    }

    /// The operator's state, if it has anything to do.
    pub(crate) fn operator_in<'a>(&self, view: &View<'a, Cluster>) -> Option<&'a OperatorNode> {
        match view.node(self.find(NodeKind::Operator)?)? {
            ClusterNode::Operator(operator) => Some(operator),
            _ => None,
        }
    }

    /// The changes that the operator still has to make.
    pub(super) fn planned_changes<'a>(&self, view: &View<'a, Cluster>) -> &'a [PlannedChange] {
        self.operator_in(view).map_or(&[], OperatorNode::planned)
    }

    /// Begins a phase, or the present one again. Members have to answer their probers anew.
    pub(super) fn enter(&mut self, phase: Phase) {
        self.shared.probe_round += u32::from(self.shared.phase == phase);
        self.shared.phase = phase;
        self.note_reachable();
        match phase {
            Phase::Corruption => self.history = Some(self.shared.recorder.clone().into_history()),
            _ => self.shared.counts.probers_done.fill(false),
        }
    }

    fn note_reachable(&mut self) {
        if self.shared.phase.is_healed() {
            self.shared.members = self.committed.1.members().into_iter().map(to_node).collect();
        }
    }

    /// Passes an event between two steps to the invariants.
    pub(super) fn check(world: &World<Cluster>, event: ClusterEvent<'_>) -> Result<(), Stopped> {
        let (system, step) = (world.system(), world.last_step().expect("members have started"));
        let history = system.shared.recorder.events();
        let seen = Observation { step: &step, cluster: &world.view(), history };
        system.invariants.on(event, seen).map_err(|violation| Stop::Violation { step, violation })
    }

    fn is_member(&self, node: NodeId) -> bool {
        node.0 < self.schedule.cluster.member_nodes()
    }

    pub(crate) fn shadow(&self) -> &ShadowCluster {
        &self.invariants.shadow
    }

    pub(super) fn final_counts(&self) -> ClientCounts {
        self.shared.counts.clone()
    }

    pub(crate) fn record_fault(&mut self, at: WorldTime, fault: Value) {
        self.shared.recorder.fault(quorate_history::Time(at.as_nanos()), fault);
    }

    /// Records a possibly automatic compaction in the history, as a request with an unknown
    /// outcome.
    fn record_compaction(&mut self, at: WorldTime, revision: Revision) {
        if revision <= self.compacted || self.schedule.cluster.retention.is_none() {
            return;
        }
        self.compacted = revision;
        let at = quorate_history::Time(at.as_nanos());
        let compaction = EtcdOp::Compact { at: quorate_history::Revision(revision.0 as u64) };
        let operation = self.shared.recorder.invoke(at, AUTO_COMPACTION_CLIENT, compaction);
        self.shared.recorder.info(at, operation, "members compact by themselves");
    }

    pub(crate) fn into_parts(self) -> (History, Invariants) {
        (self.history.unwrap_or_else(|| self.shared.recorder.into_history()), self.invariants)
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

    /// Gives a member that starts the files of an earlier release, if that is due.
    fn upgrade(&mut self, io: &mut Io<'_, Message>) {
        let (node, now) = (io.node(), WorldTime::from_nanos(io.recorded_at().0));
        let is_due = |it: &Upgrade| it.node == node && WorldTime::ZERO + it.after <= now;
        if let Some(at) = self.upgrades.iter().position(is_due)
            && self.shadow().members[node.index()].damage.is_none()
            && earlier_releases::convert(io.disk(), self.upgrades[at].from)
        {
            let release = self.upgrades.remove(at).from;
            io.mark("started-from-earlier-release");
            self.record_fault(now, json!({ "kind": "upgrade", "node": node, "from": release }));
        }
    }

    /// Copies a member's disk at its first step from the time that the schedule's rollback names.
    fn copy_disk(&mut self, step: &Step, view: &View<'_, Cluster>) {
        if let Some(plan) = self.schedule.aftermath.rollback
            && step.time >= WorldTime::ZERO + plan.copied_at
            && self.shared.phase == Phase::Faults
            && !self.copies.contains_key(&step.node)
            && let Some(disk) = view.disk(step.node)
        {
            let copy = DiskCopy::of(self.shadow(), step.node, disk);
            self.copies.extend(copy.map(|copy| (step.node, copy)));
        }
    }

    /// Aims the clients at a member while one of its states is held open.
    fn aim(&mut self, member: &MemberNode, io: &mut Io<'_, Message>) {
        let (node, now) = (io.node(), WorldTime::from_nanos(io.recorded_at().0));
        match member.note_states(&mut self.states[node.index()], io) {
            Some(left) if self.shared.held.is_none() => {
                (self.shared.held, self.held_until) = (Some(node), now + left);
                let clients =
                    self.schedule.clients.iter().zip(self.schedule.cluster.member_nodes()..);
                for (plan, client) in clients {
                    if plan.is_aimed() || io.stream("aim").chance(WOKEN_SHARE) {
                        io.fire_timer_of(NodeId(client), ClientNode::NEXT);
                    }
                }
                let watchers = (0..).map_while(|index| self.find(NodeKind::Watcher(index)));
                // A draw for an operator that only an intervention needs would change the past.
                let is_planned = !self.plan.operator.operations.is_empty();
                let operator =
                    self.find(NodeKind::Operator).zip(is_planned.then_some(OperatorNode::NEXT));
                for (node, timer) in watchers.map(|it| (it, WatcherNode::LEAVE)).chain(operator) {
                    if io.stream("aim").chance(WOKEN_SHARE) {
                        io.fire_timer_of(node, timer);
                    }
                }
            }
            None => drop(self.shared.held.take_if(|held| *held == node)),
            Some(_) => {}
        }
    }

    /// Whether a member gets a message that the network has delivered to its node.
    fn reaches(&mut self, member: &Member, from: NodeId, message: &Message) -> bool {
        match message {
            Message::Request { id, .. } | Message::Call { id, .. } => self.arrives_first(from, *id),
            Message::Peer(message)
                if !self.admits(member, from) || !member.has_room_for(message) =>
            {
                false
            }
            Message::Peer(message)
                if self.favoured.is_some_and(|(node, _)| node != from)
                    && MessageKind::of(message) == MessageKind::PreVote =>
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

    fn is_lost_after_rollback(
        &mut self,
        from: NodeId,
        message: &Message,
        io: &Io<'_, Message>,
    ) -> bool {
        let (Some(forgetting), Message::Peer(message)) = (&mut self.forgetting, message) else {
            return false;
        };
        !forgetting.admits(from, io.node(), message, WorldTime::from_nanos(io.recorded_at().0))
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
        if self.nodes[client.index()] == NodeKind::Operator {
            return self.operator_asks.take_if(|open| *open == id).is_some();
        }
        let (seen, position) = (&mut self.delivered[client.index()], id as usize);
        if seen.len() <= position {
            seen.resize(position + 1, false);
        }
        !std::mem::replace(&mut seen[position], true)
    }
}

impl System for Cluster {
    type Node = ClusterNode;
    type Message = Message;
    type Violation = Breach;

    fn boot(&mut self, io: &mut Io<'_, Message>) -> Result<ClusterNode, NoStart> {
        self.upgrade(io);
        let (node, schedule) = (io.node(), &self.plan);
        Ok(match self.nodes[node.index()] {
            NodeKind::Member => {
                let founds = node.0 < schedule.cluster.members && !self.replaced[node.index()];
                let member =
                    MemberNode::boot(schedule, founds, io).map_err(|(failed, reason)| {
                        if failed == NoStart::Refused {
                            step_descriptions::note_refusal(&reason, io);
                            self.refusals.insert(node, reason);
                        }
                        failed
                    })?;
                self.aim(&member, io);
                step_descriptions::note_start(&member.member, io);
                replica_record::note(None, &member.member, None, io);
                ClusterNode::Member(member.into())
            }
            NodeKind::Client(at) => {
                let steered = self.steering.cause_of(node);
                ClusterNode::Client(ClientNode::boot(schedule, at, steered, io).into())
            }
            NodeKind::Locker(at) => {
                ClusterNode::Locker(LockerNode::boot(&self.schedule, at, io).into())
            }
            NodeKind::Caller(at) => ClusterNode::Caller(CallerNode::boot(schedule, at, io).into()),
            NodeKind::Operator => {
                let steered = self.steering.changes().cloned().collect();
                ClusterNode::Operator(OperatorNode::boot(schedule, steered, io).into())
            }
            NodeKind::Watcher(at) => {
                ClusterNode::Watcher(WatcherNode::boot(schedule, at, io).into())
            }
        })
    }

    fn handle(
        &mut self,
        node: &mut ClusterNode,
        mut input: Input<Message>,
        io: &mut Io<'_, Message>,
    ) {
        if self.altered == Some(io.node()) {
            altered_entries::alter(&mut input);
        }
        if self.shared.phase.is_healed() || self.held_until.as_nanos() < io.recorded_at().0 {
            self.shared.held = None;
        }
        let is_healed = self.shared.phase.is_healed();
        self.favoured.take_if(|(_, until)| is_healed || until.as_nanos() < io.recorded_at().0);
        match node {
            ClusterNode::Member(member) => {
                let states = self.states[io.node().index()];
                let hung = self.hung.filter(|(node, _)| *node == io.node());
                member.disk.set_hung(hung.map(|(_, part)| part), io);
                if let Input::Message { from, message } = &input {
                    if !self.reaches(&member.member, *from, message)
                        || self.is_lost_after_rollback(*from, message, io)
                    {
                        return member.activity.clear();
                    }
                } else if let Input::Timer(timer) = input
                    && MemberNode::puts_off(states, timer, io)
                {
                    member.activity.clear();
                    return self.aim(member, io);
                }
                self.pairs.note_input(states, &input);
                self.states_by_role.note(states, &member.member);
                if self.shared.held == Some(io.node()) {
                    member.control_compactions(io);
                }
                let acknowledged = self.invariants.shadow.acknowledged;
                let traced = Some(&member.member).filter(|_| io.is_traced());
                let before = traced.map(|it| (MemberState::of(it), replica_record::of(it)));
                member.handle(input, acknowledged, io);
                member.call_history.record(&mut self.shared.recorder, io);
                self.aim(member, io);
                if let Some((state, replica)) = before {
                    step_descriptions::note_step(&state, member, io);
                    let changed_from = member.activity.changed_from;
                    let recorded = (!self.tracing.take_skipped(io.node())).then_some(&replica);
                    replica_record::note(recorded, &member.member, changed_from, io);
                }
            }
            ClusterNode::Client(client) => {
                client.handle(input, self.invariants.model(), &mut self.shared, io)
            }
            ClusterNode::Watcher(watcher) => watcher.handle(input, &mut self.shared, io),
            ClusterNode::Locker(locker) => locker.handle(input, &mut self.shared, io),
            ClusterNode::Caller(caller) => caller.handle(input, &self.shared, io),
            ClusterNode::Operator(operator) => {
                let (before, shadow) = (operator.pending_id, &self.invariants.shadow);
                let stays_down =
                    |node| self.refusals.contains_key(&node) || self.absent.contains(&node);
                let mut context = OperatorContext {
                    committed: &self.committed.1,
                    may_replace: &|node| shadow.may_replace(node.index()),
                    may_change_to: &|next| shadow.may_change_to(next),
                    stays_down: &stays_down,
                    recorder: &mut self.shared.recorder,
                    held: self.shared.held,
                };
                operator.handle(input, &mut context, io);
                if operator.pending_id != before {
                    self.operator_asks = operator.pending_id;
                }
            }
        }
    }

    fn observe(&mut self, step: &Step, view: &View<'_, Cluster>) -> Result<(), Breach> {
        quorate_engine::pulse::beat();
        if let Some(rewound) = &mut self.rewound {
            rewound.look(step, view, &self.nodes);
        }
        if step.cause == Cause::Replaced {
            self.replaced[step.node.index()] = true;
            self.refusals.remove(&step.node);
        }
        if let Some(states) = self.states.get_mut(step.node.index()) {
            self.pairs.note_fault(*states, step.cause);
            if let Some(ClusterNode::Member(node)) = view.node(step.node) {
                let leads = node.member.view().role == Role::Leader;
                self.leadership.note(step.node.index(), leads, step.time);
                self.note_committed(node);
                self.record_compaction(step.time, node.member.store().compact_revision());
            } else {
                *states = 0;
                self.leadership.note(step.node.index(), false, step.time);
                self.shared.held.take_if(|held| *held == step.node);
            }
        }
        if self.shared.phase == Phase::Corruption {
            return Ok(());
        }
        if let Some(forgetting) = &mut self.forgetting {
            let member = view.node(step.node).and_then(ClusterNode::as_member);
            return forgetting.observe(step, member, self.refusals.get(&step.node));
        }
        let history = self.shared.recorder.events();
        let seen = Observation { step, cluster: view, history };
        // A refusal is judged by the disk that caused it. A later fault may undo the damage.
        if matches!(step.cause, Cause::Boot { .. })
            && let Some(reason) = self.refusals.get(&step.node)
        {
            self.invariants.on(ClusterEvent::Refused(reason), seen)?;
        }
        self.invariants.observe(seen)?;
        self.copy_disk(step, view);
        Ok(())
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
        let at_rest = self.shared.phase.is_quiet().then_some(&self.absent[..]);
        let allowed =
            self.is_member(node) && self.shadow().may_damage_now(node, files, asked, at_rest);
        let disk = view.disk(node).filter(|_| allowed)?;
        if let Some(bytes) = &self.aimed_bytes {
            return Some(vec![bytes.clone()]);
        }
        let mut parts = exposed(disk, files);
        // Whoever damages a log on purpose means its records, and not its witness.
        if files == FileKind::Log && !self.steering.has_rotted(node, view.now()) {
            parts.extend(witness_copy(disk));
        }
        Some(parts)
    }

    fn past_writes(
        &self,
        node: NodeId,
        files: FileKind,
        view: &View<'_, Cluster>,
    ) -> Option<Vec<Exposed>> {
        view.disk(node).filter(|_| files == FileKind::Log).map(followed_batches)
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
        Some(step_descriptions::of_message(message).text)
    }

    fn message_entities(&self, message: &Message) -> Vec<quorate_page::trace::Entity> {
        step_descriptions::of_message(message).about
    }

    fn node_name(&self, node: NodeId) -> Option<String> {
        self.nodes.get(node.index())?.name()
    }

    fn timer_name(&self, node: NodeId, timer: TimerId) -> Option<String> {
        self.is_member(node).then(|| match from_timer_id(timer) {
            Some(timer) => format!("{timer:?}").to_lowercase(),
            None if timer == CALLS_TIMER => "calls".to_owned(),
            None => "read".to_owned(),
        })
    }

    fn skips_in_trace(&mut self, step: &Step) -> bool {
        self.tracing.skips(step)
    }

    fn offer_events(&mut self, events: &mut Vec<TraceEvent>) {
        self.tracing.pack(events, &self.nodes);
    }
}
