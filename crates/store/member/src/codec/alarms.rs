//! Converts alarms to and from etcd's messages.

use quorate_proto::etcdserverpb as pb;
use quorate_raft::NodeId;

use crate::api::alarms::{Alarm, AlarmKind, AlarmRequest};
use crate::codec::kv::Malformed;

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
pub(crate) fn from_type(kind: i32) -> Result<Option<AlarmKind>, i32> {
    match pb::AlarmType::try_from(kind) {
        Ok(pb::AlarmType::None) => Ok(None),
        Ok(pb::AlarmType::Nospace) => Ok(Some(AlarmKind::NoSpace)),
        Ok(pb::AlarmType::Corrupt) => Ok(Some(AlarmKind::Corrupt)),
        Err(_) => Err(kind),
    }
}
