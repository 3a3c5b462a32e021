//! Tests the callbacks of `serve`. This is a test program of its own, because `serve` takes over
//! the signals of its process.
#![cfg(not(madsim))]

use std::cell::Cell;
use std::io::{self, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use quorate_server::{About, InitialCluster, Options, Url, serve};
use rustix::process::{Signal, getpid, kill_process};

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(20);

/// Requests `/version` on a new connection, and blocks until the response has arrived.
fn get_version(url: &Url) -> io::Result<String> {
    let mut socket = TcpStream::connect(url.to_string().replace("http://", ""))?;
    socket.set_read_timeout(Some(RESPONSE_TIMEOUT))?;
    socket.write_all(b"GET /version HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n\r\n")?;
    let mut response = String::new();
    socket.read_to_string(&mut response)?;
    Ok(response)
}

#[test]
fn the_server_accepts_connections_while_a_callback_blocks() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let url = || "http://127.0.0.1:0".parse::<Url>().expect("a URL");
    let cluster = InitialCluster::alone("default", &[url()]);
    let options = Options::founding("default", folder.path().join("data"), url(), url(), cluster);
    let calls = Cell::new(0);
    let call_server = |about: &About| {
        let response = get_version(&about.client_urls[0]).expect("the server responds");
        assert!(response.starts_with("HTTP/1.1 200"), "{response}");
        calls.set(calls.get() + 1);
    };
    let ready = |about: &About| {
        call_server(about);
        kill_process(getpid(), Signal::TERM).expect("a process may signal itself");
    };
    serve(&options, call_server, ready).expect("the server stops at the signal");
    assert_eq!(calls.get(), 2);
}
