//! Reading and writing, for every kind of file.

use nix::errno::Errno;
use nix::libc;
use nix::sys::socket::MsgFlags;

use super::printing::print;
use super::terminals::TerminalFile;
use super::transfer::Sending;
use super::{files, signals, transfer};
use crate::kernel::descriptors::{FileKind, MAX_EVENT_COUNT};
use crate::kernel::ids::FileId;
use crate::supervisor::answer::{Answer, fail, require};
use crate::supervisor::buffers::Buffers;
use crate::supervisor::call::Call;

pub(super) fn read(call: &mut Call<'_>, id: FileId, into: &Buffers, offset: Option<u64>) -> Answer {
    call.kernel.world.has_wanted_input |= call.kernel.world.empty_input == Some(id);
    let counter = |count: u64| (count > 0).then(|| count.to_le_bytes().to_vec());
    let file = &mut call.kernel.descriptors[id];
    require(offset.is_none() || matches!(file.kind, FileKind::Inode), Errno::ESPIPE)?;
    require(file.is_readable(), Errno::EBADF)?;
    let bytes = match &mut file.kind {
        FileKind::Inode => return files::read(call, id, offset, into),
        FileKind::Socket if into.len() == 0 => return Ok(0),
        FileKind::Socket => return Ok(transfer::receive(call, id, into, MsgFlags::empty())?.len),
        &mut FileKind::Terminal(terminal, side) => {
            return TerminalFile { file: id, terminal, side }.read(call, into);
        }
        FileKind::Inotify => call.tree().inotify.read(id, into.len())?,
        FileKind::Output(_) | FileKind::Epoll(_) | FileKind::Process(_) => {
            return fail(Errno::EINVAL);
        }
        _ if into.len() < 8 => return fail(Errno::EINVAL),
        FileKind::Event { count, is_semaphore } => {
            let taken = if *is_semaphore { (*count).min(1) } else { *count };
            *count -= taken;
            if taken > 0 {
                call.kernel.notify(id, libc::EPOLLOUT);
            }
            counter(taken)
        }
        &mut FileKind::Timer(timer) => {
            call.kernel.timers.take_jump(timer)?;
            counter(call.kernel.timers.take_expirations(&mut call.kernel.world, timer))
        }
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
    require(offset.is_none() || matches!(file.kind, FileKind::Inode), Errno::ESPIPE)?;
    require(file.is_writable(), Errno::EBADF)?;
    match &mut file.kind {
        FileKind::Inode => files::write(call, id, offset, from),
        FileKind::Socket => transfer::send(call, id, from, Sending::default()),
        &mut FileKind::Terminal(terminal, side) => {
            TerminalFile { file: id, terminal, side }.write(call, from)
        }
        FileKind::Output(output) => {
            output.writer = Some(call.kernel.processes[call.process].execution.clone());
            print(&mut call.kernel.world, output, &from.read_all()?)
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

/// Without any bytes it sends no datagram, and meets no error of a connection.
pub(super) fn writev(call: &mut Call<'_>, id: FileId, from: &Buffers) -> Answer {
    let is_idle = from.len() == 0 && call.kernel.descriptors[id].is_writable();
    if is_idle { Ok(0) } else { write(call, id, from, None) }
}
