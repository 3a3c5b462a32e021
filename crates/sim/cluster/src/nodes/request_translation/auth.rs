//! Translates the administrator's actions to requests, and those to operations of the history.

use bytes::Bytes;
use quorate_auth::passwords::{self, Cost};
use quorate_auth::{Permission, PermissionKind, Request};
use quorate_history::{Allows, AuthChange};

use crate::nodes::knowledge::Knowledge;
use crate::nodes::login::password;
use crate::nodes::request_translation::{data, range_end};
use crate::schedule::{AuthAction, Keys, Permits};

pub(super) fn to_request(action: &AuthAction, knowledge: &Knowledge) -> Request {
    let hash = |user: &str, changes| {
        // The salt need not be secret, and two salts may be the same.
        let salt = format!("salt of {user} {}", knowledge.revision);
        passwords::hash(&password(user, changes), salt.as_bytes(), Cost::MIN)
    };
    match action.clone() {
        AuthAction::Enable => Request::Enable,
        AuthAction::Disable => Request::Disable,
        AuthAction::AddUser(name) => Request::UserAdd { password: Some(hash(&name, 0)), name },
        AuthAction::AddUserWithoutPassword(name) => Request::UserAdd { name, password: None },
        AuthAction::DeleteUser(name) => Request::UserDelete { name },
        AuthAction::ChangePassword(name) => {
            let changes = knowledge.password_changes(&name) + 1;
            Request::UserChangePassword { password: hash(&name, changes), name }
        }
        AuthAction::GrantRole(name, role) => Request::UserGrantRole { name, role },
        AuthAction::RevokeRole(name, role) => Request::UserRevokeRole { name, role },
        AuthAction::AddRole(name) => Request::RoleAdd { name },
        AuthAction::DeleteRole(name) => Request::RoleDelete { name },
        AuthAction::Permit(name, permits, keys) => {
            let kind = match permits {
                Permits::Read => PermissionKind::Read,
                Permits::Write => PermissionKind::Write,
                Permits::ReadWrite => PermissionKind::ReadWrite,
            };
            let (key, range_end) = range(keys);
            let permission = Some(Permission { kind, key, range_end });
            Request::RoleGrantPermission { name, permission }
        }
        AuthAction::Forbid(name, keys) => {
            let (key, range_end) = range(keys);
            Request::RoleRevokePermission { name, key, range_end }
        }
    }
}

fn range(keys: Keys) -> (Bytes, Bytes) {
    match keys {
        Keys::All => (Bytes::from_static(&[0]), Bytes::from_static(&[0])),
        Keys::One(key) => (key.bytes(), Bytes::new()),
        Keys::Between(from, to) => (from.bytes(), to.bytes()),
        Keys::From(from) => (from.bytes(), Bytes::from_static(&[0])),
    }
}

/// The change that the history records for a request.
pub(super) fn to_change(request: &Request) -> AuthChange {
    match request.clone() {
        Request::Enable => AuthChange::Enable,
        Request::Disable => AuthChange::Disable,
        Request::UserAdd { name, .. } => AuthChange::UserAdd { name },
        Request::UserDelete { name } => AuthChange::UserDelete { name },
        Request::UserChangePassword { name, .. } => AuthChange::UserChangePassword { name },
        Request::UserGrantRole { name, role } => AuthChange::UserGrantRole { name, role },
        Request::UserRevokeRole { name, role } => AuthChange::UserRevokeRole { name, role },
        Request::RoleAdd { name: role } => AuthChange::RoleAdd { role },
        Request::RoleDelete { name: role } => AuthChange::RoleDelete { role },
        Request::RoleGrantPermission { name: role, permission } => {
            let Permission { kind, key, range_end: end } =
                permission.expect("administrators say what they permit");
            let allows = match kind {
                PermissionKind::Read => Allows::Read,
                PermissionKind::Write => Allows::Write,
                PermissionKind::ReadWrite => Allows::ReadWrite,
            };
            let (key, range_end) = (data(&key), range_end(&end));
            AuthChange::RoleGrantPermission { role, allows, key, range_end }
        }
        Request::RoleRevokePermission { name: role, key, range_end: end } => {
            AuthChange::RoleRevokePermission { role, key: data(&key), range_end: range_end(&end) }
        }
        other => unreachable!("{other:?} is no change that is planned"),
    }
}
