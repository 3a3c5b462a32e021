//! The resources that the process uses, as the operating system reports them. Series that come from
//! `/proc` are missing on systems without it.
#![expect(clippy::disallowed_methods, reason = "/proc has what the process takes")]

use std::fs;

use rustix::param::{clock_ticks_per_second, page_size};
use rustix::process::{Resource, getrlimit};

use super::exposition::Exposition;

/// The positions of fields in `/proc/self/stat`, as proc(5) counts them.
const USER_TICKS: usize = 14;
const SYSTEM_TICKS: usize = 15;
const THREADS: usize = 20;
const START_TICKS: usize = 22;
const VIRTUAL_BYTES: usize = 23;
const RESIDENT_PAGES: usize = 24;

/// How many files the process may hold open.
pub(crate) fn max_open_files() -> u64 {
    limit(Resource::Nofile)
}

fn limit(resource: Resource) -> u64 {
    getrlimit(resource).current.unwrap_or(u64::MAX)
}

pub(super) fn render(text: &mut Exposition) {
    let stat = fs::read_to_string("/proc/self/stat").unwrap_or_default();
    // The second field is the process's name in brackets, and may contain anything.
    let fields: Vec<&str> = stat.rsplit(')').next().unwrap_or("").split_whitespace().collect();
    let field = |position: usize| fields.get(position - 3)?.parse::<u64>().ok();
    let seconds = |position| Some(field(position)? as f64 / clock_ticks_per_second() as f64);
    let sum = |(one, other): (f64, f64)| one + other;

    let help = "Seconds that this process has run on a processor, the kernel's share included.";
    text.counter("process_cpu_seconds_total", help)
        .value_if_known(seconds(USER_TICKS).zip(seconds(SYSTEM_TICKS)).map(sum));
    let help = "Unix time at which this process started.";
    text.gauge("process_start_time_seconds", help)
        .value_if_known(boot_time().zip(seconds(START_TICKS)).map(sum));
    let open_files = fs::read_dir("/proc/self/fd").ok().map(|files| files.count() as u64);
    let gauges = [
        ("process_open_fds", "Files, sockets and pipes that this process holds open.", open_files),
        ("process_max_fds", "Files that this process may hold open.", Some(max_open_files())),
        ("os_fd_used", "The same as process_open_fds.", open_files),
        ("os_fd_limit", "The same as process_max_fds.", Some(max_open_files())),
        ("process_threads", "Threads of this process.", field(THREADS)),
        (
            "process_resident_memory_bytes",
            "Bytes of physical memory that this process occupies.",
            field(RESIDENT_PAGES).map(|pages| pages * page_size() as u64),
        ),
        (
            "process_virtual_memory_bytes",
            "Bytes of address space that this process has mapped.",
            field(VIRTUAL_BYTES),
        ),
        (
            "process_virtual_memory_max_bytes",
            "Bytes of address space that this process may map.",
            Some(limit(Resource::As)),
        ),
    ];
    for (name, help, value) in gauges {
        text.gauge(name, help).value_if_known(value);
    }
}

/// The Unix time at which the machine started.
fn boot_time() -> Option<f64> {
    let stat = fs::read_to_string("/proc/stat").ok()?;
    stat.lines().find_map(|line| line.strip_prefix("btime "))?.parse().ok()
}
