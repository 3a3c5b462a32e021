//! The calls that send signals, and those that wait for them.

use bytemuck::{Pod, Zeroable};
use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::libc;

use crate::kernel::descriptors::FileKind;
use crate::kernel::ids::{ProcessId, ThreadId};
use crate::kernel::processes::{INIT_PID, Process, Selection};
use crate::kernel::signals::{
    FIRST_REAL_TIME_SIGNAL, MAX_SIGNAL, Recipient, SignalAction, SignalInfo, SignalSet, UNBLOCKABLE,
};
use crate::supervisor::abi::{Siginfo, Timespec};
use crate::supervisor::answer::{Answer, NoResult, OnSignal, block, fail, require};
use crate::supervisor::arguments::{Argument as _, Fd, Ptr};
use crate::supervisor::call::Call;
use crate::supervisor::signal_delivery::{as_trap, set_real_handler};
use crate::supervisor::signal_frames::SAVED_MASK_OFFSET;

/// Linux's `UAPI_SA_FLAGS`. It drops all others, so that a program can ask which it has.
const KNOWN_ACTION_FLAGS: u64 = 0xdc00_0807;
/// `docker-init` passes all other signals on to its child.
const NOT_FORWARDED: [i32; 12] = [
    libc::SIGKILL,
    libc::SIGSTOP,
    libc::SIGCHLD,
    libc::SIGFPE,
    libc::SIGILL,
    libc::SIGSEGV,
    libc::SIGBUS,
    libc::SIGABRT,
    libc::SIGTRAP,
    libc::SIGSYS,
    libc::SIGTTIN,
    libc::SIGTTOU,
];

/// `signalfd_siginfo`.
#[derive(Clone, Copy, Debug, Default, Pod, Zeroable)]
#[repr(C)]
struct SignalRecord {
    signal: i32,
    errno: i32,
    code: i32,
    sender: u32,
    user: u32,
    descriptor: i32,
    timer: u32,
    band: u32,
    overruns: u32,
    trap: u32,
    status: u32,
    number: u32,
    pointer: u64,
    rest: [u64; 9],
}

fn check_set_len(len: usize) -> Answer<()> {
    require(len == size_of::<SignalSet>(), Errno::EINVAL)
}

pub(super) fn set_action(
    call: &mut Call<'_>,
    signal: i32,
    new: Option<Ptr<SignalAction>>,
    old: Option<Ptr<SignalAction>>,
    len: usize,
) -> Answer {
    check_set_len(len)?;
    let action = new.map(|new| call.load(new)).transpose()?;
    let is_fixed = [libc::SIGKILL, libc::SIGSTOP].contains(&signal);
    require((1..=MAX_SIGNAL).contains(&signal) && !(is_fixed && new.is_some()), Errno::EINVAL)?;
    let before = call.kernel.signals.action(call.process, signal);
    if let Some(mut action) = action {
        action.flags &= KNOWN_ACTION_FLAGS;
        action.mask &= !UNBLOCKABLE;
        call.kernel.set_action(call.process, signal, action);
        if as_trap(signal).is_some() && action.handler > libc::SIG_IGN {
            set_real_handler(call.kernel, call.tracees, call.thread, signal, action);
        }
    }
    call.store(old, before)
}

pub(super) fn set_mask(
    call: &mut Call<'_>,
    how: i32,
    new: Option<Ptr<SignalSet>>,
    old: Option<Ptr<SignalSet>>,
    len: usize,
) -> Answer {
    check_set_len(len)?;
    let before = call.kernel.processes[call.thread].mask;
    if let Some(new) = new {
        let set = call.load(new)?;
        let mask = match how {
            libc::SIG_BLOCK => before | set,
            libc::SIG_UNBLOCK => before & !set,
            libc::SIG_SETMASK => set,
            _ => return fail(Errno::EINVAL),
        };
        call.kernel.set_mask(call.thread, mask);
    }
    call.store(old, before)
}

/// Takes the mask out of the handler's frame, and leaves the rest of that to Linux.
pub(super) fn return_from_handler(call: &mut Call<'_>) -> Answer {
    let context = call.tracees[call.thread].tracee.registers.rsp;
    let saved = Ptr::<SignalSet>::at(context.wrapping_add(SAVED_MASK_OFFSET));
    if let Ok(mask) = call.load(saved) {
        call.kernel.set_mask(call.thread, mask);
        call.store(saved, 0)?;
    }
    Err(NoResult::Passed)
}

pub(super) fn pending(call: &mut Call<'_>, to: Ptr<u8>, len: usize) -> Answer {
    require(len <= size_of::<SignalSet>(), Errno::EINVAL)?;
    let set = call.kernel.signals.pending(call.thread, call.process)
        & call.kernel.processes[call.thread].mask;
    call.store_all(to, &set.to_le_bytes()[..len]).map(|_| 0)
}

/// The processes that `kill` and `wait4` mean by a number.
pub(super) fn selection(call: &mut Call<'_>, which: i32) -> Selection {
    match which {
        1.. => Selection::One(ProcessId(call.id_of_pid(which as u32))),
        0 => Selection::Group(call.caller().group),
        -1 => Selection::All,
        _ => Selection::Group(call.id_of_pid(which.unsigned_abs())),
    }
}

pub(super) fn kill(call: &mut Call<'_>, which: i32, signal: i32) -> Answer {
    if which > 0 {
        return to_process(call, which as u32, signal, None);
    }
    let selection = selection(call, which);
    let is_meant = |(id, process): &(ProcessId, &Process)| {
        let is_spared =
            selection == Selection::All && (*id == call.process || call.pid_of(id.0) == INIT_PID);
        process.node == call.node && selection.includes(*id, process) && !is_spared
    };
    let processes = Vec::from_iter(call.kernel.processes.all().filter(is_meant).map(|(id, _)| id));
    require(!processes.is_empty(), Errno::ESRCH)?;
    let mut permitted = processes;
    permitted.retain(|process| may_signal(call, *process, signal));
    require(!permitted.is_empty() || selection == Selection::All, Errno::EPERM)?;
    for process in permitted {
        send(call, process, Recipient::Process(process), signal, None)?;
    }
    Ok(0)
}

pub(super) fn to_process(
    call: &mut Call<'_>,
    id: u32,
    signal: i32,
    info: Option<Ptr<Siginfo>>,
) -> Answer {
    let under_init = call.kernel.processes.under_init(call.node).filter(|_| id == INIT_PID);
    let process = match under_init {
        Some(_) if NOT_FORWARDED.contains(&signal) => return Ok(0),
        Some(main) => main.id,
        None => call.kernel.processes.find(call.node, id)?,
    };
    require(may_signal(call, process, signal), Errno::EPERM)?;
    send(call, process, Recipient::Process(process), signal, info)
}

/// If a `process` is named, the thread has to be one of its own.
pub(super) fn to_thread(
    call: &mut Call<'_>,
    process: Option<i32>,
    id: i32,
    signal: i32,
    info: Option<Ptr<Siginfo>>,
) -> Answer {
    require(id > 0 && process.is_none_or(|process| process > 0), Errno::EINVAL)?;
    let own = call.kernel.processes.find(call.node, id as u32)?;
    require(process.is_none_or(|process| process as u32 == call.pid_of(own.0)), Errno::ESRCH)?;
    require(may_signal(call, own, signal), Errno::EPERM)?;
    send(call, own, Recipient::Thread(ThreadId(call.id_of_pid(id as u32))), signal, info)
}

fn may_signal(call: &Call<'_>, id: ProcessId, signal: i32) -> bool {
    let other = &call.kernel.processes[id];
    call.credentials().may_signal(&other.credentials)
        || signal == libc::SIGCONT && other.session == call.kernel.processes[call.process].session
}

fn send(
    call: &mut Call<'_>,
    process: ProcessId,
    to: Recipient,
    signal: i32,
    info: Option<Ptr<Siginfo>>,
) -> Answer {
    require((0..=MAX_SIGNAL).contains(&signal), Errno::EINVAL)?;
    let (code, value) = match (info, to) {
        (None, Recipient::Process(_)) => (libc::SI_USER, 0),
        (None, Recipient::Thread(_)) => (libc::SI_TKILL, 0),
        (Some(info), _) => call.load(info).map(|info| (info.code, info.value))?,
    };
    if signal >= FIRST_REAL_TIME_SIGNAL && code != libc::SI_USER {
        require(call.kernel.has_room_for_signal(process), Errno::EAGAIN)?;
    }
    // These two reach an init only from outside of its container.
    if matches!(signal, libc::SIGKILL | libc::SIGSTOP) && call.pid_of(process.0) == INIT_PID {
        return Ok(0);
    }
    let user = call.kernel.sending_user(call.process);
    call.kernel.raise(to, SignalInfo { user, ..SignalInfo::new(signal, code, call.pid(), value) });
    Ok(0)
}

/// Sets the signals that are blocked during a call.
pub(super) fn block_in_call(
    call: &mut Call<'_>,
    mask: Option<Ptr<SignalSet>>,
    len: usize,
) -> Answer<()> {
    if let Some(mask) = mask.filter(|_| !call.is_retry) {
        check_set_len(len)?;
        call.progress().mask = Some(call.load(mask)?);
    }
    Ok(())
}

/// `pselect6` has no registers left for its mask, and takes a pointer to its address and length.
pub(super) fn block_in_select(call: &mut Call<'_>, pointer: Option<Ptr<[u64; 2]>>) -> Answer<()> {
    let [mask, len] = pointer.map_or(Ok([0; 2]), |pointer| call.load(pointer))?;
    block_in_call(call, Option::decode(mask), len as usize)
}

pub(super) fn suspend(call: &mut Call<'_>, mask: Ptr<SignalSet>, len: usize) -> Answer {
    block_in_call(call, Some(mask), len)?;
    block([], OnSignal::Fail)
}

fn take(call: &mut Call<'_>, set: SignalSet) -> Option<SignalInfo> {
    let own = call.kernel.take_signal(Recipient::Thread(call.thread), set);
    own.or_else(|| call.kernel.take_signal(Recipient::Process(call.process), set))
}

pub(super) fn wait(
    call: &mut Call<'_>,
    set: Ptr<SignalSet>,
    result: Option<Ptr<Siginfo>>,
    timeout: Option<Ptr<Timespec>>,
    len: usize,
) -> Answer {
    check_set_len(len)?;
    call.set_timeout(call.load_time(timeout)?);
    match take(call, call.load(set)?) {
        Some(info) => call
            .store(result, Siginfo::new(info, call.credentials().user.real))
            .map(|_| info.signal as u64),
        None if call.is_timed_out() => fail(Errno::EAGAIN),
        None => call.fail_after_stop().and(block([], OnSignal::Fail)),
    }
}

pub(super) fn signalfd(
    call: &mut Call<'_>,
    fd: Fd,
    set: Ptr<SignalSet>,
    len: usize,
    flags: OFlag,
) -> Answer {
    check_set_len(len)?;
    let kind = FileKind::Signals(call.load(set)?);
    require((OFlag::O_CLOEXEC | OFlag::O_NONBLOCK).contains(flags), Errno::EINVAL)?;
    if fd == Fd(u32::MAX) {
        return call.open(kind, flags | OFlag::O_RDWR);
    }
    let file = call.file(fd)?;
    let old = &mut call.kernel.descriptors[file].kind;
    require(matches!(old, FileKind::Signals(_)), Errno::EINVAL)?;
    *old = kind;
    call.kernel.notify(file, libc::EPOLLIN);
    Ok(fd.into())
}

/// The next records of a `signalfd` that fit into `len` bytes, if there are any.
pub(super) fn next_records(
    call: &mut Call<'_>,
    set: SignalSet,
    len: usize,
) -> Answer<Option<Vec<u8>>> {
    require(len >= size_of::<SignalRecord>(), Errno::EINVAL)?;
    let own_user = call.credentials().user.real;
    let encode = |SignalInfo { signal, code, sender, user, value, overruns, .. }| {
        let record = SignalRecord { signal, code, ..SignalRecord::default() };
        let record = match code {
            libc::SI_TIMER => SignalRecord { timer: sender, overruns, ..record },
            libc::SI_KERNEL => record,
            _ => SignalRecord { sender, user: user.unwrap_or(own_user), ..record },
        };
        match code {
            1.. => SignalRecord { status: value as u32, ..record },
            _ => SignalRecord { number: value as u32, pointer: value, ..record },
        }
    };
    let signals = Vec::from_iter(
        std::iter::from_fn(|| take(call, set)).take(len / size_of::<SignalRecord>()),
    );
    let records = Vec::from_iter(signals.into_iter().map(encode));
    Ok((!records.is_empty()).then(|| bytemuck::cast_slice(&records).to_vec()))
}
