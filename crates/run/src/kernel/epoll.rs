//! `epoll`. As in Linux, an event puts an interest on a list, and a wait looks only at that list.

use std::collections::{BTreeMap, VecDeque};

use nix::errno::Errno;
use nix::libc;

use super::Kernel;
use super::descriptors::{FileId, FileKind};
use super::poll::{ALWAYS_REPORTED_EVENTS, with_synonyms};
use super::scheduler::WaitKey;
use super::syscall_result::{Answer, Call, fail, require};

/// An `epoll_event` is packed.
const EVENT_BYTES: usize = 12;

#[derive(Debug, Default)]
pub(super) struct Epoll {
    interests: BTreeMap<Key, Interest>,
    /// The interests that may be ready.
    candidates: VecDeque<Key>,
}

/// A file, and the descriptor by which it was added.
type Key = (FileId, u32);

#[derive(Clone, Copy, Debug)]
struct Interest {
    /// 0 after the event of a one-shot interest.
    events: i32,
    data: [u8; 8],
}

/// An epoll that has an interest in a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Watcher {
    epoll: FileId,
    descriptor: u32,
}

impl Kernel {
    fn epoll(&mut self, id: FileId) -> Option<&mut Epoll> {
        match &mut self.files.get_mut(&id)?.kind {
            FileKind::Epoll(epoll) => Some(epoll),
            _ => None,
        }
    }

    /// Notifies a file's waiters that these events may be ready.
    pub(super) fn notify(&mut self, file: FileId, events: i32) {
        self.wake_all(WaitKey::File(file));
        for watcher in self.files[file].watchers.clone() {
            self.add_candidate(watcher.epoll, (file, watcher.descriptor), with_synonyms(events));
        }
    }

    fn add_candidate(&mut self, id: FileId, key: Key, events: i32) {
        let Some(epoll) = self.epoll(id) else { return };
        if epoll.interests.get(&key).is_some_and(|interest| interest.events & events != 0) {
            if !epoll.candidates.contains(&key) {
                epoll.candidates.push_back(key);
            }
            self.notify(id, libc::EPOLLIN);
        }
    }

    /// Removes all interests in a file.
    pub(super) fn unwatch(&mut self, file: FileId) {
        for watcher in std::mem::take(&mut self.files[file].watchers) {
            self.epoll(watcher.epoll)
                .map(|epoll| epoll.interests.remove(&(file, watcher.descriptor)));
        }
    }

    pub(super) fn has_ready_interest(&self, epoll: &Epoll) -> bool {
        let is_ready = |key: &Key| {
            epoll.interests.get(key).is_some_and(|it| self.readiness(key.0) & it.events != 0)
        };
        epoll.candidates.iter().any(is_ready)
    }

    pub(super) fn epoll_create(&mut self, call: Call, flags: u64) -> Answer {
        Ok(self.open_file(call, FileKind::Epoll(Epoll::default()), flags | libc::O_RDWR as u64)?.0)
    }

    pub(super) fn epoll_ctl(
        &mut self,
        call: Call,
        [epoll, operation, descriptor, event]: [u64; 4],
    ) -> Answer {
        let (id, operation) = (self.file(call, epoll)?, operation as i32);
        let Ok(file) = self.file(call, descriptor) else {
            return fail(if self.is_open(call.thread, descriptor as u32) {
                Errno::EPERM
            } else {
                Errno::EBADF
            });
        };
        require(!matches!(self.files[file].kind, FileKind::Inode(_)), Errno::EPERM)?;
        require(!self.watches(file, id), Errno::ELOOP)?;
        let (key, watcher) =
            ((file, descriptor as u32), Watcher { epoll: id, descriptor: descriptor as u32 });
        let interests = &mut self.epoll(id).ok_or(Errno::EINVAL)?.interests;
        match (operation, interests.contains_key(&key)) {
            (libc::EPOLL_CTL_ADD, true) => return fail(Errno::EEXIST),
            (libc::EPOLL_CTL_MOD | libc::EPOLL_CTL_DEL, false) => return fail(Errno::ENOENT),
            (libc::EPOLL_CTL_DEL, true) => {
                interests.remove(&key);
                self.files[file].watchers.retain(|other| *other != watcher);
                return Ok(0);
            }
            (libc::EPOLL_CTL_ADD | libc::EPOLL_CTL_MOD, _) => {}
            _ => return fail(Errno::EINVAL),
        }
        let mut bytes = [0; EVENT_BYTES];
        call.memory.read_into(event, &mut bytes)?;
        let [a, b, c, d, data @ ..] = bytes;
        let interest =
            Interest { events: i32::from_le_bytes([a, b, c, d]) | ALWAYS_REPORTED_EVENTS, data };
        if interests.insert(key, interest).is_none() {
            self.files[file].watchers.push(watcher);
        }
        self.add_candidate(id, key, self.readiness(file));
        Ok(0)
    }

    /// Whether events of `file` reach `epoll`, or both are the same.
    fn watches(&self, epoll: FileId, file: FileId) -> bool {
        let watchers = self.files.get(&file).map_or(&[][..], |file| &file.watchers);
        epoll == file || watchers.iter().any(|watcher| self.watches(epoll, watcher.epoll))
    }

    pub(super) fn epoll_wait(
        &mut self,
        call: Call,
        [epoll, address, limit]: [u64; 3],
        timeout: Option<u64>,
    ) -> Answer {
        let (id, limit) = (self.file(call, epoll)?, limit as i32);
        require(limit > 0, Errno::EINVAL)?;
        self.set_timeout(call, timeout);
        let mut epoll = std::mem::take(self.epoll(id).ok_or(Errno::EINVAL)?);
        let (mut told, mut count) = (Vec::new(), 0);
        for _ in 0..epoll.candidates.len() {
            let Some(key) = epoll.candidates.pop_front() else { break };
            let Some(interest) = epoll.interests.get_mut(&key) else { continue };
            let events = self.readiness(key.0) & interest.events;
            if events == 0 {
                continue;
            }
            told.extend(events.to_le_bytes().into_iter().chain(interest.data));
            if interest.events & libc::EPOLLONESHOT != 0 {
                interest.events = 0;
            } else if interest.events & libc::EPOLLET == 0 {
                epoll.candidates.push_back(key);
            }
            count += 1;
            if count == limit {
                break;
            }
        }
        self.files[id].kind = FileKind::Epoll(epoll);
        if count == 0 {
            self.block_or_time_out(call, &[WaitKey::File(id)])?;
        }
        call.memory.write(address, &told)?;
        Ok(count as u64)
    }
}
