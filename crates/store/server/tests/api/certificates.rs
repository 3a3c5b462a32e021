//! Tests which certificates of clients and peers a member takes, and with which versions of TLS.

use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;

use quorate_server::{Server, Settings, Tls, TlsVersion, Url};
use rcgen::{
    BasicConstraints, ExtendedKeyUsagePurpose, IsCa, KeyPair, KeyUsagePurpose,
    PKCS_ECDSA_P384_SHA384, date_time_ymd,
};
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio::time::timeout;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::version::{TLS12, TLS13};
use tokio_rustls::rustls::{CipherSuite, RootCertStore, ServerConfig};

use crate::certificate_helpers::{
    Identity, authority, local, named, numbered, pem, provider, with,
};
use crate::cluster::encrypted_members;
use crate::support::{Running, TEST_TIMEOUT, alone, put};
use crate::tls_and_http::{encrypted, write};

/// A member whose clients need a certificate of one of these authorities; the first signs its own.
pub(crate) fn for_clients(folder: &Path, trusted: &[&Identity]) -> Settings {
    Settings::new(with(alone(folder), |options| {
        options.listen_client_urls = vec![encrypted()];
        options.client_tls = trusted[0].sign(local("member")).files(folder, trusted);
    }))
}

async fn refusal(settings: &Settings) -> String {
    Server::start_with(settings).await.expect_err("it is refused").to_string()
}

#[tokio::test]
async fn a_client_gets_in_with_the_certificates_that_etcd_takes_and_with_no_others() {
    let folder = TempDir::new().expect("a folder");
    let root = Identity::self_signed(authority("root"));
    let impostor = Identity::self_signed(authority("root"));
    let itself = Identity::self_signed(authority("itself"));
    let plain = Identity::self_signed(local("no authority"));
    let expire = |it: &mut rcgen::CertificateParams| it.not_after = date_time_ymd(2001, 1, 1);
    let expired = Identity::self_signed(with(authority("expired"), expire));
    let last = Identity::self_signed(with(authority("last"), |it| {
        it.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    }));
    let only = |usage| with(local("a"), |it| it.extended_key_usages = vec![usage]);
    let no_signer = with(authority("b"), |it| it.key_usages = vec![KeyUsagePurpose::CrlSign]);
    let others_key = with(root.sign(local("a")), |it| it.key = KeyPair::generate().expect("a key"));
    let cases = [
        ("the usual form", root.sign(local("a")), true),
        ("version 1", root.sign_version_1("a"), true),
        ("version 1 below an intermediate", root.sign(authority("b")).sign_version_1("a"), true),
        ("marked as an authority", root.sign(authority("a")), true),
        ("for any usage", root.sign(only(ExtendedKeyUsagePurpose::Any)), true),
        ("directly below the last authority", last.sign(local("a")), true),
        ("an impostor's", impostor.sign(local("a")), false),
        ("an impostor's of version 1", impostor.sign_version_1("a"), false),
        ("an impostor's authority", impostor.sign(authority("a")), false),
        ("self-signed and not listed", Identity::self_signed(authority("itself")), false),
        ("with another key", others_key, false),
        ("expired", root.sign(with(local("a"), expire)), false),
        ("of an expired authority", expired.sign(local("a")), false),
        ("for servers", root.sign(only(ExtendedKeyUsagePurpose::ServerAuth)), false),
        ("signed by a client", root.sign(local("b")).sign(local("a")), false),
        ("signed by a client of version 1", root.sign_version_1("b").sign(local("a")), false),
        ("signed by a listed client", plain.sign(local("a")), false),
        ("signed without keyCertSign", root.sign(no_signer).sign(local("a")), false),
        ("too far below its authority", last.sign(authority("b")).sign(local("a")), false),
    ];
    let settings = for_clients(folder.path(), &[&root, &itself, &plain, &expired, &last]);
    let server = Running::start_with(&settings).await;
    let listed = [
        ("listed", itself, true),
        ("listed, no authority", plain, true),
        ("listed, expired", expired, false),
    ];
    for (case, shown, is_taken) in cases.iter().chain(&listed) {
        for version in [&TLS12, &TLS13] {
            let is_in = root.admits_with(&server.client_url, shown, &[version], provider()).await;
            assert_eq!(is_in, *is_taken, "{case}, in {version:?}");
        }
    }
    server.stop().await;
}

#[tokio::test]
async fn a_members_own_certificate_may_be_of_version_1_and_a_key_that_it_cannot_use_is_named() {
    let folder = TempDir::new().expect("a folder");
    let root = Identity::self_signed(authority("root"));
    let mut settings = for_clients(folder.path(), &[&root]);
    settings.options.client_tls = root.sign_version_1("member").files(folder.path(), &[]);
    Running::start_with(&settings).await.stop().await;

    settings.options.client_tls.key_file = root.write(folder.path(), "root").1;
    assert!(refusal(&settings).await.ends_with("root.key is not its key"));

    // P-521 differs from P-384 in the last byte of its identifier.
    let on_p521 = |mut der: Vec<u8>| {
        let at = der.windows(5).position(|id| id == b"\x2b\x81\x04\x00\x22").expect("the curve");
        der[at + 4] += 1;
        der
    };
    let key = KeyPair::generate_for(&PKCS_ECDSA_P384_SHA384).expect("there is chance");
    let certificate = local("member").self_signed(&key).expect("it is signed").der().to_vec();
    write(folder.path(), "own.crt", &pem("CERTIFICATE", &on_p521(certificate)));
    write(folder.path(), "root.key", &pem("PRIVATE KEY", &on_p521(key.serialize_der())));
    let said = refusal(&settings).await;
    assert!(said.contains("that of the certificate is ECDSA on P-521"), "{said}");
}

#[expect(clippy::disallowed_methods, reason = "a test that writes files")]
#[tokio::test]
async fn a_revoked_certificate_gets_no_connection_and_a_damaged_list_admits_nobody() {
    let folder = TempDir::new().expect("a folder");
    let root = Identity::self_signed(authority("root"));
    let (one, two) =
        (root.sign(numbered(local("one"), 0x81)), root.sign(numbered(local("two"), 2)));
    let below_three = root.sign(numbered(authority("three"), 3)).sign(local("four"));
    let file = write(folder.path(), "revoked", "no list");
    let mut settings = for_clients(folder.path(), &[&root]);
    settings.client_certificates.crl_file = Some(file.clone());
    assert!(refusal(&settings).await.contains("there is no revocation list in it"));

    std::fs::write(&file, root.revoking(&[])).expect("there is space");
    let server = Running::start_with(&settings).await;
    for (list, expected) in [
        (root.revoking(&[0x81]), [false, true, true]),
        (pem("X509 CRL", &root.revoking(&[2, 3])).into_bytes(), [true, false, false]),
        (b"damaged".to_vec(), [false, false, false]),
        (root.revoking(&[]), [true, true, true]),
    ] {
        std::fs::write(&file, list).expect("there is space");
        for (shown, is_taken) in [&one, &two, &below_three].into_iter().zip(expected) {
            assert_eq!(root.admits(&server.client_url, shown).await, is_taken, "{expected:?}");
        }
    }
    server.stop().await;
}

#[tokio::test]
async fn only_the_allowed_names_get_in() {
    let root = Identity::self_signed(authority("root"));
    let shown = [
        root.sign(named("ann", &["one.example"])),
        root.sign(named("bob", &["*.example"])),
        root.sign(named("one.example", &["10.0.0.1"])),
    ];
    for (names, hosts, expected) in [
        (&["eve", "ann"][..], &[][..], [true, false, false]),
        (&[], &["ONE.example"], [true, true, false]),
        (&[], &["a.b.example", "10.0.0.1"], [false, false, true]),
    ] {
        let folder = TempDir::new().expect("a folder");
        let mut settings = for_clients(folder.path(), &[&root]);
        let rules = &mut settings.client_certificates;
        rules.allowed_common_names = names.iter().map(ToString::to_string).collect();
        rules.allowed_hostnames = hosts.iter().map(ToString::to_string).collect();
        let server = Running::start_with(&settings).await;
        for (shown, is_taken) in shown.iter().zip(expected) {
            assert_eq!(
                root.admits(&server.client_url, shown).await,
                is_taken,
                "{names:?} {hosts:?}"
            );
        }
        server.stop().await;
    }
}

#[tokio::test]
async fn only_the_named_versions_and_cipher_suites_are_spoken() {
    const AES_128: &str = "TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256";
    const WEAK: &str = "TLS_RSA_WITH_AES_128_CBC_SHA";
    let root = Identity::self_signed(authority("root"));
    let client = root.sign(local("client"));
    let offers = [
        (&TLS12, CipherSuite::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256),
        (&TLS12, CipherSuite::TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384),
        (&TLS13, CipherSuite::TLS13_AES_256_GCM_SHA384),
    ];
    let (old, new) = (TlsVersion::Tls12, TlsVersion::Tls13);
    for (versions, suites, expected) in [
        ((old, new), &[][..], Ok([true, true, true])),
        ((new, new), &[], Ok([false, false, true])),
        ((old, old), &[], Ok([true, true, false])),
        ((old, new), &[WEAK, AES_128], Ok([true, false, true])),
        ((old, new), &[WEAK], Ok([false, false, true])),
        ((old, old), &[WEAK], Err("leave no version of TLS")),
        ((new, old), &[], Err("leave no version of TLS")),
        ((old, new), &["AES"], Err("'AES' is not a known cipher suite")),
    ] {
        let folder = TempDir::new().expect("a folder");
        let mut settings = for_clients(folder.path(), &[&root]);
        (settings.tls_protocol.min_version, settings.tls_protocol.max_version) = versions;
        settings.tls_protocol.cipher_suites = suites.iter().map(ToString::to_string).collect();
        let expected = match expected {
            Ok(expected) => expected,
            Err(why) => {
                assert!(refusal(&settings).await.ends_with(why), "{versions:?} {suites:?}");
                continue;
            }
        };
        let server = Running::start_with(&settings).await;
        for ((version, suite), is_spoken) in offers.into_iter().zip(expected) {
            let provider = with(provider(), |it| it.cipher_suites.retain(|it| it.suite() == suite));
            let is_in = root.admits_with(&server.client_url, &client, &[version], provider).await;
            assert_eq!(is_in, is_spoken, "{versions:?} {suites:?}: {suite:?}");
        }
        server.stop().await;
    }
}

#[tokio::test]
async fn a_peer_has_to_connect_from_an_address_that_its_certificate_names() {
    let root = Identity::self_signed(authority("root"));
    for skips in [false, true] {
        let folder = TempDir::new().expect("a folder");
        let mut settings = Settings::new(encrypted_members(folder.path(), 1).remove(0));
        settings.options.peer_tls = root.sign(local("member")).files(folder.path(), &[&root]);
        settings.peer_skip_client_san_verification = skips;
        let server = Running::start_with(&settings).await;
        for (hosts, is_from_there) in [
            (&["10.0.0.1", "127.0.0.1"][..], true),
            (&["10.0.0.1", "localhost"], true),
            (&[], true),
            (&["127.0.0.2"], false),
        ] {
            let shown = root.sign(named("peer", hosts));
            let is_in = root.admits(&settings.options.listen_peer_urls[0], &shown).await;
            assert_eq!(is_in, is_from_there || skips, "{hosts:?}");
        }
        server.stop().await;
    }
}

/// Starts a member that dials a peer with this certificate. If it finishes the handshake, returns
/// the certificate that it shows, and the address that it comes from.
async fn dialled(
    (root, peer): (&Identity, &Identity),
    change: impl FnOnce(&mut Settings, &Path),
) -> Option<(CertificateDer<'static>, IpAddr)> {
    let folder = TempDir::new().expect("a folder");
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback has free ports");
    let url =
        Url::of(listener.local_addr().expect("it is bound")).to_string().replace("http", "https");
    let mut settings = Settings::new(alone(folder.path()));
    let cluster = format!("default=http://127.0.0.1:0,peer={url}");
    settings.options.initial_cluster = cluster.parse().expect("a cluster");
    settings.options.peer_tls = root.sign(local("member")).files(folder.path(), &[root]);
    change(&mut settings, folder.path());
    let server = Running::start_with(&settings).await;

    let trusted = with(RootCertStore::empty(), |it| it.add(root.chain[0].clone()).expect("a root"));
    let verifier = WebPkiClientVerifier::builder_with_provider(trusted.into(), provider().into());
    let config = ServerConfig::builder_with_provider(provider().into());
    let config = config.with_safe_default_protocol_versions().expect("the provider has them");
    let config = config.with_client_cert_verifier(verifier.build().expect("it has a root"));
    let acceptor = TlsAcceptor::from(Arc::new(config.with_cert_resolver(peer.resolver())));
    let (socket, from) =
        timeout(TEST_TIMEOUT, listener.accept()).await.expect("it dials").expect("a socket");
    let socket = acceptor.accept(socket).await.ok();
    server.stop().await;
    Some((socket?.get_ref().1.peer_certificates()?[0].clone(), from.ip()))
}

#[tokio::test]
async fn a_member_verifies_the_peer_that_it_dials() {
    let root = Identity::self_signed(authority("root"));
    let (peer, unchanged) = (root.sign(local("peer")), |_: &mut Settings, _: &Path| {});
    assert!(dialled((&root, &peer), unchanged).await.is_some());
    for other in [
        Identity::self_signed(authority("root")).sign(local("peer")),
        root.sign(named("127.0.0.1", &["127.0.0.2"])),
        root.sign(with(local("peer"), |it| {
            it.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth]
        })),
    ] {
        assert_eq!(dialled((&root, &other), unchanged).await, None);
    }
    let of_system = dialled((&root, &peer), |it, _| it.options.peer_tls.trusted_ca_file = None);
    assert_eq!(of_system.await, None, "the system does not know the test's authority");
    let other_name = dialled((&root, &peer), |it, _| {
        it.peer_certificates.allowed_common_names = vec!["other".to_owned()]
    });
    assert_eq!(other_name.await, None);
}

#[tokio::test]
async fn a_member_dials_with_the_certificate_and_from_the_address_that_it_is_given() {
    let root = Identity::self_signed(authority("root"));
    let (peer, dialling) = (root.sign(local("peer")), root.sign(local("dialling")));
    // Only Linux has further addresses on loopback.
    let address = IpAddr::from([127, 0, 0, if cfg!(target_os = "linux") { 2 } else { 1 }]);
    let seen = dialled((&root, &peer), |it, folder| {
        (it.peer_client_cert_file, it.peer_client_key_file) = dialling.write(folder, "dialling");
        it.peer_local_address = Some(address);
    });
    assert_eq!(seen.await, Some((dialling.chain[0].clone(), address)));
}

#[tokio::test]
async fn members_form_a_cluster_with_one_self_signed_certificate_or_with_automatic_ones() {
    for is_automatic in [false, true] {
        let folder = TempDir::new().expect("a folder");
        let shared = Identity::self_signed(authority("all"));
        let files = shared.files(folder.path(), &[&shared]);
        // As in etcd, automatic certificates override the flags about authorities.
        let automatic = Tls { auto: true, cert_file: None, key_file: None, ..files.clone() };
        let mut members = Vec::new();
        for options in encrypted_members(folder.path(), 2) {
            let mut settings = Settings::new(options);
            settings.options.peer_tls = if is_automatic { &automatic } else { &files }.clone();
            settings.peer_certificates.client_cert_auth = true;
            members.push(Running::start_with(&settings).await);
        }
        members[0].is_ready().await;
        members[0].client().put(put("a", "1")).await.expect("both have it");
        for member in members {
            member.stop().await;
        }
    }
}
