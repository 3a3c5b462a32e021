//! Users, roles and permissions by etcd's rules: the requests that change them, the refusals, and the
//! rights of each user.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_proto::authpb;
use quorate_proto::etcdserverpb::{self as pb, InternalRaftRequest};

use super::permissions::{Need, covers};

/// The reason why a request has no effect, in the words that clients match on.
pub(super) type Refusal = &'static str;

/// The user that has to exist, and the role that allows everything.
pub(super) const ROOT: &str = "root";

const NO_USER_NAMED: Refusal = "etcdserver: user name is empty";
const DENIED: Refusal = "etcdserver: permission denied";
const OUTDATED: Refusal = "etcdserver: revision of auth store is old";
const NOT_ENABLED: Refusal = "etcdserver: authentication is not enabled";
const NOT_AUTHENTICATED: Refusal = "etcdserver: authentication failed, invalid user ID or password";
const NO_ROOT: Refusal = "etcdserver: root user does not exist";
const ROOT_WITHOUT_ROLE: Refusal = "etcdserver: root user does not have root role";
const USER_EXISTS: Refusal = "etcdserver: user name already exists";
pub(super) const NO_USER: Refusal = "etcdserver: user name not found";
const NO_ROLE_NAMED: Refusal = "etcdserver: role name is empty";
const ROLE_EXISTS: Refusal = "etcdserver: role name already exists";
pub(super) const NO_ROLE: Refusal = "etcdserver: role name not found";
const ROLE_NOT_GRANTED: Refusal = "etcdserver: role is not granted to the user";
const NO_PERMISSION_GIVEN: Refusal = "etcdserver: permission not given";
const PERMISSION_NOT_GRANTED: Refusal = "etcdserver: permission is not granted to the role";
const INVALID: Refusal = "etcdserver: invalid auth management";

/// The store of users and roles.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Auth {
    pub(super) enabled: bool,
    /// The number of changes so far, counted from 1.
    pub(super) revision: u64,
    pub(super) users: BTreeMap<String, User>,
    pub(super) roles: BTreeMap<String, Role>,
    /// A user that logged in at an earlier revision has to log in again: authentication was off since.
    logged_out: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct User {
    /// The hash of the password. A user without one cannot log in.
    pub(super) password: Option<String>,
    pub(super) roles: BTreeSet<String>,
    /// A client that logged in as this user at an earlier revision has to log in again. It showed a
    /// password that has changed since, or belonged to a deleted user of the same name.
    logged_out: u64,
}

/// The kind of each permission, by its key and its range end.
pub(super) type Role = BTreeMap<(Bytes, Bytes), i32>;

/// The user that sent a request, and the revision of users and roles at which the member that took the
/// request knew the user.
#[derive(Clone, Debug)]
pub(super) struct Sender {
    pub(super) user: String,
    pub(super) revision: u64,
}

impl Sender {
    /// `None` where authentication was off, since members do not ask for users then.
    pub(super) fn of(request: &InternalRaftRequest) -> Option<Sender> {
        let header = request.header.as_ref().filter(|header| header.auth_revision > 0)?;
        Some(Sender { user: header.username.clone(), revision: header.auth_revision })
    }
}

impl Auth {
    pub(super) fn new() -> Auth {
        Auth {
            enabled: false,
            revision: 1,
            users: BTreeMap::new(),
            roles: BTreeMap::new(),
            logged_out: 0,
        }
    }

    /// Applies a request to the Auth service, and returns whether it succeeds; `None` if it is no such
    /// request.
    pub(super) fn apply(
        &mut self,
        sender: Option<&Sender>,
        request: &InternalRaftRequest,
    ) -> Option<Result<(), Refusal>> {
        if let Some(asked) = &request.authenticate {
            return Some(self.authenticate(&asked.name, sender));
        }
        let mut next = self.clone();
        let changed = next.change(request)?;
        let result = self.check_administrator(sender).and(changed);
        if let Ok(counts) = result {
            next.revision += u64::from(counts);
            *self = next;
        }
        Some(result.map(drop))
    }

    /// A user gets a token for a password that was right, if it still is. If any client changes users or
    /// roles meanwhile, the member has to compare the password again.
    fn authenticate(&self, name: &str, checked: Option<&Sender>) -> Result<(), Refusal> {
        if !self.enabled {
            return Err(NOT_ENABLED);
        }
        let user = self.users.get(name).filter(|user| user.password.is_some());
        user.ok_or(NOT_AUTHENTICATED)?;
        let is_current = checked.is_some_and(|checked| checked.revision >= self.revision);
        if is_current { Ok(()) } else { Err(OUTDATED) }
    }

    /// Whether the sender may do what only administrators may. Every user with the role `root` is an
    /// administrator.
    pub(super) fn check_administrator(&self, sender: Option<&Sender>) -> Result<(), Refusal> {
        if !self.enabled {
            return Ok(());
        }
        let sender = sender.ok_or(NO_USER_NAMED)?;
        let user = self.users.get(&sender.user).ok_or(NO_USER)?;
        if sender.revision < self.logged_out.max(user.logged_out) {
            return Err(OUTDATED);
        }
        if user.roles.contains(ROOT) { Ok(()) } else { Err(DENIED) }
    }

    /// Whether the sender is a known user, and up to date.
    pub(super) fn check_user(&self, sender: Option<&Sender>) -> Result<(), Refusal> {
        if !self.enabled {
            return Ok(());
        }
        let sender = sender.ok_or(NO_USER_NAMED)?;
        if sender.revision < self.revision {
            return Err(OUTDATED);
        }
        if self.users.contains_key(&sender.user) { Ok(()) } else { Err(DENIED) }
    }

    /// Whether a user may read or write all keys of a range, while authentication is on.
    pub(super) fn permits(&self, user: &str, need: Need, key: &[u8], range_end: &[u8]) -> bool {
        let Some(user) = self.users.get(user) else { return false };
        let roles = user.roles.iter().filter_map(|role| self.roles.get(role));
        let granted = roles.flatten().filter(|(_, kind)| need.is_met_by(**kind));
        user.roles.contains(ROOT) || covers(granted.map(|(keys, _)| keys), key, range_end)
    }

    /// Carries out a request that would change something. Returns whether it succeeds, and whether it
    /// counts as a change.
    fn change(&mut self, request: &InternalRaftRequest) -> Option<Result<bool, Refusal>> {
        let done = |result: Result<(), Refusal>| Some(result.map(|()| true));
        if request.auth_enable.is_some() {
            return Some(self.enable().map(|()| false));
        }
        if request.auth_disable.is_some() {
            let was_enabled = std::mem::replace(&mut self.enabled, false);
            if was_enabled {
                self.logged_out = self.revision + 1;
            }
            return Some(Ok(was_enabled));
        }
        if let Some(asked) = &request.auth_user_add {
            return done(self.add_user(asked));
        }
        if let Some(asked) = &request.auth_user_delete {
            return done(self.delete_user(&asked.name));
        }
        if let Some(asked) = &request.auth_user_change_password {
            return done(self.change_password(asked));
        }
        if let Some(asked) = &request.auth_user_grant_role {
            return Some(self.grant_role(&asked.user, &asked.role));
        }
        if let Some(asked) = &request.auth_user_revoke_role {
            return done(self.revoke_role(&asked.name, &asked.role));
        }
        if let Some(asked) = &request.auth_role_add {
            return done(self.add_role(&asked.name));
        }
        if let Some(asked) = &request.auth_role_delete {
            return done(self.delete_role(&asked.role));
        }
        if let Some(asked) = &request.auth_role_grant_permission {
            return done(self.grant_permission(&asked.name, asked.perm.as_ref()));
        }
        let asked = request.auth_role_revoke_permission.as_ref()?;
        let keys = (asked.key.clone(), asked.range_end.clone());
        done(self.revoke_permission(&asked.role, &keys))
    }

    fn enable(&mut self) -> Result<(), Refusal> {
        if !self.enabled {
            let root = self.users.get(ROOT).ok_or(NO_ROOT)?;
            if !root.roles.contains(ROOT) {
                return Err(ROOT_WITHOUT_ROLE);
            }
            self.enabled = true;
        }
        Ok(())
    }

    fn add_user(&mut self, asked: &pb::AuthUserAddRequest) -> Result<(), Refusal> {
        if asked.name.is_empty() {
            return Err(NO_USER_NAMED);
        }
        if self.users.contains_key(&asked.name) {
            return Err(USER_EXISTS);
        }
        let has_none = asked.options.as_ref().is_some_and(|options| options.no_password);
        let password = (!has_none).then(|| asked.hashed_password.clone());
        let user = User { password, roles: BTreeSet::new(), logged_out: self.revision + 1 };
        self.users.insert(asked.name.clone(), user);
        Ok(())
    }

    fn delete_user(&mut self, name: &str) -> Result<(), Refusal> {
        if self.enabled && name == ROOT {
            return Err(INVALID);
        }
        self.users.remove(name).map(drop).ok_or(NO_USER)
    }

    /// A user without a password does not get one, and is logged out all the same.
    fn change_password(
        &mut self,
        asked: &pb::AuthUserChangePasswordRequest,
    ) -> Result<(), Refusal> {
        let revision = self.revision + 1;
        let user = self.users.get_mut(&asked.name).ok_or(NO_USER)?;
        user.password = user.password.take().map(|_| asked.hashed_password.clone());
        user.logged_out = revision;
        Ok(())
    }

    /// A second grant of the same role changes nothing. The role `root` need not exist.
    fn grant_role(&mut self, user: &str, role: &str) -> Result<bool, Refusal> {
        let user = self.users.get_mut(user).ok_or(NO_USER)?;
        if role != ROOT && !self.roles.contains_key(role) {
            return Err(NO_ROLE);
        }
        Ok(user.roles.insert(role.to_owned()))
    }

    fn revoke_role(&mut self, user: &str, role: &str) -> Result<(), Refusal> {
        if self.enabled && user == ROOT && role == ROOT {
            return Err(INVALID);
        }
        let user = self.users.get_mut(user).ok_or(NO_USER)?;
        if user.roles.remove(role) { Ok(()) } else { Err(ROLE_NOT_GRANTED) }
    }

    fn add_role(&mut self, name: &str) -> Result<(), Refusal> {
        if name.is_empty() {
            return Err(NO_ROLE_NAMED);
        }
        if self.roles.contains_key(name) {
            return Err(ROLE_EXISTS);
        }
        self.roles.insert(name.to_owned(), Role::new());
        Ok(())
    }

    /// All users lose the role: a new role of the same name belongs to no user.
    fn delete_role(&mut self, name: &str) -> Result<(), Refusal> {
        if self.enabled && name == ROOT {
            return Err(INVALID);
        }
        self.roles.remove(name).ok_or(NO_ROLE)?;
        for user in self.users.values_mut() {
            user.roles.remove(name);
        }
        Ok(())
    }

    /// A permission for the same keys takes the place of the one before.
    fn grant_permission(
        &mut self,
        role: &str,
        permission: Option<&authpb::Permission>,
    ) -> Result<(), Refusal> {
        let permission = permission.ok_or(NO_PERMISSION_GIVEN)?;
        let (key, end) = (&permission.key, &permission.range_end);
        let names_keys = end.is_empty() || end[..] == [0] || key < end;
        if key.is_empty() || !names_keys {
            return Err(INVALID);
        }
        let role = self.roles.get_mut(role).ok_or(NO_ROLE)?;
        role.insert((key.clone(), end.clone()), permission.perm_type);
        Ok(())
    }

    fn revoke_permission(&mut self, role: &str, keys: &(Bytes, Bytes)) -> Result<(), Refusal> {
        let role = self.roles.get_mut(role).ok_or(NO_ROLE)?;
        role.remove(keys).map(drop).ok_or(PERMISSION_NOT_GRANTED)
    }
}
