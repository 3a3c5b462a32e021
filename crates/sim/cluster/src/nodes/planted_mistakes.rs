//! Makes a correct member behave as if it had a [`Mistake`](crate::schedule::Mistake), by changing
//! what passes between it and the world. The checks are not told.

use quorate_engine::FileKind;
use quorate_member::{Input, Member, MembersRequest, PeerMessage, Request};
use quorate_oracle::disk_layout::directory;
use quorate_proto::raftpb::{Entry, HardState};
use quorate_raft::{AppendOutcome, Body, LogIndex, Message, Role};
use quorate_vfs::{Disk, DiskOp};
use quorate_wal::{SnapshotId, Wal, WalOptions};

/// Erases the vote from the log of a member that is about to start. Returns `None` for a log that is
/// missing or damaged, which is the member's to deal with.
pub(super) fn forget_vote(disk: &mut dyn Disk, options: WalOptions) -> Option<()> {
    let contents = Wal::read(disk, directory(FileKind::Log)).ok()?;
    let newest = contents.snapshots().last().filter(|_| contents.damage().is_empty())?;
    let start = SnapshotId { index: newest.index, term: newest.term };
    let mut wal = contents.open(disk, start, options).ok()?.wal;
    wal.append::<Entry>(Some(HardState { vote: 0, ..wal.hard_state() }), []);
    DiskOp::execute_all(&wal.take_ops(), disk).ok()
}

/// Drops the syncs of the log from a batch.
pub(super) fn skip_sync(batch: &mut Vec<DiskOp>) {
    let log = directory(FileKind::Log);
    batch.retain(|operation| !matches!(operation, DiskOp::Sync { file } if file.is_in(log)));
}

/// Lets the member answer a read from its own state. The invariants see a request that allows that,
/// so only the client's history shows the mistake.
pub(super) fn read_locally(request: &mut Request) {
    if let Request::Range(range) = request {
        range.serializable = true;
    }
}

/// If a candidate asks a voter that leaves its joint configuration, makes up that voter's consent.
pub(super) fn forge_vote(request: &PeerMessage, candidate: &Member) -> Option<PeerMessage> {
    let PeerMessage::Raft { message, .. } = request else { return None };
    let (term, body) = match message.body {
        Body::PreVote { .. } => {
            let term = candidate.view().term;
            (term, Body::PreVoteReply { campaign: term.next(), granted: true })
        }
        Body::RequestVote { .. } => (message.term, Body::RequestVoteReply { granted: true }),
        _ => return None,
    };
    let group = candidate.view().configuration;
    let leaves = group.outgoing.contains(&message.to) && !group.voters.contains(&message.to);
    let message = Message { from: message.to, to: message.from, term, body };
    leaves.then(|| PeerMessage::Raft { message, payloads: Vec::new() })
}

/// Lets a leader take a follower that has all entries of earlier terms to have its first own one too.
/// It then commits them as if it counted their copies.
pub(super) fn count_old_entries(reply: &mut PeerMessage, leader: &Member) {
    let view = leader.view();
    if let PeerMessage::Raft { message, .. } = reply
        && let Body::AppendReply(AppendOutcome::Accepted { matched }) = &mut message.body
        && view.role == Role::Leader
        && *matched > view.commit
        && !view.log.matches(*matched, view.term)
        && view.log.matches(matched.next(), view.term)
    {
        *matched = matched.next();
    }
}

/// Makes up the acknowledgements without which a new leader would refuse this change of the membership.
pub(super) fn forge_first_commit(input: &Input, leader: &Member) -> Vec<PeerMessage> {
    let view = leader.view();
    let is_change = match input {
        Input::Request { request: Request::Members(request), .. } => matches!(
            request,
            MembersRequest::Add { .. } | MembersRequest::Remove(_) | MembersRequest::Promote(_)
        ),
        Input::Request { request, .. } => matches!(request, Request::ChangeMembers(_)),
        _ => false,
    };
    let mut uncommitted = (view.commit.0 + 1..=view.log.last_index().0).map(LogIndex);
    let first_own = uncommitted.find(|index| view.log.matches(*index, view.term));
    let is_early = view.role == Role::Leader && !view.log.matches(view.commit, view.term);
    let Some(matched) = first_own.filter(|_| is_change && is_early) else { return Vec::new() };
    let reply = |from| {
        let body = Body::AppendReply(AppendOutcome::Accepted { matched });
        let message = Message { from, to: view.id, term: view.term, body };
        PeerMessage::Raft { message, payloads: Vec::new() }
    };
    view.progress.iter().map(|follower| reply(follower.id)).collect()
}
