//! The operations of etcd's Auth service that change users, roles and permissions.

use serde::{Deserialize, Serialize};

use crate::Data;

/// The type of a permission.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Allows {
    /// Read access.
    Read,
    /// Write access.
    Write,
    /// Read and write access.
    ReadWrite,
}

/// A change of users, roles or permissions, or of whether authentication is enabled.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(tag = "change", rename_all = "snake_case", deny_unknown_fields)]
pub enum AuthChange {
    /// Enables authentication.
    Enable,
    /// Disables authentication: every client may do everything.
    Disable,
    /// Adds a user without roles.
    UserAdd {
        /// The user's name.
        name: String,
    },
    /// Deletes a user and their role grants.
    UserDelete {
        /// The user's name.
        name: String,
    },
    /// Changes a user's password.
    UserChangePassword {
        /// The user's name.
        name: String,
    },
    /// Grants a role to a user. The role `root` allows everything.
    UserGrantRole {
        /// The user's name.
        name: String,
        /// The role's name.
        role: String,
    },
    /// Revokes a role from a user.
    UserRevokeRole {
        /// The user's name.
        name: String,
        /// The role's name.
        role: String,
    },
    /// Adds a role without permissions.
    RoleAdd {
        /// The role's name.
        role: String,
    },
    /// Deletes a role, and revokes it from all users.
    RoleDelete {
        /// The role's name.
        role: String,
    },
    /// Grants a permission to a role, replacing any permission for exactly this range.
    RoleGrantPermission {
        /// The role's name.
        role: String,
        /// The type of the permission.
        allows: Allows,
        /// The first key.
        key: Data,
        /// The key after the last, as in [`crate::Range::range_end`].
        #[serde(default, skip_serializing_if = "Option::is_none")]
        range_end: Option<Data>,
    },
    /// Revokes a role's permission for exactly this range.
    RoleRevokePermission {
        /// The role's name.
        role: String,
        /// The first key.
        key: Data,
        /// The key after the last.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        range_end: Option<Data>,
    },
}
