//! Tests of the auth store: etcd's rules one by one, and random requests against a naive twin.

mod administration;
mod differential;
mod passwords;
mod tokens;

use bytes::Bytes;

use quorate_auth::{AuthStore, Error, Identity, Permission, PermissionKind, Request, Response};

/// A fixture with users, roles and permissions.
struct Setup {
    store: AuthStore,
    index: u64,
}

impl Setup {
    /// `root` administrates, `alice` may read and write what begins with `a`, and read `shared`.
    fn enabled() -> Setup {
        let mut setup = Setup { store: AuthStore::new(), index: 0 };
        for name in ["root", "alice"] {
            setup.does(None, add_user(name));
        }
        setup.does(None, grant_role("root", "root"));
        setup.does(None, Request::RoleAdd { name: "a".into() });
        setup.does(None, grant("a", PermissionKind::ReadWrite, "a", "b"));
        setup.does(None, grant("a", PermissionKind::Read, "shared", ""));
        setup.does(None, grant_role("alice", "a"));
        setup.does(None, Request::Enable);
        setup
    }

    fn ask(&mut self, by: Option<&str>, request: Request) -> Result<Response, Error> {
        self.index += 1;
        let by = by.map(|name| self.identity(name));
        self.store.apply(by.as_ref(), &request, self.index)
    }

    fn does(&mut self, by: Option<&str>, request: Request) {
        let shown = format!("{request:?}");
        assert_eq!(self.ask(by, request), Ok(Response::Done), "{shown}");
    }

    fn identity(&self, name: &str) -> Identity {
        Identity { user: name.into(), revision: self.store.revision() }
    }
}

fn add_user(name: &str) -> Request {
    Request::UserAdd { name: name.into(), password: Some(format!("hash of {name}")) }
}

fn grant_role(name: &str, role: &str) -> Request {
    Request::UserGrantRole { name: name.into(), role: role.into() }
}

fn grant(role: &str, kind: PermissionKind, key: &str, range_end: &str) -> Request {
    let bytes = |text: &str| Bytes::copy_from_slice(text.as_bytes());
    let permission = Permission { kind, key: bytes(key), range_end: bytes(range_end) };
    Request::RoleGrantPermission { name: role.into(), permission: Some(permission) }
}
