//! The types that a member exchanges with its driver, its clients and its peers.

pub(crate) mod alarms;
pub(crate) mod damage_counters;
pub(crate) mod disk_reads;
pub(crate) mod error;
pub(crate) mod inputs_and_outputs;
pub(crate) mod leases;
pub(crate) mod log_comparison;
pub(crate) mod lost_entries;
pub(crate) mod members;
pub(crate) mod peer_store_messages;
pub(crate) mod renewals;
pub(crate) mod request;
pub(crate) mod work_counters;
