//! Opening files, and listing directories.

use std::ffi::OsString;
use std::fs::{DirEntry, FileType};
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _};
use std::path::Path;

use nix::errno::Errno;
use nix::fcntl::{AtFlags, OFlag};
use nix::libc;
use syscalls::Sysno;

use super::paths::{At, host_argument, resolve};
use super::target::{Target, refuse_change};
use super::{files, names, scripts};
use crate::kernel::fs::{Contents, HostPath, InodeId, InodeKind, OpenInode};
use crate::supervisor::answer::{Answer, NoResult, fail, require, unsupported};
use crate::supervisor::arguments::{Fd, Ptr, Text};
use crate::supervisor::call::Call;

/// The bit that `O_TMPFILE` has beside `O_DIRECTORY`.
const TMPFILE_BIT: OFlag = OFlag::O_TMPFILE.difference(OFlag::O_DIRECTORY);
const WRITES: OFlag = OFlag::O_ACCMODE.union(OFlag::O_TRUNC);

pub(super) fn open(
    call: &mut Call<'_>,
    directory: Fd,
    path: Ptr<Text>,
    flags: OFlag,
    mode: u32,
) -> Answer {
    require(!flags.contains(TMPFILE_BIT), Errno::EOPNOTSUPP)?;
    let is_exclusive = flags.contains(OFlag::O_CREAT | OFlag::O_EXCL);
    let at = At::new(directory, Some(path), AtFlags::empty());
    let at = if is_exclusive || flags.contains(OFlag::O_NOFOLLOW) { at.unfollowed() } else { at };
    let entry = match resolve(call, at)? {
        Target::Host(host) => return open_on_host(call, &host, at, flags),
        Target::Open(file) => {
            call.kernel.descriptors.retain(file);
            return call.add_descriptor(file, flags & OFlag::O_CLOEXEC);
        }
        Target::Entry(entry) => entry,
    };
    let inode = match entry.node {
        Some(_) if is_exclusive => return fail(Errno::EEXIST),
        Some(inode) => inode,
        None if flags.contains(OFlag::O_CREAT) => {
            names::create(call, &entry, InodeKind::File(Contents::default()), mode)?
        }
        None => return fail(Errno::ENOENT),
    };
    match call.tree()[inode].format() {
        libc::S_IFDIR => require(!flags.intersects(WRITES | OFlag::O_CREAT), Errno::EISDIR)?,
        _ if flags.contains(OFlag::O_DIRECTORY) => return fail(Errno::ENOTDIR),
        _ if flags.contains(OFlag::O_PATH) => {}
        libc::S_IFLNK => return fail(Errno::ELOOP),
        libc::S_IFSOCK => return fail(Errno::ENXIO),
        libc::S_IFREG if flags.contains(OFlag::O_TRUNC) && call.tree()[inode].len() > 0 => {
            files::set_len(call, inode, 0)?;
        }
        _ => {}
    }
    open_inode(call, inode, flags)
}

fn open_inode(call: &mut Call<'_>, inode: InodeId, flags: OFlag) -> Answer {
    let file = call.kernel.open_inode(call.node, inode, flags);
    call.add_descriptor(file, flags)
}

fn open_on_host(call: &mut Call<'_>, host: &HostPath, given: At, flags: OFlag) -> Answer {
    let kind = host.path.metadata().map(|metadata| metadata.file_type());
    let is_in_a_folder = || host.path.parent().is_some_and(Path::is_dir);
    let creates = flags.contains(OFlag::O_CREAT);
    if kind.as_ref().is_ok_and(FileType::is_file) && !flags.intersects(OFlag::O_ACCMODE) {
        scripts::check_shell_script(call, &host.path, given)?;
        call.kernel.mounts.note_opened(host);
    }
    match kind {
        Ok(kind) if kind.is_dir() => {
            require(!flags.intersects(OFlag::O_ACCMODE) && !creates, Errno::EISDIR)?;
            require(!(flags.contains(OFlag::O_NOFOLLOW) && host.path.is_symlink()), Errno::ELOOP)?;
            let inode = call.tree().add_unnamed(InodeKind::HostDirectory(host.shown.clone()));
            open_inode(call, inode, flags)
        }
        Ok(kind) if kind.is_fifo() || kind.is_char_device() || kind.is_block_device() => {
            unsupported(format!("the host's device or pipe {}", host.path.display()))
        }
        Ok(_) if flags.intersects(WRITES) => refuse_change(host, "writes to"),
        Err(_) if creates && is_in_a_folder() => refuse_change(host, "creates"),
        Err(error) => Err(error.into()),
        Ok(_) if host.is_as_given && !creates => Err(NoResult::Passed),
        Ok(_) => {
            let flags = flags.difference(OFlag::O_CREAT).bits() as u64;
            call.execute(Sysno::open, &[host_argument(call, host, given)?, flags])
        }
    }
}

pub(super) fn memfd_create(call: &mut Call<'_>, flags: u32) -> Answer {
    let inode = call.tree().add(InodeKind::File(Contents::default()), 0o777, false);
    let on_exec = if flags & libc::MFD_CLOEXEC != 0 { OFlag::O_CLOEXEC } else { OFlag::empty() };
    open_inode(call, inode, OFlag::O_RDWR | on_exec)
}

pub(super) fn list(call: &mut Call<'_>, fd: Fd, to: Ptr<u8>, len: u32) -> Answer {
    let file = call.file(fd)?;
    if let &mut OpenInode { inode, offset: 0, .. } = files::opened(call, file, Errno::ENOTDIR)? {
        let entries = entries_of(call, inode)?.into_iter().enumerate();
        files::opened(call, file, Errno::ENOTDIR)?.listing =
            entries.map(encode_entry).rev().collect();
    }
    let (open, mut bytes) = (files::opened(call, file, Errno::ENOTDIR)?, Vec::new());
    while let Some(entry) = open.listing.pop_if(|entry| bytes.len() + entry.len() <= len as usize) {
        bytes.extend(entry);
        open.offset += 1;
    }
    require(!bytes.is_empty() || open.listing.is_empty(), Errno::EINVAL)?;
    call.store_all(to, &bytes)
}

/// A name, the number of its inode, and its mode.
type DirectoryEntry = (OsString, u64, u32);

fn entries_of(call: &Call<'_>, directory: InodeId) -> Answer<Vec<DirectoryEntry>> {
    let tree = &call.kernel.storage[call.node.index()].tree;
    let mut entries: Vec<DirectoryEntry> = match &tree[directory].kind {
        InodeKind::Directory(entries) => entries
            .iter()
            .map(|(name, inode)| (name.clone(), tree[*inode].number, tree[*inode].format()))
            .collect(),
        InodeKind::HostDirectory(path) => {
            let path = call.kernel.mounts.real(path).canonicalize()?;
            let describe = |entry: DirEntry| {
                let metadata = entry.metadata().ok()?;
                let number = if path.starts_with("/proc") { 1 } else { metadata.ino() };
                Some((entry.file_name(), number, metadata.mode()))
            };
            // A repro file has the names as text.
            let is_listed = |entry: &DirEntry| {
                let mut unlisted = call.kernel.world.config.unlisted.iter();
                unlisted.all(|it| it.to_string_lossy() != entry.path().to_string_lossy())
            };
            path.read_dir()?.flatten().filter(is_listed).filter_map(describe).collect()
        }
        _ => return fail(Errno::ENOTDIR),
    };
    entries.extend([".", ".."].map(|name| (name.into(), tree[directory].number, libc::S_IFDIR)));
    entries.sort();
    Ok(entries)
}

/// As a `linux_dirent64`.
fn encode_entry((position, (name, number, mode)): (usize, DirectoryEntry)) -> Vec<u8> {
    let len = (20 + name.len()).next_multiple_of(8);
    let (next, kind) = (position as u64 + 1, (mode >> 12) as u8);
    let head =
        [&number.to_le_bytes()[..], &next.to_le_bytes(), &(len as u16).to_le_bytes(), &[kind]];
    let mut bytes = [&head.concat(), name.as_bytes()].concat();
    bytes.resize(len, 0);
    bytes
}
