//! Real clients talk to a real server through a proxy that refuses every other request of a
//! connection, from the first on. The server numbers the requests that it sees.
#![expect(clippy::disallowed_methods, reason = "the proxy has a thread for each direction")]

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::thread;

use quorate_testing::{need_programs, repository, require};
use quorate_traffic::Refusal::{self, TooManyRequests, Unavailable};
use quorate_traffic::{LiveConnection, Side};

const CURL: &str = "curl -q -sS --noproxy * -m 60 -H x-tag:a -w %{http_code}\\n";
const ETCDCTL: &str = "etcdctl --dial-timeout 60s --command-timeout 60s --endpoints URL";

#[test]
fn curl_is_refused_and_goes_on_with_its_connection() {
    require!(need_programs(&["node", "curl"]));
    for header in ["Expect:", "Expect:100-continue", "Transfer-Encoding:chunked"] {
        let printed = talk(1, Unavailable, &format!("{CURL} -H {header} -d tea URL URL URL"));
        assert_eq!(printed, "503\n#1 a 3 200\n503\n", "{header}");
    }
}

/// The requests have no body. If an answer overtakes the body, curl 7.88 takes the reset that
/// follows it for an error, from real servers too. The client of Node below sends bodies.
#[test]
fn curl_is_refused_in_http2() {
    require!(need_programs(&["node", "curl"]));
    let curl = format!("{CURL} --http2-prior-knowledge URL");
    assert_eq!(talk(2, TooManyRequests, &curl), "429\n");
    assert_eq!(talk(2, Unavailable, &curl), "503\n");
}

#[test]
fn python_is_refused_with_any_kind_of_body() {
    require!(need_programs(&["node", "python3"]));
    let printed = talk(1, TooManyRequests, "python3 http1_client.py URL");
    assert_eq!(printed, "429\n#1 a 3 200\n429\n#2 a 3 200\nHTTP/1.1 429 Too Many Requests\n");
}

#[test]
fn the_header_tables_and_windows_of_http2_survive_refusals() {
    require!(need_programs(&["node"]));
    for table_bytes in [4096, 100] {
        let printed = talk(2, Unavailable, &format!("node http2_client.cjs URL {table_bytes}"));
        assert_eq!(printed, "503\n#1 a 40000 200\n503\n#2 b 40000 200\n503\n#3 c 40000 200\n");
    }
}

#[test]
fn a_client_of_grpc_gets_the_status_and_may_try_again() {
    require!(need_programs(&["node", "etcdctl"]));
    let retried = talk(2, Unavailable, &format!("{ETCDCTL} get tea -w json"));
    assert!(retried.starts_with("{\"count\":1}"), "{retried}");
    assert!(retried.contains("code = Unavailable"), "{retried}");
    let failed = talk(2, TooManyRequests, &format!("{ETCDCTL} put tea 1"));
    assert!(failed.contains("code = ResourceExhausted desc = too many requests"), "{failed}");
}

/// Returns the client's output, and then its errors. `URL` in its command stands for the proxy.
fn talk(http_version: u8, refusal: Refusal, client: &str) -> String {
    let mut server = command(&format!("node server.cjs {http_version}"));
    let mut server =
        server.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("node starts");
    let mut port = String::new();
    BufReader::new(server.stdout.take().expect("it is piped"))
        .read_line(&mut port)
        .expect("it is text");
    let port = port.trim().parse().expect("the server prints its port");

    let proxy = TcpListener::bind("127.0.0.1:0").expect("a port is free");
    let url = format!("http://{}", proxy.local_addr().expect("it is bound"));
    thread::spawn(move || {
        for client in proxy.incoming().flatten() {
            thread::spawn(move || serve(client, port, refusal));
        }
    });
    let output = command(&client.replace("URL", &url)).output().expect("the client starts");
    server.wait().expect("the server ends with its input");
    String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
}

fn command(line: &str) -> Command {
    let words = Vec::from_iter(line.split(' '));
    let mut command = Command::new(words[0]);
    command.args(&words[1..]).current_dir(repository().join("crates/linux/traffic/tests/decoding"));
    command
}

struct Proxy {
    client: TcpStream,
    server: TcpStream,
    connection: Mutex<LiveConnection>,
    refusal: Refusal,
}

fn serve(client: TcpStream, port: u16, refusal: Refusal) -> io::Result<()> {
    let server = TcpStream::connect(("127.0.0.1", port))?;
    let proxy = Proxy { client, server, connection: LiveConnection::new(port).into(), refusal };
    thread::scope(|scope| {
        scope.spawn(|| proxy.relay(Side::Server, &proxy.server, &proxy.client));
        proxy.relay(Side::Client, &proxy.client, &proxy.server)
    })
}

impl Proxy {
    fn relay(&self, side: Side, mut from: &TcpStream, mut to: &TcpStream) -> io::Result<()> {
        let mut buffer = vec![0; 1 << 20];
        while let len @ 1.. = from.read(&mut buffer)? {
            let mut connection = self.connection.lock().expect("no thread panics");
            let relayed = connection.feed_refusing(side, &buffer[..len], |request| {
                request.number.is_multiple_of(2).then_some(self.refusal)
            });
            to.write_all(&relayed.bytes)?;
            (&self.client).write_all(&relayed.to_client)?;
            if relayed.closes {
                self.client.shutdown(Shutdown::Write)?;
            }
        }
        to.shutdown(Shutdown::Write)
    }
}
