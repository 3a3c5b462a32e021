//! Mapped files. A program maps a copy of the file that Linux keeps in memory.

use std::ops::Range;

use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::sys::mman::{MapFlags, MsFlags, ProtFlags};
use syscalls::Sysno;

use super::copy_up::copy_up;
use super::syncs;
use crate::PAGE_BYTES;
use crate::kernel::fs::{Device, FileSync, InodeId, InodeKind, SyncKind};
use crate::kernel::ids::FileId;
use crate::supervisor::answer::{Answer, NoResult, fail, require};
use crate::supervisor::arguments::Fd;
use crate::supervisor::call::Call;
use crate::tracee::{Mapping, SharedPages};

const HUGE_PAGE_BYTES: u64 = 2 << 20;
const PLACING_FLAGS: MapFlags =
    MapFlags::MAP_FIXED.union(MapFlags::MAP_FIXED_NOREPLACE).union(MapFlags::MAP_32BIT);

/// A part of one of the caller's mappings.
struct Part {
    /// Where it lies in its file.
    bytes: Range<u64>,
    /// The simulated file that it shares.
    file: Option<(InodeId, FileId)>,
}

pub(super) fn map(
    call: &mut Call<'_>,
    address: u64,
    len: u64,
    protection: ProtFlags,
    flags: MapFlags,
    fd: Fd,
    offset: u64,
) -> Answer {
    let is_of_host = call.file_or_place(fd).is_err();
    let hides_host = call.hides_host();
    let is_large = len >= HUGE_PAGE_BYTES;
    // Some file systems align a large mapping. An archive may have been unpacked on another one.
    if is_of_host && is_large && !hides_host && address == 0 && !flags.intersects(PLACING_FLAGS) {
        let anonymous = (MapFlags::MAP_PRIVATE | MapFlags::MAP_ANONYMOUS).bits() as u64;
        let start = call.execute(Sysno::mmap, &[0, len, 0, anonymous, u64::MAX, 0])?;
        let mapped =
            self::map(call, start, len, protection, flags | MapFlags::MAP_FIXED, fd, offset);
        if mapped.is_err() {
            call.execute(Sysno::munmap, &[start, len])?;
        }
        return mapped;
    }
    let map = |call: &mut Call<'_>, flags: MapFlags, fd: u64, offset: u64| {
        let (protection, flags) = (protection.bits() as u64, flags.bits() as u32);
        let start =
            call.execute(Sysno::mmap, &[address, len, protection, flags.into(), fd, offset])?;
        let space = call.caller().address_space;
        call.tracees.breakpoints.note_mapping(space, start..start + len);
        Answer::Ok(start)
    };
    require(offset.is_multiple_of(PAGE_BYTES), Errno::EINVAL)?;
    let is_shared = flags.contains(MapFlags::MAP_SHARED);
    // The host's libraries may have instructions that tell of the real processor.
    if protection.contains(ProtFlags::PROT_EXEC) && !is_shared && is_of_host {
        let (start, library) = (map(call, flags, fd.into(), offset)?, call.host_link(fd));
        call.tracees[call.thread].tracee.replace_instructions(
            &library,
            offset,
            start..start + len,
            hides_host,
        );
        return Ok(start);
    } else if is_of_host && (is_large || hides_host && !flags.contains(MapFlags::MAP_FIXED)) {
        let (protection, flags) = (protection.bits() as u64, flags.bits() as u32);
        return call
            .execute(Sysno::mmap, &[address, len, protection, flags.into(), fd.into(), offset]);
    }
    let (id, inode) = syncs::usable(call, fd)?;
    let file = &call.kernel.descriptors[id];
    let (access, may_store) = (file.flags & OFlag::O_ACCMODE, is_shared && file.is_writable());
    let stores = is_shared && protection.contains(ProtFlags::PROT_WRITE);
    require(len > 0, Errno::EINVAL)?;
    require(file.is_readable() && (may_store || !stores), Errno::EACCES)?;
    let inode = inode.ok_or(Errno::ENODEV)?;
    if matches!(call.tree()[inode].kind, InodeKind::Device(Device::Zero)) {
        return map(call, flags | MapFlags::MAP_ANONYMOUS, u64::MAX, 0);
    }
    copy_up(call, inode, u64::MAX)?;
    call.storage().0.check_stores(inode);
    syncs::check_shortage(call)?;
    let Some(copy) = call.storage().0.copy_for_mapping(id) else { return fail(Errno::ENODEV) };
    let path = SharedPages::path_of(copy?);
    let copy = call.open_beyond_limit(&path, access.bits())?;
    let mapped = map(call, flags, copy, offset);
    // Stored runs have loaded the libraries in a machine's own folders as they are.
    let is_patched = hides_host
        || call.tree()[inode].layer_device.is_some()
        || call.mounts().view.caller.is_some();
    if let Ok(start) = mapped
        && protection.contains(ProtFlags::PROT_EXEC)
        && !is_shared
        && is_patched
    {
        let library = call.host_link(Fd(copy as u32));
        call.tracees[call.thread].tracee.replace_instructions(
            &library,
            offset,
            start..start + len,
            hides_host,
        );
    }
    call.execute(Sysno::close, &[copy])?;
    if mapped.is_ok() && stores {
        call.storage().0.expect_stores(inode);
    } else if mapped.is_ok() && may_store {
        call.storage().0.write_protected.insert(inode);
    }
    mapped
}

/// A sync has to compare a file with its copy, but only after a mapping has become writable.
pub(super) fn protect(
    call: &mut Call<'_>,
    address: u64,
    len: u64,
    protection: ProtFlags,
) -> Answer {
    if protection.contains(ProtFlags::PROT_WRITE) && !call.storage().0.write_protected.is_empty() {
        let mappings = mappings(call, address..address.saturating_add(len));
        for (inode, _) in mappings.into_iter().filter_map(|mapping| mapping.file) {
            call.storage().0.expect_stores(inode);
        }
    }
    Err(NoResult::Passed)
}

pub(super) fn sync(call: &mut Call<'_>, address: u64, len: u64, flags: MsFlags) -> Answer {
    if syncs::is_under_way(call) {
        return syncs::resume(call);
    } else if flags - MsFlags::MS_INVALIDATE != MsFlags::MS_SYNC
        || !address.is_multiple_of(PAGE_BYTES)
    {
        return Err(NoResult::Passed);
    }
    let len = len.checked_next_multiple_of(PAGE_BYTES).unwrap_or(0);
    let mappings = mappings(call, address..address.checked_add(len).ok_or(Errno::ENOMEM)?);
    require(
        mappings.iter().map(|part| part.bytes.end - part.bytes.start).sum::<u64>() == len,
        Errno::ENOMEM,
    )?;
    let files = mappings.into_iter().filter_map(|Part { bytes, file }| {
        file.map(|(inode, file)| FileSync { inode, file, bytes, kind: SyncKind::Data })
    });
    syncs::begin(call, files.collect())
}

/// The parts of the caller's mappings that lie at these addresses.
fn mappings(call: &mut Call<'_>, wanted: Range<u64>) -> Vec<Part> {
    let clip = |mapping: Mapping| {
        let Range { start, end } = mapping.addresses;
        let addresses =
            Some(start.max(wanted.start)..end.min(wanted.end)).filter(|it| !it.is_empty())?;
        let offset = mapping.offset + (addresses.start - start);
        let file =
            call.kernel.storage[call.node.index()].mapped_file(&mapping.path.to_string_lossy());
        Some(Part {
            bytes: offset..offset + (addresses.end - addresses.start),
            file: file.filter(|_| mapping.is_shared),
        })
    };
    call.tracees[call.thread].tracee.mappings().into_iter().filter_map(clip).collect()
}
