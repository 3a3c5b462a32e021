//! Compares the bytes of files whose format is unknown.

use std::collections::BTreeMap;

use quorate_linux::changed_files::FileBytes;

/// Stores reserve files of gigabytes. So only equality looks beyond this many bytes.
const EXAMINED_BYTES: usize = 1 << 20;
/// A disk loses no less than this at once.
const SECTOR_BYTES: usize = 512;

/// What a path holds, if it is a regular file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Contents(pub(super) Option<FileBytes>);

impl Contents {
    pub(super) fn exists(&self) -> bool {
        self.0.is_some()
    }

    pub(super) fn len(&self) -> u64 {
        self.0.as_ref().map_or(0, FileBytes::len)
    }

    /// The bytes that are examined. A file that the user cannot read has none.
    pub(super) fn head(&self) -> Vec<u8> {
        self.read(EXAMINED_BYTES).unwrap_or_default()
    }

    pub(super) fn is_fully_examined(&self) -> bool {
        self.len() <= EXAMINED_BYTES as u64
    }

    pub(super) fn read(&self, max_len: usize) -> Option<Vec<u8>> {
        self.0.as_ref()?.read(0, max_len).ok()
    }

    /// Whether it is missing, empty, or all zeros.
    pub(super) fn is_blank(&self) -> bool {
        is_zero(&self.read(SECTOR_BYTES).unwrap_or_default()) && is_zero(&self.head())
    }

    pub(super) fn is_text(&self) -> bool {
        !self.head().contains(&0)
    }

    /// Its length without the zeros that pad archives and reserve space.
    pub(super) fn data_bytes(&self) -> u64 {
        self.len() - memchr::memchr_iter(0, &self.head()).count() as u64
    }

    pub(super) fn starts_with(&self, prefix: &Contents) -> bool {
        self.0.as_ref().zip(prefix.0.as_ref()).is_some_and(|(own, prefix)| own.starts_with(prefix))
    }

    /// Whether an unfinished write of `whole` can leave it: the end is missing, or sectors are zero.
    pub(super) fn is_fragment_of(&self, whole: &Contents) -> bool {
        if self.is_blank() {
            return !whole.is_blank();
        }
        if self.len() > whole.len() || self.data_bytes() >= whole.data_bytes() {
            return false;
        }
        let own = self.head();
        let whole = whole.head();
        let mut sectors = own.chunks(SECTOR_BYTES).zip(whole.chunks(SECTOR_BYTES));
        sectors.all(|(own, whole)| whole.starts_with(own) || is_zero(own))
    }

    /// Whether it is `whole` without one run of bytes, as when a program goes on after a failed write.
    pub(super) fn has_gap_in(&self, whole: &Contents) -> bool {
        let own = self.head();
        let whole = whole.head();
        let common = own.iter().zip(&whole).take_while(|(own, whole)| own == whole).count();
        own.len() < whole.len() && whole.ends_with(&own[common..])
    }

    /// Whether each byte is either the old or the new one at its offset.
    pub(super) fn is_mixture_of(&self, old: &Contents, new: &Contents) -> bool {
        let old = old.head();
        let new = new.head();
        let mut bytes = self.head().into_iter().enumerate();
        bytes.all(|(at, byte)| old.get(at) == Some(&byte) || new.get(at) == Some(&byte))
    }

    pub(super) fn words(&self) -> Words {
        let mut counts = BTreeMap::new();
        let head = self.head();
        let words = head.split(|byte| byte.is_ascii() && !byte.is_ascii_alphanumeric());
        for word in words.filter(|word| !word.is_empty()) {
            *counts.entry(word.to_vec()).or_default() += 1;
        }
        Words(counts)
    }
}

fn is_zero(bytes: &[u8]) -> bool {
    bytes.iter().all(|byte| *byte == 0)
}

/// How often each run of letters and digits occurs. That stays the same when a file is formatted or
/// sorted. C³ (Jiang et al., FSE 2016) counts bytes to the same end, but in those a new time stamp
/// looks like lost data.
pub(super) struct Words(BTreeMap<Vec<u8>, usize>);

impl Words {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn distinct(&self) -> usize {
        self.0.len()
    }

    pub(super) fn also_in(self, file: &Contents) -> Words {
        self.combine(file, usize::min)
    }

    pub(super) fn not_in(self, file: &Contents) -> Words {
        self.combine(file, usize::saturating_sub)
    }

    fn combine(mut self, file: &Contents, count_of: fn(usize, usize) -> usize) -> Words {
        let Words(others) = file.words();
        self.0.retain(|word, count| {
            *count = count_of(*count, others.get(word).copied().unwrap_or(0));
            *count > 0
        });
        self
    }
}
