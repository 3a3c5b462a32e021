//! The caller: a client that asks members for their status, backups, tokens and long answers.
//!
//! It behaves like etcd's own clients. It shows its token to every member, also to one that has
//! restarted, and logs in only when that is refused. It gives calls up. And it may call a member as
//! soon as that listens again. It judges nothing: the invariants see each answer at the member.

use std::ops::Range;
use std::sync::Arc;

use quorate_auth::Error as AuthError;
use quorate_engine::{Input, NodeId, TimerId};
use quorate_member::Error;
use quorate_member::calls::{CallError, CallResult, Token};
use serde_json::{Value as Json, json};

use super::SharedState;
use super::call_frames::{CallFrame, Invocation, Method, Outcome};
use super::login::password;
use super::message::{Io, Message};
use crate::schedule::{Asks, CallerPlan, PlannedCall, Schedule};

const NEXT: TimerId = TimerId(0);

#[derive(Debug)]
pub(crate) struct CallerNode {
    schedule: Arc<Schedule>,
    index: usize,
    /// The number of planned calls that it has made.
    position: usize,
    /// The ids of the copies of its last call.
    ids: Range<u32>,
    /// Whether it waits for the first answer to those.
    is_waiting: bool,
    token: Option<String>,
    is_login_due: bool,
    /// Each refused password makes it try its user's other one.
    refused_passwords: u32,
}

impl CallerNode {
    pub(crate) fn boot(schedule: &Arc<Schedule>, index: usize, io: &mut Io<'_>) -> CallerNode {
        io.set_timer(NEXT, schedule.callers[index].calls[0].think);
        CallerNode {
            schedule: Arc::clone(schedule),
            index,
            position: 0,
            ids: 0..0,
            is_waiting: false,
            token: None,
            is_login_due: false,
            refused_passwords: 0,
        }
    }

    fn plan(&self) -> &CallerPlan {
        &self.schedule.callers[self.index]
    }

    fn planned(&self) -> &PlannedCall {
        &self.plan().calls[self.position % self.plan().calls.len()]
    }

    pub(crate) fn handle(&mut self, input: Input<Message>, run: &SharedState, io: &mut Io<'_>) {
        match input {
            Input::Timer(_) if self.is_waiting => self.think(io),
            Input::Timer(_) if run.phase.is_healed() => {}
            Input::Timer(_) => self.call(self.planned().member, run, io),
            Input::Message { from, message: Message::Call { id, frame } } => match *frame {
                CallFrame::Listening => {
                    io.mark("starting-member-called");
                    self.call(from, run, io);
                }
                CallFrame::Answer(answer) if self.is_waiting && self.ids.contains(&id) => {
                    let has_logged_in = matches!(answer, Ok(Outcome::Token(..)));
                    self.take_answer(answer, io);
                    match has_logged_in {
                        // Its balancer picks the next member, which may not know the token yet.
                        true => self.call(
                            NodeId((from.0 + 1) % self.schedule.cluster.member_nodes()),
                            run,
                            io,
                        ),
                        false => self.think(io),
                    }
                }
                CallFrame::Answer(_) => {}
                CallFrame::Begin(_) => unreachable!("calls go to members"),
            },
            Input::Message { .. } | Input::Disk { .. } => unreachable!("it makes only calls"),
        }
    }

    fn think(&mut self, io: &mut Io<'_>) {
        self.is_waiting = false;
        io.set_timer(NEXT, self.planned().think);
    }

    fn call(&mut self, member: NodeId, run: &SharedState, io: &mut Io<'_>) {
        let PlannedCall { asks, copies, needs_leader, patience, unread, .. } = *self.planned();
        // A login is a write, which could free a member that is stuck in a quiet phase.
        let login =
            self.plan().user.clone().filter(|_| !run.phase.is_healed()).map(|user| Method::LogIn {
                password: password(&user, self.refused_passwords),
                user,
            });
        let (method, copies) = match login {
            Some(login) if std::mem::take(&mut self.is_login_due) => (login, 1),
            login => {
                self.position += 1;
                let method = match asks {
                    Asks::Status => Method::Status,
                    Asks::Members => Method::Members,
                    Asks::Backup => Method::Backup,
                    Asks::Defragment => Method::Defragment,
                    Asks::Leader => Method::Leader("lock0".into()),
                    Asks::Login => login.unwrap_or(Method::Status),
                    Asks::List => Method::List(unread),
                };
                (method, copies)
            }
        };
        let credential = self.token.clone().filter(|_| !matches!(method, Method::LogIn { .. }));
        let invocation = Invocation { method, credential, needs_leader, noticed_after: patience };
        self.ids = self.ids.end..self.ids.end + copies;
        for id in self.ids.clone() {
            let frame = Box::new(CallFrame::Begin(invocation.clone()));
            io.send(member, Message::Call { id, frame });
        }
        self.is_waiting = true;
        io.set_timer(NEXT, patience);
    }

    fn take_answer(&mut self, answer: CallResult<Outcome>, io: &mut Io<'_>) {
        match answer {
            Ok(Outcome::Token(_, Token::Issued(token))) => {
                io.mark("login-served");
                self.token = Some(token);
            }
            Ok(Outcome::Status(..)) => io.mark("status-served"),
            Ok(Outcome::Backup(..)) => io.mark("backup-served"),
            Err(CallError::Starting(_) | CallError::Refused(Error::NotCaughtUp)) => {
                io.mark("refused-as-not-caught-up");
            }
            Err(CallError::Refused(Error::Auth(error))) => match error {
                AuthError::UserEmpty | AuthError::InvalidToken => self.is_login_due = true,
                AuthError::AuthenticationFailed => self.refused_passwords += 1,
                _ => {}
            },
            Ok(_) | Err(_) => {}
        }
    }

    pub(crate) fn describe(&self) -> Json {
        json!({ "caller": self.index, "position": self.position })
    }
}
