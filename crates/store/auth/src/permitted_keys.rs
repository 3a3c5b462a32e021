//! The keys that the permissions of several roles cover together.

use crate::key_range_set::KeySet;
use crate::request::{Permission, PermissionKind};

/// The keys that a user may read and write through all roles together.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct PermittedKeys {
    pub(crate) read: KeySet,
    pub(crate) write: KeySet,
}

impl PermittedKeys {
    pub(crate) fn of<'a>(
        permissions: impl Iterator<Item = &'a Permission> + Clone,
    ) -> PermittedKeys {
        let without = |other: PermissionKind| {
            let some = permissions.clone().filter(move |permission| permission.kind != other);
            KeySet::of(some.map(|permission| (&permission.key, &permission.range_end)))
        };
        PermittedKeys { read: without(PermissionKind::Write), write: without(PermissionKind::Read) }
    }
}
