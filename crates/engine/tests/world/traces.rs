//! Tests what a trace says of causes and of disks.

use super::disks::{create, exact, sync, write};
use super::*;
use quorate_engine::trace::{DiskAction, DiskOutcome, Kind, TraceEvent};

/// Writes a sector each 10 ms, and syncs it or not.
fn record(syncs: bool, fault: Fault, at: Nanos) -> Vec<TraceEvent> {
    let mut world = probe(exact(), move |io, input| match input {
        None => {
            create(io);
            io.set_timer(TimerId(0), ms(10));
        }
        Some(Input::Timer(_)) => {
            let sector = io.recorded_at().0 / 10_000_000;
            io.submit(0, [write(sector, 7)].into_iter().chain(syncs.then(sync)).collect());
            io.set_timer(TimerId(0), ms(10));
        }
        Some(_) => {}
    });
    world.record_trace();
    let at = WorldTime::ZERO + at;
    world.inject(ScheduledFault { at, on: None, fault }).expect("a fault that fits");
    world.run_until(WorldTime::from_millis(200)).expect("nothing is wrong");
    let events = world.take_events();
    let mut read_back = trace::from_lines(&trace::to_lines(&events));
    read_back.iter_mut().zip(&events).for_each(|(read, event)| read.state.clone_from(&event.state));
    assert_eq!(read_back, events, "the lines have all of it");
    events
}

fn struck(events: &[TraceEvent]) -> Vec<(&Kind, DiskAction, DiskOutcome)> {
    let all = events.iter().flat_map(|event| event.disk.iter().map(move |it| (&event.kind, it)));
    all.filter_map(|(kind, operation)| Some((kind, operation.action, operation.fate?))).collect()
}

#[test]
fn timers_and_disks_name_the_step_that_caused_them() {
    let events = record(true, crash(n(0), 20), ms(55));
    let mut last_armed = None;
    for event in events.iter().filter(|event| event.node == Some(0)) {
        match event.kind {
            Kind::Timer { .. } | Kind::Disk { .. } => assert_eq!(event.cause, last_armed),
            _ => assert_eq!(event.cause, None),
        }
        if matches!(event.kind, Kind::Boot { .. } | Kind::Timer { .. }) {
            last_armed = event.step;
        }
    }
    assert_eq!(events[0].disk[0].action, DiskAction::Create, "a start shows what it changed");
    assert_eq!(struck(&events), []);
}

#[test]
fn a_fault_lists_the_disk_operations_that_it_took() {
    let just_submitted = ms(50) + Nanos::from_nanos(1);
    let events = record(true, crash(n(0), 20), just_submitted);
    assert_eq!(
        struck(&events).last(),
        Some(&(&Kind::Crash, DiskAction::Sync, DiskOutcome::Cancelled))
    );

    let events = record(true, Fault::SyncError { node: n(0) }, ms(55));
    assert_eq!(
        struck(&events),
        [(&Kind::Disk { token: 0 }, DiskAction::Sync, DiskOutcome::Failed)]
    );
    assert_eq!(events.iter().filter(|event| event.error.is_some()).count(), 1);

    let power_loss = || Fault::PowerLoss { nodes: vec![n(0)], down_for: ms(20) };
    assert_eq!(struck(&record(true, power_loss(), ms(158))), []);
    let events = record(false, power_loss(), ms(158));
    assert!(struck(&events).contains(&(&Kind::PowerLoss, DiskAction::Write, DiskOutcome::Lost)));
}
