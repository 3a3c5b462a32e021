//! Tests faults that wait for a moment.

use super::*;
use quorate_engine::Trigger;

/// Each node reaches the moment `tick` every 100 ms, n1 10 ms after n0, and n2 after n1.
fn tick(io: &mut Io<'_, u64>, input: Option<Input<u64>>) {
    match input {
        None => io.set_timer(TimerId(0), ms(100 + 10 * u64::from(io.node().0))),
        Some(Input::Timer(_)) => {
            if io.is_moment_awaited() {
                io.moment("tick");
            }
            io.set_timer(TimerId(0), ms(100));
        }
        Some(_) => {}
    }
}

/// The time and the actual targets of a fault that begins to wait at 150 ms.
fn struck(fault: Fault, moment: &str, times: u32) -> Option<(WorldTime, Fault)> {
    let mut world = probe(config(3), tick);
    let on = Some(Trigger { moment: moment.to_owned(), times });
    let at = WorldTime::from_millis(150);
    world.inject(ScheduledFault { at, on, fault }).expect("a fault that fits");
    world.record_trace();
    world.run_until(WorldTime::from_millis(1_000)).expect("nothing is wrong");
    let struck = world.take_events().into_iter().find_map(|event| match event.kind {
        trace::Kind::Fault { fault, .. } => Some((event.time, fault)),
        _ => None,
    });
    assert_eq!(world.counters().get(Count::FaultTriggered), u64::from(struck.is_some()));
    let (time, fault) = struck?;
    let fault = serde_json::from_value::<ScheduledFault>(fault);
    Some((WorldTime::from_nanos(time), fault.expect("a fault").fault))
}

#[test]
fn a_triggered_fault_strikes_the_node_that_reaches_the_moment() {
    let crash = |node| Fault::Crash { node: n(node), down_for: ms(20) };
    let at = WorldTime::from_millis;
    assert_eq!(struck(crash(2), "tick", 1), Some((at(200), crash(0))));
    assert_eq!(struck(crash(2), "tick", 2), Some((at(210), crash(1))));
    assert_eq!(struck(crash(2), "tick", 6), Some((at(320), crash(2))));
    assert_eq!(struck(crash(2), "tock", 1), None);
}

#[test]
fn the_node_at_the_moment_swaps_with_the_first_node_of_the_fault() {
    let partition = |groups: &[&[u32]]| Fault::Partition {
        groups: groups.iter().map(|group| group.iter().map(|node| n(*node)).collect()).collect(),
        lasts: ms(20),
    };
    let struck = struck(partition(&[&[2], &[0, 1]]), "tick", 2).map(|(_, fault)| fault);
    assert_eq!(struck, Some(partition(&[&[1], &[0, 2]])));
}

#[test]
fn a_trigger_counts_its_moments_from_one() {
    let on = Some(Trigger { moment: "tick".to_owned(), times: 0 });
    let fault = Fault::Crash { node: n(0), down_for: ms(1) };
    let refused = probe(config(1), tick).inject(ScheduledFault { at: WorldTime::ZERO, on, fault });
    assert!(refused.expect_err("it never comes").to_string().contains("give times from 1"));
}
