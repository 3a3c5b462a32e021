//! Records a member's requests, answers and messages in its [`Activity`](super::Activity), each with
//! what the invariants need to judge it.

use std::sync::Arc;

use quorate_engine::WorldTime;
use quorate_member::{
    LeaseResponse, PeerMessage, Privilege, Request, Response, ResponseBody, StoreMessage,
    StreamResponse,
};
use quorate_mvcc::StreamId;
use quorate_oracle::etcd_model::{Kind, Route};
use quorate_oracle::raft_to_spec_messages;
use quorate_raft::{Body, LogIndex, Role};

use super::{Answer, Call, MemberNode, PendingRequest, SentAppend, to_node};
use crate::check_exceptions::Exception;
use crate::nodes::call_frames::Outcome;
use crate::nodes::calls::CallTurn;
use crate::nodes::login;
use crate::nodes::message::Io;
use crate::nodes::renewal_streams::renewed_by;

impl MemberNode {
    pub(super) fn call(
        &mut self,
        request: &Request,
        credential: Option<String>,
        acknowledged: LogIndex,
        io: &Io<'_>,
    ) -> Arc<Call> {
        let credential = credential.filter(|_| !login::is_login(request));
        // Only a credential that a server vouches for can be looked up without renewing it.
        let vouched = credential.as_deref().filter(|it| it.starts_with('\0'));
        Arc::new(Call {
            authorized: [Privilege::Login, Privilege::Root]
                .map(|needs| self.member.authorize(Some(vouched?), needs)),
            request: request.clone(),
            route: Route::of(request),
            is_streamed: renewed_by(request).is_some(),
            credential,
            acknowledged,
            applied: self.member.applied(),
            is_caught_up: self.member.is_caught_up(),
            time: self.activity.now,
            world_time: WorldTime::from_nanos(io.recorded_at().0),
            waiting: self.member.waiting(),
            is_full: self.is_full(),
        })
    }

    /// A status shows all that was acknowledged before the member's start, and a backup all that was
    /// before its call.
    pub(super) fn note_outcome(&mut self, turn: &CallTurn, outcome: &Outcome, io: &mut Io<'_>) {
        let applied = self.member.applied();
        let at_start = self.acknowledged_at_start.expect("the call was an input");
        let (header, acknowledged) = match outcome {
            Outcome::Backup(header, _) if turn.is_late && applied < turn.arrival.acknowledged => {
                io.mark(Exception::BackupWithoutQuorum.mark());
                (header, at_start)
            }
            Outcome::Backup(header, _) => (header, turn.arrival.acknowledged),
            Outcome::Status(header, _) => (header, at_start),
            _ => return,
        };
        self.activity.answers.push(Answer {
            is_linearizable_read: true,
            term: header.term,
            revision: header.revision.0,
            applied,
            acknowledged,
            ends_scan: false,
        });
    }

    pub(super) fn note_scans(&mut self) {
        for (token, revision) in self.member.scans() {
            let pending = self.pending.get_mut(&token).expect("a scan is not answered yet");
            if pending.scan.is_none_or(|(known, _)| known != revision) {
                pending.scan = Some((revision, self.member.applied()));
                self.activity.scans_begun.push(revision);
            }
        }
    }

    /// Records an outgoing Raft message in the activity.
    pub(super) fn note_message(&mut self, message: &PeerMessage) {
        let message = match message {
            PeerMessage::Raft { message, .. } => message,
            PeerMessage::Store { message: StoreMessage::WantSnapshot { .. }, .. } => {
                self.activity.has_wanted_store = true;
                return;
            }
            PeerMessage::Store { .. } => return,
            other => return self.activity.forwarded.push(other.clone()),
        };
        let (activity, to) = (&mut self.activity, to_node(message.to));
        let (sent, detail) = raft_to_spec_messages::to_trace(message);
        activity.sent.push((to.0, sent));
        activity.details.1.push(detail);
        if let Body::Append { entries, .. } = &message.body
            && !entries.is_empty()
        {
            let bytes = entries.iter().map(|entry| u64::from(entry.size)).sum();
            activity.sent_appends.push(SentAppend {
                to: to.index(),
                entries: entries.len(),
                bytes,
            });
        }
    }

    pub(super) fn note_answer(
        &mut self,
        pending: &PendingRequest,
        response: &Response,
        io: &mut Io<'_>,
    ) {
        let view = self.member.view();
        if let ResponseBody::Lease(LeaseResponse::KeptAlive { .. }) = response.body {
            let leads = view.role == Role::Leader;
            io.mark(if leads { "lease-renewed" } else { "lease-renewed-at-follower" });
        }
        // A transfer's answer says nothing about the store, and a hash has its starting revision.
        if matches!(Kind::of(&pending.call.request), Kind::MoveLeader | Kind::Hash) {
            return;
        }
        let (is_linearizable_read, mark) = match pending.call.route {
            Route::Log | Route::Consensus => (false, "write-acknowledged"),
            Route::Lessor if pending.call.is_streamed => (false, "renewal-streamed"),
            Route::Linearizable | Route::Lessor => (true, "linearizable-read"),
            Route::Serializable => (false, "serializable-read"),
        };
        io.mark(mark);
        if is_linearizable_read {
            let at_once = self.activity.began_with(&pending.call);
            if view.leader != Some(view.id) {
                io.mark("linearizable-read-at-follower");
            } else if at_once && view.configuration.voters.len() > 1 {
                io.mark("lease-read");
            }
        }
        let scan = pending.scan.filter(|(revision, _)| *revision == response.body.revision());
        if let Some((revision, _)) = scan {
            let store = self.member.store();
            io.mark("read-in-steps");
            if store.revision() > revision {
                io.mark("read-in-steps-across-write");
            }
            if store.compact_revision() > revision {
                io.mark("read-in-steps-across-compaction");
            }
        }
        self.activity.answers.push(Answer {
            is_linearizable_read,
            term: response.term,
            revision: response.body.revision().0,
            applied: scan.map_or(self.member.applied(), |(_, applied)| applied),
            acknowledged: pending.call.acknowledged,
            ends_scan: scan.is_some(),
        });
    }

    pub(super) fn note_watch_response(&mut self, stream: StreamId, reply: &StreamResponse) {
        let applied = self.member.applied();
        self.activity.answers.push(Answer {
            is_linearizable_read: false,
            term: reply.term,
            revision: reply.response.revision.0,
            applied,
            acknowledged: LogIndex::ZERO,
            ends_scan: false,
        });
        self.activity.watch_responses.push((stream, reply.response.clone()));
    }
}
