//! Notices a fault in code that a thread runs for the tracer. No program can handle it, and the
//! instruction would fault again for ever. So it ends the process, and with that the run.
//!
//! Such code makes system calls, saves registers or counts instructions. If the fault comes while a
//! checkpoint is restored, the checkpoint is dropped, and the run begins at its start.
//!
//! # Limits
//!
//! A thread makes the tracer's calls at the instruction of its own last system call. A program that
//! calls from generated code, and then unmaps that code, causes such a fault.

use std::fmt;

use nix::libc;
use nix::sys::signal::Signal;

use super::{Stop, Tracee, Tracer};

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct InjectedFault {
    thread_name: String,
    signal: Signal,
    address: u64,
}

impl fmt::Display for InjectedFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let InjectedFault { thread_name, signal, address } = self;
        write!(f, "`{thread_name}` got {signal} at {address:#x}, in code that it ran for quorate")
    }
}

impl std::error::Error for InjectedFault {}

impl Tracee {
    /// Takes a stop in the tracer's code. It returns that, or [`Stop::Gone`] if it was a fault.
    pub(super) fn end_at_fault(&self, tracer: &mut Tracer, stop: Stop) -> Stop {
        let Stop::Signal(number) = stop else { return stop };
        let Some(signal) = Signal::try_from(number).ok().filter(|it| self.is_fault(*it)) else {
            return stop;
        };
        let name = std::fs::read_to_string(format!("/proc/{}/comm", self.tid)).unwrap_or_default();
        let address = nix::sys::ptrace::getregs(self.tid).unwrap_or(self.registers).rip;
        tracer.fault = Some(InjectedFault { thread_name: name.trim_end().into(), signal, address });
        tracer.kill(&[self.tid]);
        Stop::Gone(libc::SIGKILL)
    }

    fn is_fault(&self, signal: Signal) -> bool {
        use Signal::{SIGBUS, SIGFPE, SIGILL, SIGSEGV, SIGSYS, SIGTRAP};
        match signal {
            // Only Linux itself sends signals with a positive code.
            SIGSEGV | SIGBUS | SIGFPE | SIGILL | SIGSYS => self.signal_code() > 0,
            // A program that steps through itself also steps through our code, and gets ahead.
            SIGTRAP => self.signal_code() == libc::SI_KERNEL,
            _ => false,
        }
    }
}
