//! What the simulation of tokio covers, and what it says where a program reaches past it.
#![cfg(madsim)]

use std::cell::Cell;
use std::future::pending;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Once;
use std::time::Duration;

use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::simulation::history::Model;
use tokio::simulation::{FaultKind, Simulation};
use tokio::time::timeout;

/// A server that does this, and then waits for the end of the run.
fn doing<F: Future<Output = ()> + 'static>(work: fn() -> F) -> Simulation {
    let server = move |_| async move {
        work().await;
        pending().await
    };
    Simulation::of(1, server)
}

fn warns(simulation: Simulation, about: &str) -> bool {
    assert!(simulation.find(1, 1).is_none());
    simulation.warnings().iter().any(|warning| warning.contains(about))
}

#[test]
fn select_follows_the_seed() {
    let racing = || {
        doing(|| async {
            let mut order = String::new();
            for _ in 0..32 {
                tokio::select! { () = async {} => order.push('a'), () = async {} => order.push('b') }
            }
            let first = tokio::select! { biased; () = async {} => 1, () = async {} => 2 };
            let neither = tokio::select! { () = async {}, if false => 1, else => 3 };
            panic!("{first}{neither} {order}");
        })
    };
    let order = |seed| racing().find(seed, 1).expect("it panics").failure.message;
    assert!(order(1).starts_with("13 ") && order(1).contains("ab"), "{}", order(1));
    assert!(order(1) == order(1) && order(1) != order(2));
}

#[test]
fn written_bytes_arrive_without_a_flush() {
    let echo = doing(|| async {
        let listener = TcpListener::bind("127.0.0.1:80").await.expect("it is free");
        let mut one = TcpStream::connect("127.0.0.1:80").await.expect("it listens");
        let (mut other, _) = listener.accept().await.expect("it was asked");
        one.write_u8(7).await.expect("it is open");
        assert_eq!(timeout(Duration::from_secs(9), other.read_u8()).await.unwrap().unwrap(), 7);
    });
    assert!(echo.without(FaultKind::Pause).without_disks().find(1, 3).is_none());
}

#[test]
fn state_outside_of_the_simulated_disk_gets_a_warning() {
    thread_local!(static KEPT: Cell<u32> = const { Cell::new(0) });
    let in_memory = || doing(|| async { KEPT.set(1) });
    assert!(warns(in_memory(), "thread_local"));
    assert!(!warns(in_memory().without_disks(), "thread_local"));
    let on_disk = || doing(|| async { tokio::fs::write("x", "1").await.expect("there is room") });
    assert!(!warns(on_disk(), "tokio::fs"));
}

#[test]
#[cfg(target_os = "linux")]
fn real_files_sockets_and_sleep_get_warnings() {
    assert!(warns(doing(|| async { drop(std::fs::read("Cargo.toml")) }), "real files"));
    let connected = doing(|| async {
        let _sockets = std::os::unix::net::UnixStream::pair().expect("files are left");
        pending().await
    });
    assert!(warns(connected, "real sockets"));
    // A run in which code is paged in is not judged.
    let sleeping = || doing(|| async { std::thread::sleep(Duration::from_millis(200)) });
    assert!((0..5).any(|_| warns(sleeping(), "real time")));
}

#[test]
fn what_a_process_reads_only_once_gets_no_warning() {
    static FIRST: Once = Once::new();
    let starting = doing(|| async { FIRST.call_once(|| drop(std::fs::read("Cargo.toml"))) });
    assert!(!warns(starting, "real files"));
}

#[test]
fn a_campaign_without_servers_or_answers_fails() {
    let silent = doing(|| async {}).clients(1, Model::Register, |_| pending());
    for (simulation, why) in
        [(Simulation::of(1, |_| async {}), "no server"), (silent, "no operation")]
    {
        let said = catch_unwind(AssertUnwindSafe(|| simulation.run(5))).expect_err("it fails");
        assert!(said.downcast_ref::<String>().is_some_and(|said| said.contains(why)), "{why}");
    }
}
