//! Promises about clients' requests: they time out on time, and are retried after a lost message.

use quorate_member::{
    Error, Input, LeaseMessage, LeaseRequest, Member, PeerMessage, Request, RequestToken, Timer,
};
use quorate_raft::{Body, LogIndex, Message, Term};

use super::bounds_table::Promise;
use super::clock::{Clock, Instant};
use super::elections::Elections;

#[derive(Debug, Default)]
pub(super) struct Requests {
    open: Vec<(RequestToken, Instant, Kind)>,
    /// When the member last asked its leader for a read index or about a lease.
    asked: Instant,
    /// The highest index in the leader's answers. Reads wait until it is applied.
    read_index: LogIndex,
    /// The last term in which the member forwarded a write.
    forwarded: Term,
    open_hashes: Vec<RequestToken>,
    pub(super) hash_steps: u64,
}

#[derive(Clone, Copy, Debug)]
enum Kind {
    /// The request needs a response from the leader.
    Read,
    /// The request went to the leader of this term.
    Write(Term),
    Other,
}

impl Requests {
    pub(super) fn note_input(&mut self, input: &Input, member: &Member, now: Instant) {
        match input {
            Input::Request { token, request, credential } => {
                let kind = match request {
                    // A hash has no timeout, since its duration grows with the store.
                    Request::Hash | Request::HashKv(_) => return self.open_hashes.push(*token),
                    Request::Range(_)
                    | Request::Lease(
                        LeaseRequest::KeepAlive(_) | LeaseRequest::TimeToLive { .. },
                    ) => Kind::Read,
                    // The member may first have to size its answer, in steps.
                    Request::DeleteRange(delete) if delete.prev_kv => Kind::Other,
                    // A write with a token may have to wait for a read index first, and so does any
                    // write at a starting member.
                    Request::Put(_) | Request::DeleteRange(_)
                        if credential.is_none() && member.is_caught_up() =>
                    {
                        Kind::Write(member.view().term)
                    }
                    _ => Kind::Other,
                };
                self.open.push((*token, now, kind));
            }
            Input::Timer(Timer::Compaction) if !self.open_hashes.is_empty() => self.hash_steps += 1,
            Input::Peer(
                PeerMessage::Raft {
                    message: Message { body: Body::ReadIndexReply { index, .. }, .. },
                    ..
                }
                | PeerMessage::Lease { message: LeaseMessage::Tell { applied: index, .. }, .. },
            ) => self.read_index = self.read_index.max(*index),
            _ => {}
        }
    }

    pub(super) fn note_sent(&mut self, message: &PeerMessage, now: Instant) {
        match message {
            PeerMessage::Raft { message: Message { body: Body::ReadIndex { .. }, .. }, .. }
            | PeerMessage::Lease { message: LeaseMessage::Ask { .. }, .. } => self.asked = now,
            PeerMessage::Propose { term, .. } => self.forwarded = *term,
            _ => {}
        }
    }

    pub(super) fn note_reply(
        &mut self,
        to: RequestToken,
        error: Option<&Error>,
        clock: &mut Clock,
    ) {
        self.open_hashes.retain(|token| *token != to);
        let Some(position) = self.open.iter().position(|(token, ..)| *token == to) else { return };
        let (_, since, _) = self.open.swap_remove(position);
        clock.check_not_late(Promise::TimeOut, since);
        if matches!(error, Some(Error::TimedOut | Error::TransferTimedOut)) {
            clock.check_not_early(Promise::TimeOut, since);
        }
    }

    pub(super) fn check(
        &self,
        member: &Member,
        timer: Timer,
        blocked_at: Instant,
        elections: &Elections,
        clock: &mut Clock,
    ) {
        let (view, applied) = (member.view(), member.applied());
        let (led_to, led_in) = elections.last_led;
        let follows = view.leader.is_some_and(|leader| leader != view.id);
        let could_answer = applied >= self.read_index.max(led_to) && !member.has_pending_work();
        let is_lost = |term: Term| {
            timer == Timer::Housekeeping
                && view.log.term(applied) > Some(term.max(self.forwarded).max(led_in))
        };
        for &(token, since, kind) in &self.open {
            clock.check_not_late(Promise::TimeOut, since);
            match kind {
                // It is confirmed, and may wait for the disk.
                Kind::Read if member.scans().any(|(scan, _)| scan == token) => {}
                Kind::Read if follows && could_answer && view.durable.term == view.term => {
                    let since = since.max(self.asked).max(elections.stable_since).max(blocked_at);
                    clock.check_not_late(Promise::RetryRead, since);
                }
                // A snapshot may hide that the write took effect.
                Kind::Write(term) if follows && blocked_at < since && is_lost(term) => {
                    clock.report(Promise::RetryWrite, "late");
                }
                _ => {}
            }
        }
    }
}
