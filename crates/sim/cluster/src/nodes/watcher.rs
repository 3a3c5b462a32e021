//! The watcher: a client that watches keys, and resumes its watches at one member after another.
//!
//! After silence, a cancellation or its planned stay, it resumes after the last revision that it
//! received. It returns flow-control credit as it reads, and records every response.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use quorate_auth::Error as AuthError;
use quorate_engine::{Input, Nanos, TimerId};
use quorate_history::{ClientId, OperationId};
use quorate_member::{Error, StreamRequest, StreamResponse};
use quorate_mvcc::{CancelReason, Revision, WatchId, WatchNews, WatchRequest};
use quorate_oracle::symptom::Symptom;
use serde_json::{Value as Json, json};

use crate::nodes::client_session::ClientSession;
use crate::nodes::message::{Frame, Io, Message};
use crate::nodes::request_translation::{header, key_range, to_watch, to_watch_response};
use crate::nodes::watch_streams::ClientStream;
use crate::nodes::{SharedState, world_time};
use crate::schedule::{PlannedWatch, ROOT, Schedule, WatchStart, WatcherPlan};

const CONNECT: TimerId = TimerId(0);
const CHECK_CONNECTION: TimerId = TimerId(1);
const READ: TimerId = TimerId(2);
const LEAVE: TimerId = WatcherNode::LEAVE;
const TIMEOUT: TimerId = TimerId(4);

/// How long a watcher waits before it tries another member.
const BACKOFF: Nanos = Nanos::from_millis(20);
/// The watches' first client id in the history, above those of the ordinary clients.
const FIRST_CLIENT: u64 = 10_000;
/// More watches than one watcher has.
const MAX_WATCHES: u64 = 100;
/// The number of the watcher's client that logs in.
const LOGIN_CLIENT: u64 = MAX_WATCHES - 1;

#[derive(Debug)]
pub(crate) struct WatcherNode {
    schedule: Arc<Schedule>,
    index: usize,
    /// See [`requests_progress`].
    requests_progress: bool,
    connection: Option<OpenStream>,
    /// The number of connections opened so far.
    connections: u32,
    watches: Vec<WatchState>,
    /// The client that logs in when a member demands it.
    pub(super) session: ClientSession,
}

/// A connection, as the watcher sees it.
#[derive(Debug)]
struct OpenStream {
    stream: ClientStream,
    pings: u32,
    /// How many bytes have arrived and were not read.
    unread: u64,
    /// The watches that the member has not confirmed yet, in the order of their requests.
    unconfirmed: VecDeque<usize>,
    /// How many watches the watcher has asked for.
    requested: usize,
    ids: BTreeMap<WatchId, usize>,
    /// Whether the watcher ends its watches, to go on at another member.
    is_leaving: bool,
}

/// One watch, over all its connections.
#[derive(Debug)]
struct WatchState {
    planned: PlannedWatch,
    request: WatchRequest,
    operation: Option<OperationId>,
    /// The next revision that the watch needs.
    next: Option<Revision>,
}

impl WatchState {
    /// `progress`: the member sends periodic progress notifications.
    fn new(planned: &PlannedWatch, progress: bool) -> WatchState {
        let (key, range_end) = key_range(planned.keys);
        let request = WatchRequest {
            key,
            range_end,
            prev_kv: planned.prev_kv,
            progress,
            fragment: planned.fragment,
            no_put: planned.no_put,
            no_delete: planned.no_delete,
            ..WatchRequest::default()
        };
        WatchState { planned: planned.clone(), request, operation: None, next: None }
    }

    /// Whether the watch still lacks events up to this revision.
    fn is_behind(&self, through: Revision) -> bool {
        !self.planned.passing && self.next.is_none_or(|next| next <= through)
    }

    fn wants_no_changes(&self) -> bool {
        self.request.no_put && self.request.no_delete
    }
}

/// Whether a watcher relies on progress requests instead of periodic notifications. Members do not
/// answer those while a watch starts at a future revision, unless the watcher cancels that watch.
fn requests_progress(plan: &WatcherPlan, index: usize) -> bool {
    let may_begin_later =
        |watch: &PlannedWatch| matches!(watch.start, WatchStart::Ahead(_)) && !watch.passing;
    !index.is_multiple_of(2) && !plan.watches.iter().any(may_begin_later)
}

/// Each watch is a client of its own in the history.
fn client(watcher: usize, number: u64) -> ClientId {
    ClientId(FIRST_CLIENT + watcher as u64 * MAX_WATCHES + number)
}

/// The inverse of [`client`]; `None` for an id below those of the watchers.
pub(super) fn index_of(client: ClientId) -> Option<usize> {
    Some((client.0.checked_sub(FIRST_CLIENT)? / MAX_WATCHES) as usize)
}

impl WatcherNode {
    /// The timer at which the watcher goes on at another member.
    pub(crate) const LEAVE: TimerId = TimerId(3);

    pub(crate) fn boot(schedule: &Arc<Schedule>, index: usize, io: &mut Io<'_>) -> WatcherNode {
        let plan = &schedule.watchers[index];
        let requests_progress = requests_progress(plan, index);
        let (login, user) = (client(index, LOGIN_CLIENT), plan.user.as_deref().unwrap_or(ROOT));
        io.set_timer(CONNECT, plan.begin_at);
        WatcherNode {
            schedule: Arc::clone(schedule),
            index,
            requests_progress,
            connection: None,
            connections: 0,
            watches: plan
                .watches
                .iter()
                .map(|watch| WatchState::new(watch, !requests_progress))
                .collect(),
            session: ClientSession::new(login, TIMEOUT, (0, 2), Some(user), schedule),
        }
    }

    fn plan(&self) -> &WatcherPlan {
        &self.schedule.watchers[self.index]
    }

    /// The sum of the watches' positions, each counted up to `through`.
    pub(crate) fn position(&self, through: Revision) -> i64 {
        let next = self.watches.iter().filter_map(|watch| watch.next);
        next.map(|next| next.0.min(through.0.saturating_add(1))).sum()
    }

    /// Describes a watch that has not reached `through`. `quiet`: nothing was written since.
    pub(crate) fn missing_progress(&self, through: Revision, quiet: bool) -> Option<Symptom> {
        // A user may lack a permission, so only the watches that a member has confirmed count.
        let is_confirmed =
            |at| self.connection.iter().any(|it| it.ids.values().any(|of| *of == at));
        // A watch that filters out all events advances only by progress notifications, which a
        // member withholds from a lagging stream. Its other watches then show that the stream
        // works.
        let is_up_to_date =
            |watch: &WatchState| !watch.planned.passing && !watch.is_behind(through);
        let may_wait = !quiet && self.watches.iter().any(is_up_to_date);
        let lacks = self.watches.iter().enumerate().position(|(at, watch)| {
            (self.plan().user.is_none() || is_confirmed(at))
                && watch.is_behind(through)
                && !(may_wait && (self.requests_progress || watch.wants_no_changes()))
        });
        lacks.map(|at| {
            let next = self.watches[at].next.map_or("nothing".to_owned(), |next| {
                format!("only what is before revision {next}")
            });
            Symptom::new(
                "watch-behind",
                format!(
                    "watch {at} of watcher {} has received {next}, not all up to {through}",
                    self.index
                ),
            )
        })
    }

    pub(crate) fn handle(&mut self, input: Input<Message>, run: &mut SharedState, io: &mut Io<'_>) {
        match input {
            Input::Timer(CONNECT) => self.connect(run, io),
            Input::Timer(CHECK_CONNECTION) => self.check_connection(run, io),
            Input::Timer(READ) => self.read(io),
            Input::Timer(LEAVE) => self.leave(run, io),
            Input::Timer(_) => {
                self.session.give_up(run, io);
                io.set_timer(CONNECT, BACKOFF);
            }
            Input::Message { message: Message::Reply { id, result }, .. } => {
                if self.session.waits_for(id) && self.session.answered(*result, run, io).is_some() {
                    io.set_timer(CONNECT, BACKOFF);
                }
            }
            Input::Message { message: Message::Stream { connection, number, frame }, .. } => {
                let Some(open) = &mut self.connection else { return };
                for frame in open.stream.receive(connection, number, frame) {
                    self.handle_frame(frame, run, io);
                }
            }
            Input::Message { .. } | Input::Disk { .. } => unreachable!("watchers get answers only"),
        }
    }

    fn connect(&mut self, run: &mut SharedState, io: &mut Io<'_>) {
        let (first, credit, stays) = (self.plan().member.0, self.plan().room, self.plan().stays);
        let next = run.members[(first + self.connections) as usize % run.members.len()];
        let next = run.held.filter(|_| self.connections.is_multiple_of(2)).unwrap_or(next);
        let member = self.session.login.next_member(next, run.phase.is_healed());
        self.connections += 1;
        self.connection = Some(OpenStream {
            stream: ClientStream::open(member, self.connections),
            pings: 0,
            unread: 0,
            unconfirmed: VecDeque::new(),
            requested: 0,
            ids: BTreeMap::new(),
            is_leaving: false,
        });
        if let Some(token) = &self.session.login.token {
            let identify = StreamRequest::Identify(token.to_owned());
            self.send(Frame::Ask(identify), io);
        }
        self.send(Frame::Ask(StreamRequest::Room(u64::from(credit))), io);
        for at in 0..self.watches.len() {
            self.open(at, run, io);
        }
        io.set_timer(CHECK_CONNECTION, self.schedule.cluster.client_timeout);
        io.set_timer(LEAVE, stays);
    }

    /// The id that the watcher gives a watch, unless it leaves that to the member.
    ///
    /// Some streams mix both styles, so that the member has to skip ids that are taken. Such a
    /// stream chooses only the ids of its first requests, which the member cannot have handed out. It
    /// chooses none for a passing watch, whose late cancellation could hit the id's next owner.
    fn chosen_id(&self, at: usize) -> Option<WatchId> {
        let mixes = self.connections.is_multiple_of(3);
        if !mixes {
            return self.index.is_multiple_of(2).then_some(WatchId(at as i64 + 1));
        }
        let is_early = self.connection.as_ref()?.requested < self.watches.len() / 2;
        (is_early && !self.watches[at].planned.passing).then_some(WatchId(at as i64))
    }

    /// Asks for a watch from the revision that it needs next.
    fn open(&mut self, at: usize, run: &mut SharedState, io: &mut Io<'_>) {
        let id = self.chosen_id(at);
        let watch = &mut self.watches[at];
        watch.request.id = id;
        let first = |revision: i64| Some(Revision(revision.max(1)));
        watch.request.start = match (watch.next, watch.planned.start) {
            // A watch from a future revision would block the others' progress requests.
            (Some(next), _) if self.requests_progress => first(next.0.min(run.counts.newest)),
            (Some(next), _) => Some(next),
            (None, WatchStart::Now) => None,
            (None, WatchStart::Back(back)) => first(run.counts.newest - i64::from(back)),
            (None, WatchStart::Ahead(ahead)) => first(run.counts.newest + i64::from(ahead)),
        };
        if watch.next.is_some() {
            io.mark("watch-resumed");
        }
        let client = client(self.index, at as u64);
        let now = world_time(io.now());
        watch.operation = Some(run.recorder.invoke(now, client, to_watch(&watch.request)));
        watch.next = watch.request.start;
        let create = StreamRequest::Create(watch.request.clone());
        let connection = self.connection.as_mut().expect("the watcher is connected");
        connection.unconfirmed.push_back(at);
        connection.requested += 1;
        self.send(Frame::Ask(create), io);
    }

    fn send(&mut self, frame: Frame, io: &mut Io<'_>) {
        self.connection.as_mut().expect("the watcher is connected").stream.send(frame, io);
    }

    /// Pings the member, or leaves it if it is silent or was removed.
    fn check_connection(&mut self, run: &mut SharedState, io: &mut Io<'_>) {
        let Some(connection) = &mut self.connection else { return };
        if connection.stream.is_silent() {
            return self.reconnect("the watcher heard nothing any more", run, io);
        }
        if !run.members.contains(&connection.stream.member()) {
            return self.reconnect("the member has left the cluster", run, io);
        }
        connection.pings += 1;
        let wants_progress =
            self.requests_progress || (connection.pings.is_multiple_of(2) && !run.phase.is_quiet());
        self.send(Frame::Ping, io);
        if wants_progress {
            self.send(Frame::Ask(StreamRequest::Progress), io);
        }
        io.set_timer(CHECK_CONNECTION, self.schedule.cluster.client_timeout);
    }

    fn read(&mut self, io: &mut Io<'_>) {
        let Some(connection) = &mut self.connection else { return };
        let read = std::mem::take(&mut connection.unread);
        self.send(Frame::Ask(StreamRequest::Room(read)), io);
    }

    /// Cancels the watches, and moves to another member once that is confirmed.
    fn leave(&mut self, run: &mut SharedState, io: &mut Io<'_>) {
        let Some(connection) = &mut self.connection else { return };
        if !connection.unconfirmed.is_empty() {
            return self.reconnect("a watch was not confirmed in time", run, io);
        }
        // After the faults the watcher stays, and its member has to deliver every event.
        if run.phase.is_healed() {
            return;
        }
        if connection.ids.is_empty() {
            return self.reconnect("it left", run, io);
        }
        connection.is_leaving = true;
        for watch in connection.ids.keys().copied().collect::<Vec<_>>() {
            self.send(Frame::Ask(StreamRequest::Cancel(watch)), io);
        }
    }

    fn reconnect(&mut self, why: &'static str, run: &mut SharedState, io: &mut Io<'_>) {
        for watch in &mut self.watches {
            if let Some(operation) = watch.operation.take() {
                run.recorder.info(world_time(io.now()), operation, why);
            }
        }
        self.connection = None;
        io.cancel_timer(READ);
        io.cancel_timer(LEAVE);
        io.set_timer(CONNECT, BACKOFF);
    }

    fn handle_frame(&mut self, frame: Frame, run: &mut SharedState, io: &mut Io<'_>) {
        match frame {
            // An earlier frame has ended the connection.
            _ if self.connection.is_none() => {}
            Frame::Tell(result) => match *result {
                Ok(response) => self.handle_response(&response, run, io),
                Err(error) => self.handle_error(error, run, io),
            },
            Frame::Pong => {}
            Frame::Ask(_) | Frame::Ping => unreachable!("only watchers send these"),
        }
    }

    fn handle_error(&mut self, error: Error, run: &mut SharedState, io: &mut Io<'_>) {
        let member = self.connection.as_ref().expect("the watcher is connected").stream.member();
        self.reconnect("the member ended the stream", run, io);
        if self.session.log_in(member, error, run, io) {
            io.cancel_timer(CONNECT);
        }
    }

    fn handle_response(&mut self, reply: &StreamResponse, run: &mut SharedState, io: &mut Io<'_>) {
        let response = &reply.response;
        if let WatchNews::Canceled(CancelReason::InvalidToken | CancelReason::NoToken) =
            response.news
        {
            return self.handle_error(Error::Auth(AuthError::InvalidToken), run, io);
        }
        let connection = self.connection.as_mut().expect("the watcher is connected");
        let plan = &self.schedule.watchers[self.index];
        let (piece, before) = (u64::from(plan.piece.min(plan.room).max(1)), connection.unread);
        connection.unread += response.size() as u64;
        if before < piece && piece <= connection.unread {
            io.set_timer(READ, plan.reading);
        }
        if response.news == WatchNews::Created {
            let at = connection.unconfirmed.pop_front().expect("the watch was requested");
            connection.ids.insert(response.watch, at);
        }
        if let (WatchId::ALL, WatchNews::Canceled(reason)) = (response.watch, &response.news) {
            let at = connection.unconfirmed.pop_front().expect("the watch was requested");
            assert_eq!(*reason, CancelReason::NotPermitted, "a planned watch is a possible one");
            io.mark("watch-not-permitted");
            let operation = self.watches[at].operation.take().expect("the watch was requested");
            return run.recorder.info(world_time(io.now()), operation, "the watch was refused");
        }
        let concerned: Vec<usize> = match response.watch {
            WatchId::ALL => connection.ids.values().copied().collect(),
            watch => connection.ids.get(&watch).copied().into_iter().collect(),
        };
        let now = world_time(io.now());
        for at in concerned {
            let watch = &mut self.watches[at];
            let operation = watch.operation.expect("it is open");
            run.recorder.watch(now, operation, to_watch_response(&watch.request, response));
            match &response.news {
                WatchNews::Created => {
                    watch.next.get_or_insert(response.revision.next());
                    if watch.planned.passing {
                        io.mark("watch-canceled");
                        self.send(Frame::Ask(StreamRequest::Cancel(response.watch)), io);
                    }
                }
                WatchNews::Events { events, is_fragment: false } => {
                    let last = events.last().expect("there is one").kv.mod_revision;
                    watch.next = Some(last.next());
                }
                WatchNews::Events { .. } => io.mark("watch-fragment"),
                WatchNews::Progress => {
                    io.mark("watch-progress");
                    watch.next = watch.next.max(Some(response.revision.next()));
                }
                WatchNews::Canceled(reason) => {
                    return self.take_cancellation(at, *reason, reply, run, io);
                }
            }
        }
    }

    fn take_cancellation(
        &mut self,
        at: usize,
        reason: CancelReason,
        reply: &StreamResponse,
        run: &mut SharedState,
        io: &mut Io<'_>,
    ) {
        let connection = self.connection.as_mut().expect("the watcher is connected");
        connection.ids.remove(&reply.response.watch);
        let is_leaving = connection.is_leaving;
        let watch = &mut self.watches[at];
        let operation = watch.operation.take().expect("it is open");
        let result = header(reply.member, reply.term, reply.response.revision);
        run.recorder.ok(world_time(io.now()), operation, result);
        match reason {
            CancelReason::Compacted(oldest) => {
                io.mark("watch-compacted");
                watch.next = Some(oldest);
                // Automatic compaction may pass the highest revision that any client has seen.
                run.counts.newest = run.counts.newest.max(oldest.0);
                // Reopening a watch while the others end would keep the watcher here for ever.
                if !is_leaving {
                    self.open(at, run, io);
                }
            }
            CancelReason::Asked if watch.planned.passing => watch.next = None,
            CancelReason::Asked => {}
            CancelReason::NotPermitted => io.mark("watch-not-permitted"),
            other => panic!("a planned watch is a possible one, but: {other:?}"),
        }
        if is_leaving && self.watches.iter().all(|watch| watch.operation.is_none()) {
            self.reconnect("it left", run, io);
        }
    }

    pub(crate) fn describe(&self) -> Json {
        let next = self.watches.iter().map(|watch| watch.next.map(|next| next.0));
        json!({
            "watcher": self.index,
            "member": self.connection.as_ref().map(|connection| connection.stream.member().0),
            "next": next.collect::<Vec<_>>(),
        })
    }
}
