//! Protection keys, by which the processor keeps a program out of the memory of all others.
//!
//! This process's own pages have the key 0, and that cannot be closed: Linux writes to them while a
//! program runs, for signals and for restartable sequences.

use std::arch::asm;
use std::io;
use std::ops::Range;
use std::sync::LazyLock;

use nix::libc;
use raw_cpuid::CpuId;

use crate::checked;

/// Two bits for each key forbid its use.
const ALL_BUT_KEY_0: u32 = !0b11;

static HAS_KEYS: LazyLock<bool> =
    LazyLock::new(|| CpuId::new().get_extended_feature_info().is_some_and(|it| it.has_ospke()));

#[derive(Debug)]
pub(crate) struct Key(i64);

impl Key {
    /// `None` if the processor has no keys, or if all 15 are in use.
    pub(crate) fn allocate() -> Option<Key> {
        // SAFETY: it only gives the calling thread the rights to a key that no page has.
        HAS_KEYS
            .then(|| checked(unsafe { libc::syscall(libc::SYS_pkey_alloc, 0, 0) }))?
            .ok()
            .map(Key)
    }

    /// Like `mprotect`, and gives the pages this key.
    ///
    /// # Safety
    /// Nothing may refer to the pages.
    pub(crate) unsafe fn protect(&self, pages: Range<u64>, protection: i32) -> io::Result<()> {
        let len = pages.end - pages.start;
        // SAFETY: the caller vouches for the pages.
        checked(unsafe {
            libc::syscall(libc::SYS_pkey_mprotect, pages.start, len, protection, self.0)
        })
        .map(drop)
    }
}

impl Drop for Key {
    fn drop(&mut self) {
        // SAFETY: its space has unmapped all pages with it.
        unsafe { libc::syscall(libc::SYS_pkey_free, self.0) };
    }
}

/// Does some work while the thread can use no pages but those with this key, or without one.
pub(crate) fn with_only<T>(key: Option<&Key>, work: impl FnOnce() -> T) -> T {
    forbid(ALL_BUT_KEY_0 & !key.map_or(0, |key| 0b11 << (2 * key.0)));
    let result = work();
    forbid(0);
    result
}

fn forbid(keys: u32) {
    if *HAS_KEYS {
        // SAFETY: Linux has enabled the instruction, and no caller forbids the key 0.
        unsafe {
            asm!("wrpkru", in("eax") keys, in("ecx") 0, in("edx") 0, options(nostack, preserves_flags))
        };
    }
}
