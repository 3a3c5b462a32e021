//! Invariants of elections and log replication.

pub(super) mod candidate_term_not_in_log;
pub(super) mod committed_is_durable;
pub(super) mod follows_proof;
pub(super) mod follows_specification;
pub(super) mod generic_safety;
pub(super) mod inflight_limits;
pub(super) mod leader_has_quorum;
pub(super) mod message_term_is_durable;
pub(super) mod monotonic_match_index;
pub(super) mod quorum_has_committed;
pub(super) mod snapshot_consistent;
