//! The requests that an [`AuthStore`](crate::AuthStore) serves, and its answers.

use bytes::Bytes;

/// The name of the user who must exist, and of the role that allows everything.
pub(crate) const ROOT: &str = "root";

/// Counts the changes of an auth store, from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AuthRevision(pub u64);

/// The sender of a request, and the revision at which they were identified: later changes may
/// concern them.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Identity {
    /// The user's name.
    pub user: String,
    /// The auth revision at which the token or password was verified.
    pub revision: AuthRevision,
}

impl Identity {
    /// The user `root`, who may do everything, and cannot be removed while authentication is on.
    #[must_use]
    pub fn root(revision: AuthRevision) -> Identity {
        Identity { user: ROOT.to_owned(), revision }
    }
}

/// What a permission allows.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum PermissionKind {
    /// Reading keys.
    Read,
    /// Changing keys without reading them.
    Write,
    /// Reading and changing keys.
    ReadWrite,
}

/// A permission for one key or a range of keys.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Permission {
    /// The allowed access.
    pub kind: PermissionKind,
    /// The key, or the first one.
    pub key: Bytes,
    /// Empty for `key` alone, one zero byte for all keys from `key` on, else the exclusive end.
    pub range_end: Bytes,
}

/// A request. Names of users and roles are compared byte by byte.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request {
    /// Turns authentication on: from now on every request needs a user.
    Enable,
    /// Turns authentication off: from now on every request is allowed, and all tokens are void.
    Disable,
    /// Returns whether authentication is on.
    Status,
    /// Asks for the hash with which a driver compares a password. Not for clients.
    Password {
        /// The user's name.
        name: String,
    },
    /// Issues a token to a user whose password the driver has verified.
    Authenticate {
        /// The user's name.
        name: String,
        /// The revision at which the password was checked: it may have been changed since.
        checked: AuthRevision,
        /// The token's random part.
        nonce: String,
    },
    /// Adds a user without roles.
    UserAdd {
        /// The user's name.
        name: String,
        /// Their password's hash, opaque here; without one they cannot log in by a password.
        password: Option<String>,
    },
    /// Removes a user.
    UserDelete {
        /// The user's name.
        name: String,
    },
    /// Returns a user's roles. Users may query their own.
    UserGet {
        /// The user's name.
        name: String,
    },
    /// Lists the names of all users.
    UserList,
    /// Gives a user another password, if they have one, and makes their tokens void.
    UserChangePassword {
        /// The user's name.
        name: String,
        /// The new password's hash.
        password: String,
    },
    /// Gives a user a role.
    UserGrantRole {
        /// The user's name.
        name: String,
        /// The role's name.
        role: String,
    },
    /// Takes a role from a user.
    UserRevokeRole {
        /// The user's name.
        name: String,
        /// The role's name.
        role: String,
    },
    /// Adds a role without permissions.
    RoleAdd {
        /// The role's name.
        name: String,
    },
    /// Removes a role, from all users too.
    RoleDelete {
        /// The role's name.
        name: String,
    },
    /// Returns a role's permissions. Users may query their own roles.
    RoleGet {
        /// The role's name.
        name: String,
    },
    /// Lists the names of all roles.
    RoleList,
    /// Adds a permission to a role, and replaces any for exactly the same range.
    RoleGrantPermission {
        /// The role's name.
        name: String,
        /// The permission. The store refuses `None`.
        permission: Option<Permission>,
    },
    /// Revokes a role's permission for exactly this range.
    RoleRevokePermission {
        /// The role's name.
        name: String,
        /// The key of the granted permission.
        key: Bytes,
        /// The range end of the granted permission.
        range_end: Bytes,
    },
}

/// The response to a [`Request`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Response {
    /// The request was carried out.
    Done,
    /// Answers [`Request::Status`].
    Status {
        /// Whether authentication is on.
        enabled: bool,
        /// The store's revision.
        revision: AuthRevision,
    },
    /// Answers [`Request::Password`].
    Password {
        /// The hash; `None` if there is no such user, or they have no password.
        hash: Option<String>,
        /// The store's revision, to be handed in as [`Request::Authenticate::checked`].
        revision: AuthRevision,
    },
    /// Answers [`Request::Authenticate`]: the token that the user sends from now on.
    Token(String),
    /// Answers [`Request::UserGet`]: the user's roles.
    User(Vec<String>),
    /// Answers [`Request::UserList`].
    Users(Vec<String>),
    /// Answers [`Request::RoleGet`]: the role's permissions, by key.
    Role(Vec<Permission>),
    /// Answers [`Request::RoleList`].
    Roles(Vec<String>),
}

impl Request {
    /// Whether the request changes nothing, and so needs no log entry.
    #[must_use]
    pub fn is_read_only(&self) -> bool {
        match self {
            Request::Status
            | Request::Password { .. }
            | Request::UserGet { .. }
            | Request::UserList
            | Request::RoleGet { .. }
            | Request::RoleList => true,
            Request::Enable
            | Request::Disable
            | Request::Authenticate { .. }
            | Request::UserAdd { .. }
            | Request::UserDelete { .. }
            | Request::UserChangePassword { .. }
            | Request::UserGrantRole { .. }
            | Request::UserRevokeRole { .. }
            | Request::RoleAdd { .. }
            | Request::RoleDelete { .. }
            | Request::RoleGrantPermission { .. }
            | Request::RoleRevokePermission { .. } => false,
        }
    }
}
