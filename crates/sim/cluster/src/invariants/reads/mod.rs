//! Invariants of linearizable reads: ReadIndex and read leases.

pub(super) mod fresh_request_ids;
pub(super) mod lease_exclusion;
pub(super) mod no_stale_reads;
pub(super) mod read_index_confirmed;
