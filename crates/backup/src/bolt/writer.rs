//! Writes a database file, bucket by bucket.

use std::io::{self, Seek, SeekFrom, Write};

use super::{BRANCH, BUCKET, ENTRY, FREE_LIST, LEAF, MAGIC, META_PAGE, PAGE_HEADER, VERSION, fnv};

const PAGE_BYTES: usize = 4096;
/// Two meta pages and the list of free ones, which is empty.
const FIRST_PAGE: u64 = 3;

/// A file that is being written.
#[derive(Debug)]
pub(crate) struct BoltWriter<W> {
    file: W,
    next_page: u64,
    /// The roots of the buckets that are finished, by name.
    buckets: Vec<(Vec<u8>, u64)>,
    current: Page,
    /// Of the bucket that is being written: the first key of each page, and where that is.
    pages: Vec<(Vec<u8>, u64)>,
}

/// A page that is being filled.
#[derive(Debug, Default)]
struct Page {
    entries: Vec<(Vec<u8>, Vec<u8>)>,
    bytes: usize,
}

impl<W: Write + Seek> BoltWriter<W> {
    pub(crate) fn begin(mut file: W) -> io::Result<BoltWriter<W>> {
        file.write_all(&vec![0; FIRST_PAGE as usize * PAGE_BYTES])?;
        let (buckets, pages) = (Vec::new(), Vec::new());
        Ok(BoltWriter { file, next_page: FIRST_PAGE, buckets, current: Page::default(), pages })
    }

    /// Adds an entry to the bucket that is being written, behind all others by its key.
    pub(crate) fn put(&mut self, key: Vec<u8>, value: Vec<u8>) -> io::Result<()> {
        let bytes = ENTRY + key.len() + value.len();
        if PAGE_HEADER + self.current.bytes + bytes > PAGE_BYTES && !self.current.entries.is_empty()
        {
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
            self.current.bytes += ENTRY + name.len() + value.len();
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
        if !self.current.entries.is_empty() || self.pages.is_empty() {
            self.end_leaf(kind)?;
        }
        let mut pages = std::mem::take(&mut self.pages);
        while pages.len() > 1 {
            pages = self.write_branches(&pages)?;
        }
        Ok(pages[0].1)
    }

    fn end_leaf(&mut self, kind: u32) -> io::Result<()> {
        let Page { entries, .. } = std::mem::take(&mut self.current);
        let content = lay_out(&entries, |at, (key, value)| {
            let head = [kind, at, key.len() as u32, value.len() as u32];
            (head.map(u32::to_le_bytes).concat(), [&key[..], value].concat())
        });
        let page = self.append_page(LEAF, entries.len(), &content)?;
        let first = entries.into_iter().next().map(|(key, _)| key).unwrap_or_default();
        self.pages.push((first, page));
        Ok(())
    }

    /// Writes branches above pages, and returns these.
    fn write_branches(&mut self, below: &[(Vec<u8>, u64)]) -> io::Result<Vec<(Vec<u8>, u64)>> {
        let mut above = Vec::new();
        let mut rest = below;
        while !rest.is_empty() {
            let (these, others) = rest.split_at(children_of_next_branch(rest));
            let content = lay_out(these, |at, (key, page)| {
                let head = [at, key.len() as u32].map(u32::to_le_bytes).concat();
                ([&head[..], &page.to_le_bytes()].concat(), key.clone())
            });
            let page = self.append_page(BRANCH, these.len(), &content)?;
            above.push((these[0].0.clone(), page));
            rest = others;
        }
        Ok(above)
    }

    fn append_page(&mut self, kind: u16, entries: usize, content: &[u8]) -> io::Result<u64> {
        let page = self.next_page;
        self.next_page += self.write_page(page, kind, entries, content)?;
        Ok(page)
    }

    /// Writes a page at the file's position, with as many further ones as its content needs.
    /// Returns their number.
    fn write_page(
        &mut self,
        id: u64,
        kind: u16,
        entries: usize,
        content: &[u8],
    ) -> io::Result<u64> {
        let pages = (PAGE_HEADER + content.len()).div_ceil(PAGE_BYTES);
        let entries = u16::try_from(entries).expect("a page of 4 KiB has few entries");
        let mut header = Vec::with_capacity(PAGE_HEADER);
        header.extend(id.to_le_bytes());
        header.extend(kind.to_le_bytes());
        header.extend(entries.to_le_bytes());
        header.extend((pages as u32 - 1).to_le_bytes());
        self.file.write_all(&header)?;
        self.file.write_all(content)?;
        self.file.write_all(&vec![0; pages * PAGE_BYTES - PAGE_HEADER - content.len()])?;
        Ok(pages as u64)
    }
}

/// How many of these pages the next branch takes. No branch may have a single child: bbolt panics
/// when it rebalances below one.
fn children_of_next_branch(pages: &[(Vec<u8>, u64)]) -> usize {
    let mut bytes = PAGE_HEADER;
    let fitting = pages.iter().take_while(|(key, _)| {
        bytes += ENTRY + key.len();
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
fn lay_out<T>(entries: &[T], parts: impl Fn(u32, &T) -> (Vec<u8>, Vec<u8>)) -> Vec<u8> {
    let (mut heads, mut data) = (Vec::new(), Vec::new());
    for (number, entry) in entries.iter().enumerate() {
        let at = (entries.len() - number) * ENTRY + data.len();
        let (head, mut rest) = parts(at as u32, entry);
        heads.extend(head);
        data.append(&mut rest);
    }
    heads.append(&mut data);
    heads
}
