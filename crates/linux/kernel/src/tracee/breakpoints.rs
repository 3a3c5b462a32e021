//! Writes breakpoints into a process's code, and takes a thread past one.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;

use nix::libc::{self, user_regs_struct};
use nix::sys::ptrace;

use super::{Residents, Stop, Tracee, Tracer};
use crate::PAGE_BYTES;

pub(crate) const INT3: u8 = 0xcc;
const PUSHF: u8 = 0x9c;
const POPF: u8 = 0x9d;
/// The flag that makes the processor trap after each instruction.
pub(super) const TRAP_FLAG: u64 = 0x100;

impl Tracee {
    /// Its memory as a file, through which the tracer can write to protected pages too.
    pub(super) fn memory_file(&self) -> io::Result<File> {
        File::options().read(true).write(true).open(format!("/proc/{}/mem", self.tid))
    }

    /// Changes one byte of code. ptrace writes only whole words. A needless write would give the
    /// process a page of its own.
    pub(super) fn write_code(&self, address: u64, byte: u8) {
        let (word, shift) = ((address & !7) as ptrace::AddressType, address % 8 * 8);
        let change = |old| {
            let new = old & !(0xff << shift) | i64::from(byte) << shift;
            if new == old { Ok(()) } else { ptrace::write(self.tid, word, new) }
        };
        let _ = ptrace::read(self.tid, word).and_then(change);
        if self.memory().read_copy(address).is_some_and(|old| old != byte) {
            Residents::with(|it| it.write_code(&self.space, address, &[byte]));
        }
    }

    /// The addresses are in order.
    pub(crate) fn set_breakpoints(&self, addresses: &[u64]) {
        self.write_code_bytes(&Vec::from_iter(addresses.iter().map(|address| (*address, INT3))));
    }

    /// Each byte comes after its address, and these are in order.
    pub(crate) fn write_code_bytes(&self, bytes: &[(u64, u8)]) {
        let memory = (!bytes.is_empty()).then(|| self.memory_file().ok()).flatten();
        for near in bytes.chunk_by(|one, next| next.0 - one.0 < PAGE_BYTES) {
            let first = near[0].0;
            let last = near[near.len() - 1].0;
            let at_once = || {
                let mut code = self.memory().read(first, (last - first) as usize + 1).ok()?;
                near.iter().for_each(|(address, byte)| code[(address - first) as usize] = *byte);
                memory.as_ref()?.write_all_at(&code, first).ok()?;
                Residents::with(|it| it.write_code(&self.space, first, &code));
                Some(())
            };
            // Some machines forbid such writes to the file.
            if at_once().is_none() {
                near.iter().for_each(|(address, byte)| self.write_code(*address, *byte));
            }
        }
    }

    /// The address of the breakpoint, if one has caused the signal at which the thread has stopped.
    pub(crate) fn breakpoint_address(&self) -> u64 {
        self.registers.rip.wrapping_sub(1)
    }

    /// Whether an `int3` has caused the `SIGTRAP` at which the thread has stopped. A program has
    /// other instructions for that too, and can step through itself.
    pub(crate) fn is_after_int3(&self) -> bool {
        let is_stepping = self.registers.eflags & TRAP_FLAG != 0;
        self.memory().read(self.breakpoint_address(), 1).is_ok_and(|byte| byte == [INT3])
            && (!is_stepping || self.has_hit_breakpoint())
    }

    /// Removes the breakpoint that the thread has hit. `hidden` is the program's own byte.
    pub(crate) fn remove_breakpoint(&mut self, hidden: u8) {
        self.registers_mut().rip -= 1;
        self.write_code(self.registers.rip, hidden);
    }

    /// Carries out the instruction behind the breakpoint that the thread has hit, and keeps that.
    /// The error is another stop, such as that of a bad address.
    /// `write_file` changes the byte in the mapped file, if the breakpoint is there.
    pub(crate) fn step_over(
        &mut self,
        tracer: &mut Tracer,
        hidden: u8,
        write_file: impl Fn(u8),
    ) -> Result<(), Stop> {
        let address = self.breakpoint_address();
        write_file(hidden);
        self.remove_breakpoint(hidden);
        let stepped = self.step(tracer);
        write_file(INT3);
        self.write_code(address, INT3);
        stepped
    }

    /// Carries out one instruction, unless the thread stops for another reason.
    pub(super) fn step(&mut self, tracer: &mut Tracer) -> Result<(), Stop> {
        if let Some(mut counter) = tracer.counter.take() {
            let stepped = self.step_counted(&mut counter, |tracee| tracee.step(tracer));
            tracer.counter = Some(counter);
            return stepped;
        }
        let before = self.registers;
        loop {
            let stop = self.step_resident();
            match stop.unwrap_or_else(|| self.run_to_stop(tracer, |tid| ptrace::step(tid, None))) {
                Stop::Signal(libc::SIGTRAP) if self.is_own_step(&before) => break,
                Stop::Signal(libc::SIGSTOP) => {}
                Stop::Call if self.call_to_place().is_some() => break self.complete_call(tracer),
                stop => return Err(stop),
            }
        }
        self.hide_trap_flag(&before);
        Ok(())
    }

    /// Whether the program would not have got the `SIGTRAP` after a step without that step.
    fn is_own_step(&self, before: &user_regs_struct) -> bool {
        before.eflags & TRAP_FLAG == 0 && !self.has_hit_breakpoint()
    }

    /// `pushf` copies the flag by which the tracer steps, and after `popf` Linux takes that flag
    /// for the program's.
    fn hide_trap_flag(&mut self, before: &user_regs_struct) {
        let memory = self.memory();
        let byte_at = |address| memory.read(address, 1).map_or(0, |byte| byte[0]);
        let user_regs_struct { rip, rsp, eflags, .. } = self.registers;
        if rsp < before.rsp && rip == before.rip + 1 && byte_at(before.rip) == PUSHF {
            let _ = memory.write(rsp + 1, &[byte_at(rsp + 1) & !(TRAP_FLAG >> 8) as u8]);
        }
        if eflags & TRAP_FLAG != 0 && byte_at(before.rip) != POPF {
            self.registers_mut().eflags &= !TRAP_FLAG;
        }
    }

    fn has_hit_breakpoint(&self) -> bool {
        self.try_signal_code() == Ok(libc::SI_KERNEL)
    }
}
