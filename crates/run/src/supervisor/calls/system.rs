//! The calls about the machine, the user and the caller's place among the processes.

use bytemuck::{Pod, Zeroable};
use nix::errno::Errno;
use nix::libc;
use syscalls::Sysno;

use super::time;
use crate::kernel::clocks::{ClockKind, SECOND};
use crate::supervisor::abi::{Time, Usage};
use crate::supervisor::answer::{Answer, NoResult, fail, require, unsupported};
use crate::supervisor::arguments::Ptr;
use crate::supervisor::call::Call;

/// The memory that each machine reports.
pub(super) const MEMORY_BYTES: u64 = 4 << 30;
pub(super) const KERNEL_RELEASE: &str = "6.1.0";
/// The unit of `times`.
pub(super) const TICK: u64 = SECOND / 100;
const MAX_RANDOM_BYTES: usize = 1 << 25;
const UNAME_FIELD_BYTES: usize = 65;

/// `sysinfo`.
#[derive(Clone, Copy, Debug, Default, Pod, Zeroable)]
#[repr(C)]
pub(super) struct SystemInfo {
    uptime: u64,
    loads: [u64; 3],
    memory: u64,
    free_memory: u64,
    other_memory: [u64; 4],
    processes: u64,
    high_memory: [u64; 2],
    unit: u64,
}

pub(super) fn uname(call: &mut Call<'_>, to: Ptr<u8>) -> Answer {
    let name = &call.kernel.world.config.machines[call.node.index()].name;
    let fields = ["Linux", name, KERNEL_RELEASE, "#1 SMP", "x86_64", "(none)"];
    let text = fields.map(|field| format!("{field:\0<UNAME_FIELD_BYTES$}")).concat();
    call.store_all(to, text.as_bytes()).map(|_| 0)
}

pub(super) fn sysinfo(call: &mut Call<'_>, to: Ptr<SystemInfo>) -> Answer {
    let uptime = call.read_clock(ClockKind::Monotonic) / SECOND;
    let (memory, free_memory) = (MEMORY_BYTES, MEMORY_BYTES / 2);
    call.store(
        to,
        SystemInfo { uptime, memory, free_memory, processes: 1, unit: 1, ..SystemInfo::default() },
    )
}

pub(super) fn getrandom(call: &mut Call<'_>, to: Ptr<u8>, len: usize) -> Answer {
    let bytes = call.kernel.world.random_bytes(call.node, len.min(MAX_RANDOM_BYTES));
    call.store_all(to, &bytes)
}

pub(super) fn affinity(call: &mut Call<'_>, len: u32, to: Ptr<u64>) -> Answer {
    require(len >= 8, Errno::EINVAL)?;
    call.store(to, u64::MAX >> (64 - call.kernel.world.config.processors)).map(|_| 8)
}

pub(super) fn getrusage(call: &mut Call<'_>, to: Ptr<Usage>) -> Answer {
    let user_time = Time::of(call.kernel.processes.processor_time(call.process));
    call.store(to, Usage { user_time, ..Usage::default() })
}

pub(super) fn times(call: &mut Call<'_>, to: Option<Ptr<[u64; 4]>>) -> Answer {
    call.store(to, [call.kernel.processes.processor_time(call.process) / TICK, 0, 0, 0])?;
    Ok(time::read(call, libc::CLOCK_MONOTONIC)? / TICK)
}

/// Linux keeps the limits.
pub(super) fn prlimit(
    call: &mut Call<'_>,
    id: u32,
    resource: u32,
    new: Ptr<[u64; 2]>,
    old: Ptr<[u64; 2]>,
) -> Answer {
    require(call.named_process(id)? == call.process, Errno::EPERM)?;
    call.execute(Sysno::prlimit64, &[0, resource.into(), new.address, old.address])
}

pub(super) fn prctl(option: i32) -> Answer {
    match option {
        libc::PR_SET_NAME
        | libc::PR_GET_NAME
        | libc::PR_GET_DUMPABLE
        | libc::PR_CAPBSET_READ
        | libc::PR_GET_KEEPCAPS
        | libc::PR_GET_NO_NEW_PRIVS => Err(NoResult::Passed),
        // These would hide the process from the tracer, or concern only Linux's own scheduler and
        // accounts.
        libc::PR_SET_DUMPABLE
        | libc::PR_SET_PTRACER
        | libc::PR_SET_PDEATHSIG
        | libc::PR_SET_TIMERSLACK
        | libc::PR_SET_NO_NEW_PRIVS
        | libc::PR_SET_THP_DISABLE
        | libc::PR_GET_THP_DISABLE
        | libc::PR_SET_VMA => Ok(0),
        libc::PR_SET_SECCOMP => unsupported("a seccomp filter of its own"),
        _ => fail(Errno::EINVAL),
    }
}

pub(super) fn setpgid(call: &mut Call<'_>, id: u32, group: u32) -> Answer {
    let process = call.named_process(id)?;
    call.kernel.processes[process].group = if group == 0 { process.0 } else { group };
    Ok(0)
}

pub(super) fn setsid(call: &mut Call<'_>) -> Answer {
    let (id, process) = (call.process.0, call.caller());
    require(process.group != id, Errno::EPERM)?;
    (process.group, process.session) = (id, id);
    Ok(id.into())
}
