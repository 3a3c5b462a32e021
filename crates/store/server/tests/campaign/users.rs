//! The operator who turns authentication on in the middle of a run.

use quorate_proto::etcdserverpb::{
    AuthEnableRequest, AuthRoleAddRequest, AuthUserAddRequest, AuthUserGrantRoleRequest,
};
use quorate_server::client::AuthClient;
use tokio::time::sleep;
use tonic::Code;

use crate::client::{Client, PASSWORD, USER, millis, or_done};
use crate::cluster::{Cluster, MEMBERS};

/// The code of "user name already exists" and "role name already exists".
const EXISTS: Code = Code::FailedPrecondition;

pub(crate) async fn enable_authentication(cluster: &Cluster) {
    let mut client = Client::new(cluster);
    let (name, password) = (USER.to_owned(), PASSWORD.to_owned());
    let user = AuthUserAddRequest { name: name.clone(), password, ..Default::default() };
    let role = AuthRoleAddRequest { name: name.clone() };
    let grant = AuthUserGrantRoleRequest { user: name.clone(), role: name };
    let add_user = async |to| or_done(AuthClient::new(to).user_add(user.clone()).await, EXISTS);
    let add_role = async |to| or_done(AuthClient::new(to).role_add(role.clone()).await, EXISTS);
    client.fail_over(add_user).await;
    client.fail_over(add_role).await;
    client.fail_over(async |to| AuthClient::new(to).user_grant_role(grant.clone()).await).await;

    // A member that is down meanwhile starts with a state that lets everybody in.
    if rand::random_ratio(2, 3) {
        while !(0..MEMBERS).any(|member| cluster.is_down(member)) && !cluster.is_finishing() {
            sleep(millis(50..100)).await;
        }
    }
    client.fail_over(async |to| AuthClient::new(to).auth_enable(AuthEnableRequest {}).await).await;
    cluster.needs_login.set(true);
    cluster.journal.note("authentication is on".to_owned());
}
