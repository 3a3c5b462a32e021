//! The calls that send and receive with an address or a message header.

use std::mem::offset_of;

use bytemuck::{Pod, Zeroable};
use nix::libc;
use nix::sys::socket::MsgFlags;

use super::sockets::{load_address, store_address};
use super::transfer::{receive, send};
use crate::kernel::ids::FileId;
use crate::supervisor::answer::{Answer, unsupported};
use crate::supervisor::arguments::{Argument as _, Ptr};
use crate::supervisor::buffers::Buffers;
use crate::supervisor::call::Call;

/// `msghdr`. In an `mmsghdr` the length of the message follows it.
#[derive(Clone, Copy, Debug, Pod, Zeroable)]
#[repr(C)]
pub(super) struct MessageHeader {
    address: u64,
    address_len: u32,
    padding: u32,
    parts: u64,
    count: usize,
    control: u64,
    control_len: usize,
    flags: i32,
    last_padding: u32,
}

/// `cmsghdr`.
#[derive(Clone, Copy, Debug, Pod, Zeroable)]
#[repr(C)]
struct ControlHeader {
    len: usize,
    level: i32,
    kind: i32,
}

pub(super) fn sendto(
    call: &mut Call<'_>,
    id: FileId,
    from: &Buffers,
    flags: MsgFlags,
    to: Option<Ptr<u8>>,
    to_len: u32,
) -> Answer {
    let to = to.filter(|_| to_len > 0).map_or(Ok(None), |to| load_address(call, to, to_len))?;
    send(call, id, from, flags, to)
}

pub(super) fn recvfrom(
    call: &mut Call<'_>,
    id: FileId,
    into: &Buffers,
    flags: MsgFlags,
    from: Option<Ptr<u8>>,
    from_len: Ptr<u32>,
) -> Answer {
    let received = receive(call, id, into, flags)?;
    store_address(call, from, from_len, received.from.as_ref()).map(|_| received.len)
}

pub(super) fn sendmsg(
    call: &mut Call<'_>,
    id: FileId,
    at: Ptr<MessageHeader>,
    flags: MsgFlags,
) -> Answer {
    let header = call.load(at)?;
    if header.control_len > 0 {
        let control: ControlHeader = call.load(Ptr::at(header.control))?;
        if (control.level, control.kind) == (libc::SOL_SOCKET, libc::SCM_RIGHTS) {
            return unsupported("a socket to pass descriptors (SCM_RIGHTS)");
        }
    }
    let from = Buffers::many(call, Ptr::at(header.parts), header.count)?;
    sendto(call, id, &from, flags, Option::decode(header.address), header.address_len)
}

pub(super) fn recvmsg(
    call: &mut Call<'_>,
    id: FileId,
    at: Ptr<MessageHeader>,
    flags: MsgFlags,
) -> Answer {
    let header = call.load(at)?;
    let received =
        receive(call, id, &Buffers::many(call, Ptr::at(header.parts), header.count)?, flags)?;
    let len = at.field(offset_of!(MessageHeader, address_len));
    store_address(call, Option::decode(header.address), len, received.from.as_ref())?;
    call.store(at.field(offset_of!(MessageHeader, control_len)), 0_usize)?;
    let flags = if received.is_truncated { libc::MSG_TRUNC } else { 0 };
    call.store(at.field(offset_of!(MessageHeader, flags)), flags).map(|_| received.len)
}

/// `sendmmsg` and `recvmmsg`, which may handle fewer messages than they are given.
pub(super) fn first_of_many(
    call: &mut Call<'_>,
    id: FileId,
    headers: Ptr<MessageHeader>,
    count: u32,
    flags: MsgFlags,
    one: fn(&mut Call<'_>, FileId, Ptr<MessageHeader>, MsgFlags) -> Answer,
) -> Answer {
    if count == 0 {
        return Ok(0);
    }
    let len = one(call, id, headers, flags)?;
    call.store(headers.field(size_of::<MessageHeader>()), len as u32).map(|_| 1)
}
