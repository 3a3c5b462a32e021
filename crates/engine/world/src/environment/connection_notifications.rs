//! Notifies interested processes when a connection to another node breaks or returns.
//!
//! Two nodes are connected while both processes run, and no fault blocks either direction.

use super::WorldState;
use crate::{Nanos, NodeId, TimerId};

/// The state of the connections that a process watches.
#[derive(Debug)]
pub(crate) struct ConnectionWatch {
    timer: TimerId,
    is_up: Vec<bool>,
    /// The changes that the process has not taken yet.
    pub(crate) changes: Vec<(NodeId, bool)>,
}

impl<M: Clone> WorldState<M> {
    pub(crate) fn watch_connections(&mut self, node: NodeId, timer: TimerId) {
        let is_up = vec![false; self.processes.len()];
        let watch = ConnectionWatch { timer, is_up, changes: Vec::new() };
        self.processes[node.index()].watch = Some(Box::new(watch));
        self.update_connections();
    }

    /// Notifies the watching processes. It is called whenever a process or a block begins or ends.
    pub(crate) fn update_connections(&mut self) {
        if self.processes.iter().all(|process| process.watch.is_none()) {
            return;
        }
        for (node, peer) in self.pairs().filter(|(node, peer)| node != peer) {
            let is_blocked =
                self.link(node, peer).is_blocked() || self.link(peer, node).is_blocked();
            let is_up = self.processes[peer.index()].running && !is_blocked;
            let Some(watch) = &mut self.processes[node.index()].watch else { continue };
            if std::mem::replace(&mut watch.is_up[peer.index()], is_up) != is_up {
                watch.changes.push((peer, is_up));
                let timer = watch.timer;
                self.set_timer(node, timer, Nanos::ZERO);
            }
        }
    }
}
