//! Opens named pipes. Their ends are like those of any other pipe.

use nix::errno::Errno;
use nix::fcntl::OFlag;

use crate::kernel::fs::InodeId;
use crate::kernel::scheduler::WaitKey;
use crate::supervisor::answer::{Answer, OnSignal, block, require};
use crate::supervisor::call::Call;

pub(super) fn open(call: &mut Call<'_>, inode: InodeId, pipe: u32, flags: OFlag) -> Answer {
    let (access, may_wait) = (flags & OFlag::O_ACCMODE, !flags.contains(OFlag::O_NONBLOCK));
    require(access != OFlag::O_ACCMODE, Errno::EINVAL)?;
    let has_reader = call.kernel.network().has_pipe_reader(pipe);
    require(access != OFlag::O_WRONLY || may_wait || has_reader, Errno::ENXIO)?;
    let end = call.kernel.with_network(|net, world| net.open_pipe(world, call.node, pipe, access));
    call.kernel.open_socket(end);
    call.storage().0.add_special_file(end, inode);
    if !may_wait || call.kernel.network().has_met_partner(end) {
        return call.add_descriptor(end, flags);
    }
    // An end that waits counts already.
    let number = call.reserve_descriptor(flags).inspect_err(|_| call.kernel.release_file(end))?;
    call.progress().held.insert(number, end);
    block([WaitKey::File(end)], OnSignal::Restart)
}

/// Goes on with an `open` that has waited. It returns once the other side has been opened, even if
/// that is closed again.
pub(super) fn wait_for_partner(call: &mut Call<'_>, number: u32, flags: OFlag) -> Answer {
    let end = call.progress().held[&number];
    if !call.kernel.network().has_met_partner(end) {
        return block([WaitKey::File(end)], OnSignal::Restart);
    }
    call.kernel.descriptors.retain(end);
    call.add_descriptor(end, flags)
}
