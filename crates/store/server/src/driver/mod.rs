//! The driver: the event loop that owns the member.
//!
//! It also owns the member's timers and the clients that wait for its answers, and carries out its
//! outputs in order. It never waits for a disk, a peer or a client: their results come back as
//! inputs.
//!
//! It works in short turns. Due timers come first, then messages of peers and the disk, then
//! requests. Long work continues whenever none of these waits, and gets about half of the time
//! under full load.
//!
//! It holds back no write and no message to batch them, since no simulation would run such a
//! policy. Waiting for a group speeds up a few busy clients by a third, but more than doubles the
//! time of a lone write after a burst. Merging appends without a wait gains at most a fifth.

pub(crate) mod answer_gate;
pub(crate) mod disk_reads;
pub(crate) mod disk_thread;
pub(crate) mod event_logger;
pub(crate) mod membership;
pub(crate) mod timers;

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use quorate_member::calls::SpaceWaiters;
use quorate_member::{
    Error, HaltReason, Input, Member, Output, Reader, RenewalRequest, RequestToken, Response,
    StreamRequest, Timer,
};
use quorate_mvcc::StreamId;
use quorate_vfs::Disk;
use tokio::sync::{oneshot, watch};
use tokio::time::Instant;

use self::answer_gate::AnswerGate;
use self::disk_reads::{ClientStep, ReadThreads};
use self::disk_thread::{DiskBatch, DiskQueues};
use self::event_logger::EventLogger;
use self::membership::MembershipTracker;
use self::timers::Timers;
use crate::fault_injection::Faults;
use crate::member_channel::{
    CallAccount, Delivery, DriverEvent, Inbox, InboxMessage, Outbox, QueuedRequest, RenewalSender,
    ScanSender, ThreadIndex, WatchSender,
};
use crate::net::Clock;
use crate::peer::Links;
use crate::slow_log::LongSteps;

/// After this long the driver yields to the peers' connections, which share its thread. They send
/// the accumulated messages in one write per peer.
const MAX_BUSY_TIME: Duration = Duration::from_micros(500);

/// A member with everything that it needs to run.
pub(crate) struct Driver<R> {
    pub(crate) member: Member,
    pub(crate) reads: ReadThreads<R>,
    pub(crate) clock: Clock,
    pub(crate) timers: Timers,
    pub(crate) links: Links,
    pub(crate) disk: DiskQueues,
    pub(crate) waiting: WaitingClients,
    pub(crate) gate: AnswerGate,
    /// The open watch streams, each with its client's thread.
    pub(crate) streams: BTreeMap<StreamId, (WatchSender, ThreadIndex)>,
    /// The deliveries that leave at the end of the current turn.
    pub(crate) outbox: Outbox,
    pub(crate) logger: EventLogger,
    pub(crate) long_steps: LongSteps,
    pub(crate) membership: MembershipTracker,
    pub(crate) faults: Faults,
}

type ResponseSender = oneshot::Sender<Result<Response, Error>>;

/// Clients that wait for an answer.
#[derive(Debug, Default)]
pub(crate) struct WaitingClients {
    /// Writes that were already queued when the member lost its leader. Later ones wait in `Api`.
    for_leader: Vec<(QueuedRequest, ThreadIndex)>,
    /// Requests that have left the inbox, and that the member has not seen yet.
    for_turn: VecDeque<(QueuedRequest, ThreadIndex)>,
    cleanups: SpaceWaiters<oneshot::Sender<()>>,
    /// The open streams of renewals.
    renewals: BTreeMap<StreamId, RenewalSender>,
    /// The steps of lists and backups that wait for the disk, by the numbers of their reads.
    for_reads: BTreeMap<u64, ClientStep>,
    last: u64,
    clients: BTreeMap<RequestToken, WaitingClient>,
}

/// A client whose request the member has.
#[derive(Debug)]
struct WaitingClient {
    answer: ResponseSender,
    thread: ThreadIndex,
    scan_sender: ScanSender,
    call: Option<CallAccount>,
    is_write: bool,
}

/// Why the member has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum DriverExit {
    /// The server was asked to stop.
    Stopped,
    /// The contents of the disk are no longer known.
    Halted(HaltReason),
    /// The member was removed from its cluster.
    Removed,
}

/// What the driver does next.
enum Turn {
    Timer(Timer),
    InboxMessage(InboxMessage),
    /// Continues with the requests that an earlier turn has left over.
    Requests,
}

impl Turn {
    /// What has begun the turn, for the log.
    fn cause(&self) -> &'static str {
        match self {
            Turn::Timer(_) => "a timer",
            Turn::InboxMessage(InboxMessage::Event(DriverEvent::Input(Input::Peer(_)))) => "a peer",
            Turn::InboxMessage(InboxMessage::Event(DriverEvent::Input(
                Input::Disk { .. } | Input::Reads(_),
            ))) => "the disk",
            Turn::InboxMessage(_) | Turn::Requests => "a client",
        }
    }
}

impl WaitingClients {
    fn add(&mut self, client: WaitingClient) -> RequestToken {
        self.last += 1;
        let token = RequestToken(self.last);
        self.clients.insert(token, client);
        token
    }

    fn take(&mut self, token: RequestToken) -> WaitingClient {
        self.clients.remove(&token).expect("a request is answered once")
    }
}

impl<R: AsRef<dyn Disk> + Send + Sync + 'static> Driver<R> {
    /// Runs the member until `stop` is set or its sender is gone, or until the member halts.
    /// Waiting clients then learn that the server has stopped.
    pub(crate) async fn run(
        mut self,
        mut inbox: Inbox,
        mut stop: watch::Receiver<bool>,
    ) -> DriverExit {
        if let Err(reason) = self.perform_outputs() {
            return DriverExit::Halted(reason);
        }
        let mut busy_since = Instant::now();
        loop {
            tokio::select! {
                biased;
                _ = stop.wait_for(|stop| *stop) => return DriverExit::Stopped,
                () = self.faults.wait_while_paused() => {}
            }
            let mut begun = Instant::now();
            if self.timers.heartbeat_is_late(begun) {
                self.logger.metrics().heartbeat_was_late();
            }
            self.waiting.for_turn.extend(self.gate.release(begun, &mut self.outbox));
            let turn = match self.next_turn(&mut inbox, begun) {
                Some(turn) => turn,
                None => {
                    let next = self.timers.next().into_iter().chain(self.gate.deadline()).min();
                    let arrival = tokio::select! {
                        biased;
                        _ = stop.wait_for(|stop| *stop) => return DriverExit::Stopped,
                        () = until(next) => continue,
                        arrival = inbox.next() => arrival,
                    };
                    let Some(arrival) = arrival else { return DriverExit::Stopped };
                    begun = Instant::now();
                    busy_since = begun;
                    Turn::InboxMessage(arrival)
                }
            };
            let cause = turn.cause();
            let applied = self.member.applied();
            let done = match turn {
                Turn::Timer(timer) => {
                    if timer == Timer::Upkeep
                        && self.membership.update(&mut self.member, &mut self.links)
                    {
                        return DriverExit::Removed;
                    }
                    self.handle_timer(timer)
                }
                Turn::InboxMessage(InboxMessage::Event(event)) => self.handle_event(event),
                Turn::InboxMessage(InboxMessage::Requests(batch)) => {
                    let thread = self.outbox.index_of(&batch.reply_to);
                    let requests = batch.requests.into_iter().map(|request| (request, thread));
                    self.waiting.for_turn.extend(requests);
                    self.handle_requests()
                }
                Turn::Requests => self.handle_requests(),
            };
            let now = Instant::now();
            let took = now.duration_since(begun);
            self.logger.metrics().stepped(took);
            self.long_steps.observe(took, cause, &self.member, applied);
            self.release_writes();
            if self.member.has_pending_work() {
                self.timers.hasten_work(now);
            }
            self.logger.observe(&self.member, now);
            self.outbox.send();
            if let Err(reason) = done {
                return DriverExit::Halted(reason);
            }
            if now.duration_since(busy_since) >= MAX_BUSY_TIME {
                tokio::task::yield_now().await;
                busy_since = Instant::now();
            }
        }
    }

    /// The next turn, if there is anything to do.
    fn next_turn(&mut self, inbox: &mut Inbox, now: Instant) -> Option<Turn> {
        if let Some(timer) = self.timers.take_due(now) {
            return Some(Turn::Timer(timer));
        }
        if !self.waiting.for_turn.is_empty() {
            return Some(inbox.try_event().map_or(Turn::Requests, Turn::InboxMessage));
        }
        // `try_next` may skip events in favour of requests. If there is no request, events
        // continue.
        if let Some(arrival) = inbox.try_next().or_else(|| inbox.try_event()) {
            return Some(Turn::InboxMessage(arrival));
        }
        self.member.has_pending_work().then(|| Turn::Timer(self.timers.take_work()))
    }

    fn handle_timer(&mut self, timer: Timer) -> Result<(), HaltReason> {
        let clients = &self.waiting.clients;
        self.member.cancel_hashes(|token| {
            clients.get(&token).is_some_and(|client| client.answer.is_closed())
        });
        self.waiting.for_reads.retain(|number, step| {
            let is_abandoned = step.is_abandoned();
            if is_abandoned {
                self.member.abandon_reads(*number);
            }
            !is_abandoned
        });
        self.step(Input::Timer(timer))?;
        for client in self.waiting.cleanups.take_done(&mut self.member, oneshot::Sender::is_closed)
        {
            // The client may be gone.
            let _ = client.send(());
        }
        Ok(())
    }

    fn handle_event(&mut self, event: DriverEvent) -> Result<(), HaltReason> {
        match event {
            DriverEvent::Input(input) => return self.handle_input(input),
            DriverEvent::Opened(stream, sender, reply_to) => {
                let thread = self.outbox.index_of(&reply_to);
                self.streams.insert(stream, (sender, thread));
            }
            DriverEvent::RenewalsOpened(stream, sender) => {
                self.waiting.renewals.insert(stream, sender);
            }
            DriverEvent::Visit(visit) => visit.pay(&mut self.member),
            DriverEvent::CleanUp(cleanup, client) => {
                self.waiting.cleanups.begin(cleanup, client, &mut self.member);
                return self.perform_outputs();
            }
            // A step that waits for the disk leaves its place in the queue to other lists.
            DriverEvent::ContinueScan(scan, _place, answer) => {
                return self.begin_client_step(ClientStep::List(scan, answer));
            }
            DriverEvent::ReadHistory(history, answer) => {
                return self.begin_client_step(ClientStep::Backup(history, answer));
            }
        }
        Ok(())
    }

    fn handle_input(&mut self, input: Input) -> Result<(), HaltReason> {
        match &input {
            Input::Watch { stream, request: StreamRequest::Close } => {
                self.streams.remove(stream);
            }
            Input::Renewals { stream, request: RenewalRequest::Close } => {
                self.waiting.renewals.remove(stream);
            }
            Input::Reads(results) => {
                if let Reader::Driver(number) = results.reader
                    && let Some(waiting) = self.waiting.for_reads.remove(&number)
                {
                    self.step(input)?;
                    return self.take_client_step(number, waiting);
                }
            }
            _ => {}
        }
        self.step(input)
    }

    fn begin_client_step(&mut self, step: ClientStep) -> Result<(), HaltReason> {
        self.waiting.last += 1;
        self.take_client_step(self.waiting.last, step)
    }

    fn take_client_step(&mut self, number: u64, step: ClientStep) -> Result<(), HaltReason> {
        let waiting = step.take(number, &mut self.member, &self.reads.for_step());
        self.waiting.for_reads.extend(waiting.map(|step| (number, step)));
        self.perform_outputs()
    }

    /// Hands waiting requests to the member, until their work reaches the limit for one step.
    fn handle_requests(&mut self) -> Result<(), HaltReason> {
        let end = self.member.work_done() + Member::DEFAULT_STEP_LIMIT;
        while self.member.work_done() < end
            && let Some((request, thread)) = self.waiting.for_turn.pop_front()
        {
            self.handle_request(request, thread)?;
        }
        Ok(())
    }

    fn handle_request(
        &mut self,
        queued: QueuedRequest,
        thread: ThreadIndex,
    ) -> Result<(), HaltReason> {
        if queued.answer.is_closed() {
            return Ok(());
        }
        let is_write = !queued.request.is_read_only();
        if self.member.view().leader.is_none() && is_write {
            self.waiting.for_leader.push((queued, thread));
            return Ok(());
        }
        let Some(queued) = self.gate.admit(queued, thread, &self.member, &mut self.outbox) else {
            return Ok(());
        };
        let QueuedRequest { credential, request, answer, scan_sender, call } = queued;
        let token = self.waiting.add(WaitingClient { answer, thread, scan_sender, call, is_write });
        self.step(Input::Request { token, credential, request })
    }

    /// Gives the next turn to the writes that have waited for a leader, if there is one.
    fn release_writes(&mut self) {
        let WaitingClients { for_leader, for_turn, .. } = &mut self.waiting;
        if !for_leader.is_empty() && self.member.view().leader.is_some() {
            for_leader.drain(..).rev().for_each(|write| for_turn.push_front(write));
        }
    }

    fn step(&mut self, input: Input) -> Result<(), HaltReason> {
        let was_caught_up = self.member.is_caught_up();
        let disk = self.reads.for_step();
        self.member.handle(self.clock.now(), input, &disk);
        if !was_caught_up && self.member.is_caught_up() {
            // The member is ready only once its maintenance timer has published its name and URLs.
            self.member.handle(self.clock.now(), Input::Timer(Timer::Upkeep), &disk);
        }
        self.hand_over_scans();
        self.perform_outputs()
    }

    /// Gives the scans that have just begun to those of their clients that can stream them.
    fn hand_over_scans(&mut self) {
        let can_stream = |token: &RequestToken| {
            self.waiting.clients.get(token).is_some_and(|client| client.scan_sender.is_some())
        };
        let begun: Vec<_> =
            self.member.scans().map(|(token, _)| token).filter(can_stream).collect();
        for token in begun {
            if let Some((header, scan)) = self.member.take_scan(token)
                && let WaitingClient { answer, thread, scan_sender: Some(scan_sender), .. } =
                    self.waiting.take(token)
            {
                // The client may be gone.
                let _ = scan_sender.send(Box::new(scan));
                self.outbox.add(thread, Delivery::Answer(answer, Ok(header)));
            }
        }
    }

    fn perform_outputs(&mut self) -> Result<(), HaltReason> {
        while let Some(output) = self.member.poll() {
            match output {
                Output::Send(message) => self.links.send(message),
                Output::Reply { token, mut result } => {
                    let client = self.waiting.take(token);
                    if let Some(call) = &client.call {
                        result = self.gate.charge(call, client.is_write, result);
                    }
                    self.outbox.add(client.thread, Delivery::Answer(client.answer, result));
                }
                Output::Watch { stream, result } => {
                    // The client may be gone.
                    if let Some((sender, thread)) = self.streams.get(&stream)
                        && let Some(task) = sender.queue.send(result)
                    {
                        self.outbox.add(*thread, Delivery::Watch(sender.connection, task));
                    }
                }
                Output::Renewal { stream, result } => {
                    if let Some(client) = self.waiting.renewals.get(&stream) {
                        // The client may be gone.
                        let _ = client.send(result);
                    }
                }
                Output::SetTimer(timer) => self.timers.set(timer, Instant::now()),
                Output::Disk { queue, batch, operations } => {
                    self.disk.send(queue, DiskBatch { batch, operations });
                }
                Output::Reads(batch) => self.reads.begin(batch),
                Output::Halt(reason) => return Err(reason),
            }
        }
        Ok(())
    }
}

async fn until(deadline: Option<Instant>) {
    match deadline {
        Some(deadline) => tokio::time::sleep_until(deadline).await,
        None => std::future::pending().await,
    }
}
