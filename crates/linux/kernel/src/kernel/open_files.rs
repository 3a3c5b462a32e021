//! Opens and closes files of every kind, and tells those who wait for them.

use std::collections::btree_map::Entry;
use std::path::{Path, PathBuf};

use nix::fcntl::OFlag;
use nix::libc::{EPOLLIN, EPOLLOUT, IN_OPEN};
use quorate_world::NodeId;

use super::Kernel;
use super::descriptors::{FileKind, MAX_EVENT_COUNT};
use super::epoll::{Events, Interest, Key, with_synonyms};
use super::fs::{InodeId, LockOwner};
use super::ids::{FileId, JobId, ProcessId, ThreadId};
use super::net::{Network, Socket};
use super::notices::{Connection, Notice, RequestKind};
use super::output::Tee;
use super::scheduler::WaitKey;
use super::signals::SignalSet;
use super::world::World;

impl Kernel {
    /// Makes an open file with one reference.
    pub(crate) fn open(&mut self, node: NodeId, kind: FileKind, flags: OFlag) -> FileId {
        let id = FileId(self.world.new_id());
        self.descriptors.add_file(id, node, kind, flags);
        id
    }

    pub(crate) fn open_inode(&mut self, node: NodeId, inode: InodeId, flags: OFlag) -> FileId {
        let id = self.open(node, FileKind::Inode, flags);
        self.storage[node.index()].open(id, inode);
        self.report_use(node, inode, flags, IN_OPEN);
        id
    }

    /// Makes what is written to an open file an output of a job, if it is a file for assertions.
    pub(crate) fn tee_assertions(&mut self, file: FileId, path: &Path, job: JobId) {
        if self.assertion_files.contains(path) {
            self.descriptors[file].tee = Some(Tee::new(job));
        }
    }

    /// Makes the open file of a socket of the network.
    pub(crate) fn open_socket(&mut self, id: FileId) -> FileId {
        let socket = &self.network[id];
        self.descriptors.add_file(id, socket.node, FileKind::Socket, socket.protocol.access());
        id
    }

    /// Hands a reference to a descriptor, or clears it, and closes the file that it has had.
    pub(crate) fn set_descriptor(&mut self, process: ProcessId, number: u32, file: Option<FileId>) {
        if let Some(old) = self.descriptors.set(process, number, file) {
            self.close_file(process, old);
        }
    }

    /// Drops the reference that one of a process's descriptors has held.
    pub(super) fn close_file(&mut self, process: ProcessId, id: FileId) {
        if !self.descriptors[id].flags.contains(OFlag::O_PATH) {
            self.release_locks(self.descriptors[id].node, id, LockOwner::Process(process));
        }
        self.processes[process].closed_services.extend(self.network.service(id));
        self.release_file(id);
    }

    pub(crate) fn release_file(&mut self, id: FileId) {
        let Some(mut file) = self.descriptors.release(id) else { return };
        self.world.notices.extend(file.tee.take().into_iter().flat_map(Tee::close));
        match file.kind {
            FileKind::Inode => {
                self.release_locks(file.node, id, LockOwner::File(id));
                self.close_inode(id, &file);
            }
            FileKind::Socket => {
                self.storage[file.node.index()].close(id);
                self.with_network(|net, world| net.close(world, id));
            }
            FileKind::Output(mut output) => self.world.notices.extend(output.flush()),
            FileKind::Inotify => self.storage[file.node.index()].tree.inotify.close(id),
            FileKind::Terminal(terminal, _) => self.close_terminal(terminal, id),
            FileKind::Timer(timer) => self.timers.remove(timer),
            _ => {}
        }
    }

    /// Lets a call that begins to wait hold the files behind these descriptors.
    pub(crate) fn hold_files(&mut self, thread: ThreadId, descriptors: &[u32]) {
        let process = self.processes[thread].process;
        let Some(call) = self.scheduler.call(thread) else { return };
        for descriptor in descriptors {
            if let Entry::Vacant(entry) = call.held.entry(*descriptor)
                && let Some(file) = self.descriptors.get(process, *descriptor)
            {
                self.descriptors.retain(*entry.insert(file));
            }
        }
    }

    /// Releases the files that a thread's call holds.
    pub(crate) fn release_held_files(&mut self, thread: ThreadId) {
        let held = self.scheduler.call(thread).map(|call| std::mem::take(&mut call.held));
        held.into_iter().flatten().for_each(|(_, file)| self.release_file(file));
    }

    /// The numbers that the waiting calls of a process have set aside.
    pub(crate) fn reserved_descriptors(&self, process: ProcessId) -> impl Iterator<Item = u32> {
        let threads = self.processes[process].threads.iter();
        threads.filter_map(|thread| self.scheduler.progress(*thread)?.reserved)
    }

    /// Releases the locks that an owner holds on the inode of a file.
    fn release_locks(&mut self, node: NodeId, file: FileId, owner: LockOwner) {
        let storage = &mut self.storage[node.index()];
        if let Some(inode) = storage.inode_of(file)
            && storage.locks.release(storage.tree[inode].number, owner)
        {
            self.scheduler.wake_all(WaitKey::Locks(self.host_of(node)));
        }
    }

    pub(crate) fn path_of_file(&self, file: FileId) -> Option<PathBuf> {
        let node = self.descriptors[file].node;
        let storage = &self.storage[node.index()];
        let inode = storage.inode_of(file)?;
        Some(storage.tree.shown_path_of(&self.mounts[node], inode, storage.mount_of(file)))
    }

    pub(crate) fn network(&self) -> &Network {
        &self.network
    }

    /// For changes of a socket that nobody waits for.
    pub(crate) fn socket(&mut self, id: FileId) -> &mut Socket {
        &mut self.network[id]
    }

    /// Changes the network, and notifies the waiters of the sockets that may have become ready.
    pub fn with_network<T>(&mut self, change: impl FnOnce(&mut Network, &mut World) -> T) -> T {
        let result = change(&mut self.network, &mut self.world);
        while let Some(file) = self.network.next_released() {
            self.release_file(file);
        }
        while let Some((socket, events)) = self.network.next_notification() {
            match self.own_connections.contains(&socket) {
                true => self.world.notices.push_back(Notice::ConnectionReady(Connection(socket))),
                false => self.notify(socket, events),
            }
        }
        while let Some(host) = self.network.next_unknown_host() {
            self.note_unmet(RequestKind::Host, host);
        }
        result
    }

    /// Notifies a file's waiters that these events may be ready.
    pub(crate) fn notify(&mut self, file: FileId, events: Events) {
        let wake = &mut |file| self.scheduler.wake_all(WaitKey::File(file));
        self.descriptors.notify(file, events, wake);
    }

    /// The events that hold for a file.
    pub(crate) fn readiness(&self, id: FileId) -> Events {
        let readable = |is_readable| if is_readable { EPOLLIN } else { 0 };
        with_synonyms(match &self.descriptors[id].kind {
            FileKind::Inode => EPOLLIN | EPOLLOUT,
            FileKind::Socket => self.network.readiness(id),
            FileKind::Output(_) => EPOLLOUT,
            FileKind::Terminal(terminal, side) => self.terminals[*terminal].readiness(*side),
            FileKind::Event { count, .. } => {
                readable(*count > 0) | if *count < MAX_EVENT_COUNT { EPOLLOUT } else { 0 }
            }
            FileKind::Timer(timer) => readable(self.timers.is_readable(*timer)),
            FileKind::Signals(set) => readable(self.has_signal_of(*set)),
            FileKind::Process(id) => {
                readable(self.processes.get(*id).is_none_or(|it| !it.is_alive()))
            }
            FileKind::Inotify => readable(
                self.storage[self.descriptors[id].node.index()].tree.inotify.has_events(id),
            ),
            FileKind::Epoll(epoll) => {
                readable(epoll.ready(|file| self.readiness(file)).next().is_some())
            }
        })
    }

    /// Whether one of these signals is pending for the thread that takes its step.
    fn has_signal_of(&self, set: SignalSet) -> bool {
        let thread = self.running.and_then(|id| Some((id, self.processes.thread(id)?.process)));
        thread.is_some_and(|(id, process)| self.signals.pending(id, process) & set != 0)
    }

    /// Adds an interest to an epoll, or changes it.
    pub(crate) fn watch(&mut self, epoll: FileId, key: Key, interest: Interest) {
        self.descriptors.watch(epoll, key, interest);
        let events = self.readiness(key.0);
        let wake = &mut |file| self.scheduler.wake_all(WaitKey::File(file));
        self.descriptors.notify_epoll(epoll, key, events, wake);
    }

    /// What [`Kernel::take_events`] would return.
    pub(crate) fn peek_events(&self, id: FileId, limit: usize) -> Option<Vec<Interest>> {
        let FileKind::Epoll(epoll) = &self.descriptors[id].kind else { return None };
        Some(epoll.ready(|file| self.readiness(file)).take(limit).collect())
    }

    /// Up to `limit` events of an epoll. `None` for another file.
    pub(crate) fn take_events(&mut self, id: FileId, limit: usize) -> Option<Vec<Interest>> {
        let mut epoll = std::mem::take(self.descriptors.epoll(id)?);
        let ready = epoll.take_ready(limit, |file| self.readiness(file));
        self.descriptors[id].kind = FileKind::Epoll(epoll);
        Some(ready)
    }
}
