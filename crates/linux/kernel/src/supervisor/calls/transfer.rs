//! Sending and receiving on pipes and sockets.

use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::libc;
use nix::sys::socket::MsgFlags;

use super::sockets;
use crate::kernel::ids::FileId;
use crate::kernel::net::{Envelope, Protocol, State};
use crate::supervisor::answer::{Answer, NoResult, fail, require, unsupported};
use crate::supervisor::buffers::Buffers;
use crate::supervisor::call::Call;

/// No datagram is longer than the largest buffer of a socket.
const MAX_DATAGRAM_BYTES: usize = 512 << 10;

/// What a call sends beside its bytes.
#[derive(Debug, Default)]
pub(super) struct Sending {
    pub(super) flags: i32,
    /// A `sockaddr`.
    pub(super) to: Option<Vec<u8>>,
    pub(super) envelope: Envelope,
}

/// The result of a call that receives.
#[derive(Debug, Default)]
pub(super) struct Received {
    pub(super) len: u64,
    /// `None` at the end of the stream. The caller has to release its files.
    pub(super) envelope: Option<Envelope>,
    pub(super) is_truncated: bool,
}

pub(super) fn send(
    call: &mut Call<'_>,
    id: FileId,
    from: &Buffers,
    mut sending: Sending,
) -> Answer {
    let (socket, flags) = (sockets::get(call, id), sending.flags);
    let (protocol, is_connected) = (socket.protocol, socket.state == State::Connected);
    if flags & libc::MSG_OOB != 0 && !protocol.has_datagrams() {
        return unsupported("send with MSG_OOB", Errno::EOPNOTSUPP);
    } else if flags & libc::MSG_MORE != 0 && protocol == Protocol::Udp {
        return unsupported("a datagram with MSG_MORE", Errno::EOPNOTSUPP);
    }
    require(flags & (libc::MSG_OOB | libc::MSG_FASTOPEN) == 0, Errno::EOPNOTSUPP)?;
    let own = [call.pid(), call.credentials().user.real, call.credentials().group.real];
    sending.envelope.process.get_or_insert(own);
    match protocol {
        _ if protocol.has_datagrams() => send_datagram(call, id, from, sending),
        Protocol::UnixStream if sending.to.is_some() => {
            fail(if is_connected { Errno::EISCONN } else { Errno::EOPNOTSUPP })
        }
        Protocol::Pipe { .. } if from.len() == 0 => Ok(0),
        _ => send_stream(call, id, from, sending),
    }
}

fn send_stream(call: &mut Call<'_>, id: FileId, from: &Buffers, sending: Sending) -> Answer {
    let Sending { flags, mut envelope, .. } = sending;
    let (moved, is_pipe) = (call.progress().moved, sockets::get(call, id).protocol.is_pipe());
    let left = from.len().saturating_sub(moved as usize);
    let space = call.kernel.with_network(|net, _| net.space_to_send(id, left, moved == 0));
    if space == Err(Errno::EPIPE) && flags & libc::MSG_NOSIGNAL == 0 && (moved == 0 || is_pipe) {
        raise_broken_pipe(call);
    }
    let bytes = match space.map_err(NoResult::from).and_then(|len| from.read(moved as usize, len)) {
        Err(_) if moved > 0 => return Ok(moved),
        bytes => bytes?,
    };
    call.kernel.world.hash_bytes(&bytes);
    if !bytes.is_empty() {
        envelope.is_packet = is_pipe && call.kernel.descriptors[id].flags.contains(OFlag::O_DIRECT);
        envelope.files.retain(|_| moved == 0);
        envelope.simulated_files().for_each(|file| call.kernel.descriptors.retain(file));
        call.kernel.with_network(|net, world| net.send(world, id, &bytes, envelope));
    }
    call.progress().moved += bytes.len() as u64;
    finish_or_wait(call, id, from.len(), libc::SO_SNDTIMEO, flags & libc::MSG_DONTWAIT == 0)
}

pub(super) fn raise_broken_pipe(call: &mut Call<'_>) {
    call.raise(libc::SIGPIPE);
}

/// Ends a call, or lets it wait until it has moved `wanted` bytes in all.
fn finish_or_wait(
    call: &mut Call<'_>,
    id: FileId,
    wanted: usize,
    timeout: i32,
    may_wait: bool,
) -> Answer {
    let moved = call.progress().moved;
    if moved >= wanted as u64 || (moved > 0 && call.has_pending_signals()) {
        return Ok(moved);
    }
    match sockets::wait(call, id, timeout, may_wait) {
        Err(NoResult::Failed(_)) if moved > 0 => Ok(moved),
        answer => answer,
    }
}

fn send_datagram(call: &mut Call<'_>, id: FileId, from: &Buffers, sending: Sending) -> Answer {
    let Sending { flags, to, envelope } = sending;
    let is_udp = sockets::get(call, id).protocol == Protocol::Udp;
    require(
        from.len() <= if is_udp { u16::MAX.into() } else { MAX_DATAGRAM_BYTES },
        Errno::EMSGSIZE,
    )?;
    let bytes = from.read_all()?;
    call.kernel.world.hash_bytes(&bytes);
    let to = match to.map(|to| sockets::destination(call, id, &to)) {
        Some(Ok(None)) => Err(Errno::EINVAL),
        to => to.unwrap_or(Ok(None)),
    };
    let files = Vec::from_iter(envelope.simulated_files());
    match call.kernel.with_network(|net, world| net.send_datagram(world, id, to, bytes, envelope)) {
        Err(Errno::EAGAIN) => {
            sockets::wait(call, id, libc::SO_SNDTIMEO, flags & libc::MSG_DONTWAIT == 0)
        }
        Err(errno) => fail(errno),
        Ok(()) => {
            files.into_iter().for_each(|file| call.kernel.descriptors.retain(file));
            Ok(from.len() as u64)
        }
    }
}

/// Like [`receive_message`], for the calls that drop descriptors.
pub(super) fn receive(
    call: &mut Call<'_>,
    id: FileId,
    into: &Buffers,
    flags: MsgFlags,
) -> Answer<Received> {
    let received = receive_message(call, id, into, flags)?;
    let files = received.envelope.iter().flat_map(Envelope::simulated_files);
    files.for_each(|file| call.kernel.release_file(file));
    Ok(received)
}

pub(super) fn receive_message(
    call: &mut Call<'_>,
    id: FileId,
    into: &Buffers,
    flags: MsgFlags,
) -> Answer<Received> {
    let protocol = sockets::get(call, id).protocol;
    require(!(protocol.is_internet() && flags.contains(MsgFlags::MSG_ERRQUEUE)), Errno::EAGAIN)?;
    if flags.contains(MsgFlags::MSG_OOB) && protocol != Protocol::Udp {
        return fail(if protocol.has_datagrams() { Errno::EOPNOTSUPP } else { Errno::EINVAL });
    }
    call.kernel.with_network(|net, _| net.check_readable(id))?;
    if protocol.has_datagrams() {
        receive_datagram(call, id, into, flags)
    } else {
        receive_stream(call, id, into, flags)
    }
}

fn receive_stream(
    call: &mut Call<'_>,
    id: FileId,
    into: &Buffers,
    flags: MsgFlags,
) -> Answer<Received> {
    let (moved, socket) = (call.progress().moved as usize, sockets::get(call, id));
    let (is_tcp, is_peeking) =
        (socket.protocol == Protocol::Tcp, flags.contains(MsgFlags::MSG_PEEK));
    let wants_all = flags.contains(MsgFlags::MSG_WAITALL) && (is_tcp || !is_peeking);
    let wanted = if wants_all { into.len() } else { into.len().min(socket.min_read_bytes()) };
    let mut received = Received::default();
    // A peek begins at the first byte each time.
    let skip = if is_peeking { 0 } else { moved };
    if let Some(mut incoming) = call.kernel.network().peek(id, into.len().saturating_sub(skip)) {
        if is_peeking && !is_tcp {
            incoming.envelope.files = call.kernel.network().peeked_files(id);
        }
        if !(is_tcp && flags.contains(MsgFlags::MSG_TRUNC)) {
            into.write(skip, &incoming.bytes)?;
        }
        take(call, id, &incoming.envelope, incoming.bytes.len(), is_peeking);
        received.len = (skip + incoming.bytes.len()) as u64;
        call.progress().moved = received.len;
        let has_more = !is_peeking && call.kernel.network().peek(id, 0).is_some();
        let is_cut = has_more || !incoming.envelope.files.is_empty();
        received.envelope = Some(incoming.envelope);
        if is_cut || received.len >= wanted as u64 {
            return Ok(received);
        }
    }
    let moved = call.progress().moved;
    received.len = match call.kernel.with_network(|net, _| net.has_ended(id, moved == 0))? {
        true => moved,
        false => {
            let may_wait = !flags.contains(MsgFlags::MSG_DONTWAIT);
            finish_or_wait(call, id, wanted.max(1), libc::SO_RCVTIMEO, may_wait)?
        }
    };
    Ok(received)
}

/// Takes references to the files of a message, and unless the call only peeks, its bytes.
fn take(call: &mut Call<'_>, id: FileId, envelope: &Envelope, len: usize, is_peeking: bool) {
    envelope.simulated_files().for_each(|file| call.kernel.descriptors.retain(file));
    if !is_peeking {
        call.kernel.with_network(|net, world| net.consume(world, id, len));
    }
}

fn receive_datagram(
    call: &mut Call<'_>,
    id: FileId,
    into: &Buffers,
    flags: MsgFlags,
) -> Answer<Received> {
    let Some(incoming) = call.kernel.network().peek(id, into.len()) else {
        let (socket, file) = (sockets::get(call, id), &call.kernel.descriptors[id]);
        let may_wait = !flags.contains(MsgFlags::MSG_DONTWAIT) && !file.is_nonblocking();
        return match socket.is_read_shut() && (may_wait || socket.protocol.has_connections()) {
            true => Ok(Received::default()),
            false => sockets::wait(call, id, libc::SO_RCVTIMEO, may_wait),
        };
    };
    let written = into.write(0, &incoming.bytes);
    take(call, id, &incoming.envelope, incoming.bytes.len(), flags.contains(MsgFlags::MSG_PEEK));
    // Unlike the bytes of a stream, a datagram is lost if the buffer is bad.
    if written.is_err() {
        incoming.envelope.simulated_files().for_each(|file| call.kernel.release_file(file));
    }
    let len = written?;
    let whole = incoming.whole_len as u64;
    let reported = if flags.contains(MsgFlags::MSG_TRUNC) { whole } else { len };
    Ok(Received { len: reported, envelope: Some(incoming.envelope), is_truncated: len < whole })
}
