//! Alarms are the same at all members, and survive snapshots and restarts.

use quorate_raft::NodeId;

use super::cluster_harness::Group;
use super::snapshots::{led, write_without};
use quorate_member::{Alarm, AlarmKind, AlarmRequest, Request, ResponseBody};

pub(super) const NO_SPACE: Alarm = Alarm { member: NodeId(2), kind: AlarmKind::NoSpace };
const CORRUPT: Alarm = Alarm { member: NodeId(3), kind: AlarmKind::Corrupt };

/// A member's answer to an alarm request.
pub(super) fn ask(group: &mut Group, at: usize, request: AlarmRequest) -> Vec<Alarm> {
    let token = group.ask(at, Request::Alarm(request));
    group.settle();
    match group.answer(token).expect("there is a leader").body {
        ResponseBody::Alarm { alarms, .. } => alarms,
        other => panic!("{other:?} answers no request about alarms"),
    }
}

#[test]
fn alarms_are_raised_and_ended_everywhere() {
    let mut group = led(3);
    assert_eq!(ask(&mut group, 1, AlarmRequest::Activate(NO_SPACE)), [NO_SPACE]);
    assert_eq!(ask(&mut group, 0, AlarmRequest::Activate(CORRUPT)), [CORRUPT]);
    assert_eq!(ask(&mut group, 2, AlarmRequest::List(None)), [NO_SPACE, CORRUPT]);
    assert_eq!(ask(&mut group, 2, AlarmRequest::List(Some(AlarmKind::Corrupt))), [CORRUPT]);
    assert_eq!(ask(&mut group, 2, AlarmRequest::Disarm(CORRUPT)), [CORRUPT]);
    assert_eq!(ask(&mut group, 1, AlarmRequest::Disarm(CORRUPT)), [], "it is not active any more");
    group.beat(0);
    for member in &group.members {
        assert_eq!(member.cluster_state().alarms().list(None).collect::<Vec<_>>(), [NO_SPACE]);
    }
}

#[test]
fn a_snapshot_holds_what_is_replicated_beside_the_keys() {
    let mut group = led(3);
    ask(&mut group, 0, AlarmRequest::Activate(NO_SPACE));
    write_without(&mut group, 2);
    group.beat(0);
    assert_eq!(group.members[2].applied(), group.members[0].applied());
    assert!(
        group.members[2].cluster_state().alarms().is_active(NO_SPACE),
        "it came with the store"
    );
    // No entry after the snapshot mentions the alarm.
    let recovery = group.power_loss(2);
    assert!(recovery.snapshot.is_some());
    assert!(group.members[2].cluster_state().alarms().is_active(NO_SPACE));
}
