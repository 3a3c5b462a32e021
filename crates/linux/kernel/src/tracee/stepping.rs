//! Moves a thread for a debugger or a counter, and undoes what its program could notice of that.

use std::collections::BTreeSet;

use iced_x86::{Decoder, DecoderOptions, Instruction};
use nix::libc;
use nix::sys::ptrace;
use syscalls::Sysno;

use super::breakpoints::INT3;
use super::{Stop, Tracee, Tracer};

const MAX_INSTRUCTION_BYTES: usize = 15;

impl Tracee {
    /// Takes the thread out of its system call, so that its next step is an instruction.
    pub(crate) fn leave_call(&mut self, tracer: &mut Tracer) {
        self.complete_call(tracer);
        if self.is_before_call {
            self.execute(tracer, Sysno::getpid, &[]);
        }
    }

    /// Like [`Tracee::resume`], but succeeds when the thread arrives at one of these addresses. The
    /// breakpoints are there only meanwhile, so no child and no checkpoint inherits them.
    pub(crate) fn resume_until(
        &mut self,
        tracer: &mut Tracer,
        addresses: &BTreeSet<u64>,
        choose: &mut dyn FnMut(u64) -> u64,
    ) -> Result<(), Stop> {
        let memory = self.memory();
        let byte_at = |address: u64| Some(memory.read(address, 1).ok()?[0]);
        let hidden = Vec::from_iter(addresses.iter().filter_map(|at| Some((*at, byte_at(*at)?))));
        hidden.iter().for_each(|(at, _)| self.write_code(*at, INT3));
        let stop = self.resume(tracer, choose);
        // A compiler in the program may have put other code there.
        let left = hidden.iter().filter(|(at, _)| byte_at(*at) == Some(INT3));
        left.for_each(|(at, byte)| self.write_code(*at, *byte));
        if stop != Stop::Signal(libc::SIGTRAP) || !addresses.contains(&self.breakpoint_address()) {
            return Err(stop);
        }
        self.registers_mut().rip -= 1;
        Ok(())
    }

    /// Carries out one instruction with all its repetitions.
    pub(crate) fn step_instruction(&mut self, tracer: &mut Tracer) -> Result<(), Stop> {
        if let Some(mut counter) = tracer.counter.take() {
            let stepped = match counter.budget {
                0 => Ok(()),
                _ => self.step_counted(&mut counter, |tracee| tracee.step_instruction(tracer)),
            };
            let has_budget = tracer.counter.insert(counter).budget > 0;
            return stepped.and(if has_budget { Ok(()) } else { Err(Stop::Preempted) });
        }
        tracer.watchdog.restart();
        let at = self.registers.rip;
        // `pushf` and `syscall` would keep a copy of the flag that makes the processor step.
        let len = match self.memory().read(at, 2).as_deref() {
            Ok([0x9c, _]) => Some(1),
            Ok([0x66, 0x9c] | [0x0f, 0x05]) => Some(2),
            _ => None,
        };
        if let Some(len) = len {
            return self.resume_until(tracer, &[at + len].into(), &mut |_| 0);
        }
        self.step(tracer)?;
        if self.registers.rip != at {
            return Ok(());
        }
        let instruction = self.next_instruction();
        match instruction.has_rep_prefix() || instruction.has_repne_prefix() {
            true => self.resume_until(tracer, &[instruction.next_ip()].into(), &mut |_| 0),
            false => Ok(()),
        }
    }

    /// It is invalid if the thread's code cannot be read.
    pub(super) fn next_instruction(&self) -> Instruction {
        let at = self.registers.rip;
        let code = self.memory().read_mapped(&[(at, MAX_INSTRUCTION_BYTES)]).unwrap_or_default();
        Decoder::with_ip(64, &code, at, DecoderOptions::NONE).decode()
    }

    /// The registers of the x87 and of SSE, as `fxsave` stores them. The thread saves them itself,
    /// since with musl `nix` has no safe way to read them. `is_at_trap` says that it has stopped at
    /// a signal which it has yet to get.
    pub(crate) fn vector_registers(
        &mut self,
        tracer: &mut Tracer,
        scratch: u64,
        is_at_trap: bool,
    ) -> Option<Vec<u8>> {
        let before = self.clone();
        let trap = ptrace::getsiginfo(self.tid).ok().filter(|_| is_at_trap);
        let state = self.save_state(tracer, scratch);
        if let Some(trap) = trap {
            self.stop_at_signal(tracer, &trap);
        }
        self.become_like(&before, tracer);
        state.ok()
    }

    /// Brings the thread back to a signal that it has lost by running.
    pub(super) fn stop_at_signal(&mut self, tracer: &mut Tracer, info: &libc::siginfo_t) {
        self.execute(tracer, Sysno::tkill, &[self.tid.as_raw() as u64, info.si_signo as u64]);
        self.run_to_stop(tracer, |tid| ptrace::cont(tid, None));
        let _ = ptrace::setsiginfo(self.tid, info);
    }
}
