//! Membership beyond Raft's rules: announcements, and the checks of first starts and of changes.

pub(crate) mod announcements;
pub(crate) mod first_start;
pub(crate) mod strict_reconfiguration;
