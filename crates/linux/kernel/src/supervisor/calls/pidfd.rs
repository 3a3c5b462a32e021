//! Descriptors that name a process, and are readable once it has ended.

use nix::errno::Errno;
use nix::fcntl::OFlag;

use super::signals;
use super::target::Target;
use crate::kernel::descriptors::FileKind;
use crate::kernel::ids::ProcessId;
use crate::supervisor::abi::Siginfo;
use crate::supervisor::answer::{Answer, fail, require};
use crate::supervisor::arguments::{Fd, Ptr};
use crate::supervisor::call::Call;

pub(super) fn open(call: &mut Call<'_>, id: i32, flags: OFlag) -> Answer {
    require(id > 0 && OFlag::O_NONBLOCK.contains(flags), Errno::EINVAL)?;
    let process = call.named_process(id as u32)?;
    require(call.pid_of(process.0) == id as u32, Errno::EINVAL)?;
    call.open(FileKind::Process(process), flags | OFlag::O_RDWR | OFlag::O_CLOEXEC)
}

pub(super) fn process_of(call: &Call<'_>, fd: Fd) -> Answer<ProcessId> {
    match call.file(fd).map(|file| &call.kernel.descriptors[file].kind) {
        Ok(FileKind::Process(process)) => Ok(*process),
        _ => fail(Errno::EBADF),
    }
}

pub(super) fn send_signal(
    call: &mut Call<'_>,
    fd: Fd,
    signal: i32,
    info: Option<Ptr<Siginfo>>,
    flags: u32,
) -> Answer {
    require(flags == 0, Errno::EINVAL)?;
    let id = process_of(call, fd)
        .map(|process| call.pid_of(process.0))
        .or_else(|_| id_of_folder(call, fd))?;
    signals::to_process(call, id, signal, info)
}

/// For signals, a process's folder in `/proc` serves as well.
fn id_of_folder(call: &Call<'_>, fd: Fd) -> Answer<u32> {
    let Target::Entry(entry) = Target::of_descriptor(call, call.process, fd)? else {
        return fail(Errno::EBADF);
    };
    let name = entry.path.strip_prefix("/proc").ok().and_then(|name| name.to_str());
    Ok(name.and_then(|name| name.parse().ok()).ok_or(Errno::EBADF)?)
}
