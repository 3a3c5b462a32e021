//! The calls that send and receive with an address or a message header.

use nix::libc;

use super::address::{Address, write_sized};
use crate::kernel::Kernel;
use crate::kernel::descriptors::FileId;
use crate::kernel::io::Buffers;
use crate::kernel::syscall_result::{Answer, Call, unsupported};

/// Offsets in a `msghdr`, and in an `mmsghdr` that begins with one.
const NAME_LEN: u64 = 8;
const CONTROL_LEN: u64 = 40;
const FLAGS: u64 = 48;
const MESSAGE_LEN: u64 = 56;

fn optional_address(call: Call, address: u64, len: u64) -> Answer<Option<Address>> {
    if address == 0 || len as u32 == 0 {
        Ok(None)
    } else {
        Address::read(call.memory, address, len)
    }
}

impl Kernel {
    pub(in crate::kernel) fn sendto(
        &mut self,
        call: Call,
        id: FileId,
        [bytes, len, flags, to, to_len]: [u64; 5],
    ) -> Answer {
        self.send(
            call,
            id,
            &Buffers::one(call, bytes, len),
            flags,
            optional_address(call, to, to_len)?,
        )
    }

    pub(in crate::kernel) fn recvfrom(
        &mut self,
        call: Call,
        id: FileId,
        [bytes, len, flags, from, len_at]: [u64; 5],
    ) -> Answer {
        let received = self.receive(call, id, &Buffers::one(call, bytes, len), flags)?;
        write_sized(
            call.memory,
            from,
            len_at,
            &received.from.as_ref().map(Address::encode).unwrap_or_default(),
        )?;
        Ok(received.len)
    }

    pub(in crate::kernel) fn sendmsg(
        &mut self,
        call: Call,
        id: FileId,
        header: u64,
        flags: u64,
    ) -> Answer {
        let [to, to_len, parts, count, control, control_len] = call.memory.read_words(header)?;
        if control_len > 0
            && call.memory.read_words(control + 8)?
                == [libc::SOL_SOCKET as u64 | (libc::SCM_RIGHTS as u64) << 32]
        {
            return unsupported("a socket to pass descriptors (SCM_RIGHTS)");
        }
        self.send(
            call,
            id,
            &Buffers::many(call, parts, count)?,
            flags,
            optional_address(call, to, to_len)?,
        )
    }

    pub(in crate::kernel) fn recvmsg(
        &mut self,
        call: Call,
        id: FileId,
        header: u64,
        flags: u64,
    ) -> Answer {
        let [from, _, parts, count] = call.memory.read_words(header)?;
        let received = self.receive(call, id, &Buffers::many(call, parts, count)?, flags)?;
        let address = received.from.as_ref().map(Address::encode).unwrap_or_default();
        write_sized(call.memory, from, header + NAME_LEN, &address)?;
        call.memory.write_words(header + CONTROL_LEN, [0])?;
        call.memory.write_u32(
            header + FLAGS,
            if received.is_truncated { libc::MSG_TRUNC as u32 } else { 0 },
        )?;
        Ok(received.len)
    }

    /// `sendmmsg` and `recvmmsg`, which may handle fewer messages than they are given.
    pub(in crate::kernel) fn one_of_many(
        &mut self,
        call: Call,
        id: FileId,
        [headers, count, flags]: [u64; 3],
        one: fn(&mut Kernel, Call, FileId, u64, u64) -> Answer,
    ) -> Answer {
        if count as u32 == 0 {
            return Ok(0);
        }
        let len = one(self, call, id, headers, flags)?;
        call.memory.write_u32(headers + MESSAGE_LEN, len as u32)?;
        Ok(1)
    }
}
