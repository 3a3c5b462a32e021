//! A network of connections, as TCP has them.

use quorate_engine::*;
use quorate_engine::{Fault, Input, Io, Nanos, NetworkConfig, NoStart, ScheduledFault, TimerId};

const SENDER: NodeId = NodeId(0);
const RECEIVER: NodeId = NodeId(1);

/// One node sends its time again and again. The other one panics at a message that is older than
/// itself or the last one.
#[derive(Default)]
struct Clocks {
    received: u64,
}

impl System for Clocks {
    /// The last time that was received.
    type Node = u64;
    type Message = u64;
    type Violation = String;

    fn boot(&mut self, io: &mut Io<'_, u64>) -> Result<u64, NoStart> {
        if io.node() == SENDER {
            io.set_timer(TimerId(0), Nanos::ZERO);
        }
        Ok(io.now().since(quorate_engine::LocalTime::EPOCH).as_nanos())
    }

    fn handle(&mut self, last: &mut u64, input: Input<u64>, io: &mut Io<'_, u64>) {
        match input {
            Input::Message { message, .. } => {
                assert!(message >= *last, "{message} came after {last}");
                *last = message;
                self.received += 1;
            }
            _ => {
                io.send(RECEIVER, io.now().since(quorate_engine::LocalTime::EPOCH).as_nanos());
                io.set_timer(TimerId(0), Nanos::from_micros(20));
            }
        }
    }
}

fn received(network: NetworkConfig) -> Result<u64, String> {
    let config = WorldConfig {
        noise_seed: quorate_engine::NoiseSeed(3),
        nodes: vec![quorate_engine::NodeConfig::diskless(); 2],
        network,
        disk: quorate_engine::DiskConfig::default(),
        event_budget: 1_000_000,
    };
    let mut world = World::new(&config, Clocks::default()).expect("two nodes");
    for at in 1..100 {
        let fault = Fault::Crash { node: RECEIVER, down_for: Nanos::from_micros(300) };
        let at = WorldTime::from_millis(10 * at);
        world.inject(ScheduledFault { at, on: None, fault }).expect("it fits");
    }
    quorate_engine::panics::catch(|| {
        world.run_until(WorldTime::from_millis(1_000)).expect("it is quiet")
    })?;
    Ok(world.into_system().received)
}

#[test]
fn a_connection_keeps_the_order_and_ends_with_its_process() {
    let count = received(NetworkConfig::connections()).expect("nothing is old");
    assert!(count > 10_000, "{count} of 50,000 messages came");
    let in_order = NetworkConfig { connections: false, ..NetworkConfig::connections() };
    assert!(received(in_order).is_err(), "without connections, messages overtake each other");
}
