//! The calls that ask for permissions, and change modes, owners and times.

use nix::errno::Errno;
use nix::fcntl::AtFlags;
use nix::libc;
use rustix::fs::Access;

use super::paths::{At, resolve_usable, resolve_with};
use super::target::Target;
use crate::fault_points::OperationKind;
use crate::kernel::clocks::SECOND;
use crate::kernel::fs::{Actor, Attribute, Lookup, Lower, NewTime, Timestamp, WRITE};
use crate::supervisor::abi::{Time, Timespec, Timeval};
use crate::supervisor::answer::{Answer, done, fail, require};
use crate::supervisor::arguments::{Fd, Id, Ptr, Text};
use crate::supervisor::call::Call;

const BOTH_NOW: Attribute = Attribute::Times([Some(NewTime::Now); 2]);

pub(super) fn access(call: &mut Call<'_>, at: At, wanted: u32) -> Answer {
    require(wanted <= 0o7, Errno::EINVAL)?;
    let is_effective = at.allowing(libc::AT_EACCESS)?.flags.bits() & libc::AT_EACCESS != 0;
    let actor = if is_effective { call.actor() } else { Actor::real(call.credentials()) };
    match resolve_with(call, at, Lookup::new(actor.clone(), at.follow()))? {
        Target::Host(real) => {
            require(wanted & WRITE == 0, Errno::EACCES)?;
            call.mounts().host.access(&real, Access::from_bits_truncate(wanted))?;
        }
        Target::Entry(entry) => {
            let tree = &call.kernel.storage[call.node.index()].tree;
            let inode = &tree[entry.inode()?];
            if wanted & WRITE != 0 && matches!(inode.format(), libc::S_IFREG | libc::S_IFDIR) {
                tree.check_writable(&entry)?;
            }
            actor.check(inode, wanted)?;
            let asked = Access::from_bits_truncate(wanted & inode.rights_of_host);
            if let Some(lower) = &inode.lower
                && matches!(tree[inode.superblock].lower, Lower::Host)
                && !asked.is_empty()
                && inode.format() != libc::S_IFLNK
            {
                call.mounts().host.access(&lower.real, asked)?;
            }
        }
        Target::Open(_) => require(wanted & libc::X_OK as u32 == 0, Errno::EACCES)?,
    }
    Ok(0)
}

pub(super) fn chmod(call: &mut Call<'_>, at: At, mode: u32) -> Answer {
    set(call, at, Ok(Attribute::Mode(mode)))
}

pub(super) fn chown(call: &mut Call<'_>, at: At, user: Id, group: Id) -> Answer {
    set(call, at, Ok(Attribute::Owner { user: user.get(), group: group.get() }))
}

pub(super) fn utime(call: &mut Call<'_>, at: At, seconds: Option<Ptr<[u64; 2]>>) -> Answer {
    let seconds = seconds.map(|from| call.load(from)).transpose()?;
    let times = seconds.map(|both| both.map(|seconds| given(Time::<1>([seconds, 0]))));
    set(call, at, times.map_or(Ok(BOTH_NOW), both))
}

pub(super) fn futimesat(
    call: &mut Call<'_>,
    directory: Fd,
    path: Ptr<Text>,
    times: Option<Ptr<[Timeval; 2]>>,
) -> Answer {
    let times = times.map(|from| call.load(from)).transpose()?;
    let attribute = times.map_or(Ok(BOTH_NOW), |times| both(times.map(given)))?;
    set(call, file_of_times(directory, path, AtFlags::empty())?, Ok(attribute))
}

pub(super) fn utimensat(
    call: &mut Call<'_>,
    directory: Fd,
    path: Ptr<Text>,
    times: Option<Ptr<[Timespec; 2]>>,
    flags: AtFlags,
) -> Answer {
    let decode = |time: Timespec| match time.0[1] as i64 {
        libc::UTIME_OMIT => Ok(None),
        libc::UTIME_NOW => Ok(Some(NewTime::Now)),
        _ => given(time),
    };
    let times = times.map(|from| call.load(from)).transpose()?;
    match times.map_or(Ok(BOTH_NOW), |times| both(times.map(decode))) {
        Ok(Attribute::Times([None, None])) => Ok(0),
        attribute => set(call, file_of_times(directory, path, flags)?, attribute),
    }
}

/// These calls mean the descriptor's own file if the path is null.
fn file_of_times(directory: Fd, path: Ptr<Text>, flags: AtFlags) -> Answer<At> {
    if path.address != 0 || directory == Fd::CWD {
        return Ok(At::new(directory, path, flags));
    }
    require(flags.is_empty(), Errno::EINVAL).map(|()| At::file(directory))
}

fn given<const UNIT: u64>(Time([seconds, fraction]): Time<UNIT>) -> Result<Option<NewTime>, Errno> {
    let fraction = Time::<UNIT>([0, fraction]).nanoseconds()?;
    let whole = Timestamp::from(seconds as i64) * Timestamp::from(SECOND);
    Ok(Some(NewTime::At(whole + Timestamp::from(fraction))))
}

fn both([accessed, modified]: [Result<Option<NewTime>, Errno>; 2]) -> Result<Attribute, Errno> {
    Ok(Attribute::Times([accessed?, modified?]))
}

/// An error of the path comes before one of the attribute.
fn set(call: &mut Call<'_>, at: At, attribute: Result<Attribute, Errno>) -> Answer {
    let entry = match resolve_usable(call, at.allowing(0)?)? {
        Target::Host(_) => return fail(Errno::EPERM),
        Target::Entry(entry) => entry,
        Target::Open(_) => return done(attribute),
    };
    let inode = entry.inode()?;
    let attribute = attribute?;
    let now = call.file_time();
    let is_link = call.tree()[inode].format() == libc::S_IFLNK;
    require(!(is_link && matches!(attribute, Attribute::Mode(_))), Errno::EOPNOTSUPP)?;
    call.tree().check_writable(&entry)?;
    // A call that is refused anyway is no fault point.
    if matches!(attribute, Attribute::Mode(_))
        && entry.actor.check_owner(&call.tree()[inode]).is_ok()
    {
        let (storage, world) = call.storage();
        storage.announce(world, OperationKind::ChangeMode, inode, 0..0)?;
        storage.disk().check_trigger(world)?;
    }
    done(call.tree().set_attribute(inode, &entry.actor, attribute, now))
}
