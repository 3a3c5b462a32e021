//! What a path or a descriptor names.

use std::path::PathBuf;

use nix::errno::Errno;

use crate::kernel::fs::{Directory, Entry, InodeId, InodeKind, MountId};
use crate::kernel::ids::{FileId, ProcessId};
use crate::supervisor::answer::{Answer, fail};
use crate::supervisor::arguments::Fd;
use crate::supervisor::call::Call;

#[derive(Clone, Debug)]
pub(super) enum Target {
    /// A file that only Linux knows, at its real path: one of `/proc`, or an open one that has
    /// vanished from the host.
    Host(PathBuf),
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
    /// A file that describes the machine or a process, or else the lack of one.
    pub(super) fn pseudo(call: &mut Call<'_>, path: PathBuf, kind: Option<InodeKind>) -> Target {
        let inode = kind.map(|kind| call.tree().add_pseudo(kind, path.clone()));
        Target::Entry(Entry::fixed(path, inode, call.actor()))
    }

    fn of_inode(call: &Call<'_>, inode: InodeId, mount: Option<MountId>) -> Target {
        let tree = &call.kernel.storage[call.node.index()].tree;
        let path = tree.shown_path_of(&call.kernel.mounts[call.node], inode, mount);
        let mut entry = Entry::fixed(path, Some(inode), call.actor());
        entry.mount = mount;
        Target::Entry(entry)
    }

    /// The simulated file that a process executes.
    pub(super) fn of_program(call: &Call<'_>, inode: InodeId) -> Target {
        let tree = &call.kernel.storage[call.node.index()].tree;
        let in_layer = tree.path_of(inode).filter(|_| tree[inode].layer_device.is_some());
        Target::of_inode(
            call,
            inode,
            in_layer.and_then(|path| call.mounts().mount_of(inode, &path)),
        )
    }

    pub(super) fn root(call: &Call<'_>) -> Target {
        let inode =
            call.kernel.storage[call.node.index()].tree.imported(call.mounts().layer, "/".as_ref());
        Target::Entry(Entry::fixed("/".into(), inode, call.actor()))
    }

    pub(super) fn of_working_directory(call: &Call<'_>, process: ProcessId) -> Target {
        match &call.kernel.processes[process].directory {
            Directory::Path(gone) => Target::Entry(Entry::fixed(gone.clone(), None, call.actor())),
            Directory::Inode(inode, mount) => Target::of_inode(call, *inode, *mount),
        }
    }

    /// The process has to be alive.
    pub(super) fn of_descriptor(call: &Call<'_>, process: ProcessId, fd: Fd) -> Answer<Target> {
        let storage = &call.kernel.storage[call.node.index()];
        let Some(file) = call.kernel.descriptors.get(process, fd.0) else {
            if call.is_spare(process, fd.0) {
                return fail(Errno::EBADF);
            }
            let link = call.host_proc_of(process).join(format!("fd/{}", fd.0));
            let real = link.read_link().map_err(|_| Errno::EBADF)?;
            let original = call.mounts().host.original(&real);
            return Ok(match storage.tree.inode_in_linux(call.mounts(), &real) {
                Some(inode) => {
                    Target::of_inode(call, inode, call.mounts().mount_of(inode, original))
                }
                None => Target::Host(real),
            });
        };
        Ok(Target::of_file(call, file))
    }

    pub(super) fn of_file(call: &Call<'_>, file: FileId) -> Target {
        let storage = &call.kernel.storage[call.node.index()];
        match storage.named_inode_of(file) {
            Some(inode) => Target::of_inode(call, inode, storage.mount_of(file)),
            None => Target::Open(file),
        }
    }

    pub(super) fn into_directory(self, call: &mut Call<'_>) -> Answer<Directory> {
        match self {
            Target::Entry(entry) if call.tree()[entry.inode()?].is_directory() => {
                Ok(Directory::Inode(entry.inode()?, entry.mount))
            }
            _ => fail(Errno::ENOTDIR),
        }
    }
}
