//! Compares the store under random requests with a naive twin, which checks key by key.

use bytes::Bytes;
use proptest::prelude::*;

use quorate_auth::{AuthRevision, AuthStore, Error, Identity, Permission, PermissionKind, Request};

/// Users, roles and keys are few, so that requests meet each other.
const NAMES: [&str; 4] = ["root", "ann", "bob", ""];
const ENDS: [&str; 5] = ["a", "b", "c", "", "\0"];

/// The expected state, as lists in insertion order.
#[derive(Clone, Debug, Default)]
struct Twin {
    enabled: bool,
    changes: u64,
    users: Vec<&'static str>,
    roles: Vec<&'static str>,
    /// The roles of the users.
    held: Vec<(&'static str, &'static str)>,
    permissions: Vec<(&'static str, Permission)>,
}

#[derive(Clone, Copy, Debug)]
enum AuthCall {
    Enable,
    Disable,
    UserAdd(&'static str),
    UserDelete(&'static str),
    Grant(&'static str, &'static str),
    Revoke(&'static str, &'static str),
    RoleAdd(&'static str),
    RoleDelete(&'static str),
    Permit(&'static str, PermissionKind, &'static str, &'static str),
    Forbid(&'static str, &'static str, &'static str),
    /// Encodes and decodes the store.
    Restore,
}

impl Twin {
    /// Applies a step, and returns whether it was accepted.
    fn take(&mut self, by: Option<&'static str>, step: AuthCall) -> bool {
        let is_root = by
            .is_some_and(|name| self.users.contains(&name) && self.held.contains(&(name, "root")));
        if self.enabled && !is_root {
            return false;
        }
        let (enabled, user_exists) = (self.enabled, |name| self.users.contains(&name));
        let role_exists = |name| self.roles.contains(&name);
        let mut counts = true;
        match step {
            AuthCall::Enable if enabled => counts = false,
            AuthCall::Enable if !user_exists("root") || !self.held.contains(&("root", "root")) => {
                return false;
            }
            AuthCall::Enable => (self.enabled, counts) = (true, false),
            AuthCall::Disable => (self.enabled, counts) = (false, enabled),
            AuthCall::UserAdd(name) if name.is_empty() || user_exists(name) => return false,
            AuthCall::UserAdd(name) => self.users.push(name),
            AuthCall::UserDelete(name) if !user_exists(name) || enabled && name == "root" => {
                return false;
            }
            AuthCall::UserDelete(name) => {
                self.users.retain(|user| *user != name);
                self.held.retain(|(user, _)| *user != name);
            }
            AuthCall::Grant(name, role) => {
                if !user_exists(name) || role != "root" && !role_exists(role) {
                    return false;
                }
                counts = !self.held.contains(&(name, role));
                if counts {
                    self.held.push((name, role));
                }
            }
            AuthCall::Revoke(name, role) => {
                if !self.held.contains(&(name, role)) || enabled && (name, role) == ("root", "root")
                {
                    return false;
                }
                self.held.retain(|held| *held != (name, role));
            }
            AuthCall::RoleAdd(name) if name.is_empty() || role_exists(name) => return false,
            AuthCall::RoleAdd(name) => self.roles.push(name),
            AuthCall::RoleDelete(name) if !role_exists(name) || enabled && name == "root" => {
                return false;
            }
            AuthCall::RoleDelete(name) => {
                self.roles.retain(|role| *role != name);
                self.held.retain(|(_, role)| *role != name);
                self.permissions.retain(|(role, _)| *role != name);
            }
            AuthCall::Permit(role, kind, key, range_end) => {
                let is_range = range_end.is_empty() || range_end == "\0" || key < range_end;
                if !role_exists(role) || key.is_empty() || !is_range {
                    return false;
                }
                self.permissions.retain(|known| !is_for(known, role, key, range_end));
                let (key, range_end) = (Bytes::from(key), Bytes::from(range_end));
                self.permissions.push((role, Permission { kind, key, range_end }));
            }
            AuthCall::Forbid(role, key, range_end) => {
                let before = self.permissions.len();
                self.permissions.retain(|known| !is_for(known, role, key, range_end));
                if self.permissions.len() == before {
                    return false;
                }
            }
            AuthCall::Restore => counts = false,
        }
        self.changes += u64::from(counts);
        true
    }

    /// Whether a user may do this with one key.
    fn permits(&self, user: &str, kind: PermissionKind, key: &str) -> bool {
        let holds = |role: &str| self.held.contains(&(user, role));
        let names = |permission: &Permission| match permission.range_end.as_ref() {
            b"" => permission.key == key,
            b"\0" => permission.key <= key,
            end => permission.key <= key && key.as_bytes() < end,
        };
        holds("root")
            || self.permissions.iter().any(|(role, permission)| {
                let kinds = [kind, PermissionKind::ReadWrite];
                holds(role) && kinds.contains(&permission.kind) && names(permission)
            })
    }
}

fn is_for(known: &(&'static str, Permission), role: &str, key: &str, range_end: &str) -> bool {
    known.0 == role && known.1.key == key && known.1.range_end == range_end
}

fn request(step: AuthCall) -> Option<Request> {
    let (text, bytes) = (str::to_owned, Bytes::from_static);
    Some(match step {
        AuthCall::Enable => Request::Enable,
        AuthCall::Disable => Request::Disable,
        AuthCall::UserAdd(name) => Request::UserAdd { name: text(name), password: None },
        AuthCall::UserDelete(name) => Request::UserDelete { name: text(name) },
        AuthCall::Grant(name, role) => {
            Request::UserGrantRole { name: text(name), role: text(role) }
        }
        AuthCall::Revoke(name, role) => {
            Request::UserRevokeRole { name: text(name), role: text(role) }
        }
        AuthCall::RoleAdd(name) => Request::RoleAdd { name: text(name) },
        AuthCall::RoleDelete(name) => Request::RoleDelete { name: text(name) },
        AuthCall::Permit(role, kind, key, end) => {
            let (key, range_end) = (bytes(key.as_bytes()), bytes(end.as_bytes()));
            let permission = Some(Permission { kind, key, range_end });
            Request::RoleGrantPermission { name: text(role), permission }
        }
        AuthCall::Forbid(role, key, end) => {
            let (key, range_end) = (bytes(key.as_bytes()), bytes(end.as_bytes()));
            Request::RoleRevokePermission { name: text(role), key, range_end }
        }
        AuthCall::Restore => return None,
    })
}

fn step() -> impl Strategy<Value = AuthCall> {
    let name = || prop::sample::select(&NAMES[..]);
    let end = || prop::sample::select(&ENDS[..]);
    let kinds = [PermissionKind::Read, PermissionKind::Write, PermissionKind::ReadWrite];
    let kind = prop::sample::select(kinds.to_vec());
    prop_oneof![
        3 => Just(AuthCall::Enable),
        1 => Just(AuthCall::Disable),
        4 => name().prop_map(AuthCall::UserAdd),
        1 => name().prop_map(AuthCall::UserDelete),
        6 => (name(), name()).prop_map(|(name, role)| AuthCall::Grant(name, role)),
        1 => (name(), name()).prop_map(|(name, role)| AuthCall::Revoke(name, role)),
        4 => name().prop_map(AuthCall::RoleAdd),
        1 => name().prop_map(AuthCall::RoleDelete),
        8 => (name(), kind, end(), end()).prop_map(|(r, k, key, end)| AuthCall::Permit(r, k, key, end)),
        2 => (name(), end(), end()).prop_map(|(role, key, end)| AuthCall::Forbid(role, key, end)),
        1 => Just(AuthCall::Restore),
    ]
}

/// All keys that permissions can distinguish: each range end, and one key after it.
const KEYS: [&str; 8] = ["\0", "\0\0\0", "a", "a\0\0", "b", "b\0\0", "c", "c\0\0"];

/// Which of the keys a range holds.
fn within(key: &str, range_end: &str) -> Vec<&'static str> {
    let is_in = |other: &&&str| match range_end {
        "" => **other == key,
        "\0" => **other >= key,
        end => (key..end).contains(*other),
    };
    KEYS.iter().filter(is_in).copied().collect()
}

proptest! {
    #![proptest_config(quorate_testing::proptest_config())]

    #[test]
    fn a_store_does_what_its_naive_twin_does(
        steps in prop::collection::vec((prop::sample::select(&NAMES[..3]), step()), 0..60),
    ) {
        let (mut store, mut twin) = (AuthStore::new(), Twin::default());
        for (index, (by, step)) in steps.into_iter().enumerate() {
            let identity = Identity { user: by.to_owned(), revision: store.revision() };
            match request(step) {
                Some(request) => {
                    let done = store.apply(Some(&identity), &request, index as u64);
                    prop_assert_eq!(done.is_ok(), twin.take(Some(by), step), "{:?}: {:?}", step, done);
                }
                None => store = AuthStore::decode(store.encode()).expect("its own message"),
            }
            prop_assert_eq!(store.is_enabled(), twin.enabled);
            prop_assert_eq!(store.revision(), AuthRevision(1 + twin.changes));
            for user in NAMES {
                let identity = Identity { user: user.to_owned(), revision: store.revision() };
                let access = store.access(Some(&identity));
                if store.is_enabled() && !twin.users.contains(&user) {
                    prop_assert_eq!(access.map(|_| ()), Err(Error::PermissionDenied));
                    continue;
                }
                let access = access.expect("they are known, or nobody is asked");
                for (key, end) in KEYS.iter().flat_map(|key| ENDS.map(|end| (*key, end))) {
                    let keys = within(key, end);
                    let may = |kind| {
                        !twin.enabled || keys.iter().all(|key| twin.permits(user, kind, key))
                    };
                    if !keys.is_empty() {
                        let (key, end) = (key.as_bytes(), end.as_bytes());
                        prop_assert_eq!(access.read(key, end).is_ok(), may(PermissionKind::Read));
                        prop_assert_eq!(access.write(key, end).is_ok(), may(PermissionKind::Write));
                    }
                }
            }
        }
    }
}
