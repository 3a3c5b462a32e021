//! A call under way: what its client has sent, what it waits for, and what it has done so far.

use std::collections::VecDeque;

use quorate_drill_kit::Checked;
use quorate_drill_kit::verdict::require;
use quorate_member::calls::Readiness;
use quorate_member::{Error, RequestToken, StreamResponse};
use quorate_mvcc::{KeyValue, Revision, StreamId};
use quorate_raft::LogIndex;

use crate::call_task::{Method, Task};
use crate::harness::Cluster;

/// What a client sends.
#[derive(Clone, Debug)]
pub(super) struct Invocation {
    pub(super) node: usize,
    pub(super) method: Method,
    pub(super) credential: Option<String>,
    pub(super) needs_leader: bool,
    /// Whether a login's token is to be signed.
    pub(super) signs: bool,
}

pub(super) struct Call {
    pub(super) id: u64,
    pub(super) invocation: Invocation,
    pub(super) conduct: Conduct,
    /// After how many more turns its task gets no processor.
    pub(super) stalls_after: Option<u32>,
    pub(super) task: Task,
    pub(super) wait: Wait,
    pub(super) stream: Option<StreamId>,
    pub(super) responses: VecDeque<Result<StreamResponse, Error>>,
    /// The time of its last turn, and how many it has had then.
    pub(super) turns: (u64, u32),
}

pub(super) enum Wait {
    Turn,
    Answer(RequestToken),
    Response,
    Pause { until: u64, until_leader: bool },
    Space,
}

impl Call {
    pub(super) fn is_stalled(&self) -> bool {
        self.stalls_after == Some(0)
    }

    /// `what` describes the call's mistake, as a sentence without its subject.
    pub(super) fn require(
        &self,
        holds: bool,
        case: &str,
        what: impl FnOnce() -> String,
    ) -> Checked {
        let Invocation { node, method, .. } = &self.invocation;
        require(holds, case, || {
            format!("{} at n{node} {}\ncall {}", method.name(), what(), self.id)
        })
    }

    pub(super) fn is_late(&self, cluster: &Cluster) -> bool {
        cluster.now - self.conduct.began_at >= cluster.nodes[0].config.request_timeout_ns
    }
}

/// What the checks remember of a call.
#[derive(Debug, Default)]
pub(super) struct Conduct {
    pub(super) began_at: u64,
    /// Since when the drill has not stalled it.
    pub(super) running_since: u64,
    /// The last entry that any member had applied at its beginning, and the last that its own had.
    pub(super) committed: LogIndex,
    pub(super) applied: LogIndex,
    /// The last entry that its member had applied at its last visit.
    pub(super) visited: Option<LogIndex>,
    /// Whether its member had not caught up at its beginning.
    pub(super) is_starting: bool,
    pub(super) had_stalled_disk: bool,
    pub(super) was_stalled: bool,
    pub(super) has_left: bool,
    pub(super) has_freed_space: bool,
    pub(super) turns: u32,
    pub(super) has_leader: bool,
    pub(super) has_lacked_leader: bool,
    /// The refusal of its last request, and how many of its requests were refused.
    pub(super) refusal: Option<Error>,
    pub(super) refusals: u32,
    pub(super) lock: LockConduct,
}

impl Conduct {
    pub(super) fn begin_turn(&mut self, readiness: Readiness) {
        self.turns += 1;
        self.has_leader = readiness.has_leader;
        self.has_lacked_leader |= !readiness.has_leader;
    }
}

/// What the checks remember of a call about the name.
#[derive(Debug, Default)]
pub(super) struct LockConduct {
    pub(super) requests: u32,
    /// Whether its last request was a write for its client.
    pub(super) is_writing: bool,
    /// The revision of its last successful write.
    pub(super) last_write: Option<Revision>,
    pub(super) is_granted: bool,
    /// An observer's last value, and whether it has sent a request since.
    pub(super) told: Option<(KeyValue, bool)>,
}

impl LockConduct {
    pub(super) fn has_written(&self) -> bool {
        self.last_write.is_some()
    }
}
