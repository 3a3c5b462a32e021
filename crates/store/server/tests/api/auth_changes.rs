//! Tests what a token's expiry and changes of permissions do to open streams and later calls.

use jsonwebtoken::{EncodingKey, Header, get_current_timestamp};
use quorate_proto::authpb::Permission;
use quorate_proto::authpb::permission::Type;
use quorate_proto::etcdserverpb::{
    AuthRoleAddRequest, AuthRoleGrantPermissionRequest, AuthStatusRequest,
    AuthUserGrantRoleRequest, AuthenticateRequest, LeaseKeepAliveRequest,
};
use quorate_proto::v3electionpb::LeaderRequest;
use quorate_proto::v3lockpb::{LockRequest, UnlockRequest};
use quorate_server::client::{self, ElectionClient, KvClient, LockClient};
use serde_json::json;
use tempfile::TempDir;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Code;
use tonic::transport::{Channel, Endpoint};

use crate::jwt_keys_and_claims::{log_in, showing, signing};
use crate::support::{Running, TEST_TIMEOUT, all, alone, get, put, refusal, until_ok};
use crate::watches::{WatchStream, events, prefix};

const INVALID_TOKEN: &str = "etcdserver: invalid auth token";

fn connect(server: &Running) -> Channel {
    client::connect(&server.client_url.to_string(), TEST_TIMEOUT).expect("a URL")
}

#[tokio::test]
async fn an_expired_token_still_receives_values_and_begins_or_renews_nothing() {
    let folder = TempDir::new().expect("a folder");
    let (server, mut auth, root) = log_in(&signing(&folder, "HS256", Some("secret"), None)).await;
    let status = auth.auth_status(showing(&root, AuthStatusRequest {})).await.expect("root may");
    let revision = status.into_inner().auth_revision;
    let mut client = server.client();
    client.kv.put(showing(&root, put("e/1", "first"))).await.expect("root may");

    // On a busy machine the token may expire before the streams are open.
    let mut lifetimes = [2, 10, 20].into_iter();
    let (token, mut watches, mut observed, renewals, mut renewed) = loop {
        let exp = get_current_timestamp() + lifetimes.next().expect("the streams open in time");
        let claims = json!({ "username": "root", "revision": revision, "exp": exp });
        let key = EncodingKey::from_secret(b"secret");
        let token = jsonwebtoken::encode(&Header::default(), &claims, &key).expect("it is signed");
        let mut watches = WatchStream::open(&mut client, &[("token", &token)]).await;
        watches.create(prefix("e/", "e0")).await;
        watches.try_receive().await.expect("it is answered");
        let election = showing(&token, LeaderRequest { name: "e".into() });
        let observed = ElectionClient::new(connect(&server)).observe(election).await;
        let mut observed = observed.expect("it is opened").into_inner();
        let _first = observed.message().await;
        let (renewals, sent) = mpsc::channel(1);
        let renewed = client.lease.lease_keep_alive(showing(&token, ReceiverStream::new(sent)));
        let renewed = renewed.await.expect("it is opened").into_inner();
        // The observer's watch exists once it has passed a value on.
        client.kv.put(showing(&root, put("e/1", "second"))).await.expect("root may");
        let _second = observed.message().await;
        if client.range_with(showing(&token, get("a"))).await.is_ok() {
            break (token, watches, observed, renewals, renewed);
        }
    };
    watches.try_receive().await.expect("it has the second value");
    until_ok(|| async {
        let read = server.client().range_with(showing(&token, get("a"))).await;
        read.err().ok_or_else(|| tonic::Status::unknown("valid"))
    })
    .await;

    watches.create(prefix("e/", "e0")).await;
    let refused = watches.try_receive().await.expect("the stream goes on");
    assert!(refused.canceled && refused.cancel_reason.ends_with(INVALID_TOKEN), "{refused:?}");
    client.kv.put(showing(&root, put("e/1", "third"))).await.expect("root may");
    assert_eq!(events(&watches.try_receive().await.expect("it goes on")), ["put e/1=third"]);
    let value = observed.message().await.expect("it goes on").and_then(|leader| leader.kv);
    assert_eq!(value.expect("there is a leader").value, "third");
    renewals.send(LeaseKeepAliveRequest { id: 1 }).await.expect("the stream is open");
    assert_eq!(refusal(renewed.message().await), (Code::Unauthenticated, INVALID_TOKEN.into()));
    drop((watches, observed));
    server.stop().await;
}

#[tokio::test]
async fn unlocking_needs_the_permission_to_write_and_refusals_of_locks_have_etcds_code() {
    let folder = TempDir::new().expect("a folder");
    let (server, mut auth, root) = log_in(&alone(folder.path())).await;
    let name = || "locker".to_owned();
    auth.role_add(showing(&root, AuthRoleAddRequest { name: name() })).await.expect("root may");
    let grant = AuthUserGrantRoleRequest { user: "ann".into(), role: name() };
    auth.user_grant_role(showing(&root, grant)).await.expect("root may");
    let login = AuthenticateRequest { name: "ann".into(), password: "secret".into() };
    let ann = auth.authenticate(login).await.expect("she is in").into_inner().token;
    let mut allow = async |kind: Type| {
        let perm = Permission { perm_type: kind as i32, key: "l/".into(), range_end: "l0".into() };
        let grant = AuthRoleGrantPermissionRequest { name: name(), perm: Some(perm) };
        auth.role_grant_permission(showing(&root, grant)).await.expect("root may");
    };
    let mut locks = LockClient::new(connect(&server));
    let lock = || showing(&ann, LockRequest { name: "l".into(), lease: 0 });
    let denied = (Code::Unknown, "etcdserver: permission denied".to_owned());

    allow(Type::Readwrite).await;
    let key = locks.lock(lock()).await.expect("it is free").into_inner().key;
    allow(Type::Read).await;
    assert_eq!(refusal(locks.lock(lock()).await), denied);
    for key in [key.clone(), "l/missing".into()] {
        assert_eq!(refusal(locks.unlock(showing(&ann, UnlockRequest { key })).await), denied);
    }
    allow(Type::Write).await;
    let leader = showing(&ann, LeaderRequest { name: "l".into() });
    assert_eq!(refusal(ElectionClient::new(connect(&server)).leader(leader).await), denied);
    locks.unlock(showing(&ann, UnlockRequest { key })).await.expect("she may write the key");
    let left = server.client().range_with(showing(&root, all())).await.expect("root may");
    assert_eq!(left.count, 0);
    server.stop().await;
}

#[tokio::test]
async fn a_streamed_range_ends_with_an_error_if_users_or_roles_have_changed_meanwhile() {
    let folder = TempDir::new().expect("a folder");
    let (server, mut auth, root) = log_in(&alone(folder.path())).await;
    for key in 0..20 {
        let put = showing(&root, put(&key.to_string(), vec![0; 150_000]));
        server.client().kv.put(put).await.expect("root may");
    }
    // A small window holds the stream up while the client does not read.
    let endpoint = Endpoint::from_shared(server.client_url.to_string()).expect("a URL");
    let mut kv = KvClient::new(endpoint.initial_stream_window_size(64 << 10).connect_lazy());
    for (changes, code) in [(false, Code::Ok), (true, Code::InvalidArgument)] {
        let parts = kv.range_stream(showing(&root, all())).await;
        let mut parts = parts.expect("root may").into_inner();
        let mut next = parts.message().await;
        if changes {
            let role = AuthRoleAddRequest { name: "new".into() };
            auth.role_add(showing(&root, role)).await.expect("root may");
        }
        while let Ok(Some(_)) = next {
            next = parts.message().await;
        }
        assert_eq!(next.err().map_or(Code::Ok, |status| status.code()), code);
    }
    server.stop().await;
}
