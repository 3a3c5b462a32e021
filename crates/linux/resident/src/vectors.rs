//! A thread's vector registers, as `xsave` stores them.

use std::sync::LazyLock;
use std::{fmt, io, ptr};

use nix::libc;
use raw_cpuid::cpuid;

use crate::checked;

/// The components that a program can change: x87, SSE, AVX and the three of AVX-512. The protection
/// keys are the host's, and any other one faults until the program has asked Linux for it.
pub(crate) const COMPONENTS: u32 = 0xe7;
const XSAVE_LEAF: u32 = 0xd;
const NT_X86_XSTATE: usize = 0x202;
/// The registers of the x87 and of SSE come before the header, and all others after it.
const HEADER: usize = 512;
const HEADER_END: usize = 576;
const UP_TO_AVX: u32 = 0b111;
const AVX_END: usize = HEADER_END + 256;

/// Where the last of the [`COMPONENTS`] ends.
static USED_BYTES: LazyLock<usize> = LazyLock::new(|| {
    let later = (2..u32::BITS).filter(|it| COMPONENTS >> it & 1 != 0);
    let ends = later.map(|it| cpuid!(XSAVE_LEAF, it)).map(|it| (it.ebx + it.eax) as usize);
    ends.fold(HEADER_END, usize::max)
});
/// A virtual machine takes microseconds for each `cpuid`.
static ALL_BYTES: LazyLock<usize> = LazyLock::new(|| cpuid!(XSAVE_LEAF, 0).ecx as usize);

#[derive(Clone, Copy)]
#[repr(C, align(64))]
struct Line([u8; 64]);

/// The vector registers of a thread. They always come from Linux, so the processor accepts them.
#[derive(Clone)]
pub struct Vectors {
    area: Vec<Line>,
    /// Linux takes back only as many bytes as it has given.
    len: usize,
    used: usize,
}

impl Vectors {
    /// Those of a thread that the caller traces, and that has stopped.
    pub fn of(tracee: libc::pid_t) -> io::Result<Vectors> {
        let mut area = vec![Line([0; 64]); ALL_BYTES.div_ceil(size_of::<Line>())];
        let mut part = libc::iovec { iov_base: area.as_mut_ptr().cast(), iov_len: *ALL_BYTES };
        // SAFETY: Linux writes only to `part`, and to the area that it describes.
        checked(unsafe {
            libc::ptrace(libc::PTRACE_GETREGSET, tracee, NT_X86_XSTATE, &raw mut part)
        })?;
        Ok(Vectors { area, len: part.iov_len, used: part.iov_len.min(*USED_BYTES) })
    }

    /// Makes them those of such a thread.
    pub fn give_to(&self, tracee: libc::pid_t) -> io::Result<()> {
        let mut part = libc::iovec { iov_base: self.as_ptr().cast_mut().cast(), iov_len: self.len };
        // SAFETY: Linux writes only to `part`, and reads only the area that it describes.
        checked(unsafe {
            libc::ptrace(libc::PTRACE_SETREGSET, tracee, NT_X86_XSTATE, &raw mut part)
        })
        .map(drop)
    }

    pub(crate) fn as_ptr(&self) -> *const u8 {
        self.area.as_ptr().cast()
    }

    /// Takes the [`COMPONENTS`] from the frame of a signal, and keeps all others.
    ///
    /// # Safety
    /// `saved` has to be the `fpregs` of a frame that Linux has built.
    pub(crate) unsafe fn take_from_frame(&mut self, saved: *const u8) {
        let area = self.area.as_mut_ptr().cast::<u8>();
        // SAFETY: both are aligned areas of `xsave` in the standard format, with all the components
        // that Linux has enabled for each program. The header begins with the set of those in use.
        unsafe {
            let in_use = area.add(HEADER).cast::<u32>();
            let others = *in_use & !COMPONENTS;
            // Few programs use AVX-512, which has two thirds of the bytes.
            let has_later_ones = *saved.add(HEADER).cast::<u32>() & COMPONENTS & !UP_TO_AVX != 0;
            let len = if has_later_ones { self.used } else { self.used.min(AVX_END) };
            ptr::copy_nonoverlapping(saved, area, len);
            *in_use = *in_use & COMPONENTS | others;
        }
    }
}

impl fmt::Debug for Vectors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Vectors").finish_non_exhaustive()
    }
}
