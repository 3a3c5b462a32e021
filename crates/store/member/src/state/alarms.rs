//! The replicated set of active alarms.

use std::collections::BTreeSet;

use quorate_proto::etcdserverpb as pb;
use quorate_raft::NodeId;

use crate::api::alarms::{Alarm, AlarmKind, AlarmRequest};
use crate::codec::alarms::{from_type, to_member};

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
