//! Every file has the shape that bbolt relies on. The check shares no code with the reader.

use std::io::Cursor;

use proptest::prelude::*;

use super::writer::BoltWriter;

const PAGE: usize = 4096;

type Entries = Vec<(Vec<u8>, Vec<u8>)>;

/// Walks a file, and notes which pages it has met.
struct TreeCheck<'a> {
    file: &'a [u8],
    is_used: Vec<bool>,
}

impl TreeCheck<'_> {
    fn number(&self, at: usize, len: usize) -> usize {
        self.file[at..at + len].iter().rev().fold(0, |sum, byte| sum << 8 | usize::from(*byte))
    }

    /// The entries below a page, and its height.
    fn walk(&mut self, page: usize, is_root: bool) -> (Entries, usize) {
        let start = page * PAGE;
        assert_eq!(self.number(start, 8), page, "a page begins with its number");
        let (is_branch, count) = (self.number(start + 8, 2) == 1, self.number(start + 10, 2));
        let end = page + 1 + self.number(start + 12, 4);
        for is_used in &mut self.is_used[page..end] {
            assert!(!std::mem::replace(is_used, true), "page {page} is reached twice");
        }
        let least = if is_branch { 2 } else { usize::from(!is_root) };
        assert!(count >= least, "page {page} has {count} entries");
        let (mut entries, mut heights) = (Entries::new(), Vec::new());
        let own = &self.file[..end * PAGE];
        for head in (0..count).map(|number| start + 16 + 16 * number) {
            let fields = if is_branch { head } else { head + 4 };
            let key_at = head + self.number(fields, 4);
            let (key, rest) = own[key_at..].split_at(self.number(fields + 4, 4));
            if is_branch {
                let (below, height) = self.walk(self.number(head + 8, 8), false);
                assert_eq!(key, below[0].0, "a branch has the first key of each child");
                entries.extend(below);
                heights.push(height + 1);
            } else {
                entries.push((key.to_vec(), rest[..self.number(head + 12, 4)].to_vec()));
                heights.push(0);
            }
        }
        heights.dedup();
        assert!(heights.len() <= 1, "the leaves below page {page} differ in depth");
        (entries, heights.pop().unwrap_or(0))
    }
}

/// Writes a bucket with keys and values of these lengths, and checks the file. Returns the height
/// of the bucket's tree, and the size of the file.
fn check(lengths: impl IntoIterator<Item = (usize, usize)>) -> (usize, usize) {
    let entry = |(number, (key_len, value_len)): (usize, (usize, usize))| {
        let mut key = (number as u32).to_be_bytes().to_vec();
        key.resize(key_len, b'k');
        (key, vec![number as u8; value_len])
    };
    let entries: Entries = lengths.into_iter().enumerate().map(entry).collect();
    let mut writer = BoltWriter::begin(Cursor::new(Vec::new())).expect("it is in memory");
    for (key, value) in entries.clone() {
        writer.put(key, value).expect("it is in memory");
    }
    writer.end_bucket("key").expect("it is in memory");
    let file = writer.finish().expect("it is in memory").into_inner();

    let mut check = TreeCheck { file: &file, is_used: vec![false; file.len() / PAGE] };
    assert_eq!(check.number(56, 8) * PAGE, file.len(), "the meta page counts all pages");
    let (buckets, _) = check.walk(check.number(32, 8), true);
    let root = u64::from_le_bytes(buckets[0].1[..8].try_into().expect("8 bytes"));
    let (found, height) = check.walk(root as usize, true);
    assert!(found == entries, "the tree has other entries");
    // Two meta pages and the list of free pages come first.
    assert!(check.is_used[3..].iter().all(|is_used| *is_used), "a page is neither used nor free");
    (height, file.len())
}

#[test]
fn every_number_of_leaves_gives_a_sound_tree() {
    // A revision has 17 bytes. Longer keys, as names of users, make small branches and high trees.
    for (key_len, limit, height) in [(17, 260, 2), (900, 100, 4), (1_300, 50, 4), (5_000, 40, 5)] {
        // Each entry fills a leaf of two pages.
        let entry = (key_len, 2 * PAGE - 32 - key_len);
        let heights = (0..=limit).map(|leaves| check(vec![entry; leaves]).0);
        assert_eq!(heights.max(), Some(height), "keys of {key_len} bytes");
    }
}

#[test]
fn branches_that_are_written_between_the_leaves_give_a_sound_tree() {
    for leaves in 1_800..1_808 {
        assert_eq!(check(vec![(2_000, PAGE - 2_032); leaves]).0, 10);
    }
}

#[test]
fn a_file_is_hardly_larger_than_its_entries_whatever_their_size() {
    for value_len in [100, 1_400, 2_048, 3_000, 4_096, 5_000, 8_192, 20_000, 131_072] {
        let count = 2_000_000 / value_len;
        let (_, size) = check(vec![(17, value_len); count]);
        let entries = count * (16 + 17 + value_len);
        assert!(size * 100 <= entries * 105, "values of {value_len}: {size} for {entries} bytes");
    }
}

proptest! {
    #![proptest_config(quorate_testing::proptest_config())]

    #[test]
    fn keys_and_values_of_any_size_give_a_sound_tree(
        lengths in (4..3_000_usize, 0..10_000_usize).prop_flat_map(|(key, value)| {
            prop::collection::vec((4..=key, 0..=value), 0..300)
        })
    ) {
        check(lengths);
    }
}
