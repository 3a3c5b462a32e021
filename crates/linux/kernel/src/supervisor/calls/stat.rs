//! The attributes of files: `stat` and its relatives.

use bytemuck::{Pod, Zeroable};
use nix::errno::Errno;
use nix::fcntl::AtFlags;
use nix::libc;

use super::mount_table::{DISK, MEMORY, PSEUDO};
use super::paths::{At, resolve};
use super::target::Target;
use crate::kernel::clocks::SECOND;
use crate::kernel::descriptors::FileKind;
use crate::kernel::fs::{Device, Follow, InodeKind, Medium, SuperblockId, Times, Timestamp};
use crate::observations::Observation;
use crate::supervisor::abi::{Time, Timespec};
use crate::supervisor::answer::{Answer, require};
use crate::supervisor::arguments::{Fd, Ptr};
use crate::supervisor::call::Call;

const BLOCK_BYTES: u64 = 4096;
/// How many files every file system says that it can hold.
const INODES: u64 = 1 << 24;
/// Says that `statfs` has filled in the flags.
const ST_VALID: u64 = 0x20;

#[derive(Clone, Copy, Debug, Default, Pod, Zeroable)]
#[repr(C)]
pub(super) struct Stat {
    device: u64,
    number: u64,
    links: u64,
    mode: u32,
    user: u32,
    group: u32,
    padding: u32,
    represented_device: u64,
    len: u64,
    block_bytes: u64,
    sectors: u64,
    /// Of the last access, of the last change of the contents, and of that of the inode.
    times: [Timespec; 3],
    rest: [u64; 3],
}

#[derive(Clone, Copy, Debug, Default, Pod, Zeroable)]
#[repr(C)]
pub(super) struct Statx {
    mask: u32,
    block_bytes: u32,
    attributes: u64,
    links: u32,
    user: u32,
    group: u32,
    mode: u32,
    number: u64,
    len: u64,
    sectors: u64,
    known_attributes: u64,
    /// Of the last access, of the birth, of the last change of the inode, and of the contents.
    times: [Timespec; 4],
    represented_device: [u32; 2],
    device: [u32; 2],
    rest: [u64; 14],
}

#[derive(Clone, Copy, Debug, Default, Pod, Zeroable)]
#[repr(C)]
pub(super) struct Statfs {
    kind: u64,
    block_bytes: u64,
    blocks: u64,
    free_blocks: u64,
    available_blocks: u64,
    inodes: u64,
    free_inodes: u64,
    id: u64,
    longest_name: u64,
    fragment_bytes: u64,
    flags: u64,
    rest: [u64; 4],
}

fn timespec(time: Timestamp) -> Timespec {
    let second = Timestamp::from(SECOND);
    Time([time.div_euclid(second) as u64, time.rem_euclid(second) as u64])
}

/// The attributes of a file, and the time of its birth.
fn status(call: &mut Call<'_>, at: At) -> Answer<(Stat, Timespec)> {
    let target = resolve(call, at.allowing(libc::AT_NO_AUTOMOUNT | libc::AT_STATX_SYNC_TYPE)?)?;
    status_of(call, at, target)
}

fn status_of(call: &mut Call<'_>, at: At, target: Target) -> Answer<(Stat, Timespec)> {
    let mut birth = None;
    let (user, group) = (call.credentials().user.effective, call.credentials().group.effective);
    let own = Stat { links: 1, user, group, block_bytes: BLOCK_BYTES, ..Stat::default() };
    let mut allocated = None;
    let stat = match target {
        Target::Open(file) => {
            let format = match &call.kernel.descriptors[file].kind {
                FileKind::Socket if !call.kernel.network()[file].protocol.is_pipe() => {
                    libc::S_IFSOCK
                }
                FileKind::Output(output) if output.is_terminal => libc::S_IFCHR,
                FileKind::Socket | FileKind::Output(_) => libc::S_IFIFO,
                _ => 0,
            };
            Stat { number: file.0.into(), mode: format | 0o600, ..own }
        }
        Target::Entry(entry) => {
            let (storage, world) = call.storage();
            let inode = &mut storage.tree[entry.inode()?];
            if !inode.is_pseudo && inode.host_file().is_none() {
                world.observations.note(Observation::FileTimes);
            }
            allocated = inode.contents().map(|contents| contents.allocated_bytes());
            let Times { accessed, modified, changed, born } = inode.times;
            birth = Some(timespec(born));
            Stat {
                device: match inode.layer_device {
                    Some(device) => device,
                    None if inode.is_on_disk => DISK,
                    None if inode.is_pseudo => PSEUDO,
                    None => MEMORY,
                },
                represented_device: match inode.kind {
                    InodeKind::Device(Device::Null) => libc::makedev(1, 3),
                    InodeKind::Device(Device::Zero) => libc::makedev(1, 5),
                    InodeKind::Device(Device::Full) => libc::makedev(1, 7),
                    InodeKind::Device(Device::Terminal) => libc::makedev(5, 0),
                    InodeKind::Device(Device::Multiplexer) => libc::makedev(5, 2),
                    InodeKind::Device(Device::Slave(terminal)) => terminal.device(),
                    InodeKind::Device(Device::Random) if entry.path.ends_with("random") => {
                        libc::makedev(1, 8)
                    }
                    InodeKind::Device(Device::Random) => libc::makedev(1, 9),
                    _ => 0,
                },
                user: inode.user,
                group: inode.group,
                number: inode.shown_number(),
                links: inode.links().into(),
                mode: inode.mode(),
                len: inode.len(),
                times: [accessed, modified, changed].map(timespec),
                ..own
            }
        }
        Target::Host(path) => {
            // The file of a descriptor may have no name any more.
            let link = is_descriptor_of_host(call, at)?.then(|| call.host_link(at.directory));
            let follows = link.is_some() || at.follow() == Follow::Yes;
            let real = call.mounts().host.attributes(link.as_ref().unwrap_or(&path), follows)?;
            let user = call.mounts().shown_owner(&path, real.owner);
            let (device, number, mode) = (real.device, real.inode, real.mode);
            let stat = Stat { device, number, mode, user, group: user, ..own };
            let times = [Time(real.modified.map(|it| it as u64)); 3];
            match path.starts_with("/proc") {
                true => Stat { number: 1, ..stat },
                false => Stat { len: real.len, times, ..stat },
            }
        }
    };
    Ok((
        Stat { sectors: allocated.unwrap_or(stat.len).div_ceil(512), ..stat },
        birth.unwrap_or(stat.times[1]),
    ))
}

fn is_descriptor_of_host(call: &Call<'_>, at: At) -> Answer<bool> {
    let may_be = at.flags.contains(AtFlags::AT_EMPTY_PATH) && at.directory != Fd::CWD;
    Ok(may_be && call.file_or_place(at.directory).is_err() && at.text(call)?.is_empty())
}

pub(super) fn stat(call: &mut Call<'_>, at: At, to: Ptr<Stat>) -> Answer {
    let (stat, _) = status(call, at)?;
    call.store(to, stat)
}

pub(super) fn statx(call: &mut Call<'_>, at: At, mask: i32, to: Ptr<Statx>) -> Answer {
    let has_both_syncs = at.flags.bits() & libc::AT_STATX_SYNC_TYPE == libc::AT_STATX_SYNC_TYPE;
    require(mask >= 0 && !has_both_syncs, Errno::EINVAL)?;
    let (stat, born) = status(call, at)?;
    let Stat { device, number, links, mode, user, group, len, sectors, times, .. } = stat;
    let split = |device| [libc::major(device), libc::minor(device)];
    let [accessed, modified, changed] = times;
    let statx = Statx {
        mask: libc::STATX_BASIC_STATS | libc::STATX_BTIME,
        block_bytes: BLOCK_BYTES as u32,
        links: links as u32,
        user,
        group,
        mode,
        number,
        len,
        sectors,
        times: [accessed, born, changed, modified],
        represented_device: split(stat.represented_device),
        device: split(device),
        ..Statx::default()
    };
    call.store(to, statx)
}

/// Libraries tell the version of cgroups by the type of the file system.
fn kind_of_pseudo_file(target: &Target) -> libc::c_long {
    let is_in =
        |folder: &str| matches!(target, Target::Entry(entry) if entry.path.starts_with(folder));
    if is_in("/dev/pts") {
        return libc::DEVPTS_SUPER_MAGIC;
    }
    let kinds = [
        ("/sys/fs/cgroup", libc::CGROUP2_SUPER_MAGIC),
        ("/sys", libc::SYSFS_MAGIC),
        ("/dev", libc::TMPFS_MAGIC),
    ];
    kinds
        .into_iter()
        .find(|(folder, _)| is_in(folder))
        .map_or(libc::PROC_SUPER_MAGIC, |(_, kind)| kind)
}

pub(super) fn statfs(call: &mut Call<'_>, at: At, to: Ptr<Statfs>) -> Answer {
    let target = resolve(call, at)?;
    let device = status_of(call, at, target.clone())?.0.device;
    let of_pseudo_file = kind_of_pseudo_file(&target);
    let (superblock, is_read_only) = match target {
        Target::Entry(entry) => {
            (call.tree()[entry.inode()?].superblock, call.tree().check_writable(&entry).is_err())
        }
        _ => (SuperblockId::MEMORY, false),
    };
    let (storage, world) = call.storage();
    let blocks = storage.tree[superblock].total_blocks;
    let medium = storage.tree[superblock].medium;
    let (kind, free) = match medium {
        Medium::Disk if storage.disk().is_full(world) => (libc::EXT4_SUPER_MAGIC, 0),
        Medium::Disk => (libc::EXT4_SUPER_MAGIC, storage.free_blocks(superblock)),
        Medium::Layer => (libc::OVERLAYFS_SUPER_MAGIC, storage.free_blocks(superblock)),
        Medium::Memory if device == MEMORY || superblock.is_of_container() => {
            (libc::TMPFS_MAGIC, storage.free_blocks(superblock))
        }
        Medium::Memory if device == PSEUDO => (of_pseudo_file, blocks / 2),
        // The host's own numbers would differ from run to run.
        Medium::Memory => (libc::EXT4_SUPER_MAGIC, blocks / 2),
    };
    let flags = ST_VALID | libc::ST_RELATIME | if is_read_only { libc::ST_RDONLY } else { 0 };
    let statfs = Statfs {
        kind: kind as u64,
        block_bytes: BLOCK_BYTES,
        blocks,
        flags: if superblock.is_of_container() { flags } else { 0 },
        free_blocks: free,
        available_blocks: free,
        inodes: INODES,
        free_inodes: INODES / 2,
        longest_name: 255,
        fragment_bytes: BLOCK_BYTES,
        ..Statfs::default()
    };
    call.store(to, statfs)
}
