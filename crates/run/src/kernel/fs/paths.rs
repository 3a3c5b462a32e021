//! Resolves a path to a file of the host or to a simulated one.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::{OsStrExt as _, OsStringExt as _};
use std::path::{Component, Path, PathBuf};

use nix::errno::Errno;
use nix::libc;

use super::inode::{InodeKind, InodeRef};
use super::tree::Tree;
use crate::kernel::Kernel;
use crate::kernel::descriptors::{FileId, FileKind};
use crate::kernel::syscall_result::{Answer, Call, NoResult, fail, has, require};

pub(super) const MAX_LINKS: u32 = 40;

/// Whether a link at the end of a path is followed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::kernel) enum Follow {
    Yes,
    No,
}

#[derive(Debug)]
pub(in crate::kernel) enum Target {
    Host(HostPath),
    Entry(Entry),
    /// An open file that has no inode, such as a socket.
    Open(FileId),
}

#[derive(Debug)]
pub(in crate::kernel) struct HostPath {
    /// An absolute path by which the supervisor finds the file.
    pub(in crate::kernel) path: PathBuf,
    /// The absolute path at which the program sees it.
    pub(in crate::kernel) shown: PathBuf,
    /// Whether Linux would find it by the program's own arguments.
    pub(in crate::kernel) is_as_given: bool,
}

/// A simulated directory entry, existing or not.
#[derive(Debug)]
pub(in crate::kernel) struct Entry {
    pub(in crate::kernel) path: PathBuf,
    /// `None` if the name cannot be changed.
    pub(super) directory: Option<InodeRef>,
    pub(in crate::kernel) node: Option<InodeRef>,
}

impl Follow {
    /// Decodes the flags of an `*at` call.
    pub(super) fn of(flags: u64) -> Follow {
        if has(flags, libc::AT_SYMLINK_NOFOLLOW) { Follow::No } else { Follow::Yes }
    }
}

impl Entry {
    pub(super) fn fixed(path: PathBuf, inode: Option<InodeRef>) -> Target {
        Target::Entry(Entry { path, directory: None, node: inode })
    }

    pub(super) fn inode(&self) -> Result<&InodeRef, Errno> {
        self.node.as_ref().ok_or(Errno::ENOENT)
    }

    pub(super) fn name(&self) -> &OsStr {
        self.path.file_name().unwrap_or_default()
    }
}

impl HostPath {
    /// Ends the run, since the program would change this file.
    pub(super) fn refuse<T>(&self, verb: &str) -> Answer<T> {
        Err(NoResult::Refused {
            action: format!(
                "{verb} {}, which lies outside of its data directory",
                self.path.display()
            ),
            remedy: "tell it to keep its files in {data} or /tmp",
        })
    }
}

pub(super) fn errno_of(error: &std::io::Error) -> Errno {
    error.raw_os_error().map_or(Errno::EINVAL, Errno::from_raw)
}

impl Kernel {
    /// `directory` is a descriptor or `AT_FDCWD`. A null `path` means the descriptor's own file.
    pub(in crate::kernel) fn resolve(
        &self,
        call: Call,
        directory: u64,
        path: u64,
        follow: Follow,
    ) -> Answer<Target> {
        self.resolve_with(
            call,
            directory,
            path,
            if follow == Follow::No { libc::AT_SYMLINK_NOFOLLOW as u64 } else { 0 },
        )
    }

    /// Like [`Kernel::resolve`], by the flags of a call whose name ends in `at`.
    pub(super) fn resolve_with(
        &self,
        call: Call,
        directory: u64,
        path: u64,
        flags: u64,
    ) -> Answer<Target> {
        let text = if path == 0 { Vec::new() } else { call.memory.read_c_string(path)? };
        if !text.is_empty() {
            return self.resolve_path(
                call,
                directory,
                Path::new(OsStr::from_bytes(&text)),
                Follow::of(flags),
            );
        }
        require(path == 0 || has(flags, libc::AT_EMPTY_PATH), Errno::ENOENT)?;
        match directory as i32 {
            libc::AT_FDCWD => self.resolve_path(call, directory, Path::new("."), Follow::Yes),
            _ => self.resolve_descriptor(call, directory),
        }
    }

    pub(super) fn resolve_descriptor(&self, call: Call, descriptor: u64) -> Answer<Target> {
        let Ok(file) = self.file(call, descriptor) else {
            require(self.is_open(call.thread, descriptor as u32), Errno::EBADF)?;
            let link = self.host_proc(call.thread).join(format!("fd/{}", descriptor as u32));
            let path = link.read_link().unwrap_or(link);
            let shown = self.mounts.shown(&path);
            return Ok(Target::Host(HostPath { path, shown, is_as_given: false }));
        };
        let FileKind::Inode(open) = &self.files[file].kind else { return Ok(Target::Open(file)) };
        if let InodeKind::HostDirectory(path) = &open.inode.borrow().kind {
            return Ok(self.on_host(path.clone(), None));
        }
        let is_directory = open.inode.borrow().is_directory();
        let path = is_directory.then(|| self.machines[call.node.index()].tree.path_of(&open.inode));
        Ok(Entry::fixed(path.flatten().unwrap_or_default(), Some(open.inode.clone())))
    }

    pub(in crate::kernel) fn resolve_path(
        &self,
        call: Call,
        directory: u64,
        path: &Path,
        follow: Follow,
    ) -> Answer<Target> {
        let process = &self.processes[call.process];
        let (start, is_known_to_linux) = match directory as i32 {
            _ if path.is_absolute() => (PathBuf::new(), true),
            libc::AT_FDCWD => (process.directory.clone(), process.is_in_host_directory),
            _ => match self.resolve_descriptor(call, directory)? {
                Target::Host(host) => (host.shown, false),
                Target::Entry(entry) if entry.path.is_absolute() => (entry.path, false),
                Target::Entry(entry) if entry.inode()?.borrow().is_directory() => {
                    return fail(Errno::ENOENT);
                }
                _ => return fail(Errno::ENOTDIR),
            },
        };
        let in_linux = is_known_to_linux.then(|| self.mounts.real(&start).join(path));
        self.walk_path(call, start.join(path), in_linux, follow, MAX_LINKS)
    }

    /// `in_linux` is the file that Linux would find by the program's own arguments.
    pub(super) fn on_host(&self, shown: PathBuf, in_linux: Option<PathBuf>) -> Target {
        let path = self.mounts.real(&shown);
        Target::Host(HostPath { is_as_given: in_linux.as_ref() == Some(&path), path, shown })
    }

    /// Linux follows the host's links, so they are taken for directories here.
    fn walk_path(
        &self,
        call: Call,
        given: PathBuf,
        in_linux: Option<PathBuf>,
        follow: Follow,
        links_left: u32,
    ) -> Answer<Target> {
        let tree = &self.machines[call.node.index()].tree;
        let (mut path, mut was_simulated) = (PathBuf::new(), false);
        let mut components = given.components();
        while let Some(component) = components.next() {
            match component {
                Component::ParentDir => _ = path.pop(),
                name => path.push(name),
            }
            if !self.is_simulated(&path) {
                continue;
            }
            let rest = components.as_path();
            let is_last = rest.as_os_str().is_empty();
            was_simulated |= !is_last && rest.starts_with("..");
            let Some(inode) = tree.get(&path) else {
                require(is_last, Errno::ENOENT)?;
                continue;
            };
            match &inode.borrow().kind {
                InodeKind::Link(target) if !is_last || follow == Follow::Yes => {
                    let path = path.with_file_name("").join(target).join(rest);
                    let links_left = links_left.checked_sub(1).ok_or(Errno::ELOOP)?;
                    return self.walk_path(call, path, None, follow, links_left);
                }
                InodeKind::Directory(_) => {}
                _ => require(is_last, Errno::ENOTDIR)?,
            }
        }
        if self.is_simulated(&path) {
            let directory = path
                .parent()
                .filter(|parent| Tree::covers(parent))
                .and_then(|parent| tree.get(parent));
            return Ok(Target::Entry(Entry { directory, node: tree.get(&path), path }));
        }
        match self.synthetic(call, &path, follow)? {
            Some(target) => Ok(target),
            None if was_simulated => Ok(self.on_host(path, None)),
            None => Ok(self.on_host(given, in_linux)),
        }
    }

    fn is_simulated(&self, path: &Path) -> bool {
        Tree::covers(path)
            && !self.mounts.covers(path)
            && !self.config.host_entries.iter().any(|entry| path.starts_with(entry))
    }

    /// The address of a path by which Linux finds a file of the host. `given` is that of the
    /// program's own.
    pub(in crate::kernel) fn host_argument(
        &mut self,
        call: Call,
        host: &HostPath,
        given: u64,
    ) -> Answer {
        match host.is_as_given {
            true => Ok(given),
            false => self.write_scratch(call, &[host.path.as_os_str().as_bytes(), &[0]].concat()),
        }
    }

    pub(in crate::kernel) fn getcwd(&mut self, call: Call, address: u64, len: u64) -> Answer {
        let mut text = OsString::from(&self.processes[call.process].directory).into_vec();
        text.push(0);
        require(text.len() as u64 <= len, Errno::ERANGE)?;
        call.memory.write(address, &text)?;
        Ok(text.len() as u64)
    }

    pub(in crate::kernel) fn chdir(&mut self, call: Call, directory: u64, path: u64) -> Answer {
        let (path, is_on_host) = match self.resolve(call, directory, path, Follow::Yes)? {
            Target::Host(host) => {
                let argument = self.host_argument(call, &host, path)?;
                self.execute(call, syscalls::Sysno::chdir, &[argument])?;
                (self.mounts.canonical(&host).map_err(|error| errno_of(&error))?, true)
            }
            Target::Entry(entry) if entry.inode()?.borrow().is_directory() => (entry.path, false),
            _ => return fail(Errno::ENOTDIR),
        };
        let process = &mut self.processes[call.process];
        (process.directory, process.is_in_host_directory) = (path, is_on_host);
        Ok(0)
    }
}
