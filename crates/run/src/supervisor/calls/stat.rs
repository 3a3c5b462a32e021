//! The attributes of files: `stat` and its relatives.

use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use bytemuck::{Pod, Zeroable};
use nix::errno::Errno;
use nix::libc;

use super::paths::{At, resolve};
use super::target::{Target, refuse_change};
use crate::kernel::clocks::ClockKind;
use crate::kernel::credentials::{Credentials, NOBODY, ROOT};
use crate::kernel::descriptors::FileKind;
use crate::kernel::fs::Follow;
use crate::supervisor::abi::{Time, Timespec};
use crate::supervisor::answer::{Answer, require};
use crate::supervisor::arguments::Ptr;
use crate::supervisor::call::Call;

/// The devices that `stat` names for simulated files.
const DISK: u64 = 0xf001;
const MEMORY: u64 = 0xf002;
const BLOCK_BYTES: u64 = 4096;
/// The size that every file system reports: 64 GiB.
const BLOCKS: u64 = 1 << 24;

/// The attribute of an inode that a call changes.
#[derive(Clone, Copy, Debug)]
pub(super) enum Attribute {
    Mode(u32),
    /// The times of the last access and change, or else the present.
    Times(Option<Ptr<[Timespec; 2]>>),
    /// An attribute that is not simulated.
    Other,
}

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
    rest: [u64; 5],
}

fn status(call: &mut Call<'_>, at: At) -> Answer<Stat> {
    let (user, group) = (call.credentials().user.effective, call.credentials().group.effective);
    let own = Stat { links: 1, user, group, block_bytes: BLOCK_BYTES, ..Stat::default() };
    let stat = match resolve(call, at)? {
        Target::Open(file) => {
            let format = match &call.kernel.descriptors[file].kind {
                FileKind::Socket if !call.kernel.network()[file].protocol.is_pipe() => {
                    libc::S_IFSOCK
                }
                FileKind::Socket | FileKind::Output(_) => libc::S_IFIFO,
                _ => 0,
            };
            Stat { number: file.0.into(), mode: format | 0o600, ..own }
        }
        Target::Entry(entry) => {
            let inode = &call.tree()[entry.inode()?];
            Stat {
                device: if inode.is_on_disk { DISK } else { MEMORY },
                number: inode.number,
                links: inode.links().into(),
                mode: inode.format() | inode.permissions,
                len: inode.len(),
                times: [Time::of(inode.modified); 3],
                ..own
            }
        }
        Target::Host(host) => {
            let real = match at.follow() {
                // The file may have no name any more.
                _ if at.text(call)?.is_empty()
                    && call.is_open(at.directory)
                    && call.file(at.directory).is_err() =>
                {
                    call.host_link(at.directory).metadata()?
                }
                Follow::Yes => host.path.metadata()?,
                Follow::No => host.path.symlink_metadata()?,
            };
            let (device, number, mode) = (real.dev(), real.ino(), real.mode());
            let user = shown_owner(call, &host.path, real.uid());
            let stat = Stat { device, number, mode, user, group: user, ..own };
            let times = [Time([real.mtime() as u64, real.mtime_nsec() as u64]); 3];
            match () {
                () if host.path.starts_with("/proc") => Stat { number: 1, ..stat },
                // A directory's size and times change with every file that the user puts there.
                () if real.is_dir() => Stat { len: BLOCK_BYTES, ..stat },
                () => Stat { len: real.len(), times, ..stat },
            }
        }
    };
    Ok(Stat { sectors: stat.len.div_ceil(512), ..stat })
}

/// The files of the user who runs quorate belong to the simulated one. If that is root, those of
/// the system do not.
fn shown_owner(call: &Call<'_>, real: &Path, owner: u32) -> u32 {
    let is_own = owner == rustix::process::getuid().as_raw();
    match owner {
        ROOT if !(is_own && call.kernel.mounts.is_of_project(real)) => ROOT,
        _ if is_own => Credentials::of(call.kernel.world.config.user).user.real,
        _ => NOBODY,
    }
}

pub(super) fn stat(call: &mut Call<'_>, at: At, to: Ptr<Stat>) -> Answer {
    let stat = status(call, at)?;
    call.store(to, stat)
}

pub(super) fn statx(call: &mut Call<'_>, at: At, to: Ptr<Statx>) -> Answer {
    let Stat { device, number, links, mode, user, group, len, sectors, times, .. } =
        status(call, at)?;
    let [accessed, modified, changed] = times;
    let statx = Statx {
        mask: libc::STATX_BASIC_STATS,
        block_bytes: BLOCK_BYTES as u32,
        links: links as u32,
        user,
        group,
        mode,
        number,
        len,
        sectors,
        times: [accessed, modified, changed, modified],
        device: [libc::major(device), libc::minor(device)],
        ..Statx::default()
    };
    call.store(to, statx)
}

pub(super) fn statfs(call: &mut Call<'_>, at: At, to: Ptr<Statfs>) -> Answer {
    let is_on_disk = status(call, at)?.device == DISK;
    let (storage, world) = call.storage();
    let free = if is_on_disk && storage.disk.is_full(world) { 0 } else { BLOCKS / 2 };
    let statfs = Statfs {
        kind: libc::EXT4_SUPER_MAGIC as u64,
        block_bytes: BLOCK_BYTES,
        blocks: BLOCKS,
        free_blocks: free,
        available_blocks: free,
        inodes: BLOCKS,
        free_inodes: BLOCKS / 2,
        longest_name: 255,
        fragment_bytes: BLOCK_BYTES,
        ..Statfs::default()
    };
    call.store(to, statfs)
}

pub(super) fn access(call: &mut Call<'_>, at: At, mode: i32) -> Answer {
    match resolve(call, at)? {
        Target::Host(host) => {
            let access = rustix::fs::Access::from_bits_truncate(mode as u32);
            rustix::fs::access(&host.path, access).map_err(std::io::Error::from)?;
        }
        Target::Entry(entry) => {
            let permissions = call.tree()[entry.inode()?].permissions;
            require(mode & libc::X_OK == 0 || permissions & 0o111 != 0, Errno::EACCES)?;
        }
        Target::Open(_) => {}
    }
    Ok(0)
}

pub(super) fn set(call: &mut Call<'_>, at: At, attribute: Attribute) -> Answer {
    let inode = match resolve(call, at)? {
        Target::Host(host) => {
            host.path.symlink_metadata()?;
            return refuse_change(&host, "changes the attributes of");
        }
        Target::Entry(entry) => entry.inode()?,
        Target::Open(_) => return Ok(0),
    };
    let now = call.read_clock(ClockKind::RealTime);
    match attribute {
        Attribute::Mode(mode) => call.tree()[inode].permissions = mode & 0o7777,
        Attribute::Times(None) => call.tree()[inode].modified = now,
        Attribute::Times(Some(times)) => match call.load(times)? {
            [_, Time([_, fraction])] if fraction == libc::UTIME_OMIT as u64 => {}
            [_, Time([_, fraction])] if fraction == libc::UTIME_NOW as u64 => {
                call.tree()[inode].modified = now
            }
            [_, time] => call.tree()[inode].modified = time.nanoseconds()?,
        },
        Attribute::Other => {}
    }
    Ok(0)
}
