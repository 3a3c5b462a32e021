//! The users and groups of a process, and how it may change them.
//!
//! They exist only here. For Linux every program stays the user who has started quorate, since one
//! that changed its ids could hide from the tracer.

use nix::errno::Errno;

use super::capabilities::{self, Capabilities, CapabilitySet, FileCapabilities, RootIds};
use crate::container::Identity;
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
    pub(crate) capabilities: Capabilities,
}

/// The owner and the group of a program, if its mode says that it runs as them, and its capabilities.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ProgramIds {
    pub(crate) user: Option<u32>,
    pub(crate) group: Option<u32>,
    pub(crate) capabilities: Option<FileCapabilities>,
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
    /// Those of the commands of a machine that is no container.
    pub(crate) fn of(user: User) -> Credentials {
        let id = if user == User::Root { ROOT } else { ORDINARY };
        Credentials::new(&Identity { user: id, group: id, groups: Vec::new() }, capabilities::ALL)
    }

    pub(super) fn new(identity: &Identity, bounding: CapabilitySet) -> Credentials {
        let mut credentials = Credentials {
            user: Ids::all(identity.user),
            group: Ids::all(identity.group),
            groups: identity.groups.clone(),
            capabilities: Capabilities { bounding, ..Capabilities::default() },
        };
        credentials.groups.sort_unstable();
        credentials.exec(ProgramIds::default());
        credentials
    }

    pub(crate) fn is_privileged(&self) -> bool {
        self.user.effective == ROOT
    }

    pub(crate) fn may_signal(&self, other: &Credentials) -> bool {
        let owns = |id: u32| id == other.user.real || id == other.user.saved;
        owns(self.user.real)
            || owns(self.user.effective)
            || self.capabilities.has(capabilities::KILL)
    }

    pub(crate) fn set_user(&mut self, user: Ids) {
        self.capabilities.follow_user(self.user.of_root(), user.of_root());
        self.user = user;
    }

    /// Whether a program runs with other rights than those of whoever has started it.
    pub(crate) fn is_set_id(&self) -> bool {
        [self.user, self.group].iter().any(|ids| ids.effective != ids.real)
    }

    /// A new program forgets the saved ids.
    pub(crate) fn exec(&mut self, program: ProgramIds) {
        for (ids, own) in [(&mut self.user, program.user), (&mut self.group, program.group)] {
            let own = own.filter(|_| !self.capabilities.has_no_new_privileges);
            *ids = Ids { real: ids.real, ..Ids::all(own.unwrap_or(ids.effective)) };
        }
        self.capabilities.exec(self.user.of_root(), self.is_set_id(), program.capabilities);
    }
}

impl Ids {
    fn all(id: u32) -> Ids {
        Ids { real: id, effective: id, saved: id, file_system: id }
    }

    fn of_root(self) -> RootIds {
        RootIds {
            any: [self.real, self.effective, self.saved].contains(&ROOT),
            effective: self.effective == ROOT,
            file_system: self.file_system == ROOT,
        }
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
