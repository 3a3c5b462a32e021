//! Opening files, and listing directories.

use std::ffi::OsString;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::path::Path;

use nix::errno::Errno;
use nix::libc;
use syscalls::Sysno;

use super::contents::Contents;
use super::inode::{Inode, InodeKind, OpenInode};
use super::mounts::Mounts;
use super::paths::{Follow, HostPath, Target, errno_of};
use crate::kernel::Kernel;
use crate::kernel::descriptors::FileKind;
use crate::kernel::syscall_result::{Answer, Call, NoResult, fail, has, require, unsupported};

/// The bit that `O_TMPFILE` has beside `O_DIRECTORY`.
const TMPFILE_BIT: i32 = libc::O_TMPFILE & !libc::O_DIRECTORY;

impl Kernel {
    pub(in crate::kernel) fn openat(
        &mut self,
        call: Call,
        [directory, path, flags, mode]: [u64; 4],
    ) -> Answer {
        require(!has(flags, TMPFILE_BIT), Errno::EOPNOTSUPP)?;
        require(path != 0, Errno::EFAULT)?;
        let is_exclusive = has(flags, libc::O_CREAT) && has(flags, libc::O_EXCL);
        let follow =
            if is_exclusive || has(flags, libc::O_NOFOLLOW) { Follow::No } else { Follow::Yes };
        let writes = has(flags, libc::O_ACCMODE | libc::O_TRUNC);
        let entry = match self.resolve(call, directory, path, follow)? {
            Target::Host(host) => return self.open_on_host(call, &host, path, flags),
            Target::Open(file) => {
                self.files[file].references += 1;
                return self.add_descriptor(call, file, flags & libc::O_CLOEXEC as u64);
            }
            Target::Entry(entry) => entry,
        };
        let inode = match &entry.node {
            Some(_) if is_exclusive => return fail(Errno::EEXIST),
            Some(inode) => inode.clone(),
            None if has(flags, libc::O_CREAT) => {
                self.create(call, &entry, InodeKind::File(Contents::default()), mode)?
            }
            None => return fail(Errno::ENOENT),
        };
        let format = inode.borrow().format();
        match format {
            libc::S_IFDIR => require(!writes && !has(flags, libc::O_CREAT), Errno::EISDIR)?,
            _ if has(flags, libc::O_DIRECTORY) => return fail(Errno::ENOTDIR),
            _ if has(flags, libc::O_PATH) => {}
            libc::S_IFLNK => return fail(Errno::ELOOP),
            libc::S_IFSOCK => return fail(Errno::ENXIO),
            libc::S_IFREG if has(flags, libc::O_TRUNC) && inode.borrow().len() > 0 => {
                _ = self.set_len(call, &inode, 0)?
            }
            _ => {}
        }
        Ok(self.open_file(call, OpenInode::of(inode), flags)?.0)
    }

    fn open_on_host(&mut self, call: Call, host: &HostPath, given: u64, flags: u64) -> Answer {
        let kind = host.path.metadata().map(|metadata| metadata.file_type());
        let is_in_a_folder = || host.path.parent().is_some_and(Path::is_dir);
        if kind.as_ref().is_ok_and(std::fs::FileType::is_file) && !has(flags, libc::O_ACCMODE) {
            self.check_shell_script(call, host, given)?;
            self.mounts.note_opened(host);
        }
        match kind {
            Ok(kind) if kind.is_dir() => {
                require(!has(flags, libc::O_ACCMODE | libc::O_CREAT), Errno::EISDIR)?;
                require(!(has(flags, libc::O_NOFOLLOW) && host.path.is_symlink()), Errno::ELOOP)?;
                let inode = Inode::detached(InodeKind::HostDirectory(host.shown.clone()));
                Ok(self.open_file(call, OpenInode::of(inode), flags)?.0)
            }
            Ok(kind) if kind.is_fifo() || kind.is_char_device() || kind.is_block_device() => {
                unsupported(format!("the host's device or pipe {}", host.path.display()))
            }
            Ok(_) if has(flags, libc::O_ACCMODE | libc::O_TRUNC) => host.refuse("writes to"),
            Err(_) if has(flags, libc::O_CREAT) && is_in_a_folder() => host.refuse("creates"),
            Err(error) => fail(errno_of(&error)),
            Ok(_) if host.is_as_given && !has(flags, libc::O_CREAT) => Err(NoResult::Passed),
            Ok(_) => {
                let path = self.host_argument(call, host, given)?;
                self.execute(call, Sysno::open, &[path, flags & !(libc::O_CREAT as u64)])
            }
        }
    }

    pub(in crate::kernel) fn memfd_create(&mut self, call: Call, flags: u64) -> Answer {
        let inode = self.machine(call.node).tree.new_inode(
            InodeKind::File(Contents::default()),
            0o777,
            false,
        );
        let on_exec = if flags as u32 & libc::MFD_CLOEXEC != 0 { libc::O_CLOEXEC } else { 0 };
        Ok(self.open_file(call, OpenInode::of(inode), (libc::O_RDWR | on_exec) as u64)?.0)
    }

    pub(in crate::kernel) fn getdents(
        &mut self,
        call: Call,
        [descriptor, address, len]: [u64; 3],
    ) -> Answer {
        let file = self.file(call, descriptor)?;
        let FileKind::Inode(open) = &mut self.files[file].kind else { return fail(Errno::ENOTDIR) };
        if open.offset == 0 {
            let entries = entries_of(&open.inode.borrow(), &self.mounts, &self.config.unlisted)?;
            open.listing = entries.into_iter().enumerate().map(encode_entry).rev().collect();
        }
        let mut bytes = Vec::new();
        while let Some(entry) =
            open.listing.pop_if(|entry| bytes.len() + entry.len() <= len as u32 as usize)
        {
            bytes.extend(entry);
            open.offset += 1;
        }
        require(!bytes.is_empty() || open.listing.is_empty(), Errno::EINVAL)?;
        call.memory.write(address, &bytes)?;
        Ok(bytes.len() as u64)
    }
}

/// A name, the number of its inode, and its mode.
type DirectoryEntry = (OsString, u64, u32);

fn entries_of(
    directory: &Inode,
    mounts: &Mounts,
    unlisted: &[std::path::PathBuf],
) -> Result<Vec<DirectoryEntry>, Errno> {
    let mut entries: Vec<DirectoryEntry> = match &directory.kind {
        InodeKind::Directory(entries) => entries
            .iter()
            .map(|(name, inode)| (name.clone(), inode.borrow().number, inode.borrow().format()))
            .collect(),
        InodeKind::HostDirectory(path) => {
            let path = mounts.real(path).canonicalize().map_err(|error| errno_of(&error))?;
            let is_in_proc = path.starts_with("/proc");
            let entries = path.read_dir().map_err(|error| errno_of(&error))?.flatten();
            let describe = |entry: std::fs::DirEntry| {
                let metadata = entry.metadata().ok()?;
                Some((
                    entry.file_name(),
                    if is_in_proc { 1 } else { metadata.ino() },
                    metadata.mode(),
                ))
            };
            // A repro file has the names as text.
            let is_listed = |entry: &std::fs::DirEntry| {
                unlisted.iter().all(|it| it.to_string_lossy() != entry.path().to_string_lossy())
            };
            entries.filter(is_listed).filter_map(describe).collect()
        }
        _ => return Err(Errno::ENOTDIR),
    };
    entries.extend([".", ".."].map(|name| (name.into(), directory.number, libc::S_IFDIR)));
    entries.sort();
    Ok(entries)
}

/// As a `linux_dirent64`.
fn encode_entry((position, (name, number, mode)): (usize, DirectoryEntry)) -> Vec<u8> {
    let len = (20 + name.len()).next_multiple_of(8);
    let (next, kind) = (position as u64 + 1, (mode >> 12) as u8);
    let mut bytes = [
        &number.to_le_bytes()[..],
        &next.to_le_bytes(),
        &(len as u16).to_le_bytes(),
        &[kind],
        name.as_bytes(),
    ]
    .concat();
    bytes.resize(len, 0);
    bytes
}
