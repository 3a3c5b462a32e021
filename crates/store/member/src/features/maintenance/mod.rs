//! Background work: compaction, scrubbing and repair, the quota, and the comparison of hashes.

pub(crate) mod auto_compaction;
pub(crate) mod hash_check;
pub(crate) mod local_log_scrub_and_repair;
pub(crate) mod log_repair_from_peers;
pub(crate) mod quota;
mod scrub_pace;
pub(crate) mod store_compaction_and_repair;
