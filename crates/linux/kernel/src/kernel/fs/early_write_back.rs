//! Write-backs that a call begins without a sync, as a rename over another file does on ext4.
//!
//! Such a write-back takes time, and a commit of the journal does not wait for it. ext4, with its
//! default `dioread_nolock`, records the new length at once, with blocks that read as zeros. Only when
//! the device has answered do the data, and on XFS the length, enter the journal. Here that is at the
//! next full second, or when a call waits for these pages.
//!
//! # Limits
//!
//! When Linux writes an old file back by itself, a commit at that very moment can leave an append
//! as zeros too. The model has that only for the write-backs that a program begins.

use std::mem;
use std::ops::Range;

use super::Storage;
use super::inode::InodeId;
use super::pages::touched_pages;
use super::stored::{FileChange, WriteBack};
use crate::PAGE_BYTES;

impl Storage {
    /// Begins to write some bytes of a file. Nothing is durable by that.
    pub(crate) fn start_write_back(&mut self, id: InodeId, bytes: &Range<u64>) {
        self.submit(id, bytes, Self::put_in_flight);
    }

    /// Writes some bytes of a file, so that the next commit of the journal includes them.
    pub(crate) fn write_and_wait(&mut self, id: InodeId, bytes: &Range<u64>) {
        self.wait_for_write_back(id, bytes);
        self.submit(id, bytes, Self::place);
    }

    /// Ends the file's write-back, if it has any of these bytes.
    pub(crate) fn wait_for_write_back(&mut self, id: InodeId, bytes: &Range<u64>) {
        let Some(file) = self.tree.file(id) else { return };
        if file.stored.in_flight.pages.range(touched_pages(bytes)).next().is_none() {
            return;
        }
        let written = mem::take(&mut file.stored.in_flight);
        let changed = written.pages.iter().filter(|(it, page)| file.cache.page(**it) != *page);
        let changed = Vec::from_iter(changed.map(|(number, _)| *number));
        self.place(id, written);
        // The pages that were written supersede all earlier writes, also those made meanwhile.
        self.mark_dirty(id, changed);
    }

    /// Hands on the dirty pages in these bytes that need a place, or on XFS a greater length.
    fn submit(
        &mut self,
        id: InodeId,
        bytes: &Range<u64>,
        write: fn(&mut Storage, InodeId, WriteBack),
    ) {
        if !self.tree.journal(id).is_ordered() || !self.tree[id].is_on_disk {
            return;
        }
        let is_xfs = self.tree.journal(id).is_xfs();
        self.find_stores(id, bytes);
        let Some(file) = self.tree.file(id) else { return };
        let zeroed = Vec::from_iter(file.stored.partly_zeroed.range(touched_pages(bytes)).copied());
        file.stored.partly_zeroed.retain(|number| !zeroed.contains(number));
        let zeroed = Vec::from_iter(zeroed.into_iter().filter(|it| file.cache.contains_key(it)));
        // XFS records the length of an append only now, also within the old last page.
        let lengthens =
            |page: u64| file.len().min((page + 1) * PAGE_BYTES) > file.stored.recorded_len;
        let delayed = file.stored.dirty_pages(bytes).into_iter();
        let delayed =
            delayed.filter(|it| !file.stored.is_placed(*it) || (is_xfs && lengthens(*it)));
        let pages =
            Vec::from_iter(delayed.filter_map(|it| Some((it, file.cache.get(&it)?.clone()))));
        if let Some(len) = pages.last().map(|(last, _)| file.len().min((last + 1) * PAGE_BYTES)) {
            // The length must not pass an old last page that an append has filled.
            let old_last = file.stored.dirty_pages(&(bytes.start..len)).into_iter().rev();
            let old_last = old_last.filter(|it| file.stored.is_placed(*it)).take(1);
            let old_last = old_last.filter_map(|it| Some((it, file.cache.get(&it)?.clone())));
            let pages = old_last.chain(pages).collect();
            write(self, id, WriteBack { pages, len });
        }
        self.mark_dirty(id, zeroed);
    }

    fn put_in_flight(&mut self, id: InodeId, WriteBack { pages, len }: WriteBack) {
        if self.tree.journal(id).is_ext4() {
            self.tree.change_file(id, FileChange::Allocate(pages.keys().copied().collect(), len));
        }
        let Some(file) = self.tree.file(id) else { return };
        let in_flight = &mut file.stored.in_flight;
        in_flight.pages.extend(pages);
        in_flight.len = in_flight.len.max(len);
    }

    fn place(&mut self, id: InodeId, WriteBack { pages, len }: WriteBack) {
        self.tree.change_file(id, FileChange::Place(pages.into_iter().collect(), len));
    }
}
