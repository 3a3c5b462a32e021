//! `poll` and `select`.

use bytemuck::{Pod, Zeroable};
use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::libc::{self, EPOLLERR, EPOLLIN, EPOLLOUT, EPOLLPRI};

use crate::kernel::call_progress::WaitKind;
use crate::kernel::epoll::{ALWAYS_REPORTED_EVENTS, Events};
use crate::kernel::limits;
use crate::kernel::scheduler::WaitKey;
use crate::supervisor::abi::Time;
use crate::supervisor::answer::{Answer, OnSignal, block, require};
use crate::supervisor::arguments::{Fd, Ptr};
use crate::supervisor::call::Call;

const MAX_DESCRIPTORS: u32 = 1 << 20;

/// `pollfd`.
#[derive(Clone, Copy, Debug, Pod, Zeroable)]
#[repr(C)]
pub(super) struct PollEntry {
    fd: u32,
    wanted: u16,
    ready: u16,
}

/// Converts a timeout in milliseconds; a negative one means no timeout.
pub(super) fn milliseconds(timeout: i32) -> Option<u64> {
    u64::try_from(timeout).ok().map(|timeout| timeout * 1_000_000)
}

/// Sets the call's deadline, and replaces the timeout with the time that is left, which it returns.
pub(super) fn count_down<const UNIT: u64>(
    call: &mut Call<'_>,
    timeout: Option<Ptr<Time<UNIT>>>,
) -> Answer<Option<u64>> {
    let given = timeout.map(|at| call.load(at)?.carried().nanoseconds()).transpose()?;
    call.set_timeout(given);
    let left = call.time_left();
    if left != given {
        let _ = call.store(timeout, Time::of(left.unwrap_or(0)));
    }
    Ok(left)
}

/// The events of a descriptor. A simulated file is added to the `keys`. Unlike other calls these look
/// their descriptors up anew after a wait, though only the files that they hold can end that.
fn events_of(call: &Call<'_>, fd: Fd, keys: &mut Vec<WaitKey>) -> Option<Events> {
    keys.extend(call.file(fd).map(WaitKey::File));
    let Some(file) = call.kernel.descriptors.get(call.process, fd.0) else {
        return call.is_open(fd).then_some(EPOLLIN | EPOLLOUT);
    };
    let is_place = call.kernel.descriptors[file].flags.contains(OFlag::O_PATH);
    (!is_place).then(|| call.kernel.readiness(file))
}

/// Ends a call that has found nothing ready.
pub(super) fn block_or_time_out(call: &mut Call<'_>, keys: Vec<WaitKey>) -> Answer<()> {
    if !call.is_timed_out() {
        call.progress().wait = Some(WaitKind::Poll);
        return block(keys, OnSignal::Fail);
    }
    call.progress().wait = Some(WaitKind::ExpiredPoll);
    if !call.is_retry {
        call.note_idle();
    }
    Ok(())
}

/// Unlike `epoll_wait`, these calls report a signal that their mask lets in even if they do not wait.
fn interruptible(call: &mut Call<'_>, keys: Vec<WaitKey>) -> Answer<Vec<WaitKey>> {
    let Some(mask) = call.progress().mask else { return Ok(keys) };
    match call.kernel.signals.pending_with_effect(call.thread, call.process) & !mask {
        0 => {
            call.kernel.drop_ignored_signals(call.thread, !mask);
            Ok(keys)
        }
        _ => block(keys, OnSignal::Fail),
    }
}

pub(super) fn poll(
    call: &mut Call<'_>,
    at: Ptr<PollEntry>,
    count: u32,
    timeout: Option<u64>,
) -> Answer {
    require(call.is_retry || u64::from(count) <= call.limit(limits::NOFILE), Errno::EINVAL)?;
    call.set_timeout(timeout);
    let (mut entries, mut keys) = (call.load_all(at, count as usize)?, Vec::new());
    for entry in &mut entries {
        let (fd, wanted) = (Fd(entry.fd), i32::from(entry.wanted) | ALWAYS_REPORTED_EVENTS);
        let events = if fd.is_negative() { Some(0) } else { events_of(call, fd, &mut keys) };
        entry.ready = events.map_or(libc::POLLNVAL as u16, |events| (events & wanted) as u16);
    }
    let ready = entries.iter().filter(|entry| entry.ready != 0).count();
    call.store_all(at, &entries)?;
    if ready == 0 {
        let keys = interruptible(call, keys)?;
        block_or_time_out(call, keys)?;
    }
    Ok(ready as u64)
}

/// The sets are those for reading, for writing and for urgent data.
pub(super) fn select<const UNIT: u64>(
    call: &mut Call<'_>,
    count: u32,
    sets: [Option<Ptr<u64>>; 3],
    timeout: Option<Ptr<Time<UNIT>>>,
) -> Answer {
    const EVENTS: [Events; 3] = [EPOLLIN | ALWAYS_REPORTED_EVENTS, EPOLLOUT | EPOLLERR, EPOLLPRI];
    require(count <= MAX_DESCRIPTORS, Errno::EINVAL)?;
    count_down(call, timeout)?;
    let (mut keys, mut ready, mut results) = (Vec::new(), 0, Vec::new());
    for (set, wanted) in sets.into_iter().zip(EVENTS) {
        let Some(set) = set else { continue };
        let asked = call.load_all(set, count.div_ceil(64) as usize)?;
        let mut result = vec![0; asked.len()];
        for fd in (0..count).filter(|fd| asked[*fd as usize / 64] >> (fd % 64) & 1 == 1) {
            let events = events_of(call, Fd(fd), &mut keys);
            // A descriptor that was closed during the wait counts as ready.
            require(events.is_some() || call.is_retry, Errno::EBADF)?;
            if events.is_none_or(|events| events & wanted != 0) {
                result[fd as usize / 64] |= 1 << (fd % 64);
                ready += 1;
            }
        }
        results.push((set, result));
    }
    if ready == 0 {
        let keys = interruptible(call, keys)?;
        block_or_time_out(call, keys)?;
    }
    for (set, result) in results {
        call.store_all(set, &result)?;
    }
    Ok(ready)
}
