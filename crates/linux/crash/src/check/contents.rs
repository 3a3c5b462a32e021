//! Compares the bytes of files whose format is unknown.

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use quorate_linux::changed_files::FileBytes;

/// Stores reserve files of gigabytes. So only equality looks beyond this many bytes, and the words of
/// plain text.
const EXAMINED_BYTES: usize = 1 << 20;
const EXAMINED_TEXT_BYTES: usize = 64 << 20;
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

    /// Whether [`Contents::words`] has all of them.
    pub(super) fn is_fully_examined(&self) -> bool {
        self.len() <= self.bytes_with_words() as u64
    }

    fn bytes_with_words(&self) -> usize {
        let is_long_text = self.len() > EXAMINED_BYTES as u64 && self.is_text();
        if is_long_text { EXAMINED_TEXT_BYTES } else { EXAMINED_BYTES }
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
        let bytes = self.read(self.bytes_with_words()).unwrap_or_default();
        let words = bytes.split(|byte| byte.is_ascii() && !byte.is_ascii_alphanumeric());
        let hasher = BuildHasherDefault::<DefaultHasher>::default();
        let mut hashes =
            Vec::from_iter(words.filter(|it| !it.is_empty()).map(|it| hasher.hash_one(it)));
        hashes.sort_unstable();
        Words(hashes)
    }
}

fn is_zero(bytes: &[u8]) -> bool {
    bytes.iter().all(|byte| *byte == 0)
}

/// How often each run of letters and digits occurs. That stays the same when a file is formatted or
/// sorted. C³ (Jiang et al., FSE 2016) counts bytes to the same end, but in those a new time stamp
/// looks like lost data.
///
/// It has their hashes in order, each as often as its word occurs.
pub(super) struct Words(Vec<u64>);

impl Words {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn distinct(&self) -> usize {
        self.0.chunk_by(u64::eq).count()
    }

    pub(super) fn also_in(self, file: &Contents) -> Words {
        self.select(file, true)
    }

    pub(super) fn not_in(self, file: &Contents) -> Words {
        self.select(file, false)
    }

    /// Each occurrence in the file stands for one of these.
    fn select(mut self, file: &Contents, is_in_file: bool) -> Words {
        let mut others = file.words().0.into_iter().peekable();
        self.0.retain(|word| {
            while others.next_if(|other| other < word).is_some() {}
            others.next_if_eq(word).is_some() == is_in_file
        });
        self
    }
}
