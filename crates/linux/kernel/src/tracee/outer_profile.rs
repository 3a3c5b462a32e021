//! Hears the calls that a seccomp profile around quorate refuses, as that of a container does.
//!
//! Programs inherit the profile. Of several filters the strictest answer wins, and the order is:
//! kill, trap, fail with an error, stop for the tracer, allow. So a call that the profile fails, such
//! as `clone3`, would never stop, and the run would differ from one on another host.
//!
//! Under a profile a second filter of ours therefore traps the calls that Linux never has to carry
//! out. The tracer turns each `SIGSYS` into the usual stop, and nothing above it can tell.
//!
//! Nothing outranks a kill, so a profile that kills a program aborts the run. Hooks send their
//! messages as calls of `getpid`, which every profile allows, and under a profile each command
//! first sends a trial message. The libraries for the host's layout use numbers that Linux lacks, which
//! the trap catches.

use std::io;

use nix::libc::{self, user_regs_struct};
use nix::sys::ptrace;
use quorate_hooks::protocol::{CARRIER, HAS_HOOKS, in_carrier};
use seccompiler::SeccompAction;
use syscalls::Sysno;

use super::filter::{self, Rules};
use super::{NO_CALL, NO_RESULT_YET, SYSCALL_BYTES, Stop, Tracee, Tracer};

/// The `si_code` of a filter's trap.
const SYS_SECCOMP: i32 = 1;

/// Profiles refuse a `clone` with one of these, and so does the simulation.
pub(crate) const NAMESPACE_FLAGS: i32 = libc::CLONE_NEWNS
    | libc::CLONE_NEWCGROUP
    | libc::CLONE_NEWUTS
    | libc::CLONE_NEWIPC
    | libc::CLONE_NEWUSER
    | libc::CLONE_NEWPID
    | libc::CLONE_NEWNET;

/// The calls that Linux may have to carry out, for a program or for the tracer.
#[rustfmt::skip]
const HOST_CALLS: &[Sysno] = {
    use Sysno::*;
    &[
        // Memory
        brk, madvise, mmap, mprotect, mremap, msync, munmap,
        // Processes and signals
        arch_prctl, chdir, clone, execve, execveat, exit, getpid, prctl, rt_sigaction,
        rt_sigprocmask, rt_sigreturn, sigaltstack, tkill,
        // Descriptors, and the host's files
        close, dup, dup2, dup3, eventfd2, fcntl, ioctl, lseek, open, openat, pread64, preadv,
        preadv2, read, readv,
        // Linux finds the error of these for a descriptor that is not simulated.
        accept, accept4, bind, connect, epoll_ctl, fallocate, ftruncate, getdents64, getpeername,
        getsockname, getsockopt, inotify_add_watch, inotify_rm_watch, listen, pwrite64, pwritev,
        pwritev2, recvfrom, recvmmsg, recvmsg, sendmmsg, sendmsg, sendto, setsockopt, shutdown,
        signalfd, signalfd4, sync_file_range, timerfd_gettime, timerfd_settime, write, writev,
    ]
};

/// Without `hides_host` it carries out these too.
const FORMER_HOST_CALLS: &[Sysno] = {
    use Sysno::*;
    &[membarrier, mincore, pkey_mprotect, sched_get_priority_max, sched_get_priority_min]
};

/// A trap costs a second stop. These calls are frequent, and so basic that every profile allows them.
#[rustfmt::skip]
const FREQUENT_CALLS: &[Sysno] = {
    use Sysno::*;
    &[
        access, clock_gettime, clock_nanosleep, epoll_pwait, epoll_wait, fstat, futex, getcpu,
        getrandom, gettid, gettimeofday, lstat, nanosleep, newfstatat, poll, ppoll, pselect6,
        readlink, sched_yield, select, stat, tgkill, time, wait4,
    ]
};

/// Whether the calling thread has a seccomp filter. In doubt it has: that only costs some stops.
pub(super) fn is_present() -> bool {
    let status = std::fs::read_to_string("/proc/thread-self/status").unwrap_or_default();
    !status.contains("\nSeccomp:\t0\n")
}

/// Whether Linux can carry out this call under a profile too.
pub(crate) fn can_reach_host(call: Sysno) -> bool {
    HOST_CALLS.contains(&call) || FORMER_HOST_CALLS.contains(&call)
}

/// The calls that a profile has to allow.
pub(super) fn untrapped_calls(hides_host: bool) -> Vec<Sysno> {
    let former = if hides_host { &[] } else { FORMER_HOST_CALLS };
    [HOST_CALLS, FREQUENT_CALLS, former].concat()
}

fn trapping_filter(hides_host: bool) -> Vec<u8> {
    let untrapped = untrapped_calls(hides_host);
    let mut rules = Rules::from_iter(untrapped.into_iter().map(|call| (call, Vec::new())));
    rules.insert(Sysno::clone, vec![filter::has_bits(0, NAMESPACE_FLAGS, 0)]);
    filter::encode(&filter::compile(rules, SeccompAction::Allow, SeccompAction::Trap))
}

impl Tracee {
    /// Adds the trapping filter to a thread that has the usual one.
    pub(super) fn outrank_profile(&mut self, tracer: &mut Tracer) -> io::Result<()> {
        self.try_message(tracer)?;
        let bytes = trapping_filter(tracer.hides_host);
        let scratch = self.allocate(tracer, 16 + bytes.len() as u64)?;
        Ok(self.add_filter(tracer, scratch, &bytes)?)
    }

    /// Makes the thread send a message as a hook does, and fails unless that arrives.
    pub(crate) fn try_message(&mut self, tracer: &mut Tracer) -> io::Result<()> {
        match self.is_heard(tracer, in_carrier(HAS_HOOKS)) {
            true => Ok(()),
            false => Err(io::Error::other(
                "a seccomp profile refuses getpid, in which hooks and assertions send their messages",
            )),
        }
    }

    /// Makes the thread enter a call, and says whether the filter stops it there with all of `rax`.
    pub(super) fn is_heard(&mut self, tracer: &mut Tracer, rax: u64) -> bool {
        self.leave_call(tracer);
        let own = self.registers;
        self.registers.rip = self.syscall_at;
        self.answer(rax as i64);
        // The first stop is the call's beginning. The second is its end, if it was not heard.
        let mut stops =
            std::iter::repeat_with(|| self.run_to_stop(tracer, |tid| ptrace::syscall(tid, None)))
                .filter(|stop| *stop != Stop::Signal(libc::SIGSTOP));
        let is_heard = stops.nth(1) == Some(Stop::Call) && self.number == rax;
        *self.registers_mut() = user_regs_struct { orig_rax: NO_CALL, ..own };
        is_heard
    }

    pub(super) fn is_trapped_call(&self, stop: Stop) -> bool {
        stop == Stop::Signal(libc::SIGSYS) && self.signal_code() == SYS_SECCOMP
    }

    /// Takes a thread from a trap to the stop that its call would have had without a profile. It
    /// enters a call that is known to stop, and there gets its own registers back.
    pub(super) fn enter_trapped_call(&mut self, tracer: &mut Tracer) -> Stop {
        let rip = self.registers.rip - SYSCALL_BYTES;
        let entering = user_regs_struct { rip, rax: CARRIER, orig_rax: NO_CALL, ..self.registers };
        self.registers_mut().rax = NO_RESULT_YET;
        // If a request fails, the thread was killed, which the wait reports.
        let _ = ptrace::setregs(self.tid, entering);
        loop {
            let _ = ptrace::cont(self.tid, None);
            match tracer.wait_only_for(self.tid) {
                // The watchdog's signal may be pending, or that of a single step.
                Stop::Signal(libc::SIGSTOP | libc::SIGTRAP) => {}
                stop => return stop,
            }
        }
    }
}
