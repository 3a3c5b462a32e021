//! A member's inputs and outputs: all that its driver has to know.

use bytes::Bytes;
use quorate_mvcc::{Damage, StreamId, WatchId, WatchRequest, WatchResponse};
use quorate_raft::{Message, NodeId, Term};
use quorate_vfs::{DiskError, DiskOp};

use crate::error::Error;
use crate::forwards::Ticket;
use crate::lease_requests::LeaseMessage;
use crate::request::{Request, RequestToken, Response};
use crate::store_messages::StoreMessage;

/// Names a batch of disk operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BatchId(pub u64);

/// An input of a member.
#[derive(Clone, Debug)]
pub enum Input {
    /// Another member's message arrived.
    Peer(PeerMessage),
    /// A client asks.
    Request {
        /// The driver's id of the request, which the answer carries.
        token: RequestToken,
        /// The token that the client was given when it logged in, if it did.
        credential: Option<String>,
        /// The request itself.
        request: Request,
    },
    /// A client's stream of watches wants something.
    Watch {
        /// Which one.
        stream: StreamId,
        /// The request itself.
        request: StreamRequest,
    },
    /// A timer fired.
    Timer(Timer),
    /// A batch of disk operations is done, or failed.
    Disk {
        /// Which one.
        batch: BatchId,
        /// Whether all of it is durable.
        result: Result<(), DiskError>,
    },
}

/// A request on a client's stream of watches. Streams need no opening.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StreamRequest {
    /// From now on the stream belongs to the user of this token.
    Identify(String),
    /// A watch.
    Create(WatchRequest),
    /// An end of one.
    Cancel(WatchId),
    /// Asks for a progress notification. The member sends it once the stream's watches have all
    /// events up to the store's revision.
    Progress,
    /// So many bytes more. A stream begins with none; what was sent is to be given back here, by
    /// its [size](WatchResponse::size), once it has left the driver's memory.
    Room(u64),
    /// Nothing more: the client is gone.
    Close,
}

/// A response on a stream of watches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamResponse {
    /// The member that says it.
    pub member: NodeId,
    /// Its term, as far as it is durable: at one member it never goes back.
    pub term: Term,
    /// The response itself.
    pub response: WatchResponse,
}

/// An output of a member, which its driver has to carry out.
#[derive(Clone, Debug)]
pub enum Output {
    /// Send to another member.
    Send(PeerMessage),
    /// Answer a client.
    Reply {
        /// Which request.
        token: RequestToken,
        /// The answer.
        result: Result<Response, Error>,
    },
    /// Tell a client's stream of watches.
    Watch {
        /// Which one.
        stream: StreamId,
        /// The response. An error ends the stream, and all its watches.
        result: Result<StreamResponse, Error>,
    },
    /// (Re)start a timer: from now on, for its full time.
    SetTimer(Timer),
    /// Carry these operations out in order, then hand in [`Input::Disk`]. One batch is under way
    /// at a time.
    Disk {
        /// Its name.
        batch: BatchId,
        /// The operations. Once the last one is done, all of them are durable.
        operations: Vec<DiskOp>,
    },
    /// The content of the disk is no longer known, and this member does nothing more. Stop it; a
    /// restart reads the disk anew.
    Halt(HaltReason),
}

/// A message between members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PeerMessage {
    /// Consensus.
    Raft {
        /// The message.
        message: Message,
        /// The payload of each entry that it announces; for a snapshot the manifest of the store.
        payloads: Vec<Bytes>,
    },
    /// A follower passes a client's write on to its leader.
    Propose {
        /// The follower.
        from: NodeId,
        /// The leader, as far as the follower knows.
        to: NodeId,
        /// In which term: the leader of another one does not take it.
        term: Term,
        /// Identifies the message, so that the leader ignores a second copy.
        ticket: Ticket,
        /// The encoded request; empty if the follower wants another entry, whatever it is.
        payload: Bytes,
    },
    /// A question about a lease that only the leader can answer, or its answer.
    Lease {
        /// The sender.
        from: NodeId,
        /// The receiver.
        to: NodeId,
        /// The follower's number of the question.
        question: u64,
        /// The message itself.
        message: LeaseMessage,
    },
    /// A follower passes on what only its leader can do. In term 0, which has no leader, it is a
    /// [`FirstStartMessage`](crate::FirstStartMessage).
    Ask {
        /// The follower.
        from: NodeId,
        /// The leader, as far as the follower knows.
        to: NodeId,
        /// In which term: the leader of another one does not take it.
        term: Term,
        /// Identifies the message, so that the leader ignores a second copy.
        ticket: Ticket,
        /// The encoded request.
        payload: Bytes,
    },
    /// The leader refuses what was passed on to it.
    Refuse {
        /// The leader.
        from: NodeId,
        /// The follower.
        to: NodeId,
        /// That of the ticket.
        number: u64,
        /// Why.
        error: Error,
    },
    /// A message from store to store.
    Store {
        /// The sender.
        from: NodeId,
        /// The receiver.
        to: NodeId,
        /// The message itself.
        message: StoreMessage,
    },
}

impl PeerMessage {
    /// The member that sent it.
    #[must_use]
    pub fn from(&self) -> NodeId {
        match self {
            PeerMessage::Raft { message, .. } => message.from,
            PeerMessage::Propose { from, .. }
            | PeerMessage::Lease { from, .. }
            | PeerMessage::Ask { from, .. }
            | PeerMessage::Refuse { from, .. }
            | PeerMessage::Store { from, .. } => *from,
        }
    }

    /// The member that it is for.
    #[must_use]
    pub fn to(&self) -> NodeId {
        match self {
            PeerMessage::Raft { message, .. } => message.to,
            PeerMessage::Propose { to, .. }
            | PeerMessage::Lease { to, .. }
            | PeerMessage::Ask { to, .. }
            | PeerMessage::Refuse { to, .. }
            | PeerMessage::Store { to, .. } => *to,
        }
    }
}

/// Why a member does nothing more.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum HaltReason {
    /// The disk failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// A snapshot that has just been received cannot be opened.
    #[error("the snapshot that was received cannot be opened: {0}")]
    Snapshot(#[from] quorate_mvcc::OpenError),
    /// Of the store, more is damaged than what others could help with while it is open.
    #[error("the store is damaged beyond repair while it is open ({0})")]
    Unrepairable(Damage),
    /// The store is damaged, there is no other member, and nothing else on the disk has the record.
    #[error(
        "the store is damaged ({0}): neither the log nor an older snapshot has it, and there is no \
         other member to repair it from; 'quorate store verify' lists what is damaged; restore the \
         data directory from a backup"
    )]
    NoCopy(Damage),
    /// The member's log is empty, though this other member knows that it has run before.
    #[error(
        "this member has already been bootstrapped, as member {:x} knows, but its data are gone: it \
         has forgotten its votes and the writes that it acknowledged",
        .0.0
    )]
    AlreadyStarted(NodeId),
}

/// The timers that a driver keeps for a member. Setting one again replaces it, even if it has fired
/// and [`Input::Timer`] was not handed in yet: leases rest on that.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Timer {
    /// Consensus's of this name: [`Config::election_timeout_ns`](crate::Config::election_timeout_ns),
    /// never less.
    Election,
    /// Consensus's of this name: random, at most an election timeout.
    Jitter,
    /// Consensus's of this name.
    Heartbeat,
    /// Gives up and repeats what waits for too long; a fraction of the retry time.
    Housekeeping,
    /// Looks after the store: some tenth of a second.
    Upkeep,
    /// Goes on with a hash that is being taken, or what a compaction has left to do, so that the
    /// space is free soon: a small part of [`Timer::Upkeep`].
    Compaction,
    /// Lets watches that are behind read on: about a millisecond, in which others have their turn.
    Watches,
}
