//! The interface of the core: events, effects, and the messages between members.

use std::fmt;

use crate::configuration::{ChangeError, MembershipChange, Snapshot};
use crate::newtypes::{HardState, IoId, LogIndex, NodeId, ReadId, Round, Term};
use crate::small_list::List;

/// Term and size of an entry. The driver keeps its payload.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct EntryMeta {
    /// Term of the leader that appended it.
    pub term: Term,
    /// Bytes of its payload. The entry that a new leader appends to commit its predecessors'
    /// (§8) has none, and neither has the change with which it leaves a joint configuration.
    pub size: u32,
}

/// The entries `first..=last` of the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct EntryRange {
    /// First index.
    pub first: LogIndex,
    /// Last index, not below `first`.
    pub last: LogIndex,
}

/// A message from member to member.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Message {
    /// Sender.
    pub from: NodeId,
    /// Receiver.
    pub to: NodeId,
    /// The sender's term.
    pub term: Term,
    /// Its kind and contents.
    pub body: Body,
}

/// The kinds of messages.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Body {
    /// A member asks whether the receiver would vote for it in the next term. The receiver changes
    /// no state (dissertation 9.6).
    PreVote {
        /// Index of the sender's last entry.
        last_index: LogIndex,
        /// Term of the sender's last entry.
        last_term: Term,
        /// The sender's priority ([`crate::Options::priority`]).
        priority: u32,
    },
    /// The answer to [`Body::PreVote`].
    PreVoteReply {
        /// The term in which the pre-candidate would stand.
        campaign: Term,
        /// Whether it would get the vote.
        granted: bool,
    },
    /// A candidate asks for a vote (§5.2). Index and term are those of its last entry (§5.4.1).
    RequestVote {
        /// Index of the candidate's last entry.
        last_index: LogIndex,
        /// Term of the candidate's last entry.
        last_term: Term,
        /// The leader asked the candidate to stand, so that members which still hear that leader
        /// may vote for it (dissertation 3.10).
        transfer: bool,
    },
    /// The answer to [`Body::RequestVote`].
    RequestVoteReply {
        /// Whether the vote was granted.
        granted: bool,
    },
    /// The leader replicates entries (§5.3). The driver adds their payloads, which are those of the
    /// indexes after `previous_index`.
    Append {
        /// Index of the entry before the first one sent.
        previous_index: LogIndex,
        /// Its term.
        previous_term: Term,
        /// The entries, from `previous_index + 1` on.
        entries: List<EntryMeta>,
        /// Which of the entries change the membership, and how; in ascending order.
        changes: Vec<(LogIndex, MembershipChange)>,
        /// The leader's commit index.
        commit: LogIndex,
    },
    /// The answer to [`Body::Append`] and to [`Body::Snapshot`].
    AppendReply(AppendOutcome),
    /// The leader announces its commit index. Nobody answers: if this message is lost, the next
    /// heartbeat repeats it.
    Commit {
        /// The leader's commit index, but no more than what this follower is known to hold.
        commit: LogIndex,
    },
    /// The leader shows that it is alive, announces its commit index, and asks to be confirmed.
    Heartbeat {
        /// The leader's commit index, but no more than what this follower is known to hold.
        commit: LogIndex,
        /// The leader's confirmation round (dissertation 6.4).
        round: u64,
    },
    /// The answer to [`Body::Heartbeat`]: the sender followed the receiver, in the term of this
    /// message, after round `round` had begun.
    HeartbeatReply {
        /// The round confirmed; 0 confirms none.
        round: u64,
    },
    /// The leader no longer has the entries that this follower lacks, and sends its snapshot. The
    /// driver adds the state, from its snapshot of exactly this index (§7).
    Snapshot(Box<Snapshot>),
    /// The leader asks its follower to stand for election at once (dissertation 3.10).
    TimeoutNow,
    /// A follower asks its leader for a read index (dissertation 6.4).
    ReadIndex {
        /// The follower's id for the request.
        id: ReadId,
    },
    /// The answer to [`Body::ReadIndex`].
    ReadIndexReply {
        /// The follower's id for the request.
        id: ReadId,
        /// A read of a state at or past this index is linearizable.
        index: LogIndex,
    },
}

/// The outcome of a [`Body::Append`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum AppendOutcome {
    /// The follower's log equals the leader's up to `matched`, durably.
    Accepted {
        /// Last index known to be equal.
        matched: LogIndex,
    },
    /// The follower has no entry `previous_index` of that term. The hint is the last index at which
    /// its log could still agree with the leader's, so that the leader skips whole terms (§5.3).
    Rejected {
        /// The `previous_index` that was refused.
        previous_index: LogIndex,
        /// The follower's last index at which agreement is possible.
        hint_index: LogIndex,
        /// The term of the follower's entry there.
        hint_term: Term,
    },
    /// The follower's disk has lost entries, and may have lost acknowledged ones. The rest of its
    /// log may have old entries which the lost ones had replaced.
    Lost {
        /// Its commit index: up to there its log equals the leader's.
        committed: LogIndex,
        /// The last entry that it may have acknowledged before the loss. If the leader knows a
        /// higher match index, this message is late.
        doubtful: LogIndex,
    },
}

/// The timers that a driver keeps for the core. Setting one again replaces it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum TimerKind {
    /// Fires after the election timeout, which is the same at all members and has no random part.
    /// For that time a follower stays loyal to a silent leader, and a leader leads without answers
    /// from a quorum.
    Election,
    /// Fires after a random part of the election timeout, so that members do not stand for
    /// election all at once (§5.2).
    Jitter,
    /// Fires at the heartbeat interval, which is well below the election timeout.
    Heartbeat,
}

/// An event that a member handles.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum RaftEvent {
    /// A message arrived.
    Message(Message),
    /// A client proposes entries of these payload sizes, in this order. Either the next
    /// [`Effect::Persist`] has all of them, or [`Effect::ProposalDropped`] says why not.
    Propose {
        /// Bytes of each payload.
        sizes: List<u32>,
    },
    /// An operator proposes to change the membership (§6). The change becomes one entry, or
    /// [`Effect::ProposalDropped`] says why not.
    ProposeChange {
        /// The change.
        change: MembershipChange,
        /// Bytes of the entry's payload.
        size: u32,
    },
    /// A write and all writes before it are durable.
    Persisted(IoId),
    /// A client asks for a linearizable read.
    Read(ReadId),
    /// Like [`RaftEvent::Read`], when this member's clock says that less than a lease has passed
    /// since `round` began ([`Effect::RoundBegun`]). Without a lease it is a [`RaftEvent::Read`].
    LeaseRead {
        /// The request.
        id: ReadId,
        /// The round with which the lease began.
        round: Round,
    },
    /// A timer fired.
    Timer(TimerKind),
    /// An operator wants another voter to lead. The core ignores it unless this member leads and
    /// the other one is a voter. [`crate::ProtocolView::transfer`] shows the transfer under way;
    /// the leader gives it up after one to two election timeouts.
    Transfer {
        /// The future leader.
        to: NodeId,
    },
    /// The driver wants an election, since it cannot serve as the leader and nobody takes over. The
    /// core ignores it unless this member leads.
    StepDown,
    /// The driver has pieced together a log that some leader had, and that is more up to date than
    /// this member's. The member takes it, and enters a new term, which would depose a leader.
    Repair {
        /// The log's entries after this member's commit index.
        entries: List<EntryMeta>,
        /// Which of the entries change the membership, and how; in ascending order.
        changes: Vec<(LogIndex, MembershipChange)>,
    },
    /// The transport knows that a message to this member is lost. Later messages may be lost as
    /// well.
    Unreachable(NodeId),
    /// The transfer of a snapshot has ended.
    SnapshotReport {
        /// The follower.
        to: NodeId,
        /// Whether all of it arrived.
        delivered: bool,
    },
    /// The driver has a durable snapshot of the state at `snapshot`, and no longer needs the log up
    /// to `through`. The entries in between serve followers that are a little late.
    Compact {
        /// Index of the snapshot. The core must have handed that entry out to be applied.
        snapshot: LogIndex,
        /// Last entry to remove from the log, at most `snapshot`.
        through: LogIndex,
    },
}

/// An action that the driver has to carry out.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Effect {
    /// Write durably, in order, and answer with [`RaftEvent::Persisted`].
    Persist {
        /// Identifies the write.
        id: IoId,
        /// A snapshot that came from the leader. It replaces the whole log, and its state has to be
        /// durable before anything else of this write.
        snapshot: Option<Box<Snapshot>>,
        /// New entries. They replace everything that the log held from the first of them on.
        entries: Option<EntryRange>,
        /// The new hard state, if it changed.
        hard_state: Option<HardState>,
    },
    /// Send to `message.to`, once the write `after` is durable.
    Send {
        /// What to send.
        message: Message,
        /// The write that must be durable first.
        after: Option<IoId>,
    },
    /// The entries of this range are committed, and durable here: apply them in order.
    Commit(EntryRange),
    /// The snapshot is durable here: replace the applied state by it.
    Restore(Box<Snapshot>),
    /// The read may be answered from a state in which `index` is applied.
    ReadReady {
        /// The request.
        id: ReadId,
        /// The read index.
        index: LogIndex,
    },
    /// This member knows no leader to ask for a read index, or no longer leads itself. Ask again
    /// later, under a new id.
    ReadDropped {
        /// The request.
        id: ReadId,
    },
    /// This member appended nothing of the last [`RaftEvent::Propose`] or
    /// [`RaftEvent::ProposeChange`].
    ProposalDropped(DropReason),
    /// Start a timer for its full time from now on, or restart it.
    SetTimer(TimerKind),
    /// This leader begins a round of heartbeats, whose messages follow: note the time *now*. The
    /// core reports rounds only if [`crate::Options::lease_reads`] is set.
    RoundBegun(Round),
    /// A quorum has confirmed this round: no other member can lead until an election timeout after
    /// the round *began*, less the drift between clocks. The one exception is a successor that this
    /// leader asks to stand; from then on a [`RaftEvent::LeaseRead`] does not use the lease.
    RoundConfirmed(Round),
}

/// Why a proposal was not appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum DropReason {
    /// This member does not lead.
    NotLeader,
    /// This leader transfers leadership.
    Transferring,
    /// Too many bytes wait to be committed ([`crate::Options::max_uncommitted_bytes`]).
    TooMuchUncommitted,
    /// The change of the membership is not possible, or not yet.
    Change(ChangeError),
}

impl fmt::Display for DropReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DropReason::NotLeader => f.write_str("this member does not lead"),
            DropReason::Transferring => f.write_str("leadership is being transferred"),
            DropReason::TooMuchUncommitted => f.write_str("too much waits to be committed"),
            DropReason::Change(error) => error.fmt(f),
        }
    }
}
