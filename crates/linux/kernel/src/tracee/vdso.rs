//! Gives a program the simulation's clock without a stop for each reading.
//!
//! Programs read the clock through the vDSO, and two thirds of their calls would be such readings.
//! So the vDSO's functions are code of ours, in pages that all processes of a run share with the
//! tracer. Only one thread runs at a time, and before it does, the tracer writes that
//! thread's time there. Each reading advances it by a step.
//! After a number of readings the code makes the real system call, so that other threads run.
//!
//! | offset | contents |
//! | --- | --- |
//! | -4096 | the tables that make it a library, unless the host's vDSO jumps here |
//! | 0 | the code |
//! | 4096 | the monotonic time; the real-time clock's offset; the number of readings left; the step; a countdown of the readings of real time |
//! | 8192 | arguments of the calls that the tracer makes a thread carry out |

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::FileExt as _;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Once};

use nix::errno::Errno;
use nix::libc;
use rustix::fs::{MemfdFlags, memfd_create};
use vm_memory::{FileOffset, MmapRegion, VolatileMemory as _};

use super::{Mapping, SYSCALL_BYTES, Tracee, Tracer, errno_result};
use crate::{PAGE_BYTES, shared_object};

/// The maximum number of readings between two stops.
pub(crate) const MAX_CLOCK_READS: u64 = 400;

pub(super) const CLOCK_OFFSET: u64 = 4096;
pub(super) const SCRATCH_OFFSET: u64 = 8192;
pub(crate) const SCRATCH_BYTES: usize = 64 << 10;
const SIZE: u64 = SCRATCH_OFFSET + SCRATCH_BYTES as u64;

/// The functions of the vDSO, and where the code has each.
pub(super) const FUNCTIONS: [(&str, u64); 4] = [
    ("__vdso_clock_gettime", 0x00),
    ("__vdso_gettimeofday", 0x51),
    ("__vdso_time", 0x75),
    ("__vdso_getcpu", 0x90),
];
/// Only the vDSO of a host from Linux 6.11 on has this one.
pub(super) const GETRANDOM: (&str, u64) = ("__vdso_getrandom", 0xa1);
/// Where the code has an instruction `syscall`.
pub(super) const SYSCALL_OFFSET: u64 = 0x4e;
/// Where it saves the vector registers at `r10`, or restores them, and then calls `sigaltstack`.
pub(super) const SAVE_OFFSET: u64 = 0xa9;
pub(super) const RESTORE_OFFSET: u64 = 0xbb;
/// The same for a processor without `xsave`.
pub(super) const LEGACY_SAVE_OFFSET: u64 = 0xe0;
pub(super) const LEGACY_RESTORE_OFFSET: u64 = 0xeb;
const NAME: &str = "quorate";

#[rustfmt::skip]
const CODE: [u8; 0xf6] = [
    // clock_gettime(clock, time)
    0x83, 0xff, 0x07,                          // cmp  edi, 7
    0x77, 0x44,                                // ja   call
    0x8d, 0x47, 0xfe,                          // lea  eax, [rdi - 2]    2 and 3 count processor time
    0x83, 0xf8, 0x02,                          // cmp  eax, 2
    0x72, 0x3c,                                // jb   call
    0x48, 0xff, 0x0d, 0xfc, 0x0f, 0x00, 0x00,  // dec  [readings]
    0x78, 0x33,                                // js   call
    0xe9, 0xb2, 0x00, 0x00, 0x00, 0x90, 0x90,  // jmp  advance
    0x48, 0x8b, 0x05, 0xdc, 0x0f, 0x00, 0x00,  // read: mov rax, [monotonic]
    0xb9, 0x21, 0x00, 0x00, 0x00,              // mov  ecx, 0x21         0 and 5 show real time
    0x0f, 0xa3, 0xf9,                          // bt   ecx, edi
    0x73, 0x07,                                // jnc  split
    0x48, 0x03, 0x05, 0xd3, 0x0f, 0x00, 0x00,  // add  rax, [ahead]
    0x31, 0xd2,                                // split: xor edx, edx
    0xb9, 0x00, 0xca, 0x9a, 0x3b,              // mov  ecx, 1000000000
    0x48, 0xf7, 0xf1,                          // div  rcx
    0x48, 0x89, 0x06,                          // mov  [rsi], rax
    0x48, 0x89, 0x56, 0x08,                    // mov  [rsi + 8], rdx
    0x31, 0xc0, 0xc3,                          // return 0
    0xb8, 0xe4, 0x00, 0x00, 0x00,              // call: mov eax, SYS_clock_gettime
    0x0f, 0x05, 0xc3,                          // syscall; ret
    // gettimeofday(time)
    0x48, 0x85, 0xff, 0x74, 0x1c,              // skip the rest if rdi is null
    0x48, 0x89, 0xfe, 0x31, 0xff,              // rsi = rdi; edi = CLOCK_REALTIME
    0xe8, 0xa0, 0xff, 0xff, 0xff,              // call clock_gettime
    0x48, 0x8b, 0x46, 0x08, 0x31, 0xd2,        // rdx:rax = [rsi + 8]
    0xb9, 0xe8, 0x03, 0x00, 0x00,              // mov  ecx, 1000
    0x48, 0xf7, 0xf1,                          // div  rcx
    0x48, 0x89, 0x46, 0x08,                    // mov  [rsi + 8], rax
    0x31, 0xc0, 0xc3,                          // return 0
    // time(seconds)
    0x57, 0x48, 0x83, 0xec, 0x10,              // push rdi; sub rsp, 16
    0x48, 0x89, 0xe6, 0x31, 0xff,              // rsi = rsp; edi = CLOCK_REALTIME
    0xe8, 0x7c, 0xff, 0xff, 0xff,              // call clock_gettime
    0x58, 0x5f, 0x5f,                          // pop rax; pop rdi; pop rdi
    0x48, 0x85, 0xff, 0x74, 0x03,              // unless rdi is null:
    0x48, 0x89, 0x07, 0xc3,                    // mov  [rdi], rax; ret
    // getcpu(processor, node)
    0x31, 0xc0,                                // xor  eax, eax
    0x48, 0x85, 0xff, 0x74, 0x02, 0x89, 0x07,  // unless rdi is null: mov [rdi], eax
    0x48, 0x85, 0xf6, 0x74, 0x02, 0x89, 0x06,  // unless rsi is null: mov [rsi], eax
    0xc3,                                      // ret
    // getrandom: the caller then makes the system call
    0x48, 0xc7, 0xc0, 0xda, 0xff, 0xff, 0xff,  // mov  rax, -ENOSYS
    0xc3,                                      // ret
    // save
    0xb8, 0xe7, 0x00, 0x00, 0x00, 0x31, 0xd2,  // edx:eax = the parts from x87 to AVX-512
    0x49, 0x0f, 0xae, 0x22,                    // xsave64 [r10]
    0xb8, 0x83, 0x00, 0x00, 0x00, 0x0f, 0x05,  // mov  eax, SYS_sigaltstack; syscall
    // restore
    0xb8, 0xe7, 0x00, 0x00, 0x00, 0x31, 0xd2,
    0x49, 0x0f, 0xae, 0x2a,                    // xrstor64 [r10]
    0xb8, 0x83, 0x00, 0x00, 0x00, 0x0f, 0x05,
    // advance: it comes here, since the hashes of recorded runs have the addresses above
    0x48, 0x8b, 0x05, 0x44, 0x0f, 0x00, 0x00,  // mov  rax, [step]
    0x48, 0x01, 0x05, 0x25, 0x0f, 0x00, 0x00,  // add  [monotonic], rax
    0xe9, 0x3d, 0xff, 0xff, 0xff,              // jmp  read
    // save without xsave
    0x49, 0x0f, 0xae, 0x02,                    // fxsave64 [r10]
    0xb8, 0x83, 0x00, 0x00, 0x00, 0x0f, 0x05,
    // restore without xsave
    0x49, 0x0f, 0xae, 0x0a,                    // fxrstor64 [r10]
    0xb8, 0x83, 0x00, 0x00, 0x00, 0x0f, 0x05,
];

/// What makes the code count the readings of real time, with the offset of each part. Only a plan that
/// asks for it pays for these instructions.
#[rustfmt::skip]
const COUNTING_PATCHES: [(u64, &[u8]); 2] = [
    (0x2e, &[
        0xe9, 0xc3, 0x00, 0x00, 0x00, 0x90, 0x90,  // jmp  count             in the place of the add
    ]),
    (0xf6, &[
        0x48, 0xff, 0x0d, 0x23, 0x0f, 0x00, 0x00,  // count: dec [countdown]
        0x0f, 0x88, 0x46, 0xff, 0xff, 0xff,        // js   call
        0x48, 0x03, 0x05, 0xfe, 0x0e, 0x00, 0x00,  // add  rax, [ahead]
        0xe9, 0x26, 0xff, 0xff, 0xff,              // jmp  split
    ]),
];
const READINGS_WORD: usize = 2;
const COUNTDOWN_WORD: usize = 4;

/// The pages that the tracer shares with all processes of a run.
#[derive(Debug)]
pub(crate) struct SharedPages {
    file: Arc<File>,
    code_offset: u64,
    /// The tracer maps the clock's page too, which saves two system calls in each turn.
    clock: MmapRegion,
    patched: Once,
}

impl SharedPages {
    pub(crate) fn new(hides_host: bool) -> io::Result<SharedPages> {
        let file = Arc::new(File::from(memfd_create(NAME, MemfdFlags::CLOEXEC)?));
        let (code_offset, contents) = match hides_host {
            true => (PAGE_BYTES, shared_object::vdso(&CODE, &FUNCTIONS)),
            false => (0, CODE.to_vec()),
        };
        file.set_len(code_offset + SIZE)?;
        file.write_all_at(&contents, 0)?;
        let start = FileOffset::from_arc(Arc::clone(&file), code_offset + CLOCK_OFFSET);
        let clock = MmapRegion::from_file(start, PAGE_BYTES as usize).map_err(io::Error::other)?;
        Ok(SharedPages { file, code_offset, clock, patched: Once::new() })
    }

    pub(crate) fn is_mapped_by(mapping: &Mapping) -> bool {
        let name = mapping.path.to_str().and_then(|path| path.strip_prefix("/memfd:"));
        name.and_then(|name| name.strip_prefix(NAME)) == Some(" (deleted)")
    }

    /// The path by which a tracee opens a file that the tracer has open, with the zero at its end.
    pub(crate) fn path_of(file: &File) -> Vec<u8> {
        format!("/proc/{}/fd/{}\0", std::process::id(), file.as_raw_fd()).into_bytes()
    }

    /// What the monotonic clock has shown last.
    pub(crate) fn last_reading(&self) -> u64 {
        self.clock_word(0).load(Relaxed)
    }

    /// Sets the clocks for the thread that runs next, after how many readings it stops, and how many
    /// nanoseconds each takes.
    pub(crate) fn set_clocks(&self, monotonic: u64, real_time: u64, readings: u64, step: u64) {
        let words = [monotonic, real_time.wrapping_sub(monotonic), readings, step];
        for (index, word) in words.into_iter().enumerate() {
            self.clock_word(index).store(word, Relaxed);
        }
    }

    /// Sets how often the present thread can still read a clock before it stops, and returns how
    /// often it could.
    pub(crate) fn replace_readings(&self, count: u64) -> u64 {
        self.clock_word(READINGS_WORD).swap(count, Relaxed)
    }

    /// Whether the thread has stopped in `clock_gettime` because it had no readings left.
    pub(crate) fn has_refused_reading(&self) -> bool {
        (self.clock_word(READINGS_WORD).load(Relaxed) as i64) < 0
    }

    /// Takes such a thread back to the beginning of the function, which still has its arguments.
    pub(crate) fn repeat_reading(tracee: &mut Tracee) {
        tracee.answer(0);
        tracee.registers_mut().rip -= SYSCALL_OFFSET + SYSCALL_BYTES;
    }

    /// Where on its stack such a thread has the address at which it returns to its program.
    pub(crate) fn return_slot(tracee: &Tracee) -> Option<u64> {
        let libc::user_regs_struct { rip, rsp, .. } = tracee.registers;
        let [caller] = tracee.memory().read_words(rsp).ok()?;
        let code = rip - SYSCALL_OFFSET - SYSCALL_BYTES;
        let [_, (_, gettimeofday), (_, time), (_, end)] = FUNCTIONS;
        // The other two functions call `clock_gettime`, and `time` keeps three words meanwhile.
        let words = match caller.wrapping_sub(code) {
            offset if (gettimeofday..time).contains(&offset) => 1,
            offset if (time..end).contains(&offset) => 4,
            _ => 0,
        };
        Some(rsp + 8 * words)
    }

    /// Sets how often the next thread can read the real time before it stops.
    pub(crate) fn allow_date_readings(&self, count: u64) {
        self.patched.call_once(|| {
            for (offset, code) in COUNTING_PATCHES {
                self.file
                    .write_all_at(code, self.code_offset + offset)
                    .expect("the page has been written before");
            }
        });
        self.clock_word(COUNTDOWN_WORD).store(count, Relaxed);
    }

    pub(crate) fn date_readings_left(&self) -> u64 {
        (self.clock_word(COUNTDOWN_WORD).load(Relaxed) as i64).max(0) as u64
    }

    fn clock_word(&self, index: usize) -> &AtomicU64 {
        self.clock.get_atomic_ref(index * size_of::<u64>()).expect("the word is in the page")
    }

    /// The length of all pages, and where the code begins in them.
    pub(super) fn len_and_code_offset(&self) -> (u64, u64) {
        (self.code_offset + SIZE, self.code_offset)
    }

    pub(super) fn write_scratch(&self, bytes: &[u8]) -> nix::Result<()> {
        if bytes.len() > SCRATCH_BYTES {
            return Err(Errno::E2BIG);
        }
        self.file.write_all_at(bytes, self.code_offset + SCRATCH_OFFSET).or(Err(Errno::ENOMEM))
    }

    /// Has a thread that has not begun its program open the pages. Returns the descriptor.
    pub(super) fn open_in(&self, tracee: &mut Tracee, tracer: &mut Tracer) -> nix::Result<u64> {
        let path = SharedPages::path_of(&self.file);
        // With very many arguments, Linux has mapped nothing below the stack's pointer.
        let on_stack = tracee.registers.rsp;
        let hidden = tracee.memory().read(on_stack, path.len())?;
        tracee.memory().write(on_stack, &path)?;
        let file = errno_result(tracee.open_beyond_limit(tracer, on_stack, libc::O_RDWR))?;
        tracee.memory().write(on_stack, &hidden).map(|()| file)
    }
}
