//! Leaves a process as Linux has laid it out, and makes the host's vDSO jump to our code. A plan
//! without `hides_host` has this layout. It repeats only on one kernel, and without random addresses.

use nix::errno::Errno;
use nix::libc;
use nix::sys::ptrace;
use syscalls::Sysno;

use super::initial_stack::{AuxiliaryValues, auxiliary_value};
use super::vdso::{CLOCK_OFFSET, FUNCTIONS, GETRANDOM};
use super::{SharedPages, Tracee, Tracer, errno_result};

/// The vDSO has at least these bytes, among them its symbols and a `syscall`.
const VDSO_BYTES: usize = 4096;

/// The vDSO that Linux has given a new program.
pub(super) struct HostVdso {
    address: u64,
    image: Vec<u8>,
}

impl HostVdso {
    pub(super) fn of(tracee: &Tracee) -> nix::Result<HostVdso> {
        let memory = tracee.memory();
        let address = auxiliary_value(memory, tracee.registers.rsp, libc::AT_SYSINFO_EHDR)?;
        let image =
            memory.read(address, 2 * VDSO_BYTES).or_else(|_| memory.read(address, VDSO_BYTES))?;
        Ok(HostVdso { address, image })
    }

    pub(super) fn syscall_address(&self) -> nix::Result<u64> {
        let offset = memchr::memmem::find(&self.image, &[0x0f, 0x05]).ok_or(Errno::ENOEXEC)?;
        Ok(self.address + offset as u64)
    }
}

/// Returns the address of the shared pages' code.
pub(super) fn adapt(
    tracee: &mut Tracee,
    tracer: &mut Tracer,
    pages: &SharedPages,
    vdso: &HostVdso,
    values: &AuxiliaryValues,
) -> nix::Result<u64> {
    let memory = tracee.memory();
    memory
        .write(auxiliary_value(memory, tracee.registers.rsp, libc::AT_RANDOM)?, &values.random)?;
    tracee.replace_ids(values.ids)?;
    let file = pages.open_in(tracee, tracer)?;
    let mut execute =
        |call, arguments: &[u64]| errno_result(tracee.execute(tracer, call, arguments));
    let (len, _) = pages.len_and_code_offset();
    let read_write = (libc::PROT_READ | libc::PROT_WRITE) as u64;
    let code = execute(Sysno::mmap, &[0, len, read_write, libc::MAP_SHARED as u64, file, 0])?;
    execute(Sysno::mprotect, &[code, CLOCK_OFFSET, (libc::PROT_READ | libc::PROT_EXEC) as u64])?;
    execute(Sysno::close, &[file])?;
    execute(Sysno::prctl, &[libc::PR_SET_TSC as u64, libc::PR_TSC_SIGSEGV as u64])?;
    for (name, offset) in FUNCTIONS.into_iter().chain([GETRANDOM]) {
        if let Some(entry) = symbol(&vdso.image, name) {
            jump(tracee, vdso.address + entry, code + offset)?;
        }
    }
    Ok(code)
}

/// The offset of a function in the image of the vDSO, by the ELF file's dynamic section.
fn symbol(image: &[u8], name: &str) -> Option<u64> {
    const DYNAMIC: u32 = 2;
    const STRINGS: u64 = 5;
    const SYMBOLS: u64 = 6;
    const SYMBOL_BYTES: usize = 24;
    let word = |at: u64| Some(u64::from_le_bytes(*image.get(at as usize..)?.first_chunk()?));
    let mut segments = (0..u64::from(word(56)? as u16)).map(|number| Some(word(32)? + 56 * number));
    let dynamic =
        segments.find(|at| at.and_then(word).map(|kind| kind as u32) == Some(DYNAMIC))??;
    let table = |tag| {
        let mut entries = (word(dynamic + 8)?..).step_by(16).take_while(|at| word(*at) > Some(0));
        word(entries.find(|at| word(*at) == Some(tag))? + 8)
    };
    let (symbols, strings) = (table(SYMBOLS)?, table(STRINGS)?);
    let wanted = [name.as_bytes(), &[0]].concat();
    let is_named = |at: &u64| {
        let text =
            word(*at).and_then(|name| image.get((strings + (name & 0xffff_ffff)) as usize..));
        text.is_some_and(|text| text.starts_with(&wanted))
    };
    // The strings follow the symbols.
    word((symbols..strings).step_by(SYMBOL_BYTES).find(is_named)? + 8)
}

/// Overwrites the first five bytes of a function with a jump.
fn jump(tracee: &Tracee, from: u64, to: u64) -> nix::Result<()> {
    let distance = i32::try_from(to.wrapping_sub(from + 5) as i64).map_err(|_| Errno::ERANGE)?;
    let [old] = tracee.memory().read_words(from)?;
    let new = old & !0xff_ffff_ffff | u64::from(distance as u32) << 8 | 0xe9;
    ptrace::write(tracee.tid, from as ptrace::AddressType, new as i64)
}
