//! `/sys`: one package of processors with a thread for each core, and a cgroup of version 2 whose
//! limits are the whole machine.

use super::node::Node::{self, Folder, Made, Number, OfProcessor, Text};
use super::node::{
    NO_PRESSURE, Table, counters, mask, memory_bytes, processor_list, processor_mask, processors,
    thread_count, used_bytes,
};
use crate::supervisor::call::Call;

const ALL_LIST: Node = Made(processor_list);
const ALL_MASK: Node = Made(processor_mask);
const OWN_LIST: Node = OfProcessor(|_, number| number.to_string());
const OWN_MASK: Node = OfProcessor(|call, number| mask(call, 1 << number));
const USED_BYTES: Node = Made(|call| used_bytes(call).to_string());
/// Linux's default for `cpu.max`, in microseconds.
const PERIOD: u32 = 100_000;

pub(super) const FILES: Table = &[
    ("block", Folder),
    ("bus", Folder),
    ("class/block", Folder),
    ("class/net", Folder),
    ("dev/block", Folder),
    ("dev/char", Folder),
    ("devices/system/clocksource/clocksource0/available_clocksource", Text("tsc")),
    ("devices/system/clocksource/clocksource0/current_clocksource", Text("tsc")),
    ("firmware", Folder),
    ("kernel/mm/hugepages", Folder),
    ("kernel/mm/transparent_hugepage/defrag", Text("always defer defer+madvise madvise [never]")),
    ("kernel/mm/transparent_hugepage/enabled", Text("always madvise [never]")),
    ("kernel/mm/transparent_hugepage/hpage_pmd_size", Number(2 << 20)),
    (
        "kernel/mm/transparent_hugepage/shmem_enabled",
        Text("always within_size advise [never] deny force"),
    ),
    ("module", Folder),
];

pub(super) const PROCESSORS: Table = &[
    ("cpu#/online", Number(1)),
    ("cpu#/topology/core_cpus", OWN_MASK),
    ("cpu#/topology/core_cpus_list", OWN_LIST),
    ("cpu#/topology/core_id", OWN_LIST),
    ("cpu#/topology/core_siblings", ALL_MASK),
    ("cpu#/topology/core_siblings_list", ALL_LIST),
    ("cpu#/topology/die_id", Number(0)),
    ("cpu#/topology/package_cpus", ALL_MASK),
    ("cpu#/topology/package_cpus_list", ALL_LIST),
    ("cpu#/topology/physical_package_id", Number(0)),
    ("cpu#/topology/thread_siblings", OWN_MASK),
    ("cpu#/topology/thread_siblings_list", OWN_LIST),
    ("isolated", Text("\n")),
    ("kernel_max", Number(63)),
    ("offline", Text("\n")),
    ("online", ALL_LIST),
    ("possible", ALL_LIST),
    ("present", ALL_LIST),
    ("smt/active", Number(0)),
];

/// As `cpuid` describes them.
pub(super) const CACHES: Table = &[
    ("index0/coherency_line_size", Number(64)),
    ("index0/id", OWN_LIST),
    ("index0/level", Number(1)),
    ("index0/number_of_sets", Number(64)),
    ("index0/shared_cpu_list", OWN_LIST),
    ("index0/shared_cpu_map", OWN_MASK),
    ("index0/size", Text("32K")),
    ("index0/type", Text("Data")),
    ("index0/ways_of_associativity", Number(8)),
    ("index1/coherency_line_size", Number(64)),
    ("index1/id", OWN_LIST),
    ("index1/level", Number(1)),
    ("index1/number_of_sets", Number(64)),
    ("index1/shared_cpu_list", OWN_LIST),
    ("index1/shared_cpu_map", OWN_MASK),
    ("index1/size", Text("32K")),
    ("index1/type", Text("Instruction")),
    ("index1/ways_of_associativity", Number(8)),
    ("index2/coherency_line_size", Number(64)),
    ("index2/id", OWN_LIST),
    ("index2/level", Number(2)),
    ("index2/number_of_sets", Number(1024)),
    ("index2/shared_cpu_list", OWN_LIST),
    ("index2/shared_cpu_map", OWN_MASK),
    ("index2/size", Text("512K")),
    ("index2/type", Text("Unified")),
    ("index2/ways_of_associativity", Number(8)),
    ("index3/coherency_line_size", Number(64)),
    ("index3/id", Number(0)),
    ("index3/level", Number(3)),
    ("index3/number_of_sets", Number(16_384)),
    ("index3/shared_cpu_list", ALL_LIST),
    ("index3/shared_cpu_map", ALL_MASK),
    ("index3/size", Text("16384K")),
    ("index3/type", Text("Unified")),
    ("index3/ways_of_associativity", Number(16)),
];

pub(super) const CGROUP: Table = &[
    ("cgroup.controllers", Text("cpuset cpu io memory pids")),
    ("cgroup.events", Text("populated 1\nfrozen 0")),
    ("cgroup.procs", Made(process_ids)),
    ("cgroup.subtree_control", Text("")),
    ("cgroup.type", Text("domain")),
    ("cpu.max", Made(|call| format!("{} {PERIOD}", processors(call) * PERIOD))),
    ("cpu.pressure", NO_PRESSURE),
    ("cpu.stat", Made(cpu_stat)),
    ("cpu.weight", Number(100)),
    ("cpuset.cpus", Text("\n")),
    ("cpuset.cpus.effective", ALL_LIST),
    ("cpuset.mems", Text("\n")),
    ("cpuset.mems.effective", Number(0)),
    ("io.max", Text("")),
    ("io.pressure", NO_PRESSURE),
    ("io.stat", Text("")),
    ("memory.current", USED_BYTES),
    ("memory.events", Text("low 0\nhigh 0\nmax 0\noom 0\noom_kill 0")),
    ("memory.high", Text("max")),
    ("memory.low", Number(0)),
    ("memory.max", Made(|call| memory_bytes(call).to_string())),
    ("memory.min", Number(0)),
    ("memory.peak", USED_BYTES),
    ("memory.pressure", NO_PRESSURE),
    ("memory.stat", Made(memory_stat)),
    ("memory.swap.current", Number(0)),
    ("memory.swap.max", Number(0)),
    ("pids.current", Made(|call| thread_count(call).to_string())),
    ("pids.max", Text("max")),
];

fn process_ids(call: &Call<'_>) -> String {
    let alive = call.kernel.processes.on(call.node).filter(|(_, process)| process.is_alive());
    alive.map(|(id, _)| format!("{}\n", call.pid_of(id.0))).collect()
}

fn cpu_stat(call: &Call<'_>) -> String {
    const NAMES: &str = "usage_usec user_usec system_usec nr_periods nr_throttled throttled_usec";
    let used = call.kernel.world.boot(call.node).used.as_nanos() / 1000;
    counters(NAMES, |name| if matches!(name, "usage_usec" | "user_usec") { used } else { 0 })
}

fn memory_stat(call: &Call<'_>) -> String {
    const NAMES: &str = "anon file kernel kernel_stack pagetables sock shmem file_mapped file_dirty \
        file_writeback swapcached inactive_anon active_anon inactive_file active_file unevictable \
        slab_reclaimable slab_unreclaimable slab pgfault pgmajfault";
    counters(
        NAMES,
        |name| if matches!(name, "anon" | "active_anon") { used_bytes(call) } else { 0 },
    )
}
