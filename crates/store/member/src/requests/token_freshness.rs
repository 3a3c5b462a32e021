//! Decides whether a login that is applied now is recent enough for its token to be learned.
//!
//! An entry has no time, and a token's TTL begins at each member when that applies the entry. A
//! member that replays its log, or lags for any reason, would give tokens that have long expired a new
//! life. It cannot tell that it lags: a follower whose answers are lost still gets heartbeats.
//!
//! So it keeps asking for read indexes. Once it has applied one, each further entry was committed
//! after it asked. It learns tokens only while that was a short time ago, and the owners of the others
//! log in again.

use crate::config::Config;
use crate::core::Core;
use crate::requests::read_index::{Read, Reads};
use crate::time::Time;

/// A login may be as old as this part of a token's TTL, by which its token lives longer.
const TTL_DIVISOR: u64 = 10;
/// With a short TTL it may be as old as this many election timeouts, so that a failover costs no login.
const ELECTION_TIMEOUTS: u64 = 4;
/// How often a member asks within that age.
const QUESTIONS: u64 = 4;

#[derive(Debug, Default)]
pub(crate) struct TokenFreshness {
    /// When the member asked for the last read index that it has applied. `None` until the first,
    /// which it asks for at its start.
    confirmed_at: Option<Time>,
    is_asking: bool,
}

impl TokenFreshness {
    pub(crate) fn learns_tokens(&self, config: &Config, now: Time) -> bool {
        self.confirmed_at.is_some_and(|at| now <= at.after(max_age_ns(config)))
    }

    /// The member has applied a [`Read::CatchUp`].
    pub(crate) fn caught_up(&mut self, asked_at: Time) {
        *self = TokenFreshness { confirmed_at: Some(asked_at), is_asking: false };
    }

    /// Comes after each input, so that it does not take the last place from a request that arrives.
    pub(crate) fn ask_if_due(&mut self, core: &Core, reads: &mut Reads) {
        let interval_ns = max_age_ns(&core.config) / QUESTIONS;
        if !self.is_asking && self.confirmed_at.is_some_and(|at| at.after(interval_ns) < core.now) {
            self.is_asking = true;
            reads.push(Read::CatchUp(core.now));
        }
    }
}

fn max_age_ns(config: &Config) -> u64 {
    let failover_ns = config.election_timeout_ns.saturating_mul(ELECTION_TIMEOUTS);
    failover_ns.max(config.auth_token_ttl_ns / TTL_DIVISOR)
}
