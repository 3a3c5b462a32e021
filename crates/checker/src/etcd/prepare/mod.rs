//! Indexes a history by key and revision, and collects the facts about its leases and watches.
//! The two trackers collect the same facts incrementally, for the streaming check.

pub(super) mod indexed_history;
pub(super) mod lease_lifetimes;
pub(super) mod lease_operations;
pub(super) mod streaming_lease_tracker;
pub(super) mod streaming_watch_tracker;
pub(super) mod watch_event_checks;
