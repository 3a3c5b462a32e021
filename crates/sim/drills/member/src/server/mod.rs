//! Drills of what the server asks of the core, and a simulated cluster's driver does not: etcd's
//! messages, logins, permissions, counters, backups, and the addresses of peers.
//!
//! `xtask/tests/repository/simulator_asks_what_server_asks.rs` fails if one of those is not simulated.

mod backups;
mod counters;
mod kv_messages;
mod logins;
mod peers;
mod peers_on_disk;
mod permissions;
mod random_requests;
mod requests;

use quorate_drill_kit::{Checked, Component, Drill};

pub(super) const COMPONENT: Component = Component {
    name: "server",
    invariant: "ServesItsDriver",
    statement: "a member's answers, counters, backups, logins and lists of peers follow from the \
        requests that it has got",
    run,
};

fn run(drill: &mut Drill) -> Checked {
    let subjects = [
        requests::run,
        requests::run,
        logins::run,
        permissions::run,
        peers::run,
        peers::run,
        peers_on_disk::run,
    ];
    drill.pick(&subjects)(drill)
}
