//! A server that exits with 0 under a wrapper has ended, and other processes that do have not.

use std::net::{TcpListener, UdpSocket};
use std::os::fd::OwnedFd;
use std::process::Command;
use std::time::Duration;

use libtest_mimic::Trial;

use crate::{cluster, run, tests};

pub(crate) fn tests() -> Vec<Trial> {
    tests![a_server_that_exits_with_0_has_ended, helpers_workers_and_heirs_are_not_accused]
}

/// Listens for some seconds, and exits with 0.
pub(crate) fn listen(port: &str, seconds: &str, manner: &str) {
    let address = format!("0.0.0.0:{port}");
    let socket = match manner {
        "udp" => OwnedFd::from(UdpSocket::bind(address).unwrap()),
        _ => TcpListener::bind(address).unwrap().into(),
    };
    let with_socket = |seconds| {
        Command::new("sleep").arg(seconds).stdin(socket.try_clone().unwrap()).spawn().unwrap()
    };
    match manner {
        "hands-on" => drop(with_socket(seconds)),
        "has-workers" => loop {
            with_socket(seconds).wait().unwrap();
        },
        _ => std::thread::sleep(Duration::from_secs_f64(seconds.parse().unwrap())),
    }
}

/// The headline of the failure of a node. In its command, `listen` is the program above.
fn failure(command: &str, more: &str) -> Option<String> {
    let command = command.replace("listen", "{quorate} @listener");
    let text =
        format!("length = '5s'\nsettle = '1s'\n[faults]\n[nodes]\ncommand = '{command}'\n{more}");
    run(&cluster(&text), 1).unwrap().failure.map(|failure| failure.headline())
}

fn a_server_that_exits_with_0_has_ended() {
    for command in [
        "listen 70 2 tcp & sleep 999 & wait",
        "listen 70 0.1 tcp; exec sleep 999",
        "listen 70 5.5 tcp; exec sleep 999",
        "listen 70 2 udp; exec sleep 999",
        "listen 70 2 hands-on; exec sleep 999",
        "listen 70 2 tcp & listen 71 999 tcp & wait",
        "listen 70 1 tcp; listen 70 1 tcp; exec sleep 999",
    ] {
        let failure = failure(command, "").expect(command);
        assert!(failure.ends_with("of n0 has ended with exit code 0"), "{command}: {failure}");
    }
}

fn helpers_workers_and_heirs_are_not_accused() {
    for command in [
        "sleep 2 & listen 70 999 tcp",
        "listen 70 999 hands-on; exec sleep 999",
        "listen 70 1.5 has-workers",
        "listen 70 0 tcp; sleep 3; listen 71 999 tcp",
        "listen 71 0.1 tcp & listen 70 999 tcp",
        "listen 0 2 tcp & listen 70 999 tcp",
        "(sleep 1; listen 71 2 tcp) & listen 70 999 tcp",
        "while listen 70 0.1 tcp; do sleep 1; done",
    ] {
        assert_eq!(failure(command, ""), None, "{command}");
    }
    assert_eq!(failure("listen 70 2 tcp; echo up; exec sleep 999", "ready = 'up'"), None);
}
