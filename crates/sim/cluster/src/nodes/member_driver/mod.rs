//! The simulator's driver of [`quorate_member::Member`], the counterpart of the server's.
//!
//! It executes the member's outputs, and records each step's [`Activity`] for the invariants.

mod activity;
mod recording;

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_engine::{Input, LocalTime, Nanos, NoStart, NodeId, NoiseSeed, Stream, TimerId};
use quorate_member::{
    Alarm, AlarmKind, BatchId, DiskQueue, Error, Input as MemberInput, Member, OpenStreams, Output,
    PeerMessage, Reader, RecoveryError, RenewalRequest, Request, RequestToken, StreamRequest, Time,
    Timer,
};
use quorate_mvcc::{OpenError, Revision, StreamId};
use quorate_oracle::raft_to_spec_messages;
use quorate_raft::{LogIndex, NodeId as RaftId, Term};
use quorate_spec::trace;
use quorate_vfs::{Disk, DiskError, DiskOp};
use quorate_wal::WalError;
use serde_json::{Value, json};

pub(crate) use self::activity::{Activity, Answer, Call, Reply, SentAppend};
use super::backup_reader::BackupReader;
use super::call_frames::CallFrame;
use super::call_history::CallHistory;
use super::calls::{CALLS_TIMER, CallId, CallInput, Calls, CallsStep};
use super::coverage_marks::Milestones;
use super::member_disk::{MemberDisk, is_housekeeping, is_read_timer};
use super::member_network::MemberNetwork;
use super::message::{Io, Message, mark_if};
use super::renewal_streams::{RenewalStreams, renewed_by};
use super::watch_streams::Streams;
use super::{NodeKind, fault_triggers, member_settings, planted_mistakes};
use crate::schedule::{BudgetPlan, Mistake, Schedule, StepsPlan};
use crate::time_bounds::{Monitor, Settings};

/// How often a member maintains its store.
const MAINTENANCE_INTERVAL: Nanos = Nanos::from_millis(200);
/// How long lagging watches yield to other requests.
const WATCH_PAUSE: Nanos = Nanos::from_millis(1);
/// The time between two steps of a compaction.
const COMPACTION_PAUSE: Nanos = Nanos::from_millis(20);

/// A member, and the clients that wait for its answers.
#[derive(Debug)]
pub(crate) struct MemberNode {
    pub(crate) member: Member,
    pub(crate) disk: MemberDisk,
    network: MemberNetwork,
    /// The member's activity in the last step.
    pub(crate) activity: Activity,
    pending: BTreeMap<RequestToken, PendingRequest>,
    streams: Streams,
    renewals: RenewalStreams,
    backup: BackupReader,
    pub(crate) calls: Calls,
    pub(crate) call_history: CallHistory,
    /// The last index acknowledged to any client before the member's first input.
    acknowledged_at_start: Option<LogIndex>,
    /// Whether any client has had an answer. No fault is aimed at a role before that.
    has_cluster_served: bool,
    next_token: u64,
    milestones: Milestones,
    pub(crate) monitor: Monitor,
    schedule: Arc<Schedule>,
    steps: Option<StepsPlan>,
    mistake: Option<Mistake>,
    /// The extra delay of background work until `heal_at`.
    background_delay: Nanos,
    /// Whether the member has refused a write as full, and has had neither room nor its alarm since.
    is_short_of_space: bool,
    /// Whether any member's alarm NOSPACE was active after the last step.
    is_alarmed: bool,
}

fn has_alarm(member: &Member) -> bool {
    member.cluster_state().alarms().list(Some(AlarmKind::NoSpace)).next().is_some()
}

/// A client request that has no answer yet.
#[derive(Debug)]
struct PendingRequest {
    origin: Origin,
    call: Arc<Call>,
    /// The revision and the applied entry at which the member began to read in steps.
    scan: Option<(Revision, LogIndex)>,
}

/// Who waits for the answer to a request.
#[derive(Debug)]
enum Origin {
    /// A client, and its number for the request.
    Client(NodeId, u32),
    Call(CallId),
}

pub(crate) fn to_raft_id(node: NodeId) -> RaftId {
    RaftId(u64::from(node.0) + 1)
}

pub(crate) fn to_node(id: RaftId) -> NodeId {
    NodeId((id.0 - 1) as u32)
}

impl MemberNode {
    /// `founds`: on an empty disk the member founds the cluster, instead of joining it.
    ///
    /// # Errors
    /// Why the member does not start, and whether it makes sense to try again.
    pub(crate) fn boot(
        schedule: &Arc<Schedule>,
        founds: bool,
        io: &mut Io<'_>,
    ) -> Result<MemberNode, (NoStart, String)> {
        let plan = &schedule.cluster;
        let node = io.node();
        // A server also draws its first request id at each start.
        let life = u64::from(io.incarnation());
        let noise = NoiseSeed(schedule.noise_seed.0);
        let drawn = Stream::new(noise, "request-ids", u64::from(node.0), life).next_u64();
        let first_request_id = drawn >> 32 << 32;
        let mut config = member_settings::config(schedule, node, founds, first_request_id);
        let mistake = schedule.mistake();
        if mistake == Some(Mistake::TrustedClock) {
            config.clock_drift_ppm = 0;
        }
        let now = to_time(io.now());
        let settings = Settings {
            config: config.clone(),
            heartbeat: plan.heartbeat.as_nanos(),
            housekeeping: plan.read_retry.as_nanos() / 2,
            upkeep: MAINTENANCE_INTERVAL.as_nanos(),
            work_pause: COMPACTION_PAUSE.as_nanos(),
        };
        if mistake == Some(Mistake::ForgottenVote) {
            planted_mistakes::forget_vote(io.disk(), config.wal);
        }
        let calls = Calls::new(schedule.budgets.unwrap_or(BudgetPlan::AMPLE), &config);
        let (mut member, report) = Member::start(config, io.disk(), now)
            .map_err(|error| (no_start(&error), error.to_string()))?;
        member.set_step_limit(schedule.steps.map_or(u32::MAX, |steps| steps.limit).into());
        let marks = [
            ("torn-tail-repaired", report.torn_tail.is_some()),
            ("flipped-bit-set-right", !report.flipped_bits.is_empty()),
            ("log-damage-met", !report.log_damage.is_empty()),
            ("snapshot-passed-over", !report.damaged_snapshots.is_empty()),
            ("started-over", report.started_over.is_some()),
            ("member-recovered-entries", report.entries > 0),
            ("snapshot-recovered", report.snapshot.is_some()),
        ];
        mark_if(io, marks);
        let mut booted = MemberNode {
            milestones: Milestones::of(&member),
            monitor: Monitor::new(settings, now),
            disk: MemberDisk::new(schedule, io),
            network: MemberNetwork::new(schedule),
            member,
            activity: Activity {
                recovery: Some(Box::new(report.clone())),
                unreadable: report.damaged_snapshots.into_iter().map(|found| found.file).collect(),
                repaired_log: report.torn_tail.is_some() || !report.log_damage.is_empty(),
                ..Activity::default()
            },
            pending: BTreeMap::new(),
            streams: Streams::default(),
            renewals: RenewalStreams::default(),
            backup: BackupReader::new(!schedule.damages_disks()),
            calls,
            call_history: CallHistory::default(),
            acknowledged_at_start: None,
            has_cluster_served: false,
            next_token: 0,
            schedule: Arc::clone(schedule),
            steps: schedule.steps,
            mistake,
            background_delay: schedule.background_delay(node),
            is_short_of_space: false,
            is_alarmed: false,
        };
        booted.handle_outputs(io);
        greet_callers(schedule, io);
        Ok(booted)
    }

    /// Whether the member is full and refuses writes, but has not raised NOSPACE. In etcd it raises
    /// that alarm, which stops writes everywhere.
    pub(crate) fn is_full_without_alarm(&self) -> bool {
        self.is_short_of_space
    }

    pub(crate) fn is_full(&self) -> bool {
        self.schedule.cluster.quota.is_some_and(|quota| self.member.taken_bytes() > quota)
    }

    /// The requests that the member has not answered, or has answered in its last step.
    pub(crate) fn requests(&self) -> impl Iterator<Item = &Request> + Clone {
        let answered = self.activity.replies.iter().map(|reply| &reply.call);
        self.pending.values().rev().map(|it| &it.call).chain(answered).map(|call| &call.request)
    }

    /// Follows the time that passes for the member, which sees its clock only when it gets an input.
    fn read_clock(&mut self, now: Time) {
        self.activity.now += now.0.saturating_sub(self.activity.reading);
        self.activity.reading = now.0;
    }

    pub(crate) fn handle(
        &mut self,
        input: Input<Message>,
        acknowledged: LogIndex,
        io: &mut Io<'_>,
    ) {
        self.activity.clear();
        self.network.begin_step(matches!(input, Input::Message { .. }));
        self.acknowledged_at_start.get_or_insert(acknowledged);
        self.has_cluster_served = acknowledged > LogIndex::ZERO;
        let now = to_time(io.now());
        let input = match input {
            Input::Timer(CALLS_TIMER) => {
                let step = self.calls.timer_fired(&mut self.member, io);
                return self.follow_calls(step, acknowledged, io);
            }
            Input::Message { from, message: Message::Call { id, frame } } => {
                let CallFrame::Begin(call) = *frame else { unreachable!("answers go to clients") };
                let step = self.calls.begin((from, id), call, acknowledged, &mut self.member, io);
                return self.follow_calls(step, acknowledged, io);
            }
            other => other,
        };
        if let Input::Timer(timer) = input
            && is_read_timer(timer)
        {
            return self.handle_reads(now, timer, io);
        }
        if let Input::Disk { token, result: Ok(()) } = input
            && self.disk.holds_back(BatchId(token))
        {
            return;
        }
        // A frame of a stream may never reach the member.
        if !matches!(input, Input::Message { message: Message::Stream { .. }, .. }) {
            self.read_clock(now);
        }
        let input = match input {
            Input::Message { message: Message::Peer(mut message), .. } => {
                if self.mistake == Some(Mistake::OldTermCommit) {
                    planted_mistakes::count_old_entries(&mut message, &self.member);
                }
                if let PeerMessage::Raft { message, .. } = &message {
                    let from = to_node(message.from).0;
                    let (message, detail) = raft_to_spec_messages::to_trace(message);
                    self.activity.received = Some(trace::ServerEvent::Receive { from, message });
                    self.activity.details.0 = detail;
                }
                if let PeerMessage::Ask { from, term: term @ Term(1..), ticket, .. } = message {
                    self.activity.asked = Some((from, term, ticket));
                }
                if let PeerMessage::Refuse { error, .. } = message {
                    self.activity.refusal = Some(error);
                }
                MemberInput::Peer(message)
            }
            Input::Message { from, message: Message::Request { id, credential, mut request } } => {
                if self.mistake == Some(Mistake::StaleRead) {
                    planted_mistakes::read_locally(&mut request);
                }
                self.take_request(Origin::Client(from, id), credential, *request, acknowledged, io)
            }
            Input::Message { from, message: Message::Stream { connection, number, frame } } => {
                let requests = self.streams.receive(from, connection.number, number, frame, io);
                return self.handle_watch_requests(requests, io);
            }
            Input::Message { message: Message::Reply { .. } | Message::Call { .. }, .. } => {
                unreachable!("replies go to clients, and calls are served above")
            }
            Input::Timer(timer) => MemberInput::Timer(TIMERS[timer.0 as usize]),
            Input::Disk { token, result } => {
                self.activity.batch_failed = result.is_err();
                self.activity.completed = Some(self.disk.complete(BatchId(token), io));
                MemberInput::Disk { batch: BatchId(token), result }
            }
        };
        if self.mistake == Some(Mistake::EarlyChange) {
            for reply in planted_mistakes::forge_first_commit(&input, &self.member) {
                self.step(now, MemberInput::Peer(reply), io);
            }
        }
        self.step(now, input, io);
        self.end_step(io);
    }

    fn take_request(
        &mut self,
        origin: Origin,
        credential: Option<String>,
        request: Request,
        acknowledged: LogIndex,
        io: &Io<'_>,
    ) -> MemberInput {
        let token = RequestToken(self.next_token);
        self.next_token += 1;
        if let Origin::Call(_) = origin {
            self.call_history.note_request(token, &request, credential.is_some());
        }
        let call = self.call(&request, credential.clone(), acknowledged, io);
        self.activity.call = Some(Arc::clone(&call));
        self.pending.insert(token, PendingRequest { origin, call, scan: None });
        MemberInput::Request { token, credential, request }
    }

    fn handle_watch_requests(&mut self, requests: Vec<(StreamId, StreamRequest)>, io: &mut Io<'_>) {
        let now = to_time(io.now());
        for (stream, request) in requests {
            self.read_clock(now);
            self.activity.watch_requests.push((stream, request.clone()));
            self.step(now, MemberInput::Watch { stream, request }, io);
        }
        self.handle_outputs(io);
    }

    /// Notes what the calls have done, and hands their input to the member.
    fn follow_calls(&mut self, step: CallsStep, acknowledged: LogIndex, io: &mut Io<'_>) {
        let CallsStep { turn, input, backup, evictions } = step;
        if let Some(turn) = &turn {
            turn.answers.iter().flatten().for_each(|outcome| self.note_outcome(turn, outcome, io));
        }
        self.activity.call_turn = turn.map(Box::new);
        self.activity.evictions = evictions;
        if let Some(history) = backup {
            self.backup.begin(history, &mut self.member);
        }
        match input {
            Some(CallInput::Request { call, credential, request }) => {
                let now = to_time(io.now());
                self.read_clock(now);
                let input =
                    self.take_request(Origin::Call(call), credential, request, acknowledged, io);
                self.step(now, input, io);
                self.end_step(io);
            }
            Some(CallInput::Watch(stream, requests)) => {
                let requests = requests.into_iter().map(|request| (stream, request));
                self.handle_watch_requests(requests.collect(), io);
            }
            None => self.handle_outputs(io),
        }
    }

    /// The first counter, queue or slot that is not empty, and what it holds.
    pub(crate) fn leftover(&self) -> Option<(&'static str, usize)> {
        let watches = self.streams.count() + self.calls.streams();
        let open = OpenStreams { watches, renewals: self.renewals.answered() };
        let own = self.calls.leftovers().chain([("unanswered requests", self.pending.len())]);
        self.member.leftovers(open).into_iter().chain(own).find(|(_, count)| *count > 0)
    }

    fn handle_reads(&mut self, now: Time, timer: TimerId, io: &mut Io<'_>) {
        let Some(results) = self.disk.end_reads(timer, io) else { return };
        self.read_clock(now);
        self.activity.reader = Some(results.reader);
        self.step(now, MemberInput::Reads(results), io);
        self.end_step(io);
    }

    fn end_step(&mut self, io: &mut Io<'_>) {
        let Activity { timer, reader, .. } = self.activity;
        self.backup.follow(timer, reader, &mut self.member, &self.disk, io);
        self.handle_outputs(io);
        if self.is_short_of_space {
            let alarm = Alarm { member: self.member.view().id, kind: AlarmKind::NoSpace };
            self.is_short_of_space =
                self.is_full() && !self.member.cluster_state().alarms().is_active(alarm);
        }
        self.is_alarmed = self.schedule.cluster.quota.is_some() && has_alarm(&self.member);
        self.milestones.note(&self.member, io);
    }

    fn step(&mut self, now: Time, input: MemberInput, io: &mut Io<'_>) {
        if let MemberInput::Timer(timer) = input {
            self.activity.timer = Some(timer);
        }
        self.activity.learns_tokens.get_or_insert(self.member.learns_tokens(now));
        self.monitor.note_input(now, &input, &self.member);
        if let MemberInput::Request { token, credential, request } = &input
            && let Some(lease) = renewed_by(request)
        {
            let leases = vec![Some(lease)];
            let request = RenewalRequest::Renew { credential: credential.clone(), leases };
            let renew = self.renewals.renew(now, *token, request);
            return self.work(io, renew);
        }
        self.work(io, |member, disk| member.handle(now, input, disk));
    }

    /// Lets the member take a step, and charges time for its work.
    fn work(&mut self, io: &mut Io<'_>, step: impl FnOnce(&mut Member, &dyn Disk)) {
        // Invariants read the store between steps, which its meter counts too.
        let before = self.member.work_done();
        let disk = self.disk.for_step(io.contents());
        step(&mut self.member, &disk);
        let waits = disk.0.waits.into_inner();
        if waits.for_bytes.is_some() || waits.for_metadata.is_some() {
            self.activity.waits = waits;
        }
        self.activity.work += self.member.work_done() - before;
        let Some(time) = self.time_of_work() else { return };
        io.work_for(time);
        if self.member.store().is_in_long_write() {
            io.mark("deleted-in-steps");
        }
    }

    /// How long the work of the present step takes, if work takes time.
    fn time_of_work(&self) -> Option<Nanos> {
        self.steps.map(|steps| Nanos::from_nanos(self.activity.work * u64::from(steps.unit_ns)))
    }

    /// The time until the next step of long work.
    fn pause(&self, io: &Io<'_>) -> Nanos {
        let pending = self.steps.filter(|_| self.member.has_pending_work());
        pending.map_or(COMPACTION_PAUSE + self.delay(io), |steps| steps.pause)
    }

    /// The extra delay of background work. Like any fault, it ends at `heal_at` in world time.
    fn delay(&self, io: &Io<'_>) -> Nanos {
        let now = Nanos::from_nanos(io.recorded_at().0);
        self.background_delay.min(self.schedule.phases.heal_at.saturating_sub(now))
    }

    fn handle_outputs(&mut self, io: &mut Io<'_>) {
        let is_moment_awaited = io.is_moment_awaited();
        while let Some(output) = self.member.poll() {
            let output = self.renewals.translate(output);
            self.monitor.note_output(&output);
            if is_moment_awaited {
                fault_triggers::of_output(&output, &self.member, io);
            }
            match output {
                Output::Send(message) => {
                    self.note_message(&message);
                    if self.mistake == Some(Mistake::JointOnlyNew)
                        && let Some(vote) = planted_mistakes::forge_vote(&message, &self.member)
                    {
                        io.send(io.node(), Message::Peer(vote));
                        continue;
                    }
                    self.network.send(to_node(message.to()), Message::Peer(message), io);
                }
                Output::Reply { token, result } => {
                    let pending =
                        self.pending.remove(&token).expect("each request is answered once");
                    // Under another member's alarm, this one refuses writes despite free space.
                    let is_own = !self.is_alarmed && !has_alarm(&self.member);
                    self.is_short_of_space |= is_own && matches!(result, Err(Error::NoSpace));
                    if let Ok(response) = &result {
                        self.note_answer(&pending, response, io);
                    }
                    let PendingRequest { origin, call, .. } = pending;
                    match origin {
                        Origin::Client(client, id) => {
                            let reply = Message::Reply { id, result: Box::new(result.clone()) };
                            self.network.send(client, reply, io);
                        }
                        Origin::Call(id) => {
                            self.call_history.note_answer(token, &call.request, &result);
                            self.calls.answered(id, result.clone(), io);
                        }
                    }
                    self.activity.replies.push(Reply { call, result });
                }
                Output::Watch { stream, result } => {
                    if let Ok(reply) = &result {
                        self.note_watch_response(stream, reply);
                    }
                    match Calls::owns(stream) {
                        true => self.calls.respond(stream, result),
                        false => self.streams.respond(stream, result, io),
                    }
                }
                Output::Renewal { .. } => unreachable!("it has become a reply"),
                Output::SetTimer(timer) => {
                    let plan = &self.schedule.cluster;
                    let after = match timer {
                        Timer::Election => plan.election_timeout,
                        Timer::Jitter => {
                            io.stream("election-jitter").between(Nanos::ZERO, plan.election_timeout)
                        }
                        Timer::Heartbeat => plan.heartbeat,
                        Timer::Housekeeping => Nanos::from_nanos(plan.read_retry.as_nanos() / 2),
                        Timer::Upkeep => MAINTENANCE_INTERVAL,
                        Timer::Compaction => self.pause(io),
                        Timer::Watches => WATCH_PAUSE + self.delay(io),
                    };
                    // Any further delay is the driver's, and uses up none of the member's bounds.
                    let due = match timer {
                        Timer::Compaction => after.min(COMPACTION_PAUSE),
                        Timer::Watches => WATCH_PAUSE,
                        _ => after,
                    };
                    self.monitor.note_timer(timer, due.as_nanos());
                    io.set_timer(to_timer_id(timer), after);
                }
                Output::Disk { queue, batch, mut operations } => {
                    if self.mistake == Some(Mistake::SkippedSync) {
                        planted_mistakes::skip_sync(&mut operations);
                    }
                    self.submit(queue, batch, operations, io);
                }
                Output::Reads(batch) => {
                    if batch.reader == Reader::Apply {
                        self.activity.reads_for_entry = Some(self.member.applied().next());
                    }
                    self.disk.begin_reads(batch, io);
                }
                Output::Halt(reason) => {
                    self.activity.halted = Some(reason);
                    io.halt();
                }
            }
        }
        if self.network.spent() > Nanos::ZERO {
            io.work_for(self.time_of_work().unwrap_or_default() + self.network.spent());
        }
        if is_moment_awaited && self.has_cluster_served {
            fault_triggers::of_role(&self.member, io);
        }
        self.calls.follow(&mut self.member, io);
        self.monitor.check(&self.member);
        self.note_scans();
        self.activity.changed_from = self.member.take_changed_from();
        if let Some(first) = self.activity.changed_from.filter(|_| is_moment_awaited) {
            fault_triggers::of_entries(first, &self.member, io);
        }
    }

    fn submit(
        &mut self,
        queue: DiskQueue,
        batch: BatchId,
        operations: Vec<DiskOp>,
        io: &mut Io<'_>,
    ) {
        if queue == DiskQueue::Log {
            self.activity.submitted = Some(batch);
            self.activity.housekeeping_in_log =
                operations.iter().find(|operation| is_housekeeping(operation)).cloned();
        }
        self.disk.submit(queue, batch, operations, io);
    }

    pub(crate) fn describe(&self) -> Value {
        let view = self.member.view();
        json!({
            "term": view.term.0,
            "role": format!("{:?}", view.role).to_lowercase(),
            "vote": view.vote.map(|vote| to_node(vote).0),
            "leader": view.leader.map(|leader| to_node(leader).0),
            "last_index": view.log.last_index().0,
            "last_term": view.log.last_term().0,
            "commit": view.commit.0,
            "applied": self.member.applied().0,
            "durable_index": view.durable_index.0,
            "configuration": view.configuration.to_string(),
            "configuration_index": view.membership.current_index().0,
            "snapshot": view.snapshot.index.0,
            "base": view.log.base().0,
            "revision": self.member.store().revision().0,
        })
    }
}

/// Tells the callers that wait for it that a member listens.
fn greet_callers(schedule: &Schedule, io: &mut Io<'_>) {
    for (node, kind) in (0..).map(NodeId).zip(NodeKind::all(schedule)) {
        if matches!(kind, NodeKind::Caller(at) if schedule.callers[at].reconnects) {
            io.send(node, Message::Call { id: 0, frame: Box::new(CallFrame::Listening) });
        }
    }
}

/// Whether a service manager should try again.
fn no_start(error: &RecoveryError) -> NoStart {
    let error = match error {
        RecoveryError::Wal(WalError::Disk(error)) => error,
        RecoveryError::Store { error: OpenError::Disk(error), .. } => error,
        _ => return NoStart::Refused,
    };
    match error {
        DiskError::Io { .. } | DiskError::NoSpace { .. } => NoStart::DiskFailed,
        _ => NoStart::Refused,
    }
}

pub(crate) fn to_time(now: LocalTime) -> Time {
    Time(now.as_nanos())
}

/// A member's timers, indexed by their [`TimerId`].
const TIMERS: [Timer; 7] = {
    use Timer::*;
    [Election, Heartbeat, Housekeeping, Jitter, Upkeep, Compaction, Watches]
};

fn to_timer_id(timer: Timer) -> TimerId {
    TimerId(TIMERS.iter().position(|it| *it == timer).expect("TIMERS lists every timer") as u32)
}

/// `None` for the timer of a read, and that of the calls.
pub(crate) fn from_timer_id(timer: TimerId) -> Option<Timer> {
    TIMERS.get(timer.0 as usize).copied()
}
