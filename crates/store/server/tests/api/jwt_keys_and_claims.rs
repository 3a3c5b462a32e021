//! Tests the keys and claims of signed tokens, and when a certificate is a login.

use std::time::Duration;

use jsonwebtoken::{EncodingKey, Header};
use quorate_proto::etcdserverpb::{AuthStatusRequest, AuthenticateRequest};
use quorate_server::client::{self, AuthClient, KvClient};
use quorate_server::{LoginTokens, Options, Server, Settings, SignedTokens};
use rcgen::{KeyPair, PKCS_ECDSA_P256_SHA256, PKCS_ECDSA_P384_SHA384, PKCS_ED25519};
use serde_json::json;
use tempfile::TempDir;
use tonic::Request;
use tonic::transport::Channel;

use crate::certificate_helpers::{local, pem, with};
use crate::jwt_and_certificate_logins::add_users;
use crate::support::{Running, TEST_TIMEOUT, alone, get, put, refusal};
use crate::tls_and_http::{Authority, channel, encrypted, files, write};

pub(crate) fn signing(
    folder: &TempDir,
    method: &str,
    private: Option<&str>,
    public: Option<&str>,
) -> Options {
    let tokens = SignedTokens {
        method: method.to_owned(),
        private_key: private.map(|key| write(folder.path(), "private.pem", key)),
        public_key: public.map(|key| write(folder.path(), "public.pem", key)),
        ttl: Duration::from_secs(600),
    };
    with(alone(folder.path()), |it| it.limits.login_tokens = LoginTokens::Signed(tokens))
}

/// Starts a member with the users `root` and `ann`, and returns a token of `root`.
pub(crate) async fn log_in(options: &Options) -> (Running, AuthClient<Channel>, String) {
    let mut server =
        Running::start_with(&with(Settings::new(options.clone()), |it| it.bcrypt_cost = 4)).await;
    server.is_ready().await;
    let channel = client::connect(&server.client_url.to_string(), TEST_TIMEOUT).expect("a URL");
    let mut auth = AuthClient::new(channel);
    add_users(&mut auth).await;
    let login = AuthenticateRequest { name: "root".into(), password: "secret".into() };
    let token = auth.authenticate(login).await.expect("root is in").into_inner().token;
    (server, auth, token)
}

pub(crate) fn showing<T>(token: &str, message: T) -> Request<T> {
    with(Request::new(message), |it| {
        it.metadata_mut().insert("token", token.parse().expect("it is ASCII"));
    })
}

/// A key as `openssl ecparam -genkey` writes it, which is the last field of PKCS #8.
fn in_sec1(key: &KeyPair) -> String {
    let der = key.serialize_der();
    let version = der.windows(4).position(|it| it == [2, 1, 1, 4]).expect("SEC 1 begins so");
    let start = der[..version].iter().rposition(|tag| *tag == 0x30).expect("in a sequence");
    pem("EC PARAMETERS", b"\x06\x00") + &pem("EC PRIVATE KEY", &der[start..])
}

#[tokio::test]
async fn the_private_key_is_enough_and_keys_come_in_the_forms_that_etcd_takes() {
    let [p256, p384, edwards] = [&PKCS_ECDSA_P256_SHA256, &PKCS_ECDSA_P384_SHA384, &PKCS_ED25519]
        .map(|algorithm| KeyPair::generate_for(algorithm).expect("there is chance"));
    let certificate = local("issuer").self_signed(&p256).expect("it is signed").pem();
    for (method, private, public) in [
        ("ES256", p256.serialize_pem(), None),
        ("ES256", in_sec1(&p256), Some(certificate)),
        ("ES384", in_sec1(&p384), None),
        ("EdDSA", edwards.serialize_pem(), None),
    ] {
        let folder = TempDir::new().expect("a folder");
        let (server, _, token) =
            log_in(&signing(&folder, method, Some(&private), public.as_deref())).await;
        server.client().range_with(showing(&token, get("a"))).await.expect(method);
        server.stop().await;
    }
    let (private, public) = (p256.serialize_pem(), p256.public_key_pem());
    for (method, private, public, why) in [
        ("ES512", Some(&private[..]), None, "no ECDSA on P-521"),
        ("ES384", Some(&private), None, "this is no key for ES384"),
        ("RS256", None, Some(&public[..]), "this is no key for RS256"),
        ("HS256", Some(""), None, "this is no key for HS256"),
        ("ES256", None, None, "give priv-key=FILE"),
    ] {
        let folder = TempDir::new().expect("a folder");
        let said = Server::start(&signing(&folder, method, private, public)).await.expect_err(why);
        assert!(said.to_string().contains(why), "{said}");
    }
}

#[tokio::test]
async fn a_token_of_another_issuer_is_judged_by_the_claims_that_etcd_reads() {
    let folder = TempDir::new().expect("a folder");
    let (server, mut auth, token) = log_in(&signing(&folder, "HS256", Some("secret"), None)).await;
    let status = auth.auth_status(showing(&token, AuthStatusRequest {})).await.expect("root may");
    let revision = status.into_inner().auth_revision;
    for (claim, value, is_valid) in [
        ("aud", json!("somebody"), true),
        ("revision", json!(revision as f64), true),
        ("exp", json!(1e11), true),
        ("exp", json!(1e9), false),
        ("exp", json!("never"), false),
        ("nbf", json!(1e9), true),
        ("nbf", json!(1e11), false),
        ("revision", json!(null), false),
    ] {
        let claims =
            with(json!({ "username": "root", "revision": revision }), |it| it[claim] = value);
        let token =
            jsonwebtoken::encode(&Header::default(), &claims, &EncodingKey::from_secret(b"secret"));
        let answer =
            server.client().range_with(showing(&token.expect("it is signed"), get("a"))).await;
        assert_eq!(answer.is_ok(), is_valid, "{claims}");
    }
    server.stop().await;
}

#[tokio::test]
async fn a_certificates_name_is_no_login_without_client_cert_auth() {
    // Signed tokens make the member identify callers as well.
    for has_signed_tokens in [false, true] {
        let folder = TempDir::new().expect("a folder");
        let authority = Authority::new();
        let mut options = match has_signed_tokens {
            true => signing(&folder, "HS256", Some("secret"), None),
            false => alone(folder.path()),
        };
        (options.client_tls, options.listen_client_urls) =
            (files(folder.path(), &authority), vec![encrypted()]);
        let mut settings = Settings::new(options);
        (settings.client_certificates.client_cert_auth, settings.bcrypt_cost) = (false, 4);
        let mut server = Running::start_with(&settings).await;
        server.is_ready().await;
        let root = channel(&server.client_url, &authority, Some(authority.sign_for("root"))).await;
        let root = root.expect("it is trusted");
        add_users(&mut AuthClient::new(root.clone())).await;
        let (_, text) = refusal(KvClient::new(root).put(put("a", "1")).await);
        assert_eq!(text, "etcdserver: user name is empty");
        server.stop().await;
    }
}
