//! The one projection of a member's state that invariants, model checkers and traces read.

use crate::configuration::{Configuration, Snapshot};
use crate::configuration_history::Membership;
use crate::log_metadata::Log;
use crate::newtypes::{HardState, LogIndex, NodeId, Term};
use crate::progress::Progress;

/// The role of a member in its term.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Role {
    /// Answers leaders and candidates (§5.1).
    Follower,
    /// Asks for pre-votes.
    PreCandidate,
    /// Asks for votes.
    Candidate,
    /// Replicates its log.
    Leader,
}

/// A member's protocol state: for invariants and traces. A model checker's key is the
/// [`Raft`](crate::Raft) itself, which has more: votes received, writes under way, effects that
/// wait.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct ProtocolView<'a> {
    /// The member.
    pub id: NodeId,
    /// Its term, in memory.
    pub term: Term,
    /// Its vote in `term`, in memory.
    pub vote: Option<NodeId>,
    /// Its role.
    pub role: Role,
    /// The leader of `term`, if it knows one.
    pub leader: Option<NodeId>,
    /// The member has heard no leader for an election timeout, and is free to vote.
    pub leader_silent: bool,
    /// Its log, in memory.
    pub log: &'a Log,
    /// The changes of membership in its log.
    pub membership: &'a Membership,
    /// The configuration in force: the latest in its log.
    pub configuration: &'a Configuration,
    /// Its latest snapshot; index 0 if it has none.
    pub snapshot: &'a Snapshot,
    /// Its commit index.
    pub commit: LogIndex,
    /// Its disk has lost entries that a quorum may count on: until it holds them again, it
    /// votes only for a log that reaches its [doubt](crate::Raft::doubt).
    pub abstains: bool,
    /// The last index that it handed out to be applied: committed, and durable here.
    pub applying: LogIndex,
    /// The hard state that the driver has reported as durable.
    pub durable: HardState,
    /// The last index of its log that the driver has reported as durable.
    pub durable_index: LogIndex,
    /// As a leader: the other members, in ascending order. Otherwise empty.
    pub progress: &'a [Progress],
    /// As a leader: the member to which it transfers leadership.
    pub transfer: Option<NodeId>,
    /// As a leader: whether it has no lease for the rest of this term, since it asked a successor
    /// to stand.
    pub lease_forfeited: bool,
    /// As a leader: reads that wait to be confirmed.
    pub pending_reads: usize,
}
