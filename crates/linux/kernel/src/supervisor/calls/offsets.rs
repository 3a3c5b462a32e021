//! The calls that read and write at an offset, or with flags of their own.

use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::libc;

use super::copy_up::take_over_to_hide_host;
use super::syncs::usable;
use super::{files, io};
use crate::supervisor::answer::{Answer, require};
use crate::supervisor::arguments::Fd;
use crate::supervisor::buffers::Buffers;
use crate::supervisor::call::Call;

/// The flags of `pwritev2`, and those of `open` that mean the same.
const FLAGS: [(i32, OFlag); 4] = [
    (libc::RWF_HIPRI, OFlag::empty()),
    (libc::RWF_DSYNC, OFlag::O_DSYNC),
    (libc::RWF_SYNC, OFlag::O_SYNC),
    (libc::RWF_APPEND, OFlag::O_APPEND),
];

/// For `preadv2` and `pwritev2`, -1 stands for the file's own position.
pub(super) fn explicit(offset: i64) -> Option<i64> {
    (offset != -1).then_some(offset)
}

fn check_offset(call: &mut Call<'_>, fd: Fd, offset: Option<i64>) -> Answer<Option<u64>> {
    let offset = offset.map(u64::try_from).transpose().map_err(|_| Errno::EINVAL)?;
    require(usable(call, fd)?.1.is_some() || offset.is_none(), Errno::ESPIPE).map(|()| offset)
}

fn as_open_flags(flags: i32, buffers: &Buffers) -> Answer<OFlag> {
    let unknown = FLAGS.iter().fold(flags, |left, (flag, _)| left & !flag);
    require(unknown == 0 || buffers.len() == 0, Errno::EOPNOTSUPP)?;
    Ok(FLAGS.iter().filter(|(flag, _)| flags & flag != 0).map(|(_, same)| *same).collect())
}

pub(super) fn read(
    call: &mut Call<'_>,
    fd: Fd,
    into: &Buffers,
    offset: Option<i64>,
    flags: i32,
) -> Answer {
    if flags != 0 {
        take_over_to_hide_host(call, fd);
    }
    let offset = check_offset(call, fd, offset)?;
    let file = call.file(fd)?;
    require(call.kernel.descriptors[file].is_readable(), Errno::EBADF)?;
    // A read of a file never waits.
    let is_file = call.storage().0.inode_of(file).is_some();
    as_open_flags(if is_file { flags & !libc::RWF_NOWAIT } else { flags }, into)?;
    io::read(call, file, into, offset)
}

pub(super) fn write(
    call: &mut Call<'_>,
    fd: Fd,
    from: &Buffers,
    offset: Option<i64>,
    flags: i32,
) -> Answer {
    let (offset, file) = (check_offset(call, fd, offset)?, call.file(fd)?);
    require(call.kernel.descriptors[file].is_writable(), Errno::EBADF)?;
    let flags = call.kernel.descriptors[file].flags | as_open_flags(flags, from)?;
    match call.storage().0.inode_of(file) {
        Some(_) => files::write_as(call, file, flags, offset, from),
        None => io::write(call, file, from, offset),
    }
}
