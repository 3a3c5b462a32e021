//! What justifies a refusal for lack of room. It is judged in the step in which a member decides it.
//!
//! A member refuses after it has taken the step's input. Nothing is committed and no batch completes
//! in the rest of the step, so the backlog that was the cause is still there at its end.

use quorate_member::{
    Config, Entry, EntryKind, Error, LeaseRequest, PeerMessage, Request, request_in_entry,
};
use quorate_oracle::symptom::Symptom;
use quorate_raft::{LogIndex, Role};

use super::{AsDocumented, Verdict};
use crate::invariants::MemberStep;

/// A member's load after a step in which it has refused something for lack of room.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Load {
    /// The step began with the leader's refusal of a forwarded request as one too many.
    pub(super) is_leader_overloaded: bool,
    pub(super) is_over_quota: bool,
    /// The step has applied a snapshot, or an entry that may free space.
    pub(super) may_have_freed_space: bool,
    /// The clients that waited for a hash during the step.
    pub(super) hashes: usize,
    /// The size of a leader's uncommitted entries.
    uncommitted_bytes: u64,
    unwritten_bytes: u64,
}

impl Load {
    /// Whether an entry of at most this size may have found no room.
    pub(super) fn may_refuse_entry(self, bytes: usize, config: &Config) -> bool {
        let uncommitted = self.uncommitted_bytes;
        uncommitted > 0 && uncommitted + bytes as u64 > config.raft.max_uncommitted_bytes
            || self.unwritten_bytes >= config.max_unwritten_bytes
    }
}

/// Whether an entry may remove history, a lease, a user, a role or a member.
fn may_free_space(entry: &Entry) -> bool {
    entry.kind == EntryKind::Change
        || matches!(
            request_in_entry(&entry.payload),
            Some(
                Request::Compact(_)
                    | Request::Lease(LeaseRequest::Revoke(_))
                    | Request::Auth(_)
                    | Request::Members(_)
            )
        )
}

impl AsDocumented {
    /// Notes the load for the step's replies, and judges the refusals that it sends to followers.
    pub(super) fn check_load(&mut self, step: &MemberStep<'_>) -> Verdict {
        let MemberStep { change, node, .. } = *step;
        let activity = change.activity;
        let refuses_peer = activity.forwarded.iter().any(|message| {
            matches!(message, PeerMessage::Refuse { error: Error::TooManyRequests, .. })
        });
        if !refuses_peer && activity.replies.iter().all(|reply| reply.result.is_ok()) {
            return Ok(());
        }
        let view = node.member.view();
        let applied = change.before.applied.next().0..=change.after.applied.0;
        let mut entries = applied.map(|index| node.member.entry(LogIndex(index)));
        let may_have_shrunk = change.restored() || entries.any(|it| it.is_none_or(may_free_space));
        let record = &mut self.members[change.member];
        record.load = Load {
            is_leader_overloaded: activity.refusal == Some(Error::TooManyRequests),
            is_over_quota: node.is_full(),
            may_have_freed_space: may_have_shrunk,
            hashes: node
                .requests()
                .filter(|it| matches!(it, Request::Hash | Request::HashKv(_)))
                .count(),
            uncommitted_bytes: match view.role {
                Role::Leader => view.log.bytes(view.commit.next(), view.log.last_index()),
                _ => 0,
            },
            unwritten_bytes: node.member.unwritten_bytes(),
        };
        let largest = record.config.max_request_bytes;
        if refuses_peer && !record.load.may_refuse_entry(largest, &record.config) {
            return Err(Symptom::new(
                "refuses-without-backlog",
                "refuses a forwarded write as one too many, though it has no backlog",
            ));
        }
        Ok(())
    }
}
