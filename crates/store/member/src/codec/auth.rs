//! Converts requests of the Auth service to and from etcd's `InternalRaftRequest`.
//!
//! The log never holds a password, only its hash.

use quorate_auth::{Identity, Permission, Request};
use quorate_proto::authpb::UserAddOptions;
use quorate_proto::etcdserverpb as pb;

use crate::codec::kv::Malformed;

/// # Panics
/// On `Request::Password`, which never goes through the log.
pub(crate) fn from_auth(request: &Request, message: &mut pb::InternalRaftRequest) {
    match request.clone() {
        Request::Enable => message.auth_enable = Some(pb::AuthEnableRequest {}),
        Request::Disable => message.auth_disable = Some(pb::AuthDisableRequest {}),
        Request::Status => message.auth_status = Some(pb::AuthStatusRequest {}),
        Request::Password { .. } => unreachable!("a password's hash is read without the log"),
        Request::Authenticate { name, nonce: simple_token, .. } => {
            let password = String::new();
            let authenticate = pb::InternalAuthenticateRequest { name, password, simple_token };
            message.authenticate = Some(authenticate);
        }
        Request::UserAdd { name, password } => {
            message.auth_user_add = Some(pb::AuthUserAddRequest {
                name,
                password: String::new(),
                options: Some(UserAddOptions { no_password: password.is_none() }),
                hashed_password: password.unwrap_or_default(),
            });
        }
        Request::UserDelete { name } => {
            message.auth_user_delete = Some(pb::AuthUserDeleteRequest { name });
        }
        Request::UserGet { name } => message.auth_user_get = Some(pb::AuthUserGetRequest { name }),
        Request::UserList => message.auth_user_list = Some(pb::AuthUserListRequest {}),
        Request::UserChangePassword { name, password: hashed_password } => {
            let password = String::new();
            let change = pb::AuthUserChangePasswordRequest { name, password, hashed_password };
            message.auth_user_change_password = Some(change);
        }
        Request::UserGrantRole { name: user, role } => {
            message.auth_user_grant_role = Some(pb::AuthUserGrantRoleRequest { user, role });
        }
        Request::UserRevokeRole { name, role } => {
            message.auth_user_revoke_role = Some(pb::AuthUserRevokeRoleRequest { name, role });
        }
        Request::RoleAdd { name } => message.auth_role_add = Some(pb::AuthRoleAddRequest { name }),
        Request::RoleDelete { name: role } => {
            message.auth_role_delete = Some(pb::AuthRoleDeleteRequest { role });
        }
        Request::RoleGet { name: role } => {
            message.auth_role_get = Some(pb::AuthRoleGetRequest { role });
        }
        Request::RoleList => message.auth_role_list = Some(pb::AuthRoleListRequest {}),
        Request::RoleGrantPermission { name, permission } => {
            let perm = permission.as_ref().map(Permission::to_wire);
            let grant = pb::AuthRoleGrantPermissionRequest { name, perm };
            message.auth_role_grant_permission = Some(grant);
        }
        Request::RoleRevokePermission { name: role, key, range_end } => {
            let revoke = pb::AuthRoleRevokePermissionRequest { role, key, range_end };
            message.auth_role_revoke_permission = Some(revoke);
        }
    }
}

/// The request to the Auth service, if the message holds one. `identity` is the user in its header.
pub(crate) fn to_auth(
    message: pb::InternalRaftRequest,
    identity: Option<&Identity>,
) -> Result<Option<Request>, Malformed> {
    let request = if message.auth_enable.is_some() {
        Request::Enable
    } else if message.auth_disable.is_some() {
        Request::Disable
    } else if message.auth_status.is_some() {
        Request::Status
    } else if let Some(request) = message.authenticate {
        // The header names the user whose password was checked, and the auth revision of that
        // check.
        let checked = identity
            .filter(|identity| identity.user == request.name)
            .ok_or(Malformed::Authenticate)?;
        Request::Authenticate {
            name: request.name,
            checked: checked.revision,
            nonce: request.simple_token,
        }
    } else if let Some(request) = message.auth_user_add {
        let has_none = request.options.is_some_and(|options| options.no_password);
        let password = (!has_none).then_some(request.hashed_password);
        Request::UserAdd { name: request.name, password }
    } else if let Some(request) = message.auth_user_delete {
        Request::UserDelete { name: request.name }
    } else if let Some(request) = message.auth_user_get {
        Request::UserGet { name: request.name }
    } else if message.auth_user_list.is_some() {
        Request::UserList
    } else if let Some(request) = message.auth_user_change_password {
        Request::UserChangePassword { name: request.name, password: request.hashed_password }
    } else if let Some(request) = message.auth_user_grant_role {
        Request::UserGrantRole { name: request.user, role: request.role }
    } else if let Some(request) = message.auth_user_revoke_role {
        Request::UserRevokeRole { name: request.name, role: request.role }
    } else if let Some(request) = message.auth_role_add {
        Request::RoleAdd { name: request.name }
    } else if let Some(request) = message.auth_role_delete {
        Request::RoleDelete { name: request.role }
    } else if let Some(request) = message.auth_role_get {
        Request::RoleGet { name: request.role }
    } else if message.auth_role_list.is_some() {
        Request::RoleList
    } else if let Some(request) = message.auth_role_grant_permission {
        let permission = request.perm.map(|permission| {
            let value = permission.perm_type;
            Permission::from_wire(permission).ok_or(Malformed::Permission { value })
        });
        Request::RoleGrantPermission { name: request.name, permission: permission.transpose()? }
    } else if let Some(request) = message.auth_role_revoke_permission {
        let pb::AuthRoleRevokePermissionRequest { role: name, key, range_end } = request;
        Request::RoleRevokePermission { name, key, range_end }
    } else {
        return Ok(None);
    };
    Ok(Some(request))
}
