//! The calls about priorities and processors. None changes which thread runs.

use std::ops::RangeInclusive;

use nix::errno::Errno;
use nix::libc;

use crate::kernel::ids::ProcessId;
use crate::observations::Observation;
use crate::supervisor::answer::{Answer, fail, require};
use crate::supervisor::arguments::Ptr;
use crate::supervisor::call::Call;

/// In nanoseconds.
pub(super) const TIME_SLICE: u64 = 4_000_000;

pub(super) fn process(call: &Call<'_>, id: i32) -> Answer<ProcessId> {
    require(id >= 0, Errno::EINVAL)?;
    Ok(call.named_process(id as u32)?)
}

fn all_processors(call: &Call<'_>) -> u64 {
    u64::MAX >> (64 - call.kernel.world.config.processors)
}

pub(super) fn affinity(call: &mut Call<'_>, id: u32, len: u32, to: Ptr<u64>) -> Answer {
    require(len > 0 && len.is_multiple_of(8), Errno::EINVAL)?;
    call.named_process(id)?;
    call.kernel.world.observations.note(Observation::Processors);
    call.store(to, all_processors(call)).map(|_| 8)
}

pub(super) fn set_affinity(call: &mut Call<'_>, id: u32, len: u32, mask: Ptr<u8>) -> Answer {
    let mask = call.load_all(mask, len.min(8) as usize)?;
    call.named_process(id)?;
    let mut bytes = mask.into_iter().zip(all_processors(call).to_le_bytes());
    require(bytes.any(|(wanted, there)| wanted & there != 0), Errno::EINVAL).map(|()| 0)
}

pub(super) fn set_policy(
    call: &mut Call<'_>,
    id: i32,
    policy: i32,
    priority: Option<Ptr<i32>>,
) -> Answer {
    require(policy >= 0 && id >= 0, Errno::EINVAL)?;
    let priority = call.load(priority.ok_or(Errno::EINVAL)?)?;
    process(call, id)?;
    match (policy & !libc::SCHED_RESET_ON_FORK, priority) {
        (libc::SCHED_OTHER | libc::SCHED_BATCH | libc::SCHED_IDLE, 0) => Ok(0),
        (libc::SCHED_FIFO | libc::SCHED_RR, 1..100) => fail(Errno::EPERM),
        _ => fail(Errno::EINVAL),
    }
}

pub(super) fn priorities(call: &Call<'_>, policy: i32) -> Answer<RangeInclusive<u64>> {
    call.pass_if_host_is_visible()?;
    match policy {
        libc::SCHED_OTHER | libc::SCHED_BATCH | libc::SCHED_IDLE | libc::SCHED_DEADLINE => {
            Ok(0..=0)
        }
        libc::SCHED_FIFO | libc::SCHED_RR => Ok(1..=99),
        _ => fail(Errno::EINVAL),
    }
}

/// A group or a user stands for the caller.
fn prioritised(call: &Call<'_>, kind: u32, id: u32) -> Answer<ProcessId> {
    require(kind <= libc::PRIO_USER, Errno::EINVAL)?;
    Ok(call.named_process(if kind == libc::PRIO_PROCESS { id } else { 0 })?)
}

/// The call returns 20 minus the nice value.
pub(super) fn priority(call: &mut Call<'_>, kind: u32, id: u32) -> Answer {
    Ok((20 - call.kernel.processes[prioritised(call, kind, id)?].nice) as u64)
}

pub(super) fn set_priority(call: &mut Call<'_>, kind: u32, id: u32, nice: i32) -> Answer {
    let process = prioritised(call, kind, id)?;
    call.kernel.processes[process].nice = nice.clamp(-20, 19);
    Ok(0)
}
