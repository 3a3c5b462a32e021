//! The requests and answers in the trace of a run.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::sync::Arc;
use std::time::Duration;

use libtest_mimic::Trial;
use quorate_engine::Seed;
use quorate_engine::campaign::subject::{Schedule as _, Subject as _};
use quorate_engine::campaign::{Outcome, RunOptions};
use quorate_engine::trace::{Answer, Exchange};
use quorate_run_core::Cluster;

use crate::{cluster, run, tests};

pub(crate) fn tests() -> Vec<Trial> {
    tests![
        traffic_is_decoded_between_machines_and_within_one,
        traffic_says_which_fault_has_cut_a_request_off,
        traffic_is_captured_without_changing_the_run,
    ]
}

const PORT: u16 = 8000;
const CLIENT_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) fn serve() {
    let _datagrams = UdpSocket::bind(("0.0.0.0", PORT)).unwrap();
    for link in TcpListener::bind(("0.0.0.0", PORT)).unwrap().incoming() {
        let mut link = link.unwrap();
        let lines = BufReader::new(&link).lines().map_while(Result::ok);
        let head: String = lines.take_while(|line| !line.is_empty()).collect();
        if head.contains("/slow") {
            println!("working");
            std::thread::sleep(2 * CLIENT_TIMEOUT);
        }
        _ = link.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 3\r\n\r\ntea");
    }
}

pub(crate) fn call(host: &str) {
    TcpStream::connect((host, PORT + 1)).unwrap_err();
    UdpSocket::bind("0.0.0.0:0").unwrap().send_to(b"hello", (host, PORT)).unwrap();
    for path in ["/item", "/slow"] {
        let mut link = TcpStream::connect((host, PORT)).unwrap();
        link.set_read_timeout(Some(CLIENT_TIMEOUT)).unwrap();
        write!(link, "GET {path} HTTP/1.1\r\n\r\n").unwrap();
        _ = link.read_to_end(&mut Vec::new());
    }
}

/// Both machines have a server, and the worker calls that of `host`.
fn shop(host: &str, faults: &str) -> Cluster {
    let program = std::env::current_exe().unwrap().display().to_string();
    cluster(&format!(
        "length = '10s'\nsettle = '0s'\n\
         [group.shop]\ncommand = 'exec {program} @web-server'\n\
         [group.worker]\n\
         command = '{program} @web-server & sleep 2; {program} @web-client {host}; wait'\n\
         [faults]\n{faults}"
    ))
}

fn exchanges(outcome: &Outcome) -> Vec<&Exchange> {
    outcome.trace.iter().flat_map(|event| &event.exchanges).collect()
}

fn traffic_is_decoded_between_machines_and_within_one() {
    for (host, server) in [("shop", 0), ("127.0.0.1", 1)] {
        let outcome = run(&shop(host, ""), 1).unwrap();
        let node_of = |step: Option<u64>| {
            outcome.trace.iter().find(|it| step.is_some() && it.step == step)?.node
        };
        let seen = exchanges(&outcome).into_iter().map(|it| {
            assert_eq!(it.to, server);
            assert_eq!(node_of(it.received_in), Some(server), "{it:?}");
            (&*it.request, it.answer.clone(), node_of(it.answered_in), node_of(it.completed_in))
        });
        let refused = Answer::Error("connection refused".to_owned());
        let tea = Answer::Ok("200 tea".to_owned());
        let expected = [
            ("connect to port 8001", refused, Some(server), Some(1)),
            ("UDP hello", Answer::NotExpected, None, None),
            ("GET /item", tea.clone(), Some(server), Some(1)),
            ("GET /slow", tea, Some(server), None),
        ];
        assert_eq!(Vec::from_iter(seen), expected, "{host}");
        assert!(outcome.trace.iter().flat_map(|event| &event.sent).all(|sent| sent.is_packet));
    }
}

fn traffic_says_which_fault_has_cut_a_request_off() {
    let cases =
        [("crash", "the server closes the connection"), ("power_loss", "the server loses power")];
    for (fault, reason) in cases {
        let faults = format!("[[triggered]]\nfault = '{fault}'\non = 'output:^working'");
        let outcome = run(&shop("shop", &faults), 1).unwrap();
        let slow = exchanges(&outcome).into_iter().find(|it| it.request == "GET /slow").unwrap();
        assert_eq!(slow.answer, Answer::Missing(reason.to_owned()));
    }
}

fn traffic_is_captured_without_changing_the_run() {
    for host in ["shop", "127.0.0.1"] {
        let plan = Arc::new(shop(host, "").schedule(Seed(1)));
        let hash = |trace| Arc::clone(&plan).run(RunOptions { trace }.into()).unwrap().trace_hash;
        assert_eq!(hash(true), hash(false));
    }
}
