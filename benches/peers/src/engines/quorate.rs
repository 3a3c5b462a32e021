//! The workload on quorate's engine, including its trace hash, counters and keyed random streams.

use quorate_sim::engine::{
    DiskConfig, Input, Io, Nanos, NetworkConfig, NoStart, NodeConfig, NodeId, NoiseSeed, Step,
    System, View, World, WorldConfig, WorldTime,
};
use serde_json::Value;

use super::{DELAY_JITTER, MIN_DELAY, NODES, PINGS_PER_NODE, next};

struct Ping;

impl System for Ping {
    type Node = u64;
    type Message = u64;
    type Violation = ();

    fn boot(&mut self, io: &mut Io<'_, u64>) -> Result<u64, NoStart> {
        // The other nodes boot before these messages arrive.
        for message in 0..PINGS_PER_NODE {
            io.send(NodeId(next(io.node().0)), u64::from(message));
        }
        Ok(0)
    }

    fn handle(&mut self, handled: &mut u64, input: Input<u64>, io: &mut Io<'_, u64>) {
        let Input::Message { message, .. } = input else { unreachable!("nodes get only messages") };
        *handled += 1;
        io.send(NodeId(next(io.node().0)), message + 1);
    }

    fn observe(&mut self, _: &Step, _: &View<'_, Ping>) -> Result<(), ()> {
        Ok(())
    }

    fn message_digest(&self, message: &u64) -> u64 {
        *message
    }

    fn describe_message(&self, message: &u64) -> Value {
        (*message).into()
    }

    fn describe_node(&self, handled: &u64) -> Value {
        (*handled).into()
    }
}

pub(super) fn run(messages: u64) -> u64 {
    let config = WorldConfig {
        noise_seed: NoiseSeed(1),
        nodes: vec![NodeConfig::diskless(); NODES as usize],
        network: NetworkConfig {
            base: Nanos::from_nanos(MIN_DELAY.as_nanos() as u64),
            jitter: Nanos::from_nanos(DELAY_JITTER.as_nanos() as u64),
            tail_ppm: 0,
            loss_ppm: 0,
            duplicate_ppm: 0,
            reorder_ppm: 0,
            replay_ppm: 0,
            ..NetworkConfig::default()
        },
        disk: DiskConfig::default(),
        // Each node's boot also counts against the budget.
        event_budget: messages + u64::from(NODES),
    };
    let mut world = World::new(&config, Ping).expect("the configuration is valid");
    world.run_until(WorldTime::from_secs(1 << 30)).expect_err("the event budget ends the run");
    world.view().running().map(|(_, handled)| *handled).sum()
}
