//! The nodes of a simulated cluster: quorate's members and their clients.
//!
//! [`NodeKind::all`] has the order of their ids. After the faults, a prober sends its member every
//! kind of request. [`run`](crate::run) connects the nodes to the world.

mod alarm_recovery;
mod backup_reader;
pub(crate) mod call_frames;
mod call_history;
pub(crate) mod calls;
mod client_session;
mod coverage_marks;
mod fault_triggers;
pub(crate) mod held_states;
pub(crate) mod member_disk;
mod member_driver;
mod member_network;
pub(crate) mod member_settings;
mod message;
mod planted_mistakes;
mod renewal_streams;
pub(crate) mod replica_record;
mod request_translation;
pub(crate) mod state_features;
pub(crate) mod step_descriptions;
mod watch_streams;

mod admin_requests;
mod caller;
mod client;
mod knowledge;
mod locker;
mod login;
mod operator;
mod watcher;

use std::collections::BTreeSet;

use bytes::Bytes;
pub(crate) use caller::CallerNode;
pub use client::ClientCounts;
pub(crate) use client::{ClientNode, FIRST_PROBE_KEY};
pub(crate) use locker::{LockerNode, LostKey};
#[cfg(test)]
pub(crate) use member_driver::Answer;
pub(crate) use member_driver::{
    Activity, Call, MemberNode, Reply, SentAppend, from_timer_id, to_node, to_raft_id, to_time,
};
pub use message::{Connection, Frame, Message};
pub(crate) use operator::{FALSE_ALARM, OperatorContext, OperatorNode};
use quorate_engine::{LocalTime, Nanos, NodeId, System, View};
use quorate_history::{ClientId, Recorder};
use quorate_member::Member;
use quorate_mvcc::Reader;
use quorate_vfs::MemDisk;
pub(crate) use request_translation::{to_watch, to_watch_event};
use serde_json::Value;
pub(crate) use watcher::WatcherNode;

use crate::run_phase::Phase;
use crate::schedule::Schedule;

/// How often clients check whether a quiet phase is over.
pub(crate) const QUIET_POLL_INTERVAL: Nanos = Nanos::from_millis(100);

/// What a node is, with its index among those of its kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NodeKind {
    /// Founders come first, and then the spares, which may become members.
    Member,
    /// The schedule's clients come first, and then a prober for each member and spare.
    Client(usize),
    Locker(usize),
    Operator,
    Watcher(usize),
    Caller(usize),
}

impl NodeKind {
    /// The nodes of a run, by their ids.
    pub(crate) fn all(schedule: &Schedule) -> Vec<NodeKind> {
        let members = schedule.cluster.member_nodes() as usize;
        let mut nodes = vec![NodeKind::Member; members];
        nodes.extend((0..schedule.clients.len() + members).map(NodeKind::Client));
        nodes.extend((0..schedule.lockers.len()).map(NodeKind::Locker));
        nodes.extend((!schedule.operator.operations.is_empty()).then_some(NodeKind::Operator));
        nodes.extend((0..schedule.watchers.len()).map(NodeKind::Watcher));
        nodes.extend((0..schedule.callers.len()).map(NodeKind::Caller));
        nodes
    }

    /// The node that records its requests under this id.
    pub(crate) fn of_client(client: ClientId) -> NodeKind {
        if client >= call_history::FIRST_CLIENT {
            return NodeKind::Member;
        }
        let locker = locker::index_of(client).map(NodeKind::Locker);
        let watcher = watcher::index_of(client).map(NodeKind::Watcher);
        // The lockers' ids lie above the watchers'.
        locker.or(watcher).unwrap_or(NodeKind::Client(client.0 as usize))
    }

    /// The name of a node of a run that has these `nodes`.
    pub(crate) fn name_among(nodes: &[NodeKind], node: NodeId) -> String {
        nodes.get(node.index()).and_then(|kind| kind.name()).unwrap_or_else(|| node.to_string())
    }

    /// Its name in reports, traces and histories. A member is known by its id.
    pub(crate) fn name(self) -> Option<String> {
        match self {
            NodeKind::Member => None,
            NodeKind::Client(index) => Some(format!("client {index}")),
            NodeKind::Locker(index) => Some(format!("locker {index}")),
            NodeKind::Operator => Some("the operator".to_owned()),
            NodeKind::Watcher(index) => Some(format!("watcher {index}")),
            NodeKind::Caller(index) => Some(format!("caller {index}")),
        }
    }
}

/// A node of the cluster's world.
#[derive(Debug)]
pub(crate) enum ClusterNode {
    Member(Box<MemberNode>),
    Client(Box<ClientNode>),
    Operator(Box<OperatorNode>),
    Watcher(Box<WatcherNode>),
    Locker(Box<LockerNode>),
    Caller(Box<CallerNode>),
}

impl ClusterNode {
    pub(crate) fn as_member(&self) -> Option<&MemberNode> {
        if let ClusterNode::Member(member) = self { Some(member) } else { None }
    }

    pub(crate) fn describe(&self) -> Value {
        match self {
            ClusterNode::Member(member) => member.describe(),
            ClusterNode::Client(client) => client.describe(),
            ClusterNode::Operator(operator) => operator.describe(),
            ClusterNode::Watcher(watcher) => watcher.describe(),
            ClusterNode::Locker(locker) => locker.describe(),
            ClusterNode::Caller(caller) => caller.describe(),
        }
    }
}

/// The run's state that all kinds of clients share.
pub(crate) struct SharedState {
    pub(crate) phase: Phase,
    pub(crate) recorder: Recorder,
    pub(crate) counts: ClientCounts,
    /// The members that watchers and lockers ask. While faults strike, these include nodes outside
    /// the cluster, whose answers may be old, but not wrong.
    pub(crate) members: Vec<NodeId>,
    /// Whether an alarm is active that no prober has begun to clear.
    pub(crate) alarm_is_active: bool,
    /// The keys of lockers that died while they held their lock.
    pub(crate) left_behind: BTreeSet<Bytes>,
    /// The member whose state is [held open](held_states).
    pub(crate) held: Option<NodeId>,
    /// How often the present phase has begun again.
    pub(crate) probe_round: u32,
}

/// The engine's [`View`], for code that does not know the run's [`System`].
pub(crate) trait ClusterView {
    fn node(&self, node: NodeId) -> Option<&ClusterNode>;
    fn running(&self) -> Box<dyn Iterator<Item = (NodeId, &ClusterNode)> + '_>;
    fn disk(&self, member: NodeId) -> &MemDisk;
    fn local_time(&self, node: NodeId) -> LocalTime;
}

impl<S: System<Node = ClusterNode>> ClusterView for View<'_, S> {
    fn node(&self, node: NodeId) -> Option<&ClusterNode> {
        self.node(node)
    }

    fn running(&self) -> Box<dyn Iterator<Item = (NodeId, &ClusterNode)> + '_> {
        Box::new(self.running())
    }

    fn disk(&self, member: NodeId) -> &MemDisk {
        self.disk(member).expect("a member has a disk")
    }

    fn local_time(&self, node: NodeId) -> LocalTime {
        self.local_time(node)
    }
}

impl dyn ClusterView + '_ {
    pub(crate) fn member(&self, node: NodeId) -> Option<&MemberNode> {
        self.node(node)?.as_member()
    }

    /// The running members, also those outside the group.
    pub(crate) fn members(&self) -> impl Iterator<Item = (NodeId, &Member, &MemDisk)> {
        self.running().filter_map(|(id, node)| Some((id, &node.as_member()?.member, self.disk(id))))
    }

    pub(crate) fn stores(&self) -> impl Iterator<Item = (NodeId, Reader<'_>)> {
        self.members().map(|(node, member, disk)| (node, member.store().reader(disk)))
    }
}

/// Converts a client's time to world time. Clients have perfect clocks.
pub(crate) fn world_time(now: LocalTime) -> quorate_history::Time {
    quorate_history::Time(now.since(LocalTime::EPOCH).as_nanos())
}

/// The outcome of one attempt at an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Attempt {
    Answered,
    Refused,
    Unknown,
}
