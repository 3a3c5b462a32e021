//! Alarms: replicated warnings about a member, which stay active until a client disarms them.

use quorate_raft::NodeId;

/// The kinds of alarm.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum AlarmKind {
    /// The member has no space left for writes (etcd's `NOSPACE`).
    NoSpace,
    /// The member's state differs from its peers' (etcd's `CORRUPT`).
    Corrupt,
}

/// An alarm of one member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Alarm {
    /// The affected member.
    pub member: NodeId,
    /// Its kind.
    pub kind: AlarmKind,
}

/// A request about alarms. The response has the alarms that it listed, raised or disarmed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum AlarmRequest {
    /// Lists the active alarms, optionally of one kind only.
    List(Option<AlarmKind>),
    /// Raises an alarm, unless it is active.
    Activate(Alarm),
    /// Clears an alarm.
    Disarm(Alarm),
}
