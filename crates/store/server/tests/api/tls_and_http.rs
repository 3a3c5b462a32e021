//! Tests the layers below the services: TLS, plain HTTP, and the limits of connections.

use std::path::{Path, PathBuf};

use quorate_server::{Options, Server, Tls, Url};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tonic::transport::{Certificate, Channel, ClientTlsConfig, Endpoint, Identity};

use crate::support::{Client, Running, TEST_TIMEOUT, alone, get, put, refusal};

/// An authority that signs the certificates of a test.
pub(crate) struct Authority(CertifiedIssuer<'static, KeyPair>);

impl Authority {
    pub(crate) fn new() -> Authority {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().expect("there is chance");
        Authority(CertifiedIssuer::self_signed(params, key).expect("it is signed"))
    }

    /// A certificate for this machine, and its key.
    fn sign(&self) -> (String, String) {
        self.sign_for("a test")
    }

    /// A certificate in this name, and its key.
    pub(crate) fn sign_for(&self, name: &str) -> (String, String) {
        let key = KeyPair::generate().expect("there is chance");
        let params = CertificateParams::new(["127.0.0.1".to_owned(), "localhost".to_owned()]);
        let mut params = params.expect("these are names");
        params.distinguished_name.push(DnType::CommonName, name);
        let signed = params.signed_by(&key, &self.0);
        (signed.expect("it is signed").pem(), key.serialize_pem())
    }
}

#[expect(clippy::disallowed_methods, reason = "a test that writes files")]
pub(crate) fn write(folder: &Path, name: &str, text: &str) -> PathBuf {
    let file = folder.join(name);
    std::fs::write(&file, text).expect("the folder takes it");
    file
}

/// The TLS files of a member, whose certificate this authority has signed.
pub(crate) fn files(folder: &Path, authority: &Authority) -> Tls {
    let (certificate, key) = authority.sign();
    Tls {
        cert_file: Some(write(folder, "cert.pem", &certificate)),
        key_file: Some(write(folder, "key.pem", &key)),
        trusted_ca_file: Some(write(folder, "ca.pem", &authority.0.pem())),
        auto: false,
    }
}

async fn connect(
    url: &Url,
    trusted: &Authority,
    identity: Option<(String, String)>,
) -> Result<Client, tonic::transport::Error> {
    channel(url, trusted, identity).await.map(Client::new)
}

pub(crate) async fn channel(
    url: &Url,
    trusted: &Authority,
    identity: Option<(String, String)>,
) -> Result<Channel, tonic::transport::Error> {
    let mut tls = ClientTlsConfig::new().ca_certificate(Certificate::from_pem(trusted.0.pem()));
    if let Some((certificate, key)) = identity {
        tls = tls.identity(Identity::from_pem(certificate, key));
    }
    let endpoint = Endpoint::from_shared(url.to_string()).expect("it is a URL").tls_config(tls)?;
    endpoint.timeout(TEST_TIMEOUT).connect().await
}

pub(crate) fn encrypted() -> Url {
    "https://127.0.0.1:0".parse().expect("a URL")
}

#[tokio::test]
async fn clients_show_certificates_and_renewed_ones_are_taken_without_a_restart() {
    let folder = TempDir::new().expect("a folder");
    let old = Authority::new();
    let tls = files(folder.path(), &old);
    let options =
        Options { listen_client_urls: vec![encrypted()], client_tls: tls, ..alone(folder.path()) };
    let mut server = Running::start(&options).await;
    server.is_ready().await;
    let url = server.client_url.clone();
    assert!(url.to_string().starts_with("https://"), "{url}");

    let mut client = connect(&url, &old, Some(old.sign())).await.expect("it is trusted");
    client.put(put("a", "1")).await.expect("it is written");
    let unknown = match connect(&url, &old, None).await {
        // In TLS 1.3, a client learns of its refusal only with the first answer.
        Ok(mut client) => client.range(get("a")).await.is_err(),
        Err(_) => true,
    };
    assert!(unknown, "nobody is served without a certificate");

    let new = Authority::new();
    files(folder.path(), &new);
    let mut client = connect(&url, &new, Some(new.sign())).await.expect("it is trusted");
    assert_eq!(client.range(get("a")).await.expect("it answers").count, 1);
    server.stop().await;
}

#[tokio::test]
async fn members_speak_to_each_other_over_tls_with_files_or_without() {
    for has_files in [true, false] {
        let folder = TempDir::new().expect("a folder");
        let peer_tls = if has_files {
            files(folder.path(), &Authority::new())
        } else {
            Tls { auto: true, ..Tls::default() }
        };
        let mut members = Vec::new();
        for mut options in crate::cluster::encrypted_members(folder.path(), 2) {
            options.peer_tls = peer_tls.clone();
            members.push(Running::start(&options).await);
        }
        for member in &mut members {
            member.is_ready().await;
        }
        members[0].client().put(put("a", "1")).await.expect("both have it");
        for member in members {
            member.stop().await;
        }
    }
}

#[tokio::test]
async fn certificates_that_cannot_be_used_are_named() {
    let folder = TempDir::new().expect("a folder");
    let tls = files(folder.path(), &Authority::new());
    let refused = async |client_tls: Tls| {
        let options = Options { client_tls, ..alone(folder.path()) };
        let error = Server::start(&options).await.expect_err("it is refused");
        format!("{error}; {}", error.remedy().unwrap_or_default())
    };
    let missing = Some(folder.path().join("missing.pem"));
    let said = refused(Tls { cert_file: missing, ..tls.clone() }).await;
    assert!(said.contains("missing.pem: No such file"), "{said}");
    let said = refused(Tls { key_file: tls.trusted_ca_file.clone(), ..tls }).await;
    assert!(said.contains("ca.pem: there is no private key in it"), "{said}");
}

/// The answer to a request in HTTP/1.1.
pub(crate) async fn ask(url: &Url, path: &str) -> String {
    let address = url.to_string().replace("http://", "");
    let mut connection = TcpStream::connect(address).await.expect("it listens");
    let request = format!("GET {path} HTTP/1.1\r\nhost: test\r\nconnection: close\r\n\r\n");
    connection.write_all(request.as_bytes()).await.expect("it is heard");
    let mut answer = String::new();
    connection.read_to_string(&mut answer).await.expect("it answers in UTF-8");
    answer
}

#[tokio::test]
async fn the_port_of_grpc_answers_plain_http_as_well() {
    let folder = TempDir::new().expect("a folder");
    let mut server = Running::start(&alone(folder.path())).await;
    server.is_ready().await;
    for (path, code, says) in [
        ("/health", "200", "{\"health\":\"true\",\"reason\":\"\"}"),
        ("/livez", "200", "ok"),
        ("/readyz?verbose", "200", "[+]linearizable_read ok"),
        ("/version", "200", "\"etcdserver\":\"3.6.0\""),
        ("/metrics", "200", "etcd_server_has_leader 1\n"),
        ("/nothing", "404", "404 page not found"),
    ] {
        let answer = ask(&server.client_url, path).await;
        assert!(answer.starts_with(&format!("HTTP/1.1 {code} ")), "{path}: {answer}");
        assert!(answer.contains(says), "{path}: {answer}");
    }
    let alarm = quorate_proto::etcdserverpb::AlarmRequest {
        action: 1,
        member_id: server.member_id,
        alarm: 1,
    };
    server.client().maintenance.alarm(alarm).await.expect("it is raised");
    assert!(ask(&server.client_url, "/health").await.contains("ALARM NOSPACE"));
    assert!(ask(&server.client_url, "/health?exclude=NOSPACE").await.contains("true"));
    server.stop().await;
}

#[tokio::test]
async fn a_message_that_is_too_large_is_refused_in_etcds_words() {
    let folder = TempDir::new().expect("a folder");
    let mut server = Running::start(&alone(folder.path())).await;
    server.is_ready().await;
    let (code, text) = refusal(server.client().put(put("a", vec![0; 3 << 20])).await);
    assert_eq!(code, tonic::Code::ResourceExhausted);
    assert!(text.starts_with("grpc: received message larger than max (3145"), "{text}");
    server.stop().await;
}

#[tokio::test]
async fn cancelling_a_burst_of_requests_keeps_the_connection() {
    let folder = TempDir::new().expect("a folder");
    let mut server = Running::start(&alone(folder.path())).await;
    server.is_ready().await;
    let client = server.client();
    let write = |number: usize| {
        let mut client = client.clone();
        tokio::spawn(async move { client.put(put(&format!("k{number}"), "")).await })
    };
    let given_up: Vec<_> = (0..500).map(write).collect();
    let others: Vec<_> = (500..600).map(write).collect();
    tokio::time::sleep(std::time::Duration::from_millis(1)).await;
    for request in given_up {
        request.abort();
    }
    for request in others {
        request.await.expect("nobody has given it up").expect("it is written");
    }
    server.stop().await;
}
