//! The drills of `quorate-raft`, and the [`harness`] that they share with its tests.
//!
//! In a whole cluster a missing message looks like a lost one, and a needless one like a retry. A
//! drill controls the network, the disks and the timers of a few bare Rafts, so it can tell.
//!
//! | modules | what they bound |
//! | --- | --- |
//! | `harness` | the contract with the driver, and the safety of the group |
//! | `promises` | the answers, messages and timers of one member, by the events that it has had |
//! | `calm`, `endurance` | the time and the traffic of a group whose faults have ended |
//! | `batches` | what a driver may lose if it polls late |
//!
//! `steps` and `stand_in` draw what happens. The API may change with any release.

/// Fails with this case and this text unless the condition holds.
macro_rules! ensure {
    ($holds:expr, $case:literal, $($text:tt)+) => {{
        let holds: bool = $holds;
        if !holds {
            return Err(quorate_drill_kit::verdict::breach($case, format!($($text)+)));
        }
    }};
}

mod batches;
mod calm;
mod cluster;
mod endurance;
mod events;
#[doc(hidden)]
pub mod group_rules;
#[doc(hidden)]
pub mod harness;
mod phrases;
mod promises;
mod setting;
mod stand_in;
mod steps;

use quorate_drill_kit::Component;

/// The drills of `quorate-raft`.
pub const COMPONENT: Component = Component {
    name: "raft",
    invariant: "RaftDuties",
    statement: "Raft is safe, keeps its limits, and makes progress without needless waits or \
        traffic",
    run: steps::run,
};
