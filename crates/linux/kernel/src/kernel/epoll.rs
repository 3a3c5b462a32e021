//! `epoll`. As in Linux, an event puts an interest on a list, and a wait looks only at that list.

use std::collections::{BTreeMap, VecDeque};

use nix::libc::{self, EPOLLERR, EPOLLHUP, EPOLLIN, EPOLLOUT};

use super::ids::FileId;

/// A set of the events of `poll` and `epoll`.
pub(crate) type Events = i32;

/// The events that are reported even if they were not requested.
pub(crate) const ALWAYS_REPORTED_EVENTS: Events = EPOLLERR | EPOLLHUP;

#[derive(Clone, Debug, Default)]
pub(crate) struct Epoll {
    interests: BTreeMap<Key, Interest>,
    /// The interests that may be ready.
    candidates: VecDeque<Key>,
}

/// A file, and the descriptor by which it was added.
pub(crate) type Key = (FileId, u32);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Interest {
    /// 0 after the event of a one-shot interest.
    pub(crate) events: Events,
    pub(crate) data: u64,
}

impl Epoll {
    pub(crate) fn contains(&self, key: Key) -> bool {
        self.interests.contains_key(&key)
    }

    /// Those whose events would end a wait.
    pub(crate) fn files(&self) -> impl Iterator<Item = FileId> {
        self.interests.iter().filter(|(_, it)| it.events != 0).map(|((file, _), _)| *file)
    }

    /// Returns whether the interest is new.
    pub(super) fn set(&mut self, key: Key, mut interest: Interest) -> bool {
        interest.events |= ALWAYS_REPORTED_EVENTS;
        self.interests.insert(key, interest).is_none()
    }

    pub(super) fn remove(&mut self, key: Key) {
        self.interests.remove(&key);
    }

    /// Notes that these events may be ready. Returns whether there is an interest in them.
    pub(super) fn add_candidate(&mut self, key: Key, events: Events) -> bool {
        let is_wanted = self.interests.get(&key).is_some_and(|it| it.events & events != 0);
        if is_wanted && !self.candidates.contains(&key) {
            self.candidates.push_back(key);
        }
        is_wanted
    }

    /// The interests that are ready, each with those of its events that are.
    pub(super) fn ready(
        &self,
        readiness: impl Fn(FileId) -> Events,
    ) -> impl Iterator<Item = Interest> {
        self.candidates.iter().filter_map(move |key| {
            let interest = self.interests.get(key)?;
            let events = readiness(key.0) & interest.events;
            (events != 0).then_some(Interest { events, ..*interest })
        })
    }

    /// Takes up to `limit` of those.
    pub(super) fn take_ready(
        &mut self,
        limit: usize,
        readiness: impl Fn(FileId) -> Events,
    ) -> Vec<Interest> {
        let mut ready = Vec::new();
        for _ in 0..self.candidates.len() {
            if ready.len() == limit {
                break;
            }
            let Some(key) = self.candidates.pop_front() else { break };
            let Some(interest) = self.interests.get_mut(&key) else { continue };
            let events = readiness(key.0) & interest.events;
            if events == 0 {
                continue;
            }
            ready.push(Interest { events, ..*interest });
            if interest.events & libc::EPOLLONESHOT != 0 {
                interest.events = 0;
            } else if interest.events & libc::EPOLLET == 0 {
                self.candidates.push_back(key);
            }
        }
        ready
    }
}

/// Adds the events that mean the same as `EPOLLIN` and `EPOLLOUT`.
pub(super) fn with_synonyms(events: Events) -> Events {
    let synonym = |event, other| if events & event != 0 { other } else { 0 };
    events | synonym(EPOLLIN, libc::EPOLLRDNORM) | synonym(EPOLLOUT, libc::EPOLLWRNORM)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_that_stays_ready_is_reported_as_its_mode_says() {
        let reports = |mode| {
            let (mut epoll, key) = (Epoll::default(), (FileId(1), 5));
            epoll.set(key, Interest { events: EPOLLIN | mode, data: 9 });
            [true, false, true].map(|has_event| {
                if has_event {
                    epoll.add_candidate(key, EPOLLIN);
                }
                epoll.take_ready(8, |_| EPOLLIN | EPOLLOUT).len()
            })
        };
        assert_eq!(reports(0), [1, 1, 1]);
        assert_eq!(reports(libc::EPOLLET), [1, 0, 1]);
        assert_eq!(reports(libc::EPOLLONESHOT), [1, 0, 0]);
    }

    #[test]
    fn ready_files_take_turns() {
        let mut epoll = Epoll::default();
        for file in 0..3 {
            epoll.set((FileId(file), file), Interest { events: EPOLLIN, data: file.into() });
            epoll.add_candidate((FileId(file), file), EPOLLIN);
        }
        let turns = [(); 4].map(|()| epoll.take_ready(1, |_| EPOLLIN)[0].data);
        assert_eq!(turns, [0, 1, 2, 0]);
    }
}
