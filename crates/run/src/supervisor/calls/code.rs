//! Maps the code of the host's libraries.

use nix::sys::mman::{MapFlags, ProtFlags};
use syscalls::Sysno;

use super::mmap;
use crate::supervisor::answer::{Answer, NoResult};
use crate::supervisor::arguments::Fd;
use crate::supervisor::call::Call;

/// Like [`mmap::map`]. In code it replaces the instructions that tell of the real processor.
pub(super) fn map(
    call: &mut Call<'_>,
    address: u64,
    len: u64,
    protection: ProtFlags,
    flags: MapFlags,
    fd: Fd,
    offset: u64,
) -> Answer {
    let is_code =
        protection.contains(ProtFlags::PROT_EXEC) && !flags.contains(MapFlags::MAP_SHARED);
    match mmap::map(call, address, len, protection, flags, fd, offset) {
        Err(NoResult::Passed) if is_code => {}
        answer => return answer,
    }
    let [protection, flags] = [protection.bits(), flags.bits()].map(|bits| u64::from(bits as u32));
    let start = call.execute(Sysno::mmap, &[address, len, protection, flags, fd.into(), offset])?;
    call.tracees[call.thread].tracee.replace_instructions(
        &call.host_link(fd),
        offset,
        start..start + len,
    );
    Ok(start)
}
