//! Drills the [calls](quorate_member::calls) that a member serves for its clients.
//!
//! | file | what it tries |
//! | --- | --- |
//! | `served` | All calls at real members, which lag, lose their leader, refuse requests or restart. |
//! | `recipes` | The steps of locks and elections, against the reference model alone. |
//! | `old_tokens` | Logins while members lag in every way. |

mod faults;
mod old_tokens;
mod recipes;
mod served;

use quorate_drill_kit::Component;

use self::served::Workload;

pub(super) const CALLS: Component = Component {
    name: "calls",
    invariant: "ServesCalls",
    statement: "a call waits or fails only with a cause, tells the truth, and takes nothing from \
        another client",
    run: |drill| match drill.below(5) {
        0 => old_tokens::run(drill),
        1 | 2 => served::run(drill, Workload::Logins),
        _ => served::run(drill, Workload::Maintenance),
    },
};

pub(super) const LOCKS: Component = Component {
    name: "locks",
    run: |drill| match drill.below(4) {
        0 => recipes::run(drill),
        _ => served::run(drill, Workload::Locks),
    },
    ..CALLS
};
