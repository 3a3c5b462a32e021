//! Tests that members report the moments that trigger faults.

use super::*;
use quorate_sim::engine::{Count, Trigger};
use quorate_sim::schedule::Moment;

/// Runs a schedule with a snapshot transfer, a leadership transfer, a demotion and an alarm. The
/// member that reports `moment` crashes.
fn lived_with(moment: Moment) -> Outcome {
    let mut schedule = quiet();
    schedule.cluster.wal_segment_bytes = 4 << 10;
    schedule.cluster.snapshots = SnapshotPlan { every: 5, keep: 1 };
    schedule.phases.heal_at = Nanos::from_secs(3);
    schedule.cluster.client_timeout = Nanos::from_millis(100);
    operate(
        &mut schedule,
        &[
            "2200000us transfer-any 1",
            "2300000us change-explicit ~n2",
            "2350000us leave",
            "2400000us promote n2",
            "2450000us false-alarm",
        ],
    );
    let crash =
        |node, millis| Fault::Crash { node: NodeId(node), down_for: Nanos::from_millis(millis) };
    let on = Some(Trigger { moment: moment.to_string(), times: 1 });
    schedule.faults = vec![at(400, crash(1, 1_400)), ScheduledFault { on, ..at(0, crash(0, 50)) }];
    lived(schedule)
}

#[test]
fn a_fault_strikes_the_member_that_reaches_its_moment_and_the_cluster_recovers() {
    // No client of these has a lease, and no disk rots.
    let never = [Moment::LeaseEnding, Moment::DamageFound];
    for moment in Moment::ALL.into_iter().filter(|moment| !never.contains(moment)) {
        let outcome = lived_with(moment);
        assert_eq!(outcome.failure, None, "{moment}");
        assert_eq!(outcome.counters.get(Count::FaultTriggered), 1, "{moment}");
        assert_eq!(outcome.took_effect, [true; 2], "{moment}");
    }
}
