//! Reading and writing, for every kind of file.

use nix::errno::Errno;
use nix::libc;
use nix::sys::socket::MsgFlags;

use super::{files, signals, transfer};
use crate::kernel::descriptors::{FileKind, MAX_EVENT_COUNT};
use crate::kernel::ids::FileId;
use crate::supervisor::answer::{Answer, NoResult, fail, require};
use crate::supervisor::arguments::{Fd, Ptr};
use crate::supervisor::buffers::Buffers;
use crate::supervisor::call::Call;
use crate::tracee::SCRATCH_BYTES;

pub(super) fn read(call: &mut Call<'_>, id: FileId, into: &Buffers, offset: Option<u64>) -> Answer {
    let counter = |count: u64| (count > 0).then(|| count.to_le_bytes().to_vec());
    let file = &mut call.kernel.descriptors[id];
    require(file.is_readable(), Errno::EBADF)?;
    let bytes = match &mut file.kind {
        FileKind::Inode => return files::read(call, id, offset, into),
        _ if offset.is_some() => return fail(Errno::ESPIPE),
        FileKind::Socket => return Ok(transfer::receive(call, id, into, MsgFlags::empty())?.len),
        FileKind::Output(_) | FileKind::Epoll(_) => return fail(Errno::EINVAL),
        _ if into.len() < 8 => return fail(Errno::EINVAL),
        FileKind::Event { count, is_semaphore } => {
            let taken = if *is_semaphore { (*count).min(1) } else { *count };
            *count -= taken;
            if taken > 0 {
                call.kernel.notify(id, libc::EPOLLOUT);
            }
            counter(taken)
        }
        FileKind::Timer(timer) => counter(call.kernel.timers.take_expirations(*timer)),
        &mut FileKind::Signals(set) => signals::next_records(call, set, into.len())?,
    };
    match bytes {
        Some(bytes) => into.write(0, &bytes),
        None => call.block_on_file(id, true),
    }
}

pub(super) fn write(
    call: &mut Call<'_>,
    id: FileId,
    from: &Buffers,
    offset: Option<u64>,
) -> Answer {
    let file = &mut call.kernel.descriptors[id];
    require(file.is_writable(), Errno::EBADF)?;
    match &mut file.kind {
        FileKind::Inode => files::write(call, id, offset, from),
        _ if offset.is_some() => fail(Errno::ESPIPE),
        FileKind::Socket => transfer::send(call, id, from, MsgFlags::empty(), None),
        FileKind::Output(output) => {
            let bytes = from.read_all()?;
            call.kernel.world.printed.add(&bytes).map_err(|limit| NoResult::Refused {
                action: format!("goes on printing, and the run's programs have printed {limit}"),
                remedy: "lower its level of logging, or send its output to /dev/null",
            })?;
            output.write(&bytes, &mut call.kernel.world.notices);
            call.kernel.world.hash_bytes(&bytes);
            Ok(bytes.len() as u64)
        }
        FileKind::Event { count, .. } => {
            let added = from.read(0, 8)?.try_into().map_err(|_| Errno::EINVAL)?;
            let added = u64::from_le_bytes(added);
            require(added <= MAX_EVENT_COUNT, Errno::EINVAL)?;
            if added > MAX_EVENT_COUNT - *count {
                return call.block_on_file(id, true);
            }
            *count += added;
            call.kernel.notify(id, libc::EPOLLIN);
            Ok(8)
        }
        _ => fail(Errno::EINVAL),
    }
}

/// Copies through the caller's scratch memory, so each call moves only a little.
pub(super) fn sendfile(
    call: &mut Call<'_>,
    to: Fd,
    from: Fd,
    offset_at: Option<Ptr<u64>>,
    len: usize,
) -> Answer {
    let to = call.file(to).map_err(|_| Errno::EBADF)?;
    // Callers fall back to reading and writing.
    let from = call.file(from).map_err(|_| Errno::EINVAL)?;
    let own = files::opened(call, from, Errno::EINVAL)?.offset;
    let offset = offset_at.map_or(Ok(own), |at| call.load(at))?;
    let (storage, world) = call.storage();
    let bytes = storage.read(world, from, Some(offset), len.min(SCRATCH_BYTES))?;
    let scratch = Ptr::at(call.write_scratch(&bytes)?);
    let sent = write(call, to, &Buffers::one(call, scratch, bytes.len()), None)?;
    match offset_at {
        Some(at) => _ = call.store(at, offset + sent)?,
        None => files::opened(call, from, Errno::EINVAL)?.offset = offset + sent,
    }
    Ok(sent)
}
