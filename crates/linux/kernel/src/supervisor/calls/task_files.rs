//! The texts by which `/proc` describes a process or a thread.

use nix::libc::{SIG_IGN, SIGCHLD};

use super::machine_files::{processor_list, processor_mask};
use super::system::TICK;
use crate::PAGE_BYTES;
use crate::kernel::capabilities::Capabilities;
use crate::kernel::credentials::{Credentials, Ids};
use crate::kernel::ids::{ProcessId, ThreadId};
use crate::kernel::limits;
use crate::kernel::processes::{INIT_PID, Process};
use crate::kernel::signals::{MAX_SIGNAL, Recipient, SignalSet, bit};
use crate::supervisor::call::Call;

/// The memory use that `/proc` reports for every process. The real one differs from run to run.
const USED_PAGES: u64 = 8192;
pub(super) const DOCKER_INIT: &str = "/sbin/docker-init";
/// Programs may write to these, which changes nothing.
pub(super) const WRITABLE: [&str; 4] = ["coredump_filter", "loginuid", "oom_adj", "oom_score_adj"];
const MAX_NAME_BYTES: usize = 15;
/// The map of ids outside of any user namespace.
const ALL_IDS: &str = "         0          0 4294967295\n";

pub(super) type Make = fn(&Call<'_>, Task) -> String;

pub(super) const FILES: [(&str, Make); 18] = [
    ("cgroup", |_, _| "0::/\n".to_owned()),
    ("children", children),
    ("coredump_filter", |_, _| "00000033\n".to_owned()),
    ("cpuset", |_, _| "/\n".to_owned()),
    ("gid_map", |_, _| ALL_IDS.to_owned()),
    ("io", io),
    ("loginuid", |_, _| u32::MAX.to_string()),
    ("oom_adj", |_, _| "0\n".to_owned()),
    ("oom_score", |_, _| "0\n".to_owned()),
    ("oom_score_adj", |_, _| "0\n".to_owned()),
    ("schedstat", |call, task| format!("{} 0 0\n", task.used(call))),
    ("smaps", |call, task| smaps(call, task, "[heap]") + "VmFlags: rd wr mr mw me ac \n"),
    ("smaps_rollup", |call, task| smaps(call, task, "[rollup]")),
    ("stat", stat),
    ("statm", |call, task| format!("{0} {0} 0 0 0 {0} 0\n", task.pages(call))),
    ("status", status),
    ("uid_map", |_, _| ALL_IDS.to_owned()),
    ("wchan", |_, _| "0".to_owned()),
];

/// What a folder of `/proc` is about.
#[derive(Clone, Copy, Debug)]
pub(super) struct Task {
    pub(super) process: ProcessId,
    /// Only in the folders below `task`.
    pub(super) thread: Option<ThreadId>,
    /// Then `process` is its child, from which it borrows most of its files.
    pub(super) is_docker_init: bool,
}

impl Task {
    /// The process on the caller's machine that has this id, or a thread with it.
    pub(super) fn named(call: &Call<'_>, name: &str) -> Option<Task> {
        let pid = name.parse::<u32>().ok().filter(|pid| pid.to_string() == name)?;
        let processes = &call.kernel.processes;
        let child = processes.under_init(call.node).filter(|_| pid == INIT_PID).map(|it| it.id);
        let process = child.or_else(|| processes.find(call.node, pid).ok())?;
        Some(Task { process, thread: None, is_docker_init: child.is_some() })
    }

    pub(super) fn thread_named(self, call: &Call<'_>, name: &str) -> Option<Task> {
        Task::named(call, name)
            .filter(|it| it.pid(call) == self.pid(call) && self.thread.is_none())?;
        let id =
            if self.is_docker_init { self.process.0 } else { call.id_of_pid(name.parse().ok()?) };
        Some(Task { thread: Some(ThreadId(id)), ..self })
    }

    pub(super) fn thread_ids(self, call: &Call<'_>) -> Vec<u32> {
        match self.is_docker_init {
            true => vec![INIT_PID],
            false => self.data(call).threads.iter().map(|thread| call.pid_of(thread.0)).collect(),
        }
    }

    pub(super) fn credentials<'a>(self, call: &'a Call<'_>) -> &'a Credentials {
        let init = call.kernel.processes.under_init(call.node).filter(|_| self.is_docker_init);
        init.map_or(&self.data(call).credentials, |main| &main.first_credentials)
    }

    fn data<'a>(self, call: &'a Call<'_>) -> &'a Process {
        &call.kernel.processes[self.process]
    }

    fn own_thread(self) -> ThreadId {
        self.thread.unwrap_or(self.process.first_thread())
    }

    fn pid(self, call: &Call<'_>) -> u32 {
        if self.is_docker_init { INIT_PID } else { call.pid_of(self.process.0) }
    }

    /// The ids of its thread, its parent, its group and its session.
    fn ids(self, call: &Call<'_>) -> [u32; 4] {
        if self.is_docker_init {
            return [INIT_PID, 0, INIT_PID, INIT_PID];
        }
        let process = self.data(call);
        let [thread, group, session] =
            [self.own_thread().0, process.group, process.session].map(|id| call.pid_of(id));
        [thread, call.kernel.processes.parent_pid(process), group, session]
    }

    /// Linux keeps the names that threads give themselves.
    pub(super) fn name(self, call: &Call<'_>) -> String {
        let process = self.data(call);
        let mut name = if self.is_docker_init {
            b"docker-init".to_vec()
        } else if process.is_alive() {
            std::fs::read(call.tracees[self.own_thread()].host_proc().join("comm"))
                .unwrap_or_default()
        } else {
            process.name.clone().into_bytes()
        };
        name.truncate(MAX_NAME_BYTES);
        String::from_utf8_lossy(&name).trim_end_matches('\n').to_owned()
    }

    fn state(self, call: &Call<'_>) -> (char, &'static str) {
        let process = self.data(call);
        let waits =
            || call.kernel.scheduler.progress(self.own_thread()).is_some_and(|it| it.is_retry);
        match () {
            () if !process.is_alive() => ('Z', "zombie"),
            () if self.is_docker_init => ('S', "sleeping"),
            () if process.is_stopped => ('T', "stopped"),
            () if waits() => ('S', "sleeping"),
            () => ('R', "running"),
        }
    }

    /// Its processor time in nanoseconds.
    fn used(self, call: &Call<'_>) -> u64 {
        match self.thread.and_then(|id| call.kernel.processes.thread(id)) {
            _ if self.is_docker_init => 0,
            Some(thread) => thread.used.as_nanos(),
            None => call.kernel.processes.processor_time(self.process),
        }
    }

    fn pages(self, call: &Call<'_>) -> u64 {
        if self.data(call).is_alive() { USED_PAGES } else { 0 }
    }

    /// Those that are pending for the thread, pending for the process, blocked, ignored and caught.
    pub(super) fn signals(self, call: &Call<'_>) -> [SignalSet; 5] {
        let signals = &call.kernel.signals;
        let with_handler = |is_meant: fn(usize) -> bool| {
            let has_it = |signal: &i32| is_meant(signals.action(self.process, *signal).handler);
            (1..=MAX_SIGNAL).filter(has_it).map(bit).sum()
        };
        [
            signals.pending_for(Recipient::Thread(self.own_thread())),
            signals.pending_for(Recipient::Process(self.process)),
            call.kernel.processes.thread(self.own_thread()).map_or(0, |thread| thread.mask),
            with_handler(|handler| handler == SIG_IGN),
            with_handler(|handler| handler > SIG_IGN),
        ]
    }

    fn start_of_stack(self, call: &Call<'_>) -> u64 {
        let process = self.data(call);
        if process.is_alive() { process.start_of_stack } else { 0 }
    }
}

/// All of them count as those of the first thread.
fn children(call: &Call<'_>, task: Task) -> String {
    let [thread, ..] = task.ids(call);
    let processes = &call.kernel.processes;
    let children = processes.on(call.node).filter(|(_, it)| processes.parent_pid(it) == thread);
    children.map(|(id, _)| format!("{} ", call.pid_of(id.0))).collect()
}

fn io(_: &Call<'_>, _: Task) -> String {
    const NAMES: &str = "rchar wchar syscr syscw read_bytes write_bytes cancelled_write_bytes";
    NAMES.split(' ').map(|name| format!("{name}: 0\n")).collect()
}

/// One mapping stands for all. Linux may merge the real ones otherwise after a checkpoint, and Redis
/// reads this file whenever it saves.
fn smaps(call: &Call<'_>, task: Task, title: &str) -> String {
    const START: u64 = 0x40_0000;
    const NAMES: &str = "Size Rss Pss Shared_Clean Shared_Dirty Private_Clean Private_Dirty \
        Referenced Anonymous AnonHugePages Swap SwapPss Locked";
    let bytes = task.pages(call) * PAGE_BYTES;
    let line = |name: &str| {
        let is_all =
            matches!(name, "Size" | "Rss" | "Pss" | "Private_Dirty" | "Referenced" | "Anonymous");
        let label = format!("{name}:");
        format!("{label:16}{:8} kB\n", if is_all { bytes / 1024 } else { 0 })
    };
    let lines = String::from_iter(NAMES.split(' ').map(line));
    format!("{START:08x}-{:08x} rw-p 00000000 00:00 0 {title}\n{lines}", START + bytes)
}

fn stat(call: &Call<'_>, task: Task) -> String {
    let [thread, parent, group, session] = task.ids(call);
    let name = task.name(call);
    let (state, _) = task.state(call);
    let terminal = task.data(call).terminal.filter(|_| !task.is_docker_init);
    let device = terminal.map_or(0, |id| id.device());
    let controlled = terminal.and_then(|id| call.kernel.terminals[id].session);
    let foreground = controlled.map_or(-1, |it| i64::from(call.pid_of(it.foreground_group)));
    let ticks = task.used(call) / TICK;
    let nice = task.data(call).nice;
    let priority = 20 + nice;
    let threads = task.thread_ids(call).len().max(1);
    let start = task.data(call).start_time / TICK;
    let pages = task.pages(call);
    let bytes = pages * PAGE_BYTES;
    let stack = task.start_of_stack(call);
    // This file is older than the real-time signals.
    let [pending, _, blocked, ignored, caught] = task.signals(call).map(|set| set & 0x7fff_ffff);
    format!(
        "{thread} ({name}) {state} {parent} {group} {session} {device} {foreground} \
         0 0 0 0 0 {ticks} 0 0 0 \
         {priority} {nice} {threads} 0 {start} {bytes} {pages} {} 0 0 {stack} 0 0 \
         {pending} {blocked} {ignored} {caught} 0 0 0 {SIGCHLD}{}\n",
        u64::MAX,
        " 0".repeat(14)
    )
}

fn line_of_ids(Ids { real, effective, saved, file_system }: Ids) -> String {
    format!("{real}\t{effective}\t{saved}\t{file_system}")
}

fn status(call: &Call<'_>, task: Task) -> String {
    let name = task.name(call);
    let umask = task.data(call).umask;
    let (letter, word) = task.state(call);
    let pid = task.pid(call);
    let [thread, parent, group, session] = task.ids(call);
    let credentials = task.credentials(call);
    let [uids, gids] = [credentials.user, credentials.group].map(line_of_ids);
    let groups = Vec::from_iter(credentials.groups.iter().map(u32::to_string)).join(" ");
    let memory = memory_lines(task.pages(call));
    let threads = task.thread_ids(call).len().max(1);
    let max_queued = task.data(call).limits[limits::SIGPENDING].soft;
    let lines = |names: &str, sets: [u64; 5]| -> String {
        names.split(' ').zip(sets).map(|(name, set)| format!("{name}:\t{set:016x}\n")).collect()
    };
    let signals = lines("SigPnd ShdPnd SigBlk SigIgn SigCgt", task.signals(call));
    let Capabilities { inheritable, permitted, effective, bounding, ambient, .. } =
        credentials.capabilities;
    let sets = [inheritable, permitted, effective, bounding, ambient];
    let capabilities = lines("CapInh CapPrm CapEff CapBnd CapAmb", sets);
    let no_new_privileges = u8::from(credentials.capabilities.has_no_new_privileges);
    format!(
        "Name:\t{name}\nUmask:\t{umask:04o}\nState:\t{letter} ({word})\nTgid:\t{pid}\nNgid:\t0\n\
         Pid:\t{thread}\nPPid:\t{parent}\nTracerPid:\t0\nUid:\t{uids}\nGid:\t{gids}\n\
         Groups:\t{groups} \nNStgid:\t{pid}\nNSpid:\t{thread}\nNSpgid:\t{group}\nNSsid:\t{session}\n\
         {memory}Threads:\t{threads}\nSigQ:\t0/{max_queued}\n{signals}{capabilities}\
         NoNewPrivs:\t{no_new_privileges}\nSeccomp:\t0\nCpus_allowed:\t{}\nCpus_allowed_list:\t{}\n\
         Mems_allowed:\t1\nMems_allowed_list:\t0\n\
         voluntary_ctxt_switches:\t0\nnonvoluntary_ctxt_switches:\t0\n",
        processor_mask(call),
        processor_list(call)
    )
}

fn memory_lines(pages: u64) -> String {
    const NAMES: &str = "VmPeak VmSize VmLck VmPin VmHWM VmRSS RssAnon RssFile RssShmem VmData \
        VmStk VmExe VmLib VmPTE VmSwap";
    let line = |name: &str| {
        let is_all = matches!(name, "VmPeak" | "VmSize" | "VmHWM" | "VmRSS" | "RssAnon" | "VmData");
        format!("{name}:\t{:8} kB\n", if is_all { pages * PAGE_BYTES / 1024 } else { 0 })
    };
    NAMES.split(' ').map(line).collect()
}
