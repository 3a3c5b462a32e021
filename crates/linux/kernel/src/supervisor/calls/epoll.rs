//! The calls of `epoll`.

use bytemuck::{Pod, Zeroable};
use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::libc;

use super::poll::block_or_time_out;
use crate::kernel::descriptors::FileKind;
use crate::kernel::epoll::{Epoll, Events, Interest};
use crate::kernel::scheduler::WaitKey;
use crate::supervisor::answer::{Answer, fail, require};
use crate::supervisor::arguments::{Fd, Ptr};
use crate::supervisor::call::Call;

/// `epoll_event`.
#[derive(Clone, Copy, Debug, Pod, Zeroable)]
#[repr(C, packed)]
pub(super) struct EpollEvent {
    events: Events,
    data: u64,
}

pub(super) fn create(call: &mut Call<'_>, size: i32, flags: OFlag) -> Answer {
    require(size > 0 && OFlag::O_CLOEXEC.contains(flags), Errno::EINVAL)?;
    call.open(FileKind::Epoll(Epoll::default()), flags | OFlag::O_RDWR)
}

pub(super) fn control(
    call: &mut Call<'_>,
    epoll: Fd,
    operation: i32,
    fd: Fd,
    event: Ptr<EpollEvent>,
) -> Answer {
    let event = (operation != libc::EPOLL_CTL_DEL).then(|| call.load(event)).transpose()?;
    let epoll = call.file(epoll)?;
    let Ok(file) = call.file(fd) else { return call.answer_for_host(fd, fail(Errno::EPERM)) };
    let (descriptors, key) = (&mut call.kernel.descriptors, (file, fd.0));
    require(!matches!(descriptors[file].kind, FileKind::Inode), Errno::EPERM)?;
    let is_known =
        descriptors.epoll(epoll).filter(|_| file != epoll).ok_or(Errno::EINVAL)?.contains(key);
    match (operation, is_known, event) {
        (libc::EPOLL_CTL_ADD, ..) if descriptors.watches(file, epoll) => return fail(Errno::ELOOP),
        (libc::EPOLL_CTL_ADD, true, _) => return fail(Errno::EEXIST),
        (libc::EPOLL_CTL_MOD | libc::EPOLL_CTL_DEL, false, _) => return fail(Errno::ENOENT),
        (libc::EPOLL_CTL_DEL, ..) => descriptors.unwatch(epoll, key),
        (libc::EPOLL_CTL_ADD | libc::EPOLL_CTL_MOD, _, Some(EpollEvent { events, data })) => {
            call.kernel.watch(epoll, key, Interest { events, data });
        }
        _ => return fail(Errno::EINVAL),
    }
    Ok(0)
}

pub(super) fn wait(
    call: &mut Call<'_>,
    fd: Fd,
    to: Ptr<EpollEvent>,
    limit: i32,
    timeout: Option<u64>,
) -> Answer {
    let Ok(epoll) = call.file(fd) else { return call.answer_for_host(fd, fail(Errno::EINVAL)) };
    require(limit > 0, Errno::EINVAL)?;
    call.set_timeout(timeout);
    call.fail_after_stop()?;
    let ready = call.kernel.peek_events(epoll, limit as usize).ok_or(Errno::EINVAL)?;
    let events = ready.into_iter().map(|Interest { events, data }| EpollEvent { events, data });
    // Events that cannot be written stay for the next call.
    let count = call.store_all(to, &Vec::from_iter(events))?;
    call.kernel.take_events(epoll, limit as usize);
    if count == 0 {
        block_or_time_out(call, vec![WaitKey::File(epoll)])?;
    }
    Ok(count)
}
