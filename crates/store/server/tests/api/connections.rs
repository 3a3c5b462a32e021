//! Tests what each socket serves, and the limits of connections.

use std::path::Path;
use std::time::Duration;

use hyper_util::rt::TokioIo;
use quorate_proto::etcdserverpb::MemberAddRequest;
use quorate_server::client::{self, ClusterClient};
use quorate_server::{InitialState, Options, Server, Settings, Url};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpStream, UnixStream};
use tokio::time::timeout;
use tonic::transport::{Channel, Endpoint};
use tonic::{Code, Request};

use crate::certificate_helpers::{Identity, authority, local, named, with};
use crate::support::{
    Client, Running, TEST_TIMEOUT, alone, free_urls, get, put, refusal, until_ok,
};
use crate::tls_and_http::{ask, encrypted, write};
use crate::watches::{WatchStream, prefix};

/// The preface of HTTP/2, and a frame without settings.
const PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";

async fn start(folder: &TempDir, change: impl FnOnce(&mut Settings)) -> Running {
    let mut server = Running::start_with(&with(Settings::new(alone(folder.path())), change)).await;
    server.is_ready().await;
    server
}

async fn connect(url: &Url, first: &[u8]) -> TcpStream {
    let address = url.to_string().split_once("://").expect("a URL").1.to_owned();
    let mut socket = TcpStream::connect(address).await.expect("it listens");
    socket.write_all(first).await.expect("it is open");
    socket
}

/// Waits until the server has closed the connection.
async fn closed(mut socket: TcpStream) {
    // It may end with a reset.
    let _ = timeout(TEST_TIMEOUT, socket.read_to_end(&mut Vec::new())).await.expect("it is closed");
}

/// The next frame of HTTP/2: its type and its payload.
async fn next_frame(socket: &mut TcpStream) -> (u8, Vec<u8>) {
    let mut header = [0; 9];
    timeout(TEST_TIMEOUT, socket.read_exact(&mut header)).await.expect("in time").expect("a frame");
    let mut payload = vec![0; u32::from_be_bytes([0, header[0], header[1], header[2]]) as usize];
    socket.read_exact(&mut payload).await.expect("a whole frame");
    (header[3], payload)
}

fn unix_channel(path: &Path) -> Channel {
    let path = path.to_owned();
    let connector = tower::service_fn(move |_| {
        let path = path.clone();
        async move { UnixStream::connect(path).await.map(TokioIo::new) }
    });
    Endpoint::from_static("http://localhost").connect_with_connector_lazy(connector)
}

#[tokio::test]
async fn a_cluster_grows_and_serves_over_unix_sockets_with_tls_and_without() {
    let folder = TempDir::new().expect("a folder");
    let path = |name: &str| folder.path().join(name);
    let url = |scheme, name| {
        format!("{scheme}://{}", path(name).display()).parse::<Url>().expect("a URL")
    };
    let root = Identity::self_signed(authority("root"));
    let peer_tls = root.sign(named("peer", &["localhost"])).files(folder.path(), &[&root]);
    let (first, second) = (url("unix", "one.peers"), url("unixs", "two.peers"));
    let one = Options {
        listen_client_urls: vec![url("unix", "one.clients")],
        listen_peer_urls: vec![first.clone()],
        initial_cluster: format!("default={first}").parse().expect("a cluster"),
        peer_tls,
        ..alone(folder.path())
    };
    let two = Options {
        name: "two".to_owned(),
        data_dir: path("two"),
        listen_client_urls: vec![url("unix", "two.clients")],
        listen_peer_urls: vec![second.clone()],
        initial_cluster: format!("default={first},two={second}").parse().expect("a cluster"),
        initial_state: InitialState::Existing,
        ..one.clone()
    };
    // A killed process leaves its socket behind.
    drop(std::os::unix::net::UnixListener::bind(path("one.clients")).expect("the name is free"));
    let mut founder = Running::start(&one).await;
    founder.is_ready().await;
    let channel = unix_channel(&path("one.clients"));
    until_ok(async || {
        let add = MemberAddRequest { peer_ur_ls: vec![second.to_string()], is_learner: false };
        ClusterClient::new(channel.clone()).member_add(add).await
    })
    .await;
    let mut joined = Running::start(&two).await;
    joined.is_ready().await;
    let client = Client::new(unix_channel(&path("two.clients")));
    until_ok(async || client.clone().put(put("a", "1")).await).await;

    // Neither a socket in use nor another file is replaced.
    write(folder.path(), "file", "precious");
    for taken in ["one.clients", "file"] {
        let options =
            Options { listen_client_urls: vec![url("unix", taken)], ..alone(&path("other")) };
        let said = Server::start(&options).await.expect_err(taken).to_string();
        assert!(said.starts_with("cannot listen at") && path(taken).exists(), "{said}");
    }
    joined.stop().await;
    founder.stop().await;
    assert!(!path("one.clients").exists() && !path("two.peers").exists());
}

#[tokio::test]
async fn one_port_takes_connections_with_tls_and_without() {
    let folder = TempDir::new().expect("a folder");
    let root = Identity::self_signed(authority("root"));
    let plain = free_urls(1).remove(0);
    let with_tls: Url = plain.to_string().replace("http", "https").parse().expect("a URL");
    let server = start(&folder, |it| {
        it.options.listen_client_urls = vec![plain.clone(), with_tls.clone(), plain.clone()];
        it.options.client_tls = root.sign(local("member")).files(folder.path(), &[&root]);
    })
    .await;
    server.client().put(put("a", "1")).await.expect("it is written");
    assert!(ask(&plain, "/version").await.starts_with("HTTP/1.1 200"));
    assert!(root.admits(&with_tls, &root.sign(local("client"))).await);
    assert!(!root.admits(&with_tls, &Identity::self_signed(local("client"))).await);
    server.stop().await;
}

#[tokio::test]
async fn urls_for_http_take_it_from_those_for_grpc() {
    let folder = TempDir::new().expect("a folder");
    let http = free_urls(1).remove(0);
    let server = start(&folder, |it| it.listen_client_http_urls = vec![http.clone()]).await;
    server.client().put(put("a", "1")).await.expect("it is written");
    assert!(ask(&http, "/health").await.starts_with("HTTP/1.1 200"));
    assert!(ask(&server.client_url, "/health").await.starts_with("HTTP/1.1 404"));
    let mut client = Client::new(client::connect(&http.to_string(), TEST_TIMEOUT).expect("a URL"));
    assert_eq!(refusal(client.put(put("a", "2")).await).0, Code::Unimplemented);
    server.stop().await;

    let mut both = Settings::new(alone(folder.path()));
    (both.options.listen_client_urls, both.listen_client_http_urls) =
        (vec![http.clone()], vec![http]);
    let said = Server::start_with(&both).await.expect_err("it is refused").to_string();
    assert!(said.ends_with("is in two lists of URLs to listen at"), "{said}");
}

#[tokio::test]
async fn plain_http_needs_a_listed_host_and_the_gateway_can_be_turned_off() {
    let folder = TempDir::new().expect("a folder");
    let server = start(&folder, |it| {
        it.host_whitelist = vec!["store.example".to_owned(), "::1".to_owned()];
        it.enable_grpc_gateway = false;
    })
    .await;
    for (request, host, code) in [
        ("GET /version", "store.example:2379", b"200"),
        ("GET /version", "[::1]:2379", b"200"),
        ("GET /version", "other.example", b"421"),
        ("POST /etcdserverpb.KV/Put", "other.example", b"421"),
        ("POST /v3/maintenance/status", "store.example", b"404"),
        ("POST /v3beta/maintenance/status", "store.example", b"404"),
    ] {
        let head = format!("{request} HTTP/1.1\r\nhost: {host}\r\n\r\n");
        let (mut socket, mut status) =
            (connect(&server.client_url, head.as_bytes()).await, [0; 12]);
        socket.read_exact(&mut status).await.expect("it answers");
        assert_eq!(&status[9..], code, "{request} at {host}");
    }
    server.client().put(put("a", "1")).await.expect("gRPC may name any host");
    server.stop().await;
}

#[tokio::test]
async fn a_connection_beyond_the_limit_gets_an_error_while_the_others_are_served() {
    let folder = TempDir::new().expect("a folder");
    let metrics = free_urls(1);
    let server = start(&folder, |it| {
        it.connections.max_client_connections = 2;
        it.options.listen_metrics_urls = metrics.clone();
    })
    .await;
    let mut first = server.client();
    first.put(put("a", "1")).await.expect("it is written");
    // A connection with a call under way is not idle.
    let _watching = WatchStream::open(&mut first, &[]).await;
    let second = WatchStream::open(&mut server.client(), &[]).await;

    let (code, text) = refusal(server.client().range(get("a")).await);
    assert_eq!(code, Code::Unavailable);
    assert!(text.starts_with("too many connections: this member takes 2 "), "{text}");
    let answer = ask(&server.client_url, "/version").await;
    assert!(answer.starts_with("HTTP/1.1 503") && answer.contains(&text), "{answer}");
    first.put(put("a", "2")).await.expect("it is still served");
    assert!(
        ask(&metrics[0], "/health").await.starts_with("HTTP/1.1 200"),
        "they have their own limit"
    );

    drop(second);
    until_ok(async || server.client().range(get("a")).await).await;
    server.stop().await;
}

#[tokio::test]
async fn an_idle_connection_makes_way_for_a_client_and_one_with_a_watch_does_not() {
    let folder = TempDir::new().expect("a folder");
    let server = start(&folder, |it| it.connections.max_client_connections = 2).await;
    let mut watching = WatchStream::open(&mut server.client(), &[]).await;
    let mut idle = connect(&server.client_url, PREFACE).await;
    next_frame(&mut idle).await;
    until_ok(async || server.client().put(put("a", "1")).await).await;
    closed(idle).await;
    watching.create(prefix("a", "b")).await;
    assert!(watching.try_receive().await.expect("it goes on").created);
    server.stop().await;
}

#[tokio::test]
async fn a_silent_connection_makes_way_for_a_client() {
    let folder = TempDir::new().expect("a folder");
    let server = start(&folder, |it| {
        it.connections.max_client_connections = 1;
        it.connections.handshake_timeout = 10 * TEST_TIMEOUT;
    })
    .await;
    let silent = connect(&server.client_url, b"").await;
    until_ok(async || server.client().put(put("a", "1")).await).await;
    closed(silent).await;
    server.stop().await;
}

#[tokio::test]
async fn connections_that_fall_silent_are_closed_at_every_port() {
    let folder = TempDir::new().expect("a folder");
    let [peers, metrics, http] = free_urls(3).try_into().expect("three");
    let server = start(&folder, |it| {
        it.options.listen_client_urls = vec![encrypted()];
        it.options.client_tls.auto = true;
        it.options.listen_peer_urls = vec![peers.clone()];
        it.options.listen_metrics_urls = vec![metrics.clone()];
        it.listen_client_http_urls = vec![http.clone()];
        let (short, connections) = (Duration::from_millis(200), &mut it.connections);
        (
            connections.handshake_timeout,
            connections.keepalive_interval,
            connections.keepalive_timeout,
        ) = (short, short, short);
    })
    .await;
    let mut sockets = vec![
        connect(&server.client_url, b"").await,
        connect(&server.client_url, b"\x16\x03\x01").await,
    ];
    for url in [&peers, &metrics, &http] {
        for first in [&b""[..], &PREFACE[..10], &PREFACE[..24], b"GET /version HTTP/1.1\r\n"] {
            sockets.push(connect(url, first).await);
        }
    }
    // One does not answer pings, and the other is idle after its request.
    sockets.push(connect(&http, PREFACE).await);
    sockets.push(connect(&http, b"GET /version HTTP/1.1\r\nhost: test\r\n\r\n").await);
    for socket in sockets {
        closed(socket).await;
    }
    server.stop().await;
}

#[tokio::test]
async fn a_stopped_server_has_closed_its_silent_connections_and_freed_its_ports() {
    let folder = TempDir::new().expect("a folder");
    let peers = free_urls(1).remove(0);
    let server = start(&folder, |it| {
        it.options.listen_peer_urls = vec![peers.clone()];
        it.connections.handshake_timeout = 10 * TEST_TIMEOUT;
    })
    .await;
    let mut sockets = Vec::new();
    for url in [&server.client_url, &peers] {
        sockets.extend([connect(url, b"").await, connect(url, PREFACE).await]);
        next_frame(sockets.last_mut().expect("it was added")).await;
    }
    server.stop().await;
    for socket in sockets {
        closed(socket).await;
    }
}

#[tokio::test]
async fn strangers_at_the_peer_port_are_answered_without_the_thread_of_the_member() {
    // The member's thread hangs in the first line that it logs, until this test lets it go.
    let (resume, resumed) = std::sync::mpsc::channel::<()>();
    let (hangs, mut hung) = tokio::sync::mpsc::unbounded_channel();
    let resumed = std::sync::Mutex::new(resumed);
    let log = tracing_subscriber::fmt().with_writer(move || {
        if std::thread::current().name() == Some("member") && hangs.send(()).is_ok() {
            let _ = resumed.lock().map(|resumed| resumed.recv());
        }
        std::io::sink()
    });
    // While there is only one subscriber, tracing lets the first thread that reaches a line decide
    // for all whether it is logged, and the threads of other tests have no subscriber.
    let _second = tracing::Dispatch::new(tracing::subscriber::NoSubscriber::new());
    let _listening = tracing::subscriber::set_default(log.finish());

    let folder = TempDir::new().expect("a folder");
    let root = Identity::self_signed(authority("root"));
    let mut options = crate::cluster::encrypted_members(folder.path(), 1).remove(0);
    options.peer_tls = root.sign(local("member")).files(folder.path(), &[&root]);
    let (server, url) = (Running::start(&options).await, &options.listen_peer_urls[0]);
    timeout(TEST_TIMEOUT, hung.recv()).await.expect("the member logs its election");
    assert!(!root.admits(url, &Identity::self_signed(local("stranger"))).await);
    assert!(root.admits(url, &root.sign(local("no member"))).await);
    drop(resume);
    server.stop().await;
}

#[tokio::test]
async fn a_client_learns_the_limit_of_streams_and_may_send_much_metadata() {
    let folder = TempDir::new().expect("a folder");
    let server = start(&folder, |it| it.connections.max_concurrent_streams = 7).await;
    let (_, settings) = next_frame(&mut connect(&server.client_url, PREFACE).await).await;
    assert!(settings.chunks(6).any(|setting| setting == [0, 3, 0, 0, 0, 7]), "{settings:?}");
    let mut request = Request::new(get("a"));
    request.metadata_mut().insert("baggage", "x".repeat(100_000).parse().expect("it is ASCII"));
    server.client().range_with(request).await.expect("it is answered");
    server.stop().await;
}

#[tokio::test]
async fn a_url_or_a_list_of_endpoints_may_stand_for_the_authority() {
    const HEADERS: u8 = 1;
    const RESET: u8 = 3;
    let folder = TempDir::new().expect("a folder");
    let server = start(&folder, |_| {}).await;
    for authority in ["http://127.0.0.1:2379", "#initially=[a:1;b:2]", "/run/store.sock"] {
        let mut socket = connect(&server.client_url, PREFACE).await;
        // The second request refers to the authority in the table that the first has filled.
        let spelt_out = [&[0x41, authority.len() as u8], authority.as_bytes()].concat();
        for (stream, authority) in [(1, &spelt_out[..]), (3, &[0xbe])] {
            let fields = [b"\x82\x86\x04\x08/version", authority].concat();
            let header = [0, 0, fields.len() as u8, HEADERS, 5, 0, 0, 0, stream];
            socket.write_all(&[&header[..], &fields].concat()).await.expect("it is open");
            let answer = loop {
                if let answer @ (HEADERS | RESET, _) = next_frame(&mut socket).await {
                    break answer;
                }
            };
            assert_eq!((answer.0, answer.1[0]), (HEADERS, 0x88), "the status is 200");
        }
    }
    server.stop().await;
}
