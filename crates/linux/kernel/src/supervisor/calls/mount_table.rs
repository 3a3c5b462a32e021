//! The file systems that a machine says it has.

use nix::libc;

use crate::kernel::fs::{Medium, SuperblockId};
use crate::supervisor::call::Call;
use crate::{DATA_DIRECTORY, TEMPORARY_FOLDERS};

/// The devices that `stat` names for simulated files.
pub(super) const DISK: u64 = 0xf001;
pub(super) const MEMORY: u64 = 0xf002;
pub(super) const PSEUDO: u64 = 0xf003;
/// The table has this device for the files of the host.
const HOST: u64 = 0xf000;

const PSEUDO_FILE_SYSTEMS: [(&str, &str); 3] =
    [("proc", "/proc"), ("sysfs", "/sys"), ("devtmpfs", "/dev")];

struct Row {
    source: String,
    path: String,
    kind: &'static str,
    device: u64,
    access: &'static str,
}

impl Row {
    fn new(source: &str, path: &str, kind: &'static str, device: u64) -> Row {
        let escape = |letter| match letter {
            ' ' | '\t' | '\n' | '\\' => format!("\\{:03o}", letter as u32),
            _ => String::from(letter),
        };
        let path = path.chars().map(escape).collect();
        Row { source: source.to_owned(), path, kind, device, access: "rw" }
    }
}

fn all(call: &Call<'_>) -> Vec<Row> {
    let mut rows = match call.mounts().container {
        Some(_) => of_container(call),
        None => {
            let disks = [
                Row::new("/dev/vda", "/", "ext4", HOST),
                Row::new("/dev/vdb", DATA_DIRECTORY, "ext4", DISK),
            ];
            let own = TEMPORARY_FOLDERS
                .into_iter()
                .filter(|it| !call.mounts().shares_temporary_folder(it.as_ref()));
            let temporary = own.map(|path| Row::new("tmpfs", path, "tmpfs", MEMORY));
            disks.into_iter().chain(temporary).collect()
        }
    };
    rows.splice(1..1, PSEUDO_FILE_SYSTEMS.map(|(kind, path)| Row::new(kind, path, kind, PSEUDO)));
    rows.insert(4, Row::new("devpts", "/dev/pts", "devpts", PSEUDO));
    rows.insert(5, Row::new("cgroup", "/sys/fs/cgroup", "cgroup2", PSEUDO));
    rows.insert(6, Row::new("proc", "/proc/sys", "proc", PSEUDO));
    let of_system = rows.iter_mut().filter(|it| it.device == PSEUDO && it.path.contains("/sys"));
    of_system.for_each(|row| row.access = "ro");
    rows
}

fn of_container(call: &Call<'_>) -> Vec<Row> {
    let tree = &call.kernel.storage[call.node.index()].tree;
    let row = |path: &str, superblock: SuperblockId, is_read_only: bool| {
        let device = superblock.device();
        let row = match tree[superblock].medium {
            Medium::Layer => Row::new("overlay", path, "overlay", device),
            Medium::Memory => Row::new("tmpfs", path, "tmpfs", device),
            Medium::Disk => Row::new(&format!("/dev/vdb{}", device - HOST), path, "ext4", device),
        };
        Row { access: if is_read_only { "ro" } else { "rw" }, ..row }
    };
    let volumes = tree.mount_points_of(call.node).map(|(_, point)| {
        row(&point.target.to_string_lossy(), tree[point.root].superblock, point.is_read_only)
    });
    let layer = call.mounts().layer;
    [row("/", layer, tree[layer].is_read_only)].into_iter().chain(volumes).collect()
}

/// `/proc/mounts`
pub(super) fn mounts(call: &Call<'_>) -> String {
    let line = |Row { source, path, kind, access, .. }| {
        format!("{source} {path} {kind} {access},relatime 0 0\n")
    };
    all(call).into_iter().map(line).collect()
}

/// `/proc/self/mountinfo`
pub(super) fn mountinfo(call: &Call<'_>) -> String {
    let line = |(Row { source, path, kind, device, access }, id)| {
        let device = format!("{}:{}", libc::major(device), libc::minor(device));
        format!("{id} 1 {device} / {path} {access},relatime - {kind} {source} rw\n")
    };
    all(call).into_iter().zip(1..).map(line).collect()
}
