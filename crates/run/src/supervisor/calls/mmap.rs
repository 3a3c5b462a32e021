//! Mapped files. A program maps a copy of the file that Linux keeps in memory.

use nix::errno::Errno;
use nix::libc;
use nix::sys::mman::{MapFlags, MsFlags, ProtFlags};
use syscalls::Sysno;

use super::files;
use crate::kernel::fs::{Device, InodeKind};
use crate::supervisor::answer::{Answer, fail, require};
use crate::supervisor::arguments::Fd;
use crate::supervisor::call::Call;
use crate::tracee::SharedPages;

/// In a memory map, the number of a simulated file's inode follows this.
const NAME_PREFIX: &str = "quorate-inode-";

pub(super) fn map(
    call: &mut Call<'_>,
    address: u64,
    len: u64,
    protection: ProtFlags,
    flags: MapFlags,
    fd: Fd,
    offset: u64,
) -> Answer {
    let map = |call: &mut Call<'_>, flags: MapFlags, fd: u64, offset: u64| {
        let (protection, flags) = (protection.bits() as u64, flags.bits() as u32);
        call.execute(Sysno::mmap, &[address, len, protection, flags.into(), fd, offset])
    };
    let id = call.file(fd)?;
    let stores = flags.contains(MapFlags::MAP_SHARED) && protection.contains(ProtFlags::PROT_WRITE);
    let file = &call.kernel.descriptors[id];
    require(file.is_readable() && (file.is_writable() || !stores), Errno::EACCES)?;
    let inode = files::opened(call, id, Errno::ENODEV)?.inode;
    let inode = &mut call.tree()[inode];
    let path = match &mut inode.kind {
        InodeKind::File(contents) => SharedPages::path_of(
            contents.copy_for_mapping(&format!("{NAME_PREFIX}{}", inode.number), stores)?,
        ),
        InodeKind::Device(Device::Zero) => {
            return map(call, flags | MapFlags::MAP_ANONYMOUS, u64::MAX, 0);
        }
        _ => return fail(Errno::ENODEV),
    };
    // A read-only mapping must never become writable, since its writes would go unnoticed.
    let access = if stores { libc::O_RDWR } else { libc::O_RDONLY };
    let copy = call.execute(Sysno::open, &[call.write_scratch(&path)?, access as u64])?;
    let mapped = map(call, flags, copy, offset);
    call.execute(Sysno::close, &[copy])?;
    mapped
}

/// Syncs the whole file that is mapped at an address.
pub(super) fn sync(call: &mut Call<'_>, address: u64, flags: MsFlags) -> Answer {
    let maps = std::fs::read(call.host_proc().join("maps")).unwrap_or_default();
    let maps = String::from_utf8_lossy(&maps);
    let holds_it = |line: &&str| {
        let mut bounds =
            line.split(['-', ' ']).map(|digits| u64::from_str_radix(digits, 16).unwrap_or(0));
        bounds.next() <= Some(address) && Some(address) < bounds.next()
    };
    let line = maps.lines().find(holds_it).ok_or(Errno::ENOMEM)?;
    let number =
        line.split_once(NAME_PREFIX).and_then(|(_, rest)| rest.split(' ').next()?.parse().ok());
    let tree = call.tree();
    match tree.walk().into_iter().find(|(_, inode)| Some(tree[*inode].number) == number) {
        Some((_, inode)) if flags.contains(MsFlags::MS_SYNC) => files::sync(call, inode),
        _ => Ok(0),
    }
}
