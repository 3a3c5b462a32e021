//! Watches the calls that the seccomp filter lets pass. The stops for that do not end a turn.

use nix::libc;
use nix::sys::ptrace;

use super::{NO_CALL, Stop, Tracee, Tracer};

#[derive(Clone, Copy, Debug)]
pub(crate) struct UntracedCall {
    pub(crate) number: u64,
    pub(crate) arguments: [u64; 6],
    pub(crate) result: i64,
}

impl Tracee {
    /// Runs to the next stop, and adds the calls on the way to the tracer's list, if it has one.
    pub(super) fn run_past_untraced_calls(&mut self, tracer: &mut Tracer) -> Stop {
        if tracer.untraced_calls.is_none() {
            let stop = self.run_resident(tracer);
            return stop.unwrap_or_else(|| self.run_to_stop(tracer, |tid| ptrace::cont(tid, None)));
        }
        let mut is_in_call = false;
        loop {
            let stop = self.run_to_stop(tracer, |tid| ptrace::syscall(tid, None));
            if stop != Stop::CallBoundary {
                return stop;
            }
            let number = self.registers.orig_rax;
            let result = self.registers.rax as i64;
            if std::mem::take(&mut is_in_call) {
                let call = UntracedCall { number, arguments: self.call().1, result };
                // A trap leaves the call's number as its result, and its stop is still to come.
                if result as u64 != number {
                    tracer.untraced_calls.get_or_insert_default().push(call);
                }
            } else {
                // The first stop may be the end of an answered call. Each call begins with this error.
                is_in_call = number != NO_CALL && result == -i64::from(libc::ENOSYS);
            }
        }
    }
}
