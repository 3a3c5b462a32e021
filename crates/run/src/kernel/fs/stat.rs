//! File metadata: `stat` and its relatives.

use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::MetadataExt as _;

use nix::errno::Errno;
use nix::libc;
use quorate_engine::Fault;
use rustix::process::{getgid, getuid};

use super::inode::InodeKind;
use super::paths::{Follow, Target, errno_of};
use crate::kernel::Kernel;
use crate::kernel::descriptors::FileKind;
use crate::kernel::syscall_result::{Answer, Call, fail, has, require};
use crate::kernel::time::{nanoseconds, time_fields};

/// The devices that `stat` names for simulated files.
const DISK: u64 = 0xf001;
const MEMORY: u64 = 0xf002;
const BLOCK_BYTES: u64 = 4096;
/// The size that every file system reports: 64 GiB.
const BLOCKS: u64 = 1 << 24;

/// The attribute of an inode that a call changes.
#[derive(Clone, Copy, Debug)]
pub(in crate::kernel) enum Attribute {
    Mode(u32),
    /// The address of two `timespec`, or null for the present.
    Times(u64),
    /// An attribute that is not simulated.
    Other,
}

#[derive(Debug)]
struct Status {
    device: u64,
    number: u64,
    mode: u32,
    links: u32,
    user: u32,
    group: u32,
    len: u64,
    modified: [u64; 2],
}

impl Kernel {
    fn status(&self, call: Call, directory: u64, path: u64, flags: u64) -> Answer<Status> {
        let (user, group) = (getuid().as_raw(), getgid().as_raw());
        let own = |device, number, mode| Status {
            device,
            number,
            mode,
            links: 1,
            user,
            group,
            len: 0,
            modified: [0; 2],
        };
        Ok(match self.resolve_with(call, directory, path, flags)? {
            Target::Open(file) => {
                let format = match &self.files[file].kind {
                    FileKind::Socket(socket) if !socket.is_pipe() => libc::S_IFSOCK,
                    FileKind::Socket(_) | FileKind::Output(_) => libc::S_IFIFO,
                    _ => 0,
                };
                own(0, file.0.into(), format | 0o600)
            }
            Target::Entry(entry) => {
                let inode = entry.inode()?.borrow();
                let device = if inode.is_on_disk { DISK } else { MEMORY };
                let status = own(device, inode.number, inode.format() | inode.permissions);
                Status {
                    links: inode.links,
                    len: inode.len(),
                    modified: time_fields(inode.modified, 1),
                    ..status
                }
            }
            Target::Host(host) => {
                let real = if Follow::of(flags) == Follow::Yes {
                    host.path.metadata()
                } else {
                    host.path.symlink_metadata()
                };
                let real = real.map_err(|error| errno_of(&error))?;
                let status = Status {
                    user: real.uid(),
                    group: real.gid(),
                    ..own(real.dev(), real.ino(), real.mode())
                };
                match () {
                    () if host.path.starts_with("/proc") => Status { number: 1, ..status },
                    // A directory's size and times change with every file that the user puts there.
                    () if real.is_dir() => Status { len: BLOCK_BYTES, ..status },
                    () => Status {
                        len: real.len(),
                        modified: [real.mtime() as u64, real.mtime_nsec() as u64],
                        ..status
                    },
                }
            }
        })
    }

    pub(in crate::kernel) fn stat(
        &mut self,
        call: Call,
        [directory, path, address, flags]: [u64; 4],
    ) -> Answer {
        if has(flags, libc::AT_EMPTY_PATH)
            && directory as i32 >= 0
            && (path == 0 || call.memory.read(path, 1)? == [0])
        {
            // Linux describes a file of the host that is open, so that this agrees with `fstat`.
            self.file(call, directory)?;
        }
        let Status { device, number, mode, links, user, group, len, modified: [s, ns] } =
            self.status(call, directory, path, flags)?;
        let (owner, blocks) = (u64::from(mode) | u64::from(user) << 32, len.div_ceil(512));
        let fields = [
            device,
            number,
            links.into(),
            owner,
            group.into(),
            0,
            len,
            BLOCK_BYTES,
            blocks,
            s,
            ns,
            s,
            ns,
            s,
            ns,
            0,
            0,
            0,
        ];
        call.memory.write_words(address, fields)?;
        Ok(0)
    }

    pub(in crate::kernel) fn statx(
        &mut self,
        call: Call,
        [directory, path, address, flags]: [u64; 4],
    ) -> Answer {
        let Status { device, number, mode, links, user, group, len, modified } =
            self.status(call, directory, path, flags)?;
        let pair = |low: u32, high: u32| u64::from(low) | u64::from(high) << 32;
        let mut fields = [0; 32];
        let first = [
            pair(libc::STATX_BASIC_STATS, BLOCK_BYTES as u32),
            0,
            pair(links, user),
            pair(group, mode),
            number,
            len,
        ];
        fields[..6].copy_from_slice(&first);
        fields[6] = len.div_ceil(512);
        fields[8..16].copy_from_slice([modified; 4].as_flattened());
        fields[17] = pair(libc::major(device), libc::minor(device));
        call.memory.write_words(address, fields)?;
        Ok(0)
    }

    pub(in crate::kernel) fn statfs(
        &mut self,
        call: Call,
        [directory, path, address, flags]: [u64; 4],
    ) -> Answer {
        let device = self.status(call, directory, path, flags)?.device;
        let is_full =
            |fault: &Fault| matches!(fault, Fault::DiskFull { node, .. } if *node == call.node);
        let free = if device == DISK && self.active_faults().any(is_full) { 0 } else { BLOCKS / 2 };
        let (kind, longest_name) = (libc::EXT4_SUPER_MAGIC as u64, 255);
        let fields = [
            kind,
            BLOCK_BYTES,
            BLOCKS,
            free,
            free,
            BLOCKS,
            BLOCKS / 2,
            0,
            longest_name,
            BLOCK_BYTES,
            0,
            0,
            0,
            0,
            0,
        ];
        call.memory.write_words(address, fields)?;
        Ok(0)
    }

    pub(in crate::kernel) fn access(
        &mut self,
        call: Call,
        [directory, path, mode, flags]: [u64; 4],
    ) -> Answer {
        match self.resolve_with(call, directory, path, flags)? {
            Target::Host(host) => {
                let access = rustix::fs::Access::from_bits_truncate(mode as u32);
                rustix::fs::access(&host.path, access)
                    .map_err(|errno| Errno::from_raw(errno.raw_os_error()))?;
            }
            Target::Entry(entry) => {
                let permissions = entry.inode()?.borrow().permissions;
                require(!has(mode, libc::X_OK) || permissions & 0o111 != 0, Errno::EACCES)?;
            }
            Target::Open(_) => {}
        }
        Ok(0)
    }

    pub(in crate::kernel) fn readlink(
        &mut self,
        call: Call,
        [directory, path, address, len]: [u64; 4],
    ) -> Answer {
        let target = match self.resolve(call, directory, path, Follow::No)? {
            Target::Host(host) => {
                self.mounts.shown(&host.path.read_link().map_err(|error| errno_of(&error))?)
            }
            Target::Entry(entry) => match &entry.inode()?.borrow().kind {
                InodeKind::Link(target) => target.clone(),
                _ => return fail(Errno::EINVAL),
            },
            Target::Open(_) => return fail(Errno::EINVAL),
        };
        crate::kernel::io::Buffers::one(call, address, len).write(0, target.as_os_str().as_bytes())
    }

    pub(in crate::kernel) fn set_attribute(
        &mut self,
        call: Call,
        [directory, path, flags]: [u64; 3],
        attribute: Attribute,
    ) -> Answer {
        let entry = match self.resolve_with(call, directory, path, flags)? {
            Target::Host(host) => {
                host.path.symlink_metadata().map_err(|error| errno_of(&error))?;
                return host.refuse("changes the attributes of");
            }
            Target::Entry(entry) => entry,
            Target::Open(_) => return Ok(0),
        };
        let (mut inode, now) =
            (entry.inode()?.borrow_mut(), self.machines[call.node.index()].real_time(self.now));
        match attribute {
            Attribute::Mode(mode) => inode.permissions = mode & 0o7777,
            Attribute::Times(0) => inode.modified = now,
            Attribute::Times(address) => match call.memory.read_words::<4>(address)? {
                [.., fraction] if fraction == libc::UTIME_OMIT as u64 => {}
                [.., fraction] if fraction == libc::UTIME_NOW as u64 => inode.modified = now,
                [_, _, seconds, fraction] => inode.modified = nanoseconds([seconds, fraction], 1)?,
            },
            Attribute::Other => {}
        }
        Ok(0)
    }
}
