//! The store on a disk: its answers, its durability, and how it detects damage.

mod blocked_watches;
mod crash;
mod damage;
mod format_stability;
mod interrupted_merges;
mod local_repair;
mod resource_bounds;
mod slow_reads;
mod snapshot_scrubber;
mod snapshot_transfer;
mod support;
