//! Encodes a store as a message, for snapshots. Equal stores have equal messages.

use quorate_proto::authpb;
use quorate_proto::quoratepb::{AuthImage, AuthRole, AuthUser};

use crate::permitted_keys::PermittedKeys;
use crate::request::{AuthRevision, Permission, PermissionKind};
use crate::store::{AuthStore, Role, User};

impl AuthStore {
    /// The store as a message.
    #[must_use]
    pub fn encode(&self) -> AuthImage {
        let users = self.users.iter().map(|(name, user)| AuthUser {
            name: name.clone(),
            password: user.password.clone(),
            since: user.since.0,
            roles: user.roles.iter().cloned().collect(),
        });
        let roles = self.roles.iter().map(|(name, role)| AuthRole {
            name: name.clone(),
            permissions: role.permissions.iter().map(Permission::to_wire).collect(),
        });
        AuthImage {
            enabled: self.enabled,
            revision: self.revision.0,
            tokens_since: self.tokens_since.0,
            users: users.collect(),
            roles: roles.collect(),
        }
    }

    /// Decodes the message of [`encode`](Self::encode); `None` if this version cannot have written
    /// it.
    #[must_use]
    pub fn decode(image: AuthImage) -> Option<AuthStore> {
        let users = image.users.into_iter().map(|user| {
            let AuthUser { name, password, since, roles } = user;
            let (since, roles) = (AuthRevision(since), roles.into_iter().collect());
            (name, User { password, since, roles, permitted: PermittedKeys::default() })
        });
        let roles = image.roles.into_iter().map(|AuthRole { name, permissions }| {
            let permissions = permissions.into_iter().map(Permission::from_wire);
            Some((name, Role { permissions: permissions.collect::<Option<_>>()? }))
        });
        let mut store = AuthStore {
            enabled: image.enabled,
            revision: AuthRevision(image.revision),
            tokens_since: AuthRevision(image.tokens_since),
            users: users.collect(),
            roles: roles.collect::<Option<_>>()?,
            taken_bytes: 0,
        };
        store.count_bytes();
        store.merge(|_, _| true);
        Some(store)
    }
}

impl Permission {
    /// Converts to etcd's message.
    #[must_use]
    pub fn to_wire(&self) -> authpb::Permission {
        let kind = match self.kind {
            PermissionKind::Read => authpb::permission::Type::Read,
            PermissionKind::Write => authpb::permission::Type::Write,
            PermissionKind::ReadWrite => authpb::permission::Type::Readwrite,
        };
        let (key, range_end) = (self.key.clone(), self.range_end.clone());
        authpb::Permission { perm_type: kind as i32, key, range_end }
    }

    /// Converts etcd's message; `None` for an unknown permission type.
    #[must_use]
    pub fn from_wire(permission: authpb::Permission) -> Option<Permission> {
        let kind = match authpb::permission::Type::try_from(permission.perm_type).ok()? {
            authpb::permission::Type::Read => PermissionKind::Read,
            authpb::permission::Type::Write => PermissionKind::Write,
            authpb::permission::Type::Readwrite => PermissionKind::ReadWrite,
        };
        Some(Permission { kind, key: permission.key, range_end: permission.range_end })
    }
}
