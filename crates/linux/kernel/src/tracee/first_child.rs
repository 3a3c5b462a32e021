//! Starts the process that becomes a command, and stops it under ptrace.
//!
//! A child that prepares itself between `fork` and `exec` would take unsafe code. So the child runs a
//! program that only waits, and the tracer makes it carry out the preparing calls. That program is
//! our own: a host may have no shell, and the running executable may not be quorate's.
//!
//! If the host executes no file in memory, `/bin/sh` does the waiting. The child drops what it has
//! inherited from quorate's caller, such as descriptors, soft limits and the personality. Its
//! umask, priority and ignored signals do not matter, because programs see only simulated ones.

use std::io::{self, Write as _};
use std::os::fd::AsRawFd as _;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use nix::libc;
use nix::sys::ptrace::{self, Options};
use nix::unistd::Pid;
use syscalls::Sysno;

use super::{SYSCALL_BYTES, Stop, Tracee, Tracer, executable_memfd};
use crate::{SHELL, shared_object};

/// It ends when its input does, and so does not outlive a tracer that fails to attach.
#[rustfmt::skip]
const WAITING_CODE: [u8; 21] = [
    0x31, 0xff,                    // xor  edi, edi
    0x48, 0x89, 0xe6,              // mov  rsi, rsp
    0xba, 0x01, 0x00, 0x00, 0x00,  // mov  edx, 1
    0x31, 0xc0, 0x0f, 0x05,        // xor  eax, eax; syscall    read
    0xb8, 0x3c, 0x00, 0x00, 0x00,  // mov  eax, SYS_exit
    0x0f, 0x05,                    // syscall
];

/// The child waits for as long as the result is kept.
pub(super) fn spawn(tracer: &mut Tracer, directory: &Path) -> io::Result<Child> {
    quorate_resident::allow_counter();
    // Some hosts execute no file in memory.
    let child = spawn_own_program(directory)
        .or_else(|_| spawn_in(directory, Command::new(SHELL).args(["-c", "read -r line"])))?;
    tracer.adopt(Pid::from_raw(child.id() as i32));
    Ok(child)
}

fn spawn_own_program(directory: &Path) -> io::Result<Child> {
    let mut file = executable_memfd("quorate-launch")?;
    file.write_all(&shared_object::program(&WAITING_CODE))?;
    spawn_in(directory, &mut Command::new(format!("/proc/self/fd/{}", file.as_raw_fd())))
}

fn spawn_in(directory: &Path, command: &mut Command) -> io::Result<Child> {
    command
        .env_clear()
        .current_dir(directory)
        // ^C at the terminal is for the campaign alone.
        .process_group(0)
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
}

/// Stops the child before its next system call. Any will do, since its own code never goes on.
pub(super) fn attach(tracer: &mut Tracer, child: &Child) -> nix::Result<Tracee> {
    let tid = Pid::from_raw(child.id() as i32);
    let options = Options::PTRACE_O_TRACESECCOMP
        | Options::PTRACE_O_TRACESYSGOOD
        | Options::PTRACE_O_TRACECLONE
        | Options::PTRACE_O_TRACEFORK
        | Options::PTRACE_O_TRACEVFORK
        | Options::PTRACE_O_TRACEEXEC
        // Whatever ends the tracer ends the programs.
        | Options::PTRACE_O_EXITKILL;
    ptrace::seize(tid, options)?;
    ptrace::interrupt(tid)?;
    loop {
        let stop = tracer.wait_for(tid);
        let mut tracee = Tracee::stopped(tid, 0)?;
        let begins = tracee.registers.rax as i64 == -i64::from(libc::ENOSYS);
        if stop == Stop::CallBoundary && begins {
            tracee.is_before_call = true;
            tracee.is_filtered = false;
            tracee.syscall_at = tracee.registers.rip - SYSCALL_BYTES;
            return Ok(tracee);
        }
        ptrace::syscall(tid, None)?;
    }
}

/// Takes from the child what it has from quorate's caller, and what a program could notice. Its
/// umask, priority and ignored signals can stay, since programs see only simulated ones.
pub(super) fn reset_inherited_state(child: &mut Tracee, tracer: &mut Tracer) -> io::Result<()> {
    for number in child.descriptors()? {
        if number > libc::STDERR_FILENO as u32 {
            child.try_execute(tracer, Sysno::close, &[number.into()])?;
        }
    }
    if !tracer.hides_host {
        return Ok(());
    }
    for resource in [libc::RLIMIT_AS, libc::RLIMIT_DATA] {
        child.set_limit(resource as _, u64::MAX).ok_or(io::ErrorKind::PermissionDenied)?;
    }
    // These two may be refused. A profile that locks the personality locks the usual one, and huge
    // pages only change how much memory a machine takes.
    if has_personality(child) {
        child.execute(tracer, Sysno::personality, &[0]);
    }
    child.execute(tracer, Sysno::prctl, &[libc::PR_SET_THP_DISABLE as u64, 1, 0, 0, 0]);
    Ok(())
}

fn has_personality(child: &Tracee) -> bool {
    let flags = std::fs::read_to_string(format!("/proc/{}/personality", child.tid));
    !flags.is_ok_and(|it| it.trim() == "00000000")
}
