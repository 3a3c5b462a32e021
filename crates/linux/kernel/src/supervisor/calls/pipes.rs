//! The calls that make pipes and change their size.

use nix::errno::Errno;
use nix::fcntl::OFlag;

use super::sockets::add_pair;
use crate::kernel::descriptors::FileKind;
use crate::kernel::ids::FileId;
use crate::kernel::net::PIPE_BYTES;
use crate::supervisor::answer::{Answer, require};
use crate::supervisor::arguments::{Fd, Ptr};
use crate::supervisor::call::Call;

/// The number of the pipe of which a file is an end.
pub(super) fn of(call: &Call<'_>, id: FileId) -> Option<u32> {
    let is_socket = matches!(call.kernel.descriptors[id].kind, FileKind::Socket);
    is_socket.then(|| call.kernel.network().pipe_of(id)).flatten()
}

pub(super) fn create(call: &mut Call<'_>, fds: Ptr<[u32; 2]>, flags: OFlag) -> Answer {
    let known = OFlag::O_CLOEXEC | OFlag::O_NONBLOCK | OFlag::O_DIRECT;
    require(known.contains(flags), Errno::EINVAL)?;
    call.require_free_descriptors(2)?;
    // A bad address must leave no descriptors behind.
    call.store(fds, call.load(fds)?)?;
    let ends = call.kernel.with_network(|net, world| net.add_pipe(world, call.node));
    add_pair(call, ends, fds, flags)?;
    call.kernel.descriptors[ends[1]].flags |= flags & OFlag::O_DIRECT;
    Ok(0)
}

/// `F_GETPIPE_SZ` and `F_SETPIPE_SZ`.
pub(super) fn size(call: &mut Call<'_>, fd: Fd, new: Option<u32>) -> Answer {
    let id = call.file(fd).map_err(|_| Errno::EBADF)?;
    if let FileKind::Output(_) = call.kernel.descriptors[id].kind {
        return Ok(new.map_or(PIPE_BYTES as u64, u64::from));
    }
    let pipe = of(call, id).ok_or(Errno::EBADF)?;
    if let Some(new) = new {
        call.kernel.with_network(|net, _| net.resize_pipe(pipe, new))?;
    }
    Ok(call.kernel.network().pipe_size(pipe) as u64)
}
