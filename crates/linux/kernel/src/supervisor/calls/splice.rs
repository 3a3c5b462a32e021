//! The calls that copy from one file to another: `sendfile`, `splice`, `tee` and `copy_file_range`.

use std::os::unix::fs::FileExt as _;

use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::libc;
use syscalls::Sysno;

use super::transfer::{self, Sending};
use super::{files, io, pipes, sockets};
use crate::kernel::descriptors::FileKind;
use crate::kernel::ids::FileId;
use crate::kernel::scheduler::WaitKey;
use crate::supervisor::answer::{Answer, NoResult, OnSignal, block, fail, require};
use crate::supervisor::arguments::{Fd, Ptr};
use crate::supervisor::buffers::Buffers;
use crate::supervisor::call::Call;

/// A call copies no more than this. Callers expect short counts.
const MAX_COPY_BYTES: usize = 1 << 20;
const SPLICE_FLAGS: u32 = 0xf;

/// A descriptor, and where the call keeps the offset if it does not use the file's own.
type Place = (Fd, Option<Ptr<i64>>);

/// One of the two files of a call.
#[derive(Clone, Copy, Debug)]
struct End {
    fd: Fd,
    /// `None` for a file of the host.
    file: Option<FileId>,
    pipe: Option<u32>,
    offset_at: Option<Ptr<i64>>,
}

impl End {
    fn new(call: &Call<'_>, (fd, offset_at): Place) -> Answer<End> {
        let file = call.file(fd).ok();
        require(file.is_some() || call.answer_for_host(fd, Ok(0)).is_ok(), Errno::EBADF)?;
        Ok(End { fd, file, pipe: file.and_then(|id| pipes::of(call, id)), offset_at })
    }

    fn has_position(self, call: &Call<'_>) -> bool {
        self.file.is_none_or(|id| matches!(call.kernel.descriptors[id].kind, FileKind::Inode))
    }

    fn has_flag(self, call: &Call<'_>, flag: OFlag) -> bool {
        self.file.is_some_and(|id| call.kernel.descriptors[id].flags.contains(flag))
    }

    /// The offset that the call names.
    fn offset(self, call: &Call<'_>) -> Answer<Option<u64>> {
        let load = |at| u64::try_from(call.load(at)?).map_err(|_| Errno::EINVAL);
        Ok(self.offset_at.map(load).transpose()?)
    }

    fn position(self, call: &mut Call<'_>) -> Answer {
        match (self.offset(call)?, self.file) {
            (Some(offset), _) => Ok(offset),
            (None, Some(id)) => Ok(files::opened(call, id, Errno::EINVAL)?.offset),
            (None, None) => call.execute(Sysno::lseek, &[self.fd.into(), 0, libc::SEEK_CUR as u64]),
        }
    }

    /// The next bytes of a file that has a position. They stay the next.
    fn peek(self, call: &mut Call<'_>, len: usize) -> Answer<Vec<u8>> {
        let (offset, len) = (self.position(call)?, len.min(MAX_COPY_BYTES));
        let Some(id) = self.file else {
            let mut bytes = vec![0; len];
            let len = std::fs::File::open(call.host_link(self.fd))?.read_at(&mut bytes, offset)?;
            bytes.truncate(len);
            return Ok(bytes);
        };
        let (storage, world) = call.storage();
        let bytes = storage.read(world, id, Some(offset), len);
        Ok(bytes.map_err(|errno| if errno == Errno::EISDIR { Errno::EINVAL } else { errno })?)
    }

    /// Moves on by the bytes that were copied, and returns their number.
    fn advance(self, call: &mut Call<'_>, len: u64) -> Answer {
        let next = self.position(call)?.saturating_add(len);
        match (self.offset_at, self.file) {
            (Some(at), _) => _ = call.store(at, next as i64)?,
            (None, Some(id)) => files::opened(call, id, Errno::EINVAL)?.offset = next,
            (None, None) => {
                _ = call.execute(Sysno::lseek, &[self.fd.into(), next, libc::SEEK_SET as u64])?
            }
        }
        Ok(len)
    }

    /// Writes what the file takes, and waits only if that is nothing.
    fn write(self, call: &mut Call<'_>, bytes: Vec<u8>) -> Answer {
        let id = self.file.ok_or(Errno::EBADF)?;
        if bytes.is_empty() {
            return Ok(0);
        } else if matches!(call.kernel.descriptors[id].kind, FileKind::Socket) {
            return match transfer::send(call, id, &Buffers::copied(call, bytes), Sending::default())
            {
                Err(NoResult::Blocked { .. }) if call.progress().moved > 0 => {
                    Ok(call.progress().moved)
                }
                answer => answer,
            };
        }
        let len = io::write(call, id, &Buffers::copied(call, bytes), self.offset(call)?)?;
        if self.offset_at.is_some() { self.advance(call, len) } else { Ok(len) }
    }
}

/// Returns the file to write to.
fn check_access(call: &Call<'_>, from: End, to: End) -> Answer<FileId> {
    let files = &call.kernel.descriptors;
    require(from.file.is_none_or(|id| files[id].is_readable()), Errno::EBADF)?;
    Ok(to.file.filter(|id| files[*id].is_writable()).ok_or(Errno::EBADF)?)
}

fn wait<T>(call: &mut Call<'_>, id: FileId, may_wait: bool) -> Answer<T> {
    if may_wait {
        block([WaitKey::File(id)], OnSignal::Restart)
    } else {
        call.block_on_file(id, false)
    }
}

/// Waits until a pipe has a free page, and returns how many bytes it takes.
fn wait_for_space(call: &mut Call<'_>, id: FileId, pipe: u32, may_wait: bool) -> Answer<usize> {
    if call.kernel.readiness(id) & libc::EPOLLERR != 0 {
        transfer::raise_broken_pipe(call);
        return fail(Errno::EPIPE);
    }
    match call.kernel.network().space_to_splice(pipe) {
        0 => wait(call, id, may_wait),
        space => Ok(space),
    }
}

/// Waits until a pipe has bytes, or no writer.
fn wait_for_bytes(call: &mut Call<'_>, id: FileId, may_wait: bool) -> Answer<()> {
    let is_ready = call.kernel.readiness(id) & (libc::EPOLLIN | libc::EPOLLHUP) != 0;
    if is_ready { Ok(()) } else { wait(call, id, may_wait) }
}

pub(super) fn sendfile(call: &mut Call<'_>, to: Fd, from: Place, len: usize) -> Answer {
    let from = End::new(call, from)?;
    require(from.file.is_none_or(|id| call.kernel.descriptors[id].is_readable()), Errno::EBADF)?;
    require(from.offset_at.is_none() || from.has_position(call), Errno::ESPIPE)?;
    from.offset(call)?;
    require(isize::try_from(len).is_ok(), Errno::EINVAL)?;
    let to = End::new(call, (to, None))?;
    let id = check_access(call, from, to)?;
    if let Some(pipe) = to.pipe {
        return into_pipe(call, from, (id, pipe), len, !to.has_flag(call, OFlag::O_NONBLOCK));
    }
    require(from.has_position(call) && !to.has_flag(call, OFlag::O_APPEND), Errno::EINVAL)?;
    copy(call, from, to, len)
}

fn copy(call: &mut Call<'_>, from: End, to: End, len: usize) -> Answer {
    let (start, bytes) = (from.position(call)?, from.peek(call, len)?);
    let len = to.write(call, bytes)?;
    // Both ends may share one position.
    if from.position(call)? == start { from.advance(call, len) } else { Ok(len) }
}

pub(super) fn copy_file_range(
    call: &mut Call<'_>,
    from: Place,
    to: Place,
    len: usize,
    flags: u32,
) -> Answer {
    let (from, to) = (End::new(call, from)?, End::new(call, to)?);
    require(flags == 0, Errno::EINVAL)?;
    let [source, target] = [from, to].map(|end| call.storage().0.inode_of(end.file?));
    let formats = [(from, source), (to, target)].map(|(end, inode)| match inode {
        Some(inode) => call.tree()[inode].format(),
        None if end.file.is_none() => libc::S_IFREG,
        None => libc::S_IFIFO,
    });
    require(!formats.contains(&libc::S_IFDIR), Errno::EISDIR)?;
    require(formats == [libc::S_IFREG; 2], Errno::EINVAL)?;
    check_access(call, from, to)?;
    require(!to.has_flag(call, OFlag::O_APPEND), Errno::EBADF)?;
    let (start, source) = (from.position(call)?, source.ok_or(Errno::EXDEV)?);
    let len = call.tree()[source].len().saturating_sub(start).min(len as u64);
    require(Some(source) != target || start.abs_diff(to.position(call)?) >= len, Errno::EINVAL)?;
    copy(call, from, to, len as usize)
}

pub(super) fn splice(
    call: &mut Call<'_>,
    from: Place,
    to: Place,
    len: usize,
    flags: u32,
) -> Answer {
    if len == 0 {
        return Ok(0);
    }
    require(flags & !SPLICE_FLAGS == 0, Errno::EINVAL)?;
    let (from, to) = (End::new(call, from)?, End::new(call, to)?);
    require(
        [from, to].iter().all(|end| end.pipe.is_none() || end.offset_at.is_none()),
        Errno::ESPIPE,
    )?;
    let id = check_access(call, from, to)?;
    require(
        [from, to].iter().all(|end| end.offset_at.is_none() || end.has_position(call)),
        Errno::EINVAL,
    )?;
    let may_wait = may_wait(call, [from, to], flags);
    match (from.file.filter(|_| from.pipe.is_some()), to.pipe) {
        (Some(_), Some(_)) => between_pipes(call, from, to, len, may_wait, false),
        (None, Some(pipe)) => {
            from.offset(call)?;
            into_pipe(call, from, (id, pipe), len, may_wait)
        }
        (Some(source), None) => {
            require(!to.has_flag(call, OFlag::O_APPEND), Errno::EINVAL)?;
            to.offset(call)?;
            wait_for_bytes(call, source, may_wait)?;
            let Some(incoming) = call.kernel.network().peek(source, len) else { return Ok(0) };
            let len = to.write(call, incoming.bytes)?;
            call.kernel.with_network(|net, world| net.consume(world, source, len as usize));
            Ok(len)
        }
        (None, None) => fail(Errno::EINVAL),
    }
}

pub(super) fn tee(call: &mut Call<'_>, from: Fd, to: Fd, len: usize, flags: u32) -> Answer {
    require(flags & !SPLICE_FLAGS == 0, Errno::EINVAL)?;
    if len == 0 {
        return Ok(0);
    }
    let (from, to) = (End::new(call, (from, None))?, End::new(call, (to, None))?);
    check_access(call, from, to)?;
    between_pipes(call, from, to, len, may_wait(call, [from, to], flags), true)
}

/// Whether a call waits for its pipes.
fn may_wait(call: &Call<'_>, ends: [End; 2], flags: u32) -> bool {
    let is_nonblocking = |end: &End| end.pipe.is_some() && end.has_flag(call, OFlag::O_NONBLOCK);
    flags & libc::SPLICE_F_NONBLOCK == 0 && !ends.iter().any(is_nonblocking)
}

fn between_pipes(
    call: &mut Call<'_>,
    from: End,
    to: End,
    len: usize,
    may_wait: bool,
    is_copy: bool,
) -> Answer {
    let (Some((reader, source)), Some((writer, target))) =
        (from.file.zip(from.pipe), to.file.zip(to.pipe))
    else {
        return fail(Errno::EINVAL);
    };
    require(source != target, Errno::EINVAL)?;
    wait_for_bytes(call, reader, may_wait)?;
    wait_for_space(call, writer, target, may_wait)?;
    Ok(call.kernel.with_network(|net, _| net.splice_pipes([source, target], len, is_copy)) as u64)
}

fn into_pipe(
    call: &mut Call<'_>,
    from: End,
    (id, pipe): (FileId, u32),
    len: usize,
    may_wait: bool,
) -> Answer {
    let len = len.min(wait_for_space(call, id, pipe, may_wait)?);
    let bytes = if from.has_position(call) {
        let bytes = from.peek(call, len)?;
        from.advance(call, bytes.len() as u64)?;
        bytes
    } else {
        take_from_socket(call, from, len)?
    };
    if !bytes.is_empty() {
        call.kernel.with_network(|net, _| net.splice_into_pipe(pipe, &bytes));
    }
    Ok(bytes.len() as u64)
}

fn take_from_socket(call: &mut Call<'_>, from: End, len: usize) -> Answer<Vec<u8>> {
    let id = sockets::of(call, from.fd).map_err(|_| Errno::EINVAL)?;
    require(!sockets::get(call, id).protocol.has_datagrams(), Errno::EINVAL)?;
    call.kernel.with_network(|net, _| net.check_readable(id))?;
    if let Some(incoming) = call.kernel.network().peek(id, len) {
        call.kernel.with_network(|net, world| net.consume(world, id, incoming.bytes.len()));
        return Ok(incoming.bytes);
    }
    match call.kernel.with_network(|net, _| net.has_ended(id, true))? {
        true => Ok(Vec::new()),
        false => sockets::wait(call, id, libc::SO_RCVTIMEO, true),
    }
}
