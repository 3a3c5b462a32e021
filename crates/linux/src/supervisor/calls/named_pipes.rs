//! Opens named pipes. Their ends are like those of any other pipe.

use nix::errno::Errno;
use nix::fcntl::OFlag;

use super::descriptors;
use crate::kernel::fs::InodeId;
use crate::kernel::ids::FileId;
use crate::kernel::scheduler::WaitKey;
use crate::supervisor::answer::{Answer, OnSignal, block, require};
use crate::supervisor::arguments::Fd;
use crate::supervisor::call::Call;

pub(super) fn open(call: &mut Call<'_>, inode: InodeId, pipe: u32, flags: OFlag) -> Answer {
    let (access, may_wait) = (flags & OFlag::O_ACCMODE, !flags.contains(OFlag::O_NONBLOCK));
    require(access != OFlag::O_ACCMODE, Errno::EINVAL)?;
    let has_reader = call.kernel.network().has_pipe_reader(pipe);
    require(access != OFlag::O_WRONLY || may_wait || has_reader, Errno::ENXIO)?;
    let end = call.kernel.with_network(|net, world| net.open_pipe(world, call.node, pipe, access));
    call.kernel.open_socket(end);
    call.storage().0.add_pipe_end(end, inode);
    // An end that waits counts already, and a descriptor closes it if the process ends.
    let fd = call.add_descriptor(end, flags)?;
    if may_wait { wait_for_partner(call, (fd as u32, end)) } else { Ok(fd) }
}

/// Returns the descriptor once the other side has been opened, even if that is closed again.
pub(super) fn wait_for_partner(call: &mut Call<'_>, (fd, end): (u32, FileId)) -> Answer {
    require(call.file(Fd(fd)).is_ok_and(|file| file == end), Errno::EBADF)?;
    if call.kernel.network().has_met_partner(end) {
        return Ok(fd.into());
    }
    let is_interrupted = call.has_pending_signals();
    call.progress().pipe_end = (!is_interrupted).then_some((fd, end));
    if is_interrupted {
        descriptors::close(call, Fd(fd))?;
    }
    block([WaitKey::File(end)], OnSignal::Restart)
}
