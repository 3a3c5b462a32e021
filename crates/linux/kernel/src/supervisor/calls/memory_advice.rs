//! The calls about memory whose answers would tell of the host's version, configuration or load.
//!
//! They answer as Linux 6.1 does on a machine that has all pages in memory, and neither huge pages nor
//! protection keys. The seccomp filter deals with the common advice of `madvise`.

use std::ops::Range;

use nix::errno::Errno;
use nix::libc;
use nix::sys::mman::ProtFlags;
use syscalls::Sysno;

use super::mmap;
use crate::PAGE_BYTES;
use crate::supervisor::answer::{Answer, NoResult, fail, require};
use crate::supervisor::arguments::Ptr;
use crate::supervisor::call::Call;
use crate::tracee::Mapping;

/// Each command is a bit. The later ones need `rseq`, which no machine has.
const BARRIER_COMMANDS: i32 = (libc::MEMBARRIER_CMD_REGISTER_PRIVATE_EXPEDITED_SYNC_CORE << 1) - 1;
/// With this key `pkey_mprotect` is `mprotect`.
const NO_KEY: i32 = -1;

pub(super) fn madvise(call: &mut Call<'_>, address: u64, len: u64, advice: i32) -> Answer {
    require(address.is_multiple_of(PAGE_BYTES), Errno::EINVAL)?;
    let pages = pages(address, len).ok_or(Errno::EINVAL)?;
    match advice {
        // No page is ever locked.
        libc::MADV_DONTNEED_LOCKED => {
            call.execute(Sysno::madvise, &[address, len, libc::MADV_DONTNEED as u64])
        }
        libc::MADV_MERGEABLE | libc::MADV_UNMERGEABLE | libc::MADV_COLD | libc::MADV_PAGEOUT => {
            check_mapped(call, pages, |_| true)
        }
        libc::MADV_POPULATE_READ => check_mapped(call, pages, |it| it.is_readable),
        libc::MADV_POPULATE_WRITE => check_mapped(call, pages, |it| it.is_writable),
        _ => fail(Errno::EINVAL),
    }
}

pub(super) fn mincore(call: &mut Call<'_>, address: u64, len: u64, to: Ptr<u8>) -> Answer {
    call.pass_if_host_is_visible()?;
    require(address.is_multiple_of(PAGE_BYTES), Errno::EINVAL)?;
    check_mapped(call, pages(address, len).ok_or(Errno::ENOMEM)?, |_| true)?;
    // A program may have reserved terabytes, so the answer is written in parts.
    let present = [1_u8; PAGE_BYTES as usize];
    let count = len.div_ceil(PAGE_BYTES) as usize;
    for done in (0..count).step_by(present.len()) {
        call.store_all(to.field(done), &present[..present.len().min(count - done)])?;
    }
    Ok(0)
}

/// Only one thread runs at a time, so each has passed a barrier already.
pub(super) fn membarrier(command: i32, flags: u32) -> Answer {
    require(
        flags == 0 && command & !BARRIER_COMMANDS == 0 && command.count_ones() <= 1,
        Errno::EINVAL,
    )?;
    Ok(if command == libc::MEMBARRIER_CMD_QUERY { BARRIER_COMMANDS as u64 } else { 0 })
}

pub(super) fn pkey_mprotect(
    call: &mut Call<'_>,
    address: u64,
    len: u64,
    protection: ProtFlags,
    key: i32,
) -> Answer {
    require(key == NO_KEY || !call.hides_host(), Errno::EINVAL)?;
    match mmap::protect(call, address, len, protection) {
        Err(NoResult::Passed) if call.hides_host() => {
            call.execute(Sysno::mprotect, &[address, len, protection.bits() as u64])
        }
        answer => answer,
    }
}

fn pages(address: u64, len: u64) -> Option<Range<u64>> {
    Some(address..address.checked_add(len.checked_next_multiple_of(PAGE_BYTES)?)?)
}

/// Fails at the first page that has no mapping, or an unsuitable one.
fn check_mapped(call: &Call<'_>, mut pages: Range<u64>, suits: fn(&Mapping) -> bool) -> Answer {
    for mapping in call.tracees[call.thread].tracee.try_mappings()? {
        if !pages.is_empty() && mapping.addresses.contains(&pages.start) {
            require(suits(&mapping), Errno::EINVAL)?;
            pages.start = mapping.addresses.end;
        }
    }
    require(pages.is_empty(), Errno::ENOMEM).map(|()| 0)
}
