//! The files that describe a machine: `/proc`, `/sys`, `/dev`, and those for looking up names.
//!
//! The host's own would differ from run to run. Most are simply not there, as programs expect of
//! containers.

use std::path::{Path, PathBuf};

use nix::libc::{S_IFCHR, S_IFDIR, S_IFLNK, S_IFREG};

use super::hook_library;
use super::network_files;
use super::other_machines;
use super::process_files::{self, process_named};
use super::system::KERNEL_RELEASE;
use super::target::{PseudoLookup, Target};
use crate::kernel::Config;
use crate::kernel::clocks::{ClockKind, SECOND};
use crate::kernel::credentials::{NOBODY, ORDINARY, ROOT};
use crate::kernel::fs::{Contents, Device, Directory, InodeKind};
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
pub(super) fn hides_host(config: &Config, path: &Path) -> bool {
    let is_at = |own: &str| path.as_os_str() == own;
    PATHS.into_iter().any(is_at)
        || config.has_hooks && hook_library::PATHS.into_iter().any(is_at)
        || config.sdk_files.is_some() && (sdk_library::is_at(path) || is_at(STOP_FAULTS_PROGRAM))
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
        (_, ["dev", "null"]) => Some(InodeKind::Device(Device::Null)),
        (_, ["dev", "zero"]) => Some(InodeKind::Device(Device::Zero)),
        (_, ["dev", "random" | "urandom"]) => Some(InodeKind::Device(Device::Random)),
        (_, ["quorate", "machines", rest @ ..]) => other_machines::find(call.kernel, rest),
        _ if hook_library::PATHS.map(Path::new).contains(&path) => hook_library::find(call, path),
        (_, ["proc" | "sys" | "dev"]) => Some(InodeKind::Directory([].into())),
        (_, ["proc" | "sys" | "dev", ..] | ["etc", _]) => match process_named(call, names[1])
            .filter(|_| names[0] == "proc")
        {
            Some(id) => return process_files::find(call, id, path, &names[2..], follows).map(Some),
            None => {
                text_of(call, &names).map(|text| InodeKind::File(Contents::of(text.as_bytes())))
            }
        },
        _ => return Ok(super::sdk_files::find(call, path).map(PseudoLookup::Ends)),
    };
    Ok(Some(PseudoLookup::Ends(Target::pseudo(call, path.to_owned(), kind))))
}

fn link_at(call: &Call<'_>, names: &[&str]) -> Option<PathBuf> {
    Some(match names {
        ["proc", "self"] => call.pid().to_string().into(),
        ["proc", "thread-self"] => {
            format!("{}/task/{}", call.pid(), call.pid_of(call.thread.0)).into()
        }
        ["proc", "mounts"] => "self/mounts".into(),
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
    let of = |format: u32, names: &[&str]| {
        Vec::from_iter(names.iter().map(|it| ((*it).to_owned(), format)))
    };
    match names_of(path)[..] {
        ["dev"] => [
            of(S_IFCHR, &["null", "random", "urandom", "zero"]),
            of(S_IFLNK, &["fd", "stderr", "stdin", "stdout"]),
            of(S_IFDIR, &["shm"]),
        ]
        .concat(),
        ["quorate", "machines", ref rest @ ..] => other_machines::list(call.kernel, rest),
        ["proc"] => {
            let processes = call.kernel.processes.all().filter(|(_, it)| it.node == call.node);
            [
                processes.map(|(id, _)| (call.pid_of(id.0).to_string(), S_IFDIR)).collect(),
                of(S_IFLNK, &["mounts", "self", "thread-self"]),
                of(S_IFREG, &["cpuinfo", "loadavg", "meminfo", "stat", "uptime"]),
            ]
            .concat()
        }
        ["proc", process, ref rest @ ..] => process_named(call, process)
            .map_or(Vec::new(), |id| process_files::list(call, id, rest)),
        _ => Vec::new(),
    }
}

fn text_of(call: &Call<'_>, names: &[&str]) -> Option<String> {
    let config = &call.kernel.world.config;
    let machine = &config.machines[call.node.index()];
    let (processors, kibibytes) = (config.processors, config.memory_bytes / 1024);
    let uptime = call.read_clock(ClockKind::Monotonic) / SECOND;
    let text = match names {
        ["proc", "sys", "kernel", "hostname"] => machine.hostname().to_owned(),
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
        ["etc", "timezone"] => "Etc/UTC".to_owned(),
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
