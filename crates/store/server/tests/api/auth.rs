//! Tests the Auth service: logins, and refusals because of missing permissions.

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
