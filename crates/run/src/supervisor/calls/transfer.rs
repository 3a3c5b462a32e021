//! Sending and receiving on pipes and sockets.

use nix::errno::Errno;
use nix::libc;
use nix::sys::socket::MsgFlags;

use super::sockets::{self, resolve_address};
use crate::kernel::ids::FileId;
use crate::kernel::net::Address;
use crate::kernel::signals::{Recipient, SignalInfo};
use crate::machine_settings::Moment;
use crate::supervisor::answer::{Answer, NoResult, fail, require, unsupported};
use crate::supervisor::buffers::Buffers;
use crate::supervisor::call::Call;

/// The result of a call that receives.
#[derive(Debug, Default)]
pub(super) struct Received {
    pub(super) len: u64,
    pub(super) from: Option<Address>,
    pub(super) is_truncated: bool,
}

pub(super) fn send(
    call: &mut Call<'_>,
    id: FileId,
    from: &Buffers,
    flags: MsgFlags,
    to: Option<Address>,
) -> Answer {
    if flags.contains(MsgFlags::MSG_OOB) {
        return unsupported("urgent data of TCP");
    }
    require(flags.bits() & libc::MSG_FASTOPEN == 0, Errno::EOPNOTSUPP)?;
    let (moved, socket) = (call.progress().moved, call.kernel.socket(id));
    if let Some(errno) = socket.error.take_if(|_| moved == 0).filter(|it| *it != Errno::EPIPE) {
        return fail(errno);
    } else if socket.protocol.has_datagrams() {
        return send_datagram(call, id, from, to);
    } else if socket.is_write_shut && moved > 0 {
        return Ok(moved);
    } else if socket.is_write_shut || socket.lacks_connection() {
        if !flags.contains(MsgFlags::MSG_NOSIGNAL) {
            call.kernel
                .raise(Recipient::Thread(call.thread), SignalInfo::from_kernel(libc::SIGPIPE));
        }
        return fail(Errno::EPIPE);
    }
    let (timeout, space) =
        (socket.timeout(libc::SO_SNDTIMEO), call.kernel.network().space_to_send(id));
    // A short write to a pipe is not mixed with others, so it may exceed the space.
    let bytes =
        from.read(moved as usize, if space == 0 { 0 } else { space.max(libc::PIPE_BUF) })?;
    call.kernel.world.hash_bytes(&bytes);
    if !bytes.is_empty() {
        call.kernel.with_network(|net, world| net.send(world, id, &bytes));
    }
    call.progress().moved += bytes.len() as u64;
    finish_or_block(call, id, from.len(), timeout, flags)
}

/// Ends a call, or lets it wait until it has moved `wanted` bytes in all.
fn finish_or_block(
    call: &mut Call<'_>,
    id: FileId,
    wanted: usize,
    timeout: Option<u64>,
    flags: MsgFlags,
) -> Answer {
    let moved = call.progress().moved;
    if moved >= wanted as u64 || (moved > 0 && call.has_pending_signals()) {
        return Ok(moved);
    }
    call.set_timeout(timeout);
    match call.block_on_file(id, !flags.contains(MsgFlags::MSG_DONTWAIT)) {
        Err(NoResult::Failed(_)) if moved > 0 => Ok(moved),
        answer => answer,
    }
}

fn send_datagram(call: &mut Call<'_>, id: FileId, from: &Buffers, to: Option<Address>) -> Answer {
    let bytes = from.read_all()?;
    call.kernel.world.hash_bytes(&bytes);
    let to = to.or_else(|| call.kernel.network().default_destination(id));
    let (to, len) = (to.map(|to| resolve_address(call, id, to)).transpose()?, bytes.len());
    call.kernel.with_network(|net, world| net.send_datagram(world, id, to, bytes))?;
    Ok(len as u64)
}

pub(super) fn receive(
    call: &mut Call<'_>,
    id: FileId,
    into: &Buffers,
    flags: MsgFlags,
) -> Answer<Received> {
    require(!flags.intersects(MsgFlags::MSG_OOB | MsgFlags::MSG_ERRQUEUE), Errno::EAGAIN)?;
    let (moved, socket) = (call.progress().moved, call.kernel.socket(id));
    if socket.protocol.has_datagrams() {
        return receive_datagram(call, id, into, flags);
    }
    require(!socket.lacks_connection(), Errno::ENOTCONN)?;
    if socket.unread_bytes() == 0 && socket.is_read_shut {
        return match socket.error.take_if(|errno| moved == 0 && *errno != Errno::EPIPE) {
            Some(errno) => fail(errno),
            None => Ok(Received { len: moved, ..Received::default() }),
        };
    }
    let (timeout, is_peeking) =
        (socket.timeout(libc::SO_RCVTIMEO), flags.contains(MsgFlags::MSG_PEEK));
    let wants_all = flags.contains(MsgFlags::MSG_WAITALL) && !is_peeking && !socket.is_read_shut;
    let len = into.write(moved as usize, socket.received())?;
    if len > 0 && !is_peeking {
        call.kernel.with_network(|net, world| net.consume(world, id, len as usize));
    }
    call.progress().moved += len;
    let wanted = if wants_all { into.len() } else { into.len().min(1) };
    Ok(Received { len: finish_or_block(call, id, wanted, timeout, flags)?, ..Received::default() })
}

fn receive_datagram(
    call: &mut Call<'_>,
    id: FileId,
    into: &Buffers,
    flags: MsgFlags,
) -> Answer<Received> {
    let socket = call.kernel.socket(id);
    socket.error.take().map_or(Ok(()), fail)?;
    let Some((from, bytes)) = socket.next_datagram(flags.contains(MsgFlags::MSG_PEEK)) else {
        call.set_timeout(sockets::get(call, id).timeout(libc::SO_RCVTIMEO));
        return match sockets::get(call, id).is_read_shut {
            true => Ok(Received::default()),
            false => call.block_on_file(id, !flags.contains(MsgFlags::MSG_DONTWAIT)),
        };
    };
    if from.internet().is_some() {
        call.kernel.world.reach(call.node, Moment::Receive);
    }
    let (len, whole) = (into.write(0, &bytes)?, bytes.len() as u64);
    let reported = if flags.contains(MsgFlags::MSG_TRUNC) { whole } else { len };
    Ok(Received { len: reported, from: Some(from), is_truncated: len < whole })
}
