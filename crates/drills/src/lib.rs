//! The [drills](quorate_drill) of whole members, and the list of all components that have drills.
//!
//! Only quorate's own tests and simulator use this crate, and its API may change with any release.

mod clients;
mod damage;
mod files;
mod maintenance;
mod member_checks;
mod member_harness;
mod membership;
mod reads;
mod server;
mod store;
mod store_harness;
mod store_memory;
mod watches;

use quorate_drill::Component;

/// A stored schedule finds its component by its place here, so another list needs a new format.
pub const COMPONENTS: &[Component] = &[
    clients::LEASES,
    clients::REQUESTS,
    files::COPIES,
    files::FILES,
    damage::RECOVERY,
    damage::REPAIR,
    maintenance::COMPONENT,
    membership::COMPONENT,
    quorate_raft_drills::COMPONENT,
    reads::COMPONENT,
    server::COMPONENT,
    store::COMPONENT,
    store_memory::COMPONENT,
    quorate_wal_drills::COMPONENT,
    watches::COMPONENT,
];
