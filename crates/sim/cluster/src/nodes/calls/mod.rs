//! Serves clients' [calls](quorate_member::calls) at a member, as the server's tasks do.
//!
//! A call lives and dies with its member, and is cut off with it. Each of its turns is a step of its
//! own, so faults come between any two, and the invariants judge its requests like any client's.

mod accounts;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use quorate_engine::{Nanos, NodeId, TimerId};
use quorate_member::budgets::expected_answer_bytes;
use quorate_member::calls::{CallError, CallResult, Readiness, Sender, SpaceWaiters};
use quorate_member::{
    Config, Error, Member, Request, Response, ResponseBody, StreamRequest, StreamResponse, Time,
};
use quorate_member_drills::call_task::{Need, Task};
use quorate_mvcc::{HistoryReader, Revision, StreamId};
use quorate_raft::LogIndex;

use self::accounts::{Accounts, Decision};
use super::call_frames::{CallFrame, Invocation, Method, Outcome};
use super::message::{Io, Message};
use crate::schedule::BudgetPlan;

/// The member's timer for the next turn of any call.
pub(crate) const CALLS_TIMER: TimerId = TimerId(15);
/// The ids of the calls' streams lie above those of the watchers'.
const FIRST_STREAM: u64 = 1 << 32;
/// The credit of a call's watch. It reads each response at once, and is too short to need more.
const WINDOW_BYTES: u64 = 1 << 30;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct CallId(u64);

/// The calls under way at one member.
#[derive(Debug)]
pub(crate) struct Calls {
    open: BTreeMap<CallId, OpenCall>,
    /// The streams that calls have left, and that the member still has.
    closing: Vec<StreamId>,
    space: SpaceWaiters<CallId>,
    pub(crate) accounts: Accounts,
    /// Numbers both calls and streams.
    next: u64,
    /// The time that has passed on the member's clock while there was anything to do.
    now: Time,
    reading: u64,
    timer_due: Option<Time>,
    request_timeout_ns: u64,
    max_answer_bytes: u64,
}

#[derive(Debug)]
struct OpenCall {
    arrival: Arc<Arrival>,
    task: Task,
    wait: Wait,
    /// When the member notices that the client has left; `None` once it has.
    leaves_at: Option<Time>,
    stream: Option<StreamId>,
    responses: VecDeque<Result<StreamResponse, Error>>,
    conduct: Conduct,
}

#[derive(Debug)]
enum Wait {
    /// The call has what it needs.
    Turn,
    /// Its request waits for the budget, or only for its turn.
    Memory {
        request: Box<Request>,
        is_granted: bool,
    },
    Response,
    Pause {
        until: Time,
        until_leader: bool,
    },
    /// Somebody else wakes it.
    Other,
}

/// A call, and the cluster's condition when it arrived.
#[derive(Debug)]
pub(crate) struct Arrival {
    pub(crate) invocation: Invocation,
    client: NodeId,
    id: u32,
    at: Time,
    /// The last index acknowledged to any client.
    pub(crate) acknowledged: LogIndex,
    pub(crate) applied: LogIndex,
}

/// What a call's requests have come to so far.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Conduct {
    /// The revision of its last successful write for the client.
    pub(crate) last_write: Option<Revision>,
    /// The revision at which its clean-up has deleted a key.
    pub(crate) cleaned_up: Option<Revision>,
    /// The refusal of its last request.
    pub(crate) refusal: Option<Error>,
    /// Whether its client has left while it waited for a watch.
    pub(crate) was_left_waiting: bool,
    sender: Option<Sender>,
    is_writing: bool,
}

/// One turn of a call, for the invariants.
#[derive(Debug)]
pub(crate) struct CallTurn {
    pub(crate) arrival: Arc<Arrival>,
    /// Whether the request timeout has passed since the arrival.
    pub(crate) is_late: bool,
    pub(crate) conduct: Conduct,
    /// Whether it has shown the member its token, other than with a request.
    pub(crate) has_visited: bool,
    /// For whom it has sent the request with which the member's step began.
    pub(crate) sender: Option<Sender>,
    pub(crate) answers: Vec<CallResult<Outcome>>,
    pub(crate) has_ended: bool,
}

/// What the calls have done in a step.
#[derive(Debug, Default)]
pub(super) struct CallsStep {
    pub(super) turn: Option<CallTurn>,
    pub(super) input: Option<CallInput>,
    pub(super) backup: Option<HistoryReader>,
    /// The evicted clients, and for how long each has had unread answers.
    pub(super) evictions: Vec<(NodeId, Nanos)>,
}

/// An input that a call has for the member.
#[derive(Debug)]
pub(super) enum CallInput {
    Request { call: CallId, credential: Option<String>, request: Request },
    Watch(StreamId, Vec<StreamRequest>),
}

impl Calls {
    pub(super) fn new(budgets: BudgetPlan, config: &Config) -> Calls {
        Calls {
            open: BTreeMap::new(),
            closing: Vec::new(),
            space: SpaceWaiters::default(),
            accounts: Accounts::new(budgets, config),
            next: 0,
            now: Time(0),
            reading: 0,
            timer_due: None,
            request_timeout_ns: config.request_timeout_ns,
            max_answer_bytes: config.max_answer_bytes,
        }
    }

    fn read_clock(&mut self, io: &Io<'_>) {
        let reading = io.now().as_nanos();
        self.now.0 += reading.saturating_sub(std::mem::replace(&mut self.reading, reading));
    }

    /// Takes a client's call, which has its first turn at once.
    pub(super) fn begin(
        &mut self,
        (client, id): (NodeId, u32),
        invocation: Invocation,
        acknowledged: LogIndex,
        member: &mut Member,
        io: &mut Io<'_>,
    ) -> CallsStep {
        self.read_clock(io);
        self.next += 1;
        let call = CallId(self.next);
        let nonce = Some(format!("{client}c{id}"));
        let method = invocation.method.clone();
        let task = Task::new(method, invocation.needs_leader, nonce, self.request_timeout_ns);
        let leaves_at = Some(Time(self.now.0 + invocation.noticed_after.as_nanos()));
        let applied = member.applied();
        let arrival = Arrival { invocation, client, id, at: self.now, acknowledged, applied };
        let open = OpenCall {
            arrival: Arc::new(arrival),
            task,
            wait: Wait::Turn,
            leaves_at,
            stream: None,
            responses: VecDeque::new(),
            conduct: Conduct::default(),
        };
        self.open.insert(call, open);
        self.take_turn(call, member, io)
    }

    /// Does one thing that is due.
    pub(super) fn timer_fired(&mut self, member: &mut Member, io: &mut Io<'_>) -> CallsStep {
        self.read_clock(io);
        self.timer_due = None;
        if let Some(stream) = self.closing.pop() {
            let input = Some(CallInput::Watch(stream, vec![StreamRequest::Close]));
            return CallsStep { input, ..CallsStep::default() };
        }
        let mut evictions = Vec::new();
        for decision in self.accounts.advance(self.now) {
            if let Decision::Evict(client, unread_for) = decision {
                evictions.push((client, unread_for));
            }
            self.carry_out(decision, io);
        }
        self.notice_departures(io);
        let readiness = member.readiness();
        let is_due = |open: &OpenCall| open.due(readiness).is_some_and(|due| due <= self.now);
        let next = self.open.iter().find(|(_, open)| is_due(open)).map(|(call, _)| *call);
        let step = next.map(|call| self.take_turn(call, member, io));
        CallsStep { evictions, ..step.unwrap_or_default() }
    }

    fn carry_out(&mut self, decision: Decision, io: &mut Io<'_>) {
        let crowded = CallError::Refused(Error::TooManyRequests);
        match decision {
            Decision::Begin(call) => {
                if let Some(OpenCall { wait: Wait::Memory { is_granted, .. }, .. }) =
                    self.open.get_mut(&call)
                {
                    *is_granted = true;
                }
            }
            Decision::Refuse(call) => {
                io.mark("answer-refused-by-budget");
                self.wake(call, CallResult::<Response>::Err(crowded));
            }
            Decision::Hashed(call) => self.wake(call, CallResult::Ok(())),
            Decision::RefuseLogin(call) => {
                io.mark("login-refused-by-budget");
                self.wake(call, CallResult::<()>::Err(crowded));
            }
            Decision::Evict(client, _) => {
                io.mark("client-evicted");
                let of_client = self.open.values_mut().filter(|it| it.arrival.client == client);
                of_client.for_each(|open| open.leaves_at = open.leaves_at.map(|_| Time(0)));
            }
        }
    }

    /// Meets the need of a call, which may be gone.
    fn wake(&mut self, call: CallId, gift: impl std::any::Any + Send) {
        if let Some(open) = self.open.get_mut(&call) {
            open.task.give(gift);
            open.wait = Wait::Turn;
        }
    }

    fn notice_departures(&mut self, io: &mut Io<'_>) {
        let mut dropped = Vec::new();
        for (call, open) in &mut self.open {
            if open.leaves_at.take_if(|at| *at <= self.now).is_some() {
                io.mark("call-given-up");
                open.task.mailbox().has_left = true;
                let cleans_up = matches!(open.arrival.invocation.method, Method::Acquire { .. });
                dropped.extend((!cleans_up).then_some(*call));
            }
        }
        dropped.into_iter().for_each(|call| self.end(call));
    }

    fn end(&mut self, call: CallId) {
        self.closing.extend(self.open.remove(&call).and_then(|open| open.stream));
        self.accounts.forget(call);
    }

    /// Runs a call until it waits, or has an input for the member.
    fn take_turn(&mut self, call: CallId, member: &mut Member, io: &mut Io<'_>) -> CallsStep {
        let open = self.open.get_mut(&call).expect("a call with a turn is open");
        let mut turn = CallTurn {
            arrival: Arc::clone(&open.arrival),
            is_late: self.now.0 - open.arrival.at.0 >= self.request_timeout_ns,
            conduct: open.conduct,
            has_visited: false,
            sender: None,
            answers: Vec::new(),
            has_ended: false,
        };
        if let Some(request) = open.end_wait() {
            let input = Some(open.send(call, Sender::Client, request));
            turn.sender = Some(Sender::Client);
            return CallsStep { turn: Some(turn), input, ..CallsStep::default() };
        }
        let need = open.run(self.now, member, &mut turn);
        let mut mailbox = open.task.mailbox();
        turn.answers = std::mem::take(&mut mailbox.answers);
        let backup = mailbox.backup.take();
        let closes_watch = std::mem::take(&mut mailbox.closes_watch);
        drop(mailbox);
        if closes_watch {
            self.closing.extend(open.stream.take());
            open.responses.clear();
        }
        for answer in &turn.answers {
            let frame = Box::new(CallFrame::Answer(answer.clone()));
            io.send(open.arrival.client, Message::Call { id: open.arrival.id, frame });
        }
        turn.has_ended = need.is_none();
        if let Some(Need::Answer(sender, _)) = need {
            turn.sender = Some(sender);
        }
        let input = match need {
            Some(need) => self.meet(call, need, member, io),
            None => {
                self.end(call);
                None
            }
        };
        CallsStep { turn: Some(turn), input, backup, evictions: Vec::new() }
    }

    fn meet(
        &mut self,
        call: CallId,
        need: Need,
        member: &mut Member,
        io: &mut Io<'_>,
    ) -> Option<CallInput> {
        let open = self.open.get_mut(&call).expect("a call with a need is open");
        let client = open.arrival.client;
        let mut decision = None;
        match need {
            Need::Answer(_, request) if open.unread_for().is_some() => {
                let bytes = expected_answer_bytes(&request, member.store(), self.max_answer_bytes);
                open.wait = Wait::Memory { request: Box::new(request), is_granted: false };
                decision = self.accounts.reserve(call, client, bytes, self.now);
            }
            Need::Answer(sender, request) => return Some(open.send(call, sender, request)),
            Need::Watch(watch) => {
                self.next += 1;
                let stream = *open.stream.insert(StreamId(FIRST_STREAM + self.next));
                let identify =
                    open.arrival.invocation.credential.clone().map(StreamRequest::Identify);
                let begin = [StreamRequest::Room(WINDOW_BYTES), StreamRequest::Create(watch)];
                self.wake(call, ());
                return Some(CallInput::Watch(stream, identify.into_iter().chain(begin).collect()));
            }
            Need::Response => open.wait = Wait::Response,
            Need::Pause { duration_ns, until_leader } => {
                open.wait = Wait::Pause { until: Time(self.now.0 + duration_ns), until_leader };
            }
            Need::Space(cleanup) => self.space.begin(cleanup, call, member),
            Need::Hash => decision = self.accounts.queue_login(call, client),
            Need::Visit(_) => unreachable!("a visit takes no time"),
        }
        if let Some(decision) = decision {
            self.carry_out(decision, io);
        }
        None
    }

    /// Takes the member's answer to the request of a call, which may be gone.
    pub(super) fn answered(
        &mut self,
        call: CallId,
        mut result: Result<Response, Error>,
        io: &Io<'_>,
    ) {
        self.read_clock(io);
        let Some(open) = self.open.get_mut(&call) else { return };
        open.conduct.refusal = result.as_ref().err().copied();
        if let Ok(Response { body: ResponseBody::Txn(txn), .. }) = &result
            && txn.succeeded
            && open.conduct.is_writing
        {
            match open.conduct.sender {
                Some(Sender::CleanUp) => open.conduct.cleaned_up = Some(txn.revision),
                _ => open.conduct.last_write = Some(txn.revision),
            }
        }
        if let Some(delay) = open.unread_for() {
            result = self.accounts.charge(call, result, delay, self.now);
        }
        self.wake(call, result.map_err(CallError::Refused));
    }

    pub(super) fn owns(stream: StreamId) -> bool {
        stream.0 >= FIRST_STREAM
    }

    /// Takes a response on the stream of a call, which may have left it.
    pub(super) fn respond(&mut self, stream: StreamId, result: Result<StreamResponse, Error>) {
        if let Some(open) = self.open.values_mut().find(|open| open.stream == Some(stream)) {
            open.responses.push_back(result);
        }
    }

    /// After each step of the member: sets the timer for whatever is due next.
    pub(super) fn follow(&mut self, member: &mut Member, io: &mut Io<'_>) {
        let of_accounts = self.accounts.next_due();
        let is_idle = self.open.is_empty() && self.closing.is_empty() && self.space.waiting() == 0;
        if is_idle && of_accounts.is_none() {
            return;
        }
        self.read_clock(io);
        for call in self.space.take_done(member, |call| !self.open.contains_key(call)) {
            self.wake(call, ());
        }
        let readiness = member.readiness();
        let of_calls = self.open.values().flat_map(|open| [open.due(readiness), open.leaves_at]);
        let closing = (!self.closing.is_empty()).then_some(self.now);
        let Some(due) = of_calls.chain([of_accounts, closing]).flatten().min() else { return };
        let due = due.max(self.now);
        if self.timer_due.is_none_or(|set| due < set) {
            self.timer_due = Some(due);
            io.set_timer(CALLS_TIMER, Nanos::from_nanos(due.0 - self.now.0));
        }
    }

    /// How many streams of watches the calls have at the member.
    pub(super) fn streams(&self) -> usize {
        self.closing.len() + self.open.values().filter(|open| open.stream.is_some()).count()
    }

    /// What is not empty at rest.
    pub(super) fn leftovers(&self) -> impl Iterator<Item = (&'static str, usize)> {
        let own =
            [("calls", self.open.len()), ("clients that wait for space", self.space.waiting())];
        own.into_iter().chain(self.accounts.leftovers())
    }
}

impl OpenCall {
    /// When the call can go on, if nobody else has to wake it.
    fn due(&self, readiness: Readiness) -> Option<Time> {
        let at_once = |condition: bool| condition.then_some(Time(0));
        match self.wait {
            Wait::Turn => at_once(true),
            Wait::Memory { is_granted, .. } => at_once(is_granted),
            Wait::Response => at_once(!self.responses.is_empty() || self.leaves_at.is_none()),
            Wait::Pause { until, until_leader } => {
                at_once(until_leader && readiness.has_leader).or(Some(until))
            }
            Wait::Other => None,
        }
    }

    /// Gives the call what it has waited for, or returns the request that has waited for memory.
    fn end_wait(&mut self) -> Option<Request> {
        match std::mem::replace(&mut self.wait, Wait::Other) {
            Wait::Memory { request, .. } => return Some(*request),
            Wait::Response if self.leaves_at.is_none() => {
                self.conduct.was_left_waiting = true;
                self.task.give(CallResult::<StreamResponse>::Err(CallError::Interrupted));
            }
            Wait::Response => {
                let response = self.responses.pop_front().expect("it is due");
                self.task.give(response.map_err(CallError::Refused));
            }
            Wait::Pause { .. } => self.task.give(()),
            Wait::Turn | Wait::Other => {}
        }
        None
    }

    /// Polls the call, and pays its visits. Returns its next other need; `None` once it has ended.
    fn run(&mut self, now: Time, member: &mut Member, turn: &mut CallTurn) -> Option<Need> {
        let mut mailbox = self.task.mailbox();
        mailbox.now = now;
        mailbox.readiness = member.readiness();
        drop(mailbox);
        turn.conduct = self.conduct;
        loop {
            match self.task.poll()? {
                Need::Visit(visit) => {
                    turn.has_visited = true;
                    self.task.give(visit(member, self.arrival.invocation.credential.as_deref()));
                }
                need => return Some(need),
            }
        }
    }

    fn send(&mut self, call: CallId, sender: Sender, request: Request) -> CallInput {
        self.conduct.sender = Some(sender);
        self.conduct.is_writing = !request.is_read_only();
        let credential = self.arrival.invocation.credential.clone();
        CallInput::Request {
            call,
            credential: credential.filter(|_| sender != Sender::Member),
            request,
        }
    }

    /// For how long the client leaves the answer unread, if that counts against the budget.
    fn unread_for(&self) -> Option<Nanos> {
        if let Method::List(delay) = self.arrival.invocation.method { Some(delay) } else { None }
    }
}
