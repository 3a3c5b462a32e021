//! The files that describe a machine: `/proc`, `/sys`, `/dev`, and those for looking up names.
//!
//! The host's own would differ from run to run.

use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::libc::{S_IFDIR, S_IFLNK, S_IFREG, S_IWUSR};

use super::target::{PseudoLookup, Target};
use super::task_files::Task;
use super::{
    hook_library, machine_files, network_files, node_preload, other_machines, process_files,
    terminals,
};
use crate::conditions::ZONES_DIRECTORY;
use crate::kernel::credentials::{NOBODY, ORDINARY, ROOT};
use crate::kernel::fs::{Contents, Directory, Entry, InodeId, InodeKind};
use crate::kernel::processes::INIT_PID;
use crate::observations::Observation;
use crate::supervisor::answer::Answer;
use crate::supervisor::call::Call;
use crate::{MACHINES_DIRECTORY, STOP_FAULTS_PROGRAM, sdk_library};

/// The name, id and home of each user. Each has a group of the same name and id.
const USERS: [(&str, u32, &str); 3] =
    [("root", ROOT, "/tmp"), ("quorate", ORDINARY, "/tmp"), ("nobody", NOBODY, "/nonexistent")];

/// The pseudo files lie at these paths and below them.
const PATHS: [&str; 13] = [
    "/proc",
    "/sys",
    "/dev",
    MACHINES_DIRECTORY,
    "/etc/group",
    "/etc/hostname",
    "/etc/hosts",
    "/etc/localtime",
    "/etc/mtab",
    "/etc/nsswitch.conf",
    "/etc/passwd",
    "/etc/resolv.conf",
    "/etc/timezone",
];

/// Whether the pseudo files begin at a path without links and dots.
pub(super) fn hides_host(path: &Path) -> bool {
    let is_at = |own: &str| path.as_os_str() == own;
    PATHS.into_iter().any(is_at) || sdk_library::is_at(path) || is_at(STOP_FAULTS_PROGRAM)
}

fn names_of(path: &Path) -> Vec<&str> {
    path.iter().skip(1).map(|name| name.to_str().unwrap_or("?")).collect()
}

/// `None` if the path is not among them. The path has no dots. `follows` is for a link at its end.
pub(super) fn find(
    call: &mut Call<'_>,
    path: &Path,
    follows: bool,
) -> Answer<Option<PseudoLookup>> {
    let names = names_of(path);
    if let Some(kind) = network_files::find(call, &names) {
        return Ok(Some(PseudoLookup::Ends(Target::pseudo(call, path.to_owned(), Some(kind)))));
    }
    let observations = &mut call.kernel.world.observations;
    match names[..] {
        ["etc", "localtime" | "timezone"] => observations.note(Observation::TimeZone),
        ["proc", "cpuinfo" | "stat"] | ["sys", "devices", "system", "cpu", ..] => {
            observations.note(Observation::Processors);
        }
        _ => {}
    }
    let link = names.get(..2).and_then(|start| link_at(call, start));
    let kind = match (link, &names[..]) {
        (Some(target), [_, _]) if !follows => Some(InodeKind::Link(target)),
        (Some(target), [folder, ..]) => {
            let path: PathBuf = target.iter().chain(path.iter().skip(3)).collect();
            return Ok(Some(PseudoLookup::Continues(
                Directory::Path(Path::new("/").join(folder)),
                path,
            )));
        }
        (_, ["quorate", "machines", rest @ ..]) => other_machines::find(call.kernel, rest),
        _ if hook_library::PATHS.map(Path::new).contains(&path) => hook_library::find(call, path),
        (_, ["proc" | "sys" | "dev", ..]) => {
            return find_of_kernel(call, path, &names, follows).map(Some);
        }
        (_, ["etc", _]) => {
            text_of(call, &names).map(|text| InodeKind::File(Contents::of(text.as_bytes())))
        }
        _ => return Ok(super::sdk_files::find(call, path).map(PseudoLookup::Ends)),
    };
    Ok(Some(PseudoLookup::Ends(Target::pseudo(call, path.to_owned(), kind))))
}

/// For the paths in `/proc`, `/sys` and `/dev`.
fn find_of_kernel(
    call: &mut Call<'_>,
    path: &Path,
    names: &[&str],
    follows: bool,
) -> Answer<PseudoLookup> {
    if let Some(device) = terminals::find(call, names) {
        let entry = Entry::fixed(path.to_owned(), Some(device), call.actor());
        return Ok(PseudoLookup::Ends(Target::Entry(entry)));
    }
    let kind = match task_of(call, names) {
        Some(task) => return process_files::find(call, task, path, &names[2..], follows),
        None => machine_files::find(call, names),
    };
    let mut target = Target::pseudo(call, path.to_owned(), kind);
    if let Target::Entry(entry) = &mut target {
        entry.write_error = match (names, entry.node) {
            (["dev", ..], _) => None,
            (["sys", ..], _) | (["proc", "sys", ..], Some(_)) => Some(Errno::EROFS),
            (_, Some(_)) => Some(Errno::EACCES),
            (_, None) => Some(Errno::ENOENT),
        };
        // Only the mount protects a setting, and not its mode.
        if let (["proc", "sys", ..], Some(inode)) = (names, entry.node)
            && call.tree()[inode].format() == S_IFREG
        {
            call.tree()[inode].permissions |= S_IWUSR;
        }
    }
    Ok(PseudoLookup::Ends(target))
}

/// The process in whose folder a path lies.
fn task_of(call: &Call<'_>, names: &[&str]) -> Option<Task> {
    let ["proc", name, ..] = names else { return None };
    Task::named(call, name)
}

fn link_at(call: &Call<'_>, names: &[&str]) -> Option<PathBuf> {
    Some(match names {
        ["proc", "self"] => call.pid().to_string().into(),
        ["proc", "thread-self"] => {
            format!("{}/task/{}", call.pid(), call.pid_of(call.thread.0)).into()
        }
        ["proc", "mounts"] => "self/mounts".into(),
        ["etc", "localtime"] => {
            // Without a link, the ICU of each Node tries all of the host's zones, in 5,000 calls.
            let plain = node_preload::is_provided(call).then_some("Etc/UTC");
            let zone = call.kernel.world.config.conditions.time_zone.as_deref().or(plain)?;
            Path::new(ZONES_DIRECTORY).join(zone)
        }
        ["etc", "mtab"] => "/proc/self/mounts".into(),
        ["dev", "fd"] => "/proc/self/fd".into(),
        ["dev", "stdin"] => "/proc/self/fd/0".into(),
        ["dev", "stdout"] => "/proc/self/fd/1".into(),
        ["dev", "stderr"] => "/proc/self/fd/2".into(),
        _ => return None,
    })
}

/// The names and file types in a directory that [`find`] has made.
pub(super) fn list(call: &Call<'_>, path: &Path) -> Vec<(String, u32)> {
    if let Some(entries) = network_files::list(call, &names_of(path)) {
        return entries;
    }
    let names = names_of(path);
    if let ["quorate", "machines", rest @ ..] = &names[..] {
        return other_machines::list(call.kernel, rest);
    } else if let Some(task) = task_of(call, &names) {
        return process_files::list(call, task, &names[2..]);
    }
    let mut entries = machine_files::list(call, &names);
    entries.extend(terminals::list(call, &names));
    let link = |name: &str| (name.to_owned(), S_IFLNK);
    match names[..] {
        ["dev"] => entries.extend(["fd", "stderr", "stdin", "stdout"].map(link)),
        ["proc"] => {
            let pids = call.kernel.processes.on(call.node).map(|(id, _)| call.pid_of(id.0));
            let docker_init = call.kernel.processes.under_init(call.node).map(|_| INIT_PID);
            entries.extend(pids.chain(docker_init).map(|pid| (pid.to_string(), S_IFDIR)));
            entries.extend(["mounts", "self", "thread-self"].map(link));
        }
        _ => {}
    }
    entries
}

/// Renews an open file that is read from its start. Monitors such as `top` open each only once.
pub(super) fn refresh(call: &mut Call<'_>, inode: InodeId) -> Answer<()> {
    let path = call.tree().last_path_of(inode);
    let is_of_kernel = path.starts_with("/proc") || path.starts_with("/sys");
    if is_of_kernel && let Some(PseudoLookup::Ends(Target::Entry(entry))) = find(call, &path, true)?
    {
        let new = entry.node.ok_or(Errno::ESRCH)?;
        call.tree()[inode].kind = call.tree()[new].kind.clone();
    }
    Ok(())
}

fn text_of(call: &Call<'_>, names: &[&str]) -> Option<String> {
    let config = &call.kernel.world.config;
    let text = match names {
        ["etc", "passwd"] => {
            let own_home = config.view.caller.as_ref().and_then(|caller| caller.home.as_deref());
            let line = |(name, id, home): (&str, u32, &str)| {
                let home = own_home.filter(|_| id != NOBODY).unwrap_or(home.as_ref()).display();
                format!("{name}:x:{id}:{id}:{name}:{home}:/bin/sh")
            };
            USERS.map(line).join("\n")
        }
        ["etc", "group"] => USERS.map(|(name, id, _)| format!("{name}:x:{id}:")).join("\n"),
        ["etc", "nsswitch.conf"] => "passwd: files\ngroup: files\nhosts: files dns".to_owned(),
        ["etc", "timezone"] => {
            config.conditions.time_zone.as_deref().unwrap_or("Etc/UTC").to_owned()
        }
        _ => return None,
    };
    Some(text + "\n")
}
