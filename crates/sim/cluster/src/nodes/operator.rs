//! The operator: the client that applies the schedule's cluster changes, one at a time.
//!
//! It tries each member until it finds the leader, retries after temporary refusals, and never
//! continues while a change may still take effect. A refusal may come from a former leader, so the
//! operator reads the outcome from the committed configuration, which the simulator shows it. It
//! skips a change that no longer applies.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use quorate_engine::{Input, LocalTime, Nanos, NodeId, TimerId};
use quorate_history::Recorder;
use quorate_member::{
    Alarm, AlarmKind, AlarmRequest, Error, MembersRequest, Request, Response, ResponseBody,
};
use quorate_raft::{
    Change, ChangeError, Configuration, MembershipChange, NodeId as RaftId, Transition,
};
use serde_json::{Value as Json, json};

use crate::check_exceptions::Exception;
use crate::nodes::login::{self, Login, LoginStep};
use crate::nodes::member_settings::peer_url;
use crate::nodes::message::{Io, Message};
use crate::nodes::{admin_requests, to_node, to_raft_id, world_time};
use crate::schedule::{MemberChange, OperatorAction, PlannedChange, ROOT, Schedule};

const NEXT: TimerId = OperatorNode::NEXT;
const TIMEOUT: TimerId = TimerId(1);
const STEERED: TimerId = TimerId(2);

/// How long the operator waits before it retries.
const BACKOFF: Nanos = Nanos::from_millis(25);
/// The operator asks a member that is too busy at most this often in a row.
const ATTEMPTS_AT_BUSY_MEMBER: u32 = 32;
/// How long it takes to replace a member's machine.
const REPLACEMENT_TIME: Nanos = Nanos::from_millis(20);
/// The attempts at a leadership transfer before the operator skips it.
const MAX_TRANSFERS: u32 = 6;
/// The attempts at a change that the cluster may refuse until other members change.
const MAX_REFUSALS: u32 = 20;
/// How often the operator checks whether a removed member's machine may be replaced.
const MAX_WAITS: u32 = 40;

/// A CORRUPT alarm for an id that no member has.
pub(crate) const FALSE_ALARM: Alarm = Alarm { member: RaftId(1_000_000), kind: AlarmKind::Corrupt };

#[derive(Debug)]
pub(crate) struct OperatorNode {
    schedule: Arc<Schedule>,
    /// Those of the schedule, and those of `steered` whose time has come.
    operations: Vec<PlannedChange>,
    /// The changes that a person will add to the run, in the order of time.
    steered: VecDeque<PlannedChange>,
    /// The index of the present operation.
    position: usize,
    /// The member that the operator asks: the leader, as far as it knows.
    target: NodeId,
    requests: u32,
    /// The id of the pending request. The operator has closed the connections of all earlier ones.
    pub(crate) pending_id: Option<u32>,
    login: Login,
    /// Whether the pending request is a step of the operator's login.
    is_logging_in: bool,
    attempts: u32,
    /// How often the present replacement had to wait for others to hear of a removal.
    waits: u32,
    /// The configuration to which the present change leads, once the operator has asked for it.
    expected: Option<ExpectedChange>,
    /// For each replaced machine, the time by which all messages to the old one have drained.
    clean_from: BTreeMap<NodeId, LocalTime>,
}

/// The run's state that the operator reads during a step.
pub(crate) struct OperatorContext<'a> {
    /// The latest configuration that is committed anywhere.
    pub(crate) committed: &'a Configuration,
    /// Whether a member may forget everything without harm to the cluster.
    pub(crate) may_replace: &'a dyn Fn(NodeId) -> bool,
    /// Whether a group has a quorum without the members whose disks are damaged.
    pub(crate) may_change_to: &'a dyn Fn(&Configuration) -> bool,
    /// Whether a member stays down, at least for now.
    pub(crate) stays_down: &'a dyn Fn(NodeId) -> bool,
    pub(crate) recorder: &'a mut Recorder,
    /// The member whose state is held open.
    pub(crate) held: Option<NodeId>,
}

/// The next step for the present operation.
enum NextStep {
    Send(Request),
    Wait(Nanos),
    Skip(String),
    ReplaceMachine(NodeId),
}

/// The change of the configuration that a request of the operator is to make.
#[derive(Debug)]
struct ExpectedChange {
    from: Configuration,
    to: Configuration,
}

impl OperatorNode {
    /// The timer at which the operator goes on.
    pub(crate) const NEXT: TimerId = TimerId(0);

    pub(crate) fn boot(
        schedule: &Arc<Schedule>,
        steered: VecDeque<PlannedChange>,
        io: &mut Io<'_>,
    ) -> OperatorNode {
        io.set_timer(NEXT, Nanos::ZERO);
        let operator = OperatorNode {
            schedule: Arc::clone(schedule),
            operations: schedule.operator.operations.clone(),
            steered,
            position: 0,
            target: NodeId(0),
            requests: 0,
            pending_id: None,
            login: Login::of(Some(ROOT)),
            is_logging_in: false,
            attempts: 0,
            waits: 0,
            expected: None,
            clean_from: BTreeMap::new(),
        };
        operator.await_steered(io);
        operator
    }

    fn await_steered(&self, io: &mut Io<'_>) {
        if let Some(next) = self.steered.front() {
            io.set_timer(STEERED, (LocalTime::EPOCH + next.not_before).since(io.now()));
        }
    }

    /// A person's change comes before all operations that are not due yet.
    fn take_steered(&mut self, run: &mut OperatorContext<'_>, io: &mut Io<'_>) {
        let change = self.steered.pop_front().expect("the timer was set for it");
        self.await_steered(io);
        let begun = usize::from(self.attempts > 0);
        let later = self.planned()[begun..].iter();
        let ahead = begun + later.take_while(|it| it.not_before <= change.not_before).count();
        self.operations.insert(self.position + ahead, change);
        if ahead == 0 {
            self.proceed(run, io);
        }
    }

    /// The present change; `None` once all is done.
    pub(crate) fn present(&self) -> Option<&PlannedChange> {
        self.operations.get(self.position)
    }

    /// The configuration that the operator has asked for, and still waits for.
    pub(crate) fn expected(&self) -> Option<&Configuration> {
        self.expected.as_ref().map(|expected| &expected.to)
    }

    /// The remaining changes.
    pub(crate) fn planned(&self) -> &[PlannedChange] {
        &self.operations[self.position..]
    }

    pub(crate) fn handle(
        &mut self,
        input: Input<Message>,
        run: &mut OperatorContext<'_>,
        io: &mut Io<'_>,
    ) {
        match input {
            Input::Timer(NEXT) => self.proceed(run, io),
            Input::Timer(STEERED) => self.take_steered(run, io),
            Input::Timer(_) => {
                self.pending_id = None;
                self.try_next_member(io);
            }
            Input::Message { message: Message::Reply { id, result }, .. } => {
                if self.pending_id == Some(id) || self.is_late_hash(&result) {
                    self.pending_id = None;
                    io.cancel_timer(TIMEOUT);
                    match *result {
                        result if self.is_logging_in => self.continue_login(id, result, io),
                        Ok(response) => self.succeed(&response, run, io),
                        Err(error) => self.fail(error, run, io),
                    }
                }
            }
            Input::Message { .. } | Input::Disk { .. } => unreachable!("it gets replies only"),
        }
    }

    /// Whether this is a hash from an earlier attempt. Hashing may outlast the operator's timeout,
    /// and each retry would only queue behind the earlier ones.
    fn is_late_hash(&self, result: &Result<Response, Error>) -> bool {
        let is_hash = |response: &Response| {
            matches!(response.body, ResponseBody::Hash { .. } | ResponseBody::HashKv(_))
        };
        let has_asked = self.attempts > 0 && !self.is_logging_in;
        has_asked && result.as_ref().is_ok_and(is_hash) && self.wants_hash()
    }

    pub(crate) fn wants_hash(&self) -> bool {
        let Some(OperatorAction::Administer(number)) = self.present().map(|it| &it.action) else {
            return false;
        };
        let request = admin_requests::request(*number, &Configuration::default());
        matches!(request, Request::Hash | Request::HashKv(_))
    }

    fn proceed(&mut self, run: &mut OperatorContext<'_>, io: &mut Io<'_>) {
        loop {
            let Some(planned) = self.present().cloned() else { return };
            let begins = LocalTime::EPOCH + planned.not_before;
            if begins > io.now() && self.attempts == 0 {
                match run.held.filter(|_| io.stream("aim").below(2) == 0) {
                    Some(held) => self.target = held,
                    None => return io.set_timer(NEXT, begins.since(io.now())),
                }
            }
            if self.has_happened(run.committed) {
                self.finish(run, io);
                continue;
            }
            match self.step(&planned.action, run, io.now()) {
                NextStep::Wait(time) => return io.set_timer(NEXT, time),
                NextStep::Send(request) => {
                    if self.attempts == 0 {
                        self.record(json!({ "outcome": "begins" }), run, io);
                    }
                    return self.request(request, io);
                }
                NextStep::ReplaceMachine(node) => {
                    // The new machine must not receive messages that were sent to the old one.
                    let drained = self.schedule.longest_message().unwrap_or(Nanos::ZERO);
                    let takes = REPLACEMENT_TIME.saturating_add(drained);
                    io.replace_machine(node, takes);
                    self.clean_from.insert(node, io.now().saturating_add(takes));
                    self.finish(run, io);
                }
                NextStep::Skip(why) => self.skip(&why, run, io),
            }
        }
    }

    fn step(
        &mut self,
        action: &OperatorAction,
        run: &OperatorContext<'_>,
        now: LocalTime,
    ) -> NextStep {
        let committed = run.committed;
        match action {
            OperatorAction::Transfer(node) if !committed.is_voter(to_raft_id(*node)) => {
                NextStep::Skip(format!("{node} does not vote"))
            }
            OperatorAction::Transfer(node) => self.transfer(to_raft_id(*node), run),
            OperatorAction::TransferAny(number) => {
                let leader = to_raft_id(self.target);
                let mut others = committed.voters.clone();
                others.retain(|voter| *voter != leader);
                match others.get(*number as usize % others.len().max(1)) {
                    Some(to) => self.transfer(*to, run),
                    None => NextStep::Skip("nobody else votes".to_owned()),
                }
            }
            OperatorAction::ReplaceDisk(node) => self.replacement(*node, run, now),
            OperatorAction::FalseAlarm => {
                NextStep::Send(Request::Alarm(AlarmRequest::Activate(FALSE_ALARM)))
            }
            OperatorAction::Administer(number) => {
                NextStep::Send(admin_requests::request(*number, committed))
            }
            _ => self.change(action, run, now),
        }
    }

    /// The operator asks only once for a transfer to a member that stays down, which the leader has
    /// to give up. Each further attempt would take from the time in which the cluster has to become
    /// live.
    fn transfer(&self, to: RaftId, run: &OperatorContext<'_>) -> NextStep {
        if self.attempts > 0 && (run.stays_down)(to_node(to)) {
            return NextStep::Skip(format!("{} does not come back", to_node(to)));
        }
        NextStep::Send(Request::TransferLeadership(to))
    }

    fn replacement(&mut self, node: NodeId, run: &OperatorContext<'_>, now: LocalTime) -> NextStep {
        let committed = run.committed;
        let leaving = committed.is_joint() && committed.auto_leave;
        if after_leaving(committed).contains(to_raft_id(node)) || committed.is_joint() && !leaving {
            return NextStep::Skip(format!("{node} belongs to the cluster"));
        }
        if leaving {
            return NextStep::Wait(BACKOFF);
        }
        match self.clean_from.get(&node) {
            Some(clean) if *clean > now => NextStep::Wait(clean.since(now)),
            _ if (run.may_replace)(node) => NextStep::ReplaceMachine(node),
            _ if self.waits < MAX_WAITS => {
                self.waits += 1;
                NextStep::Wait(BACKOFF)
            }
            _ => NextStep::Skip(format!("others still go by a group with {node}")),
        }
    }

    fn change(
        &mut self,
        action: &OperatorAction,
        run: &OperatorContext<'_>,
        now: LocalTime,
    ) -> NextStep {
        let committed = run.committed;
        let change = to_change(action);
        let present = after_leaving(committed);
        let request = to_members_request(action, &present);
        // A late copy of an earlier request may have changed the group meanwhile.
        self.expected.take_if(|expected| expected.from != present);
        if self.expected.is_none() {
            let leaving = committed.is_joint() && committed.auto_leave;
            if leaving && matches!(action, OperatorAction::ChangeExplicit(_)) {
                // Otherwise a refusal could be due to either change's joint configuration.
                return NextStep::Wait(BACKOFF);
            }
            if let OperatorAction::Promote(node) = action
                && !present.learners.contains(&to_raft_id(*node))
            {
                return NextStep::Skip(format!("{node} is no learner"));
            }
            let next = match present.changed_by(&change) {
                Ok(next) => next,
                Err(ChangeError::NamedTwice(id)) => {
                    return NextStep::Skip(format!("{} is named twice", to_node(id)));
                }
                Err(error) => return NextStep::Skip(error.to_string()),
            };
            if !(run.may_change_to)(&next) {
                return NextStep::Skip("the group would depend on a damaged disk".to_owned());
            }
            let joining = next.members().into_iter().filter(|member| !present.contains(*member));
            let clean = joining.filter_map(|member| self.clean_from.get(&to_node(member))).max();
            if let Some(clean) = clean.filter(|clean| **clean > now) {
                return NextStep::Wait(clean.since(now));
            }
            self.expected = Some(ExpectedChange { from: present, to: next });
        }
        NextStep::Send(request.unwrap_or(Request::ChangeMembers(change)))
    }

    /// Whether the present change was asked for, and is committed.
    fn has_happened(&self, committed: &Configuration) -> bool {
        let Some(expected) = self.expected() else { return false };
        committed == expected || *committed == after_leaving(expected)
    }

    /// Sends the request, or first a login if one is due.
    fn request(&mut self, request: Request, io: &mut Io<'_>) {
        self.attempts += 1;
        let request = self.login.begin().unwrap_or(request);
        self.send(request, io);
    }

    fn continue_login(&mut self, id: u32, result: Result<Response, Error>, io: &mut Io<'_>) {
        match self.login.take_answer(self.target, result, format!("o{id}"), io) {
            LoginStep::Send(request) => self.send(request, io),
            LoginStep::LoggedIn(_) => io.set_timer(NEXT, Nanos::ZERO),
            LoginStep::Failed(_) => self.try_next_member(io),
        }
    }

    fn send(&mut self, request: Request, io: &mut Io<'_>) {
        let id = self.requests;
        self.requests += 1;
        self.pending_id = Some(id);
        self.is_logging_in = login::is_login(&request);
        let credential = self.login.token.clone().filter(|_| !self.is_logging_in);
        io.send(self.target, Message::Request { id, credential, request: Box::new(request) });
        io.set_timer(TIMEOUT, self.schedule.cluster.client_timeout);
    }

    fn try_next_member(&mut self, io: &mut Io<'_>) {
        self.target = NodeId((self.target.0 + 1) % self.schedule.cluster.member_nodes());
        io.set_timer(NEXT, BACKOFF);
    }

    fn succeed(&mut self, response: &Response, run: &mut OperatorContext<'_>, io: &mut Io<'_>) {
        match &response.body {
            ResponseBody::Transferred { .. } => io.mark("transfer-done"),
            ResponseBody::Members { .. }
            | ResponseBody::Alarm { .. }
            | ResponseBody::Lease(_)
            | ResponseBody::Hash { .. }
            | ResponseBody::HashKv { .. } => {}
            other => unreachable!("{other:?} answers nothing that an operator asks"),
        }
        self.finish(run, io);
        io.set_timer(NEXT, Nanos::ZERO);
    }

    fn fail(&mut self, error: Error, run: &mut OperatorContext<'_>, io: &mut Io<'_>) {
        if self.login.is_demanded(error) {
            return io.set_timer(NEXT, Nanos::ZERO);
        }
        let action = self.present().map(|planned| &planned.action);
        let transfers =
            matches!(action, Some(OperatorAction::Transfer(_) | OperatorAction::TransferAny(_)));
        let administers = matches!(action, Some(OperatorAction::Administer(_)));
        if administers && admin_requests::is_final(error) {
            self.finish(run, io);
            return io.set_timer(NEXT, Nanos::ZERO);
        }
        let may_stay = matches!(error, Error::NotEnoughStarted | Error::TooManyLearners);
        if transfers && (error == Error::BadTransferee || self.attempts >= MAX_TRANSFERS)
            || may_stay && self.attempts >= MAX_REFUSALS
        {
            self.skip(&error.to_string(), run, io);
            return io.set_timer(NEXT, Nanos::ZERO);
        }
        let awaited: &[RaftId] = match error {
            Error::Unhealthy => {
                io.mark("refused-as-unhealthy");
                &run.committed.voters
            }
            Error::LearnerNotReady => &run.committed.learners,
            _ => &[],
        };
        if let Some(down) =
            awaited.iter().map(|id| to_node(*id)).find(|node| (run.stays_down)(*node))
        {
            // The operator would wait for this member for ever.
            self.skip(&format!("{down} does not come back"), run, io);
            return io.set_timer(NEXT, Nanos::ZERO);
        }
        match error {
            // A follower whose disk hangs gives this answer too, and for ever.
            Error::TooManyRequests if self.attempts.is_multiple_of(ATTEMPTS_AT_BUSY_MEMBER) => {
                self.try_next_member(io);
            }
            // The leader has answered, and may take the request later. Another member may be down,
            // and asking it would cost a timeout.
            Error::Change(
                ChangeError::Pending(_)
                | ChangeError::NothingCommittedInTerm(_)
                | ChangeError::Joint,
            )
            | Error::Unhealthy
            | Error::NotEnoughStarted
            | Error::TooManyLearners
            | Error::TooManyRequests => io.set_timer(NEXT, BACKOFF),
            // Another member leads, or will; the answer's view of the membership is outdated.
            _ => self.try_next_member(io),
        }
    }

    fn skip(&mut self, why: &str, run: &mut OperatorContext<'_>, io: &mut Io<'_>) {
        io.mark("operator-skipped");
        io.mark(Exception::OperatorSkipped.mark());
        self.record(json!({ "outcome": "skipped", "reason": why }), run, io);
        self.advance();
    }

    fn finish(&mut self, run: &mut OperatorContext<'_>, io: &mut Io<'_>) {
        self.record(json!({ "outcome": "done", "members": run.committed.to_string() }), run, io);
        if let Some(expected) = self.expected() {
            let voters = &after_leaving(expected).voters;
            let founded = self.schedule.cluster.members;
            let stayed = voters.iter().filter(|voter| to_node(**voter).0 < founded).count();
            if stayed * 2 < founded as usize {
                io.mark("majority-replaced");
            }
            if voters.iter().any(|voter| self.clean_from.contains_key(&to_node(*voter))) {
                io.mark("replaced-member-returned");
            }
        }
        self.advance();
    }

    /// Records the present action among the history's faults, for readers and the viewer.
    fn record(&self, mut event: Json, run: &mut OperatorContext<'_>, io: &Io<'_>) {
        let Some(planned) = self.present() else { return };
        (event["kind"], event["action"]) = ("operator".into(), planned.action.in_words().into());
        run.recorder.fault(world_time(io.now()), event);
    }

    fn advance(&mut self) {
        self.position += 1;
        self.attempts = 0;
        self.waits = 0;
        self.expected = None;
    }

    pub(crate) fn describe(&self) -> Json {
        json!({
            "operator": self.present().map(ToString::to_string),
            "attempts": self.attempts,
        })
    }
}

/// The configuration after a joint one is left automatically; otherwise the same one.
fn after_leaving(configuration: &Configuration) -> Configuration {
    let left = configuration.changed_by(&MembershipChange::leave());
    let by_itself = left.ok().filter(|_| configuration.auto_leave);
    by_itself.unwrap_or_else(|| configuration.clone())
}

/// The request of etcd's Cluster API for an action; `None` if only Raft has such a change.
fn to_members_request(action: &OperatorAction, present: &Configuration) -> Option<Request> {
    let add = |node: NodeId, is_learner| MembersRequest::Add {
        id: to_raft_id(node),
        peer_urls: vec![peer_url(node)],
        is_learner,
    };
    let is_learner = |node: NodeId| present.learners.contains(&to_raft_id(node));
    Some(Request::Members(match action {
        OperatorAction::AddVoter(node) | OperatorAction::Promote(node) if is_learner(*node) => {
            MembersRequest::Promote(to_raft_id(*node))
        }
        OperatorAction::AddVoter(node) => add(*node, false),
        OperatorAction::AddLearner(node) if !present.contains(to_raft_id(*node)) => {
            add(*node, true)
        }
        OperatorAction::Remove(node) => MembersRequest::Remove(to_raft_id(*node)),
        _ => return None,
    }))
}

/// A change without members leaves the joint configuration.
pub(super) fn to_change(action: &OperatorAction) -> MembershipChange {
    let changes = action.changes().into_iter().map(|change| match change {
        MemberChange::Voter(node) => Change::AddVoter(to_raft_id(node)),
        MemberChange::Learner(node) => Change::AddLearner(to_raft_id(node)),
        MemberChange::Remove(node) => Change::Remove(to_raft_id(node)),
    });
    let is_explicit = matches!(action, OperatorAction::ChangeExplicit(_));
    let transition = if is_explicit { Transition::JointExplicit } else { Transition::Auto };
    MembershipChange { changes: changes.collect(), transition }
}
