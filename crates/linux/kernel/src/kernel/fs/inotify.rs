//! The watches of `inotify`, and the events that wait to be read.

use std::collections::{BTreeMap, VecDeque};
use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt as _;

use nix::errno::Errno;
use nix::libc::{
    IN_ALL_EVENTS, IN_DELETE_SELF, IN_EXCL_UNLINK, IN_IGNORED, IN_MASK_ADD, IN_MASK_CREATE,
    IN_ONESHOT, IN_Q_OVERFLOW,
};

use crate::kernel::ids::{FileId, IdMap};

/// Linux's default.
const MAX_QUEUED_EVENTS: usize = 16_384;
const HEADER_BYTES: usize = 16;

/// A machine's instances. They know files by the numbers of their inodes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Inotify {
    instances: IdMap<FileId, Instance>,
    watches: BTreeMap<(u64, FileId), Watch>,
    last_cookie: u32,
    /// The instances with new events of which their waiters do not know yet.
    pub(in crate::kernel) ready: Vec<FileId>,
}

#[derive(Clone, Debug, Default)]
struct Instance {
    /// The inode of each watch descriptor.
    inodes: BTreeMap<i32, u64>,
    last_descriptor: i32,
    queue: VecDeque<(i32, InotifyEvent)>,
}

#[derive(Clone, Copy, Debug)]
struct Watch {
    descriptor: i32,
    mask: u32,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct InotifyEvent {
    pub(super) mask: u32,
    /// The two events of a rename have the same one.
    pub(super) cookie: u32,
    /// Empty if the event is about the watched file itself.
    pub(super) name: OsString,
}

impl InotifyEvent {
    pub(super) fn new(mask: u32, name: &OsStr) -> InotifyEvent {
        InotifyEvent { mask, cookie: 0, name: name.to_owned() }
    }

    pub(super) fn of_self(mask: u32) -> InotifyEvent {
        InotifyEvent { mask, ..InotifyEvent::default() }
    }

    fn len(&self) -> usize {
        let terminated = self.name.len() + usize::from(!self.name.is_empty());
        HEADER_BYTES + terminated.next_multiple_of(HEADER_BYTES)
    }

    /// As an `inotify_event`.
    fn encode(&self, descriptor: i32) -> Vec<u8> {
        let header =
            [descriptor as u32, self.mask, self.cookie, (self.len() - HEADER_BYTES) as u32];
        let mut bytes =
            [header.map(u32::to_le_bytes).as_flattened(), self.name.as_bytes()].concat();
        bytes.resize(self.len(), 0);
        bytes
    }
}

impl Inotify {
    /// Returns the watch descriptor.
    pub(crate) fn add_watch(&mut self, file: FileId, inode: u64, mask: u32) -> Result<i32, Errno> {
        if let Some(watch) = self.watches.get_mut(&(inode, file)) {
            if mask & IN_MASK_CREATE != 0 {
                return Err(Errno::EEXIST);
            }
            watch.mask = if mask & IN_MASK_ADD == 0 { mask } else { watch.mask | mask };
            return Ok(watch.descriptor);
        }
        let instance = self.instances.entry(file).or_default();
        instance.last_descriptor += 1;
        let descriptor = instance.last_descriptor;
        instance.inodes.insert(descriptor, inode);
        self.watches.insert((inode, file), Watch { descriptor, mask });
        Ok(descriptor)
    }

    pub(crate) fn remove_watch(&mut self, file: FileId, descriptor: i32) -> Result<(), Errno> {
        let inode = self.instances.get_mut(&file).and_then(|it| it.inodes.remove(&descriptor));
        self.watches.remove(&(inode.ok_or(Errno::EINVAL)?, file));
        self.push(file, descriptor, InotifyEvent::of_self(IN_IGNORED));
        Ok(())
    }

    pub(in crate::kernel) fn close(&mut self, file: FileId) {
        for inode in self.instances.remove(&file).unwrap_or_default().inodes.into_values() {
            self.watches.remove(&(inode, file));
        }
        self.ready.retain(|it| *it != file);
    }

    pub(crate) fn has_events(&self, file: FileId) -> bool {
        self.instances.get(&file).is_some_and(|instance| !instance.queue.is_empty())
    }

    pub(crate) fn unread_bytes(&self, file: FileId) -> usize {
        self.instances.get(&file).map_or(0, |it| it.queue.iter().map(|(_, it)| it.len()).sum())
    }

    /// The events that fit into `len` bytes, or `None` if there is no event.
    pub(crate) fn read(&mut self, file: FileId, len: usize) -> Result<Option<Vec<u8>>, Errno> {
        let Some(Instance { queue, .. }) = self.instances.get_mut(&file) else { return Ok(None) };
        let mut bytes = Vec::new();
        while let Some((descriptor, event)) =
            queue.front().filter(|it| bytes.len() + it.1.len() <= len)
        {
            bytes.extend(event.encode(*descriptor));
            queue.pop_front();
        }
        match (bytes.is_empty(), queue.is_empty()) {
            (true, false) => Err(Errno::EINVAL),
            (is_empty, _) => Ok((!is_empty).then_some(bytes)),
        }
    }

    pub(super) fn is_idle(&self) -> bool {
        self.watches.is_empty()
    }

    pub(super) fn next_cookie(&mut self) -> u32 {
        self.last_cookie = self.last_cookie.wrapping_add(1);
        self.last_cookie
    }

    /// Gives an event to the watches of an inode. A watch may exclude those of removed files.
    pub(super) fn send(&mut self, inode: u64, event: &InotifyEvent, is_of_removed_file: bool) {
        let watches = self.watches.range((inode, FileId(0))..=(inode, FileId(u32::MAX)));
        for (file, watch) in Vec::from_iter(watches.map(|((_, file), watch)| (*file, *watch))) {
            let is_excluded = is_of_removed_file && watch.mask & IN_EXCL_UNLINK != 0;
            let is_wanted = watch.mask & event.mask & IN_ALL_EVENTS != 0 && !is_excluded;
            if is_wanted {
                self.push(file, watch.descriptor, event.clone());
            }
            if event.mask == IN_DELETE_SELF || is_wanted && watch.mask & IN_ONESHOT != 0 {
                _ = self.remove_watch(file, watch.descriptor);
            }
        }
    }

    fn push(&mut self, file: FileId, descriptor: i32, event: InotifyEvent) {
        let queue = &mut self.instances[file].queue;
        let is_full = queue.len() >= MAX_QUEUED_EVENTS;
        let new =
            if is_full { (-1, InotifyEvent::of_self(IN_Q_OVERFLOW)) } else { (descriptor, event) };
        // Linux merges an event with the last one, and does not compare their cookies.
        let is_same = |(descriptor, last): &(i32, InotifyEvent)| {
            (*descriptor, last.mask, &last.name) == (new.0, new.1.mask, &new.1.name)
        };
        if !queue.back().is_some_and(is_same) {
            queue.push_back(new);
            self.ready.push(file);
        }
    }
}

#[cfg(test)]
mod tests {
    use nix::libc::IN_CREATE;

    use super::*;

    #[test]
    fn a_full_queue_ends_with_one_event_that_says_so() {
        let (mut inotify, file) = (Inotify::default(), FileId(1));
        inotify.add_watch(file, 7, IN_CREATE).unwrap();
        for name in 0..MAX_QUEUED_EVENTS + 5 {
            inotify.send(7, &InotifyEvent::new(IN_CREATE, name.to_string().as_ref()), false);
        }
        let bytes = inotify.read(file, usize::MAX).unwrap().unwrap();
        assert_eq!(
            bytes[32 * MAX_QUEUED_EVENTS..],
            InotifyEvent::of_self(IN_Q_OVERFLOW).encode(-1)
        );
    }
}
