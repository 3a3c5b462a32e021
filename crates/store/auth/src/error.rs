//! Why a request is refused.
//!
//! Owns the texts, which are etcd's to the letter because clients match on them.

/// A refusal. The request had no effect, and every member that applies it at the same log index
/// refuses it alike.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// Enabling authentication requires the user `root`.
    #[error("etcdserver: root user does not exist")]
    RootUserMissing,
    /// Enabling authentication requires that the user `root` has the role `root`.
    #[error("etcdserver: root user does not have root role")]
    RootRoleMissing,
    /// A user with this name exists.
    #[error("etcdserver: user name already exists")]
    UserExists,
    /// A new user needs a name; and a request needs a user where authentication is on.
    #[error("etcdserver: user name is empty")]
    UserEmpty,
    /// There is no user of this name.
    #[error("etcdserver: user name not found")]
    UserNotFound,
    /// A role with this name exists.
    #[error("etcdserver: role name already exists")]
    RoleExists,
    /// There is no role of this name.
    #[error("etcdserver: role name not found")]
    RoleNotFound,
    /// A new role needs a name.
    #[error("etcdserver: role name is empty")]
    RoleEmpty,
    /// The name or the password is wrong, or the user has none; the text does not say which.
    #[error("etcdserver: authentication failed, invalid user ID or password")]
    AuthenticationFailed,
    /// A request to grant a permission contains none.
    #[error("etcdserver: permission not given")]
    PermissionNotGiven,
    /// The user lacks the permission.
    #[error("etcdserver: permission denied")]
    PermissionDenied,
    /// The user has not got this role.
    #[error("etcdserver: role is not granted to the user")]
    RoleNotGranted,
    /// The role has no permission for exactly this range.
    #[error("etcdserver: permission is not granted to the role")]
    PermissionNotGranted,
    /// Nobody can log in: authentication is off.
    #[error("etcdserver: authentication is not enabled")]
    NotEnabled,
    /// The token is unknown, expired or revoked.
    #[error("etcdserver: invalid auth token")]
    InvalidToken,
    /// The change would leave no administrator, or a permission names no keys.
    #[error("etcdserver: invalid auth management")]
    InvalidManagement,
    /// Users, roles or permissions have changed since the sender was identified.
    #[error("etcdserver: revision of auth store is old")]
    OldRevision,
}
