//! The users and groups of a process, and how it may change them.
//!
//! They exist only here. For Linux every program stays the user who has started quorate, since one
//! that changed its ids could hide from the tracer.

use nix::errno::Errno;

use crate::machine_settings::User;

pub(crate) const ROOT: u32 = 0;
/// The ordinary user, and its group.
pub(crate) const ORDINARY: u32 = 1000;
pub(crate) const NOBODY: u32 = 65_534;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Credentials {
    pub(crate) user: Ids,
    pub(crate) group: Ids,
    /// The supplementary groups, in order.
    pub(crate) groups: Vec<u32>,
}

/// The ids of either kind. An argument of `None` leaves an id as it is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Ids {
    pub(crate) real: u32,
    pub(crate) effective: u32,
    pub(crate) saved: u32,
    /// The id that counts for files.
    pub(crate) file_system: u32,
}

impl Credentials {
    pub(crate) fn of(user: User) -> Credentials {
        let ids = Ids::all(if user == User::Root { ROOT } else { ORDINARY });
        Credentials { user: ids, group: ids, groups: Vec::new() }
    }

    pub(crate) fn is_privileged(&self) -> bool {
        self.user.effective == ROOT
    }

    /// A new program forgets the saved ids.
    pub(super) fn exec(&mut self) {
        for ids in [&mut self.user, &mut self.group] {
            (ids.saved, ids.file_system) = (ids.effective, ids.effective);
        }
    }
}

impl Ids {
    fn all(id: u32) -> Ids {
        Ids { real: id, effective: id, saved: id, file_system: id }
    }

    /// `setuid` and `setgid`.
    pub(crate) fn set(&mut self, id: Option<u32>, is_privileged: bool) -> Result<(), Errno> {
        let id = id.ok_or(Errno::EINVAL)?;
        check(Some(id), &[self.real, self.saved], is_privileged)?;
        *self = if is_privileged {
            Ids::all(id)
        } else {
            Ids { effective: id, file_system: id, ..*self }
        };
        Ok(())
    }

    /// `setreuid` and `setregid`.
    pub(crate) fn set_two(
        &mut self,
        [real, effective]: [Option<u32>; 2],
        is_privileged: bool,
    ) -> Result<(), Errno> {
        check(real, &[self.real, self.effective], is_privileged)?;
        check(effective, &[self.real, self.effective, self.saved], is_privileged)?;
        let is_saved = real.is_some() || effective.is_some_and(|id| id != self.real);
        let saved = is_saved.then(|| effective.unwrap_or(self.effective));
        self.set_three([real, effective, saved], true)
    }

    /// `setresuid` and `setresgid`.
    pub(crate) fn set_three(
        &mut self,
        new: [Option<u32>; 3],
        is_privileged: bool,
    ) -> Result<(), Errno> {
        let old = [self.real, self.effective, self.saved];
        new.into_iter().try_for_each(|id| check(id, &old, is_privileged))?;
        let [real, effective, saved] = [0, 1, 2].map(|at| new[at].unwrap_or(old[at]));
        *self = Ids { real, effective, saved, file_system: effective };
        Ok(())
    }

    /// `setfsuid` and `setfsgid`, which return the old id and report no error.
    pub(crate) fn set_for_files(&mut self, id: Option<u32>, is_privileged: bool) -> u32 {
        let (old, own) = (self.file_system, [self.real, self.effective, self.saved]);
        if check(id, &own, is_privileged).is_ok() {
            self.file_system = id.unwrap_or(old);
        }
        old
    }
}

fn check(id: Option<u32>, allowed: &[u32], is_privileged: bool) -> Result<(), Errno> {
    match is_privileged || id.is_none_or(|id| allowed.contains(&id)) {
        true => Ok(()),
        false => Err(Errno::EPERM),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn root_can_come_back_only_while_it_keeps_a_saved_id() {
        let mut ids = Ids::all(ROOT);
        ids.set_three([Some(ORDINARY), Some(ORDINARY), None], true).unwrap();
        assert_eq!(ids.set(Some(NOBODY), false), Err(Errno::EPERM));
        assert_eq!(ids.set(Some(ROOT), false), Ok(()));
        ids.set_two([Some(ORDINARY); 2], true).unwrap();
        assert_eq!((ids.set(Some(ROOT), false), ids), (Err(Errno::EPERM), Ids::all(ORDINARY)));
    }
}
