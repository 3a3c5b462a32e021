//! The calls that report and change users, groups and capabilities.

use nix::errno::Errno;

use super::paths::{At, resolve};
use super::target::Target;
use crate::kernel::capabilities::{SETGID, SETUID, SYS_CHROOT};
use crate::kernel::credentials::Ids;
use crate::supervisor::answer::{Answer, done, require, unsupported};
use crate::supervisor::arguments::{Id, Ptr};
use crate::supervisor::call::Call;

const MAX_GROUPS: u32 = 65_536;
/// Of `capget` and `capset`. The first has only the lower 32 capabilities.
const VERSIONS: [u32; 3] = [0x1998_0330, 0x2007_1026, 0x2008_0522];

#[derive(Clone, Copy, Debug)]
pub(super) enum Kind {
    User,
    Group,
}

fn own(call: &Call<'_>, kind: Kind) -> Ids {
    match kind {
        Kind::User => call.credentials().user,
        Kind::Group => call.credentials().group,
    }
}

/// `how` gets the caller's ids, and whether it may choose any others.
fn change<T>(call: &mut Call<'_>, kind: Kind, how: impl FnOnce(&mut Ids, bool) -> T) -> T {
    let old = own(call, kind);
    let capability = match kind {
        Kind::User => SETUID,
        Kind::Group => SETGID,
    };
    let mut new = old;
    let result = how(&mut new, call.credentials().capabilities.has(capability));
    match kind {
        Kind::User => call.caller().credentials.set_user(new),
        Kind::Group => call.caller().credentials.group = new,
    }
    let has_other_rights = new.effective != old.effective || new.file_system != old.file_system;
    if has_other_rights {
        call.caller().parent_death_signal = 0;
    }
    result
}

pub(super) fn get_three(call: &mut Call<'_>, kind: Kind, to: [Ptr<u32>; 3]) -> Answer {
    let ids = own(call, kind);
    call.store(to[0], ids.real)?;
    call.store(to[1], ids.effective)?;
    call.store(to[2], ids.saved)
}

pub(super) fn set(call: &mut Call<'_>, kind: Kind, id: Id) -> Answer {
    done(change(call, kind, |ids, is_privileged| ids.set(id.get(), is_privileged)))
}

pub(super) fn set_two(call: &mut Call<'_>, kind: Kind, new: [Id; 2]) -> Answer {
    done(change(call, kind, |ids, is_privileged| ids.set_two(new.map(Id::get), is_privileged)))
}

pub(super) fn set_three(call: &mut Call<'_>, kind: Kind, new: [Id; 3]) -> Answer {
    done(change(call, kind, |ids, is_privileged| ids.set_three(new.map(Id::get), is_privileged)))
}

pub(super) fn set_for_files(call: &mut Call<'_>, kind: Kind, id: Id) -> Answer {
    Ok(change(call, kind, |ids, is_privileged| ids.set_for_files(id.get(), is_privileged)).into())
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
    require(call.credentials().capabilities.has(SETGID), Errno::EPERM)?;
    require(count <= MAX_GROUPS, Errno::EINVAL)?;
    let mut groups = call.load_all(from, count as usize)?;
    require(!groups.contains(&u32::MAX), Errno::EINVAL)?;
    groups.sort_unstable();
    call.caller().credentials.groups = groups;
    Ok(0)
}

/// How many words each set has in the caller's version, and the process that is meant. A caller
/// with an unknown version is told the newest.
fn load_header(call: &Call<'_>, header: Ptr<u32>) -> Answer<(Option<usize>, u32)> {
    let [version, id] = call.load(Ptr::<[u32; 2]>::at(header.address))?;
    if !VERSIONS.contains(&version) {
        return call.store(header, VERSIONS[2]).map(|_| (None, id));
    }
    Ok((Some(if version == VERSIONS[0] { 1 } else { 2 }), id))
}

pub(super) fn capget(call: &mut Call<'_>, header: Ptr<u32>, to: Option<Ptr<[u32; 3]>>) -> Answer {
    let (words, id) = load_header(call, header)?;
    let Some(to) = to else { return Ok(0) };
    let words = words.filter(|_| id as i32 >= 0).ok_or(Errno::EINVAL)?;
    let own = call.kernel.processes[call.named_process(id)?].credentials.capabilities;
    let sets = [own.effective, own.permitted, own.inheritable];
    let halves = [0, 32].map(|shift| sets.map(|set| (set >> shift) as u32));
    call.store_all(to, &halves[..words]).map(|_| 0)
}

pub(super) fn capset(call: &mut Call<'_>, header: Ptr<u32>, from: Ptr<[u32; 3]>) -> Answer {
    let (words, id) = load_header(call, header)?;
    let words = words.ok_or(Errno::EINVAL)?;
    require(id == 0 || id == call.pid_of(call.thread.0), Errno::EPERM)?;
    let halves = call.load_all(from, words)?;
    let join = |at: usize| halves.iter().rfold(0, |set, half| set << 32 | u64::from(half[at]));
    done(call.caller().credentials.capabilities.set([0, 1, 2].map(join)))
}

/// Entrypoints use `chroot --userspec=USER /` only to change the user.
pub(super) fn chroot(call: &mut Call<'_>, at: At) -> Answer {
    let directory = resolve(call, at)?.into_directory(call)?;
    require(call.credentials().capabilities.has(SYS_CHROOT), Errno::EPERM)?;
    if directory.inode() != Target::root(call).into_directory(call)?.inode() {
        return unsupported("chroot into another directory than /", Errno::EPERM);
    }
    Ok(0)
}
