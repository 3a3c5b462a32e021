//! Open files, and each process's descriptors for them.
//!
//! Linux hands out all numbers. For a simulated file it holds a placeholder, so that it also takes
//! care of close-on-exec and of the limit. Any other descriptor is one of a file of the host, which
//! is open only for reading.

use std::collections::BTreeMap;
use std::ops::{Index, IndexMut};

use nix::fcntl::OFlag;
use nix::libc;
use quorate_world::NodeId;

use super::epoll::{Epoll, Events, Interest, Key, with_synonyms};
use super::ids::{FileId, IdMap, JobId, ProcessId, TerminalId, TimerId};
use super::notices::Notice;
use super::output::{Output, Tee};
use super::signals::SignalSet;
use super::terminals::Side;

/// What an `eventfd` holds at most.
pub(crate) const MAX_EVENT_COUNT: u64 = u64::MAX - 1;
/// The flags that stay with an open file.
const STATUS_FLAGS: OFlag =
    OFlag::O_ACCMODE.union(OFlag::O_SYNC).union(OFlag::O_PATH).union(CHANGEABLE_FLAGS);
const CHANGEABLE_FLAGS: OFlag = OFlag::O_APPEND.union(OFlag::O_NONBLOCK).union(OFlag::O_DIRECT);

#[derive(Clone, Debug, Default)]
pub(crate) struct Descriptors {
    files: IdMap<FileId, OpenFile>,
    tables: BTreeMap<ProcessId, BTreeMap<u32, FileId>>,
}

#[derive(Clone, Debug)]
pub(crate) struct OpenFile {
    pub(super) node: NodeId,
    pub(crate) kind: FileKind,
    pub(crate) flags: OFlag,
    /// It gets a copy of all that is written to the file.
    pub(crate) tee: Option<Tee>,
    references: u32,
    /// Each epoll that has an interest in it, with the descriptor by which it was added.
    watchers: Vec<(FileId, u32)>,
}

#[derive(Clone, Debug)]
pub(crate) enum FileKind {
    /// A file, a directory or a device. Its machine's storage has the rest.
    Inode,
    /// A socket or an end of a pipe. The network has the rest.
    Socket,
    Output(Output),
    Terminal(TerminalId, Side),
    Event {
        count: u64,
        is_semaphore: bool,
    },
    Timer(TimerId),
    /// A `signalfd`. It shows the signals of whoever asks.
    Signals(SignalSet),
    /// A `pidfd`.
    Process(ProcessId),
    Epoll(Epoll),
    /// Its machine's storage has the rest.
    Inotify,
}

impl OpenFile {
    pub(crate) fn is_nonblocking(&self) -> bool {
        self.flags.contains(OFlag::O_NONBLOCK)
    }

    pub(crate) fn is_readable(&self) -> bool {
        [OFlag::O_RDONLY, OFlag::O_RDWR].contains(&(self.flags & OFlag::O_ACCMODE))
    }

    pub(crate) fn is_writable(&self) -> bool {
        [OFlag::O_WRONLY, OFlag::O_RDWR].contains(&(self.flags & OFlag::O_ACCMODE))
    }

    /// Takes over those of the flags that `F_SETFL` can change.
    pub(crate) fn change_flags(&mut self, flags: OFlag) {
        self.flags = self.flags.difference(CHANGEABLE_FLAGS) | flags & CHANGEABLE_FLAGS;
    }
}

impl Descriptors {
    /// The open files that name a process.
    pub(super) fn files_naming(&self, process: ProcessId) -> Vec<FileId> {
        self.files.ids(|file| matches!(file.kind, FileKind::Process(it) if it == process))
    }

    /// The outputs of all jobs.
    pub(super) fn outputs(&self) -> impl Iterator<Item = &Output> {
        self.files.values().filter_map(|file| match &file.kind {
            FileKind::Output(output) => Some(output),
            _ => None,
        })
    }

    pub(super) fn outputs_mut(&mut self) -> impl Iterator<Item = &mut Output> {
        self.files.values_mut().filter_map(|file| match &mut file.kind {
            FileKind::Output(output) => Some(output),
            _ => None,
        })
    }

    /// Completes the lines that a job has begun.
    pub(super) fn flush_outputs(&mut self, job: JobId) -> impl Iterator<Item = Notice> {
        self.outputs_mut().filter(move |output| output.job == job).filter_map(Output::flush)
    }

    /// Adds an open file with one reference.
    pub(crate) fn add_file(&mut self, id: FileId, node: NodeId, kind: FileKind, flags: OFlag) {
        let (flags, watchers) = (flags & STATUS_FLAGS, Vec::new());
        self.files.insert(id, OpenFile { node, kind, flags, tee: None, references: 1, watchers });
    }

    pub(crate) fn retain(&mut self, id: FileId) {
        self.files[id].references += 1;
    }

    /// Drops a reference, and returns the file if it was the last.
    pub(super) fn release(&mut self, id: FileId) -> Option<OpenFile> {
        self.files[id].references -= 1;
        if self.files[id].references > 0 {
            return None;
        }
        let file = self.files.remove(&id)?;
        for (epoll, descriptor) in &file.watchers {
            self.epoll(*epoll).into_iter().for_each(|epoll| epoll.remove((id, *descriptor)));
        }
        Some(file)
    }

    pub(crate) fn get(&self, process: ProcessId, descriptor: u32) -> Option<FileId> {
        self.tables.get(&process)?.get(&descriptor).copied()
    }

    /// Hands a reference to a descriptor, or clears it. Returns the reference that it has held.
    pub(super) fn set(
        &mut self,
        process: ProcessId,
        descriptor: u32,
        file: Option<FileId>,
    ) -> Option<FileId> {
        let table = self.tables.entry(process).or_default();
        match file {
            Some(file) => table.insert(descriptor, file),
            None => table.remove(&descriptor),
        }
    }

    pub(crate) fn numbers(&self, process: ProcessId) -> Vec<u32> {
        self.tables.get(&process).into_iter().flat_map(BTreeMap::keys).copied().collect()
    }

    pub(super) fn fork(&mut self, parent: ProcessId, child: ProcessId) {
        let table = self.tables.get(&parent).cloned().unwrap_or_default();
        table.values().for_each(|file| self.retain(*file));
        self.tables.insert(child, table);
    }

    /// Clears all descriptors of a process, and returns their references.
    pub(super) fn take_all(&mut self, process: ProcessId) -> Vec<FileId> {
        self.tables.remove(&process).unwrap_or_default().into_values().collect()
    }

    /// The `signalfd`s of a process.
    pub(super) fn signal_files(&self, of: ProcessId) -> Vec<FileId> {
        let files = self.tables.get(&of).into_iter().flat_map(BTreeMap::values).copied();
        files.filter(|id| matches!(self[*id].kind, FileKind::Signals(_))).collect()
    }

    pub(crate) fn epoll(&mut self, id: FileId) -> Option<&mut Epoll> {
        match &mut self.files.get_mut(&id)?.kind {
            FileKind::Epoll(epoll) => Some(epoll),
            _ => None,
        }
    }

    pub(super) fn watch(&mut self, epoll: FileId, key: Key, interest: Interest) {
        if self.epoll(epoll).is_some_and(|epoll| epoll.set(key, interest)) {
            self.files[key.0].watchers.push((epoll, key.1));
        }
    }

    pub(crate) fn unwatch(&mut self, epoll: FileId, key: Key) {
        self.epoll(epoll).into_iter().for_each(|epoll| epoll.remove(key));
        self.files[key.0].watchers.retain(|watcher| *watcher != (epoll, key.1));
    }

    /// Whether events of `file` reach `epoll`, or both are the same.
    pub(crate) fn watches(&self, epoll: FileId, file: FileId) -> bool {
        let watchers = self.files.get(&file).map_or(&[][..], |file| &file.watchers);
        epoll == file || watchers.iter().any(|(watcher, _)| self.watches(epoll, *watcher))
    }

    /// Notes that these events of a file may be ready. Calls `wake` with it, and with each epoll
    /// that they reach.
    pub(super) fn notify(&mut self, file: FileId, events: Events, wake: &mut impl FnMut(FileId)) {
        wake(file);
        let watchers = self.files.get(&file).map(|file| file.watchers.clone()).unwrap_or_default();
        for (epoll, descriptor) in watchers {
            self.notify_epoll(epoll, (file, descriptor), with_synonyms(events), wake);
        }
    }

    pub(super) fn notify_epoll(
        &mut self,
        epoll: FileId,
        key: Key,
        events: Events,
        wake: &mut impl FnMut(FileId),
    ) {
        if self.epoll(epoll).is_some_and(|epoll| epoll.add_candidate(key, events)) {
            self.notify(epoll, libc::EPOLLIN, wake);
        }
    }
}

impl Index<FileId> for Descriptors {
    type Output = OpenFile;

    fn index(&self, id: FileId) -> &OpenFile {
        &self.files[id]
    }
}

impl IndexMut<FileId> for Descriptors {
    fn index_mut(&mut self, id: FileId) -> &mut OpenFile {
        &mut self.files[id]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FILE: FileId = FileId(1);

    fn with_socket() -> Descriptors {
        let mut descriptors = Descriptors::default();
        descriptors.add_file(FILE, NodeId(0), FileKind::Socket, OFlag::O_RDWR);
        descriptors
    }

    #[test]
    fn a_file_stays_open_while_a_child_has_it() {
        let (mut descriptors, parent, child) = (with_socket(), ProcessId(1), ProcessId(2));
        descriptors.set(parent, 3, Some(FILE));
        descriptors.fork(parent, child);
        assert_eq!(descriptors.set(parent, 3, None), Some(FILE));
        assert!(descriptors.release(FILE).is_none());
        assert_eq!(descriptors.take_all(child), [FILE]);
        assert!(descriptors.release(FILE).is_some());
    }

    #[test]
    fn an_event_reaches_the_epolls_that_want_it_also_through_others() {
        let (mut descriptors, inner, outer) = (with_socket(), FileId(2), FileId(3));
        for (epoll, watched) in [(inner, FILE), (outer, inner)] {
            descriptors.add_file(
                epoll,
                NodeId(0),
                FileKind::Epoll(Epoll::default()),
                OFlag::O_RDWR,
            );
            descriptors.watch(epoll, (watched, 0), Interest { events: libc::EPOLLIN, data: 0 });
        }
        let mut woken = Vec::new();
        for events in [libc::EPOLLOUT, libc::EPOLLIN] {
            descriptors.notify(FILE, events, &mut |file| woken.push(file));
        }
        assert_eq!(woken, [FILE, FILE, inner, outer]);
        assert!(descriptors.watches(outer, FILE) && !descriptors.watches(FILE, outer));
    }
}
