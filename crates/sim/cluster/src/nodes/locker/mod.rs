//! The locker: a client that repeatedly acquires a lock or wins an election.
//!
//! It sends the requests and opens the watches that [`quorate_member::recipes`] prescribes. As the
//! holder it writes a guarded key, on the condition that it still holds the lock, and then releases
//! the lock. In other turns it acquires the lock twice, dies, sleeps past its lease, or times out
//! in the queue.
//!
//! With a [`ServicePlan`](crate::schedule::ServicePlan), it calls a member's [`service`] instead.
//!
//! In the history a locker is four clients: for its lock, its requests, its renewals and its
//! watches.

mod service;

use std::sync::Arc;

use bytes::Bytes;
use quorate_engine::{Input, Nanos, NodeId, TimerId};
use quorate_history::{
    ClientId, Data, EtcdOp, EtcdResponse, EtcdResult, LockResponse, OperationId, Time,
};
use quorate_member::recipes::{
    Acquisition, Departure, LockKey, Observation, RecipeError, RecipeStep, proclaim,
};
use quorate_member::{
    Error, LeaseRequest, Request, Response, ResponseBody, StreamRequest, StreamResponse,
};
use quorate_mvcc::{
    CancelReason, LeaseId, PutRequest, RangeRequest, RequestOp, Revision, Ttl, TxnRequest, WatchId,
    WatchNews, WatchRequest,
};
use quorate_oracle::symptom::Symptom;
use serde_json::{Value as Json, json};

use crate::nodes::call_frames::{CallFrame, Method};
use crate::nodes::client_session::ClientSession;
use crate::nodes::message::{Frame, Io, Message};
use crate::nodes::request_translation::{header, lease, to_watch, to_watch_response};
use crate::nodes::watch_streams::ClientStream;
use crate::nodes::{QUIET_POLL_INTERVAL, SharedState, world_time};
use crate::schedule::{Ending, LockerPlan, ROOT, Schedule, Turn, Wants};

const ADVANCE: TimerId = TimerId(0);
const TIMEOUT: TimerId = TimerId(1);
const RENEW: TimerId = TimerId(2);
const RENEWAL_TIMEOUT: TimerId = TimerId(3);
const CHECK_CONNECTION: TimerId = TimerId(4);
const GIVE_UP: TimerId = TimerId(5);

/// How long a locker waits before it retries.
const BACKOFF: Nanos = Nanos::from_millis(30);
/// The lockers' first client id in the history, above those of all other clients.
const FIRST_CLIENT: u64 = 20_000;
const CLIENTS_PER_LOCKER: u64 = 4;
/// The lockers' first lease id, above those of all other clients.
const FIRST_LEASE: i64 = 1 << 32;
/// More leases than one locker has in a run.
const MAX_LEASES: i64 = 100_000;
/// The id of the only watch on a locker's stream.
const WATCH: WatchId = WatchId(1);
/// The flow-control credit of a watch. A locker reads each response at once.
const WINDOW_BYTES: u64 = 1 << 20;

#[derive(Debug)]
pub(crate) struct LockerNode {
    schedule: Arc<Schedule>,
    index: usize,
    /// The number of turns begun.
    turns: usize,
    leases: i64,
    connections: u32,
    /// How often the locker has switched members.
    moves: u32,
    state: TurnState,
    /// The pending Lock or Unlock operation of the history.
    operation: Option<OperationId>,
    session: ClientSession,
    renewal_session: ClientSession,
    waiting: Option<PendingWatch>,
    /// The id of the call whose answer the locker waits for.
    open_call: Option<u32>,
    /// The last key whose deletion the locker waited for in this turn.
    waited_for: Option<Bytes>,
    /// The header of the last answer.
    header: Option<EtcdResult>,
    held_since_heal: bool,
    /// Whether the locker has resigned, and may campaign again with the same lease.
    has_session: bool,
    /// The create and mod revisions of the observed leader's key.
    observed: Option<(Revision, Revision)>,
    /// When the locker first requested the lock in this turn.
    requested_at: Time,
    /// The create revision of the locker's key when it requested the lock again in this turn.
    reacquired_from: Option<Revision>,
    /// The key that the locker found deleted in its last step, if any.
    pub(crate) loss: Option<LostKey>,
}

/// A locker's key in the lock's queue is gone, although the locker has not released it.
#[derive(Debug)]
pub(crate) struct LostKey {
    pub(crate) key: Bytes,
    pub(crate) lease: LeaseId,
    /// When the locker first requested the lock.
    pub(crate) requested_at: Time,
    /// A revision by which the key was gone.
    pub(crate) revision: Revision,
}

#[derive(Debug)]
enum TurnState {
    /// The locker does nothing until its next turn.
    Idle,
    /// The locker needs a lease.
    Granting,
    Acquiring(Acquisition),
    Holding(Hold),
    Releasing(Departure),
    Observing(Observation),
    /// A member acquires, releases or observes for the locker.
    Calling(Method),
}

#[derive(Debug)]
struct Hold {
    place: LockKey,
    /// How many writes are left.
    writes: u32,
    /// Whether the outcome of the last write is unknown.
    is_unsure: bool,
    has_slept: bool,
}

/// The watch on which a locker waits.
#[derive(Debug)]
struct PendingWatch {
    stream: ClientStream,
    operation: OperationId,
    request: WatchRequest,
}

fn client(locker: usize, number: u64) -> ClientId {
    ClientId(FIRST_CLIENT + locker as u64 * CLIENTS_PER_LOCKER + number)
}

/// The inverse of [`client`]; `None` for an id below those of the lockers.
pub(super) fn index_of(client: ClientId) -> Option<usize> {
    Some((client.0.checked_sub(FIRST_CLIENT)? / CLIENTS_PER_LOCKER) as usize)
}

impl LockerNode {
    pub(crate) fn boot(schedule: &Arc<Schedule>, index: usize, io: &mut Io<'_>) -> LockerNode {
        io.set_timer(ADVANCE, schedule.lockers[index].begin_at);
        // As `root`, a locker is not affected by changes of the other users.
        let session = |number: u32, timer| {
            let client = client(index, u64::from(number) + 1);
            ClientSession::new(client, timer, (number, 2), Some(ROOT), schedule)
        };
        LockerNode {
            schedule: Arc::clone(schedule),
            index,
            turns: 0,
            leases: 0,
            connections: 0,
            moves: 0,
            state: TurnState::Idle,
            operation: None,
            session: session(0, TIMEOUT),
            renewal_session: session(1, RENEWAL_TIMEOUT),
            waiting: None,
            open_call: None,
            waited_for: None,
            header: None,
            held_since_heal: false,
            has_session: false,
            observed: None,
            requested_at: Time(0),
            reacquired_from: None,
            loss: None,
        }
    }

    /// Whether the locker takes the lock for its own.
    pub(crate) fn is_holding(&self) -> bool {
        matches!(self.state, TurnState::Holding(_))
    }

    fn plan(&self) -> &LockerPlan {
        &self.schedule.lockers[self.index]
    }

    /// The present turn, or the first.
    fn turn(&self) -> &Turn {
        let turns = &self.plan().turns;
        &turns[self.turns.saturating_sub(1) % turns.len()]
    }

    /// Whether this turn is a campaign in an election, and not a lock.
    fn campaigns(&self) -> bool {
        self.turn().wants == Wants::Lead
    }

    /// Whether this turn mixes the two services, which share their keys: it acquires its name a
    /// second time with the other one, and resigns from a lock.
    fn mixes_services(&self) -> bool {
        self.turns.is_multiple_of(2)
    }

    fn name(&self) -> Bytes {
        Bytes::from(format!("lock{}", self.plan().name))
    }

    /// The key that only the lock's holder may write.
    fn guarded_key(&self) -> Bytes {
        Bytes::from(format!("guarded{}", self.plan().name))
    }

    fn lease(&self) -> LeaseId {
        let number = FIRST_LEASE + self.index as i64 * MAX_LEASES + self.leases;
        LeaseId::from_wire(number).expect("it is not 0")
    }

    fn ttl(&self) -> Nanos {
        Nanos::from_secs(u64::from(self.plan().ttl))
    }

    /// Describes the turn in progress, if any. In a quiet phase every turn has to end.
    pub(crate) fn unfinished_turn(&self) -> Option<Symptom> {
        let (case, what) = match self.state {
            TurnState::Idle => return None,
            TurnState::Acquiring(_) | TurnState::Calling(Method::Acquire { .. }) => {
                ("locker-waits", "still waits for")
            }
            _ => ("locker-holds", "has not released"),
        };
        Some(Symptom::new(case, format!("locker {} {what} lock{}", self.index, self.plan().name)))
    }

    /// Describes what the locker still has to do after the faults: acquire, write, and release.
    pub(crate) fn missing_progress(&self) -> Option<Symptom> {
        let never = || {
            Symptom::new(
                "locker-unserved",
                format!("locker {} has not acquired lock{}", self.index, self.plan().name),
            )
        };
        self.unfinished_turn().or_else(|| (!self.held_since_heal).then(never))
    }

    pub(crate) fn handle(&mut self, input: Input<Message>, run: &mut SharedState, io: &mut Io<'_>) {
        self.loss = None;
        match input {
            Input::Timer(ADVANCE) => self.advance(run, io),
            Input::Timer(TIMEOUT) => match self.open_call.and(self.method()) {
                Some(method) => self.fail_over(&method, run, io),
                None => {
                    self.session.give_up(run, io);
                    self.answered(Err(Error::TimedOut), run, io);
                }
            },
            Input::Timer(RENEW) => self.renew(run, io),
            Input::Timer(RENEWAL_TIMEOUT) => {
                self.renewal_session.give_up(run, io);
                self.moves += 1;
            }
            Input::Timer(CHECK_CONNECTION) => self.check_connection(run, io),
            Input::Timer(_) => self.give_up_waiting(run, io),
            Input::Message { message: Message::Reply { id, result }, .. } => {
                if self.renewal_session.waits_for(id) {
                    let renewed = self.renewal_session.answered(*result, run, io);
                    self.moves += u32::from(renewed.is_some_and(|renewed| renewed.is_err()));
                } else if self.session.waits_for(id)
                    && let Some(result) = self.session.answered(*result, run, io)
                {
                    self.answered(result, run, io);
                }
            }
            Input::Message { message: Message::Call { id, frame }, .. } => {
                if let CallFrame::Answer(answer) = *frame
                    && let Some(method) = self.method().filter(|_| self.open_call == Some(id))
                {
                    self.call_answered(&method, answer, run, io);
                }
            }
            Input::Message { message: Message::Stream { connection, number, frame }, .. } => {
                let Some(waiting) = &mut self.waiting else { return };
                for frame in waiting.stream.receive(connection, number, frame) {
                    if self.ends_wait(&frame, run, io) {
                        return self.end_wait(run, io);
                    }
                }
            }
            Input::Message { .. } | Input::Disk { .. } => unreachable!("clients get answers only"),
        }
    }

    /// The call that the turn needs now, if any.
    fn method(&self) -> Option<Method> {
        if let TurnState::Calling(method) = &self.state { Some(method.clone()) } else { None }
    }

    fn uses_service(&self) -> bool {
        self.plan().service.is_some()
    }

    /// Whether the turn may use the lease of the last.
    fn keeps_session(&self) -> bool {
        self.campaigns() || self.uses_service()
    }

    /// Takes the next step of the turn.
    fn advance(&mut self, run: &mut SharedState, io: &mut Io<'_>) {
        match &self.state {
            TurnState::Idle => self.begin_turn(run, io),
            TurnState::Granting if self.has_session && self.keeps_session() => {
                io.mark("session-used-again");
                self.has_session = false;
                self.compete(run, io);
                self.advance(run, io);
            }
            TurnState::Granting => {
                // An earlier request of unknown outcome may have granted a lease, which will
                // expire.
                self.has_session = false;
                self.leases += 1;
                let (id, ttl) = (Some(self.lease()), Ttl(u64::from(self.plan().ttl)));
                self.request(Request::Lease(LeaseRequest::Grant { id, ttl }), run, io);
            }
            TurnState::Acquiring(acquisition) => match acquisition.next() {
                RecipeStep::Ask(request) => self.request(request, run, io),
                RecipeStep::Wait(watch) => {
                    io.mark("lock-waited-for");
                    self.waited_for = Some(watch.key.clone());
                    self.wait(watch, run, io);
                }
                RecipeStep::Done(Ok(place)) => self.hold(place, run, io),
                RecipeStep::Done(Err(error)) => {
                    io.mark("lock-lost-in-the-row");
                    let operation = self.operation.take().expect("a Lock is pending");
                    run.recorder.fail(world_time(io.now()), operation, error.to_string());
                    self.rest(BACKOFF, io);
                }
            },
            TurnState::Holding(hold) => match self.next_request(hold, run.phase.is_healed()) {
                Some(request) => self.request(request, run, io),
                None => self.end_turn(run, io),
            },
            TurnState::Releasing(departure) => match departure.next() {
                RecipeStep::Ask(request) => self.request(request, run, io),
                RecipeStep::Wait(_) => unreachable!("a release needs no watch"),
                RecipeStep::Done(result) => self.released(result, run, io),
            },
            TurnState::Observing(observation) => match observation.next() {
                RecipeStep::Ask(request) => self.request(request, run, io),
                RecipeStep::Wait(watch) => self.wait(watch, run, io),
                RecipeStep::Done(_) => self.rest(BACKOFF, io),
            },
            TurnState::Calling(method) => self.call(method.clone(), run, io),
        }
    }

    fn released(
        &mut self,
        result: Result<(), RecipeError>,
        run: &mut SharedState,
        io: &mut Io<'_>,
    ) {
        let operation = self.operation.take().expect("an Unlock is pending");
        let now = world_time(io.now());
        match result {
            Ok(()) => {
                self.has_session = self.plan().session && self.keeps_session();
                run.recorder.ok(now, operation, self.header.clone().expect("it got an answer"));
            }
            Err(error) => run.recorder.info(now, operation, error.to_string()),
        }
        self.rest(self.turn().pace, io);
    }

    fn begin_turn(&mut self, run: &mut SharedState, io: &mut Io<'_>) {
        if self.held_since_heal {
            return;
        }
        if run.phase.is_quiet() {
            return io.set_timer(ADVANCE, QUIET_POLL_INTERVAL);
        }
        self.turns += 1;
        (self.waited_for, self.reacquired_from) = (None, None);
        let is_bounded = self.turn().patience > Nanos::ZERO;
        self.state = match self.turn().wants {
            // Otherwise an observer competes itself, so that there is a leader to observe.
            Wants::Observe if is_bounded && !run.phase.is_healed() => {
                io.set_timer(GIVE_UP, self.turn().patience);
                self.observed = None;
                match self.uses_service() {
                    true => TurnState::Calling(Method::Observe(self.name())),
                    false => TurnState::Observing(Observation::of(self.name())),
                }
            }
            _ => TurnState::Granting,
        };
        self.advance(run, io);
    }

    fn request(&mut self, request: Request, run: &mut SharedState, io: &mut Io<'_>) {
        let hasty = self.plan().haste.filter(|_| !run.phase.is_healed());
        self.session.timeout = hasty.unwrap_or(self.schedule.cluster.client_timeout);
        self.session.request(self.member(run), request, run, io);
    }

    fn member(&self, run: &SharedState) -> NodeId {
        run.members[(self.plan().member.0 + self.moves) as usize % run.members.len()]
    }

    fn answered(
        &mut self,
        result: Result<Response, Error>,
        run: &mut SharedState,
        io: &mut Io<'_>,
    ) {
        if let Ok(response) = &result {
            self.header = Some(header(response.member, response.term, response.body.revision()));
        }
        let failed = result.is_err();
        let answered_at = result.as_ref().ok().map(|response| response.body.revision());
        let (lease, requested_at) = (self.lease(), self.requested_at);
        let loss = |key: &Bytes| {
            answered_at.map(|revision| LostKey { key: key.clone(), lease, requested_at, revision })
        };
        let mut pause = if failed { BACKOFF } else { Nanos::ZERO };
        match &mut self.state {
            // The locker has logged in for its call.
            TurnState::Idle | TurnState::Calling(_) => {}
            TurnState::Granting if failed => {}
            TurnState::Granting => self.compete(run, io),
            TurnState::Acquiring(acquisition) => {
                acquisition.answered(result);
                if let RecipeStep::Done(Err(_)) = acquisition.next() {
                    self.loss = loss(acquisition.key());
                }
            }
            TurnState::Holding(hold) => {
                if hold.answered(result) {
                    io.mark("lock-found-lost");
                    self.loss = loss(&hold.place.key);
                }
                pause += self.turn().pace;
            }
            TurnState::Releasing(departure) => departure.answered(result),
            TurnState::Observing(observation) => {
                let value = last_proclamation(&result);
                let news = observation.answered(result);
                if news.is_some() {
                    io.mark("leader-observed");
                }
                // Reads are linearizable, so a different proclamation is always a later one.
                if value.is_some() && self.observed != value {
                    assert!(
                        news.is_some(),
                        "an observer missed the leader's proclamation: {value:?}"
                    );
                    self.observed = value;
                }
            }
        }
        self.moves += u32::from(failed);
        if pause > Nanos::ZERO { io.set_timer(ADVANCE, pause) } else { self.advance(run, io) }
    }

    /// Begins to acquire the lock, now that the locker has a lease.
    fn compete(&mut self, run: &mut SharedState, io: &mut Io<'_>) {
        io.set_timer(RENEW, self.renewal_interval());
        if self.turn().patience > Nanos::ZERO {
            io.set_timer(GIVE_UP, self.turn().patience);
        }
        let (name, id) = (self.name(), self.lease());
        let (wanted, with) = (Data::from(&name[..]), lease(Some(id)).unwrap_or_default());
        let op = EtcdOp::Lock { name: wanted, lease: with };
        let now = world_time(io.now());
        if self.reacquired_from.is_none() {
            self.requested_at = now;
        }
        self.operation = Some(run.recorder.invoke(now, client(self.index, 0), op));
        let switches = self.reacquired_from.is_some() && self.mixes_services();
        let campaigns = self.campaigns() != switches;
        let value = if campaigns { self.value_of_write(0) } else { Bytes::new() };
        self.state = match self.uses_service() {
            true => TurnState::Calling(Method::Acquire { name, lease: Some(id), value }),
            false if campaigns => TurnState::Acquiring(Acquisition::campaign(name, id, value)),
            false => TurnState::Acquiring(Acquisition::lock(name, id)),
        };
    }

    /// The value of one of the locker's writes, different each time.
    fn value_of_write(&self, number: u32) -> Bytes {
        let again = if self.reacquired_from.is_some() { "+" } else { "" };
        Bytes::from(format!("{}.{}{again}.{number}", self.index, self.turns))
    }

    fn hold(&mut self, place: LockKey, run: &mut SharedState, io: &mut Io<'_>) {
        io.mark("lock-held");
        if self.reacquired_from.is_some_and(|before| before != place.revision) {
            let (key, requested_at) = (place.key.clone(), self.requested_at);
            self.loss =
                Some(LostKey { key, lease: place.lease, requested_at, revision: place.revision });
        }
        if self.waited_for.take().is_some_and(|key| run.left_behind.contains(&key)) {
            io.mark("lock-taken-over");
        }
        io.cancel_timer(GIVE_UP);
        self.held_since_heal |= run.phase.is_healed();
        let operation = self.operation.take().expect("a Lock is pending");
        let response = EtcdResponse::Lock(LockResponse { key: Some(Data::from(&place.key[..])) });
        let answer = EtcdResult { response, ..self.header.clone().expect("it got an answer") };
        run.recorder.ok(world_time(io.now()), operation, answer);
        let writes = if self.held_since_heal { 1 } else { self.turn().writes };
        self.state = TurnState::Holding(Hold { place, writes, is_unsure: false, has_slept: false });
        io.set_timer(ADVANCE, self.turn().pace);
    }

    /// The request that the locker sends next as the holder; `None` once it is done.
    fn next_request(&self, hold: &Hold, healed: bool) -> Option<Request> {
        let key = if self.campaigns() { hold.place.key.clone() } else { self.guarded_key() };
        if hold.is_unsure {
            return Some(Request::Range(RangeRequest { key, ..RangeRequest::default() }));
        }
        if hold.writes == 0 || healed && !self.held_since_heal {
            return None;
        }
        let value = self.value_of_write(hold.writes);
        if self.campaigns() {
            return Some(proclaim(&hold.place, value));
        }
        let before = RangeRequest { key: key.clone(), ..RangeRequest::default() };
        let put = PutRequest { key, value, ..PutRequest::default() };
        Some(Request::Txn(TxnRequest {
            compare: vec![hold.place.is_held()],
            success: vec![RequestOp::Range(before), RequestOp::Put(put)],
            failure: Vec::new(),
        }))
    }

    fn end_turn(&mut self, run: &mut SharedState, io: &mut Io<'_>) {
        let ends = if run.phase.is_healed() { Ending::Release } else { self.turn().ends };
        let sleeps = self.ttl() + Nanos::from_nanos(self.ttl().as_nanos() / 2);
        let TurnState::Holding(hold) = &mut self.state else { unreachable!("it holds the name") };
        match ends {
            Ending::Sleep if !hold.has_slept => {
                (hold.has_slept, hold.writes) = (true, 1);
                self.stop_renewing(run, io);
                io.set_timer(ADVANCE, sleeps);
            }
            Ending::Die => {
                run.left_behind.insert(hold.place.key.clone());
                self.rest(BACKOFF, io);
                self.stop_renewing(run, io);
            }
            Ending::AskAgain if self.reacquired_from.is_none() => {
                io.mark("lock-asked-for-again");
                self.reacquired_from = Some(hold.place.revision);
                self.compete(run, io);
                self.advance(run, io);
            }
            Ending::Release | Ending::Sleep | Ending::AskAgain => {
                let place = hold.place.clone();
                let key = place.key.clone();
                let resigns = self.campaigns() || self.mixes_services();
                let state = match (self.uses_service(), resigns) {
                    (true, true) => TurnState::Calling(Method::Resign(place)),
                    (true, false) => TurnState::Calling(Method::Unlock(place.key)),
                    (false, true) => TurnState::Releasing(Departure::resign(&place)),
                    (false, false) => TurnState::Releasing(Departure::unlock(place.key)),
                };
                self.release(key, state, run, io);
            }
        }
    }

    fn release(&mut self, key: Bytes, state: TurnState, run: &mut SharedState, io: &mut Io<'_>) {
        let op = EtcdOp::Unlock { key: Data::from(&key[..]) };
        self.operation = Some(run.recorder.invoke(world_time(io.now()), client(self.index, 0), op));
        self.state = state;
        self.advance(run, io);
    }

    /// Ends a wait or an observation that has lasted for long enough.
    fn give_up_waiting(&mut self, run: &mut SharedState, io: &mut Io<'_>) {
        let acquisition = match &self.state {
            TurnState::Acquiring(acquisition) if !run.phase.is_healed() => {
                Some(acquisition.clone())
            }
            TurnState::Observing(_) => None,
            TurnState::Calling(Method::Acquire { .. }) if run.phase.is_healed() => return,
            TurnState::Calling(Method::Acquire { .. } | Method::Observe(_)) => {
                return self.abandon_turn("it lost patience", run, io);
            }
            _ => return,
        };
        if self.waiting.is_none() {
            // The locker first waits for the answer to its open request.
            return io.set_timer(GIVE_UP, BACKOFF);
        }
        self.stop_waiting("it lost patience", run, io);
        let Some(acquisition) = acquisition else { return self.rest(BACKOFF, io) };
        io.mark("lock-given-up-in-the-row");
        let operation = self.operation.take().expect("a Lock is pending");
        run.recorder.info(world_time(io.now()), operation, "it lost patience");
        let clean_up = acquisition.clean_up().expect("a call that waits has written its key");
        self.release(acquisition.key().clone(), TurnState::Releasing(clean_up), run, io);
    }

    fn rest(&mut self, pause: Nanos, io: &mut Io<'_>) {
        self.state = TurnState::Idle;
        io.cancel_timer(GIVE_UP);
        io.cancel_timer(RENEW);
        io.set_timer(ADVANCE, pause);
    }

    /// The time between two renewals: a third of the lease's time, as with real clients.
    fn renewal_interval(&self) -> Nanos {
        Nanos::from_nanos(self.ttl().as_nanos() / 3)
    }

    fn renew(&mut self, run: &mut SharedState, io: &mut Io<'_>) {
        io.set_timer(RENEW, self.renewal_interval());
        if self.renewal_session.pending.is_none() {
            let request = Request::Lease(LeaseRequest::KeepAlive(self.lease()));
            self.renewal_session.request(self.member(run), request, run, io);
        }
    }

    fn stop_renewing(&mut self, run: &mut SharedState, io: &mut Io<'_>) {
        io.cancel_timer(RENEW);
        self.renewal_session.give_up(run, io);
    }

    fn wait(&mut self, watch: WatchRequest, run: &mut SharedState, io: &mut Io<'_>) {
        let request = WatchRequest { id: Some(WATCH), ..watch };
        self.connections += 1;
        let mut stream = ClientStream::open(self.member(run), self.connections);
        stream.send(Frame::Ask(StreamRequest::Room(WINDOW_BYTES)), io);
        if let Some(token) = &self.session.login.token {
            stream.send(Frame::Ask(StreamRequest::Identify(token.to_owned())), io);
        }
        stream.send(Frame::Ask(StreamRequest::Create(request.clone())), io);
        let now = world_time(io.now());
        let operation = run.recorder.invoke(now, client(self.index, 3), to_watch(&request));
        self.waiting = Some(PendingWatch { stream, operation, request });
        io.set_timer(CHECK_CONNECTION, self.schedule.cluster.client_timeout);
    }

    /// Pings the member, or leaves it if it is silent or was removed.
    fn check_connection(&mut self, run: &mut SharedState, io: &mut Io<'_>) {
        let Some(waiting) = &mut self.waiting else { return };
        let has_left = !run.members.contains(&waiting.stream.member());
        if waiting.stream.is_silent() || has_left {
            io.mark("lock-watch-broken");
            self.moves += 1;
            return self.end_wait(run, io);
        }
        waiting.stream.send(Frame::Ping, io);
        io.set_timer(CHECK_CONNECTION, self.schedule.cluster.client_timeout);
    }

    /// Records the response to the watch, and says whether the wait is over.
    fn ends_wait(&mut self, frame: &Frame, run: &mut SharedState, io: &mut Io<'_>) -> bool {
        let Frame::Tell(result) = frame else { return false };
        let Ok(StreamResponse { response, .. }) = result.as_ref() else { return true };
        if let WatchNews::Canceled(CancelReason::InvalidToken | CancelReason::NoToken) =
            response.news
        {
            return true;
        }
        let Some(waiting) = &self.waiting else { return false };
        let recorded = to_watch_response(&waiting.request, response);
        run.recorder.watch(world_time(io.now()), waiting.operation, recorded);
        !matches!(response.news, WatchNews::Created | WatchNews::Progress)
    }

    /// Ends the wait, for whatever reason, and lets the recipe read the keys again.
    fn end_wait(&mut self, run: &mut SharedState, io: &mut Io<'_>) {
        self.stop_waiting("the wait is over", run, io);
        match &mut self.state {
            TurnState::Acquiring(acquisition) => acquisition.woken(),
            TurnState::Observing(observation) => observation.woken(),
            _ => unreachable!("nobody else waits"),
        }
        self.advance(run, io);
    }

    fn stop_waiting(&mut self, why: &'static str, run: &mut SharedState, io: &mut Io<'_>) {
        if let Some(mut waiting) = self.waiting.take() {
            io.cancel_timer(CHECK_CONNECTION);
            waiting.stream.send(Frame::Ask(StreamRequest::Cancel(WATCH)), io);
            run.recorder.info(world_time(io.now()), waiting.operation, why);
        }
    }

    pub(crate) fn describe(&self) -> Json {
        json!({ "locker": self.index, "turn": self.turns, "doing": format!("{:?}", self.state) })
    }
}

/// The create and mod revisions of the leader's key, which identify its last proclamation.
fn last_proclamation(answer: &Result<Response, Error>) -> Option<(Revision, Revision)> {
    let Ok(Response { body: ResponseBody::Range(answer), .. }) = answer else { return None };
    answer.kvs.first().map(|value| (value.create_revision, value.mod_revision))
}

impl Hold {
    /// Takes the answer to the holder's last request. Returns whether the lock is lost.
    fn answered(&mut self, result: Result<Response, Error>) -> bool {
        match result.map(|response| response.body) {
            Ok(ResponseBody::Txn(answer)) if !answer.succeeded => {
                self.writes = 0;
                return true;
            }
            Ok(_) => (self.writes, self.is_unsure) = (self.writes.saturating_sub(1), false),
            Err(error) => self.is_unsure |= !error.is_definite(),
        }
        false
    }
}
