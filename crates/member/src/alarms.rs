//! Alarms: replicated warnings about a member, which stay active until a client disarms them.

use std::collections::BTreeSet;

use quorate_proto::etcdserverpb as pb;
use quorate_raft::NodeId;

use crate::wire::Malformed;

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

/// The alarms that are active.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Alarms(BTreeSet<Alarm>);

impl Alarms {
    /// The active alarms in ascending order, optionally of one kind only.
    pub fn list(&self, kind: Option<AlarmKind>) -> impl Iterator<Item = Alarm> {
        self.0.iter().copied().filter(move |alarm| kind.is_none_or(|kind| alarm.kind == kind))
    }

    /// Whether `alarm` is active.
    #[must_use]
    pub fn is_active(&self, alarm: Alarm) -> bool {
        self.0.contains(&alarm)
    }

    pub(crate) fn apply(&mut self, request: AlarmRequest) -> Vec<Alarm> {
        match request {
            AlarmRequest::List(kind) => self.list(kind).collect(),
            AlarmRequest::Activate(alarm) => {
                self.0.insert(alarm);
                vec![alarm]
            }
            AlarmRequest::Disarm(alarm) => self.0.take(&alarm).into_iter().collect(),
        }
    }

    pub(crate) fn encode(&self) -> Vec<pb::AlarmMember> {
        self.0.iter().copied().map(to_member).collect()
    }

    pub(crate) fn decode(alarms: &[pb::AlarmMember]) -> Option<Alarms> {
        let decoded = alarms.iter().map(|alarm| {
            Some(Alarm { member: NodeId(alarm.member_id), kind: from_type(alarm.alarm).ok()?? })
        });
        decoded.collect::<Option<_>>().map(Alarms)
    }
}

/// An alarm as etcd's message.
#[must_use]
pub fn to_member(alarm: Alarm) -> pb::AlarmMember {
    pb::AlarmMember { member_id: alarm.member.0, alarm: to_type(alarm.kind) }
}

/// A request as etcd's message.
#[must_use]
pub fn from_request(request: AlarmRequest) -> pb::AlarmRequest {
    use pb::alarm_request::AlarmAction;
    let (action, member, kind) = match request {
        AlarmRequest::List(kind) => (AlarmAction::Get, NodeId(0), kind),
        AlarmRequest::Activate(alarm) => (AlarmAction::Activate, alarm.member, Some(alarm.kind)),
        AlarmRequest::Disarm(alarm) => (AlarmAction::Deactivate, alarm.member, Some(alarm.kind)),
    };
    let alarm = kind.map_or(pb::AlarmType::None as i32, to_type);
    pb::AlarmRequest { action: action as i32, member_id: member.0, alarm }
}

/// The request in etcd's message.
///
/// # Errors
/// If it names an action or a kind that the API does not define, or none where one is needed.
pub fn to_request(request: &pb::AlarmRequest) -> Result<AlarmRequest, Malformed> {
    use pb::alarm_request::AlarmAction;
    let malformed = |part, value| Malformed::Alarm { part, value };
    let action =
        AlarmAction::try_from(request.action).map_err(|_| malformed("action", request.action))?;
    let kind = from_type(request.alarm).map_err(|value| malformed("type", value))?;
    let alarm = || {
        let kind = kind.ok_or(malformed("type", request.alarm))?;
        Ok(Alarm { member: NodeId(request.member_id), kind })
    };
    match action {
        AlarmAction::Get => Ok(AlarmRequest::List(kind)),
        AlarmAction::Activate => alarm().map(AlarmRequest::Activate),
        AlarmAction::Deactivate => alarm().map(AlarmRequest::Disarm),
    }
}

fn to_type(kind: AlarmKind) -> i32 {
    let kind = match kind {
        AlarmKind::NoSpace => pb::AlarmType::Nospace,
        AlarmKind::Corrupt => pb::AlarmType::Corrupt,
    };
    kind as i32
}

/// `Ok(None)` is etcd's `NONE`.
fn from_type(kind: i32) -> Result<Option<AlarmKind>, i32> {
    match pb::AlarmType::try_from(kind) {
        Ok(pb::AlarmType::None) => Ok(None),
        Ok(pb::AlarmType::Nospace) => Ok(Some(AlarmKind::NoSpace)),
        Ok(pb::AlarmType::Corrupt) => Ok(Some(AlarmKind::Corrupt)),
        Err(_) => Err(kind),
    }
}
