//! The features that a member builds on consensus and the applied state.
//!
//! A feature owns its data, reads the shared [`Core`](crate::core::Core), and queues
//! [`Actions`](crate::action_queue::Actions) for Raft and the driver. Snapshots and maintenance
//! also take `&mut Core`, to work on the files of the store and the journal. Leases use the queue
//! of pending reads, and they and watches look up auth tokens.

pub(crate) mod disk_stall;
pub(crate) mod leases;
pub(crate) mod maintenance;
pub(crate) mod membership;
pub(crate) mod snapshots;
mod standstill;
pub(crate) mod watches;
