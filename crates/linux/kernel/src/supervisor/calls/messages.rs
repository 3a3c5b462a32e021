//! The calls that send and receive with an address or a message header.

use std::mem::offset_of;

use bytemuck::{Pod, Zeroable};
use nix::errno::Errno;
use nix::sys::socket::MsgFlags;

use super::ancillary;
use super::sockets::{self, MAX_ADDRESS_BYTES, load_address, store_address};
use super::transfer::{Received, Sending, receive, receive_message, send};
use crate::kernel::ids::FileId;
use crate::kernel::net::{Family, Protocol};
use crate::supervisor::abi::Timespec;
use crate::supervisor::answer::{Answer, NoResult, require};
use crate::supervisor::arguments::{Argument as _, Ptr};
use crate::supervisor::buffers::Buffers;
use crate::supervisor::call::Call;

/// The limit of the parts of a message, and of the messages of a call.
const MAX_COUNT: u32 = 1024;
/// In an `mmsghdr` the length of the message follows its header.
const MMSGHDR_BYTES: usize = size_of::<MessageHeader>() + 8;

/// `msghdr`.
#[derive(Clone, Copy, Debug, Pod, Zeroable)]
#[repr(C)]
pub(super) struct MessageHeader {
    address: u64,
    address_len: i32,
    padding: u32,
    parts: u64,
    count: usize,
    control: u64,
    control_len: usize,
    flags: i32,
    last_padding: u32,
}

impl MessageHeader {
    fn buffers(&self, call: &Call<'_>) -> Answer<Buffers> {
        require(self.address == 0 || self.address_len >= 0, Errno::EINVAL)?;
        require(self.count <= MAX_COUNT as usize, Errno::EMSGSIZE)?;
        Buffers::many(call, Ptr::at(self.parts), self.count)
    }
}

pub(super) fn sendto(
    call: &mut Call<'_>,
    id: FileId,
    from: &Buffers,
    flags: i32,
    to: Option<Ptr<u8>>,
    to_len: u32,
) -> Answer {
    let to = to.filter(|_| to_len > 0 || sockets::get(call, id).family == Family::Ipv4);
    let to = to.map(|to| load_address(call, to, to_len)).transpose()?;
    send(call, id, from, Sending { flags, to, ..Sending::default() })
}

pub(super) fn recvfrom(
    call: &mut Call<'_>,
    id: FileId,
    into: &Buffers,
    flags: MsgFlags,
    from: Option<Ptr<u8>>,
    from_len: Ptr<u32>,
) -> Answer {
    let Received { len, envelope, .. } = receive(call, id, into, flags)?;
    store_address(call, id, from, from_len, envelope.and_then(|it| it.from).as_ref()).map(|_| len)
}

pub(super) fn sendmsg(
    call: &mut Call<'_>,
    id: FileId,
    at: Ptr<MessageHeader>,
    flags: i32,
) -> Answer {
    let header = call.load(at)?;
    let from = header.buffers(call)?;
    let len = (header.address_len as u32).min(MAX_ADDRESS_BYTES);
    let to = Option::<Ptr<u8>>::decode(header.address).filter(|_| len > 0);
    let to = to.map(|to| load_address(call, to, len)).transpose()?;
    if sockets::get(call, id).protocol == Protocol::UnixSeqpacket {
        // Linux looks at its connection before the control messages, as it does before a read.
        call.kernel.with_network(|net, _| net.check_readable(id))?;
    }
    let envelope = ancillary::load(call, id, Ptr::at(header.control), header.control_len)?;
    send(call, id, &from, Sending { flags, to, envelope })
}

pub(super) fn recvmsg(
    call: &mut Call<'_>,
    id: FileId,
    at: Ptr<MessageHeader>,
    flags: MsgFlags,
) -> Answer {
    let header = call.load(at)?;
    let Received { len, envelope, is_truncated } =
        receive_message(call, id, &header.buffers(call)?, flags)?;
    // Descriptors whose numbers cannot be written are closed, like those that have no room.
    let has_files = envelope.as_ref().is_some_and(|it| !it.files.is_empty());
    let is_bad = has_files && call.load(Ptr::<u8>::at(header.control)).is_err();
    let space = if header.control == 0 || is_bad { 0 } else { header.control_len };
    let control = ancillary::deliver(call, id, envelope.as_ref(), space, flags);
    for (offset, bytes) in &control.messages {
        call.store_all(Ptr::<u8>::at(header.control).field(*offset), bytes)?;
    }
    let (address, from) = (Option::decode(header.address), envelope.and_then(|it| it.from));
    store_address(
        call,
        id,
        address,
        at.field(offset_of!(MessageHeader, address_len)),
        from.as_ref(),
    )?;
    call.store(at.field(offset_of!(MessageHeader, control_len)), control.len)?;
    let mut result = flags & MsgFlags::MSG_CMSG_CLOEXEC;
    result.set(MsgFlags::MSG_TRUNC, is_truncated);
    result.set(MsgFlags::MSG_CTRUNC, control.is_truncated);
    call.store(at.field(offset_of!(MessageHeader, flags)), result.bits()).map(|_| len)
}

pub(super) fn sendmmsg(
    call: &mut Call<'_>,
    id: FileId,
    headers: Ptr<MessageHeader>,
    count: u32,
    flags: i32,
) -> Answer {
    for_each(call, headers, count, |call, at, _| {
        let len = sendmsg(call, id, at, flags)?;
        Ok((len, len == call.load(at)?.buffers(call)?.len() as u64))
    })
}

/// With a timeout it waits only for the first message.
pub(super) fn recvmmsg(
    call: &mut Call<'_>,
    id: FileId,
    headers: Ptr<MessageHeader>,
    count: u32,
    flags: MsgFlags,
    timeout: Option<Ptr<Timespec>>,
) -> Answer {
    let waits_once = call.load_time(timeout)?.is_some() || flags.contains(MsgFlags::MSG_WAITFORONE);
    if call.progress().messages == 0 {
        call.kernel.socket(id).take_error()?;
    }
    for_each(call, headers, count, |call, at, is_first| {
        let more = if waits_once && !is_first { MsgFlags::MSG_DONTWAIT } else { MsgFlags::empty() };
        let answer = recvmsg(call, id, at, flags | more);
        match answer {
            Err(NoResult::Failed(errno)) if !is_first && errno != Errno::EAGAIN => {
                call.kernel.socket(id).error = Some(errno);
            }
            _ => {}
        }
        Ok((answer?, true))
    })
}

/// Handles messages until one fails, and returns their number. `one` learns whether it has the
/// first, and returns its length and whether the next may follow.
fn for_each(
    call: &mut Call<'_>,
    headers: Ptr<MessageHeader>,
    count: u32,
    one: impl Fn(&mut Call<'_>, Ptr<MessageHeader>, bool) -> Answer<(u64, bool)>,
) -> Answer {
    while call.progress().messages < count.min(MAX_COUNT) {
        let done = call.progress().messages;
        let at = headers.field(done as usize * MMSGHDR_BYTES);
        let (len, goes_on) = match one(call, at, done == 0) {
            Err(NoResult::Failed(_) | NoResult::Unsupported { .. }) if done > 0 => break,
            Err(NoResult::Blocked { .. }) if done > 0 && call.has_pending_signals() => break,
            answer => answer?,
        };
        call.store(at.field(size_of::<MessageHeader>()), len as u32)?;
        (call.progress().messages, call.progress().moved) = (done + 1, 0);
        if !goes_on {
            break;
        }
    }
    Ok(call.progress().messages.into())
}
