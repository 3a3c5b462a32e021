//! Decides whether a login that is applied now is recent enough for its token to be learned.
//!
//! An entry has no time, and a token's TTL begins at each member when that applies the entry. A
//! member that replays its log, or was cut off, paused or blocked, would give tokens that have long
//! expired a new life. So it learns none until it has applied a fresh read index. Their owners log in
//! again.

use quorate_raft::LogIndex;

use crate::core::Core;
use crate::requests::read_index::{Read, Reads};
use crate::time::Time;

/// A member may be out of step for this part of a token's TTL, by which the token lives longer.
const TTL_DIVISOR: u64 = 10;
/// With a short TTL it may be so for this many election timeouts, so that a failover costs no login.
const ELECTION_TIMEOUTS: u64 = 3;

#[derive(Debug, Default)]
pub(crate) struct TokenFreshness {
    /// When the member last had a leader, and applied entries or had none to apply. `None` while it
    /// waits for a [`Read::CatchUp`].
    in_step_at: Option<Time>,
    applied: LogIndex,
}

impl TokenFreshness {
    pub(crate) fn learns_tokens(&self) -> bool {
        self.in_step_at.is_some()
    }

    pub(crate) fn caught_up(&mut self, now: Time) {
        self.in_step_at = Some(now);
    }

    /// Before each input: catches up anew if the member has been out of step for too long.
    pub(crate) fn advance_clock(&mut self, core: &Core, reads: &mut Reads) {
        let failover_ns = core.config.election_timeout_ns.saturating_mul(ELECTION_TIMEOUTS);
        let limit_ns = failover_ns.max(core.config.auth_token_ttl_ns / TTL_DIVISOR);
        if self.in_step_at.take_if(|at| at.after(limit_ns) < core.now).is_some() {
            reads.push(Read::CatchUp);
        }
    }

    /// After each input.
    pub(crate) fn update(&mut self, core: &Core) {
        let raft = &core.consensus.raft;
        let before = std::mem::replace(&mut self.applied, core.state.applied);
        let keeps_up = self.applied > before || self.applied == raft.commit();
        if keeps_up && raft.leader().is_some() && self.learns_tokens() {
            self.in_step_at = Some(core.now);
        }
    }
}
