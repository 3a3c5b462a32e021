//! The workload on turmoil: each node is a host with a simulated UDP socket. turmoil advances in
//! ticks of a millisecond, and most of its delays are close to the minimum.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Duration;

use turmoil::net::UdpSocket;

use super::{MAX_DELAY, MIN_DELAY, NODES, PINGS_PER_NODE, next};

const PORT: u16 = 1;

fn name(node: u32) -> String {
    format!("n{node}")
}

pub(super) fn run(messages: u64) -> u64 {
    let mut simulation = turmoil::Builder::new()
        .tick_duration(Duration::from_millis(1))
        .min_message_latency(MIN_DELAY)
        .max_message_latency(MAX_DELAY)
        .simulation_duration(Duration::from_secs(1 << 30))
        .udp_capacity((NODES * PINGS_PER_NODE) as usize)
        .rng_seed(1)
        .build();
    let handled = Arc::new(AtomicU64::new(0));
    for node in 0..NODES {
        let handled = Arc::clone(&handled);
        simulation.host(name(node), move || ping(node, Arc::clone(&handled)));
    }
    while handled.load(Relaxed) < messages {
        simulation.step().expect("no host fails");
    }
    handled.load(Relaxed)
}

async fn ping(node: u32, handled: Arc<AtomicU64>) -> turmoil::Result {
    let socket = UdpSocket::bind((IpAddr::from(Ipv4Addr::UNSPECIFIED), PORT)).await?;
    // The pause lets every node bind before the first message is sent.
    tokio::time::sleep(Duration::from_millis(2)).await;
    let to = (turmoil::lookup(name(next(node))), PORT);
    for message in 0..PINGS_PER_NODE {
        socket.send_to(&u64::from(message).to_le_bytes(), to).await?;
    }
    let mut bytes = [0; 8];
    loop {
        socket.recv_from(&mut bytes).await?;
        handled.fetch_add(1, Relaxed);
        let message = u64::from_le_bytes(bytes) + 1;
        socket.send_to(&message.to_le_bytes(), to).await?;
    }
}
