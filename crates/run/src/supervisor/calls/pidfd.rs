//! Descriptors that name a process, and are readable once it has ended.

use nix::errno::Errno;
use nix::fcntl::OFlag;

use super::signals;
use crate::kernel::descriptors::FileKind;
use crate::kernel::ids::ProcessId;
use crate::supervisor::abi::Siginfo;
use crate::supervisor::answer::{Answer, fail, require};
use crate::supervisor::arguments::{Fd, Ptr};
use crate::supervisor::call::Call;

pub(super) fn open(call: &mut Call<'_>, id: i32, flags: OFlag) -> Answer {
    require(id > 0 && OFlag::O_NONBLOCK.contains(flags), Errno::EINVAL)?;
    let process = call.named_process(id as u32)?;
    require(process.0 == id as u32, Errno::EINVAL)?;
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
    signals::to_process(call, process_of(call, fd)?.0, signal, info)
}
