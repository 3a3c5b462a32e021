//! The rules of the Auth service: users, roles and logins.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use quorate_auth::Error::{
    AuthenticationFailed, InvalidManagement, NotEnabled, OldRevision, PermissionDenied,
    PermissionNotGiven, PermissionNotGranted, RoleEmpty, RoleExists, RoleNotFound, RoleNotGranted,
    RootRoleMissing, RootUserMissing, UserEmpty, UserExists, UserNotFound,
};
use quorate_auth::{AuthRevision, Identity, Permission, PermissionKind, Request, Response};
use quorate_member::Error;
use quorate_raft::LogIndex;

use super::kv::contains;
use super::require;

/// The user that has to exist, and the role that allows everything.
pub const ROOT: &str = "root";

/// The store of users and roles.
#[derive(Clone, Debug, Default)]
pub struct Auth {
    pub enabled: bool,
    changes: u64,
    pub users: BTreeMap<String, User>,
    /// Each role's permissions, sorted by key and then by the order of their grants.
    pub roles: BTreeMap<String, Vec<Permission>>,
}

#[derive(Clone, Debug)]
pub struct User {
    /// The hash of the password. A user without one cannot log in.
    password: Option<String>,
    pub roles: BTreeSet<String>,
    /// Logins before this revision are invalid. Adding the user, changing the password and
    /// disabling authentication advance it.
    logged_out: AuthRevision,
    /// The revision that added the user or last changed the password.
    password_set: AuthRevision,
}

impl Auth {
    pub fn revision(&self) -> AuthRevision {
        AuthRevision(1 + self.changes)
    }

    /// Whether a login as this user at this revision is still valid.
    pub fn honours(&self, login: &Identity) -> bool {
        self.users.get(&login.user).is_some_and(|user| login.revision >= user.logged_out)
    }

    /// Whether the watches of such a login go on. They outlast a pause of authentication.
    pub fn keeps_watches_of(&self, login: &Identity) -> bool {
        self.users.get(&login.user).is_some_and(|user| login.revision >= user.password_set)
    }

    /// An administrator has the role `root`. Changes to other users since the login do not matter.
    pub(super) fn check_administrator(&self, by: Option<&Identity>) -> Result<(), Error> {
        if !self.enabled {
            return Ok(());
        }
        let by = by.ok_or(UserEmpty)?;
        let user = self.users.get(&by.user).ok_or(UserNotFound)?;
        require(self.honours(by), OldRevision)?;
        require(user.roles.contains(ROOT), PermissionDenied)
    }

    /// Whether the sender is a user, and was identified after the last change.
    pub(super) fn check_user(&self, by: Option<&Identity>) -> Result<(), Error> {
        if !self.enabled {
            return Ok(());
        }
        let by = by.ok_or(UserEmpty)?;
        require(by.revision >= self.revision(), OldRevision)?;
        require(self.users.contains_key(&by.user), PermissionDenied)
    }

    /// Anybody may log in, and users may read their own user and roles. All else needs `root`.
    pub(super) fn admit(&self, by: Option<&Identity>, request: &Request) -> Result<(), Error> {
        let user = by.and_then(|by| self.users.get(&by.user));
        match request {
            Request::Status => Ok(()),
            Request::Password { .. } | Request::Authenticate { .. } => {
                require(self.enabled, NotEnabled)
            }
            Request::UserGet { name } if by.is_some_and(|by| by.user == *name) => Ok(()),
            Request::RoleGet { name } if user.is_some_and(|it| it.roles.contains(name)) => Ok(()),
            _ => self.check_administrator(by),
        }
    }

    /// Executes a request. A token ends with the `index` of the entry that issues it.
    pub(super) fn execute(
        self: &mut Arc<Auth>,
        request: &Request,
        index: LogIndex,
    ) -> Result<Response, Error> {
        let password = |name| self.users.get(name).and_then(|user| user.password.clone());
        let revision = self.revision();
        Ok(match request {
            Request::Status => Response::Status { enabled: self.enabled, revision },
            Request::Password { name } => Response::Password { hash: password(name), revision },
            Request::Authenticate { name, checked, nonce } => {
                password(name).ok_or(AuthenticationFailed)?;
                require(*checked >= revision, OldRevision)?;
                Response::Token(format!("{nonce}.{index}"))
            }
            Request::UserList => Response::Users(self.users.keys().cloned().collect()),
            Request::RoleList => Response::Roles(self.roles.keys().cloned().collect()),
            Request::UserGet { name } => Response::User(
                self.users.get(name).ok_or(UserNotFound)?.roles.iter().cloned().collect(),
            ),
            Request::RoleGet { name } => {
                let granted = self.roles.get(name).ok_or(RoleNotFound)?;
                let (key, range_end) = (Bytes::new(), Bytes::from_static(&[0]));
                let everything = Permission { kind: PermissionKind::ReadWrite, key, range_end };
                Response::Role(if name == ROOT { vec![everything] } else { granted.clone() })
            }
            change => {
                let next = Arc::make_mut(self);
                next.changes += u64::from(next.change(change)?);
                Response::Done
            }
        })
    }

    /// Returns whether the change increments the auth revision.
    fn change(&mut self, request: &Request) -> Result<bool, Error> {
        let logged_out = AuthRevision(self.revision().0 + 1);
        let Auth { enabled, users, roles, .. } = self;
        match request {
            Request::Enable => {
                require(
                    users.get(ROOT).ok_or(RootUserMissing)?.roles.contains(ROOT),
                    RootRoleMissing,
                )?;
                *enabled = true;
                return Ok(false);
            }
            Request::Disable if !*enabled => return Ok(false),
            Request::Disable => {
                *enabled = false;
                users.values_mut().for_each(|user| user.logged_out = logged_out);
            }
            Request::UserAdd { name, password } => {
                require(!name.is_empty(), UserEmpty)?;
                let user = User {
                    password: password.clone(),
                    roles: BTreeSet::new(),
                    logged_out,
                    password_set: logged_out,
                };
                require(users.insert(name.clone(), user).is_none(), UserExists)?;
            }
            Request::UserDelete { name } => {
                require(!(*enabled && name == ROOT), InvalidManagement)?;
                users.remove(name).ok_or(UserNotFound)?;
            }
            // A user without a password does not get one, and is logged out all the same.
            Request::UserChangePassword { name, password } => {
                let user = users.get_mut(name).ok_or(UserNotFound)?;
                user.password = user.password.take().map(|_| password.clone());
                user.logged_out = logged_out;
                user.password_set = logged_out;
            }
            Request::UserGrantRole { name, role } => {
                let user = users.get_mut(name).ok_or(UserNotFound)?;
                require(role == ROOT || roles.contains_key(role), RoleNotFound)?;
                return Ok(user.roles.insert(role.clone()));
            }
            Request::UserRevokeRole { name, role } => {
                require(!(*enabled && name == ROOT && role == ROOT), InvalidManagement)?;
                require(
                    users.get_mut(name).ok_or(UserNotFound)?.roles.remove(role),
                    RoleNotGranted,
                )?;
            }
            Request::RoleAdd { name } => {
                require(!name.is_empty(), RoleEmpty)?;
                require(roles.insert(name.clone(), Vec::new()).is_none(), RoleExists)?;
            }
            Request::RoleDelete { name } => {
                require(!(*enabled && name == ROOT), InvalidManagement)?;
                roles.remove(name).ok_or(RoleNotFound)?;
                users.values_mut().for_each(|user| user.roles.retain(|role| role != name));
            }
            Request::RoleGrantPermission { name, permission } => {
                self.grant(name, permission.as_ref().ok_or(PermissionNotGiven)?)?;
            }
            Request::RoleRevokePermission { name, key, range_end } => {
                let role = roles.get_mut(name).ok_or(RoleNotFound)?;
                let same = role.iter().position(|it| it.key == key && it.range_end == range_end);
                role.remove(same.ok_or(PermissionNotGranted)?);
            }
            Request::Status | Request::Password { .. } | Request::Authenticate { .. } => {
                return Ok(false);
            }
            Request::UserGet { .. } | Request::UserList => return Ok(false),
            Request::RoleGet { .. } | Request::RoleList => return Ok(false),
        }
        Ok(true)
    }

    /// A permission replaces an earlier one for the same range.
    fn grant(&mut self, role: &str, permission: &Permission) -> Result<(), Error> {
        let Permission { kind, key, range_end } = permission;
        require(!key.is_empty() && contains((key, range_end), key), InvalidManagement)?;
        let role = self.roles.get_mut(role).ok_or(RoleNotFound)?;
        match role.iter_mut().find(|it| it.key == key && it.range_end == range_end) {
            Some(same) => same.kind = *kind,
            None => role.push(permission.clone()),
        }
        role.sort_by(|one, other| one.key.cmp(&other.key));
        Ok(())
    }
}
