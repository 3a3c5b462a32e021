//! The store: users and roles, and the requests that change them.
//!
//! The state depends only on the requests and their order. The permissions of a user's roles are
//! [merged](AuthStore::merge) whenever roles change, and when a store is decoded. (In etcd's bug
//! 14571 a restarted member skipped that, refused entries that the others applied, and diverged.)

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use crate::error::Error;
use crate::permitted_keys::PermittedKeys;
use crate::request::{AuthRevision, Identity, Permission, PermissionKind, ROOT, Request, Response};

/// Users, roles and permissions.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct AuthStore {
    pub(crate) enabled: bool,
    pub(crate) revision: AuthRevision,
    /// Tokens from before this revision are void: authentication was off in between.
    pub(crate) tokens_since: AuthRevision,
    pub(crate) users: BTreeMap<String, User>,
    pub(crate) roles: BTreeMap<String, Role>,
    /// See [`AuthStore::taken_bytes`]. Each write asks for it, and changes are rare.
    pub(crate) taken_bytes: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct User {
    /// The hash; without one they cannot log in by a password.
    pub(crate) password: Option<String>,
    /// The revision that created the user or last changed the password. Earlier tokens are void.
    pub(crate) since: AuthRevision,
    pub(crate) roles: BTreeSet<String>,
    /// The keys that their roles allow together.
    pub(crate) permitted: PermittedKeys,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Role {
    /// Sorted by first key, then in the order of their grants.
    pub(crate) permissions: Vec<Permission>,
}

impl User {
    pub(crate) fn is_root(&self) -> bool {
        self.roles.contains(ROOT)
    }
}

impl Default for AuthStore {
    fn default() -> AuthStore {
        AuthStore::new()
    }
}

impl AuthStore {
    /// A store without users, with authentication off.
    #[must_use]
    pub fn new() -> AuthStore {
        AuthStore {
            enabled: false,
            revision: AuthRevision(1),
            tokens_since: AuthRevision(1),
            users: BTreeMap::new(),
            roles: BTreeMap::new(),
            taken_bytes: 0,
        }
    }

    /// The size that counts against a quota: all names, hashes and permitted keys.
    #[must_use]
    pub fn taken_bytes(&self) -> u64 {
        self.taken_bytes
    }

    pub(crate) fn count_bytes(&mut self) {
        let of_users = self
            .users
            .iter()
            .flat_map(|(name, user)| [name].into_iter().chain(&user.password).chain(&user.roles));
        let texts = of_users.chain(self.roles.keys()).map(String::len);
        let permissions = self.roles.values().flat_map(|role| &role.permissions);
        let keys = permissions.map(|permission| permission.key.len() + permission.range_end.len());
        self.taken_bytes = texts.chain(keys).sum::<usize>() as u64;
    }

    /// Whether authentication is on.
    #[must_use]
    pub fn is_enabled(&self) -> bool {
        self.enabled
    }

    /// The auth revision, which each change increments.
    #[must_use]
    pub fn revision(&self) -> AuthRevision {
        self.revision
    }

    /// Whether a token that was issued to `user` at revision `given` is still valid, ignoring its
    /// age.
    #[must_use]
    pub fn honours(&self, user: &str, given: AuthRevision) -> bool {
        let user = self.users.get(user);
        given >= self.tokens_since && user.is_some_and(|user| given >= user.since)
    }

    /// Whether `user` has existed, with the same password, ever since `revision`.
    #[must_use]
    pub fn is_unchanged_since(&self, user: &str, revision: AuthRevision) -> bool {
        self.users.get(user).is_some_and(|user| revision >= user.since)
    }

    /// Applies the request of log entry `index`. A new token contains that index.
    ///
    /// # Errors
    /// etcd's refusals. Nothing was changed then.
    pub fn apply(
        &mut self,
        by: Option<&Identity>,
        request: &Request,
        index: u64,
    ) -> Result<Response, Error> {
        if request.is_read_only() {
            return self.read(by, request);
        }
        if let Request::Authenticate { name, checked, nonce } = request {
            self.authenticate(name, *checked)?;
            return Ok(Response::Token(format!("{nonce}.{index}")));
        }
        self.administrate(by)?;
        if self.change(request)? {
            self.revision.0 += 1;
            self.count_bytes();
        }
        Ok(Response::Done)
    }

    /// Answers a request that changes nothing.
    ///
    /// # Errors
    /// etcd's refusals.
    ///
    /// # Panics
    /// If the request is not read-only.
    pub fn read(&self, by: Option<&Identity>, request: &Request) -> Result<Response, Error> {
        let is_self = |name: &String| by.is_some_and(|by| by.user == *name);
        Ok(match request {
            Request::Status => Response::Status { enabled: self.enabled, revision: self.revision },
            Request::Password { name } => {
                if !self.enabled {
                    return Err(Error::NotEnabled);
                }
                let hash = self.users.get(name).and_then(|user| user.password.clone());
                Response::Password { hash, revision: self.revision }
            }
            Request::UserGet { name } => {
                self.administrate(by).or_else(|error| is_self(name).then_some(()).ok_or(error))?;
                let user = self.users.get(name).ok_or(Error::UserNotFound)?;
                Response::User(user.roles.iter().cloned().collect())
            }
            Request::RoleGet { name } => {
                let asking = by.and_then(|by| self.users.get(&by.user));
                let has_it = asking.is_some_and(|user| user.roles.contains(name));
                self.administrate(by).or_else(|error| has_it.then_some(()).ok_or(error))?;
                let role = self.roles.get(name).ok_or(Error::RoleNotFound)?;
                Response::Role(if name == ROOT {
                    vec![everything()]
                } else {
                    role.permissions.clone()
                })
            }
            Request::UserList => {
                self.administrate(by)?;
                Response::Users(self.users.keys().cloned().collect())
            }
            Request::RoleList => {
                self.administrate(by)?;
                Response::Roles(self.roles.keys().cloned().collect())
            }
            _ => unreachable!("the request is not read-only"),
        })
    }

    fn authenticate(&self, name: &str, checked: AuthRevision) -> Result<(), Error> {
        if !self.enabled {
            return Err(Error::NotEnabled);
        }
        let user = self.users.get(name).ok_or(Error::AuthenticationFailed)?;
        if user.password.is_none() {
            return Err(Error::AuthenticationFailed);
        }
        // The password may have been changed since it was checked.
        if checked < self.revision { Err(Error::OldRevision) } else { Ok(()) }
    }

    /// Carries out a change. Returns whether the revision grows.
    fn change(&mut self, request: &Request) -> Result<bool, Error> {
        match request {
            Request::Enable => return self.enable(),
            Request::Disable => return Ok(self.disable()),
            Request::UserAdd { name, password } => self.add_user(name, password.clone())?,
            Request::UserDelete { name } => {
                self.protect(name == ROOT)?;
                self.users.remove(name).ok_or(Error::UserNotFound)?;
            }
            Request::UserChangePassword { name, password } => {
                let since = self.next_revision();
                let user = self.user(name)?;
                if user.password.is_some() {
                    user.password = Some(password.clone());
                }
                user.since = since;
            }
            Request::UserGrantRole { name, role } => {
                let exists = role == ROOT || self.roles.contains_key(role);
                let user = self.user(name)?;
                if !exists {
                    return Err(Error::RoleNotFound);
                }
                if !user.roles.insert(role.clone()) {
                    return Ok(false);
                }
                self.merge(|user, _| user == name);
            }
            Request::UserRevokeRole { name, role } => {
                self.protect(name == ROOT && role == ROOT)?;
                if !self.user(name)?.roles.remove(role) {
                    return Err(Error::RoleNotGranted);
                }
                self.merge(|user, _| user == name);
            }
            Request::RoleAdd { name } => {
                if name.is_empty() {
                    return Err(Error::RoleEmpty);
                }
                if self.roles.contains_key(name) {
                    return Err(Error::RoleExists);
                }
                self.roles.insert(name.clone(), Role::default());
            }
            Request::RoleDelete { name } => {
                self.protect(name == ROOT)?;
                self.roles.remove(name).ok_or(Error::RoleNotFound)?;
                self.merge(|_, user| user.roles.remove(name));
            }
            Request::RoleGrantPermission { name, permission } => {
                let permission = permission.as_ref().ok_or(Error::PermissionNotGiven)?;
                self.grant(name, permission)?;
            }
            Request::RoleRevokePermission { name, key, range_end } => {
                self.revoke(name, key, range_end)?;
            }
            Request::Authenticate { .. }
            | Request::Status
            | Request::Password { .. }
            | Request::UserGet { .. }
            | Request::UserList
            | Request::RoleGet { .. }
            | Request::RoleList => unreachable!("it changes nothing"),
        }
        Ok(true)
    }

    /// As in etcd, this does not count as a change: it affects no user, role or token.
    fn enable(&mut self) -> Result<bool, Error> {
        if !self.enabled {
            let root = self.users.get(ROOT).ok_or(Error::RootUserMissing)?;
            if !root.is_root() {
                return Err(Error::RootRoleMissing);
            }
            self.enabled = true;
        }
        Ok(false)
    }

    fn disable(&mut self) -> bool {
        let was_enabled = std::mem::replace(&mut self.enabled, false);
        if was_enabled {
            self.tokens_since = self.next_revision();
        }
        was_enabled
    }

    fn add_user(&mut self, name: &str, password: Option<String>) -> Result<(), Error> {
        if name.is_empty() {
            return Err(Error::UserEmpty);
        }
        if self.users.contains_key(name) {
            return Err(Error::UserExists);
        }
        let since = self.next_revision();
        let user =
            User { password, since, roles: BTreeSet::new(), permitted: PermittedKeys::default() };
        self.users.insert(name.to_owned(), user);
        Ok(())
    }

    fn grant(&mut self, name: &str, permission: &Permission) -> Result<(), Error> {
        let Permission { kind, key, range_end } = permission;
        let names_keys = range_end.is_empty() || range_end == &[0][..] || key < range_end;
        if key.is_empty() || !names_keys {
            return Err(Error::InvalidManagement);
        }
        let permissions = &mut self.roles.get_mut(name).ok_or(Error::RoleNotFound)?.permissions;
        let is_same = |known: &&mut Permission| known.key == key && known.range_end == range_end;
        match permissions.iter_mut().find(is_same) {
            Some(known) => known.kind = *kind,
            None => {
                let position = permissions.partition_point(|known| known.key <= key);
                permissions.insert(position, permission.clone());
            }
        }
        self.merge(|_, user| user.roles.contains(name));
        Ok(())
    }

    fn revoke(&mut self, name: &str, key: &Bytes, range_end: &Bytes) -> Result<(), Error> {
        let permissions = &mut self.roles.get_mut(name).ok_or(Error::RoleNotFound)?.permissions;
        let is_it = |known: &Permission| known.key == key && known.range_end == range_end;
        let position = permissions.iter().position(is_it).ok_or(Error::PermissionNotGranted)?;
        permissions.remove(position);
        self.merge(|_, user| user.roles.contains(name));
        Ok(())
    }

    /// Recomputes the permitted keys of the users that `concerned` selects.
    pub(crate) fn merge(&mut self, mut concerned: impl FnMut(&str, &mut User) -> bool) {
        for (name, user) in &mut self.users {
            if concerned(name, user) {
                // A user can hold the role `root` although it was never added.
                let roles = user.roles.iter().filter_map(|role| self.roles.get(role));
                user.permitted = PermittedKeys::of(roles.flat_map(|role| &role.permissions));
            }
        }
    }

    /// While authentication is on, there has to be a user who can turn it off.
    fn protect(&self, is_root: bool) -> Result<(), Error> {
        if self.enabled && is_root { Err(Error::InvalidManagement) } else { Ok(()) }
    }

    fn user(&mut self, name: &str) -> Result<&mut User, Error> {
        self.users.get_mut(name).ok_or(Error::UserNotFound)
    }

    /// The revision after the change in progress.
    fn next_revision(&self) -> AuthRevision {
        AuthRevision(self.revision.0 + 1)
    }
}

/// The permission of the role `root`.
fn everything() -> Permission {
    Permission {
        kind: PermissionKind::ReadWrite,
        key: Bytes::new(),
        range_end: Bytes::from_static(&[0]),
    }
}
