//! The calls that report and change users and groups.

use nix::errno::Errno;

use crate::kernel::credentials::{Ids, ROOT};
use crate::supervisor::answer::{Answer, done, require};
use crate::supervisor::arguments::{Id, Ptr};
use crate::supervisor::call::Call;

const MAX_GROUPS: u32 = 65_536;

#[derive(Clone, Copy, Debug)]
pub(super) enum Kind {
    User,
    Group,
}

/// The caller's ids, and whether it may choose any others.
fn own<'a>(call: &'a mut Call<'_>, kind: Kind) -> (&'a mut Ids, bool) {
    let credentials = &mut call.caller().credentials;
    let is_privileged = credentials.is_privileged();
    match kind {
        Kind::User => (&mut credentials.user, is_privileged),
        Kind::Group => (&mut credentials.group, is_privileged),
    }
}

pub(super) fn get_three(call: &mut Call<'_>, kind: Kind, to: [Ptr<u32>; 3]) -> Answer {
    let ids = *own(call, kind).0;
    call.store(to[0], ids.real)?;
    call.store(to[1], ids.effective)?;
    call.store(to[2], ids.saved)
}

pub(super) fn set(call: &mut Call<'_>, kind: Kind, id: Id) -> Answer {
    let (ids, is_privileged) = own(call, kind);
    done(ids.set(id.get(), is_privileged))
}

pub(super) fn set_two(call: &mut Call<'_>, kind: Kind, new: [Id; 2]) -> Answer {
    let (ids, is_privileged) = own(call, kind);
    done(ids.set_two(new.map(Id::get), is_privileged))
}

pub(super) fn set_three(call: &mut Call<'_>, kind: Kind, new: [Id; 3]) -> Answer {
    let (ids, is_privileged) = own(call, kind);
    done(ids.set_three(new.map(Id::get), is_privileged))
}

pub(super) fn set_for_files(call: &mut Call<'_>, kind: Kind, id: Id) -> Answer {
    let (ids, is_privileged) = own(call, kind);
    Ok(ids.set_for_files(id.get(), is_privileged).into())
}

pub(super) fn getgroups(call: &Call<'_>, count: i32, to: Ptr<u32>) -> Answer {
    let groups = &call.credentials().groups;
    if count == 0 {
        return Ok(groups.len() as u64);
    }
    require(count >= groups.len() as i32, Errno::EINVAL)?;
    call.store_all(to, groups)
}

pub(super) fn setgroups(call: &mut Call<'_>, count: u32, from: Ptr<u32>) -> Answer {
    require(call.credentials().is_privileged(), Errno::EPERM)?;
    require(count <= MAX_GROUPS, Errno::EINVAL)?;
    let mut groups = call.load_all(from, count as usize)?;
    require(!groups.contains(&u32::MAX), Errno::EINVAL)?;
    groups.sort_unstable();
    call.caller().credentials.groups = groups;
    Ok(0)
}

/// Root has all capabilities, and other users have none.
pub(super) fn capget(call: &mut Call<'_>, header: Ptr<u32>, to: Option<Ptr<[u32; 3]>>) -> Answer {
    const VERSIONS: [u32; 3] = [0x1998_0330, 0x2007_1026, 0x2008_0522];
    /// The 41 of Linux 6.1, in two words.
    const ALL: [u32; 2] = [u32::MAX, 0x1ff];
    let [version, id] = call.load(Ptr::<[u32; 2]>::at(header.address))?;
    let is_known = VERSIONS.contains(&version);
    if !is_known {
        call.store(header, VERSIONS[2])?;
    }
    let Some(to) = to else { return Ok(0) };
    require(is_known && id as i32 >= 0, Errno::EINVAL)?;
    let user = call.kernel.processes[call.named_process(id)?].credentials.user;
    let is_effective = user.effective == ROOT;
    let is_permitted = [user.real, user.effective, user.saved].contains(&ROOT);
    let sets = ALL.map(|all| [is_effective, is_permitted, false].map(|has| all * u32::from(has)));
    call.store_all(to, if version == VERSIONS[0] { &sets[..1] } else { &sets }).map(|_| 0)
}
