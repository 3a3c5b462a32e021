//! A locker that calls etcd's Lock and Election services, so that a member carries the recipes out.
//!
//! It never cleans up. When a call takes too long, it just calls the next member with the same lease,
//! while the first may go on for a while.

use quorate_engine::Nanos;
use quorate_member::Error;
use quorate_member::calls::{CallError, CallResult, Header};

use super::{ADVANCE, BACKOFF, LockerNode, TIMEOUT};
use crate::nodes::call_frames::{CallFrame, Invocation, Method, Outcome};
use crate::nodes::message::{Io, Message};
use crate::nodes::request_translation::header;
use crate::nodes::{SharedState, world_time};

/// A call is this many requests, if it does not have to wait.
const REQUESTS_PER_CALL: u64 = 3;

impl LockerNode {
    pub(super) fn call(&mut self, method: Method, run: &SharedState, io: &mut Io<'_>) {
        let service = self.plan().service.expect("only such a locker makes calls");
        let has_faults = !run.phase.is_healed();
        let patience = match (&method, self.plan().haste) {
            (Method::Observe(_), _) => self.turn().patience,
            (_, Some(haste)) if has_faults => haste * REQUESTS_PER_CALL,
            _ => self.schedule.cluster.client_timeout,
        };
        let invocation = Invocation {
            method,
            credential: self.session.login.token.clone(),
            needs_leader: service.needs_leader,
            noticed_after: patience + if has_faults { service.unnoticed } else { Nanos::ZERO },
        };
        let id = *self.open_call.insert(self.session.next_id());
        io.send(
            self.member(run),
            Message::Call { id, frame: Box::new(CallFrame::Begin(invocation)) },
        );
        io.set_timer(TIMEOUT, patience);
    }

    /// The open call has had no answer in time.
    pub(super) fn fail_over(&mut self, method: &Method, run: &mut SharedState, io: &mut Io<'_>) {
        io.mark("lock-call-failed-over");
        self.open_call = None;
        self.moves += 1;
        // A client with a session may ask for the lock again, though its release is still open.
        if method.released_key().is_some() && self.plan().session && !run.phase.is_healed() {
            self.has_session = true;
            return self.abandon_turn("the client gave up waiting", run, io);
        }
        self.advance(run, io);
    }

    pub(super) fn call_answered(
        &mut self,
        method: &Method,
        answer: CallResult<Outcome>,
        run: &mut SharedState,
        io: &mut Io<'_>,
    ) {
        if let Ok(Outcome::Leader(..)) = answer {
            return io.mark("leader-observed");
        }
        self.open_call = None;
        io.cancel_timer(TIMEOUT);
        if let Some(Header { member, term, revision }) =
            answer.as_ref().ok().and_then(Outcome::header)
        {
            self.header = Some(header(member, term, revision));
        }
        match answer {
            Ok(Outcome::Acquired(_, place)) => {
                io.mark("lock-served");
                self.hold(place, run, io);
            }
            Ok(_) => self.released(Ok(()), run, io),
            Err(CallError::Refused(error))
                if self.session.log_in(self.member(run), error, run, io) => {}
            Err(CallError::Refused(
                Error::TimedOut | Error::NoLeader | Error::Learner | Error::TooManyRequests,
            )) => {
                self.moves += 1;
                io.set_timer(ADVANCE, BACKOFF);
            }
            Err(_) => {
                self.moves += u32::from(matches!(method, Method::Observe(_)));
                self.abandon_turn("the call has failed", run, io);
            }
        }
    }

    /// Ends the turn without a clean-up. A key that stays goes with the lease.
    pub(super) fn abandon_turn(
        &mut self,
        why: &'static str,
        run: &mut SharedState,
        io: &mut Io<'_>,
    ) {
        self.open_call = None;
        self.session.give_up(run, io);
        io.cancel_timer(TIMEOUT);
        if let Some(operation) = self.operation.take() {
            run.recorder.info(world_time(io.now()), operation, why);
        }
        self.rest(BACKOFF, io);
    }
}
