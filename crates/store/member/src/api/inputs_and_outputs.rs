//! A member's inputs and outputs: all that its driver has to know.

use bytes::Bytes;
use quorate_mvcc::{Damage, StreamId, WatchId, WatchRequest, WatchResponse};
use quorate_raft::{LogIndex, Message, NodeId, Term};
use quorate_vfs::{DiskError, DiskOp};

use crate::api::disk_reads::{ReadBatch, ReadResults};
use crate::api::error::Error;
use crate::api::leases::LeaseMessage;
use crate::api::peer_store_messages::StoreMessage;
use crate::api::renewals::{RenewalRequest, RenewalResponse};
use crate::api::request::{Request, RequestToken, Response};

/// Names a batch of disk operations.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BatchId(pub u64);

/// The two queues of a member's disk. The driver carries their batches out independently, so that
/// the log waits for no other file, and they may complete in either order.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskQueue {
    /// Appends to the log, for which clients wait, and all that a start has to write.
    Log,
    /// The store's segments, the files of snapshots, and all removals.
    Store,
}

/// An input of a member.
#[derive(Clone, Debug)]
pub enum Input {
    /// Another member's message arrived.
    Peer(PeerMessage),
    /// A client's request arrived.
    Request {
        /// The driver's id of the request, which the answer carries.
        token: RequestToken,
        /// The token that the client was given when it logged in, if it did.
        credential: Option<String>,
        /// The request itself.
        request: Request,
    },
    /// A request arrived on a watch stream.
    Watch {
        /// The stream.
        stream: StreamId,
        /// The request itself.
        request: StreamRequest,
    },
    /// A request arrived on a stream of renewals.
    Renewals {
        /// The stream.
        stream: StreamId,
        /// The request itself.
        request: RenewalRequest,
    },
    /// A timer fired.
    Timer(Timer),
    /// A batch of disk operations is done, or failed.
    Disk {
        /// The batch.
        batch: BatchId,
        /// `Ok` if the whole batch is durable.
        result: Result<(), DiskError>,
    },
    /// A batch of reads is done.
    Reads(ReadResults),
}

/// A request on a client's stream of watches. Streams need no opening.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StreamRequest {
    /// From now on new watches need this token to be valid. Existing ones outlive it.
    Identify(String),
    /// Creates a watch.
    Create(WatchRequest),
    /// Cancels a watch.
    Cancel(WatchId),
    /// Asks for a progress notification. The member sends it once the stream's watches have all
    /// events up to the store's revision.
    Progress,
    /// Adds bytes of flow-control credit. A stream begins with none. The driver returns the
    /// [size](WatchResponse::size) of each response once that has left its memory.
    Room(u64),
    /// Closes the stream, because the client is gone or an error has ended it.
    Close,
}

/// A response on a stream of watches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StreamResponse {
    /// The member that responds.
    pub member: NodeId,
    /// The member's durable term, which never decreases.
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
        /// The request that is answered.
        token: RequestToken,
        /// The answer.
        result: Result<Response, Error>,
    },
    /// Send a response on a watch stream.
    Watch {
        /// The stream.
        stream: StreamId,
        /// The response. An error ends the stream, and all its watches. The member then ignores
        /// the stream's requests until [`StreamRequest::Close`].
        result: Result<StreamResponse, Error>,
    },
    /// Send an answer on a stream of renewals.
    Renewal {
        /// The stream.
        stream: StreamId,
        /// The answer. An error ends the stream, whose requests the member then ignores until
        /// [`RenewalRequest::Close`].
        result: Result<RenewalResponse, Error>,
    },
    /// Start a timer, or restart it with its full duration.
    SetTimer(Timer),
    /// Carry these operations out in order, then hand in [`Input::Disk`]. Each queue has one
    /// batch under way at a time.
    Disk {
        /// The queue that takes the batch.
        queue: DiskQueue,
        /// The batch's id.
        batch: BatchId,
        /// The operations. Once the last one is done, all of them are durable.
        operations: Vec<DiskOp>,
    },
    /// [Carry these reads out](ReadBatch::execute), then hand in [`Input::Reads`]. A step itself
    /// reads only [what is cached](quorate_vfs::ReadDisk::read_cached).
    Reads(ReadBatch),
    /// The member has halted, and ignores all further input. Stop it; a restart reads the disk
    /// anew.
    Halt(HaltReason),
}

/// A message between members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PeerMessage {
    /// A message of Raft.
    Raft {
        /// The message.
        message: Message,
        /// The payload of each entry that it announces; for a snapshot the manifest of the store.
        payloads: Vec<Bytes>,
    },
    /// A follower forwards a client's write to its leader.
    Propose {
        /// The follower.
        from: NodeId,
        /// The leader, as far as the follower knows.
        to: NodeId,
        /// The follower's term. The leader of any other term ignores the message.
        term: Term,
        /// Identifies the message, so that the leader ignores a second copy.
        ticket: Ticket,
        /// The encoded request; empty if the follower only needs a new index for a snapshot.
        payload: Bytes,
    },
    /// A lease query for the leader, or its answer.
    Lease {
        /// The sender.
        from: NodeId,
        /// The receiver.
        to: NodeId,
        /// The number that the follower gave the query.
        question: u64,
        /// The message itself.
        message: LeaseMessage,
    },
    /// A follower forwards a membership change or a leadership transfer. In term 0, which has no
    /// leader, this is a [`FirstStartMessage`](crate::FirstStartMessage) or a
    /// [`LogMessage`](crate::LogMessage).
    Ask {
        /// The follower.
        from: NodeId,
        /// The leader, as far as the follower knows.
        to: NodeId,
        /// The follower's term. The leader of any other term ignores the message.
        term: Term,
        /// Identifies the message, so that the leader ignores a second copy.
        ticket: Ticket,
        /// The encoded request.
        payload: Bytes,
    },
    /// The leader refuses a forwarded request.
    Refuse {
        /// The leader.
        from: NodeId,
        /// The follower.
        to: NodeId,
        /// The number of the request's ticket.
        number: u64,
        /// The reason.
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
    /// The sender.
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

    /// The receiver.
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

/// Why a member has halted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum HaltReason {
    /// The disk failed.
    #[error(transparent)]
    Disk(#[from] DiskError),
    /// A snapshot that has just been received cannot be opened.
    #[error("the snapshot that was received cannot be opened: {0}")]
    Snapshot(#[from] quorate_mvcc::OpenError),
    /// A segment is lost, and no peer has sent its store. The next start may find an older snapshot.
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
        "this member has already been bootstrapped, as member {:x} knows, but its data are gone: \
         it has forgotten its votes and the writes that it acknowledged",
        .0.0
    )]
    AlreadyStarted(NodeId),
    /// This member and a peer have different histories.
    #[error(
        "the log of member {:x} contradicts this member's at entry {}: members have started from \
         old copies of their directories or from empty ones, and have gone on without writes that \
         were acknowledged",
        .peer.0,
        .index.0
    )]
    Diverged {
        /// The peer.
        peer: NodeId,
        /// An entry about which the two differ.
        index: LogIndex,
    },
}

/// The timers that a driver keeps for a member. Setting a timer again replaces it, even if it has
/// fired and its [`Input::Timer`] is still queued. Read leases depend on that.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Timer {
    /// Raft's election timeout: at least
    /// [`Config::election_timeout_ns`](crate::Config::election_timeout_ns).
    Election,
    /// Raft's random delay before an election: at most one election timeout.
    Jitter,
    /// Raft's heartbeat interval.
    Heartbeat,
    /// Expires and retries pending requests: a fraction of the retry interval.
    Housekeeping,
    /// Runs periodic maintenance: about a tenth of a second.
    Upkeep,
    /// Continues long work, such as a compaction or a hash: a small fraction of [`Timer::Upkeep`].
    Compaction,
    /// Lets lagging watches catch up: about a millisecond, in which other inputs have their turn.
    Watches,
}

/// Names one forwarded write within a term.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Ticket {
    /// Identifies the follower's process, and changes with each restart.
    pub process: u64,
    /// Counts up, with gaps, within the process.
    pub number: u64,
}
