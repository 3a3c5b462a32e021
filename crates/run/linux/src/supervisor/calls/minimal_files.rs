//! The few files that `/dev`, `/proc` and `/sys` have with the quirk `BareMachines`.
//!
//! Stored runs depend on each byte of them.

use nix::libc::{S_IFCHR, S_IFDIR, S_IFREG};

use super::system::{KERNEL_RELEASE, TICK};
use super::task_files::{Make, Task, USED_PAGES, line_of_ids};
use crate::PAGE_BYTES;
use crate::kernel::clocks::{ClockKind, SECOND};
use crate::kernel::fs::{Contents, Device, InodeKind};
use crate::supervisor::call::Call;

pub(super) const TASK_FILES: [(&str, Make); 3] = [
    ("stat", stat),
    ("statm", |_, _| format!("{USED_PAGES} {USED_PAGES} 0 0 0 0 0\n")),
    ("status", status),
];

pub(super) fn find(call: &Call<'_>, names: &[&str]) -> Option<InodeKind> {
    Some(match names {
        [_] => InodeKind::Directory([].into()),
        ["dev", "null"] => InodeKind::Device(Device::Null),
        ["dev", "zero"] => InodeKind::Device(Device::Zero),
        ["dev", "random" | "urandom"] => InodeKind::Device(Device::Random),
        _ => InodeKind::File(Contents::of(text_of(call, names)?.as_bytes())),
    })
}

pub(super) fn list(names: &[&str]) -> Vec<(String, u32)> {
    let of = |format: u32, names: &[&str]| {
        Vec::from_iter(names.iter().map(|it| ((*it).to_owned(), format)))
    };
    match names {
        ["dev"] => {
            [of(S_IFCHR, &["null", "random", "urandom", "zero"]), of(S_IFDIR, &["shm"])].concat()
        }
        ["proc"] => of(S_IFREG, &["cpuinfo", "loadavg", "meminfo", "stat", "uptime"]),
        _ => Vec::new(),
    }
}

fn text_of(call: &Call<'_>, names: &[&str]) -> Option<String> {
    let config = &call.kernel.world.config;
    let processors = config.processors;
    let kibibytes = config.memory_bytes / 1024;
    let uptime = call.read_clock(ClockKind::Monotonic) / SECOND;
    let text = match names {
        ["proc", "sys", "kernel", "hostname"] => {
            config.machines[call.node.index()].hostname().to_owned()
        }
        ["proc", "cpuinfo"] => {
            (0..processors).map(|id| format!("processor\t: {id}\nflags\t\t:\n\n")).collect()
        }
        ["proc", "meminfo"] => {
            let half = kibibytes / 2;
            format!(
                "MemTotal: {kibibytes} kB\nMemFree: {half} kB\nMemAvailable: {half} kB\nSwapTotal: 0 kB\nSwapFree: 0 kB"
            )
        }
        ["proc", "stat"] => {
            let names = (0..processors).map(|id| id.to_string());
            let lines = [" ".to_owned()]
                .into_iter()
                .chain(names)
                .map(|id| format!("cpu{id}{}\n", " 0".repeat(10)));
            format!(
                "{}btime {}",
                lines.collect::<String>(),
                call.kernel.world.clocks(call.node).boot_time() / SECOND
            )
        }
        ["proc", "uptime"] => format!("{uptime}.00 {uptime}.00"),
        ["proc", "loadavg"] => "0.00 0.00 0.00 1/1 1".to_owned(),
        ["proc", "sys", "fs", "pipe-max-size"] => "1048576".to_owned(),
        ["proc", "sys", "kernel", "osrelease"] => KERNEL_RELEASE.to_owned(),
        ["proc", "sys", "net", "core", "somaxconn"] => "4096".to_owned(),
        ["proc", "sys", "vm", "overcommit_memory"] => "1".to_owned(),
        ["sys", "devices", "system", "cpu", "online" | "possible" | "present"] => {
            format!("0-{}", processors - 1)
        }
        _ => return None,
    };
    Some(text + "\n")
}

/// The letter and the word for the state of a process.
fn state(call: &Call<'_>, task: Task) -> (char, &'static str) {
    match call.kernel.processes[task.process].is_alive() {
        true if task.process == call.process => ('R', "running"),
        true => ('S', "sleeping"),
        false => ('Z', "zombie"),
    }
}

fn status(call: &Call<'_>, task: Task) -> String {
    let process = &call.kernel.processes[task.process];
    let (letter, word) = state(call, task);
    let [.., ignored, caught] = task.signals(call);
    let [user, group] = [process.credentials.user, process.credentials.group].map(line_of_ids);
    format!(
        "Name:\t{name}\nState:\t{letter} ({word})\nTgid:\t{id}\nPid:\t{id}\nPPid:\t{parent}\n\
         Uid:\t{user}\nGid:\t{group}\nVmSize:\t{used} kB\nVmRSS:\t{used} kB\nThreads:\t{threads}\n\
         SigIgn:\t{ignored:016x}\nSigCgt:\t{caught:016x}\n",
        name = process.name,
        id = task.process.0,
        parent = call.kernel.processes.parent_pid(process),
        used = USED_PAGES * PAGE_BYTES / 1024,
        threads = process.threads.len(),
    )
}

fn stat(call: &Call<'_>, task: Task) -> String {
    let process = &call.kernel.processes[task.process];
    let (state, _) = state(call, task);
    format!(
        "{id} ({name}) {state} {parent} {group} {session} 0 -1 0 0 0 0 0 {ticks} 0 0 0 20 0 \
         {threads} 0 0 {bytes} {USED_PAGES} 0 0 0 {stack}{rest}\n",
        id = task.process.0,
        name = process.name,
        parent = call.kernel.processes.parent_pid(process),
        group = process.group,
        session = process.session,
        ticks = call.kernel.processes.processor_time(task.process) / TICK,
        threads = process.threads.len(),
        bytes = USED_PAGES * PAGE_BYTES,
        stack = task.start_of_stack(call),
        rest = " 0".repeat(24),
    )
}
