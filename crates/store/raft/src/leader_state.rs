//! A leader's state: the progress of its followers, pending reads, and a transfer of leadership.

use crate::newtypes::{LogIndex, NodeId, ReadId};
use crate::progress::Progress;

/// The state that only a leader has.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Leadership {
    /// The other members, in ascending order.
    pub(crate) progress: Vec<Progress>,
    pub(crate) reads: Reads,
    pub(crate) transfer: Transfer,
    /// Payload bytes of the entries after the commit index.
    pub(crate) uncommitted_bytes: u64,
}

/// The reads that a leader is working on.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Reads {
    /// The latest confirmation round that was begun. Rounds count within a term, from 1.
    pub(crate) round: u64,
    /// The latest round that a quorum has confirmed.
    pub(crate) confirmed: u64,
    /// Reads for the next round, which begins once an entry of this term is committed and no round
    /// for earlier reads is under way.
    pub(crate) waiting: Vec<ReadRequest>,
    /// Reads that wait until a quorum confirms their round; rounds in ascending order.
    pub(crate) confirming: Vec<(u64, LogIndex, ReadRequest)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ReadRequest {
    pub(crate) id: ReadId,
    pub(crate) from: NodeId,
}

impl Reads {
    /// Reads that are not answered yet.
    pub(crate) fn len(&self) -> usize {
        self.waiting.len() + self.confirming.len()
    }
}

/// A leader's transfer, if one is under way.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Transfer {
    pub(crate) active: Option<ActiveTransfer>,
    /// The leader has asked a successor to stand in this term.
    pub(crate) asked: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct ActiveTransfer {
    pub(crate) to: NodeId,
    /// The leader has asked the successor to stand.
    pub(crate) asked: bool,
    /// The leader has checked its quorum since the transfer began.
    pub(crate) ticked: bool,
}

impl Transfer {
    pub(crate) fn to(&self) -> Option<NodeId> {
        self.active.as_ref().map(|active| active.to)
    }

    /// Whether the leader has no lease for the rest of its term.
    pub(crate) fn forfeits_lease(&self) -> bool {
        self.asked
    }

    /// An election timeout has passed: gives up a transfer that is older than that.
    pub(crate) fn tick(&mut self) {
        self.active.take_if(|active| std::mem::replace(&mut active.ticked, true));
    }

    /// The successor is no longer a voter.
    pub(crate) fn abort(&mut self) {
        self.active = None;
    }
}
