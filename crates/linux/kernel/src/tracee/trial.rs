//! Tries the facilities of Linux one by one on a child, so that a failure has one cause.
//!
//! A filter or a sandbox may let a call succeed and do nothing. So each trial looks for the effect.
//! `host_check` knows their order, and which trial needs which.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::process::Child;
use std::time::Duration;

use nix::libc;
use nix::sys::ptrace;
use nix::sys::signal::Signal;
use nix::unistd::Pid;
use quorate_resident::Host;
use rustix::fs::{Access, MemfdFlags, access, memfd_create};
use syscalls::Sysno;

use super::launch::{SCRATCH_BELOW_STACK, launch_without_program};
use super::{
    Addresses, MemoryCopies, Residency, SavedProcess, SharedPages, Stop, Tracee, Tracer,
    executable_memfd, first_child, outer_profile,
};
use crate::{PAGE_BYTES, SHELL};

const NAME: &str = "quorate-trial";
/// Each way through it ends in `SIGILL`, unless the thread stops earlier.
#[rustfmt::skip]
const CODE: [u8; 8] = [
    0x90, 0x90,  // nop; nop
    0x0f, 0x0b,  // ud2
    0x0f, 0x31,  // rdtsc
    0x0f, 0x0b,  // ud2
];
const RDTSC_OFFSET: u64 = 4;
/// Any word that memory does not hold by chance.
const PATTERN: u64 = 0x0123_4567_89ab_cdef;
/// On x86-64 a handler without this flag is not entered.
const SA_RESTORER: u64 = 0x0400_0000;
const SIGNAL_SET_BYTES: u64 = 8;

/// What the earlier trials have left for the later ones.
#[derive(Debug)]
pub(crate) struct Trial {
    tracer: Tracer,
    waiting: Option<Child>,
    tracee: Option<Tracee>,
    code_file: Option<File>,
    /// The addresses of [`CODE`] and of free memory in the child.
    code: u64,
    scratch: u64,
}

impl Trial {
    pub(crate) fn new() -> io::Result<Trial> {
        let tracer = Tracer::new(Duration::MAX, u64::MAX, false)?;
        Ok(Trial { tracer, waiting: None, tracee: None, code_file: None, code: 0, scratch: 0 })
    }

    pub(crate) fn find_own_process() -> io::Result<()> {
        let is_own = fs::read_link("/proc/self")? == Path::new(&std::process::id().to_string());
        ensure(is_own, "it has other numbers for the processes")
    }

    pub(crate) fn find_shell() -> io::Result<()> {
        Ok(access(SHELL, Access::EXEC_OK)?)
    }

    pub(crate) fn start_child(&mut self) -> io::Result<()> {
        self.waiting = Some(first_child::spawn(&mut self.tracer, Path::new("/"))?);
        Ok(())
    }

    pub(crate) fn attach(&mut self) -> io::Result<()> {
        let child = self.waiting.as_ref().expect("it was started");
        let tracee = self.tracee.insert(first_child::attach(&mut self.tracer, child)?);
        self.scratch = tracee.registers.rsp - SCRATCH_BELOW_STACK;
        Ok(ptrace::setregs(tracee.tid, tracee.registers)?)
    }

    pub(crate) fn access_memory(&mut self) -> io::Result<()> {
        let memory = self.child().0.memory();
        ensure(memory.write_words(self.scratch, [PATTERN]).is_ok(), "process_vm_writev fails")?;
        ensure(memory.read_words(self.scratch) == Ok([PATTERN]), "process_vm_readv fails")
    }

    pub(crate) fn set_limit(&mut self) -> io::Result<()> {
        ensure(self.child().0.forbid_core_files().is_some(), "the call fails")
    }

    /// This filter stops the child at every call, so that each can be seen to arrive.
    pub(crate) fn install_filter(&mut self) -> io::Result<()> {
        let always_trace = u64::from(libc::SECCOMP_RET_TRACE) << 32 | u64::from(libc::BPF_RET);
        let filter = self.write_words([1, self.scratch + 16, always_trace])?;
        self.execute(Sysno::prctl, &[libc::PR_SET_NO_NEW_PRIVS as u64, 1, 0, 0, 0])?;
        let mode = libc::SECCOMP_MODE_FILTER.into();
        self.execute(Sysno::prctl, &[libc::PR_SET_SECCOMP as u64, mode, filter])?;
        let (tracee, tracer) = self.child();
        // The child has started, so no outer profile refuses this call.
        ensure(tracee.is_heard(tracer, Sysno::execve.id() as u64), "the filter has no effect")
    }

    pub(crate) fn send_message(&mut self) -> io::Result<()> {
        let (tracee, tracer) = self.child();
        tracee.try_message(tracer)
    }

    /// Enters each call that an outer profile has to allow for all plans. Linux carries none out.
    pub(crate) fn enter_host_calls(&mut self) -> io::Result<()> {
        let (tracee, tracer) = self.child();
        if !tracer.has_outer_profile {
            return Ok(());
        }
        // Profiles look at the flags of `clone`.
        tracee.registers_mut().rdi = 0;
        let mut refused = Vec::new();
        for call in outer_profile::untrapped_calls(true) {
            // Once the profile has killed the child, nothing is known of the other calls.
            if tracer.stuck().is_none() && !tracee.is_heard(tracer, call.id() as u64) {
                refused.push(call.name());
            }
        }
        ensure(refused.is_empty(), &format!("a seccomp profile refuses {}", refused.join(", ")))
    }

    pub(crate) fn create_code_file(&mut self) -> io::Result<()> {
        let file = File::from(memfd_create(NAME, MemfdFlags::CLOEXEC)?);
        self.code_file.insert(file).write_all_at(&CODE, 0)
    }

    pub(crate) fn map_code(&mut self) -> io::Result<()> {
        let path = SharedPages::path_of(self.code_file.as_ref().expect("it was created"));
        self.child().0.memory().write(self.scratch, &path)?;
        let file = self.execute(Sysno::open, &[self.scratch, libc::O_RDWR as u64])?;
        let arguments = [0, PAGE_BYTES, libc::PROT_READ as u64, libc::MAP_PRIVATE as u64, file, 0];
        self.code = self.execute(Sysno::mmap, &arguments)?;
        Ok(())
    }

    pub(crate) fn run_code(&mut self) -> io::Result<()> {
        let protection = (libc::PROT_READ | libc::PROT_EXEC) as u64;
        self.execute(Sysno::mprotect, &[self.code, PAGE_BYTES, protection])?;
        let stop = self.run_from(self.code, ptrace::cont)?;
        ensure(stop == Stop::Signal(libc::SIGILL), "the code does not run")
    }

    pub(crate) fn list_mappings(&mut self) -> io::Result<()> {
        let mappings = self.child().0.mappings();
        ensure(mappings.iter().any(|it| it.addresses.start == self.code), "a mapping is not listed")
    }

    pub(crate) fn hit_breakpoint(&mut self) -> io::Result<()> {
        let address = self.code + 1;
        self.child().0.write_code(address, super::INT3);
        let stop = self.run_from(self.code, ptrace::cont)?;
        let is_there = self.child().0.breakpoint_address() == address;
        ensure(stop == Stop::Signal(libc::SIGTRAP) && is_there, "the thread runs past one")
    }

    pub(crate) fn step(&mut self) -> io::Result<()> {
        let stop = self.run_from(self.code, ptrace::step)?;
        let is_at_next = self.child().0.registers.rip == self.code + 1;
        ensure(stop == Stop::Signal(libc::SIGTRAP) && is_at_next, "the thread stops elsewhere")
    }

    /// The breakpoint has changed the page of the code.
    pub(crate) fn find_changed_page(&mut self) -> io::Result<()> {
        let page = self.code..self.code + PAGE_BYTES;
        ensure(self.child().0.private_pages(&page)? == [page.start], "a changed page is not listed")
    }

    pub(crate) fn write_protected_page(&mut self) -> io::Result<()> {
        self.child().0.memory_file()?.write_all_at(&CODE, self.code)
    }

    pub(crate) fn trap_time_stamp(&mut self) -> io::Result<()> {
        self.execute(Sysno::prctl, &[libc::PR_SET_TSC as u64, libc::PR_TSC_SIGSEGV as u64])?;
        let stop = self.run_from(self.code + RDTSC_OFFSET, ptrace::cont)?;
        ensure(stop == Stop::Signal(libc::SIGSEGV), "the instruction does not trap")
    }

    pub(crate) fn enter_handler(&mut self) -> io::Result<()> {
        let signal = Signal::SIGUSR1;
        let handler = self.code + 1;
        let none = self.write_words([0])?;
        self.execute(
            Sysno::rt_sigprocmask,
            &[libc::SIG_SETMASK as u64, none, 0, SIGNAL_SET_BYTES],
        )?;
        let action = self.write_words([handler, SA_RESTORER, handler, 0])?;
        self.execute(Sysno::rt_sigaction, &[signal as u64, action, 0, SIGNAL_SET_BYTES])?;
        let tid = self.child().0.tid;
        self.execute(Sysno::tkill, &[tid.as_raw() as u64, signal as u64])?;
        let stop = self.run_from(self.code, ptrace::cont)?;
        ensure(stop == Stop::Signal(signal as i32), "the signal does not arrive")?;
        ptrace::getsiginfo(tid)?;
        let (tracee, tracer) = self.child();
        tracee.enter_handler(tracer, signal);
        ensure(tracee.registers.rip == handler, "the thread does not stop in its handler")
    }

    /// Linux checks the permission before the format, so an empty file will do.
    pub(crate) fn execute_memory_file(&mut self) -> io::Result<()> {
        let file = executable_memfd(NAME)?;
        let path = self.scratch + 16;
        self.child().0.memory().write(path, &SharedPages::path_of(&file))?;
        let arguments = self.write_words([path, 0])?;
        match self.execute(Sysno::execve, &[path, arguments, 0]) {
            Err(error) if error.raw_os_error() != Some(libc::ENOEXEC) => Err(error),
            _ => Ok(()),
        }
    }

    pub(crate) fn launch_with_own_layout(&mut self) -> io::Result<()> {
        self.launch(true)?;
        // Linux reads the arguments where it believes the stack to be.
        let arguments = self.read_proc("cmdline")?;
        ensure(arguments.starts_with(NAME), "Linux has not taken the addresses over")
    }

    pub(crate) fn launch_with_host_layout(&mut self) -> io::Result<()> {
        self.launch(false)?;
        let flags = i32::from_str_radix(self.read_proc("personality")?.trim(), 16).unwrap_or(0);
        ensure(flags & libc::ADDR_NO_RANDOMIZE != 0, "the call has no effect")
    }

    pub(crate) fn save_and_restore(&mut self) -> io::Result<()> {
        let scratch = self.scratch;
        let (tracee, tracer) = self.child();
        let stack = tracee.registers.rsp;
        tracee.memory().write_words(stack, [PATTERN])?;
        let threads = std::slice::from_mut(tracee);
        let copies = &mut MemoryCopies::default();
        let mut saved = SavedProcess::of(threads, tracer, scratch, copies, |_| true)?;
        tracee.memory().write_words(stack, [0])?;
        let restored = saved.restore(tracer, &mut MemoryCopies::default())?;
        ensure(restored[0].memory().read_words(stack) == Ok([PATTERN]), "the copy differs")
    }

    /// Has a program make calls until it is resident, and one more.
    pub(crate) fn make_resident(&mut self) -> io::Result<()> {
        const MAX_CALLS: usize = 10_000;
        ensure(!self.tracer.has_outer_profile, "a seccomp profile could forbid it")?;
        drop(Host::claim()?);
        let _pages = self.launch(true)?;
        let (tracee, tracer) = self.child();
        let residency = Residency::default();
        tracer.allow_residents(&residency);
        for _ in 0..MAX_CALLS {
            tracee.registers_mut().rip = tracee.syscall_at;
            tracee.answer(Sysno::getpid.id().into());
            ensure(tracee.resume(tracer, &mut |_| 0) == Stop::Call, "a call does not stop it")?;
            if residency.was_used() {
                return Ok(());
            }
        }
        Err(io::Error::other("its memory cannot be copied"))
    }

    /// Starts a program as a run does, up to its first instruction: the shell, which mostly has a
    /// loader to move, or else the waiting program once more.
    fn launch(&mut self, hides_host: bool) -> io::Result<SharedPages> {
        let path = if Trial::find_shell().is_ok() { SHELL } else { "/proc/self/exe" };
        let tracer = &mut self.tracer;
        tracer.hides_host = hides_host;
        let tracee = self.tracee.insert(launch_without_program(tracer)?.0);
        let arguments =
            tracee.write_arguments(tracer, path.as_bytes(), vec![NAME.into()], vec![])?;
        let stop = tracee.begin(tracer, Sysno::execve, &arguments);
        if !matches!(stop, Stop::Exec(_)) {
            return Err(io::Error::from_raw_os_error(-tracee.result(stop) as i32));
        }
        let pages = SharedPages::new(hides_host)?;
        self.scratch = tracee.prepare_program(
            tracer,
            &pages,
            &Default::default(),
            Addresses::of_machine(0),
        )?;
        Ok(pages)
    }

    fn child(&mut self) -> (&mut Tracee, &mut Tracer) {
        (self.tracee.as_mut().expect("an earlier trial has attached to it"), &mut self.tracer)
    }

    fn execute(&mut self, call: Sysno, arguments: &[u64]) -> io::Result<u64> {
        let (tracee, tracer) = self.child();
        tracee.try_execute(tracer, call, arguments)
    }

    /// Returns their address in the child.
    fn write_words<const N: usize>(&mut self, words: [u64; N]) -> io::Result<u64> {
        self.child().0.memory().write_words(self.scratch, words)?;
        Ok(self.scratch)
    }

    fn read_proc(&mut self, file: &str) -> io::Result<String> {
        fs::read_to_string(format!("/proc/{}/{file}", self.child().0.tid))
    }

    /// A run takes a failed request for the thread's end, and would wait for that.
    fn run_from(
        &mut self,
        address: u64,
        request: fn(Pid, Option<Signal>) -> nix::Result<()>,
    ) -> io::Result<Stop> {
        let (tracee, tracer) = self.child();
        tracee.answer(0);
        tracee.registers.rip = address;
        ptrace::setregs(tracee.tid, tracee.registers)?;
        request(tracee.tid, None)?;
        let stop = tracer.wait_only_for(tracee.tid);
        tracee.registers = ptrace::getregs(tracee.tid)?;
        Ok(stop)
    }
}

fn ensure(holds: bool, otherwise: &str) -> io::Result<()> {
    if holds { Ok(()) } else { Err(io::Error::other(otherwise)) }
}
