//! A client session: sends one request at a time, and records each outcome in the history. It logs
//! in when a member demands that. If a false alarm blocks a request, it disarms and retries.

use std::sync::Arc;

use quorate_auth::Error as AuthError;
use quorate_engine::{LocalTime, Nanos, NodeId, TimerId};
use quorate_history::{ClientId, OperationId};
use quorate_member::{AlarmRequest, Error, Request, Response};

use super::login::{Login, LoginStep, is_login};
use super::message::{Io, Message};
use super::operator::FALSE_ALARM;
use super::request_translation::{to_operation, to_result};
use super::{SharedState, world_time};
use crate::schedule::Schedule;

pub(super) type Reply = Result<Response, Error>;

/// One client of the history. A node needs one session for each concurrent request.
#[derive(Debug)]
pub(super) struct ClientSession {
    pub(super) client: ClientId,
    timer: TimerId,
    pub(super) timeout: Nanos,
    schedule: Arc<Schedule>,
    pub(super) login: Login,
    /// The id of the next request.
    pub(super) next: u32,
    /// A node's sessions number their requests with this stride, so that their ids differ.
    stride: u32,
    pub(super) pending: Option<PendingRequest>,
}

#[derive(Debug)]
pub(super) struct PendingRequest {
    id: u32,
    member: NodeId,
    pub(super) operation: OperationId,
    pub(super) request: Request,
    /// The request to send next, if this one only prepares it: by a login, or by disarming.
    follow_up: Option<Request>,
}

impl ClientSession {
    /// Without a user the client never logs in.
    pub(super) fn new(
        client: ClientId,
        timer: TimerId,
        (first_id, stride): (u32, u32),
        user: Option<&str>,
        schedule: &Arc<Schedule>,
    ) -> ClientSession {
        ClientSession {
            client,
            timer,
            timeout: schedule.cluster.client_timeout,
            schedule: Arc::clone(schedule),
            login: Login::of(user),
            next: first_id,
            stride,
            pending: None,
        }
    }

    pub(super) fn waits_for(&self, id: u32) -> bool {
        self.pending.as_ref().is_some_and(|pending| pending.id == id)
    }

    /// Sends a request to a member, after a login if one is due.
    pub(super) fn request(
        &mut self,
        member: NodeId,
        request: Request,
        run: &mut SharedState,
        io: &mut Io<'_>,
    ) {
        match self.login.begin() {
            Some(first) => self.begin(member, first, Some(request), run, io),
            None => self.begin(member, request, None, run, io),
        }
    }

    /// Logs in, if a member's refusal of another request demands that.
    pub(super) fn log_in(
        &mut self,
        member: NodeId,
        refusal: Error,
        run: &mut SharedState,
        io: &mut Io<'_>,
    ) -> bool {
        let first = Some(refusal).filter(|refusal| self.login.is_demanded(*refusal));
        let Some(first) = first.and_then(|_| self.login.begin()) else { return false };
        io.mark("login-demanded");
        self.begin(member, first, None, run, io);
        true
    }

    /// Records a request and sends it, whether or not a login is due.
    pub(super) fn begin(
        &mut self,
        member: NodeId,
        request: Request,
        follow_up: Option<Request>,
        run: &mut SharedState,
        io: &mut Io<'_>,
    ) {
        assert!(self.pending.is_none(), "a session has one request at a time");
        let operation =
            run.recorder.invoke(world_time(io.now()), self.client, to_operation(&request));
        self.send(PendingRequest { id: 0, member, operation, request, follow_up }, io);
    }

    pub(super) fn next_id(&mut self) -> u32 {
        self.next += self.stride;
        self.next - self.stride
    }

    fn send(&mut self, pending: PendingRequest, io: &mut Io<'_>) {
        let id = self.next_id();
        let credential = self.login.token.clone().filter(|_| !is_login(&pending.request));
        let request = Box::new(pending.request.clone());
        io.send(pending.member, Message::Request { id, credential, request });
        io.set_timer(self.timer, self.timeout);
        self.pending = Some(PendingRequest { id, ..pending });
    }

    /// Takes the answer to the pending request. Returns the outcome, unless a request follows.
    ///
    /// # Panics
    /// If no request is pending.
    pub(super) fn answered(
        &mut self,
        result: Reply,
        run: &mut SharedState,
        io: &mut Io<'_>,
    ) -> Option<Reply> {
        let (pending, result) = self.complete(result, run, io)?;
        let is_login = is_login(&pending.request);
        if let Err(Error::Corrupt) = result {
            if !self.schedule.phases.handles_alarms(io.now().since(LocalTime::EPOCH), false) {
                // The client retries when its timeout fires.
                io.set_timer(self.timer, self.timeout);
                return None;
            }
            let disarm = Request::Alarm(AlarmRequest::Disarm(FALSE_ALARM));
            let follow_up = Some(pending.request);
            self.begin(pending.member, disarm, follow_up, run, io);
            return None;
        }
        let next = match (&result, pending.follow_up) {
            // The client is logged in, or the cluster demands no login any more.
            (Ok(_) | Err(Error::Auth(AuthError::NotEnabled)), Some(follow_up)) => Some(follow_up),
            (Err(error), None) if !is_login && self.login.is_demanded(*error) => {
                io.mark("login-demanded");
                Some(pending.request)
            }
            _ => None,
        };
        let Some(request) = next else { return Some(result) };
        self.request(pending.member, request, run, io);
        None
    }

    /// Records an answer, and returns it with its request; `None` if a login has another step.
    pub(super) fn complete(
        &mut self,
        mut result: Reply,
        run: &mut SharedState,
        io: &mut Io<'_>,
    ) -> Option<(PendingRequest, Reply)> {
        let pending = self.pending.take().expect("it waits for an answer");
        io.cancel_timer(self.timer);
        if is_login(&pending.request) {
            let nonce = format!("c{}n{}", self.client.0, pending.id);
            result = match self.login.take_answer(pending.member, result, nonce, io) {
                LoginStep::Send(request) => {
                    self.send(PendingRequest { request, ..pending }, io);
                    return None;
                }
                LoginStep::LoggedIn(response) => {
                    io.mark("logged-in");
                    Ok(response)
                }
                LoginStep::Failed(error) => Err(error),
            };
        }
        let (now, operation) = (world_time(io.now()), pending.operation);
        match &result {
            Ok(response) => run.recorder.ok(now, operation, to_result(&pending.request, response)),
            Err(error) if error.is_definite() => {
                run.recorder.fail(now, operation, error.to_string())
            }
            Err(error) => run.recorder.info(now, operation, error.to_string()),
        }
        Some((pending, result))
    }

    /// Abandons the pending request: it timed out, or the client no longer needs the answer.
    pub(super) fn give_up(
        &mut self,
        run: &mut SharedState,
        io: &mut Io<'_>,
    ) -> Option<PendingRequest> {
        let pending = self.pending.take()?;
        io.cancel_timer(self.timer);
        run.recorder.info(world_time(io.now()), pending.operation, "the client gave up waiting");
        Some(pending)
    }
}
