//! A member asks for a timer when it has something to do, and only then.

use quorate_member::{Input, RenewalRequest, Timer};
use quorate_mvcc::{LeaseId, StreamId};

use super::cluster_harness::{Group, put};

#[test]
fn housekeeping_ends_when_no_request_waits() {
    let mut group = Group::led(1);
    group.write([put("a", "1")]);
    assert!(group.timers.contains(&(0, Timer::Housekeeping)));
    group.fire(0, Timer::Housekeeping);
    assert!(!group.timers.contains(&(0, Timer::Housekeeping)));
}

#[test]
fn more_renewals_than_one_step_takes_go_on_without_another_input() {
    let mut group = Group::led(1);
    let leases = (1..=2_100).map(LeaseId::from_wire).collect();
    let request = RenewalRequest::Renew { credential: None, leases };
    group.input(0, Input::Renewals { stream: StreamId(1), request });
    while group.members[0].has_pending_work() {
        group.fire(0, Timer::Compaction);
    }
    assert_eq!(group.take_renewals(0).len(), 2_100);
}
