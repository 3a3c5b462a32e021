//! A client session: sends one request at a time, and records each outcome in the history. It logs
//! in when a member demands that. If a false alarm blocks a request, it disarms and retries.

use std::sync::Arc;

use quorate_auth::Error as AuthError;
use quorate_history::{ClientId, OperationId, Recorder};
use quorate_member::{AlarmRequest, Error, Request, Response};

use super::login::{Login, Step, is_login, to_login};
use super::message::Message;
use super::operator::FALSE_ALARM;
use super::translate::{to_operation, to_result};
use super::world_time;
use crate::engine::{Io, LocalTime, Nanos, NodeId, TimerId};
use crate::schedule::{ROOT, Schedule};

/// A node's sessions number their requests with this stride, so that their ids differ.
const MAX_SESSIONS_PER_NODE: u32 = 2;

pub(super) type Reply = Result<Response, Error>;

/// One client of the history. A node needs one session for each concurrent request.
#[derive(Debug)]
pub(super) struct ClientSession {
    pub(super) client: ClientId,
    timeout: TimerId,
    patience: Nanos,
    schedule: Arc<Schedule>,
    pub(super) login: Login,
    /// The id of the next request.
    pub(super) next: u32,
    stride: u32,
    pub(super) open: Option<Open>,
}

#[derive(Debug)]
pub(super) struct Open {
    id: u32,
    member: NodeId,
    pub(super) operation: OperationId,
    pub(super) asked: Request,
    /// The request to send next, if this one only prepares it: by a login, or by disarming.
    wanted: Option<Request>,
}

impl ClientSession {
    /// `number` counts the node's sessions from 0. The session logs in as `root`, so changes of the
    /// other users do not affect it.
    pub(super) fn new(
        client: ClientId,
        timeout: TimerId,
        number: u32,
        schedule: &Arc<Schedule>,
    ) -> ClientSession {
        assert!(number < MAX_SESSIONS_PER_NODE, "others have such numbers for their requests");
        let login = Login::of(Some(ROOT.to_owned()));
        let (patience, schedule) = (schedule.cluster.client_timeout, Arc::clone(schedule));
        ClientSession {
            client,
            timeout,
            patience,
            schedule,
            login,
            next: number,
            stride: MAX_SESSIONS_PER_NODE,
            open: None,
        }
    }

    pub(super) fn wait_for(&mut self, patience: Nanos) {
        self.patience = patience;
    }

    /// Makes the client log in as another user, who may lack the permissions.
    pub(super) fn by(self, user: Option<String>) -> ClientSession {
        ClientSession { login: user.map_or(self.login, |user| Login::of(Some(user))), ..self }
    }

    /// Makes this the only session of its node. Without a user it never logs in.
    pub(super) fn only(self, user: Option<String>) -> ClientSession {
        ClientSession { login: Login::of(user), stride: 1, ..self }
    }

    pub(super) fn is_open(&self) -> bool {
        self.open.is_some()
    }

    pub(super) fn waits_for(&self, id: u32) -> bool {
        self.open.as_ref().is_some_and(|open| open.id == id)
    }

    /// The auth token of the last login.
    pub(super) fn token(&self) -> Option<&str> {
        self.login.token.as_deref()
    }

    /// Sends a request to a member, after a login if one is due.
    pub(super) fn ask(
        &mut self,
        member: NodeId,
        request: Request,
        recorder: &mut Recorder,
        io: &mut Io<'_, Message>,
    ) {
        match self.login.begin() {
            Some(first) => self.begin(member, first, Some(request), recorder, io),
            None => self.begin(member, request, None, recorder, io),
        }
    }

    /// Logs in, if a member's refusal of another request demands that.
    pub(super) fn log_in(
        &mut self,
        member: NodeId,
        refusal: Error,
        recorder: &mut Recorder,
        io: &mut Io<'_, Message>,
    ) -> bool {
        let first = Some(refusal).filter(|refusal| self.login.is_demanded(*refusal));
        let Some(first) = first.and_then(|_| self.login.begin()) else { return false };
        io.mark("login-demanded");
        self.begin(member, first, None, recorder, io);
        true
    }

    /// Records a request and sends it, whether or not a login is due.
    pub(super) fn begin(
        &mut self,
        member: NodeId,

        asked: Request,
        wanted: Option<Request>,
        recorder: &mut Recorder,
        io: &mut Io<'_, Message>,
    ) {
        assert!(self.open.is_none(), "one thing after the other");
        let operation = if is_login(&asked) { to_login(&asked) } else { to_operation(&asked) };
        let operation = recorder.invoke(world_time(io.now()), self.client, operation);
        self.send(Open { id: 0, member, operation, asked, wanted }, io);
    }

    fn send(&mut self, open: Open, io: &mut Io<'_, Message>) {
        let id = self.next;
        self.next += self.stride;
        let credential = self.login.token.clone().filter(|_| !is_login(&open.asked));
        let request = Box::new(open.asked.clone());
        io.send(open.member, Message::Request { id, credential, request });
        io.set_timer(self.timeout, self.patience);
        self.open = Some(Open { id, ..open });
    }

    /// Takes the answer to the pending request. Returns the outcome, unless a request follows.
    ///
    /// # Panics
    /// If no request is pending.
    pub(super) fn answered(
        &mut self,
        result: Reply,
        recorder: &mut Recorder,
        io: &mut Io<'_, Message>,
    ) -> Option<Reply> {
        let (open, result) = self.complete(result, recorder, io)?;
        let is_login = is_login(&open.asked);
        if let Err(Error::Corrupt) = result {
            if !self.schedule.phases.handles_alarms(io.now().since(LocalTime::EPOCH), false) {
                // The client retries when its timeout fires.
                io.set_timer(self.timeout, self.patience);
                return None;
            }
            let disarm = Request::Alarm(AlarmRequest::Disarm(FALSE_ALARM));
            let wanted = Some(open.asked);
            self.begin(open.member, disarm, wanted, recorder, io);
            return None;
        }
        let next = match (&result, open.wanted) {
            // The client is logged in, or the cluster demands no login any more.
            (Ok(_) | Err(Error::Auth(AuthError::NotEnabled)), Some(wanted)) => Some(wanted),
            (Err(error), None) if !is_login && self.login.is_demanded(*error) => {
                io.mark("login-demanded");
                Some(open.asked)
            }
            _ => None,
        };
        match next {
            Some(request) => {
                self.ask(open.member, request, recorder, io);
                None
            }
            None => Some(result),
        }
    }

    /// Records an answer, and returns it with its request; `None` if a login has another step.
    pub(super) fn complete(
        &mut self,
        mut result: Reply,
        recorder: &mut Recorder,
        io: &mut Io<'_, Message>,
    ) -> Option<(Open, Reply)> {
        let open = self.open.take().expect("it waits for an answer");
        io.cancel_timer(self.timeout);
        if is_login(&open.asked) {
            let nonce = format!("c{}n{}", self.client.0, open.id);
            result = match self.login.take_answer(open.member, result, nonce, io) {
                Step::Ask(asked) => {
                    self.send(Open { asked, ..open }, io);
                    return None;
                }
                Step::In(response) => {
                    io.mark("logged-in");
                    Ok(response)
                }
                Step::Out(error) => Err(error),
            };
        }
        let (now, operation) = (world_time(io.now()), open.operation);
        match &result {
            Ok(response) => recorder.ok(now, operation, to_result(&open.asked, response)),
            Err(error) if error.is_definite() => recorder.fail(now, operation, error.to_string()),
            Err(error) => recorder.info(now, operation, error.to_string()),
        }
        Some((open, result))
    }

    /// Abandons the pending request: it timed out, or the client no longer needs the answer.
    pub(super) fn give_up(
        &mut self,
        recorder: &mut Recorder,
        io: &mut Io<'_, Message>,
    ) -> Option<Open> {
        let open = self.open.take()?;
        io.cancel_timer(self.timeout);
        recorder.info(world_time(io.now()), open.operation, "the client gave up waiting");
        Some(open)
    }
}
