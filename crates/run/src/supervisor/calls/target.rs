//! What a path or a descriptor names: a file of the host, or a simulated one.

use std::path::PathBuf;

use nix::errno::Errno;

use crate::kernel::fs::{Entry, HostPath, InodeKind};
use crate::kernel::ids::FileId;
use crate::supervisor::answer::{Answer, NoResult, require};
use crate::supervisor::arguments::Fd;
use crate::supervisor::call::Call;

#[derive(Debug)]
pub(super) enum Target {
    Host(HostPath),
    Entry(Entry),
    /// An open file that has no inode, such as a socket.
    Open(FileId),
}

impl Target {
    /// A file of the host that Linux would not find by the program's own arguments.
    pub(super) fn on_host(call: &Call<'_>, shown: PathBuf) -> Target {
        Target::Host(call.kernel.mounts.host_path(shown, None))
    }

    pub(super) fn of_descriptor(call: &mut Call<'_>, fd: Fd) -> Answer<Target> {
        let Ok(file) = call.file(fd) else {
            require(call.is_open(fd), Errno::EBADF)?;
            let link = call.host_link(fd);
            let path = link.read_link().unwrap_or(link);
            let shown = call.kernel.mounts.shown(&path);
            return Ok(Target::Host(HostPath { path, shown, is_as_given: false }));
        };
        let storage = &call.kernel.storage[call.node.index()];
        let Some(inode) = storage.inode_of(file) else { return Ok(Target::Open(file)) };
        let path = match &storage.tree[inode].kind {
            InodeKind::HostDirectory(path) => return Ok(Target::on_host(call, path.clone())),
            InodeKind::Directory(_) => storage.tree.path_of(inode),
            _ => None,
        };
        Ok(Target::Entry(Entry::fixed(path.unwrap_or_default(), Some(inode))))
    }
}

/// Ends the run, since the program would change this file.
pub(super) fn refuse_change<T>(host: &HostPath, verb: &str) -> Answer<T> {
    Err(NoResult::Refused {
        action: format!("{verb} {}, which lies outside of its data directory", host.path.display()),
        remedy: "tell it to keep its files in {data} or /tmp",
    })
}
