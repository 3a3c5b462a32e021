//! The ends of threads and processes, and waiting for them.

use nix::errno::Errno;
use nix::libc;
use nix::sys::wait::WaitPidFlag;
use syscalls::Sysno;

use super::pidfd;
use super::signals::selection;
use crate::kernel::ExitStatus;
use crate::kernel::futexes::ANY_BITS;
use crate::kernel::ids::ProcessId;
use crate::kernel::scheduler::WaitKey;
use crate::supervisor::abi::{Siginfo, Usage};
use crate::supervisor::answer::{Answer, NoResult, OnSignal, block, fail, require};
use crate::supervisor::arguments::{Fd, Ptr};
use crate::supervisor::call::Call;
use crate::supervisor::futex_words::release_robust_futexes;

pub(super) fn thread(call: &mut Call<'_>, code: u8) -> Answer {
    let processes = &call.kernel.processes;
    let threads = &processes[call.process].threads;
    if threads.iter().all(|id| *id == call.thread || processes[*id].has_exited) {
        return process(call, code);
    }
    let (word, space) =
        (processes[call.thread].clear_at_exit, processes[call.process].address_space);
    let real = &call.tracees[call.thread];
    let tid = call.pid_of(call.thread.0);
    release_robust_futexes(call.kernel, tid, &real.tracee, real.robust_list, Some(space));
    if word != 0 && call.store(Ptr::at(word), 0_u32).is_ok() {
        call.kernel.wake_futex(WaitKey::Futex(space, word), 1, ANY_BITS);
    }
    if call.thread == call.process.first_thread() {
        call.kernel.processes[call.thread].has_exited = true;
        call.kernel.scheduler.deschedule(call.thread);
    } else {
        call.kernel.remove_thread(call.thread);
        call.tracees.remove(call.thread).execute(&mut call.tracees.tracer, Sysno::exit, &[0]);
    }
    Err(NoResult::Handled)
}

pub(super) fn process(call: &mut Call<'_>, code: u8) -> Answer {
    call.kernel.end_process(call.process, ExitStatus::of_code(code));
    Err(NoResult::Handled)
}

pub(super) fn wait4(
    call: &mut Call<'_>,
    which: i32,
    result: Option<Ptr<i32>>,
    options: WaitPidFlag,
    usage: Option<Ptr<Usage>>,
) -> Answer {
    require(!options.intersects(WaitPidFlag::WEXITED | WaitPidFlag::WNOWAIT), Errno::EINVAL)?;
    let options = options | WaitPidFlag::WEXITED;
    let Some((child, status)) = changed_child(call, which, options)? else { return Ok(0) };
    call.store(result, status.0)?;
    call.store(usage, Usage::default())?;
    Ok(call.pid_of(child.0).into())
}

pub(super) fn waitid(
    call: &mut Call<'_>,
    kind: u32,
    id: i32,
    result: Option<Ptr<Siginfo>>,
    mut options: WaitPidFlag,
    usage: Option<Ptr<Usage>>,
) -> Answer {
    // Linux clears it even if the call fails.
    call.store(result, Siginfo::default())?;
    let which = match kind {
        libc::P_ALL => -1,
        libc::P_PID if id > 0 => id,
        libc::P_PGID if id >= 0 => -id,
        libc::P_PIDFD if id >= 0 => match call.pid_of(pidfd::process_of(call, Fd(id as u32))?.0) {
            // It belongs to another container.
            0 => return fail(Errno::ECHILD),
            pid => pid as i32,
        },
        _ => return fail(Errno::EINVAL),
    };
    let must_not_block = kind == libc::P_PIDFD
        && call.kernel.descriptors[call.file(Fd(id as u32))?].is_nonblocking()
        && !options.contains(WaitPidFlag::WNOHANG);
    if must_not_block {
        options |= WaitPidFlag::WNOHANG;
    }
    require(
        options.bits() & (libc::WEXITED | libc::WSTOPPED | libc::WCONTINUED) != 0,
        Errno::EINVAL,
    )?;
    let ended = changed_child(call, which, options)?;
    require(ended.is_some() || !must_not_block, Errno::EAGAIN)?;
    call.store(usage.filter(|_| ended.is_some()), Usage::default())?;
    call.store(
        result,
        ended
            .map(|(child, status)| {
                Siginfo::new(status.as_signal(call.pid_of(child.0)), call.credentials().user.real)
            })
            .unwrap_or_default(),
    )
}

fn changed_child(
    call: &mut Call<'_>,
    which: i32,
    options: WaitPidFlag,
) -> Answer<Option<(ProcessId, ExitStatus)>> {
    require(WaitPidFlag::all().contains(options), Errno::EINVAL)?;
    let selection = selection(call, which);
    let processes = &mut call.kernel.processes;
    let changed = processes.changed_child(call.process, selection, options.bits())?;
    match changed {
        Some(_) if options.contains(WaitPidFlag::WNOWAIT) => {}
        Some((child, _)) if processes[child].is_alive() => processes[child].change = None,
        Some((child, _)) => processes.reap(child),
        None if options.contains(WaitPidFlag::WNOHANG) => call.note_idle(),
        None => return block([WaitKey::Child(call.process)], OnSignal::Restart),
    }
    Ok(changed)
}
