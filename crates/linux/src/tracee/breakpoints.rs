//! Writes breakpoints into a process's code, and takes a thread past one.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;

use nix::libc;
use nix::sys::ptrace;

use super::{Stop, Tracee, Tracer};
use crate::PAGE_BYTES;

pub(crate) const INT3: u8 = 0xcc;

impl Tracee {
    /// Its memory as a file, through which the tracer can write to protected pages too.
    pub(super) fn memory_file(&self) -> io::Result<File> {
        File::options().read(true).write(true).open(format!("/proc/{}/mem", self.tid))
    }

    /// Changes one byte of code. ptrace writes only whole words.
    pub(super) fn write_code(&self, address: u64, byte: u8) {
        let (word, shift) = ((address & !7) as ptrace::AddressType, address % 8 * 8);
        let change =
            |old| ptrace::write(self.tid, word, old & !(0xff << shift) | i64::from(byte) << shift);
        let _ = ptrace::read(self.tid, word).and_then(change);
    }

    /// The addresses are in order.
    pub(crate) fn set_breakpoints(&self, addresses: &[u64]) {
        let memory = (!addresses.is_empty()).then(|| self.memory_file().ok()).flatten();
        for near in addresses.chunk_by(|one, next| next - one < PAGE_BYTES) {
            let at_once = || {
                let mut code = self
                    .memory()
                    .read(near[0], (near[near.len() - 1] - near[0]) as usize + 1)
                    .ok()?;
                near.iter().for_each(|address| code[(address - near[0]) as usize] = INT3);
                memory.as_ref()?.write_all_at(&code, near[0]).ok()
            };
            // Some machines forbid such writes to the file.
            if at_once().is_none() {
                near.iter().for_each(|address| self.write_code(*address, INT3));
            }
        }
    }

    /// The address of the breakpoint, if one has caused the signal at which the thread has stopped.
    pub(crate) fn breakpoint_address(&self) -> u64 {
        self.registers.rip.wrapping_sub(1)
    }

    /// Removes the breakpoint that the thread has hit. `hidden` is the program's own byte.
    pub(crate) fn remove_breakpoint(&mut self, hidden: u8) {
        self.registers_mut().rip -= 1;
        self.write_code(self.registers.rip, hidden);
    }

    /// Carries out the instruction behind the breakpoint that the thread has hit, and keeps that.
    /// The error is another stop, such as that of a bad address.
    pub(crate) fn step_over(&mut self, tracer: &mut Tracer, hidden: u8) -> Result<(), Stop> {
        let address = self.breakpoint_address();
        self.remove_breakpoint(hidden);
        let stepped = self.step(tracer);
        self.write_code(address, INT3);
        stepped
    }

    /// Carries out one instruction, unless the thread stops for another reason.
    pub(super) fn step(&mut self, tracer: &mut Tracer) -> Result<(), Stop> {
        loop {
            match self.run_to_stop(tracer, |tid| ptrace::step(tid, None)) {
                Stop::Signal(libc::SIGTRAP) if !self.has_hit_breakpoint() => return Ok(()),
                Stop::Signal(libc::SIGSTOP) => {}
                stop => return Err(stop),
            }
        }
    }

    fn has_hit_breakpoint(&self) -> bool {
        ptrace::getsiginfo(self.tid).is_ok_and(|info| info.si_code == libc::SI_KERNEL)
    }
}
