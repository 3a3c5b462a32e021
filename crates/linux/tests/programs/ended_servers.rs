//! A server that exits with 0 under a wrapper has ended, and other processes that do have not.

use std::net::{TcpListener, TcpStream, UdpSocket};
use std::os::fd::OwnedFd;
use std::os::unix::net::{UnixListener, UnixStream};
use std::process::Command;
use std::time::Duration;

use libtest_mimic::Trial;

use crate::{cluster, run, tests};

pub(crate) fn tests() -> Vec<Trial> {
    tests![
        a_server_that_exits_with_0_has_ended,
        a_server_for_its_own_machine_has_ended_too,
        a_server_that_has_said_ready_is_no_helper,
        helpers_workers_and_heirs_are_not_accused
    ]
}

/// Listens for some seconds, and exits with 0.
pub(crate) fn listen(port: &str, seconds: &str, manner: &str) {
    let address = format!("0.0.0.0:{port}");
    let socket = match manner {
        "udp" => OwnedFd::from(UdpSocket::bind(address).unwrap()),
        "loopback" => TcpListener::bind(format!("127.0.0.1:{port}")).unwrap().into(),
        "unix" => {
            let _ = std::fs::remove_file(socket_file(port));
            UnixListener::bind(socket_file(port)).unwrap().into()
        }
        _ => TcpListener::bind(address).unwrap().into(),
    };
    if manner == "says-up" {
        println!("up");
    } else if manner == "says-up-within-a-line" {
        eprint!("up and running");
    }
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

fn socket_file(port: &str) -> String {
    format!("/tmp/{port}.socket")
}

/// Calls a listener of its own machine a number of times, twice a second, and ignores errors.
pub(crate) fn call(port: &str, times: &str, manner: &str) {
    let address = format!("127.0.0.1:{port}");
    for _ in 0..times.parse().unwrap() {
        std::thread::sleep(Duration::from_millis(500));
        match manner {
            "udp" => drop(UdpSocket::bind("0.0.0.0:0").unwrap().send_to(b"?", &address)),
            "unix" => drop(UnixStream::connect(socket_file(port))),
            _ => drop(TcpStream::connect(&address)),
        }
    }
}

/// The headline of the failure of a node. In its command, `listen` and `call` are the programs above.
fn failure(command: &str, more: &str) -> Option<String> {
    let command =
        command.replace("listen", "{quorate} @listener").replace("call", "{quorate} @caller");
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
        "listen 70 2 tcp & listen 71 999 loopback & wait",
        "listen 70 2 tcp & listen 71 999 tcp & call 70 999 tcp",
        "listen 70 2 udp & listen 71 999 tcp & call 70 999 udp",
        "listen 70 2 loopback & listen 71 999 tcp & call 70 999 tcp",
        "listen 70 2 unix & listen 71 999 tcp & call 70 999 unix",
        "(listen 70 2 unix; rm /tmp/70.socket) & listen 71 999 tcp & call 70 999 unix",
        "(sleep 1; listen 70 1 tcp) & listen 71 999 tcp & call 70 999 tcp",
        "listen 70 1 tcp; listen 70 1 tcp; exec sleep 999",
    ] {
        let failure = failure(command, "").expect(command);
        assert!(failure.ends_with("of n0 has ended with exit code 0"), "{command}: {failure}");
    }
}

fn a_server_for_its_own_machine_has_ended_too() {
    for command in [
        "echo up; listen 70 2 loopback; exec sleep 999",
        "echo up; listen 70 2 unix; exec sleep 999",
        "listen 70 0.5 unix & sleep 0.1; echo up; exec sleep 999",
    ] {
        let failure = failure(command, "ready = 'up'").expect(command);
        assert!(failure.contains("of n0 has ended with exit code 0"), "{command}: {failure}");
    }
    for command in [
        "echo up; listen 71 2 unix & listen 70 999 loopback",
        "echo up; sleep 1; listen 70 0.1 unix; exec sleep 999",
        "echo up; while listen 70 2.5 unix; do sleep 1; done",
        "listen 70 2 unix; echo up; exec sleep 999",
    ] {
        assert_eq!(failure(command, "ready = 'up'"), None, "{command}");
    }
}

fn a_server_that_has_said_ready_is_no_helper() {
    let failure = |command| failure(command, "ready = 'up'");
    for command in [
        "listen 71 999 tcp & listen 70 2 says-up; wait",
        "listen 71 999 tcp & listen 70 2 says-up-within-a-line; wait",
    ] {
        let ended = failure(command).expect(command);
        assert!(ended.contains("of n0 has ended with exit code 0"), "{ended}");
    }
    assert_eq!(failure("listen 71 2 tcp & listen 70 999 says-up"), None);
    assert_eq!(failure("listen 70 1 says-up; exec listen 70 999 tcp"), None);
}

fn helpers_workers_and_heirs_are_not_accused() {
    for command in [
        "sleep 2 & listen 70 999 tcp",
        "listen 70 999 hands-on; exec sleep 999",
        "listen 70 1.5 has-workers",
        "listen 70 0 tcp; sleep 3; listen 71 999 tcp",
        "listen 71 0.1 tcp & listen 70 999 tcp",
        "listen 71 2 tcp & listen 70 999 tcp",
        "listen 71 2 tcp & listen 70 999 tcp & call 71 6 tcp; call 70 999 tcp",
        "listen 71 1.5 tcp & sleep 4; listen 70 999 tcp",
        "listen 71 2 unix & listen 70 999 tcp",
        "listen 0 2 tcp & listen 70 999 tcp",
        "(sleep 1; listen 71 2 tcp) & listen 70 999 tcp",
        "while listen 70 0.1 tcp; do sleep 1; done",
    ] {
        assert_eq!(failure(command, ""), None, "{command}");
    }
    assert_eq!(failure("listen 70 2 tcp; echo up; exec sleep 999", "ready = 'up'"), None);
}
