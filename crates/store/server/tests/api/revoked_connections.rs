//! Tests that a revoked certificate loses the connections that it has.
#![expect(clippy::disallowed_methods, reason = "the tests write lists of revoked certificates")]

use std::sync::Arc;

use quorate_server::{Settings, Url};
use tempfile::TempDir;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpListener;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::{DEFAULT_VERSIONS, ServerConfig};

use crate::certificate_helpers::{Identity, authority, local, numbered, provider};
use crate::certificates::for_clients;
use crate::cluster::encrypted_members;
use crate::support::{Running, TEST_TIMEOUT, alone};

/// The preface of HTTP/2, and an empty frame of settings.
const HTTP2_OPENING: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
const PING: &[u8] = b"\0\0\x08\x06\0\0\0\0\0any news";

trait Socket: AsyncRead + AsyncWrite + Unpin {}
impl<S: AsyncRead + AsyncWrite + Unpin> Socket for S {}

/// Sends bytes, and says whether `expected` arrives before the connection ends.
async fn answers(socket: &mut impl Socket, sent: &[u8], expected: &str) -> bool {
    let exchange = async {
        socket.write_all(sent).await?;
        let mut received = Vec::new();
        while !received.ends_with(expected.as_bytes()) {
            received.push(socket.read_u8().await?);
        }
        std::io::Result::Ok(())
    };
    timeout(TEST_TIMEOUT, exchange).await.expect("it answers or closes").is_ok()
}

async fn is_closed_without(socket: &mut impl Socket, unwanted: &str) -> bool {
    !answers(socket, b"", unwanted).await
}

fn post(path: &str, body: &str) -> Vec<u8> {
    let length = body.len();
    format!("POST /v3/{path} HTTP/1.1\r\nhost: test\r\ncontent-length: {length}\r\n\r\n{body}")
        .into()
}

#[tokio::test]
async fn a_revoked_client_can_neither_write_nor_watch_nor_stay_and_others_go_on() {
    let folder = TempDir::new().expect("a folder");
    let root = Identity::self_signed(authority("root"));
    let revoked = root.sign(numbered(local("revoked"), 1));
    let below_revoked = root.sign(numbered(authority("between"), 2)).sign(local("below"));
    let other = root.sign(numbered(local("other"), 3));
    let file = folder.path().join("revoked");
    std::fs::write(&file, root.revoking(&[])).expect("there is space");
    let mut settings = for_clients(folder.path(), &[&root]);
    settings.client_certificates.crl_file = Some(file.clone());
    let mut server = Running::start_with(&settings).await;
    server.is_ready().await;
    let connect = async |shown| {
        let socket = root.connect(&server.client_url, shown, DEFAULT_VERSIONS, provider()).await;
        socket.expect("it is admitted")
    };
    let put = |value: &str| post("kv/put", &format!(r#"{{"key":"YQ==","value":"{value}"}}"#));
    let mut writer = connect(&revoked).await;
    let mut watcher = connect(&revoked).await;
    let mut idler = connect(&below_revoked).await;
    let mut bystander = connect(&other).await;
    let watch = post("watch", r#"{"create_request":{"key":"YQ=="}}"#);
    assert!(answers(&mut watcher, &watch, "created").await);
    assert!(answers(&mut idler, &[HTTP2_OPENING, PING].concat(), "any news").await);

    std::fs::write(&file, "half of a list").expect("there is space");
    assert!(answers(&mut writer, &put("b2xk"), "raft_term").await, "the last list still counts");
    assert!(answers(&mut watcher, b"", "b2xk").await);

    std::fs::write(&file, root.revoking(&[1, 2])).expect("there is space");
    assert!(!answers(&mut writer, &put("YmFk"), "HTTP").await);
    assert!(answers(&mut bystander, &post("kv/range", r#"{"key":"YQ=="}"#), "b2xk").await);
    assert!(answers(&mut bystander, &put("bmV3"), "raft_term").await);
    assert!(is_closed_without(&mut watcher, "bmV3").await);
    assert!(is_closed_without(&mut idler, "any news").await);
    server.stop().await;
}

#[tokio::test]
async fn a_revoked_peer_loses_the_connection_that_it_has_dialled() {
    let folder = TempDir::new().expect("a folder");
    let root = Identity::self_signed(authority("root"));
    let file = folder.path().join("revoked");
    std::fs::write(&file, root.revoking(&[])).expect("there is space");
    let mut settings = Settings::new(encrypted_members(folder.path(), 1).remove(0));
    settings.options.peer_tls = root.sign(local("member")).files(folder.path(), &[&root]);
    settings.peer_certificates.crl_file = Some(file.clone());
    let server = Running::start_with(&settings).await;
    let peer = root.sign(numbered(local("peer"), 1));
    let url = &settings.options.listen_peer_urls[0];
    let mut socket =
        root.connect(url, &peer, DEFAULT_VERSIONS, provider()).await.expect("admitted");
    assert!(answers(&mut socket, &[HTTP2_OPENING, PING].concat(), "any news").await);
    std::fs::write(&file, root.revoking(&[1])).expect("there is space");
    assert!(!answers(&mut socket, PING, "any news").await);
    server.stop().await;
}

#[tokio::test]
async fn a_member_closes_its_connection_to_a_peer_that_is_revoked() {
    let folder = TempDir::new().expect("a folder");
    let root = Identity::self_signed(authority("root"));
    let file = folder.path().join("revoked");
    std::fs::write(&file, root.revoking(&[])).expect("there is space");
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback has free ports");
    let url =
        Url::of(listener.local_addr().expect("it is bound")).to_string().replace("http", "https");
    let mut settings = Settings::new(alone(folder.path()));
    let cluster = format!("default=http://127.0.0.1:0,peer={url}");
    settings.options.initial_cluster = cluster.parse().expect("a cluster");
    settings.options.peer_tls = root.sign(local("member")).files(folder.path(), &[&root]);
    settings.peer_certificates.crl_file = Some(file.clone());
    let server = Running::start_with(&settings).await;

    let config = ServerConfig::builder_with_provider(provider().into());
    let config = config.with_safe_default_protocol_versions().expect("the provider has them");
    let peer = root.sign(numbered(local("peer"), 1));
    let config = config.with_no_client_auth().with_cert_resolver(peer.resolver());
    let (socket, _) =
        timeout(TEST_TIMEOUT, listener.accept()).await.expect("it dials").expect("a socket");
    let mut socket =
        TlsAcceptor::from(Arc::new(config)).accept(socket).await.expect("it is trusted");
    let settings_frame = &HTTP2_OPENING[24..];
    assert!(answers(&mut socket, &[settings_frame, PING].concat(), "any news").await);
    std::fs::write(&file, root.revoking(&[1])).expect("there is space");
    assert!(!answers(&mut socket, PING, "any news").await);
    server.stop().await;
}
