//! The calls that send signals, and those that wait for them.

use bytemuck::{Pod, Zeroable};
use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::libc;

use crate::kernel::descriptors::FileKind;
use crate::kernel::ids::{ProcessId, ThreadId};
use crate::kernel::processes::{Process, Selection};
use crate::kernel::signals::{MAX_SIGNAL, Recipient, SignalAction, SignalInfo, SignalSet};
use crate::supervisor::abi::{Siginfo, Timespec};
use crate::supervisor::answer::{Answer, NoResult, OnSignal, block, fail, require};
use crate::supervisor::arguments::{Argument as _, Fd, Ptr};
use crate::supervisor::call::Call;

/// `signalfd_siginfo`.
#[derive(Clone, Copy, Debug, Default, Pod, Zeroable)]
#[repr(C)]
struct SignalRecord {
    signal: i32,
    errno: i32,
    code: i32,
    sender: u32,
    unused: [u32; 6],
    status: u32,
    number: u32,
    pointer: u64,
    rest: [u64; 9],
}

pub(super) fn set_action(
    call: &mut Call<'_>,
    signal: i32,
    new: Option<Ptr<SignalAction>>,
) -> Answer {
    if let Some(new) = new {
        let action = call.load(new)?;
        call.kernel.signals.set_action(call.process, signal, action);
    }
    Err(NoResult::Passed)
}

/// The processes that `kill` and `wait4` mean by a number.
pub(super) fn selection(call: &mut Call<'_>, which: i32) -> Selection {
    match which {
        1.. => Selection::One(ProcessId(which as u32)),
        0 => Selection::Group(call.caller().group),
        -1 => Selection::All,
        _ => Selection::Group(which.unsigned_abs()),
    }
}

pub(super) fn kill(call: &mut Call<'_>, which: i32, signal: i32) -> Answer {
    let selection = selection(call, which);
    if let Selection::One(process) = selection {
        return to_process(call, process.0, signal, None);
    }
    let is_meant = |(id, process): &(ProcessId, &Process)| {
        let is_spared = selection == Selection::All && *id == call.process;
        process.node == call.node && selection.includes(*id, process) && !is_spared
    };
    let processes = Vec::from_iter(call.kernel.processes.all().filter(is_meant).map(|(id, _)| id));
    require(!processes.is_empty(), Errno::ESRCH)?;
    for process in processes {
        send(call, Recipient::Process(process), signal, None)?;
    }
    Ok(0)
}

pub(super) fn to_process(
    call: &mut Call<'_>,
    id: u32,
    signal: i32,
    info: Option<Ptr<Siginfo>>,
) -> Answer {
    send(call, Recipient::Process(call.named_process(id)?), signal, info)
}

pub(super) fn to_thread(
    call: &mut Call<'_>,
    id: u32,
    signal: i32,
    info: Option<Ptr<Siginfo>>,
) -> Answer {
    let thread = call.kernel.processes.thread(ThreadId(id));
    require(thread.is_some_and(|thread| thread.node == call.node), Errno::ESRCH)?;
    send(call, Recipient::Thread(ThreadId(id)), signal, info)
}

fn send(call: &mut Call<'_>, to: Recipient, signal: i32, info: Option<Ptr<Siginfo>>) -> Answer {
    require((0..=MAX_SIGNAL).contains(&signal), Errno::EINVAL)?;
    let (code, value) = match (info, to) {
        (None, Recipient::Process(_)) => (libc::SI_USER, 0),
        (None, Recipient::Thread(_)) => (libc::SI_TKILL, 0),
        (Some(info), _) => call.load(info).map(|info| (info.code, info.value))?,
    };
    call.kernel.raise(to, SignalInfo { signal, code, sender: call.process.0, value });
    Ok(0)
}

/// Sets the signals that are blocked during a call.
pub(super) fn block_in_call(call: &mut Call<'_>, mask: Option<Ptr<SignalSet>>) -> Answer<()> {
    if let Some(mask) = mask.filter(|_| !call.is_retry) {
        call.progress().mask = Some(call.load(mask)?);
    }
    Ok(())
}

/// `pselect6` has no register left for its mask, and takes the address of a pointer to it.
pub(super) fn block_in_select(call: &mut Call<'_>, pointer: Option<Ptr<u64>>) -> Answer<()> {
    let mask = pointer.map_or(Ok(0), |pointer| call.load(pointer))?;
    block_in_call(call, Option::decode(mask))
}

pub(super) fn suspend(call: &mut Call<'_>, mask: Option<Ptr<SignalSet>>) -> Answer {
    block_in_call(call, mask)?;
    block([], OnSignal::Fail)
}

fn take(call: &mut Call<'_>, set: SignalSet) -> Option<SignalInfo> {
    let signals = &mut call.kernel.signals;
    let own = signals.take(Recipient::Thread(call.thread), set);
    own.or_else(|| signals.take(Recipient::Process(call.process), set))
}

pub(super) fn wait(
    call: &mut Call<'_>,
    set: Ptr<SignalSet>,
    result: Option<Ptr<Siginfo>>,
    timeout: Option<Ptr<Timespec>>,
) -> Answer {
    call.set_timeout(call.load_time(timeout)?);
    match take(call, call.load(set)?) {
        Some(info) => call
            .store(result, Siginfo::new(info, call.credentials().user.real))
            .map(|_| info.signal as u64),
        None if call.is_timed_out() => fail(Errno::EAGAIN),
        None => block([], OnSignal::Fail),
    }
}

pub(super) fn signalfd(call: &mut Call<'_>, fd: Fd, set: Ptr<SignalSet>, flags: OFlag) -> Answer {
    let kind = FileKind::Signals { process: call.process, set: call.load(set)? };
    if fd == Fd(u32::MAX) {
        return call.open(kind, flags);
    }
    let file = call.file(fd)?;
    let old = &mut call.kernel.descriptors[file].kind;
    require(matches!(old, FileKind::Signals { .. }), Errno::EINVAL)?;
    *old = kind;
    Ok(fd.into())
}

/// The next record of a `signalfd`.
pub(super) fn next_record(call: &mut Call<'_>, set: SignalSet) -> Option<Vec<u8>> {
    let SignalInfo { signal, code, sender, value } = take(call, set)?;
    let (status, number, pointer) = (value as u32, value as u32, value);
    let record =
        SignalRecord { signal, code, sender, status, number, pointer, ..SignalRecord::default() };
    Some(bytemuck::bytes_of(&record).to_vec())
}
