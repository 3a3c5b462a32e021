//! Chooses the connection that makes way for a new one when a member has as many as it can take.
//!
//! Only an idle connection is evicted, which costs its client no more than a reconnect. It belongs
//! to the address that has the most, and never to one that has fewer than the newcomer's.

use std::collections::BTreeMap;

/// Among equals, a connection is safe for this long after its last call. They would otherwise
/// evict each other before they get to make one.
const MIN_IDLE_NS: u64 = 1_000_000_000;

/// A client's connection.
#[derive(Clone, Copy, Debug)]
pub struct OpenConnection<A> {
    /// Where it comes from.
    pub address: A,
    /// For how long it has had neither a call nor an unread answer; `None` if it has one.
    pub idle_ns: Option<u64>,
}

/// The position of the connection to close for a new one from this address.
pub fn connection_to_evict<A: Copy + Ord>(
    open: &[OpenConnection<A>],
    newcomer: A,
) -> Option<usize> {
    let mut counts = BTreeMap::<A, usize>::new();
    for connection in open {
        *counts.entry(connection.address).or_default() += 1;
    }
    let own = counts.get(&newcomer).copied().unwrap_or(0);
    let candidates = open.iter().enumerate().filter_map(|(position, connection)| {
        let count = counts[&connection.address];
        let idle_ns = connection.idle_ns?;
        let may_go = count > own + 1 || count >= own && idle_ns >= MIN_IDLE_NS;
        may_go.then_some((count, idle_ns, position))
    });
    candidates.max().map(|(.., position)| position)
}
