//! The calls about the machine, the user and the caller's place among the processes.

use bytemuck::{Pod, Zeroable};
use nix::errno::Errno;
use nix::libc;

use super::time;
use crate::kernel::capabilities::SYS_RESOURCE;
use crate::kernel::clocks::{ClockKind, SECOND};
use crate::kernel::limits::Limit;
use crate::kernel::randomness::RandomUse;
use crate::supervisor::abi::{Time, Usage};
use crate::supervisor::answer::{Answer, require};
use crate::supervisor::arguments::Ptr;
use crate::supervisor::call::Call;

pub(super) const KERNEL_RELEASE: &str = "6.1.0";
pub(super) const KERNEL_VERSION: &str = "#1 SMP";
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
    let machine = &call.kernel.world.config.machines[call.node.index()];
    let name = machine.hostname();
    let fields = ["Linux", name, KERNEL_RELEASE, KERNEL_VERSION, "x86_64", machine.domainname()];
    let padded = |field: &str| {
        let text = field.bytes().take(UNAME_FIELD_BYTES - 1);
        Vec::from_iter(text.chain(std::iter::repeat(0)).take(UNAME_FIELD_BYTES))
    };
    call.store_all(to, &fields.map(padded).concat()).map(|_| 0)
}

pub(super) fn sysinfo(call: &mut Call<'_>, to: Ptr<SystemInfo>) -> Answer {
    let uptime = call.read_clock(ClockKind::Monotonic) / SECOND;
    let memory = call.kernel.world.config.memory_bytes;
    let free_memory = memory / 2;
    call.store(
        to,
        SystemInfo { uptime, memory, free_memory, processes: 1, unit: 1, ..SystemInfo::default() },
    )
}

pub(super) fn getrandom(call: &mut Call<'_>, to: Ptr<u8>, len: usize, flags: u32) -> Answer {
    require(flags < libc::GRND_INSECURE | libc::GRND_RANDOM, Errno::EINVAL)?;
    let purpose = RandomUse::of_getrandom(len, flags);
    let bytes = call.kernel.world.random_bytes(call.node, purpose, len.min(MAX_RANDOM_BYTES));
    call.store_all(to, &bytes)
}

pub(super) fn getrusage(call: &mut Call<'_>, who: i32, to: Ptr<Usage>) -> Answer {
    require((libc::RUSAGE_CHILDREN..=libc::RUSAGE_THREAD).contains(&who), Errno::EINVAL)?;
    let user_time = Time::of(call.kernel.processes.processor_time(call.process));
    call.store(to, Usage { user_time, ..Usage::default() })
}

pub(super) fn times(call: &mut Call<'_>, to: Option<Ptr<[u64; 4]>>) -> Answer {
    call.store(to, [call.kernel.processes.processor_time(call.process) / TICK, 0, 0, 0])?;
    Ok(time::read(call, libc::CLOCK_MONOTONIC)? / TICK)
}

pub(super) fn prlimit(
    call: &mut Call<'_>,
    id: u32,
    resource: u32,
    new: Option<Ptr<Limit>>,
    old: Option<Ptr<Limit>>,
) -> Answer {
    let new = new.map(|new| call.load(new)).transpose()?;
    let id = call.named_process(id)?;
    let may_raise = call.credentials().capabilities.has(SYS_RESOURCE);
    let process = &mut call.kernel.processes[id];
    let before = process.limits.get(resource)?;
    if let Some(new) = new {
        process.limits.set(resource, new, may_raise)?;
        if let Some(thread) = process.threads.first() {
            call.tracees[*thread].tracee.set_limit(resource, new.soft);
        }
    }
    call.store(old, before)
}

pub(super) fn setpgid(call: &mut Call<'_>, id: u32, group: i32) -> Answer {
    require(group >= 0 && id as i32 >= 0, Errno::EINVAL)?;
    let (id, processes) = (call.named_process(id)?, &call.kernel.processes);
    let (process, session) = (&processes[id], processes[call.process].session);
    if id != call.process {
        require(process.parent == Some(call.process), Errno::ESRCH)?;
        require(process.session == session, Errno::EPERM)?;
        require(!process.has_executed, Errno::EACCES)?;
    }
    let group = if group == 0 { id.0 } else { call.id_of_pid(group as u32) };
    let exists = processes.all().any(|(_, it)| (it.group, it.session) == (group, session));
    require(process.session != id.0 && (group == id.0 || exists), Errno::EPERM)?;
    call.kernel.processes[id].group = group;
    Ok(0)
}

pub(super) fn setsid(call: &mut Call<'_>) -> Answer {
    let id = call.process.0;
    require(call.kernel.processes.all().all(|(_, process)| process.group != id), Errno::EPERM)?;
    let process = call.caller();
    process.group = id;
    process.session = id;
    process.terminal = None;
    Ok(call.pid().into())
}
