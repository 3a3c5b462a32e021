//! How processes use inodes: as working directories, as programs and as open files.

use std::io;

use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::libc::{EPOLLIN, IN_CLOSE_NOWRITE, IN_CLOSE_WRITE};
use quorate_world::NodeId;

use super::Kernel;
use super::descriptors::OpenFile;
use super::fs::{Actor, Directory, Follow, InodeId, InodeKind, Lookup, Walked};
use super::ids::{FileId, ProcessId};
use super::net::name_files;
use crate::container::{ContainerProcess, ProcessRole};

impl Kernel {
    /// Changes the working directory of a process.
    pub(crate) fn set_directory(&mut self, id: ProcessId, directory: Directory) {
        let new = directory.inode();
        let old = std::mem::replace(&mut self.processes[id].directory, directory);
        self.replace_use(id, old.inode(), new);
    }

    /// Prepares the files of a container for a command.
    pub(crate) fn prepare_files(
        &mut self,
        node: NodeId,
        command: &ContainerProcess,
    ) -> io::Result<()> {
        let mounts = &mut self.mounts[node];
        if let Some(failure) = &mounts.failure {
            return Err(io::Error::new(io::ErrorKind::InvalidInput, failure.clone()));
        }
        let tree = &mut self.storage[node.index()].tree;
        if command.role != ProcessRole::Exec {
            tree.remount(node);
            mounts.has_main_process = true;
            for (path, text) in name_files(&self.world.config, node) {
                tree.renew_file(node, path.as_ref(), &text);
            }
        }
        let errno =
            match tree.make_path(mounts, &command.directory, InodeKind::Directory([].into())) {
                Ok((_, Some(inode))) if !tree[inode].is_directory() => Errno::ENOTDIR,
                Ok(_) => return Ok(()),
                Err(errno) => errno,
            };
        let path = command.directory.display();
        let message = format!("{path} cannot be the working directory: {}", errno.desc());
        Err(io::Error::new(io::ErrorKind::InvalidInput, message))
    }

    /// Looks up the path at which a command starts. Its machine may have removed that directory.
    pub(super) fn enter_first_directory(&mut self, id: ProcessId) {
        let process = &self.processes[id];
        let tree = &mut self.storage[process.node.index()].tree;
        let lookup = &mut Lookup::new(Actor::default(), Follow::Yes);
        let mounts = &self.mounts[process.node];
        let found = tree.follow(mounts, &|_| false, &process.directory, ".".as_ref(), lookup);
        if let Ok(Walked::Entry(entry)) = found
            && let Some(inode) = entry.node
        {
            self.set_directory(id, Directory::Inode(inode, entry.mount));
        }
    }

    /// The living processes of a machine, and of those that have their files in common with it.
    pub(crate) fn processes_with_files_of(&self, node: NodeId) -> Vec<ProcessId> {
        let alive = self.processes.all().filter(|(_, it)| it.is_alive());
        alive.filter(|(_, it)| self.storage.is_shared(it.node, node)).map(|(id, _)| id).collect()
    }

    pub(crate) fn set_program(&mut self, id: ProcessId, program: Option<InodeId>) {
        let old = std::mem::replace(&mut self.processes[id].program, program);
        self.replace_use(id, old, program);
    }

    /// A child has got the working directory and the program of its parent.
    pub(super) fn inherit_inodes(&mut self, child: ProcessId) {
        self.replace_use(child, None, self.processes[child].directory.inode());
        self.replace_use(child, None, self.processes[child].program);
    }

    fn replace_use(&mut self, id: ProcessId, old: Option<InodeId>, new: Option<InodeId>) {
        let node = self.processes[id].node;
        let tree = &mut self.storage[node.index()].tree;
        new.into_iter().for_each(|new| tree.begin_use(new));
        old.into_iter().for_each(|old| tree.end_use(old));
        self.notify_watchers(node);
    }

    pub(crate) fn is_running(&self, node: NodeId, inode: InodeId) -> bool {
        let mut running = self.processes.all().filter(|(_, it)| it.program == Some(inode));
        running.any(|(_, it)| self.host_of(it.node) == self.host_of(node))
    }

    /// Containers notice each other's locks and programs, as if all ran on the first one.
    pub(crate) fn host_of(&self, node: NodeId) -> NodeId {
        self.mounts[node]
            .container
            .and_then(|_| self.world.config.containers().next())
            .unwrap_or(node)
    }

    pub(crate) fn is_open_for_writing(&self, node: NodeId, inode: InodeId) -> bool {
        let mut files = self.storage[node.index()].files_of(inode).into_iter();
        files.any(|file| self.descriptors[file].is_writable())
    }

    pub(super) fn close_inode(&mut self, id: FileId, file: &OpenFile) {
        let event = if file.is_writable() { IN_CLOSE_WRITE } else { IN_CLOSE_NOWRITE };
        if let Some(inode) = self.storage[file.node.index()].inode_of(id) {
            self.report_use(file.node, inode, file.flags, event);
        }
        self.storage[file.node.index()].close(id);
        self.notify_watchers(file.node);
    }

    /// A descriptor of `O_PATH` causes no events.
    pub(super) fn report_use(&mut self, node: NodeId, inode: InodeId, flags: OFlag, event: u32) {
        if !flags.contains(OFlag::O_PATH) {
            self.storage[node.index()].tree.report_use(inode, event);
        }
    }

    /// Wakes those who wait for the instances of `inotify` that have got events.
    pub(crate) fn notify_watchers(&mut self, node: NodeId) {
        for file in std::mem::take(&mut self.storage[node.index()].tree.inotify.ready) {
            self.notify(file, EPOLLIN);
        }
    }
}
