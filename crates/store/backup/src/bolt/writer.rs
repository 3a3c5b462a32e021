//! Writes a database file, bucket by bucket. It holds one page for each level of the tree.

use std::io::{self, Seek, SeekFrom, Write};

use super::{
    BRANCH, BUCKET, ENTRY_BYTES, FREE_LIST, LEAF, MAGIC, META_PAGE, PAGE_HEADER_BYTES, VERSION, fnv,
};

const PAGE_BYTES: usize = 4096;
/// The first page after the two meta pages and the empty freelist.
const FIRST_PAGE: u64 = 3;
/// The size of these pages, which are the only ones that are written twice.
pub(crate) const HEAD_BYTES: usize = FIRST_PAGE as usize * PAGE_BYTES;
/// A leaf takes overflow pages until at most `1 / PADDING_RATIO` of it is padding. So it exceeds
/// `PADDING_RATIO` pages by at most one entry. bbolt splits such a leaf when it changes it.
const PADDING_RATIO: usize = 32;

/// The first key below a page, and the page's number.
type Child = (Vec<u8>, u64);

/// A file that is being written.
#[derive(Debug)]
pub(crate) struct BoltWriter<W> {
    file: W,
    next_page: u64,
    /// The roots of the buckets that are finished, by name.
    buckets: Vec<(Vec<u8>, u64)>,
    current: Page,
    /// The current bucket's pages that have no parent yet, by height.
    levels: Vec<Vec<Child>>,
}

/// A page that is being filled.
#[derive(Debug, Default)]
struct Page {
    entries: Vec<(Vec<u8>, Vec<u8>)>,
    bytes: usize,
}

impl Page {
    /// Whether an entry of this size should begin the next leaf.
    fn is_full(&self, next_bytes: usize) -> bool {
        let used = PAGE_HEADER_BYTES + self.bytes;
        let size = used.next_multiple_of(PAGE_BYTES);
        used + next_bytes > size && (size - used) * PADDING_RATIO <= size
    }
}

impl<W: Write + Seek> BoltWriter<W> {
    pub(crate) fn begin(mut file: W) -> io::Result<BoltWriter<W>> {
        file.write_all(&[0; HEAD_BYTES])?;
        let (buckets, levels) = (Vec::new(), Vec::new());
        Ok(BoltWriter { file, next_page: FIRST_PAGE, buckets, current: Page::default(), levels })
    }

    pub(crate) fn file_mut(&mut self) -> &mut W {
        &mut self.file
    }

    /// Adds an entry to the current bucket. Keys must ascend.
    pub(crate) fn put(&mut self, key: Vec<u8>, value: Vec<u8>) -> io::Result<()> {
        let bytes = ENTRY_BYTES + key.len() + value.len();
        if self.current.is_full(bytes) {
            self.end_leaf(0)?;
        }
        self.current.bytes += bytes;
        self.current.entries.push((key, value));
        Ok(())
    }

    /// Ends the bucket that is being written.
    pub(crate) fn end_bucket(&mut self, name: &str) -> io::Result<()> {
        let root = self.end_tree(0)?;
        self.buckets.push((name.as_bytes().to_vec(), root));
        Ok(())
    }

    /// Writes the bucket that names all buckets. Returns the file.
    pub(crate) fn finish(mut self) -> io::Result<W> {
        let mut buckets = std::mem::take(&mut self.buckets);
        buckets.sort();
        for (name, root) in buckets {
            let mut value = root.to_le_bytes().to_vec();
            value.extend(0u64.to_le_bytes());
            self.current.bytes += ENTRY_BYTES + name.len() + value.len();
            self.current.entries.push((name, value));
        }
        let root = self.end_tree(BUCKET)?;
        self.file.seek(SeekFrom::Start(0))?;
        for transaction in 0..2u64 {
            let mut meta = Vec::new();
            for word in [MAGIC, VERSION, PAGE_BYTES as u32, 0] {
                meta.extend(word.to_le_bytes());
            }
            for word in [root, 0, FIRST_PAGE - 1, self.next_page, transaction] {
                meta.extend(word.to_le_bytes());
            }
            let checksum = fnv(&meta);
            meta.extend(checksum.to_le_bytes());
            self.write_page(transaction, META_PAGE, 0, &meta)?;
        }
        self.write_page(FIRST_PAGE - 1, FREE_LIST, 0, &[])?;
        self.file.flush()?;
        Ok(self.file)
    }

    /// Ends a bucket's last leaf, and writes the pages above its leaves. Returns the root.
    fn end_tree(&mut self, kind: u32) -> io::Result<u64> {
        // A bucket without entries has an empty leaf.
        if !self.current.entries.is_empty() || self.levels.is_empty() {
            self.end_leaf(kind)?;
        }
        let mut height = 0;
        while height + 1 < self.levels.len() || self.levels[height].len() > 1 {
            while !self.levels[height].is_empty() {
                self.end_branch(height)?;
            }
            height += 1;
        }
        Ok(std::mem::take(&mut self.levels)[height][0].1)
    }

    fn end_leaf(&mut self, kind: u32) -> io::Result<()> {
        let Page { entries, bytes } = std::mem::take(&mut self.current);
        let content = lay_out(&entries, bytes, |at, (key, value)| {
            ([kind, at, key.len() as u32, value.len() as u32], [key, value])
        });
        let page = self.append_page(LEAF, entries.len(), &content)?;
        let first = entries.into_iter().next().map(|(key, _)| key).unwrap_or_default();
        self.add_child(0, (first, page))
    }

    fn add_child(&mut self, height: usize, child: Child) -> io::Result<()> {
        if height == self.levels.len() {
            self.levels.push(Vec::new());
        }
        self.levels[height].push(child);
        // No branch holds this many children, so at least two remain for the next one.
        if self.levels[height].len() > PAGE_BYTES / ENTRY_BYTES {
            self.end_branch(height)?;
        }
        Ok(())
    }

    /// Writes a branch above the first pages of this height that have no parent.
    fn end_branch(&mut self, height: usize) -> io::Result<()> {
        let count = children_of_next_branch(&self.levels[height]);
        let mut children: Vec<Child> = self.levels[height].drain(..count).collect();
        let content = lay_out(&children, PAGE_BYTES, |at, (key, page)| {
            ([at, key.len() as u32, *page as u32, (page >> 32) as u32], [key, &[]])
        });
        let page = self.append_page(BRANCH, count, &content)?;
        self.add_child(height + 1, (children.swap_remove(0).0, page))
    }

    fn append_page(&mut self, kind: u16, entries: usize, content: &[u8]) -> io::Result<u64> {
        let page = self.next_page;
        self.next_page += self.write_page(page, kind, entries, content)?;
        Ok(page)
    }

    /// Writes a page and its overflow pages at the file's position. Returns the number of pages.
    fn write_page(
        &mut self,
        id: u64,
        kind: u16,
        entries: usize,
        content: &[u8],
    ) -> io::Result<u64> {
        let pages = (PAGE_HEADER_BYTES + content.len()).div_ceil(PAGE_BYTES);
        let entries = u16::try_from(entries).expect("a leaf of small entries has few pages");
        let mut header = Vec::with_capacity(PAGE_HEADER_BYTES);
        header.extend(id.to_le_bytes());
        header.extend(kind.to_le_bytes());
        header.extend(entries.to_le_bytes());
        header.extend((pages as u32 - 1).to_le_bytes());
        self.file.write_all(&header)?;
        self.file.write_all(content)?;
        self.file.write_all(
            &[0; PAGE_BYTES][..pages * PAGE_BYTES - PAGE_HEADER_BYTES - content.len()],
        )?;
        Ok(pages as u64)
    }
}

/// How many of these pages the next branch takes. No branch may have a single child: bbolt panics
/// when it rebalances below one.
fn children_of_next_branch(pages: &[Child]) -> usize {
    let mut bytes = PAGE_HEADER_BYTES;
    let fitting = pages.iter().take_while(|(key, _)| {
        bytes += ENTRY_BYTES + key.len();
        bytes <= PAGE_BYTES
    });
    let count = fitting.count().max(2);
    match pages.len() - count {
        1 if count > 2 => count - 1,
        1 => count + 1,
        _ => count,
    }
}

/// The content of a page: a head for each entry, and behind all heads their data. `parts` gets the
/// distance from an entry's head to its data.
fn lay_out<T>(
    entries: &[T],
    capacity: usize,
    parts: impl Fn(u32, &T) -> ([u32; 4], [&[u8]; 2]),
) -> Vec<u8> {
    let mut content = Vec::with_capacity(capacity);
    content.resize(entries.len() * ENTRY_BYTES, 0);
    for (number, entry) in entries.iter().enumerate() {
        let at = number * ENTRY_BYTES;
        let (head, [key, value]) = parts((content.len() - at) as u32, entry);
        content[at..at + ENTRY_BYTES].copy_from_slice(head.map(u32::to_le_bytes).as_flattened());
        content.extend_from_slice(key);
        content.extend_from_slice(value);
    }
    content
}
