//! What a member has got and done in one step, as the invariants see it.

use std::sync::Arc;

use quorate_engine::{Nanos, NodeId, WorldTime};
use quorate_member::{
    BatchId, DiskQueue, Error, HaltReason, PeerMessage, Reader, Recovery, Request, Response,
    StreamRequest, Ticket, Timer,
};
use quorate_mvcc::{Revision, StreamId, WatchResponse};
use quorate_oracle::etcd_model::Route;
use quorate_raft::{LogIndex, NodeId as RaftId, Term};
use quorate_spec::trace::{self, Detail, ServerId};
use quorate_vfs::{DiskOp, DiskPath};

use crate::nodes::calls::CallTurn;
use crate::nodes::member_disk::Waits;

/// A member's inputs and outputs in one step.
#[derive(Debug, Default)]
pub(crate) struct Activity {
    /// Nanoseconds elapsed on the member's clock. A fault that sets the clock back has no effect.
    pub(crate) now: u64,
    /// The last reading of the clock.
    pub(crate) reading: u64,
    /// The work done, by the store's meter.
    pub(crate) work: u64,
    /// Whether the member took the logins that it had not applied before the step for recent ones.
    pub(crate) learns_tokens: Option<bool>,
    /// The timer with which the step began.
    pub(crate) timer: Option<Timer>,
    /// The work whose reads began the step.
    pub(crate) reader: Option<Reader>,
    /// The request with which the step began.
    pub(crate) call: Option<Arc<Call>>,
    /// The turn that a client's call has had.
    pub(crate) call_turn: Option<Box<CallTurn>>,
    /// The clients that the budget has evicted, and for how long each has had unread answers.
    pub(crate) evictions: Vec<(NodeId, Nanos)>,
    /// The Raft message with which the step began.
    pub(crate) received: Option<trace::ServerEvent>,
    /// The Raft messages sent, with their receivers.
    pub(crate) sent: Vec<(ServerId, trace::Message)>,
    /// Those of `sent` that carry entries.
    pub(crate) sent_appends: Vec<SentAppend>,
    /// The other fields of `received`, and of each of `sent`.
    pub(crate) details: (Detail, Vec<Detail>),
    /// The forwarded change or transfer with which the step began.
    pub(crate) asked: Option<(RaftId, Term, Ticket)>,
    /// The leader's refusal of a forwarded request with which the step began.
    pub(crate) refusal: Option<Error>,
    /// The messages sent about clients' requests, which followers pass on to their leader.
    pub(crate) forwarded: Vec<PeerMessage>,
    /// The successful answers to clients.
    pub(crate) answers: Vec<Answer>,
    /// The revisions of the reads that began in this step and end in a later one.
    pub(crate) scans_begun: Vec<Revision>,
    /// All answers to clients.
    pub(crate) replies: Vec<Reply>,
    pub(crate) watch_responses: Vec<(StreamId, WatchResponse)>,
    pub(crate) watch_requests: Vec<(StreamId, StreamRequest)>,
    /// The batch submitted to the log's queue.
    pub(crate) submitted: Option<BatchId>,
    /// An operation in that batch that does not extend the log.
    pub(crate) housekeeping_in_log: Option<DiskOp>,
    /// The queue whose batch began the step.
    pub(crate) completed: Option<DiskQueue>,
    /// The entry for which the member has asked its driver to read.
    pub(crate) reads_for_entry: Option<LogIndex>,
    /// The reads that the member has made itself.
    pub(crate) waits: Waits,
    /// Whether it has asked a peer for its store, in any step since its start.
    pub(crate) has_wanted_store: bool,
    /// The first log entry that changed.
    pub(crate) changed_from: Option<LogIndex>,
    /// Whether a disk batch failed. Its writes may or may not be on the disk.
    pub(crate) batch_failed: bool,
    /// Why the member halts after this step.
    pub(crate) halted: Option<HaltReason>,
    /// The snapshots that the member found damaged at its start.
    pub(crate) unreadable: Vec<DiskPath>,
    /// Whether the member repaired its log at its start.
    pub(crate) repaired_log: bool,
    /// The member's report of its start, in that step.
    pub(crate) recovery: Option<Box<Recovery>>,
}

/// An Append message with at least one entry.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SentAppend {
    /// The receiver's node index.
    pub(crate) to: usize,
    pub(crate) entries: usize,
    /// The size of the entries' payloads.
    pub(crate) bytes: u64,
}

/// A successful answer to a client.
#[derive(Debug)]
pub(crate) struct Answer {
    pub(crate) is_linearizable_read: bool,
    pub(crate) term: Term,
    pub(crate) revision: i64,
    /// The last index that the member had applied when it answered.
    pub(crate) applied: LogIndex,
    /// The last index acknowledged to any client when the request arrived.
    pub(crate) acknowledged: LogIndex,
    /// Whether this ends a read in several steps, whose revision was checked when it began.
    pub(crate) ends_scan: bool,
}

/// A client's request, and the member's condition when it arrived.
#[derive(Debug)]
pub(crate) struct Call {
    pub(crate) request: Request,
    pub(crate) route: Route,
    /// Whether it is a renewal on a stream, whose answer may be ahead of what the member has applied.
    pub(crate) is_streamed: bool,
    /// `None` for the requests of a login, which need no credential.
    pub(crate) credential: Option<String>,
    /// The last index acknowledged to any client.
    pub(crate) acknowledged: LogIndex,
    pub(crate) applied: LogIndex,
    pub(crate) is_caught_up: bool,
    /// The member's clock, in nanoseconds.
    pub(crate) time: u64,
    pub(crate) world_time: WorldTime,
    /// The length of the member's queues.
    pub(crate) waiting: usize,
    /// Whether the member's store exceeded the quota.
    pub(crate) is_full: bool,
    /// Whether a server would allow the sender a status and a backup: see [`Member::authorize`].
    pub(crate) authorized: [Option<Result<(), Error>>; 2],
}

/// An answer, and the request that it is for.
#[derive(Debug)]
pub(crate) struct Reply {
    pub(crate) call: Arc<Call>,
    pub(crate) result: Result<Response, Error>,
}

impl Activity {
    /// The request with which the step began.
    pub(crate) fn request(&self) -> Option<&Request> {
        self.call.as_ref().map(|call| &call.request)
    }

    pub(crate) fn began_with(&self, call: &Arc<Call>) -> bool {
        self.call.as_ref().is_some_and(|arrived| Arc::ptr_eq(arrived, call))
    }

    pub(crate) fn clear(&mut self) {
        self.work = 0;
        self.learns_tokens = None;
        self.timer = None;
        self.reader = None;
        self.call = None;
        self.call_turn = None;
        self.evictions.clear();
        self.received = None;
        self.sent.clear();
        self.sent_appends.clear();
        self.details.0 = Detail::None;
        self.details.1.clear();
        self.forwarded.clear();
        self.asked = None;
        self.refusal = None;
        self.repaired_log = false;
        self.answers.clear();
        self.scans_begun.clear();
        self.replies.clear();
        self.watch_responses.clear();
        self.watch_requests.clear();
        self.submitted = None;
        self.housekeeping_in_log = None;
        self.completed = None;
        self.reads_for_entry = None;
        self.waits = Waits::default();
        self.changed_from = None;
        self.batch_failed = false;
        self.halted = None;
        self.unreadable.clear();
        self.recovery = None;
    }
}
