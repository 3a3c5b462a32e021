//! Socket options, and the `ioctl` queries about pipes and sockets.

use nix::errno::Errno;
use nix::libc::{self, SOL_SOCKET};

use super::{interfaces, sockets};
use crate::kernel::ids::FileId;
use crate::supervisor::answer::{Answer, done, fail, require};
use crate::supervisor::arguments::{Ptr, Variant};
use crate::supervisor::call::Call;

const MAX_OPTION_BYTES: usize = 1024;
const SIOCATMARK: u64 = 0x8905;

pub(super) fn set(
    call: &mut Call<'_>,
    id: FileId,
    level: i32,
    name: i32,
    value: Ptr<u8>,
    len: i32,
) -> Answer {
    require(len >= 0, Errno::EINVAL)?;
    let value = call.load_all(value, MAX_OPTION_BYTES.min(len as usize))?;
    done(call.kernel.with_network(|net, world| net.set_option(world, id, (level, name), &value)))
}

pub(super) fn get(
    call: &mut Call<'_>,
    id: FileId,
    level: i32,
    name: i32,
    to: Ptr<u8>,
    len: Ptr<i32>,
) -> Answer {
    let limit = usize::try_from(call.load(len)?).map_err(|_| Errno::EINVAL)?;
    let socket = call.kernel.socket(id);
    let mut value = match (level, name) {
        (SOL_SOCKET, libc::SO_PEERCRED) => {
            socket.peer_process.unwrap_or([0, u32::MAX, u32::MAX]).map(u32::to_le_bytes).concat()
        }
        _ => socket.option(level, name)?,
    };
    socket.error.take_if(|_| (level, name) == (SOL_SOCKET, libc::SO_ERROR));
    value.truncate(limit);
    call.store(len, call.store_all(to, &value)? as i32)
}

pub(super) fn ioctl(call: &mut Call<'_>, id: FileId, request: u64, argument: Variant) -> Answer {
    let socket = sockets::get(call, id);
    let count = match request {
        libc::FIONREAD => call.kernel.network().unread_bytes(id)?,
        _ if socket.protocol.is_pipe() => return fail(Errno::ENOTTY),
        libc::TIOCOUTQ => socket.unsent_bytes(),
        SIOCATMARK if !socket.protocol.has_datagrams() => 0,
        libc::SIOCGIFCONF => return interfaces::list(call, argument.get()),
        _ => return interfaces::describe(call, request, argument.get()),
    };
    call.store(argument.get::<Ptr<u32>>(), count as u32)
}
