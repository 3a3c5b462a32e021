//! Calls every method by every route as every kind of caller, and compares who is admitted with
//! etcd. The methods come from the services' descriptors, so a new one fails here until it has a
//! row in [`cases`].

#[rustfmt::skip]
mod cases;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use hyper::Request;
use prost_reflect::{DescriptorPool, DeserializeOptions, DynamicMessage, MethodDescriptor};
use quorate_server::{Settings, client};
use serde_json::{Value, json};
use tempfile::TempDir;
use tonic::Status;
use tonic::body::Body;
use tonic::codegen::Service as _;
use tonic::transport::Channel;

use self::cases::{METHODS, Needs};
use crate::grpc_framing::framed;
use crate::support::{Running, TEST_TIMEOUT, alone};
use crate::tls_and_http::{Authority, channel, encrypted, files};

/// The route by which a request reaches its service.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Route {
    /// The fast path for unary KV calls.
    Direct,
    /// A call that names its encoding always goes through tonic.
    Tonic,
    Json,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Identity {
    Nobody,
    InvalidToken,
    /// `bob`, who has no role.
    WithoutPermission,
    /// `ann`.
    WithPermission,
    Root,
}

const USERS: [(Identity, &str); 3] = [
    (Identity::WithoutPermission, "bob"),
    (Identity::WithPermission, "ann"),
    (Identity::Root, "root"),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Outcome {
    /// The call got past the check, whatever came of it.
    Admitted,
    NoUser,
    InvalidToken,
    Denied,
    /// The gateway takes no certificate that names a user.
    CertificateRefused,
}

impl Outcome {
    fn of(answer: &str) -> Outcome {
        let refusals = [
            ("user name is empty", Outcome::NoUser),
            ("invalid auth token", Outcome::InvalidToken),
            ("permission denied", Outcome::Denied),
            ("CommonName", Outcome::CertificateRefused),
        ];
        let refusal = refusals.into_iter().find(|(text, _)| answer.contains(text));
        refusal.map_or(Outcome::Admitted, |(_, outcome)| outcome)
    }

    fn expected(needs: Needs, identity: Identity) -> Outcome {
        match (needs, identity) {
            (Needs::Nothing, _) => Outcome::Admitted,
            (_, Identity::InvalidToken) => Outcome::InvalidToken,
            (Needs::NoInvalidToken, _) => Outcome::Admitted,
            (_, Identity::Nobody) => Outcome::NoUser,
            (Needs::Login, _)
            | (Needs::Permission, Identity::WithPermission)
            | (_, Identity::Root) => Outcome::Admitted,
            (Needs::Permission | Needs::Root, _) => Outcome::Denied,
        }
    }
}

/// A connection, the name in its certificate, and the token that its requests show.
struct Caller {
    channel: Channel,
    certificate: Option<Identity>,
    token: Identity,
}

/// The callers, and the state of the store that the cases describe.
struct Fixture {
    methods: BTreeMap<String, MethodDescriptor>,
    /// An anonymous connection.
    channel: Channel,
    tokens: BTreeMap<Identity, String>,
}

pub(crate) fn described_methods() -> BTreeMap<String, MethodDescriptor> {
    let pool = DescriptorPool::decode(quorate_proto::SERVICES).expect("they are descriptors");
    let methods = pool.services().flat_map(|service| service.methods().collect::<Vec<_>>());
    let path = |method: &MethodDescriptor| {
        format!("{}/{}", method.parent_service().full_name(), method.name())
    };
    methods.map(|method| (path(&method), method)).collect()
}

impl Fixture {
    async fn begin(channel: Channel) -> Fixture {
        let tokens = BTreeMap::from([(Identity::InvalidToken, "0123456789abcdef.1".to_owned())]);
        let mut walk = Fixture { methods: described_methods(), channel, tokens };
        for (_, name) in USERS {
            walk.as_root("auth/user/add", json!({ "name": name, "password": name })).await;
        }
        let perm = json!({ "permType": "READWRITE", "key": "aw==", "range_end": "bA==" });
        walk.as_root("auth/role/add", json!({ "name": "owner" })).await;
        walk.as_root("auth/role/grant", json!({ "name": "owner", "perm": perm })).await;
        walk.as_root("auth/user/grant", json!({ "user": "ann", "role": "owner" })).await;
        walk.as_root("auth/user/grant", json!({ "user": "root", "role": "root" })).await;
        walk.as_root("lease/grant", json!({ "ID": 8, "TTL": 3600 })).await;
        walk.as_root("kv/put", json!({ "key": "ay9lLzE=" })).await;
        walk.grant_lease_with_key().await;
        walk.enable_auth().await;
        walk
    }

    async fn grant_lease_with_key(&self) {
        self.as_root("lease/grant", json!({ "ID": 7, "TTL": 3600 })).await;
        self.as_root("kv/put", json!({ "key": "ay9h", "lease": 7 })).await;
    }

    async fn enable_auth(&mut self) {
        self.tokens.remove(&Identity::Root);
        self.as_root("auth/enable", json!({})).await;
        for (identity, name) in USERS {
            let login =
                self.as_root("auth/authenticate", json!({ "name": name, "password": name }));
            let token = login.await["token"].as_str().expect("it is a token").to_owned();
            self.tokens.insert(identity, token);
        }
    }

    async fn as_root(&self, path: &str, request: Value) -> Value {
        let root =
            Caller { channel: self.channel.clone(), certificate: None, token: Identity::Root };
        let answer = self.call(&root, Route::Json, ("", path), &request.to_string()).await;
        assert!(answer.starts_with("{\"header\""), "{path}: {answer}");
        serde_json::from_str(&answer).expect(&answer)
    }

    /// The status of a call, or else the beginning of its answer, where a refused watch has its
    /// reason.
    async fn call(
        &self,
        by: &Caller,
        route: Route,
        (method, path): (&str, &str),
        json: &str,
    ) -> String {
        let (mut head, body) = if route == Route::Json {
            (Request::post(format!("/v3/{path}")), Bytes::from(json.to_owned()))
        } else {
            let (kind, json) =
                (self.methods[method].input(), &mut serde_json::Deserializer::from_str(json));
            let options = DeserializeOptions::new().deny_unknown_fields(false);
            let message = DynamicMessage::deserialize_with_options(kind, json, &options);
            let head =
                Request::post(format!("/{method}")).header("content-type", "application/grpc");
            (head, framed(&message.expect("it is a request")).into())
        };
        if route == Route::Tonic {
            head = head.header("grpc-encoding", "identity");
        }
        if let Some(token) = self.tokens.get(&by.token) {
            head = match route {
                Route::Direct => head.header("token", token),
                Route::Tonic | Route::Json => {
                    head.header("authorization", format!("Bearer {token}"))
                }
            };
        }
        let request = head.body(Body::new(Full::new(body))).expect("it is a request");
        let mut channel = by.channel.clone();
        std::future::poll_fn(|context| channel.poll_ready(context)).await.expect("it is connected");
        let (head, mut body) = channel.call(request).await.expect("it is answered").into_parts();
        let mut status = Status::from_header_map(&head.headers);
        if status.is_none() {
            let frame = tokio::time::timeout(TEST_TIMEOUT, body.frame()).await.expect("in time");
            match frame.expect("it says something").expect("it is sound").into_data() {
                Ok(data) => return String::from_utf8_lossy(&data).into_owned(),
                Err(frame) => status = frame.trailers_ref().and_then(Status::from_header_map),
            }
        }
        status.expect("a call ends with a status").message().to_owned()
    }

    /// Makes every call, and fails with a list of those whose outcome is not etcd's.
    async fn run(mut self, callers: &[Caller], routes: &[Route]) {
        let mut wrong = Vec::new();
        let cases = METHODS.iter().flat_map(|&(method, path, requests)| {
            let routes =
                routes.iter().filter(move |route| **route != Route::Json || !path.is_empty());
            routes.flat_map(move |route| {
                requests.iter().map(move |case| (method, path, *route, case))
            })
        });
        for (method, path, route, &(request, needs)) in cases {
            for by @ &Caller { certificate, token, .. } in callers {
                let expected = match (certificate, token) {
                    (Some(_), _) if route == Route::Json => Outcome::CertificateRefused,
                    (Some(named), Identity::Nobody) => Outcome::expected(needs, named),
                    _ => Outcome::expected(needs, token),
                };
                let answer = self.call(by, route, (method, path), request).await;
                let outcome = Outcome::of(&answer);
                if outcome != expected {
                    wrong.push(format!(
                        "{method} {request} by {route:?}, certificate {certificate:?}, token {token:?}: \
                         {outcome:?}, not {expected:?}"
                    ));
                }
                match (outcome, path, request) {
                    (Outcome::Admitted, "lease/revoke", r#"{"ID":7}"#) => {
                        self.grant_lease_with_key().await;
                    }
                    (Outcome::Admitted, "auth/disable", _) => self.enable_auth().await,
                    _ => {}
                }
            }
        }
        assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    }
}

/// A caller for each kind of token, without a name in a certificate.
fn by_token(channel: &Channel) -> Vec<Caller> {
    let tokens =
        [Identity::Nobody, Identity::InvalidToken].into_iter().chain(USERS.map(|user| user.0));
    tokens.map(|token| Caller { channel: channel.clone(), certificate: None, token }).collect()
}

async fn start(mut settings: Settings) -> Running {
    settings.bcrypt_cost = 4;
    let mut server = Running::start_with(&settings).await;
    server.is_ready().await;
    server
}

#[test]
fn every_method_has_an_expectation() {
    let listed: BTreeSet<&str> =
        METHODS.iter().filter(|row| !row.2.is_empty()).map(|row| row.0).collect();
    let described = described_methods();
    assert_eq!(described.keys().map(String::as_str).collect::<BTreeSet<_>>(), listed);
}

#[tokio::test]
async fn each_door_admits_the_tokens_that_etcd_admits() {
    let folder = TempDir::new().expect("a folder");
    let server = start(Settings::new(alone(folder.path()))).await;
    let channel =
        client::connect(&server.client_url.to_string(), TEST_TIMEOUT).expect("it is a URL");
    let callers = by_token(&channel);
    Fixture::begin(channel).await.run(&callers, &[Route::Direct, Route::Tonic, Route::Json]).await;
    server.stop().await;
}

#[tokio::test]
async fn each_door_admits_the_certificates_that_etcd_admits() {
    let folder = TempDir::new().expect("a folder");
    let authority = Authority::new();
    let mut settings = Settings::new(alone(folder.path()));
    settings.options.client_tls = files(folder.path(), &authority);
    settings.options.listen_client_urls = vec![encrypted()];
    settings.client_certificates.client_cert_auth = true;
    let server = start(settings).await;
    let connect = async |name: &str| {
        let certificate = Some(authority.sign_for(name));
        channel(&server.client_url, &authority, certificate).await.expect("it is trusted")
    };
    let nameless = connect("").await;
    let mut callers = by_token(&nameless);
    for (named, name) in USERS {
        let (channel, certificate) = (connect(name).await, Some(named));
        // A token takes precedence over a certificate, even if it allows less.
        for token in [Identity::Nobody, Identity::InvalidToken, Identity::WithoutPermission] {
            if token == Identity::Nobody || named == Identity::Root {
                callers.push(Caller { channel: channel.clone(), certificate, token });
            }
        }
    }
    // Such a server answers no call directly.
    Fixture::begin(nameless).await.run(&callers, &[Route::Tonic, Route::Json]).await;
    server.stop().await;
}
