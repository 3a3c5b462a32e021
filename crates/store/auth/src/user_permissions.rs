//! The permissions of a user at one moment.

use crate::error::Error;
use crate::key_range_set::KeySet;
use crate::permitted_keys::PermittedKeys;
use crate::request::Identity;
use crate::store::AuthStore;

/// The key permissions of a request's sender.
#[derive(Clone, Copy, Debug)]
pub struct Access<'a> {
    /// `None` allows all keys.
    permitted: Option<&'a PermittedKeys>,
}

impl Access<'_> {
    /// Checks the permission to read a range.
    ///
    /// # Errors
    /// [`Error::PermissionDenied`].
    pub fn read(&self, key: &[u8], range_end: &[u8]) -> Result<(), Error> {
        self.check(|permitted| &permitted.read, key, range_end)
    }

    /// Checks the permission to write and delete a range.
    ///
    /// # Errors
    /// [`Error::PermissionDenied`].
    pub fn write(&self, key: &[u8], range_end: &[u8]) -> Result<(), Error> {
        self.check(|permitted| &permitted.write, key, range_end)
    }

    /// Whether every request is allowed.
    #[must_use]
    pub fn is_unlimited(&self) -> bool {
        self.permitted.is_none()
    }

    fn check(
        &self,
        keys: impl FnOnce(&PermittedKeys) -> &KeySet,
        key: &[u8],
        range_end: &[u8],
    ) -> Result<(), Error> {
        let is_allowed =
            self.permitted.is_none_or(|permitted| keys(permitted).covers(key, range_end));
        is_allowed.then_some(()).ok_or(Error::PermissionDenied)
    }
}

impl AuthStore {
    /// Looks up the current key permissions of a request's sender.
    ///
    /// # Errors
    /// While authentication is on: [`Error::UserEmpty`] without an identity, [`Error::OldRevision`]
    /// if users, roles or permissions have changed since the sender was identified,
    /// [`Error::PermissionDenied`] if there is no such user.
    pub fn access(&self, by: Option<&Identity>) -> Result<Access<'_>, Error> {
        if !self.enabled {
            return Ok(Access { permitted: None });
        }
        let by = by.ok_or(Error::UserEmpty)?;
        if by.revision < self.revision {
            return Err(Error::OldRevision);
        }
        let user = self.users.get(&by.user).ok_or(Error::PermissionDenied)?;
        Ok(Access { permitted: (!user.is_root()).then_some(&user.permitted) })
    }

    /// Checks that a request's sender may administrate users, roles, the cluster and the history of
    /// all keys. Changes to other users since the sender was identified do not matter, or no two
    /// changes could be concurrent. But a sender whose password has changed since the login is
    /// refused, even if the member that identified them had not applied that change yet.
    ///
    /// # Errors
    /// While authentication is on: [`Error::UserEmpty`] without an identity,
    /// [`Error::UserNotFound`] if there is no such user, [`Error::OldRevision`] if they have to log
    /// in again, [`Error::PermissionDenied`] if they lack the role `root`.
    pub fn administrate(&self, by: Option<&Identity>) -> Result<(), Error> {
        if !self.enabled {
            return Ok(());
        }
        let by = by.ok_or(Error::UserEmpty)?;
        let user = self.users.get(&by.user).ok_or(Error::UserNotFound)?;
        if !self.honours(&by.user, by.revision) {
            return Err(Error::OldRevision);
        }
        user.is_root().then_some(()).ok_or(Error::PermissionDenied)
    }
}
