//! The [drills](quorate_drill_kit) of whole members, and the list of all components that have drills.
//!
//! Only quorate's own tests and simulator use this crate, and its API may change with any release.

mod clients;
mod damage;
mod harness;
mod maintenance;
mod membership;
mod server;

use quorate_drill_kit::Component;

/// A stored schedule finds its component by its place here, so another list needs a new format.
pub const COMPONENTS: &[Component] = &[
    clients::LEASES,
    clients::REQUESTS,
    quorate_mvcc_drills::COPIES,
    quorate_mvcc_drills::FILES,
    damage::RECOVERY,
    damage::REPAIR,
    maintenance::COMPONENT,
    membership::COMPONENT,
    quorate_raft_drills::COMPONENT,
    quorate_mvcc_drills::READS,
    server::COMPONENT,
    quorate_mvcc_drills::STORE,
    quorate_mvcc_drills::STORE_MEMORY,
    quorate_wal_drills::COMPONENT,
    quorate_mvcc_drills::WATCHES,
];
