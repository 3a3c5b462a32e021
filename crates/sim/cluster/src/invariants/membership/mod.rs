//! Invariants of membership changes.

pub(super) mod configuration_from_log;
pub(super) mod learner_promotion;
pub(super) mod no_disjoint_quorums;
pub(super) mod one_pending_configuration;
pub(super) mod refusal_has_cause;
pub(super) mod removal_keeps_quorum;
pub(super) mod removed_if_committed;
