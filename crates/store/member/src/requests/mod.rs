//! Clients' requests that a member has not answered yet.

pub(crate) mod authentication;
pub(crate) mod forwarded_write_dedup;
pub(crate) mod large_reads;
pub(crate) mod leader_transfers;
pub(crate) mod lease_queries;
pub(crate) mod proposals;
pub(crate) mod read_index;
pub(crate) mod token_freshness;

use quorate_auth::Tokens;

use crate::requests::forwarded_write_dedup::AcceptedTickets;
use crate::requests::large_reads::Scans;
use crate::requests::leader_transfers::Transfers;
use crate::requests::proposals::Proposals;
use crate::requests::read_index::Reads;
use crate::requests::token_freshness::TokenFreshness;

#[derive(Debug)]
pub(crate) struct PendingRequests {
    /// Writes that go through the log.
    pub(crate) proposals: Proposals,
    /// Reads that are to be confirmed, or wait for an entry to be applied.
    pub(crate) reads: Reads,
    /// Reads that go on in steps.
    pub(crate) scans: Scans,
    /// Requests to hand leadership over.
    pub(crate) transfers: Transfers,
    /// The forwarded requests that this member has accepted as the leader.
    pub(crate) accepted_tickets: AcceptedTickets,
    /// The users who are logged in.
    pub(crate) tokens: Tokens,
    pub(crate) token_freshness: TokenFreshness,
}

impl PendingRequests {
    pub(crate) fn new(first_id: u64) -> PendingRequests {
        PendingRequests {
            proposals: Proposals::new(first_id),
            reads: Reads::new(first_id),
            scans: Scans::default(),
            transfers: Transfers::default(),
            accepted_tickets: AcceptedTickets::default(),
            tokens: Tokens::default(),
            token_freshness: TokenFreshness::default(),
        }
    }

    pub(crate) fn waiting(&self) -> usize {
        self.proposals.len() + self.reads.len() + self.scans.len() + self.transfers.len()
    }

    /// See [`Member::leftovers`](crate::Member::leftovers).
    pub(crate) fn leftovers(&self) -> impl Iterator<Item = (&'static str, usize)> {
        // Tickets and tokens outlast their requests, and have limits of their own.
        let PendingRequests {
            proposals,
            reads,
            scans,
            transfers,
            accepted_tickets: _,
            tokens: _,
            token_freshness: _,
        } = self;
        let own =
            [("writes", proposals.len()), ("scans", scans.len()), ("transfers", transfers.len())];
        own.into_iter().chain(reads.leftovers())
    }
}
