//! Which of its caller's memory Linux may touch in a system call.

use std::ops::Range;

use nix::libc;
use syscalls::Sysno;

use crate::PAGE_BYTES;

/// Copying a larger buffer there and back would cost more than the call saves.
const MAX_BUFFER_BYTES: u64 = 64 << 10;
const PATH_BYTES: u64 = libc::PATH_MAX as u64;
const NAME_BYTES: u64 = 16;
const SIGNAL_STACK_BYTES: u64 = size_of::<libc::stack_t>() as u64;
/// Linux's own `sigaction`, which is smaller than that of libc.
const ACTION_BYTES: u64 = 32;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::tracee) enum Reach {
    /// It reads or writes no more than these.
    Bytes(Vec<Range<u64>>),
    /// It adds or removes mappings, and may change the contents or the protection of these pages.
    Mappings(Vec<Range<u64>>),
    /// It reads all, and changes nothing.
    Fork,
    Anything,
}

impl Reach {
    pub(in crate::tracee) fn of(
        call: Sysno,
        [first, second, third, fourth, fifth, _]: [u64; 6],
    ) -> Reach {
        use Sysno::*;
        let has = |flags: u64, flag: i32| flags as i32 & flag != 0;
        match call {
            close | dup | dup2 | dup3 | eventfd2 | exit | getpid | lseek => Reach::bytes([]),
            fcntl => match second as i32 {
                libc::F_DUPFD | libc::F_DUPFD_CLOEXEC | libc::F_GETFD | libc::F_SETFD => {
                    Reach::bytes([])
                }
                _ => Reach::Anything,
            },
            open | chdir => Reach::bytes([(first, PATH_BYTES)]),
            openat => Reach::bytes([(second, PATH_BYTES)]),
            read | pread64 if third <= MAX_BUFFER_BYTES => Reach::bytes([(second, third)]),
            prctl if matches!(first as i32, libc::PR_GET_NAME | libc::PR_SET_NAME) => {
                Reach::bytes([(second, NAME_BYTES)])
            }
            sigaltstack => Reach::bytes([first, second].map(|at| (at, SIGNAL_STACK_BYTES))),
            rt_sigaction => Reach::bytes([second, third].map(|at| (at, ACTION_BYTES))),
            // The flags by which it would write ids never reach Linux.
            clone if has(first, libc::CLONE_VM) => Reach::bytes([]),
            clone => Reach::Fork,
            mmap if has(fourth, libc::MAP_FIXED) => Reach::pages([(first, second)]),
            brk | mmap | munmap => Reach::pages([]),
            mremap if has(fourth, libc::MREMAP_FIXED) => {
                Reach::pages([(first, second), (fifth, third)])
            }
            mprotect if has(third, libc::PROT_GROWSDOWN) => Reach::Anything,
            madvise | mprotect | mremap => Reach::pages([(first, second)]),
            _ => Reach::Anything,
        }
    }

    /// Each part is an address and a length, as a program may give them.
    pub(super) fn bytes<const N: usize>(parts: [(u64, u64); N]) -> Reach {
        Reach::Bytes(parts.map(|(start, len)| start..start.saturating_add(len)).into())
    }

    fn pages<const N: usize>(parts: [(u64, u64); N]) -> Reach {
        let down = |address: u64| address / PAGE_BYTES * PAGE_BYTES;
        let whole = |(start, len): (u64, u64)| {
            down(start)..down(start.saturating_add(len).saturating_add(PAGE_BYTES - 1))
        };
        Reach::Mappings(parts.map(whole).into())
    }
}
