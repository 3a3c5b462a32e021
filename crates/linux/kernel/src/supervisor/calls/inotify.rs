//! The calls of `inotify`. Reading a file whose bytes are still the host's causes no event.

use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::libc;

use super::paths::{At, resolve_with};
use super::target::Target;
use crate::kernel::descriptors::FileKind;
use crate::kernel::fs::{Follow, Lookup, READ, Tree};
use crate::kernel::ids::FileId;
use crate::supervisor::answer::{Answer, done, require};
use crate::supervisor::arguments::Fd;
use crate::supervisor::call::Call;

/// The bits of events, of their flags, and of the options of a watch.
const KNOWN_BITS: u32 = 0xf700_efff;

pub(super) fn create(call: &mut Call<'_>, flags: OFlag) -> Answer {
    require((OFlag::O_CLOEXEC | OFlag::O_NONBLOCK).contains(flags), Errno::EINVAL)?;
    call.open(FileKind::Inotify, flags)
}

fn instance(call: &Call<'_>, fd: Fd) -> Answer<FileId> {
    let file = call.file(fd)?;
    require(matches!(call.kernel.descriptors[file].kind, FileKind::Inotify), Errno::EINVAL)?;
    Ok(file)
}

pub(super) fn add_watch(call: &mut Call<'_>, fd: Fd, at: At, mask: u32) -> Answer {
    let has = |bit: u32| mask & bit != 0;
    require(mask != 0 && !has(!KNOWN_BITS), Errno::EINVAL)?;
    let file = instance(call, fd)?;
    require(!(has(libc::IN_MASK_ADD) && has(libc::IN_MASK_CREATE)), Errno::EINVAL)?;
    let follow = if has(libc::IN_DONT_FOLLOW) { Follow::No } else { Follow::Yes };
    let may_be_any = !has(libc::IN_ONLYDIR);
    let inode = match resolve_with(call, at, Lookup::new(call.actor(), follow))? {
        Target::Host(real) => Tree::pseudo_number(&real),
        Target::Entry(entry) => {
            let inode = &call.tree()[entry.inode()?];
            require(inode.is_directory() || may_be_any, Errno::ENOTDIR)?;
            entry.actor.check(inode, READ)?;
            inode.number
        }
        Target::Open(open) => Tree::pseudo_number(open.0.to_string().as_ref()),
    };
    Ok(call.tree().inotify.add_watch(file, inode, mask)? as u64)
}

pub(super) fn remove_watch(call: &mut Call<'_>, fd: Fd, descriptor: i32) -> Answer {
    let file = instance(call, fd)?;
    done(call.tree().inotify.remove_watch(file, descriptor))
}
