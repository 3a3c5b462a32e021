//! Tests the Auth service: logins, and refusals because of missing permissions.

use futures_util::StreamExt as _;
use futures_util::stream::FuturesUnordered;
use quorate_proto::authpb::Permission;
use quorate_proto::etcdserverpb::{
    AuthEnableRequest, AuthRoleAddRequest, AuthRoleGrantPermissionRequest, AuthUserAddRequest,
    AuthUserGrantRoleRequest, AuthenticateRequest, MemberListRequest, StatusRequest,
};
use quorate_server::client::{self, AuthClient, ClusterClient};
use tempfile::TempDir;
use tonic::{Code, Request};

use crate::support::{Running, TEST_TIMEOUT, alone, get, put, refusal};
use crate::watches::{WatchStream, prefix};

#[tokio::test]
async fn users_log_in_by_their_passwords_and_do_what_their_roles_allow() {
    let folder = TempDir::new().expect("a folder");
    let mut server = Running::start(&alone(folder.path())).await;
    server.is_ready().await;
    let channel =
        client::connect(&server.client_url.to_string(), TEST_TIMEOUT).expect("it is a URL");
    let members =
        ClusterClient::new(channel.clone()).member_list(MemberListRequest::default()).await;
    assert_eq!(members.expect("it answers").into_inner().members.len(), 1);
    let mut auth = AuthClient::new(channel);
    for name in ["root", "ann"] {
        let (name, password) = (name.to_owned(), format!("secret of {name}"));
        let user = AuthUserAddRequest { name, password, ..AuthUserAddRequest::default() };
        auth.user_add(user).await.expect("it is added");
    }
    let role = AuthRoleAddRequest { name: "reader".into() };
    auth.role_add(role).await.expect("it is added");
    let perm = Some(Permission { key: "a".into(), ..Permission::default() });
    let grant = AuthRoleGrantPermissionRequest { name: "reader".into(), perm };
    auth.role_grant_permission(grant).await.expect("it is granted");
    for (user, role) in [("root", "root"), ("ann", "reader")] {
        let grant = AuthUserGrantRoleRequest { user: user.into(), role: role.into() };
        auth.user_grant_role(grant).await.expect("it is granted");
    }
    auth.auth_enable(AuthEnableRequest {}).await.expect("it is on");

    let mut client = server.client();
    let nobody = refusal(client.range(get("a")).await);
    assert_eq!(nobody, (Code::InvalidArgument, "etcdserver: user name is empty".to_owned()));
    let status = client.maintenance.status(StatusRequest {}).await;
    assert_eq!(refusal(status), nobody);
    let mut watching = WatchStream::open(&mut client, &[]).await;
    watching.create(prefix("a", "b")).await;
    let received = watching.try_receive().await.expect("the stream goes on");
    let text = "rpc error: code = InvalidArgument desc = etcdserver: user name is empty";
    assert_eq!((received.canceled, received.cancel_reason.as_str()), (true, text));
    let login =
        |password: &str| AuthenticateRequest { name: "ann".into(), password: password.into() };
    let (_, wrong) = refusal(auth.authenticate(login("a guess")).await);
    assert!(wrong.contains("authentication failed"), "{wrong}");
    let token =
        auth.authenticate(login("secret of ann")).await.expect("she is in").into_inner().token;
    let mut read = Request::new(get("a"));
    read.metadata_mut().insert("token", token.parse().expect("it is ASCII"));
    client.range_with(read).await.expect("she may read it");
    let mut other = Request::new(get("b"));
    other.metadata_mut().insert("token", token.parse().expect("it is ASCII"));
    assert_eq!(refusal(client.range_with(other).await).0, Code::PermissionDenied);
    let mut status = Request::new(StatusRequest {});
    status.metadata_mut().insert("token", token.parse().expect("it is ASCII"));
    client.maintenance.status(status).await.expect("whoever is logged in may know");
    assert_eq!(refusal(client.put(put("a", "")).await).0, Code::InvalidArgument);
    server.stop().await;
}

#[tokio::test]
async fn a_flood_of_logins_is_refused_in_part_and_lets_another_client_in() {
    let (_folder, server, url) = crate::gateway::start(|settings| settings.bcrypt_cost = 10).await;
    let connect =
        || AuthClient::new(client::connect(&url.to_string(), TEST_TIMEOUT).expect("it is a URL"));
    let (name, password) = ("root".to_owned(), "secret".to_owned());
    let login = AuthenticateRequest { name: name.clone(), password: password.clone() };
    let mut auth = connect();
    let user = AuthUserAddRequest { name, password, ..AuthUserAddRequest::default() };
    auth.user_add(user).await.expect("it is added");
    let grant = AuthUserGrantRoleRequest { user: "root".into(), role: "root".into() };
    auth.user_grant_role(grant).await.expect("it is granted");
    auth.auth_enable(AuthEnableRequest {}).await.expect("it is on");

    let log_in = async |mut client: AuthClient<_>| client.authenticate(login.clone()).await;
    let flooder = connect();
    let mut flood = FuturesUnordered::from_iter((0..1_000).map(|_| log_in(flooder.clone())));
    let refused = loop {
        if let Err(refused) = flood.next().await.expect("the queue does not take all") {
            break refused;
        }
    };
    assert_eq!(refused.message(), "etcdserver: too many requests");
    log_in(auth).await.expect("it has a place in the full queue");
    drop(flood);
    server.stop().await;
}
