//! Adds what a reader needs to a run's history: the faults, and the names of the clients.

use std::collections::BTreeSet;

use quorate_engine::{Fault, InjectedFault, WorldTime};
use quorate_history::{ClientId, EventKind, History, Time};
use serde_json::json;

use super::committed_log_as_watch;
use super::engine_adapter::AUTO_COMPACTION_CLIENT;
use crate::nodes::NodeKind;

pub(super) fn add_faults(history: &mut History, faults: Vec<InjectedFault>) {
    let events = faults.into_iter().map(|InjectedFault { fault, ended, restarts, .. }| {
        let mut described = json!(fault);
        described["ended_ns"] = json!(ended.map(WorldTime::as_nanos));
        if let Fault::PowerLoss { nodes, .. } = &fault.fault {
            let restart = |node| restarts.iter().find(|it| it.0 == node).map(|it| it.1.as_nanos());
            described["restarted_ns"] = nodes.iter().copied().map(restart).collect();
        }
        (Time(fault.at.as_nanos()), described)
    });
    history.insert_faults(events.collect());
}

/// A history's client has one request open at a time, so a watcher or a locker is several of them.
/// They all get its name in the trace.
pub(super) fn name_clients(history: &mut History) {
    let mut clients = BTreeSet::new();
    for event in history.events() {
        if let EventKind::Operation { client, .. } = event.kind {
            clients.insert(client);
        }
    }
    history.name_clients(clients.into_iter().map(|it| (it, name_of(it))).collect());
}

fn name_of(client: ClientId) -> String {
    match client {
        AUTO_COMPACTION_CLIENT => "automatic compaction".to_owned(),
        committed_log_as_watch::CLIENT => "the committed log".to_owned(),
        // Members have no names, and record only the writes that they make for their clients' calls.
        _ => NodeKind::of_client(client).name().unwrap_or_else(|| "a member's call".to_owned()),
    }
}
