//! The nodes of a simulated cluster: members of quorate, and the clients that ask them.
//!
//! The first nodes are the members. Then come the spares, which may become members, and the schedule's
//! clients. A prober follows for each member and each spare, and asks everything of it once the faults are
//! over. The last nodes are the lockers, the operator, if there is anything for it to do, and the watchers.
//! [`run`](crate::run) connects the nodes to the world.

mod administration;
mod asking;
mod authority;
mod client;
mod confirmation;
mod disks;
mod grounds;
mod locker;
mod login;
mod member;
mod message;
mod milestones;
mod moments;
mod operator;
pub(crate) mod refusals;
mod relief;
pub(crate) mod settings;
mod streams;
mod trace_message;
mod translate;
mod watcher;
pub(crate) mod wording;

use serde_json::Value;

use crate::engine::{Cause, LocalTime, Nanos, Step, System};

pub use client::ClientCounts;
pub(crate) use client::{ClientNode, FIRST_PROBE_KEY};
pub(crate) use confirmation::Confirmation;
pub(crate) use disks::{
    directory, doubtful, exposed, harmful_rot, is_set_aside, log_is_durable, rot_to_repair,
};
pub(crate) use locker::{Company, LockerNode, Loss};
#[cfg(test)]
pub(crate) use member::Answer;
pub(crate) use member::{
    Activity, HEARTBEAT_TIMER, MemberNode, Parcel, Reply, RequestKind, from_timer_id, to_node,
    to_raft_id, to_time,
};
pub use message::Message;
pub(crate) use operator::{FALSE_ALARM, OperatorNode, Surroundings};
pub(crate) use settings::MAX_REQUEST_BYTES;
pub(crate) use settings::store_segment_bytes;
pub use streams::{Connection, Frame};
pub(crate) use watcher::{Around, WatcherNode};

/// While clients may not write, they look again after this time whether they may.
pub(crate) const PAUSE: Nanos = Nanos::from_millis(100);

/// A node of the cluster's world.
#[derive(Debug)]
pub(crate) enum ClusterNode {
    /// A member.
    Member(Box<MemberNode>),
    /// A client.
    Client(Box<ClientNode>),
    /// The operator.
    Operator(Box<OperatorNode>),
    /// A watcher.
    Watcher(Box<WatcherNode>),
    /// A locker.
    Locker(Box<LockerNode>),
}

impl ClusterNode {
    pub(crate) fn describe(&self) -> Value {
        match self {
            ClusterNode::Member(member) => member.describe(),
            ClusterNode::Client(client) => client.describe(),
            ClusterNode::Operator(operator) => operator.describe(),
            ClusterNode::Watcher(watcher) => watcher.describe(),
            ClusterNode::Locker(locker) => locker.describe(),
        }
    }

    /// What is wrong with an answer that this node got or gave, if something is.
    pub(crate) fn wrong_answer(&self) -> Option<&str> {
        match self {
            ClusterNode::Client(client) => client.wrong_answer.as_deref(),
            ClusterNode::Watcher(watcher) => watcher.asking.wrong_answer.as_deref(),
            ClusterNode::Locker(locker) => locker.wrong_answer(),
            ClusterNode::Member(member) => member.wrong_answer.as_deref(),
            ClusterNode::Operator(_) => None,
        }
    }
}

/// A world in which a cluster lives.
pub(crate) trait ClusterWorld: System<Node = ClusterNode, Message = Message> {}

impl<S: System<Node = ClusterNode, Message = Message>> ClusterWorld for S {}

/// Clients have a perfect clock: what it shows, less its beginning, is the world's time.
pub(crate) fn world_time(now: LocalTime) -> quorate_history::Time {
    quorate_history::Time(now.since(LocalTime::EPOCH).as_nanos())
}

/// Whether a step began a new life of its node.
pub(crate) fn is_boot(step: &Step) -> bool {
    matches!(step.cause, Cause::Boot { .. })
}
