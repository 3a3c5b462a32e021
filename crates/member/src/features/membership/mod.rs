//! Membership beyond Raft's rules: announcements, and the checks of first starts and of changes.

pub(crate) mod empty_disk_check;
pub(crate) mod publish_attributes;
pub(crate) mod strict_reconfiguration;
