//! The workload on madsim: each node is a task with an endpoint on the simulated network.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use madsim::Config;
use madsim::net::Endpoint;
use madsim::runtime::Runtime;
use madsim::time::sleep;

use super::{MAX_DELAY, MIN_DELAY, NODES, PINGS_PER_NODE, next};

fn address(node: u32) -> SocketAddr {
    (Ipv4Addr::new(10, 0, 0, node as u8 + 1), 1).into()
}

pub(super) fn run(messages: u64) -> u64 {
    let mut config = Config::default();
    config.net.send_latency = MIN_DELAY..MAX_DELAY;
    let runtime = Runtime::with_seed_and_config(1, config);
    let handled = Arc::new(AtomicU64::new(0));
    for node in 0..NODES {
        let machine = runtime.create_node().ip(address(node).ip()).build();
        machine.spawn(ping(node, Arc::clone(&handled)));
    }
    runtime.block_on(async {
        while handled.load(Relaxed) < messages {
            sleep(Duration::from_millis(10)).await;
        }
    });
    handled.load(Relaxed)
}

async fn ping(node: u32, handled: Arc<AtomicU64>) {
    let endpoint = Endpoint::bind(address(node)).await.expect("each node has its own address");
    // The pause lets every node bind before the first message is sent.
    sleep(Duration::from_millis(1)).await;
    let to = address(next(node));
    for message in 0..PINGS_PER_NODE {
        endpoint.send_to(to, 0, &u64::from(message).to_le_bytes()).await.expect("sending succeeds");
    }
    let mut bytes = [0; 8];
    loop {
        endpoint.recv_from(0, &mut bytes).await.expect("receiving succeeds");
        handled.fetch_add(1, Relaxed);
        let message = u64::from_le_bytes(bytes) + 1;
        endpoint.send_to(to, 0, &message.to_le_bytes()).await.expect("sending succeeds");
    }
}
