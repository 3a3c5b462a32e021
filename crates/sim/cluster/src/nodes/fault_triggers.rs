//! Reports the moments at a member that can trigger faults.

use quorate_engine::FileKind;
use quorate_member::{DiskQueue, Member, Output, PeerMessage, StoreMessage, Timer};
use quorate_oracle::disk_layout::directory;
use quorate_raft::{Body, LogIndex, Role};
use quorate_vfs::DiskOp;

use super::message::Io;
use crate::schedule::{Moment, Target};

/// Reports the moments that a member's output shows.
pub(super) fn of_output(output: &Output, member: &Member, io: &mut Io<'_>) {
    match output {
        Output::Send(PeerMessage::Raft { message, .. })
            if matches!(message.body, Body::RequestVoteReply { granted: true }) =>
        {
            io.moment(Moment::VoteGranted.name());
        }
        Output::Send(PeerMessage::Store { message: StoreMessage::Chunk { .. }, .. }) => {
            io.moment(Moment::SnapshotSent.name());
        }
        Output::Send(PeerMessage::Store { message: StoreMessage::Fetch { .. }, .. }) => {
            io.moment(Moment::SnapshotWanted.name());
        }
        Output::SetTimer(Timer::Compaction) => io.moment(Moment::CompactionStep.name()),
        Output::Disk { queue, operations, .. } => {
            let creates = |files| {
                operations.iter().any(|op| match op {
                    DiskOp::Create { file } => file.is_below(directory(files)),
                    _ => false,
                })
            };
            let view = member.view();
            let is_of_log = *queue == DiskQueue::Log;
            if is_of_log && view.log.last_index() > view.durable_index {
                io.moment(Moment::EntryAppended.name());
            }
            for (files, moment) in [
                (FileKind::Log, Moment::LogCut),
                (FileKind::Snapshot, Moment::SnapshotWritten),
                (FileKind::Store, Moment::StoreWritten),
            ] {
                if creates(files) {
                    io.moment(moment.name());
                }
            }
        }
        _ => {}
    }
}

/// Reports the role of a member that has taken a step.
pub(super) fn of_role(member: &Member, io: &mut Io<'_>) {
    let view = member.view();
    let target = match view.role {
        _ if !member.is_caught_up() => return,
        Role::Leader => Target::Leader,
        Role::Follower if view.leader.is_some() && view.configuration.is_voter(view.id) => {
            Target::Follower
        }
        _ => return,
    };
    io.moment(target.name());
}

/// Reports [`Moment::LeaseEnding`] if a leader's entries from `first` on revoke a lease.
pub(super) fn of_entries(first: LogIndex, member: &Member, io: &mut Io<'_>) {
    let view = member.view();
    let mut entries = (first.0..=view.log.last_index().0).map(LogIndex);
    if view.role == Role::Leader && entries.any(|index| member.revokes_lease(index)) {
        io.moment(Moment::LeaseEnding.name());
    }
}
