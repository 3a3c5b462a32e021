//! What a path or a descriptor names: a file of the host, or a simulated one.

use std::path::PathBuf;

use nix::errno::Errno;

use crate::kernel::fs::{Directory, Entry, HostPath, InodeId, InodeKind};
use crate::kernel::ids::{FileId, ProcessId};
use crate::supervisor::answer::{Answer, NoResult, fail};
use crate::supervisor::arguments::Fd;
use crate::supervisor::call::Call;

#[derive(Clone, Debug)]
pub(super) enum Target {
    Host(HostPath),
    Entry(Entry),
    /// An open file that has no inode, such as a socket.
    Open(FileId),
}

/// Where a path among the pseudo files leads.
#[derive(Debug)]
pub(super) enum PseudoLookup {
    Ends(Target),
    /// Through a link to a directory, where the rest of the path goes on.
    Continues(Directory, PathBuf),
}

impl Target {
    /// A file of the host that Linux would not find by the program's own arguments.
    pub(super) fn on_host(call: &Call<'_>, shown: PathBuf) -> Target {
        Target::Host(call.kernel.mounts.host_path(shown, None))
    }

    /// A file that describes the machine or a process, or else the lack of one.
    pub(super) fn pseudo(call: &mut Call<'_>, path: PathBuf, kind: Option<InodeKind>) -> Target {
        let inode = kind.map(|kind| call.tree().add_pseudo(kind, path.clone()));
        Target::Entry(Entry::fixed(path, inode, call.actor()))
    }

    pub(super) fn of_inode(call: &Call<'_>, inode: InodeId) -> Target {
        let tree = &call.kernel.storage[call.node.index()].tree;
        match &tree[inode].kind {
            InodeKind::HostDirectory(path) => Target::on_host(call, path.clone()),
            _ => Target::Entry(Entry::fixed(tree.last_path_of(inode), Some(inode), call.actor())),
        }
    }

    pub(super) fn of_working_directory(call: &Call<'_>, process: ProcessId) -> Target {
        match &call.kernel.processes[process].directory {
            Directory::Host(path) => Target::on_host(call, path.clone()),
            Directory::Inode(inode) => Target::of_inode(call, *inode),
        }
    }

    /// The process has to be alive.
    pub(super) fn of_descriptor(call: &Call<'_>, process: ProcessId, fd: Fd) -> Answer<Target> {
        let Some(file) = call.kernel.descriptors.get(process, fd.0) else {
            let link = call.host_proc_of(process).join(format!("fd/{}", fd.0));
            let path = link.read_link().map_err(|_| Errno::EBADF)?;
            let shown = call.kernel.mounts.shown(&path);
            return Ok(Target::Host(HostPath { path, shown, is_as_given: false }));
        };
        let inode = call.kernel.storage[call.node.index()].named_inode_of(file);
        Ok(inode.map_or(Target::Open(file), |inode| Target::of_inode(call, inode)))
    }

    /// Linux finds out itself whether a file of the host is a directory.
    pub(super) fn into_directory(self, call: &mut Call<'_>) -> Answer<Directory> {
        match self {
            Target::Host(host) => Ok(Directory::Host(host.shown)),
            Target::Entry(entry) if call.tree()[entry.inode()?].is_directory() => {
                Ok(Directory::Inode(entry.inode()?))
            }
            _ => fail(Errno::ENOTDIR),
        }
    }
}

/// Ends the run, since the program would change this file.
pub(super) fn refuse_change<T>(host: &HostPath, verb: &str) -> Answer<T> {
    Err(NoResult::Refused {
        action: format!("{verb} {}, which lies outside of its data directory", host.path.display()),
        remedy: "tell it to keep its files in {data} or /tmp",
    })
}
