//! The file systems that a machine says it has.

use nix::libc;

use crate::{DATA_DIRECTORY, TEMPORARY_FOLDERS};

/// The devices that `stat` names for simulated files.
pub(super) const DISK: u64 = 0xf001;
pub(super) const MEMORY: u64 = 0xf002;
pub(super) const PSEUDO: u64 = 0xf003;
/// The table has this device for the files of the host.
const HOST: u64 = 0xf000;

/// The source, the path, the type and the device of each.
fn all() -> impl Iterator<Item = (&'static str, &'static str, &'static str, u64)> {
    let fixed = [
        ("/dev/vda", "/", "ext4", HOST),
        ("proc", "/proc", "proc", PSEUDO),
        ("sysfs", "/sys", "sysfs", PSEUDO),
        ("devtmpfs", "/dev", "devtmpfs", PSEUDO),
        ("/dev/vdb", DATA_DIRECTORY, "ext4", DISK),
    ];
    fixed.into_iter().chain(TEMPORARY_FOLDERS.map(|folder| ("tmpfs", folder, "tmpfs", MEMORY)))
}

/// `/proc/mounts`
pub(super) fn mounts() -> String {
    all()
        .map(|(source, path, kind, _)| format!("{source} {path} {kind} rw,relatime 0 0\n"))
        .collect()
}

/// `/proc/self/mountinfo`
pub(super) fn mountinfo() -> String {
    let line = |((source, path, kind, device), id)| {
        let (major, minor) = (libc::major(device), libc::minor(device));
        format!("{id} 1 {major}:{minor} / {path} rw,relatime - {kind} {source} rw\n")
    };
    all().zip(1..).map(line).collect()
}
