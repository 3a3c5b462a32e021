//! Pipes. As in Linux, one holds a number of pages, however little is in each.

use nix::errno::Errno;
use nix::fcntl::OFlag;
use nix::libc::{EPOLLERR, EPOLLHUP, EPOLLIN, EPOLLOUT};
use quorate_world::NodeId;

use super::Network;
use super::address::Family;
use super::queue::{Envelope, Message, Queue};
use super::socket::{ALL_EVENTS, Protocol};
use crate::kernel::epoll::Events;
use crate::kernel::ids::FileId;
use crate::kernel::world::World;

/// Linux keeps a pipe's bytes in buffers of one page.
const BUFFER_BYTES: usize = crate::PAGE_BYTES as usize;
/// The size of a new pipe, and the largest that an ordinary user can ask for.
pub(crate) const PIPE_BYTES: usize = 64 << 10;
const MAX_PIPE_BYTES: usize = 1 << 20;

pub(super) type PipeId = u32;

#[derive(Clone, Debug)]
pub(super) struct Pipe {
    pub(super) queue: Queue,
    pages: usize,
    pub(super) readers: Vec<FileId>,
    pub(super) writers: Vec<FileId>,
    /// The ends of a named pipe whose other side has not been open since they were.
    unmet: Vec<FileId>,
}

impl Pipe {
    fn free_pages(&self) -> usize {
        self.pages.saturating_sub(self.queue.messages.len())
    }

    /// How many bytes of a write go into the last page: all that do not fill pages, or none.
    fn merged_len(&self, len: usize) -> usize {
        let fits = |last: &Message| last.bytes.len() + len % BUFFER_BYTES <= BUFFER_BYTES;
        let last = self.queue.messages.back().filter(|last| last.can_grow && fits(last));
        last.map_or(0, |_| len % BUFFER_BYTES)
    }

    pub(super) fn space_for(&self, len: usize) -> usize {
        self.merged_len(len) + self.free_pages() * BUFFER_BYTES
    }

    pub(super) fn readiness(&self, id: FileId) -> Events {
        let event = |holds: bool, event: Events| if holds { event } else { 0 };
        let read = event(!self.queue.is_empty(), EPOLLIN)
            | event(self.writers.is_empty() && !self.unmet.contains(&id), EPOLLHUP);
        let write =
            event(self.free_pages() > 0, EPOLLOUT) | event(self.readers.is_empty(), EPOLLERR);
        event(self.readers.contains(&id), read) | event(self.writers.contains(&id), write)
    }
}

impl Network {
    /// Makes a pipe. Returns the end for reading, and the end for writing.
    pub(crate) fn add_pipe(&mut self, world: &mut World, node: NodeId) -> [FileId; 2] {
        let pipe = world.new_id();
        let ends = [OFlag::O_RDONLY, OFlag::O_WRONLY]
            .map(|access| self.open_pipe(world, node, pipe, access));
        // Unlike with a named pipe, nobody waits for the second end.
        self.notifications.retain(|(end, _)| *end != ends[0]);
        ends
    }

    /// Adds an end to the pipe with this number. A pipe exists as long as it has an end.
    pub(crate) fn open_pipe(
        &mut self,
        world: &mut World,
        node: NodeId,
        pipe: PipeId,
        access: OFlag,
    ) -> FileId {
        let id = self.add_socket(world, node, Family::Unix, Protocol::Pipe { pipe, access });
        let (queue, pages) = (Queue::default(), PIPE_BYTES / BUFFER_BYTES);
        let new =
            Pipe { queue, pages, readers: Vec::new(), writers: Vec::new(), unmet: Vec::new() };
        let pipe = self.pipes.entry(pipe).or_insert(new);
        pipe.readers.extend((access != OFlag::O_WRONLY).then_some(id));
        pipe.writers.extend((access != OFlag::O_RDONLY).then_some(id));
        if pipe.readers.is_empty() || pipe.writers.is_empty() {
            pipe.unmet.push(id);
        } else {
            self.notifications.extend(pipe.unmet.drain(..).map(|end| (end, 0)));
        }
        id
    }

    /// Adds an end to the pipe of another, if that is one. It does not wait for a partner.
    pub(crate) fn reopen_pipe(
        &mut self,
        world: &mut World,
        old: FileId,
        access: OFlag,
    ) -> Option<FileId> {
        let pipe = self.pipe_of(old)?;
        let new = self.open_pipe(world, self[old].node, pipe, access);
        self.pipes[pipe].unmet.retain(|end| *end != new);
        Some(new)
    }

    pub(crate) fn has_pipe_reader(&self, pipe: PipeId) -> bool {
        self.pipes.get(&pipe).is_some_and(|pipe| !pipe.readers.is_empty())
    }

    pub(crate) fn has_met_partner(&self, end: FileId) -> bool {
        self.pipe_of(end).is_none_or(|pipe| !self.pipes[pipe].unmet.contains(&end))
    }

    /// The pipe of which this is an end.
    pub(crate) fn pipe_of(&self, id: FileId) -> Option<PipeId> {
        if let Protocol::Pipe { pipe, .. } = self[id].protocol { Some(pipe) } else { None }
    }

    pub(crate) fn pipe_size(&self, pipe: PipeId) -> usize {
        self.pipes[pipe].pages * BUFFER_BYTES
    }

    pub(crate) fn resize_pipe(&mut self, id: PipeId, bytes: u32) -> Result<(), Errno> {
        let bytes = bytes.checked_next_power_of_two().ok_or(Errno::EINVAL)? as usize;
        let (pipe, pages) = (&mut self.pipes[id], bytes.div_ceil(BUFFER_BYTES));
        if bytes > MAX_PIPE_BYTES {
            return Err(Errno::EPERM);
        } else if pages < pipe.queue.messages.len() {
            return Err(Errno::EBUSY);
        }
        pipe.pages = pages;
        self.notify_writers(id);
        Ok(())
    }

    pub(super) fn write_pipe(&mut self, id: PipeId, bytes: &[u8], is_packet: bool) {
        let pipe = &mut self.pipes[id];
        let (merged, rest) = bytes.split_at(pipe.merged_len(bytes.len()));
        pipe.queue.messages.back_mut().into_iter().for_each(|last| last.bytes.extend(merged));
        pipe.queue.bytes += merged.len();
        for page in rest.chunks(BUFFER_BYTES) {
            let page = Message::new(page.to_vec(), Envelope { is_packet, ..Envelope::default() });
            pipe.queue.push(Message { can_grow: !is_packet, ..page });
        }
        self.notify_readers(id);
    }

    /// How many bytes `splice` can put into a pipe. It adds none to a page that is there.
    pub(crate) fn space_to_splice(&self, id: PipeId) -> usize {
        self.pipes[id].space_for(0)
    }

    pub(crate) fn splice_into_pipe(&mut self, id: PipeId, bytes: &[u8]) {
        for page in bytes.chunks(BUFFER_BYTES) {
            self.pipes[id].queue.push(Message::new(page.to_vec(), Envelope::default()));
        }
        self.notify_readers(id);
    }

    /// Moves or copies pages with up to `limit` bytes. Returns the number of bytes.
    pub(crate) fn splice_pipes(
        &mut self,
        [from, to]: [PipeId; 2],
        limit: usize,
        is_copy: bool,
    ) -> usize {
        let (mut pages, mut len) = (Vec::new(), 0);
        for page in self.pipes[from].queue.messages.iter().take(self.pipes[to].free_pages()) {
            let (mut page, taken) = (page.clone(), page.unread().len().min(limit - len));
            page.can_grow &= !is_copy && taken == page.unread().len();
            page.bytes.truncate(page.start + taken);
            pages.extend((taken > 0).then_some(page));
            len += taken;
        }
        pages.into_iter().for_each(|page| self.pipes[to].queue.push(page));
        self.notify_readers(to);
        if !is_copy {
            self.read_pipe(from, len);
        }
        len
    }

    pub(super) fn read_pipe(&mut self, id: PipeId, len: usize) {
        let was_full = self.pipes[id].free_pages() == 0;
        self.pipes[id].queue.consume(len);
        if was_full {
            self.notify_writers(id);
        }
    }

    pub(super) fn close_pipe(&mut self, id: PipeId, end: FileId) {
        let Pipe { readers, writers, unmet, .. } = &mut self.pipes[id];
        unmet.retain(|it| *it != end);
        readers.retain(|it| *it != end);
        writers.retain(|it| *it != end);
        if readers.is_empty() != writers.is_empty() {
            self.notifications.extend(readers.iter().chain(&*writers).map(|it| (*it, ALL_EVENTS)));
        } else if readers.is_empty() {
            self.pipes.remove(&id);
        }
    }

    fn notify_readers(&mut self, id: PipeId) {
        self.notifications.extend(self.pipes[id].readers.iter().map(|it| (*it, EPOLLIN)));
    }

    fn notify_writers(&mut self, id: PipeId) {
        self.notifications.extend(self.pipes[id].writers.iter().map(|it| (*it, EPOLLOUT)));
    }
}
