//! What a disk holds of a file, and the writes that may or may not have reached it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use quorate_vfs::SECTOR_BYTES;
use quorate_world::Stream;

use super::manner::{Manner, Sectors};
use super::pages::{Page, Pages, WHOLE_FILE, covered_pages, touched_pages, zero_part};
use crate::PAGE_BYTES;
use crate::ranges::Ranges;

/// A dirty page has its first version and its latest ones, up to this many in all.
const MAX_VERSIONS: usize = 4;
/// A file with more dirty pages keeps only their latest versions, which bounds the memory.
const MAX_PAGES_WITH_VERSIONS: usize = 1024;

#[derive(Clone, Debug, Default)]
pub(super) struct Stored {
    pub(super) pages: Pages,
    pub(super) len: u64,
    /// The length once the journal is committed.
    pub(super) recorded_len: u64,
    /// The oldest version first.
    dirty: BTreeMap<u64, Vec<Version>>,
    /// The pages that have their place on the disk, once the journal is committed. ext4 delays the
    /// allocation of the others until it writes them back.
    placed: Ranges,
    /// The pages for which `fallocate` has allocated a block, which reads as zeros until then.
    pub(super) reserved: Ranges,
    /// The pages whose block is durable and marked as unwritten, so that it reads as zeros.
    unwritten: Ranges,
    /// What a write-back has sent to the device, until that has answered.
    pub(super) in_flight: WriteBack,
    /// The pages of which a truncation has zeroed a part.
    pub(super) partly_zeroed: BTreeSet<u64>,
    /// Whether a truncation has asked for a write-back at the next `close`.
    pub(super) is_written_at_close: bool,
    /// The tick of Linux's coarse clock at the last write.
    pub(super) last_tick: Option<u64>,
}

/// Pages on their way to the device, and the length that the file has with them.
#[derive(Clone, Debug, Default)]
pub(super) struct WriteBack {
    pub(super) pages: BTreeMap<u64, Page>,
    pub(super) len: u64,
}

/// A page as a write has left it.
#[derive(Clone, Debug)]
pub(super) struct Version {
    /// Its number among all changes of the disk.
    pub(super) change: u64,
    pub(super) page: Page,
    pub(super) file_len: u64,
}

/// A change of a file's metadata, which is kept or lost as a whole.
#[derive(Clone, Debug)]
pub(super) enum FileChange {
    SetLen(u64),
    /// The file has at least this length.
    Grow(u64),
    /// The same, by an append whose data may not be written yet.
    Append(u64),
    /// Whole pages become a hole.
    Zero(Range<u64>),
    /// Pages get unwritten blocks, and the file grows up to a length.
    Allocate(Vec<u64>, u64),
    /// Pages get their place, with these contents, and the file grows up to a length.
    Place(Vec<(u64, Page)>, u64),
}

/// What an ordered journal has lost, which limits the writes that can be seen.
#[derive(Debug)]
pub(super) struct LostCommit<'a> {
    /// The first change that is not committed.
    pub(super) first: u64,
    /// The file's own changes from there on.
    pub(super) changes: &'a [(u64, FileChange)],
}

impl FileChange {
    fn len_after(&self, old: u64) -> u64 {
        match *self {
            FileChange::SetLen(len) => len,
            FileChange::Grow(len)
            | FileChange::Append(len)
            | FileChange::Allocate(_, len)
            | FileChange::Place(_, len) => old.max(len),
            FileChange::Zero(_) => old,
        }
    }

    pub(super) fn zeroed_bytes(&self) -> Range<u64> {
        match self {
            FileChange::SetLen(len) => *len..WHOLE_FILE.end,
            FileChange::Zero(bytes) => bytes.clone(),
            FileChange::Grow(_)
            | FileChange::Append(_)
            | FileChange::Allocate(..)
            | FileChange::Place(..) => 0..0,
        }
    }
}

impl Stored {
    /// A file that has been durable from the start.
    pub(super) fn of(pages: Pages, len: u64) -> Stored {
        let mut placed = Ranges::default();
        placed.insert(touched_pages(&(0..len)));
        Stored { pages, len, recorded_len: len, placed, ..Stored::default() }
    }

    pub(super) fn add_version(&mut self, number: u64, version: Version) {
        let has_many = self.dirty.len() > MAX_PAGES_WITH_VERSIONS;
        let versions = self.dirty.entry(number).or_insert_with(|| Vec::with_capacity(1));
        if has_many {
            versions.clear();
        } else if versions.len() == MAX_VERSIONS {
            versions.remove(1);
        }
        versions.push(version);
    }

    pub(super) fn is_placed(&self, number: u64) -> bool {
        self.placed.contains(number)
    }

    pub(super) fn dirty_pages(&self, bytes: &Range<u64>) -> Vec<u64> {
        self.dirty.range(touched_pages(bytes)).map(|(number, _)| *number).collect()
    }

    /// The dirty pages in these bytes that have no place yet.
    pub(super) fn unplaced_pages(&self, bytes: &Range<u64>) -> Vec<u64> {
        self.dirty_pages(bytes).into_iter().filter(|number| !self.is_placed(*number)).collect()
    }

    /// The numbers of the writes that a loss of power can take.
    pub(super) fn changes(&self) -> impl Iterator<Item = u64> {
        self.dirty.values().flatten().map(|version| version.change)
    }

    /// The last of them for each page, in the order of the pages.
    pub(super) fn last_changes(&self) -> impl Iterator<Item = u64> {
        self.dirty.values().filter_map(|versions| Some(versions.last()?.change))
    }

    /// Those that go to a page with a place on the disk.
    pub(super) fn overwrites(&self) -> impl Iterator<Item = u64> {
        let placed = self
            .dirty
            .iter()
            .filter(|(number, _)| self.is_placed(**number) || self.pages.contains_key(number));
        placed.flat_map(|(_, versions)| versions).map(|version| version.change)
    }

    /// The sectors of a page up to the middle of those that a write has changed.
    pub(super) fn first_half_of(&self, write: u64) -> Sectors {
        for (number, versions) in &self.dirty {
            let Some(index) = versions.iter().position(|it| it.change == write) else { continue };
            let old = versions[..index].last().map_or(self.pages.page(*number), |it| &it.page);
            let size = SECTOR_BYTES as usize;
            let pairs = old.chunks(size).zip(versions[index].page.chunks(size)).enumerate();
            let changed = Vec::from_iter(pairs.filter(|(_, (old, new))| old != new));
            return changed.get(changed.len() / 2).map_or(0, |(middle, _)| (1 << middle) - 1);
        }
        0
    }

    /// About how many pages are in memory for the disk's sake.
    pub(super) fn page_count(&self) -> u64 {
        self.pages.len().max(self.dirty.len()) as u64
    }

    /// Notes a change that has entered the journal.
    pub(super) fn begin(&mut self, change: &FileChange) {
        let zeroed = change.zeroed_bytes();
        self.placed.remove(covered_pages(&zeroed));
        self.reserved.remove(covered_pages(&zeroed));
        if !zeroed.start.is_multiple_of(PAGE_BYTES) && self.is_placed(zeroed.start / PAGE_BYTES) {
            self.partly_zeroed.insert(zeroed.start / PAGE_BYTES);
        }
        self.recorded_len = change.len_after(self.recorded_len);
        let mut place = |number: &u64| self.placed.insert(*number..number + 1);
        match change {
            FileChange::Allocate(numbers, _) => numbers.iter().for_each(place),
            FileChange::Place(pages, _) => pages.iter().for_each(|(number, _)| place(number)),
            _ => {}
        }
    }

    /// Makes the change with this number durable. It supersedes the writes before it.
    pub(super) fn commit(&mut self, own: u64, change: FileChange) {
        let zeroed = change.zeroed_bytes();
        self.pages.zero(&zeroed);
        self.unwritten.remove(covered_pages(&zeroed));
        for number in self.dirty_pages(&zeroed) {
            self.revise(number, own, |version| {
                if let FileChange::SetLen(len) = change {
                    version.file_len = version.file_len.min(len);
                }
                zero_part(number, &mut version.page, &zeroed)
            });
        }
        self.len = change.len_after(self.len);
        match change {
            FileChange::Allocate(numbers, _) => {
                numbers.iter().for_each(|number| self.unwritten.insert(*number..number + 1));
            }
            FileChange::Place(pages, _) => {
                pages.iter().for_each(|(number, _)| self.revise(*number, own, |_| false));
                self.pages.extend(pages);
            }
            _ => {}
        }
    }

    /// Changes or drops the versions of a page that are older than a change.
    fn revise(&mut self, number: u64, change: u64, keeps: impl Fn(&mut Version) -> bool) {
        let Some(versions) = self.dirty.get_mut(&number) else { return };
        versions.retain_mut(|version| version.change > change || keeps(version));
        if versions.is_empty() {
            self.dirty.remove(&number);
        }
    }

    /// Writes some sectors of a page, which is clean afterwards even if those were not all.
    pub(super) fn clean(&mut self, number: u64, page: &Page, sectors: Sectors) {
        self.write_sectors(number, page, sectors);
        self.placed.insert(number..number + 1);
        self.dirty.remove(&number);
    }

    fn write_sectors(&mut self, number: u64, page: &Page, sectors: Sectors) {
        if sectors == Sectors::MAX {
            self.pages.insert(number, page.clone());
            return;
        }
        let size = SECTOR_BYTES as usize;
        let pairs = self.pages.page_mut(number).chunks_mut(size).zip(page.chunks(size));
        let kept = pairs.enumerate().filter(|(sector, _)| sectors >> sector & 1 == 1);
        kept.for_each(|(_, (old, new))| old.copy_from_slice(new));
    }

    /// Decides which writes Linux had carried out by itself when the power failed. Without an ordered
    /// journal that can be any.
    pub(super) fn write_some(
        &mut self,
        (manner, chance): (Manner, &mut Stream),
        journal: Option<LostCommit<'_>>,
    ) {
        let committed = journal.as_ref().map_or(u64::MAX, |lost| lost.first);
        let last_write_back = match manner {
            Manner::KeepsPrefix(end) | Manner::StopsAt(end, _) => end.min(committed),
            _ => committed,
        };
        // Linux writes a file back from its start, and the length follows the data.
        let (old_len, mut is_growing) = (self.len, true);
        for (number, versions) in std::mem::take(&mut self.dirty) {
            let (start, end) = (number * PAGE_BYTES, (number + 1) * PAGE_BYTES);
            let is_in_place = journal.is_none() || self.pages.contains_key(&number);
            let frees_it =
                |change: &FileChange| covered_pages(&change.zeroed_bytes()).contains(&number);
            let mut lost = journal.iter().flat_map(|lost| lost.changes);
            // A write to a new block is seen only if the block's allocation is committed.
            let visible = match is_in_place || self.unwritten.contains(number) {
                true => lost.find(|(_, it)| frees_it(it)).map_or(u64::MAX, |(change, _)| *change),
                false => committed,
            };
            let is_left_out = versions.iter().any(|it| manner == Manner::KeepsAllBut(it.change));
            let mut whole = None;
            for version in versions.iter().filter(|it| it.change < visible && !is_left_out) {
                let sectors = manner.kept_sectors(chance, version.change);
                let is_whole = sectors == Sectors::MAX;
                if is_in_place || (is_whole && (is_growing || start < old_len)) {
                    self.write_sectors(number, &version.page, sectors);
                    whole = Some(version).filter(|it| is_whole && it.change < committed).or(whole);
                }
            }
            if is_growing && end > old_len && versions[0].change < last_write_back {
                let latest = versions[versions.len() - 1].change;
                self.len = self.len.max(whole.map_or(0, |it| it.file_len.min(end)));
                is_growing = whole.is_some_and(|it| it.change == latest || it.file_len >= end);
            }
        }
    }

    /// Forgets all that only Linux's memory had.
    pub(super) fn remount(&mut self) {
        let mut pages = std::mem::take(&mut self.pages);
        pages.zero(&(self.len..WHOLE_FILE.end));
        *self = Stored {
            len: self.len,
            recorded_len: self.len,
            reserved: std::mem::take(&mut self.reserved),
            ..Stored::default()
        };
        pages.keys().for_each(|number| self.placed.insert(*number..number + 1));
        self.pages = pages;
    }
}
