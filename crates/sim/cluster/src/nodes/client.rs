//! The client that runs a list of operations: a schedule's (KV, lease, auth) or a prober's.
//!
//! After a definite refusal it retries at another member. After a timeout it records an unknown
//! outcome, and continues.

use std::sync::Arc;

use quorate_auth::Error as AuthError;
use quorate_engine::{Input, LocalTime, Nanos, NodeId, TimerId};
use quorate_history::ClientId;
use quorate_member::{AlarmKind, Error, Request};
use quorate_oracle::etcd_model::{Model, Route};
use serde_json::{Value as Json, json};

use crate::nodes::alarm_recovery::AlarmRecovery;
use crate::nodes::client_session::{ClientSession, Reply};
use crate::nodes::knowledge::Knowledge;
use crate::nodes::login::is_login;
use crate::nodes::message::{Io, Message};
use crate::nodes::operator::to_change;
use crate::nodes::request_translation::{AnyRequest, LiveArguments, to_request};
use crate::nodes::{Attempt, QUIET_POLL_INTERVAL, SharedState, to_raft_id};
use crate::run_phase::Phase;
use crate::schedule::{
    Action, Intervention, Key, Lease, LeaseAction, Phases, PlannedOperation, ROOT, Schedule, Value,
};

const NEXT: TimerId = ClientNode::NEXT;
const TIMEOUT: TimerId = TimerId(1);

/// How often a refused operation is repeated before the client goes on with its plan.
const MAX_REPEATS: u32 = 8;
/// How long a client waits before it repeats an operation.
const BACKOFF: Nanos = Nanos::from_millis(50);
/// The first of the keys that only probers write, one for each member.
pub(crate) const FIRST_PROBE_KEY: u32 = 1_000_000;
/// How often a client reads after a write of unknown outcome, before it writes again. If many
/// writes took effect unseen, the checker could not tell their order.
const READS_AFTER_UNKNOWN: u32 = 6;
/// How long a prober waits after an operation of unknown outcome.
const PROBE_BACKOFF: Nanos = Nanos::from_millis(400);
/// How often a finished prober checks for active alarms.
const ALARM_POLL_INTERVAL: Nanos = Nanos::from_millis(1_000);
/// The distance between the values of a prober's attempts; it exceeds the number of probers.
const PROBE_VALUES: u32 = 1_000;
/// Of the requests of any kind during a hold, one in this many makes the held member the leader.
const MOVED_LEADER_ONE_IN: u32 = 13;
/// The TTL of a prober's lease, in seconds.
const PROBE_TTL: u32 = 5;

/// The outcomes of all clients' operations.
#[non_exhaustive]
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClientCounts {
    /// Operations invoked.
    pub invoked: u64,
    /// Operations that were answered.
    pub ok: u64,
    /// Operations that certainly failed.
    pub failed: u64,
    /// Operations whose outcome is unknown.
    pub unknown: u64,
    /// Operations of the schedule's clients that were answered after the faults were over.
    pub ok_after_heal: u64,
    /// For each member node whether its prober got all its answers.
    pub probers_done: Vec<bool>,
    /// The highest revision that any client has seen.
    pub newest: i64,
    /// `newest` shortly after the faults ended. Every watcher has to reach this revision.
    pub newest_after_heal: i64,
}

#[derive(Debug)]
pub(crate) struct ClientNode {
    session: ClientSession,
    schedule: Arc<Schedule>,
    /// The member of a prober, and its operations. It repeats each until it is answered.
    probe: Option<(NodeId, Vec<PlannedOperation>)>,
    /// The request, if it has one, of a client that a person has added to the run.
    steered: Option<Vec<PlannedOperation>>,
    position: usize,
    repeats: u32,
    /// How many more operations are replaced by reads. A prober reads until it has an answer.
    forced_reads: u32,
    /// Whether a prober's request is such a read, so that its planned operation is still due.
    reads_first: bool,
    knowledge: Knowledge,
    recovery: AlarmRecovery,
    /// Whether the pending request belongs to `recovery`, and not to the plan.
    is_recovering: bool,
    /// The member of the last request, unless it has failed to serve that.
    serving: Option<NodeId>,
    /// The phase and the round that a prober is probing.
    probing: (Phase, u32),
}

impl ClientNode {
    /// The timer that ends a pause between two operations.
    pub(crate) const NEXT: TimerId = TimerId(0);

    /// The client of this index: first the schedule's, then a prober for each member and
    /// spare, and then those that start only for a `steered` request.
    pub(crate) fn boot(
        schedule: &Arc<Schedule>,
        index: usize,
        steered: Option<&Intervention>,
        io: &mut Io<'_>,
    ) -> ClientNode {
        let prober = index.checked_sub(schedule.clients.len()).filter(|_| steered.is_none());
        let member = prober.map(|member| NodeId(member as u32));
        let user = schedule.clients.get(index).map_or(Some(ROOT), |plan| plan.user.as_deref());
        let client = ClientNode {
            session: ClientSession::new(ClientId(index as u64), TIMEOUT, (0, 1), user, schedule),
            schedule: Arc::clone(schedule),
            probe: member.map(|member| (member, probe_operations(member, &schedule.phases))),
            steered: steered.map(|it| begin_steered(it, io)),
            position: 0,
            repeats: 0,
            forced_reads: 0,
            reads_first: false,
            knowledge: Knowledge::default(),
            recovery: AlarmRecovery::new(member.is_some()),
            is_recovering: false,
            serving: None,
            probing: (Phase::Recovery, 0),
        };
        if let Some(first) = client.planned() {
            io.set_timer(NEXT, first.think);
        }
        client
    }

    pub(crate) fn handle(
        &mut self,
        input: Input<Message>,
        model: &Model,
        run: &mut SharedState,
        io: &mut Io<'_>,
    ) {
        match input {
            Input::Timer(NEXT) => {
                if !self.is_idle(run, io) {
                    self.invoke(model, run, io);
                }
            }
            Input::Timer(_) => self.give_up(run, io),
            Input::Message { message: Message::Reply { id, result }, .. } => {
                // An answer to an operation that the client gave up comes too late.
                if self.session.waits_for(id) {
                    self.complete(*result, run, io);
                }
            }
            Input::Message { .. } | Input::Disk { .. } => unreachable!("clients get replies only"),
        }
    }

    /// Whether the client has its last answer, or has given up.
    pub(crate) fn is_done(&self) -> bool {
        self.planned().is_none()
    }

    fn planned(&self) -> Option<&PlannedOperation> {
        if let Some(steered) = &self.steered {
            return steered.get(self.position);
        }
        let scheduled = || &self.schedule.clients[self.session.client.0 as usize].operations;
        self.probe.as_ref().map_or_else(scheduled, |(_, operations)| operations).get(self.position)
    }

    /// Whether the client has nothing to do for now. In a quiet phase the schedule's clients wait,
    /// and probers go once through their list with reads only. Probers restart in each phase.
    fn is_idle(&mut self, run: &mut SharedState, io: &mut Io<'_>) -> bool {
        if let Some((member, _)) = self.probe {
            // A prober's first request coincides with the heal.
            let phase = if run.phase.is_healed() { run.phase } else { Phase::Recovery };
            if self.probing != (phase, run.probe_round) {
                (self.probing, self.position) = ((phase, run.probe_round), 0);
                self.recovery = AlarmRecovery::new(true);
                return false;
            }
            if run.alarm_is_active && self.handles_alarms(run, io) {
                run.alarm_is_active = false;
                self.recovery.begin(None);
            }
            if !run.counts.probers_done[member.index()] || !self.recovery.is_done() {
                return false;
            }
        } else if run.phase == Phase::Corruption {
            // Deletes and compactions would erase the altered values, and excuse a missing alarm.
            return true;
        }
        if run.phase.is_quiet() {
            io.set_timer(NEXT, QUIET_POLL_INTERVAL);
        }
        run.phase.is_quiet()
    }

    fn invoke(&mut self, model: &Model, run: &mut SharedState, io: &mut Io<'_>) {
        let Some(planned) = self.planned().map(|planned| planned.member) else { return };
        let planned = match run.held {
            Some(held) if planned == PlannedOperation::HELD => held,
            None if planned == PlannedOperation::HELD => {
                // The next hold fires the timer early.
                let left =
                    self.schedule.phases.heal_at.saturating_sub(io.now().since(LocalTime::EPOCH));
                if left > Nanos::ZERO {
                    io.set_timer(NEXT, left);
                }
                return;
            }
            Some(held) if self.steered.is_none() && io.stream("aim").below(2) == 0 => held,
            _ => planned,
        };
        let is_prober = self.probe.is_some();
        // A prober's member may never answer its reads, and others rely on it to clear alarms.
        let recovery =
            self.recovery.request(&self.knowledge).filter(|_| is_prober || self.forced_reads == 0);
        let ends_alarm = recovery.is_some();
        // A login may fail as well, before a step of the recovery does.
        let others = self.repeats + if ends_alarm { self.recovery.failures() } else { 0 };
        let next = NodeId((planned.0 + others) % self.schedule.cluster.member_nodes());
        let next = self.session.login.next_member(next, run.phase.is_healed());
        let member = match self.serving {
            _ if is_prober && !ends_alarm => planned,
            // Each wait for an absent member may outlast a token, so that no alarm is ever cleared.
            Some(serving) if is_prober => serving,
            _ => next,
        };
        self.serving = Some(member);
        (self.is_recovering, self.reads_first) = (false, false);
        if let Some(login) = self.session.login.begin() {
            run.counts.invoked += 1;
            return self.session.begin(member, login, None, run, io);
        }
        if !ends_alarm && self.send_unrecorded(planned, run.held, model, io) {
            return self.proceed(Attempt::Answered, run, io);
        }
        self.is_recovering = ends_alarm;
        self.reads_first = is_prober && self.forced_reads > 0 && !run.phase.is_quiet();
        let Some(planned) = self.planned() else { return };
        let planned = match &planned.action {
            action if self.forced_reads > 0 || run.phase.is_quiet() => {
                to_request(&action.reading(), &self.knowledge)
            }
            // Each attempt writes a new value, so that later reads show which ones took effect.
            Action::Put(key, value) if is_prober => {
                let value = Value::short(value.number + self.session.next * PROBE_VALUES);
                to_request(&Action::Put(*key, value), &self.knowledge)
            }
            action => to_request(action, &self.knowledge),
        };
        run.counts.invoked += 1;
        self.session.begin(member, recovery.unwrap_or(planned), None, run, io);
    }

    /// Sends the planned request without waiting for an answer, if only the model judges it.
    fn send_unrecorded(
        &mut self,
        member: NodeId,
        held: Option<NodeId>,
        model: &Model,
        io: &mut Io<'_>,
    ) -> bool {
        let Some(planned) = self.planned().filter(|_| self.forced_reads == 0) else { return false };
        let Action::Anything(key, Key::ANY, value, number) = planned.action else { return false };
        let mut any = AnyRequest::new(key, value.bytes(), number, &self.knowledge);
        if any.is_recorded {
            return false;
        }
        let (mut request, mut credential) = any.draw(self.session.login.token.as_deref());
        let has_fixed_members = self.schedule.operator.operations.is_empty();
        LiveArguments::new(model, has_fixed_members, number).aim(&mut request, &mut credential);
        if let Some(held) = held.filter(|_| number % MOVED_LEADER_ONE_IN == 0) {
            request = Request::TransferLeadership(to_raft_id(held));
        }
        let (id, request) = (self.session.next, Box::new(request));
        io.send(member, Message::Request { id, credential, request });
        self.session.next += 1;
        true
    }

    fn give_up(&mut self, run: &mut SharedState, io: &mut Io<'_>) {
        let Some(pending) = self.session.give_up(run, io) else { return };
        run.counts.unknown += 1;
        self.serving = None;
        self.note_unknown(&pending.request, io);
        if self.is_recovering {
            io.set_timer(NEXT, self.recovery.note(None));
        } else {
            self.proceed(Attempt::Unknown, run, io);
        }
    }

    fn complete(&mut self, reply: Reply, run: &mut SharedState, io: &mut Io<'_>) {
        let Some((pending, result)) = self.session.complete(reply, run, io) else {
            return;
        };
        match &result {
            Ok(_) => run.counts.ok += 1,
            Err(error) if error.is_definite() => run.counts.failed += 1,
            Err(_) => run.counts.unknown += 1,
        }
        // A member that demands a login gets it. In a rotation, each one might go to a stopped member.
        let demands_login =
            matches!(result, Err(Error::Auth(AuthError::InvalidToken | AuthError::UserEmpty)));
        if !demands_login && !matches!(result, Ok(_) | Err(Error::Store(_))) {
            self.serving = None;
        }
        let pause = self.is_recovering.then(|| self.recovery.note(Some(&result)));
        // A person wants to know what the member says that was asked.
        let asks_once = self.steered.is_some() && !demands_login && !is_login(&pending.request);
        let attempt = match result {
            // The planned operation is still to do after a login, unless there is no such user.
            result if is_login(&pending.request) => match result {
                Err(Error::Auth(AuthError::AuthenticationFailed)) => Attempt::Answered,
                _ => Attempt::Refused,
            },
            Ok(response) => {
                self.knowledge.note_response(&pending.request, &response);
                run.counts.newest = run.counts.newest.max(self.knowledge.revision);
                if run.phase.is_healed() && self.probe.is_none() {
                    run.counts.ok_after_heal += 1;
                }
                Attempt::Answered
            }
            Err(error) if error.is_definite() => {
                self.refused(error, self.handles_alarms(run, io), io)
            }
            Err(_) => {
                self.note_unknown(&pending.request, io);
                Attempt::Unknown
            }
        };
        match pause {
            Some(pause) => io.set_timer(NEXT, pause),
            None if asks_once => self.proceed(Attempt::Answered, run, io),
            None => self.proceed(attempt, run, io),
        }
    }

    /// A refusal counts as an answer if a repetition would change nothing.
    fn refused(&mut self, error: Error, ends_alarms: bool, io: &mut Io<'_>) -> Attempt {
        use Attempt::{Answered, Refused};
        use quorate_mvcc::Error as Store;
        let (attempt, mark) = match error {
            Error::Store(Store::Compacted) => (Answered, "refused-as-compacted"),
            Error::Store(Store::FutureRevision) => (Answered, "refused-as-future"),
            Error::Store(Store::LeaseNotFound) => (Answered, "lease-found-gone"),
            Error::Store(Store::TooManyOperations) => (Answered, "refused-as-too-long"),
            Error::Store(Store::DuplicateKey) => (Answered, "refused-as-written-twice"),
            Error::Store(_) => (Answered, "refused-by-store"),
            Error::Auth(error) => self.session.login.refused(error),
            Error::TooManyRequests => (Refused, "proposal-refused-uncommitted"),
            Error::TooLarge => (Answered, "refused-as-too-large"),
            Error::NoSpace => (Refused, "refused-as-full"),
            Error::Corrupt => {
                // The alarm also refuses the reads that would show what became of a write.
                self.forced_reads = 0;
                (Refused, "refused-as-corrupt")
            }
            _ => return Refused,
        };
        io.mark(mark);
        match error {
            Error::NoSpace if ends_alarms => self.recovery.begin(Some(AlarmKind::NoSpace)),
            Error::Corrupt if ends_alarms => self.recovery.begin(Some(AlarmKind::Corrupt)),
            _ => {}
        }
        attempt
    }

    fn handles_alarms(&self, run: &SharedState, io: &Io<'_>) -> bool {
        self.schedule.phases.handles_alarms(io.now().since(LocalTime::EPOCH), run.phase.is_quiet())
    }

    fn note_unknown(&mut self, request: &Request, io: &mut Io<'_>) {
        io.mark("outcome-unknown");
        // Only writes to the store call for reads first: under an alarm, reads would show nothing.
        let is_of_store = !matches!(request, Request::Auth(_) | Request::Alarm(_));
        if is_of_store && Route::of(request) == Route::Log {
            // The count includes the present attempt.
            self.forced_reads = READS_AFTER_UNKNOWN + 1;
        }
    }

    /// Whether the planned operation changes auth data. The client retries those after a timeout.
    fn administrates(&self) -> bool {
        self.planned().is_some_and(|planned| matches!(planned.action, Action::Auth(_)))
    }

    fn proceed(&mut self, attempt: Attempt, run: &mut SharedState, io: &mut Io<'_>) {
        let is_prober = self.probe.is_some();
        self.forced_reads = match attempt {
            Attempt::Answered if is_prober => 0,
            // A member that has left may still pass writes on, and never hear their outcome. So a
            // prober needs an answer to a read before it writes again. Otherwise the checker could
            // not judge the history.
            _ if is_prober => self.forced_reads,
            Attempt::Refused => self.forced_reads,
            Attempt::Answered | Attempt::Unknown => self.forced_reads.saturating_sub(1),
        };
        let again = match attempt {
            Attempt::Answered => self.reads_first,
            _ if is_prober => true,
            Attempt::Unknown if !self.administrates() => false,
            _ => self.repeats < MAX_REPEATS,
        };
        if again {
            self.repeats += 1;
            let backoff =
                if is_prober && attempt == Attempt::Unknown { PROBE_BACKOFF } else { BACKOFF };
            io.set_timer(NEXT, backoff);
            return;
        }
        self.repeats = 0;
        self.position += 1;
        if let Some(next) = self.planned() {
            io.set_timer(NEXT, next.think);
        } else if let Some((member, _)) = self.probe {
            run.counts.probers_done[member.index()] = self.probing.1 == run.probe_round;
            // Lockers and watchers still rely on the probers to clear alarms.
            self.position -= 1;
            if run.phase.is_quiet() {
                return io.set_timer(NEXT, QUIET_POLL_INTERVAL);
            }
            self.recovery.begin(None);
            io.set_timer(NEXT, ALARM_POLL_INTERVAL);
        }
    }

    pub(crate) fn describe(&self) -> Json {
        json!({
            "client": self.session.client.0,
            "position": self.position,
            "open": self.session.pending.as_ref().map(|pending| pending.operation.0),
        })
    }
}

/// Returns the operations of an intervention's client. A proposal needs none, and is sent at once.
fn begin_steered(intervention: &Intervention, io: &mut Io<'_>) -> Vec<PlannedOperation> {
    match intervention {
        Intervention::Request(it) => vec![PlannedOperation { think: Nanos::ZERO, ..it.clone() }],
        Intervention::Proposal { member, change } => {
            let request = Box::new(Request::ChangeMembers(to_change(&change.action)));
            io.send(*member, Message::Request { id: 0, credential: None, request });
            Vec::new()
        }
        other => unreachable!("{other:?} has no client"),
    }
}

/// The operations that a member has to answer once the faults are over.
fn probe_operations(member: NodeId, phases: &Phases) -> Vec<PlannedOperation> {
    let key = Key(FIRST_PROBE_KEY + member.0);
    let lease = Lease(FIRST_PROBE_KEY + member.0);
    let mut actions =
        vec![Action::Get(key), Action::Put(key, Value::short(FIRST_PROBE_KEY + member.0))];
    if phases.probes_leases {
        actions.extend([
            Action::Lease(LeaseAction::Grant(lease, PROBE_TTL)),
            Action::Lease(LeaseAction::KeepAlive(lease)),
            Action::Lease(LeaseAction::TimeToLive(lease)),
            Action::Lease(LeaseAction::Revoke(lease)),
        ]);
    }
    // A finished prober repeats the last action. That is a read: a write could free a stuck member.
    actions.extend([Action::GetSerializable(key), Action::Get(key)]);
    let operation = |(position, action)| {
        let think = if position == 0 { phases.heal_at } else { Nanos::ZERO };
        PlannedOperation { think, member, action }
    };
    actions.into_iter().enumerate().map(operation).collect()
}
