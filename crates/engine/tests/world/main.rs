//! Tests the engine with two small systems: a scripted probe and a register on disks.

mod connections;
mod disk_failures;
mod disks;
mod durable_register;
mod faults;
mod scripted_system;
mod traces;
mod triggers;

use quorate_engine::*;
use scripted_system::{Probe, config, crash, ms, n, probe, scheduled};

#[test]
fn processes_start_in_order_and_talk() {
    let mut world = probe(config(3), |io, input| match input {
        None if io.node() == n(0) => io.send(n(2), 1),
        Some(Input::Message { from, message }) if message < 10 => io.send(from, message + 1),
        _ => {}
    });
    world.run_until(WorldTime::from_secs(1)).expect("nothing is wrong");
    let boots: Vec<NodeId> = world.system().boots().collect();
    assert_eq!(boots, [n(0), n(1), n(2)]);
    assert_eq!(world.counters().get(Count::Handled), 10);
    assert_eq!(world.steps(), 13);
    assert_eq!(world.now(), WorldTime::from_secs(1));
}

/// Every node greets every other one each 10 ms.
fn chatter(io: &mut Io<'_, u64>, input: Option<Input<u64>>) {
    if let None | Some(Input::Timer(_)) = input {
        let me = io.node();
        (0..4).map(n).filter(|other| *other != me).for_each(|other| io.send(other, 7));
        io.set_timer(TimerId(0), ms(10));
    }
}

#[test]
fn a_run_is_a_function_of_its_seed() {
    let hash = |seed| {
        let mut world = probe(WorldConfig { noise_seed: NoiseSeed(seed), ..config(4) }, chatter);
        world.inject(scheduled(300, crash(n(1), 100))).expect("a fault that fits");
        world.run_until(WorldTime::from_secs(2)).expect("nothing is wrong");
        (world.trace_hash(), *world.counters())
    };
    assert_eq!(hash(5), hash(5));
    assert_ne!(hash(5).0, hash(6).0);
}

#[test]
fn a_run_is_the_same_on_every_machine_and_in_every_build() {
    // If this number changes, old seeds and repro files no longer replay. Change it on purpose
    // only.
    let network = NetworkConfig::default();
    let mut world = probe(WorldConfig { network, ..config(4) }, chatter);
    world.inject(scheduled(300, crash(n(1), 100))).expect("a fault that fits");
    world.run_until(WorldTime::from_secs(10)).expect("nothing is wrong");
    assert_eq!(world.trace_hash().to_string(), "802d166f674e9012");
}

#[test]
fn recording_a_trace_changes_nothing_of_the_run() {
    let run = |record: bool| {
        let mut world = probe(config(4), chatter);
        if record {
            world.record_trace();
        }
        world.run_until(WorldTime::from_secs(1)).expect("nothing is wrong");
        (world.trace_hash(), world.take_trace().len() as u64, world.steps())
    };
    let (plain, recorded) = (run(false), run(true));
    assert_eq!((plain.0, plain.1), (recorded.0, 0));
    assert!(recorded.1 >= recorded.2);
}

#[test]
fn the_draws_of_a_link_depend_on_no_other_link_and_no_fault_elsewhere() {
    let arrivals = |everybody_talks: bool, faults: &[ScheduledFault]| {
        let mut world = probe(config(4), move |io, input| {
            if everybody_talks || io.node() == n(0) {
                chatter(io, input);
            }
        });
        for fault in faults {
            world.inject(fault.clone()).expect("a fault that fits");
        }
        world.run_until(WorldTime::from_secs(3)).expect("nothing is wrong");
        world.system().messages(n(0), n(1)).collect::<Vec<_>>()
    };
    let alone = arrivals(false, &[]);
    assert!(alone.len() > 250);
    assert_eq!(alone, arrivals(true, &[]));
    let elsewhere = Fault::OneWay { from: vec![n(0)], to: vec![n(2)], lasts: ms(900) };
    assert_eq!(
        alone,
        arrivals(true, &[scheduled(500, crash(n(2), 300)), scheduled(1_000, elsewhere)])
    );
    // A block removes messages, and changes nothing about those after it.
    let block = Fault::OneWay { from: vec![n(0)], to: vec![n(1)], lasts: ms(500) };
    let blocked = arrivals(true, &[scheduled(1_000, block)]);
    assert!(blocked.len() + 40 < alone.len());
    assert!(blocked.iter().all(|arrival| alone.contains(arrival)));
}

#[test]
fn a_processs_own_streams_are_keyed_by_node_and_purpose_and_run_on_across_restarts() {
    let drawn = |extra: bool| {
        let mut world = probe(config(2), move |io, input| {
            if input.is_none() {
                if extra {
                    io.stream("something else").next_u64();
                }
                let (node, draw) = (io.node(), io.stream("election").next_u64());
                io.send(node, draw);
            }
        });
        world.inject(scheduled(100, crash(n(0), 10))).expect("a fault that fits");
        world.run_until(WorldTime::from_secs(1)).expect("nothing is wrong");
        world.system().contents().collect::<Vec<_>>()
    };
    let draws = drawn(false);
    assert_eq!(draws, drawn(true));
    let mut stream = Stream::new(config(2).noise_seed, "election", 0, 0);
    let expected = [stream.next_u64(), stream.next_u64()];
    let of_first: Vec<u64> = draws.iter().filter(|(node, _)| *node == n(0)).map(|d| d.1).collect();
    assert_eq!(of_first, expected);
}

#[test]
fn a_message_storm_ends_at_the_event_budget() {
    let mut world = probe(WorldConfig { event_budget: 1_000, ..config(2) }, |io, _| {
        let other = n(1 - io.node().0);
        io.send(other, 0);
        io.send(other, 0);
    });
    let stop = world.run_until(WorldTime::from_secs(60)).expect_err("a storm");
    assert!(matches!(stop, Stop::EventBudget { budget: 1_000, .. }), "{stop:?}");
    assert_eq!(world.steps(), 1_000);
}

#[test]
fn a_violation_stops_the_run_and_names_the_step() {
    let mut world = probe(config(4), chatter);
    world.system_mut().refuse_after = 100;
    let stop = world.run_until(WorldTime::from_secs(60)).expect_err("refused");
    let Stop::Violation { step, violation } = stop else { panic!("{stop:?}") };
    assert_eq!((step.index, violation), (100, "enough"));
    assert_eq!(world.last_step(), Some(step));
}

#[test]
fn after_a_panic_the_trace_ends_with_the_step_in_which_it_happened() {
    let mut world = probe(config(2), |io, input| match input {
        None => io.send(n(0), 9),
        Some(_) => panic!("a broken invariant"),
    });
    world.record_trace();
    let run = std::panic::AssertUnwindSafe(|| world.run_until(WorldTime::from_secs(1)));
    std::panic::catch_unwind(run).expect_err("the process panics");
    let last = world.take_events().pop().expect("an event");
    assert_eq!(last.kind, trace::Kind::Message { from: 1, number: 0, message: 9.into() });
    assert_eq!(world.last_step().map(|step| step.index), last.step);
}

#[test]
fn trace_lines_say_what_came_of_a_step() {
    let mut world = probe(config(2), |io, input| {
        if input.is_none() && io.node() == n(0) {
            io.send(n(1), 5);
            io.mark("greeted");
            io.note(|| "hello".into());
        }
    });
    world.record_trace();
    world.inject(scheduled(500, crash(n(1), 10))).expect("a fault that fits");
    world.run_until(WorldTime::from_secs(1)).expect("nothing is wrong");
    let lines = world.take_trace();
    let boot = serde_json::json!({
        "time": 0, "step": 0, "node": 0, "event": "boot", "incarnation": 1, "state": 1,
        "sent": [{ "to": 1, "number": 0, "fate": "sent", "message": 5 }],
        "notes": ["hello"], "marks": ["greeted"],
    });
    assert_eq!(lines[0], boot);
    let events: Vec<_> = lines.iter().filter_map(|line| line.get("event")).collect();
    assert_eq!(events, ["boot", "boot", "message", "fault", "crash", "fault over", "boot"]);
    assert_eq!(world.marks().into_iter().collect::<Vec<_>>(), [("greeted", 1)]);
}

#[test]
fn timers_fire_once_at_their_last_deadline() {
    // Re-armed each 10 ms for a second, then left alone; a second one is cancelled in time.
    let mut world = probe(config(1), |io, input| match input {
        None => {
            io.set_timer(TimerId(0), ms(10));
            io.set_timer(TimerId(2), ms(500));
        }
        Some(Input::Timer(TimerId(0))) => {
            io.set_timer(TimerId(1), ms(50));
            if io.now().since(LocalTime::EPOCH) < ms(1_000) {
                io.set_timer(TimerId(0), ms(10));
            } else {
                io.cancel_timer(TimerId(0));
            }
            io.cancel_timer(TimerId(2));
        }
        Some(_) => {}
    });
    world.run_until(WorldTime::from_secs(5)).expect("nothing is wrong");
    let timers: Vec<_> = world.system().timers(n(0)).filter(|timer| timer.1 != 0).collect();
    assert_eq!(timers, [(WorldTime::from_millis(1_050), 1)]);
}

/// Arms one timer at the start, 100 ms ahead on the node's clock.
fn one_timer(io: &mut Io<'_, u64>, input: Option<Input<u64>>) {
    if input.is_none() {
        io.set_timer(TimerId(0), ms(100));
    }
}

#[test]
fn clocks_decide_when_timers_fire() {
    let fires = |own: DriftPpm, fault: Option<ScheduledFault>| {
        let mut config = config(1);
        config.nodes[0].clock_drift = own;
        config.nodes[0].clock_offset = SignedNanos::from_millis(-7);
        let mut world = probe(config, one_timer);
        if let Some(fault) = fault {
            world.inject(fault).expect("a fault that fits");
        }
        world.run_until(WorldTime::from_secs(5)).expect("nothing is wrong");
        let fired: Vec<_> = world.system().timers(n(0)).map(|timer| timer.0).collect();
        assert_eq!(fired.len(), 1, "a timer fires once");
        fired[0]
    };
    let jump = |by| Fault::ClockJump { node: n(0), by: SignedNanos::from_millis(by) };
    let drift =
        |ppm, for_ms| Fault::ClockDrift { node: n(0), ppm: DriftPpm(ppm), lasts: ms(for_ms) };
    let none = DriftPpm(0);
    let at = WorldTime::from_millis;
    assert_eq!(fires(none, None), at(100));
    assert_eq!(fires(DriftPpm(250_000), None), at(80));
    assert_eq!(fires(DriftPpm(-500_000), None), at(200));
    assert_eq!(fires(none, Some(scheduled(40, jump(30)))), at(70));
    assert_eq!(fires(none, Some(scheduled(40, jump(3_000)))), at(40), "due at once");
    assert_eq!(fires(none, Some(scheduled(40, jump(-30)))), at(100), "put off by nothing");
    assert_eq!(fires(none, Some(scheduled(40, drift(1_000_000, 1_000)))), at(70));
    assert_eq!(fires(none, Some(scheduled(40, drift(1_000_000, 10)))), at(90));
    assert_eq!(fires(none, Some(scheduled(40, drift(-500_000, 20)))), at(110));
    assert_eq!(fires(none, Some(scheduled(40, drift(-500_000, 1_000)))), at(160));
}
