//! The folders of processes and threads in `/proc`.
//!
//! # Limits
//!
//! Real figures would differ between runs. So the use of memory never changes, `smaps` shows one
//! mapping, and the counters of I/O, page faults and context switches are 0.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::libc::{S_IFDIR, S_IFLNK, S_IFREG, S_IWUSR};

use super::target::{PseudoLookup, Target};
use super::task_files::{self, DOCKER_INIT, Task};
use super::{memory_map, mount_table};
use crate::kernel::descriptors::FileKind;
use crate::kernel::fs::{Contents, InodeKind};
use crate::kernel::ids::ProcessId;
use crate::supervisor::answer::Answer;
use crate::supervisor::arguments::Fd;
use crate::supervisor::call::Call;

/// Linux's own files, which show nothing of the host.
const REAL_FILES: [&str; 4] = ["auxv", "cmdline", "comm", "environ"];
const OWN_FILES: [&str; 4] = ["limits", "maps", "mountinfo", "mounts"];
const NAMESPACES: [&str; 7] = ["cgroup", "ipc", "mnt", "net", "pid", "user", "uts"];
/// From here on Linux numbers the namespaces that programs create.
const FIRST_NAMESPACE: usize = 0xf000_0000;

/// Resolves `names` below the folder of a process. `path` is the whole of it, without dots.
pub(super) fn find(
    call: &mut Call<'_>,
    task: Task,
    path: &Path,
    names: &[&str],
    follows: bool,
) -> Answer<PseudoLookup> {
    if let ["task", name, rest @ ..] = names
        && let Some(thread) = task.thread_named(call, name)
    {
        return find(call, thread, path, rest, follows);
    }
    let kind = match link(call, task, names)? {
        Some((target, [])) if follows => return Ok(PseudoLookup::Ends(target)),
        Some((target, [])) => Some(InodeKind::Link(text_of_link(call, target))),
        Some((target, rest)) => {
            let rest = path.iter().skip(path.iter().count() - rest.len()).collect();
            return Ok(PseudoLookup::Continues(target.into_directory(call)?, rest));
        }
        None if names.is_empty() || folders(task).any(|it| names == [it]) => {
            Some(InodeKind::Directory([].into()))
        }
        None => match real_file(call, task, names) {
            Some(real) => return Ok(PseudoLookup::Ends(Target::Host(real))),
            None => {
                text_of(call, task, names).map(|it| InodeKind::File(Contents::of(it.as_bytes())))
            }
        },
    };
    let target = Target::pseudo(call, path.to_owned(), kind);
    if let Target::Entry(entry) = &target
        && let Some(inode) = entry.node
    {
        call.tree()[inode].user = task.credentials(call).user.effective;
        call.tree()[inode].group = task.credentials(call).group.effective;
        if task_files::WRITABLE.iter().any(|name| names == [*name]) {
            call.tree()[inode].permissions |= S_IWUSR;
        }
    }
    Ok(PseudoLookup::Ends(target))
}

/// Where the link leads with which the names begin, and the names after it.
fn link<'a>(
    call: &mut Call<'_>,
    task: Task,
    names: &'a [&'a str],
) -> Answer<Option<(Target, &'a [&'a str])>> {
    let id = task.process;
    Ok(match names {
        _ if !call.kernel.processes[id].is_alive() => None,
        ["cwd", rest @ ..] => Some((Target::of_working_directory(call, id), rest)),
        ["exe"] if task.is_docker_init => {
            Some((Target::pseudo(call, DOCKER_INIT.into(), None), &[]))
        }
        ["exe"] => {
            call.kernel.processes[id].program.map(|it| (Target::of_program(call, it), &[][..]))
        }
        ["root", rest @ ..] => Some((Target::root(call), rest)),
        ["fd", number, rest @ ..] => {
            Some((descriptor(call, task, number).ok_or(Errno::ENOENT)?, rest))
        }
        ["ns", name] => {
            let kind = NAMESPACES.iter().position(|it| it == name).ok_or(Errno::ENOENT)?;
            let number = FIRST_NAMESPACE + call.node.index() * NAMESPACES.len() + kind;
            let empty = InodeKind::File(Contents::default());
            Some((Target::pseudo(call, format!("{name}:[{number}]").into(), Some(empty)), &[]))
        }
        _ => None,
    })
}

fn descriptor(call: &Call<'_>, task: Task, number: &str) -> Option<Target> {
    let number = number.parse().ok()?;
    match call.kernel.processes.under_init(call.node).filter(|_| task.is_docker_init) {
        Some(main) => Some(Target::of_file(call, *main.files_of_init.get(number as usize)?)),
        None => Target::of_descriptor(call, task.process, Fd(number)).ok(),
    }
}

fn real_file(call: &Call<'_>, task: Task, names: &[&str]) -> Option<PathBuf> {
    match (names, task.thread) {
        _ if !call.kernel.processes[task.process].is_alive() => None,
        (["cmdline" | "comm"], _) if task.is_docker_init => None,
        (["comm"], Some(thread)) => Some(call.tracees[thread].host_proc().join("comm")),
        ([name], _) if REAL_FILES.contains(name) || *name == "exe" => {
            if matches!(*name, "cmdline" | "environ") {
                call.tracees[call.kernel.processes.running_thread(task.process)].tracee.stay_real();
            }
            Some(call.host_proc_of(task.process).join(name))
        }
        _ => None,
    }
}

fn text_of(call: &mut Call<'_>, task: Task, names: &[&str]) -> Option<String> {
    let id = task.process;
    let process = &call.kernel.processes[id];
    if let Some((_, make)) = task_files::FILES.iter().find(|(name, _)| names == [*name]) {
        return Some(make(call, task));
    }
    Some(match names {
        ["cmdline"] if task.is_docker_init => {
            format!("{DOCKER_INIT}\0--\0{}", String::from_utf8_lossy(&process.execution.arguments))
        }
        ["comm"] if task.is_docker_init => task.name(call) + "\n",
        ["comm"] => format!("{}\n", process.name),
        ["cmdline" | "maps"] if !process.is_alive() => String::new(),
        _ if !process.is_alive() => return None,
        ["maps"] => memory_map::text(call, id),
        ["limits"] => process.limits.table(),
        ["mounts"] => mount_table::mounts(call),
        ["mountinfo"] => mount_table::mountinfo(call),
        ["fdinfo", number] => descriptor_info(call, id, number.parse().ok()?)?,
        _ => return None,
    })
}

fn folders(task: Task) -> impl Iterator<Item = &'static str> {
    ["fdinfo", "net", "ns", "fd"].into_iter().chain(task.thread.is_none().then_some("task"))
}

/// The names and file types in a folder below that of a process.
pub(super) fn list(call: &Call<'_>, task: Task, names: &[&str]) -> Vec<(String, u32)> {
    let numbered =
        |numbers: Vec<u32>, format| numbers.iter().map(|it| (it.to_string(), format)).collect();
    match names {
        ["task"] => numbered(task.thread_ids(call), S_IFDIR),
        [.., "fd"] => numbered(descriptors(call, task), S_IFLNK),
        [.., "fdinfo"] => numbered(descriptors(call, task), S_IFREG),
        [.., "ns"] => NAMESPACES.map(|name| (name.to_owned(), S_IFLNK)).into(),
        _ => {
            let texts = task_files::FILES.iter().map(|(name, _)| *name);
            let files = texts.chain(REAL_FILES).chain(OWN_FILES).map(|name| (name, S_IFREG));
            let links = ["cwd", "exe", "root"].map(|name| (name, S_IFLNK));
            let folders = folders(task).filter(|name| names.is_empty() || *name != "task");
            let all = files.chain(links).chain(folders.map(|name| (name, S_IFDIR)));
            all.map(|(name, format)| (name.to_owned(), format)).collect()
        }
    }
}

fn descriptors(call: &Call<'_>, task: Task) -> Vec<u32> {
    if task.is_docker_init {
        return vec![0, 1, 2];
    } else if !call.kernel.processes[task.process].is_alive() {
        return Vec::new();
    }
    let tracee = &call.tracees[call.kernel.processes.running_thread(task.process)].tracee;
    let numbers = tracee.descriptors().unwrap_or_default().into_iter();
    numbers.filter(|number| !call.is_spare(task.process, *number)).collect()
}

fn text_of_link(call: &mut Call<'_>, target: Target) -> PathBuf {
    match target {
        Target::Host(real) => call.mounts().shown(&real),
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

/// The position and the flags of a descriptor.
fn descriptor_info(call: &mut Call<'_>, id: ProcessId, number: u32) -> Option<String> {
    if call.is_spare(id, number) {
        return None;
    }
    let real =
        std::fs::read_to_string(call.host_proc_of(id).join(format!("fdinfo/{number}"))).ok()?;
    let Some(file) = call.kernel.descriptors.get(id, number) else {
        // Files of the host are only read, and a checkpoint may open them with other flags.
        return Some(format!("{}\nflags:\t00\n", real.lines().next()?));
    };
    let position = call.storage().0.opened(file).map_or(0, |open| open.offset);
    Some(format!("pos:\t{position}\nflags:\t0{:o}\n", call.kernel.descriptors[file].flags.bits()))
}
