//! Which seeds a campaign runs, in what order, and what their runs are called.

pub(super) mod run_name;
pub(super) mod seed_queue;
pub(super) mod shard;
pub(super) mod weight;
