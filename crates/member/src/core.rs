//! The state that every feature of a member may look at: its part in consensus, and what it has applied.

use quorate_mvcc::{Budget, Store};
use quorate_raft::{Configuration, LogIndex};

use crate::cluster_state::ClusterState;
use crate::config::{Config, Time};
use crate::consensus::Consensus;
use crate::request::{Response, ResponseBody};

#[derive(Debug)]
pub(crate) struct Core {
    pub(crate) config: Config,
    /// Time since the start.
    pub(crate) now: Time,
    /// Whether changes of the members are refused if they may leave no quorum.
    pub(crate) is_reconfiguration_strict: bool,
    /// How much each kind of long work may do in one step. Never zero.
    pub(crate) step_limit: u64,
    pub(crate) consensus: Consensus,
    pub(crate) state: AppliedState,
}

/// The state that the applied entries have led to.
#[derive(Debug)]
pub(crate) struct AppliedState {
    pub(crate) store: Store,
    /// Alarms, users and roles, members.
    pub(crate) cluster: ClusterState,
    /// Both reflect all entries up to here.
    pub(crate) applied: LogIndex,
    /// The member's first read index of its own was confirmed and is applied.
    pub(crate) is_caught_up: bool,
}

impl Core {
    /// The budget for a step of one kind of long work, which begins now. Each kind takes its own, so that
    /// none starves another.
    pub(crate) fn budget(&self) -> Budget {
        self.state.store.budget(self.step_limit)
    }

    /// The answer to a client, of this member and its durable term.
    pub(crate) fn response(&self, body: ResponseBody) -> Response {
        let term = self.consensus.raft.view().durable.term;
        Response { member: self.config.id, term, body }
    }

    /// Whether the store takes more than it may.
    pub(crate) fn is_full(&self) -> bool {
        self.config.quota_bytes.is_some_and(|quota| self.state.store.taken_bytes() > quota)
    }

    /// The bytes in memory that the disk has not taken yet. Those that the store gathers before it writes
    /// do not count.
    pub(crate) fn unwritten_bytes(&self) -> u64 {
        let gathers = u64::from(self.config.store.flush_bytes);
        let of_store = self.state.store.unwritten_bytes().saturating_sub(gathers);
        self.consensus.journal.unwritten_bytes() + of_store
    }
}

impl AppliedState {
    /// The members as of the entry that was applied last, and the configuration that a request led to.
    pub(crate) fn members(&self, configuration: &Configuration) -> ResponseBody {
        ResponseBody::Members {
            revision: self.store.revision(),
            configuration: configuration.clone(),
            members: self.cluster.members().cloned().collect(),
        }
    }
}
