//! The folders of processes and threads in `/proc`.

use std::ffi::OsStr;
use std::fmt::Write as _;
use std::ops::Range;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::libc::{S_IFDIR, S_IFLNK, S_IFREG, SIG_IGN};

use super::mount_table;
use super::system::TICK;
use super::target::{PseudoLookup, Target};
use crate::kernel::credentials::Ids;
use crate::kernel::descriptors::FileKind;
use crate::kernel::fs::{Contents, InodeKind};
use crate::kernel::ids::{ProcessId, ThreadId};
use crate::kernel::signals::{MAX_SIGNAL, bit};
use crate::supervisor::answer::Answer;
use crate::supervisor::arguments::Fd;
use crate::supervisor::call::Call;

/// The memory use that `/proc` reports for every process.
const USED_PAGES: u64 = 8192;
/// Linux's own files, which show nothing of the host.
const REAL_FILES: [&str; 4] = ["auxv", "cmdline", "comm", "environ"];
const OWN_FILES: [&str; 7] = ["limits", "maps", "mountinfo", "mounts", "stat", "statm", "status"];

/// The process on the caller's machine that has this id, or a thread with it.
pub(super) fn process_named(call: &Call<'_>, name: &str) -> Option<ProcessId> {
    let id = name.parse::<u32>().ok().filter(|id| id.to_string() == name)?;
    call.kernel.processes.find(call.node, id).ok()
}

/// Resolves `names` below the folder of a process. `path` is the whole of it, without dots.
pub(super) fn find(
    call: &mut Call<'_>,
    id: ProcessId,
    path: &Path,
    names: &[&str],
    follows: bool,
) -> Answer<PseudoLookup> {
    let is_alive = call.kernel.processes[id].is_alive();
    let text = |text: String| Some(InodeKind::File(Contents::of(text.as_bytes())));
    let link = match *names {
        ["task", thread, "comm"] if is_alive && process_named(call, thread) == Some(id) => {
            let thread =
                thread.parse().map_or(id.first_thread(), |it| ThreadId(call.id_of_pid(it)));
            return Ok(PseudoLookup::Ends(Target::Host(
                call.tracees[thread].host_proc().join("comm"),
            )));
        }
        ["task", thread, ref rest @ ..] if process_named(call, thread) == Some(id) => {
            let is_nested = rest.first() == Some(&"task");
            return find(call, id, path, if is_nested { &["?"] } else { rest }, follows);
        }
        ["cwd", ref rest @ ..] if is_alive => Some((Target::of_working_directory(call, id), rest)),
        ["exe"] => {
            call.kernel.processes[id].program.map(|it| (Target::of_program(call, it), &[][..]))
        }
        ["root", ref rest @ ..] if is_alive => Some((Target::root(call), rest)),
        ["fd", number, ref rest @ ..] if is_alive => {
            let fd = Fd(number.parse().map_err(|_| Errno::ENOENT)?);
            Some((Target::of_descriptor(call, id, fd).map_err(|_| Errno::ENOENT)?, rest))
        }
        _ => None,
    };
    let kind = match (link, names) {
        (Some((target, [])), _) if follows => return Ok(PseudoLookup::Ends(target)),
        (Some((target, [])), _) => Some(InodeKind::Link(text_of_link(call, target))),
        (Some((target, rest)), _) => {
            let rest = path.iter().skip(path.iter().count() - rest.len()).collect();
            return Ok(PseudoLookup::Continues(target.into_directory(call)?, rest));
        }
        (_, [] | ["fd" | "task"]) => Some(InodeKind::Directory([].into())),
        (_, ["stat"]) => text(stat(call, id)),
        (_, ["status"]) => text(status(call, id)),
        (_, ["statm"]) => text(format!("{USED_PAGES} {USED_PAGES} 0 0 0 0 0\n")),
        (_, ["comm"]) if !is_alive => text(format!("{}\n", call.kernel.processes[id].name)),
        (_, ["cmdline" | "maps"]) if !is_alive => text(String::new()),
        _ if !is_alive => None,
        (_, [name]) if REAL_FILES.contains(name) || *name == "exe" => {
            return Ok(PseudoLookup::Ends(Target::Host(call.host_proc_of(id).join(name))));
        }
        (_, ["maps"]) => text(memory_map(call, id)),
        (_, ["limits"]) => text(call.kernel.processes[id].limits.table()),
        (_, ["mounts"]) => text(mount_table::mounts()),
        (_, ["mountinfo"]) => text(mount_table::mountinfo()),
        _ => None,
    };
    let (target, owner) = (Target::pseudo(call, path.to_owned(), kind), &call.kernel.processes[id]);
    let owner = (owner.credentials.user.effective, owner.credentials.group.effective);
    if let Target::Entry(entry) = &target
        && let Some(inode) = entry.node
    {
        (call.tree()[inode].user, call.tree()[inode].group) = owner;
    }
    Ok(PseudoLookup::Ends(target))
}

/// The names and file types in a folder below that of a process.
pub(super) fn list(call: &Call<'_>, id: ProcessId, names: &[&str]) -> Vec<(String, u32)> {
    let process = &call.kernel.processes[id];
    match names {
        ["task"] => process
            .threads
            .iter()
            .map(|thread| (call.pid_of(thread.0).to_string(), S_IFDIR))
            .collect(),
        [.., "fd"] if process.is_alive() => {
            let open = call.host_proc_of(id).join("fd").read_dir().into_iter().flatten().flatten();
            open.map(|entry| (entry.file_name().display().to_string(), S_IFLNK)).collect()
        }
        [.., "fd"] => Vec::new(),
        _ => {
            let files = REAL_FILES.into_iter().chain(OWN_FILES).map(|name| (name, S_IFREG));
            let links = ["cwd", "exe", "root"].map(|name| (name, S_IFLNK));
            let folders = ["fd"].into_iter().chain(names.is_empty().then_some("task"));
            let all = files.chain(links).chain(folders.map(|name| (name, S_IFDIR)));
            all.map(|(name, format)| (name.to_owned(), format)).collect()
        }
    }
}

fn text_of_link(call: &mut Call<'_>, target: Target) -> PathBuf {
    match target {
        Target::Host(real) => call.kernel.mounts.shown(&real),
        Target::Entry(entry) if entry.node.is_some_and(|it| call.tree()[it].is_removed()) => {
            [entry.path.as_os_str(), " (deleted)".as_ref()].join(OsStr::new("")).into()
        }
        Target::Entry(entry) => entry.path,
        Target::Open(file) => {
            let kind = match &call.kernel.descriptors[file].kind {
                FileKind::Socket if !call.kernel.network()[file].protocol.is_pipe() => "socket",
                FileKind::Socket | FileKind::Output(_) => "pipe",
                _ => "anon_inode",
            };
            format!("{kind}:[{}]", file.0).into()
        }
    }
}

/// The letter and the word for the state of a process.
fn state(call: &Call<'_>, id: ProcessId) -> (char, &'static str) {
    match call.kernel.processes[id].is_alive() {
        true if id == call.process => ('R', "running"),
        true => ('S', "sleeping"),
        false => ('Z', "zombie"),
    }
}

fn status(call: &Call<'_>, id: ProcessId) -> String {
    let (process, (letter, word)) = (&call.kernel.processes[id], state(call, id));
    let signals_with = |is_meant: fn(usize) -> bool| {
        let has_it = |signal: &i32| is_meant(call.kernel.signals.action(id, *signal).handler);
        (1..=MAX_SIGNAL).filter(has_it).map(bit).sum::<u64>()
    };
    let (ignored, caught) = (signals_with(|it| it == SIG_IGN), signals_with(|it| it > SIG_IGN));
    let (name, threads, used) = (&process.name, process.threads.len(), USED_PAGES * 4);
    let (id, parent) = (call.pid_of(id.0), call.kernel.processes.parent_pid(process));
    let line = |Ids { real, effective, saved, file_system }| {
        format!("{real}\t{effective}\t{saved}\t{file_system}")
    };
    let [user, group] = [process.credentials.user, process.credentials.group].map(line);
    format!(
        "Name:\t{name}\nState:\t{letter} ({word})\nTgid:\t{id}\nPid:\t{id}\nPPid:\t{parent}\n\
         Uid:\t{user}\nGid:\t{group}\nVmSize:\t{used} kB\nVmRSS:\t{used} kB\nThreads:\t{threads}\n\
         SigIgn:\t{ignored:016x}\nSigCgt:\t{caught:016x}\n"
    )
}

fn stat(call: &Call<'_>, id: ProcessId) -> String {
    let (process, (state, _)) = (&call.kernel.processes[id], state(call, id));
    let real = process.is_alive().then(|| call.host_proc_of(id).join("stat"));
    let real = real.and_then(|path| std::fs::read_to_string(path).ok()).unwrap_or_default();
    // Of the real fields only the start of the stack is needed, and it is the same each time.
    let stack = real.rsplit(' ').nth(24).unwrap_or("0");
    let (ticks, threads) = (call.kernel.processes.processor_time(id) / TICK, process.threads.len());
    let (name, bytes, rest) = (&process.name, USED_PAGES * 4096, " 0".repeat(24));
    let (id, parent) = (call.pid_of(id.0), call.kernel.processes.parent_pid(process));
    let (group, session) = (process.group, process.session);
    format!(
        "{id} ({name}) {state} {parent} {group} {session} 0 -1 0 0 0 0 0 {ticks} 0 0 0 20 0 \
         {threads} 0 0 {bytes} {USED_PAGES} 0 0 0 {stack}{rest}\n"
    )
}

/// A process's memory map, without the devices, inodes and paths of the host.
fn memory_map(call: &Call<'_>, id: ProcessId) -> String {
    let mut text = String::new();
    for mapping in call.tracees[call.kernel.processes.running_thread(id)].tracee.mappings() {
        let (Range { start, end }, offset) = (mapping.addresses, mapping.offset);
        let modes = String::from_iter([
            if mapping.is_readable { 'r' } else { '-' },
            if mapping.is_writable { 'w' } else { '-' },
            if mapping.is_executable { 'x' } else { '-' },
            if mapping.is_shared { 's' } else { 'p' },
        ]);
        let (inode, path) = (u8::from(mapping.inode != 0), call.kernel.mounts.shown(&mapping.path));
        let path = path.display();
        let _ = writeln!(text, "{start:08x}-{end:08x} {modes} {offset:08x} 00:00 {inode} {path}");
    }
    text
}
