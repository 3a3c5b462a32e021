//! New threads, new processes and new programs.

use std::fs::File;
use std::path::Path;
use std::time::Duration;

use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::libc;
use nix::sched::CloneFlags;
use syscalls::Sysno;

use super::executables::{self, Executable, Program};
use super::paths::{At, enter_in_linux, host_argument};
use super::{descriptors, hook_library, pidfd};
use crate::kernel::Execution;
use crate::kernel::credentials::{Credentials, ProgramIds};
use crate::kernel::ids::ProcessId;
use crate::kernel::limits;
use crate::kernel::scheduler::WaitKey;
use crate::supervisor::answer::{
    Answer, NoResult, OnSignal, block, fail, linux_answer, require, unsupported,
};
use crate::supervisor::arguments::Ptr;
use crate::supervisor::call::Call;
use crate::tracee::{NAMESPACE_FLAGS, SharedPages, Stop};

/// For all machines together. Each is a real thread of the host.
const MAX_THREADS: usize = 2048;
const MAX_BUSY_MILLISECONDS: u32 = 10_000;
/// The flags that the kernel carries out itself, since they concern ids and waiting.
const SIMULATED_FLAGS: i32 = libc::CLONE_PARENT_SETTID
    | libc::CLONE_CHILD_SETTID
    | libc::CLONE_CHILD_CLEARTID
    | libc::CLONE_PIDFD
    | libc::CLONE_VFORK
    | libc::CLONE_UNTRACED;

pub(super) fn fork(call: &mut Call<'_>, flags: CloneFlags) -> Answer {
    clone(call, flags | CloneFlags::from_bits_retain(libc::SIGCHLD), 0, Ptr::at(0), Ptr::at(0), 0)
}

pub(super) fn clone(
    call: &mut Call<'_>,
    flags: CloneFlags,
    stack: u64,
    parent_word: Ptr<u32>,
    child_word: Ptr<u32>,
    tls: u64,
) -> Answer {
    if call.is_retry {
        return wait_in_vfork(call);
    }
    let has = |flag: i32| flags.bits() & flag != 0;
    let is_thread = has(libc::CLONE_THREAD);
    if call.kernel.processes.count() >= MAX_THREADS {
        return Err(NoResult::Refused {
            action: format!(
                "starts another thread or process, and the run has {MAX_THREADS} already"
            ),
            remedy: "tell it to use fewer, or look for a loop that starts them and never waits for them",
        });
    } else if has(NAMESPACE_FLAGS) {
        return unsupported("clone with a new namespace", Errno::EPERM);
    } else if has(libc::CLONE_PIDFD) && has(libc::CLONE_THREAD | libc::CLONE_PARENT_SETTID) {
        return fail(Errno::EINVAL);
    } else if is_thread != has(libc::CLONE_FILES) {
        return unsupported("clone with only one of CLONE_FILES and CLONE_THREAD", Errno::EINVAL);
    }
    require_room_for_thread(call)?;
    if has(libc::CLONE_PIDFD) {
        call.require_free_descriptors(1)?;
        call.store(parent_word, call.load(parent_word)?)?;
    }
    if !is_thread {
        call.close_spares();
    }
    // Each process becomes a child of the tracer, so that Linux sends no program a signal.
    let real_flags = (flags.bits() & !SIMULATED_FLAGS | libc::CLONE_PARENT) as u32;
    let (parent, tracer) = call.tracees.get(call.thread);
    let tid = match parent.begin(tracer, Sysno::clone, &[real_flags.into(), stack, 0, 0, tls]) {
        Stop::Spawned(tid) => tid,
        stop => return failure_of_clone(parent.result(stop)),
    };
    parent.finish(tracer);
    let mut tracee = parent.child(tracer, tid)?;
    let child = if is_thread {
        call.kernel.add_thread(call.process)
    } else {
        let process = call.kernel.fork(call.process, has(libc::CLONE_VM));
        call.kernel.processes[process].suspends_parent = has(libc::CLONE_VFORK);
        let [old, new] = [call.process, process].map(|it| call.kernel.processes[it].address_space);
        call.tracees.breakpoints.fork(old, new);
        // The calls that have set these numbers aside do not wait in the child.
        for number in call.kernel.reserved_descriptors(call.process) {
            tracee.execute(&mut call.tracees.tracer, Sysno::close, &[number.into()]);
        }
        process.first_thread()
    };
    let (child_memory, scratch) = (tracee.memory(), call.tracees[call.thread].scratch);
    call.tracees.add(child, tracee, scratch);
    call.kernel.processes[child].mask = call.kernel.processes[call.thread].mask;
    let pid = call.pid_of(child.0);
    // The child exists, so Linux passes over bad addresses for its id.
    if has(libc::CLONE_PARENT_SETTID) {
        let _ = call.store(parent_word, pid);
    }
    if has(libc::CLONE_PIDFD) {
        let fd = pidfd::open(call, pid as i32, OFlag::empty())?;
        call.store(parent_word, fd as u32)?;
    }
    if has(libc::CLONE_CHILD_SETTID) {
        let _ = child_memory.write(child_word.address, &pid.to_le_bytes());
    }
    if has(libc::CLONE_CHILD_CLEARTID) {
        call.kernel.processes[child].clear_at_exit = child_word.address;
    }
    call.progress().child = Some(child);
    wait_in_vfork(call)
}

/// `RLIMIT_NPROC` counts a user's threads, and the processes that nobody has reaped.
fn require_room_for_thread(call: &Call<'_>) -> Answer<()> {
    let processes = call.kernel.processes.of_same_user(call.process);
    let count = processes.map(|(_, it)| it.threads.len().max(1) as u64).sum::<u64>();
    require(count < call.limit(limits::NPROC) || call.credentials().is_privileged(), Errno::EAGAIN)
}

/// Returns the child's id once its parent may go on.
fn wait_in_vfork(call: &mut Call<'_>) -> Answer {
    let child = call.progress().child.expect("the call has made one").0;
    match call.kernel.processes.get(ProcessId(child)).is_some_and(|child| child.suspends_parent) {
        true => block([WaitKey::Child(call.process)], OnSignal::Ignore),
        false => Ok(call.pid_of(child).into()),
    }
}

/// The caller is within its own limits, so a lack of room is the host's.
fn failure_of_clone(result: i64) -> Answer {
    match linux_answer(result) {
        Err(NoResult::Failed(errno @ (Errno::EAGAIN | Errno::ENOMEM))) => Err(NoResult::Refused {
            action: format!("starts a thread or process for which the host has no room ({errno})"),
            remedy: "raise ulimit -u or the cgroup's pids.max, free some memory, or use fewer jobs",
        }),
        answer => answer,
    }
}

/// Linux alone reads the lists at the two addresses.
pub(super) fn execve(call: &mut Call<'_>, at: At, arguments: u64, environment: u64) -> Answer {
    call.close_spares();
    let Executable { program, stand_in, arguments, name, ids } =
        executables::find(call, at, arguments, environment)?;
    if let Some(stand_in) = &stand_in {
        chdir_in_linux(call, &stand_in.folder)?;
    }
    let result = match program {
        Program::Host(host) => {
            let path = match &stand_in {
                Some(stand_in) => call.write_scratch(&[&stand_in.path[..], &[0]].concat())?,
                None => host_argument(call, &host, at)?,
            };
            load_program(call, Sysno::execve, &[path, arguments, environment], name)
        }
        Program::Linked(inode) => {
            let path = &stand_in.as_ref().expect("it has the link").path;
            execute_link(call, path, [arguments, environment], &name)
                .map(|()| call.kernel.set_program(call.process, Some(inode)))
        }
        Program::Copied(inode, copy) => execute_copy(call, &copy, [arguments, environment], name)
            .map(|()| call.kernel.set_program(call.process, Some(inode))),
    };
    if let Some(stand_in) = &stand_in {
        if result.is_ok() {
            call.tracees[call.thread].tracee.replace_stand_in(stand_in)?;
        }
        restore_directory(call)?;
    }
    result.and_then(|()| change_credentials(call, ids)).and(Err(NoResult::Handled))
}

/// Gives the caller the ids and capabilities of the program that it has just loaded.
fn change_credentials(call: &mut Call<'_>, ids: ProgramIds) -> Answer<()> {
    call.caller().credentials.exec(ids);
    let Credentials { user, group, .. } = *call.credentials();
    let tracee = &call.tracees[call.thread].tracee;
    if ids.user.or(ids.group).is_some() {
        tracee.replace_ids([user.real, user.effective, group.real, group.effective])?;
    }
    if call.credentials().is_set_id() && call.kernel.is_container(call.node) {
        tracee.set_secure_mode()?;
        call.caller().parent_death_signal = 0;
    }
    Ok(())
}

/// A file that was just written to the cache is busy while a child of another thread, which has
/// inherited its descriptor, is on the way to its own `execve`.
fn execute_link(
    call: &mut Call<'_>,
    path: &[u8],
    [arguments, environment]: [u64; 2],
    name: &str,
) -> Answer<()> {
    let all = [call.write_scratch(&[path, &[0]].concat())?, arguments, environment];
    for _ in 0..MAX_BUSY_MILLISECONDS {
        match load_program(call, Sysno::execve, &all, name.to_owned()) {
            Err(NoResult::Failed(Errno::ETXTBSY)) => std::thread::sleep(Duration::from_millis(1)),
            result => return result.and_then(|()| set_name_in_linux(call, name)),
        }
    }
    Err(NoResult::Refused {
        action: format!("executes {name}, which a process of the host keeps open for writing"),
        remedy: "wait until its build has ended",
    })
}

/// The copy is executed by a descriptor, since its path has the real id of the supervisor.
fn execute_copy(
    call: &mut Call<'_>,
    copy: &File,
    [arguments, environment]: [u64; 2],
    name: String,
) -> Answer<()> {
    let fd = call.open_beyond_limit(&SharedPages::path_of(copy), libc::O_CLOEXEC)?;
    let all = [fd, call.write_scratch(&[0])?, arguments, environment, libc::AT_EMPTY_PATH as u64];
    if let Err(failure) = load_program(call, Sysno::execveat, &all, name.clone()) {
        call.execute(Sysno::close, &[fd])?;
        return Err(failure);
    }
    set_name_in_linux(call, &name)
}

fn set_name_in_linux(call: &mut Call<'_>, name: &str) -> Answer<()> {
    let name = call.write_scratch_path(name.as_ref())?;
    call.execute(Sysno::prctl, &[libc::PR_SET_NAME as u64, name]).map(drop)
}

fn load_program(call: &mut Call<'_>, how: Sysno, arguments: &[u64], name: String) -> Answer<()> {
    let (tracee, tracer) = call.tracees.get(call.thread);
    let stop = tracee.begin(tracer, how, arguments);
    if !matches!(stop, Stop::Exec(_)) {
        return linux_answer(tracee.result(stop)).and(fail(Errno::ENOEXEC));
    }
    let reserved = Vec::from_iter(call.kernel.reserved_descriptors(call.process));
    go_on_as_first_thread(call, name);
    call.kernel.set_program(call.process, None);
    // The caller's old program is gone, so there is nobody to get an error.
    call.tracees.prepare_program(call.kernel, call.process).map_err(|errno| match errno {
        Errno::ENOEXEC => NoResult::Refused {
            action: "uses a program that is not made for 64-bit x86".to_owned(),
            remedy: "build it for x86-64",
        },
        _ => NoResult::Refused {
            action: format!("starts a program that cannot be placed in memory ({errno})"),
            remedy: "raise its limits of memory, and run 'quorate doctor'",
        },
    })?;
    // The calls that have set these numbers aside have ended with their threads.
    for number in reserved {
        let _ = call.execute(Sysno::close, &[number.into()]);
    }
    hook_library::note_program(call);
    descriptors::forget_closed(call);
    Ok(())
}

/// Linux has ended the other threads, and the caller goes on with the id of the process.
fn go_on_as_first_thread(call: &mut Call<'_>, name: String) {
    let (caller, tracee) = (call.thread, call.tracees.remove(call.thread));
    for other in call.kernel.processes[call.process].threads.iter().filter(|it| **it != caller) {
        call.tracees.remove(*other);
    }
    call.kernel.exec(caller, name.clone());
    (call.thread, call.memory) = (call.process.first_thread(), tracee.memory());
    call.tracees.add(call.thread, tracee, 0);
    let arguments = std::fs::read(call.host_proc().join("cmdline")).unwrap_or_default();
    call.caller().execution = Execution { name, arguments, began: call.kernel.now() }.into();
}

pub(super) fn restore_directory(call: &mut Call<'_>) -> Answer {
    call.caller().directory.inode().map_or(Ok(0), |inode| enter_in_linux(call, inode))
}

pub(in crate::supervisor) fn chdir_in_linux(call: &mut Call<'_>, real: &Path) -> Answer {
    call.execute(Sysno::chdir, &[call.write_scratch_path(real)?])
}
