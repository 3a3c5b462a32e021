//! Changes of users, roles and permissions, as operations of an administrator's schedule.
//!
//! They are written in words, like other operations: `grant-role u1 r0`, `permit r0 read k1..k4`,
//! `disable-auth`. An underscore stands for a space in a name, and a hyphen for the empty name.

use std::fmt;

use crate::schedule::kv::{Key, key};

/// The user and the role that may do everything.
pub const ROOT: &str = "root";

/// An administrator's action. Names have letters, digits and spaces.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum AuthAction {
    /// Enables authentication.
    Enable,
    /// Disables authentication.
    Disable,
    /// Adds a user.
    AddUser(String),
    /// Adds a user who cannot log in by a password.
    AddUserWithoutPassword(String),
    /// Removes a user.
    DeleteUser(String),
    /// Gives a user another password, so that the user has to log in again.
    ChangePassword(String),
    /// Gives a user a role.
    GrantRole(String, String),
    /// Takes a role from a user.
    RevokeRole(String, String),
    /// Adds a role.
    AddRole(String),
    /// Removes a role.
    DeleteRole(String),
    /// Grants a role a permission on keys.
    Permit(String, Permits, Keys),
    /// Revokes a role's permission on keys.
    Forbid(String, Keys),
}

/// The access that a permission gives.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Permits {
    /// Read access.
    Read,
    /// Write access.
    Write,
    /// Both.
    ReadWrite,
}

/// Keys that a permission names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Keys {
    /// `all`
    All,
    /// `k3`
    One(Key),
    /// `k1..k4`: the half-open range, in byte order.
    Between(Key, Key),
    /// `k3..`: this key and all greater ones.
    From(Key),
}

impl AuthAction {
    /// The keys that the action names, and whether they are the ends of a range.
    pub(super) fn keys_mut(&mut self) -> (Vec<&mut Key>, bool) {
        match self {
            AuthAction::Permit(.., keys) | AuthAction::Forbid(_, keys) => match keys {
                Keys::All => (Vec::new(), false),
                Keys::One(key) | Keys::From(key) => (vec![key], false),
                Keys::Between(from, to) => (vec![from, to], true),
            },
            _ => (Vec::new(), false),
        }
    }
}

impl fmt::Display for AuthAction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            AuthAction::Enable => f.write_str("enable-auth"),
            AuthAction::Disable => f.write_str("disable-auth"),
            AuthAction::AddUser(user) => write!(f, "add-user {}", word(user)),
            AuthAction::AddUserWithoutPassword(user) => {
                write!(f, "add-user-without-password {}", word(user))
            }
            AuthAction::DeleteUser(user) => write!(f, "delete-user {}", word(user)),
            AuthAction::ChangePassword(user) => write!(f, "change-password {}", word(user)),
            AuthAction::GrantRole(user, role) => {
                write!(f, "grant-role {} {}", word(user), word(role))
            }
            AuthAction::RevokeRole(user, role) => {
                write!(f, "revoke-role {} {}", word(user), word(role))
            }
            AuthAction::AddRole(role) => write!(f, "add-role {}", word(role)),
            AuthAction::DeleteRole(role) => write!(f, "delete-role {}", word(role)),
            AuthAction::Permit(role, permits, keys) => {
                write!(f, "permit {} {permits} {keys}", word(role))
            }
            AuthAction::Forbid(role, keys) => write!(f, "forbid {} {keys}", word(role)),
        }
    }
}

impl fmt::Display for Permits {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Permits::Read => "read",
            Permits::Write => "write",
            Permits::ReadWrite => "readwrite",
        })
    }
}

impl fmt::Display for Keys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Keys::All => f.write_str("all"),
            Keys::One(key) => key.fmt(f),
            Keys::Between(from, to) => write!(f, "{from}..{to}"),
            Keys::From(from) => write!(f, "{from}.."),
        }
    }
}

/// A name as it is written in a schedule.
fn word(name: &str) -> String {
    if name.is_empty() { "-".to_owned() } else { name.replace(' ', "_") }
}

pub(super) fn parse(name: &str, arguments: &[&str]) -> Option<AuthAction> {
    let named = |word: &str| {
        if word == "-" {
            return Some(String::new());
        }
        let may_be_named = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
        let is_name = !word.is_empty() && word.bytes().all(may_be_named);
        is_name.then(|| word.replace('_', " "))
    };
    Some(match (name, arguments) {
        ("enable-auth", []) => AuthAction::Enable,
        ("disable-auth", []) => AuthAction::Disable,
        ("add-user", [user]) => AuthAction::AddUser(named(user)?),
        ("add-user-without-password", [user]) => AuthAction::AddUserWithoutPassword(named(user)?),
        ("delete-user", [user]) => AuthAction::DeleteUser(named(user)?),
        ("change-password", [user]) => AuthAction::ChangePassword(named(user)?),
        ("grant-role", [user, role]) => AuthAction::GrantRole(named(user)?, named(role)?),
        ("revoke-role", [user, role]) => AuthAction::RevokeRole(named(user)?, named(role)?),
        ("add-role", [role]) => AuthAction::AddRole(named(role)?),
        ("delete-role", [role]) => AuthAction::DeleteRole(named(role)?),
        ("permit", [role, what, keys]) => {
            let kinds = [Permits::Read, Permits::Write, Permits::ReadWrite];
            let permits = kinds.into_iter().find(|permits| permits.to_string() == *what)?;
            AuthAction::Permit(named(role)?, permits, parse_keys(keys)?)
        }
        ("forbid", [role, keys]) => AuthAction::Forbid(named(role)?, parse_keys(keys)?),
        _ => return None,
    })
}

fn parse_keys(word: &str) -> Option<Keys> {
    if word == "all" {
        return Some(Keys::All);
    }
    Some(match word.split_once("..") {
        Some((from, "")) => Keys::From(key(from)?),
        Some((from, to)) => Keys::Between(key(from)?, key(to)?),
        None => Keys::One(key(word)?),
    })
}
