//! Runs a primary with two backups, and three clients that each make about 20 requests a second.
//!
//! `turmoil` and `calm` simulate the same minutes without faults. `faults` is a default campaign,
//! without the faults that a store in memory cannot survive.

use std::process::ExitCode;
use std::time::Duration;

use quorate_harness::Cluster;
use quorate_harness::operations::Register;

mod on_tokio {
    use tokio::net::{TcpListener, TcpStream};
    include!("store.rs");
}

mod on_turmoil {
    use turmoil::net::{TcpListener, TcpStream};
    include!("store.rs");
}

const CALM_RUNS: u32 = 8;
const FAULTY_RUNS: u32 = 100;
const MINUTE: Duration = Duration::from_secs(60);
const MAX_PAUSE_MS: u64 = 100;
const KEYS: u64 = 4;

fn main() -> ExitCode {
    match std::env::args().nth(1).as_deref() {
        Some("turmoil") => (0..CALM_RUNS.into()).for_each(under_turmoil),
        Some("calm") => under_harness(false),
        Some("faults") => under_harness(true),
        _ => {
            eprintln!("give one of: turmoil, calm, faults");
            return ExitCode::from(2);
        }
    }
    ExitCode::SUCCESS
}

fn under_harness(has_faults: bool) {
    let cluster = Cluster::with_runtime(|main| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
        runtime.expect("it has descriptors to spare").block_on(main);
    })
    .nodes(3, async |node| {
        let backups = if node.id() == 0 { &node.nodes()[1..] } else { &[] };
        Ok(on_tokio::serve(backups).await?)
    })
    .clients(3, |client| {
        let mut link = on_tokio::Link::new(client.nodes()[0]);
        async move |operation| match operation {
            Register::Read { key, reply } => {
                reply.ok(link.ask(&format!("{key}\n")).await?.trim().parse().ok())
            }
            Register::Write { key, value, reply } => {
                link.ask(&format!("{key} {value}\n")).await?;
                reply.ok(())
            }
        }
    })
    .seed(1);
    if has_faults {
        cluster.setting("leave_out", ["crash", "power_loss", "restart"]).runs(FAULTY_RUNS).run();
    } else {
        let cluster = cluster.no_faults().length(MINUTE).think(Duration::from_millis(MAX_PAUSE_MS));
        cluster.setting("control", "skip").setting("settle", "1ms").runs(CALM_RUNS).run();
    }
}

fn under_turmoil(seed: u64) {
    let mut simulation = turmoil::Builder::new()
        .simulation_duration(2 * MINUTE)
        .max_message_latency(Duration::from_millis(1))
        .rng_seed(seed)
        .build();
    let backups = [simulation.lookup("n1"), simulation.lookup("n2")];
    simulation.host("n0", move || async move { Ok(on_turmoil::serve(&backups).await?) });
    for name in ["n1", "n2"] {
        simulation.host(name, || async { Ok(on_turmoil::serve(&[]).await?) });
    }
    let primary = simulation.lookup("n0");
    for client in 0..3 {
        simulation.client(format!("c{client}"), async move {
            let mut link = on_turmoil::Link::new(primary);
            let (mut draw, mut requests) = (seed * 3 + client, 0);
            while turmoil::elapsed() < MINUTE {
                // Knuth's generator for MMIX.
                draw = draw.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
                tokio::time::sleep(Duration::from_millis((draw >> 33) % MAX_PAUSE_MS)).await;
                let value = if draw >> 63 == 0 { format!(" {requests}") } else { String::new() };
                link.ask(&format!("k{}{value}\n", (draw >> 20) % KEYS)).await?;
                requests += 1;
            }
            println!("seed {seed}, client {client}: {requests} requests");
            Ok(())
        });
    }
    simulation.run().expect("no request fails without faults");
}
