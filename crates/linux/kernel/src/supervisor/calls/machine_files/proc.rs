//! The files at the top of `/proc`.

use super::node::Node::{Folder, Made, Text};
use super::node::{
    NO_PRESSURE, Table, counters, memory_bytes, processors, thread_count, used_bytes,
};
use crate::PAGE_BYTES;
use crate::kernel::clocks::{ClockKind, SECOND};
use crate::supervisor::call::Call;
use crate::supervisor::calls::system::{KERNEL_RELEASE, KERNEL_VERSION, TICK};
use crate::supervisor::processor;

pub(super) const FILES: Table = &[
    ("cgroups", Made(cgroups)),
    ("cmdline", Text("root=/dev/vda")),
    ("cpuinfo", Made(cpuinfo)),
    ("devices", Text("Character devices:\n  1 mem\n  5 /dev/tty\n\nBlock devices:")),
    ("diskstats", Text("")),
    ("filesystems", Text(FILE_SYSTEMS)),
    ("loadavg", Made(loadavg)),
    ("meminfo", Made(meminfo)),
    ("modules", Text("")),
    ("net", Folder),
    ("partitions", Text("major minor  #blocks  name\n\n")),
    ("pressure/cpu", NO_PRESSURE),
    ("pressure/io", NO_PRESSURE),
    ("pressure/memory", NO_PRESSURE),
    ("stat", Made(stat)),
    ("swaps", Text("Filename\t\t\t\tType\t\tSize\t\tUsed\t\tPriority")),
    ("uptime", Made(uptime)),
    ("version", Made(version)),
    ("vmstat", Made(vmstat)),
];

const FILE_SYSTEMS: &str = "nodev\tsysfs\nnodev\ttmpfs\nnodev\tproc\nnodev\tcgroup2\n\
    nodev\tdevtmpfs\nnodev\toverlay\n\text4\n\txfs";

fn version(_: &Call<'_>) -> String {
    format!("Linux version {KERNEL_RELEASE} (quorate@localhost) (simulated) {KERNEL_VERSION}")
}

/// The hierarchy 0 is that of cgroup v2.
fn cgroups(_: &Call<'_>) -> String {
    let controllers = ["cpuset", "cpu", "cpuacct", "blkio", "memory", "pids"];
    let lines = controllers.map(|name| format!("{name}\t0\t1\t1\n")).concat();
    format!("#subsys_name\thierarchy\tnum_cgroups\tenabled\n{lines}")
}

/// It agrees with `cpuid`, and with the time stamp counter, which counts nanoseconds.
fn cpuinfo(call: &Call<'_>) -> String {
    let count = processors(call);
    let flags = processor::flags(&call.kernel.world.config);
    let describe = |id| {
        format!(
            "processor\t: {id}\nvendor_id\t: AuthenticAMD\ncpu family\t: 23\nmodel\t\t: 49\n\
             model name\t: Simulated CPU\nstepping\t: 0\nmicrocode\t: 0x1\ncpu MHz\t\t: 1000.000\n\
             cache size\t: 512 KB\nphysical id\t: 0\nsiblings\t: {count}\ncore id\t\t: {id}\n\
             cpu cores\t: {count}\napicid\t\t: {id}\ninitial apicid\t: {id}\nfpu\t\t: yes\n\
             fpu_exception\t: yes\ncpuid level\t: 13\nwp\t\t: yes\nflags\t\t: {flags}\nbugs\t\t:\n\
             bogomips\t: 2000.00\nclflush size\t: 64\ncache_alignment\t: 64\n\
             address sizes\t: 48 bits physical, 48 bits virtual\npower management:\n\n"
        )
    };
    (0..count).map(describe).collect()
}

fn loadavg(call: &Call<'_>) -> String {
    let newest = call.kernel.processes.on(call.node).last().map_or(0, |(id, _)| call.pid_of(id.0));
    format!("0.00 0.00 0.00 1/{} {newest}", thread_count(call))
}

fn meminfo(call: &Call<'_>) -> String {
    const NAMES: &str = "MemTotal MemFree MemAvailable Buffers Cached SwapCached Active Inactive \
        Active(anon) Inactive(anon) Active(file) Inactive(file) Unevictable Mlocked SwapTotal \
        SwapFree Dirty Writeback AnonPages Mapped Shmem KReclaimable Slab SReclaimable SUnreclaim \
        KernelStack PageTables NFS_Unstable Bounce WritebackTmp CommitLimit Committed_AS \
        VmallocTotal VmallocUsed VmallocChunk Percpu AnonHugePages HugePages_Total HugePages_Free \
        HugePages_Rsvd HugePages_Surp Hugepagesize Hugetlb";
    let line = |name: &str| {
        let bytes = match name {
            "MemTotal" | "CommitLimit" => memory_bytes(call),
            "MemFree" | "MemAvailable" => memory_bytes(call) - used_bytes(call),
            "Active" | "Active(anon)" | "AnonPages" | "Committed_AS" => used_bytes(call),
            "VmallocTotal" => (32 << 40) - 1,
            "Hugepagesize" => 2 << 20,
            _ => 0,
        };
        let unit = if name.starts_with("HugePages_") { "" } else { " kB" };
        let label = format!("{name}:");
        format!("{label:16}{:8}{unit}\n", bytes / 1024)
    };
    NAMES.split(' ').map(line).collect()
}

fn vmstat(call: &Call<'_>) -> String {
    const NAMES: &str = "nr_free_pages nr_inactive_anon nr_active_anon nr_inactive_file \
        nr_active_file nr_anon_pages nr_mapped nr_file_pages nr_dirty nr_writeback nr_shmem pgpgin \
        pgpgout pswpin pswpout pgfree pgfault pgmajfault oom_kill";
    counters(NAMES, |name| match name {
        "nr_free_pages" => (memory_bytes(call) - used_bytes(call)) / PAGE_BYTES,
        "nr_active_anon" | "nr_anon_pages" => used_bytes(call) / PAGE_BYTES,
        _ => 0,
    })
}

/// The ticks for which each processor has been busy, and idle. They share the work evenly.
fn ticks(call: &Call<'_>) -> [u64; 2] {
    let busy = call.kernel.world.boot(call.node).used.as_nanos() / u64::from(processors(call));
    [busy / TICK, call.read_clock(ClockKind::Monotonic).saturating_sub(busy) / TICK]
}

fn stat(call: &Call<'_>) -> String {
    let line = |name: &str, count: u32| {
        let [busy, idle] = ticks(call).map(|ticks| ticks * u64::from(count));
        format!("cpu{name} {busy} 0 0 {idle} 0 0 0 0 0 0\n")
    };
    let all = line(" ", processors(call));
    let each = String::from_iter((0..processors(call)).map(|id| line(&id.to_string(), 1)));
    let boot_time = call.kernel.world.clocks(call.node).boot_time() / SECOND;
    let forks = call.kernel.world.boot(call.node).processes;
    format!(
        "{all}{each}intr 0\nctxt 0\nbtime {boot_time}\nprocesses {forks}\nprocs_running 1\n\
         procs_blocked 0\nsoftirq 0 0 0 0 0 0 0 0 0 0 0"
    )
}

fn uptime(call: &Call<'_>) -> String {
    let [_, idle] = ticks(call);
    let times = [call.read_clock(ClockKind::Monotonic) / TICK, idle * u64::from(processors(call))];
    times.map(|ticks| format!("{}.{:02}", ticks / 100, ticks % 100)).join(" ")
}
