//! Membership beyond Raft's rules: announcements, the admission of peers, and the checks of first
//! starts and of changes.

pub(crate) mod admission;
pub(crate) mod announce_attributes;
pub(crate) mod first_start_check;
pub(crate) mod peer_logs;
pub(crate) mod strict_reconfiguration;
