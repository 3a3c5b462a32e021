//! Bytes in pages. A hole takes no memory, and clones share a page until one of them changes it.

use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut, Range};
use std::sync::{Arc, LazyLock};

use crate::PAGE_BYTES;

/// The bytes of any file.
pub(crate) const WHOLE_FILE: Range<u64> = 0..1 << 63;

pub(super) type Page = Arc<[u8; PAGE_BYTES as usize]>;

pub(super) static ZEROS: LazyLock<Page> = LazyLock::new(|| Arc::new([0; PAGE_BYTES as usize]));

/// Pages by their numbers.
#[derive(Clone, Debug, Default)]
pub(super) struct Pages(BTreeMap<u64, Page>);

/// The pages in which some of these bytes lie.
pub(super) fn touched_pages(bytes: &Range<u64>) -> Range<u64> {
    let first = bytes.start / PAGE_BYTES;
    first..if bytes.is_empty() { first } else { bytes.end.div_ceil(PAGE_BYTES) }
}

/// The pages that lie wholly within these bytes.
pub(super) fn covered_pages(bytes: &Range<u64>) -> Range<u64> {
    let first = bytes.start.div_ceil(PAGE_BYTES);
    first..first.max(bytes.end / PAGE_BYTES)
}

/// Where some bytes of a file lie in a page that they touch.
pub(super) fn part_of_page(number: u64, bytes: &Range<u64>) -> Range<usize> {
    let within = |at: u64| at.saturating_sub(number * PAGE_BYTES).min(PAGE_BYTES) as usize;
    within(bytes.start)..within(bytes.end)
}

/// Zeroes some bytes of a file in one of its pages. Returns whether they leave a part of it.
pub(super) fn zero_part(number: u64, page: &mut Page, bytes: &Range<u64>) -> bool {
    let is_left = !covered_pages(bytes).contains(&number);
    let part = part_of_page(number, bytes);
    // A loss of power zeroes what lies beyond the end of each file. That must not copy all their pages.
    if is_left && page[part.clone()] != ZEROS[part.clone()] {
        Arc::make_mut(page)[part].fill(0);
    }
    is_left
}

impl Pages {
    pub(super) fn page(&self, number: u64) -> &Page {
        self.0.get(&number).unwrap_or(&ZEROS)
    }

    pub(super) fn page_mut(&mut self, number: u64) -> &mut [u8] {
        &mut Arc::make_mut(self.0.entry(number).or_insert_with(|| ZEROS.clone()))[..]
    }

    /// Their memory, with only their share of the pages that others have too.
    pub(super) fn proportional_bytes(&self) -> u64 {
        self.0.values().map(|page| PAGE_BYTES / Arc::strong_count(page) as u64).sum()
    }

    pub(super) fn numbers(&self, pages: Range<u64>) -> Vec<u64> {
        self.0.range(pages).map(|(number, _)| *number).collect()
    }

    pub(super) fn read(&self, range: Range<u64>) -> Vec<u8> {
        let mut bytes = Vec::with_capacity((range.end - range.start) as usize);
        for number in touched_pages(&range) {
            bytes.extend_from_slice(&self.page(number)[part_of_page(number, &range)]);
        }
        bytes
    }

    pub(super) fn write(&mut self, offset: u64, mut bytes: &[u8]) {
        let range = offset..offset + bytes.len() as u64;
        for number in touched_pages(&range) {
            let part = part_of_page(number, &range);
            let (own, rest) = bytes.split_at(part.len());
            // Many programs fill their files with zeros in advance.
            if own == &ZEROS[..] {
                self.0.insert(number, ZEROS.clone());
            } else {
                self.page_mut(number)[part].copy_from_slice(own);
            }
            bytes = rest;
        }
    }

    /// Makes a hole.
    pub(super) fn zero(&mut self, bytes: &Range<u64>) {
        for number in self.numbers(touched_pages(bytes)) {
            if !self.0.get_mut(&number).is_some_and(|page| zero_part(number, page, bytes)) {
                self.0.remove(&number);
            }
        }
    }
}

impl Deref for Pages {
    type Target = BTreeMap<u64, Page>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl DerefMut for Pages {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}
