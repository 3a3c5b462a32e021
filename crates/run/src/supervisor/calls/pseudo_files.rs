//! The files that describe a machine: `/proc`, `/sys`, `/dev`, and those for looking up names.
//!
//! The host's own would differ from run to run. Most are simply not there, as programs expect of
//! containers.

use std::ffi::OsStr;
use std::fmt::Write as _;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use super::system::{KERNEL_RELEASE, MEMORY_BYTES, TICK};
use super::target::Target;
use crate::kernel::clocks::{ClockKind, SECOND};
use crate::kernel::credentials::{NOBODY, ORDINARY, ROOT};
use crate::kernel::fs::{Contents, Device, Entry, Follow, InodeKind};
use crate::supervisor::answer::Answer;
use crate::supervisor::arguments::Fd;
use crate::supervisor::call::Call;

/// The memory use that `/proc` reports for every process.
const USED_PAGES: u64 = 8192;
/// The name, id and home of each user. Each has a group of the same name and id.
const USERS: [(&str, u32, &str); 3] =
    [("root", ROOT, "/tmp"), ("quorate", ORDINARY, "/tmp"), ("nobody", NOBODY, "/nonexistent")];

/// `None` if the host's file may be used. The path has no dots.
pub(super) fn find(call: &mut Call<'_>, path: &Path, follow: Follow) -> Answer<Option<Target>> {
    let names: Vec<&str> = path.iter().skip(1).map(|name| name.to_str().unwrap_or("?")).collect();
    let is_own =
        |name: &str| matches!(name, "self" | "thread-self") || name.parse() == Ok(call.process.0);
    let kind = match names[..] {
        ["dev", "null"] => Some(InodeKind::Device(Device::Null)),
        ["dev", "zero"] => Some(InodeKind::Device(Device::Zero)),
        ["dev", "random" | "urandom"] => Some(InodeKind::Device(Device::Random)),
        ["dev", "stdin"] => return of_process(call, &["fd", "0"], follow).map(Some),
        ["dev", "stdout"] => return of_process(call, &["fd", "1"], follow).map(Some),
        ["dev", "stderr"] => return of_process(call, &["fd", "2"], follow).map(Some),
        ["dev", "fd", ..] => return of_process(call, &names[1..], follow).map(Some),
        ["proc", process, ..] if is_own(process) => {
            return of_process(call, &names[2..], follow).map(Some);
        }
        ["proc"] | ["sys"] | ["dev"] => Some(InodeKind::Directory([].into())),
        ["proc" | "sys" | "dev", ..]
        | [
            "etc",
            "hosts" | "hostname" | "resolv.conf" | "nsswitch.conf" | "localtime" | "timezone"
            | "mtab" | "passwd" | "group",
        ] => text_of(call, &names).map(|text| InodeKind::File(Contents::of(text.as_bytes()))),
        _ => return Ok(None),
    };
    Ok(Some(unnamed(call, path.to_owned(), kind)))
}

fn unnamed(call: &mut Call<'_>, path: PathBuf, kind: Option<InodeKind>) -> Target {
    Target::Entry(Entry::fixed(path, kind.map(|kind| call.tree().add_unnamed(kind))))
}

fn text_of(call: &Call<'_>, names: &[&str]) -> Option<String> {
    let config = &call.kernel.world.config;
    let machine = &config.machines[call.node.index()];
    let (processors, kibibytes) = (config.processors, MEMORY_BYTES / 1024);
    let uptime = call.read_clock(ClockKind::Monotonic) / SECOND;
    let text = match names {
        ["etc", "hosts"] => {
            config.machines.iter().fold("127.0.0.1 localhost".to_owned(), |text, it| {
                format!("{text}\n{} {}", it.address, it.name)
            })
        }
        ["etc", "hostname"] | ["proc", "sys", "kernel", "hostname"] => machine.name.clone(),
        ["etc", "passwd"] => {
            let line = |(name, id, home)| format!("{name}:x:{id}:{id}:{name}:{home}:/bin/sh");
            USERS.map(line).join("\n")
        }
        ["etc", "group"] => USERS.map(|(name, id, _)| format!("{name}:x:{id}:")).join("\n"),
        ["etc", "resolv.conf"] => "nameserver 127.0.0.1".to_owned(),
        ["etc", "nsswitch.conf"] => "passwd: files\ngroup: files\nhosts: files".to_owned(),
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

/// Resolves these path components below `/proc/self`.
fn of_process(call: &mut Call<'_>, names: &[&str], follow: Follow) -> Answer<Target> {
    let (id, process) = (call.process.0, &call.kernel.processes[call.process]);
    let on_host = call.host_proc().join(names.join("/"));
    let text = |text: String| Some(InodeKind::File(Contents::of(text.as_bytes())));
    let kind = match *names {
        ["exe" | "auxv" | "cmdline" | "environ" | "comm" | "limits"] | ["fd"] => {
            return Ok(Target::on_host(call, on_host));
        }
        ["fd", number] => match (number.parse().map(Fd), follow) {
            (Ok(descriptor), Follow::Yes) => return Target::of_descriptor(call, descriptor),
            (Ok(descriptor), Follow::No) => {
                link_of_descriptor(call, descriptor).map(InodeKind::Link)
            }
            (Err(_), _) => None,
        },
        [] => Some(InodeKind::Directory([].into())),
        ["cwd"] => Some(InodeKind::Link(process.directory.clone())),
        ["maps"] => text(memory_map(call, &on_host)),
        ["statm"] => text(format!("{USED_PAGES} {USED_PAGES} 0 0 0 0 0\n")),
        ["status"] => {
            let (name, threads, used) = (&process.name, process.threads.len(), USED_PAGES * 4);
            text(format!(
                "Name:\t{name}\nPid:\t{id}\nVmSize:\t{used} kB\nVmRSS:\t{used} kB\nThreads:\t{threads}\n"
            ))
        }
        ["stat"] => {
            let real = std::fs::read_to_string(&on_host).unwrap_or_default();
            // Of the real fields only the start of the stack is needed, and it is the same each
            // time.
            let stack = real.rsplit(' ').nth(24).unwrap_or("0");
            let (ticks, threads) =
                (call.kernel.processes.processor_time(call.process) / TICK, process.threads.len());
            let (name, bytes, rest) = (&process.name, USED_PAGES * 4096, " 0".repeat(24));
            text(format!(
                "{id} ({name}) R 1 {id} {id} 0 -1 0 0 0 0 0 {ticks} 0 0 0 20 0 {threads} 0 0 \
                 {bytes} {USED_PAGES} 0 0 0 {stack}{rest}\n"
            ))
        }
        _ => None,
    };
    Ok(unnamed(call, Path::new("/proc/self").join(names.join("/")), kind))
}

fn link_of_descriptor(call: &Call<'_>, fd: Fd) -> Option<PathBuf> {
    let Ok(file) = call.file(fd) else {
        return Some(call.kernel.mounts.shown(&call.host_link(fd).read_link().ok()?));
    };
    let storage = &call.kernel.storage[call.node.index()];
    let path = storage.inode_of(file).and_then(|inode| storage.tree.path_of(inode));
    Some(path.unwrap_or_else(|| format!("anon_inode:[{}]", file.0).into()))
}

/// A process's memory map, without the devices, inodes and paths of the host.
fn memory_map(call: &Call<'_>, on_host: &Path) -> String {
    let real = std::fs::read(on_host).unwrap_or_default();
    let mut text = String::new();
    for line in real.split(|byte| *byte == b'\n') {
        let fields = Vec::from_iter(line.splitn(6, |byte| *byte == b' '));
        let [range, modes, offset, _, inode, ref path @ ..] = fields[..] else { continue };
        let start = [range, modes, offset].join(&b' ');
        let start = String::from_utf8_lossy(&start);
        let path =
            call.kernel.mounts.shown(OsStr::from_bytes(path.concat().trim_ascii_start()).as_ref());
        let _ = writeln!(text, "{start} 00:00 {} {}", u8::from(inode != b"0"), path.display());
    }
    text
}
