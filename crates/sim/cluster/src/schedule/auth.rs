//! Changes of users, roles and permissions, as operations of an administrator's schedule.
//!
//! They are written in words, like other operations: `grant-role u1 r0`, `permit r0 read k1..k4`,
//! `disable-auth`. An underscore stands for a space in a name, and a hyphen for the empty name.

use std::fmt;

use crate::schedule::key::Key;
use crate::schedule::syntax::{Word, action_syntax, named_enum};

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

named_enum! {
    /// The access that a permission gives.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Permits {
        /// Read access.
        Read => "read",
        /// Write access.
        Write => "write",
        /// Both.
        ReadWrite => "readwrite",
    }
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

action_syntax! {
    AuthAction;
    table:
    "enable-auth" => Enable,
    "disable-auth" => Disable,
    "add-user" => AddUser(user),
    "add-user-without-password" => AddUserWithoutPassword(user),
    "delete-user" => DeleteUser(user),
    "change-password" => ChangePassword(user),
    "grant-role" => GrantRole(user, role),
    "revoke-role" => RevokeRole(user, role),
    "add-role" => AddRole(role),
    "delete-role" => DeleteRole(role),
    "permit" => Permit(role, permits, keys),
    "forbid" => Forbid(role, keys),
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

/// The name of a user or a role.
impl Word for String {
    fn parse(word: &str) -> Option<String> {
        if word == "-" {
            return Some(String::new());
        }
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_';
        (!word.is_empty() && word.bytes().all(is_allowed)).then(|| word.replace('_', " "))
    }

    fn to_word(&self) -> String {
        if self.is_empty() { "-".to_owned() } else { self.replace(' ', "_") }
    }
}

impl Word for Keys {
    fn parse(word: &str) -> Option<Keys> {
        Some(match word.split_once("..") {
            Some((from, "")) => Keys::From(Key::parse(from)?),
            Some((from, to)) => Keys::Between(Key::parse(from)?, Key::parse(to)?),
            None if word == "all" => Keys::All,
            None => Keys::One(Key::parse(word)?),
        })
    }
}
