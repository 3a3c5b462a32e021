//! Which events of `inotify` the uses of files and the changes of names cause.

use nix::libc::{
    IN_ATTRIB, IN_CREATE, IN_DELETE, IN_DELETE_SELF, IN_ISDIR, IN_MOVE_SELF, IN_MOVED_FROM,
    IN_MOVED_TO,
};

use super::inode::InodeId;
use super::inotify::InotifyEvent;
use super::paths::Entry;
use super::tree::Tree;

impl Tree {
    fn directory_bit(&self, inode: InodeId) -> u32 {
        if self[inode].is_directory() { IN_ISDIR } else { 0 }
    }

    /// Reports a use of a file to the watches of its directory, and to its own. Of several names
    /// only the first one is reported.
    pub(in crate::kernel) fn report_use(&mut self, id: InodeId, mask: u32) {
        if self.inotify.is_idle() {
            return;
        }
        let (inode, mask) = (&self[id], mask | self.directory_bit(id));
        let (number, is_removed) = (inode.number, inode.is_removed());
        let name = inode.names.first().map(|(_, name)| name.as_os_str());
        let event =
            InotifyEvent::new(mask, name.or(inode.last_path.file_name()).unwrap_or_default());
        let is_excludable = is_removed && mask & IN_ATTRIB == 0;
        if let Some(directory) = self.parent(id) {
            self.inotify.send(self[directory].number, &event, is_excludable);
        }
        self.inotify.send(number, &InotifyEvent::of_self(mask), is_excludable);
    }

    fn report_to_self(&mut self, id: InodeId, mask: u32) {
        self.inotify.send(self[id].number, &InotifyEvent::of_self(mask), false);
    }

    fn report_to_directory(&mut self, entry: &Entry, inode: InodeId, mask: u32, cookie: u32) {
        let event = InotifyEvent {
            cookie,
            ..InotifyEvent::new(mask | self.directory_bit(inode), entry.name())
        };
        if let Some(directory) = entry.directory {
            self.inotify.send(self[directory].number, &event, false);
        }
    }

    /// The number of a file's links has changed.
    pub(super) fn report_links(&mut self, id: InodeId) {
        self.report_to_self(id, IN_ATTRIB | self.directory_bit(id));
    }

    pub(super) fn report_creation(&mut self, entry: &Entry, inode: InodeId) {
        self.report_to_directory(entry, inode, IN_CREATE, 0);
    }

    pub(super) fn report_removal(&mut self, entry: &Entry, inode: InodeId) {
        if !self[inode].is_directory() {
            self.report_links(inode);
        }
        self.report_if_gone(inode);
        self.report_to_directory(entry, inode, IN_DELETE, 0);
    }

    pub(super) fn report_rename(&mut self, old: &Entry, new: &Entry, is_exchange: bool) {
        let replaced = new.node.filter(|_| !is_exchange);
        for (from, to) in [(old, new)].into_iter().chain(is_exchange.then_some((new, old))) {
            let (Some(moved), cookie) = (from.node, self.inotify.next_cookie()) else { continue };
            self.report_to_directory(from, moved, IN_MOVED_FROM, cookie);
            self.report_to_directory(to, moved, IN_MOVED_TO, cookie);
            replaced.into_iter().for_each(|replaced| self.report_links(replaced));
            self.report_to_self(moved, IN_MOVE_SELF);
        }
        replaced.into_iter().for_each(|replaced| self.report_if_gone(replaced));
    }

    /// A file is gone when it has no name, and no process uses it.
    pub(super) fn report_if_gone(&mut self, id: InodeId) {
        if self[id].is_removed() && self[id].uses == 0 {
            self.report_to_self(id, IN_DELETE_SELF);
        }
    }
}
