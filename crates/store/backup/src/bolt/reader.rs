//! Reads a database file, which must not be written to meanwhile.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;

use bytes::{Buf as _, Bytes};

use super::{
    BRANCH, BUCKET, ENTRY_BYTES, LEAF, MAGIC, META_BYTES, META_PAGE, PAGE_HEADER_BYTES, VERSION,
    fnv,
};
use crate::BackupError;

#[derive(Debug)]
pub(crate) struct BoltReader {
    file: File,
    page_bytes: u64,
    /// The number of pages.
    pages: u64,
    root: u64,
}

/// A leaf or branch page, including its overflow pages.
struct Page {
    kind: u16,
    entries: usize,
    content: Bytes,
}

fn damaged(what: impl Into<String>) -> BackupError {
    BackupError::Damaged(what.into())
}

impl BoltReader {
    /// # Errors
    /// If the file is not a bbolt database.
    pub(crate) fn open(file: File) -> Result<BoltReader, BackupError> {
        let mut newest: Option<(u64, BoltReader)> = None;
        // Only the first meta page gives the page size, and it may be damaged. So try each possible
        // offset of the second one.
        let second = (9..=16).map(|power| 1 << power);
        for at in std::iter::once(0).chain(second) {
            let mut bytes = [0; PAGE_HEADER_BYTES + META_BYTES + 8];
            match file.read_exact_at(&mut bytes, at) {
                Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => break,
                read => read?,
            }
            let Some((transaction, reader)) = meta(&bytes, &file)? else { continue };
            if newest.as_ref().is_none_or(|(other, _)| *other < transaction) {
                newest = Some((transaction, reader));
            }
        }
        newest
            .map(|(_, reader)| reader)
            .ok_or(BackupError::Foreign("it has no valid bbolt meta page"))
    }

    /// Calls `visit` with each entry of a bucket, in the order of their keys; does nothing if there
    /// is no such bucket.
    pub(crate) fn each<E: From<BackupError>>(
        &self,
        bucket: &str,
        mut visit: impl FnMut(Bytes, Bytes) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut found = None;
        self.walk(self.page(self.root)?, |kind, key, value| {
            if kind == BUCKET && key == bucket.as_bytes() {
                found = Some(value);
            }
            Ok::<_, BackupError>(())
        })?;
        let Some(mut bucket) = found else { return Ok(()) };
        if bucket.len() < 16 {
            return Err(damaged("a bucket has no root").into());
        }
        let root = bucket.get_u64_le();
        bucket.advance(8);
        // A small bucket is inline in its parent's entry.
        let root = if root == 0 { parse(bucket)? } else { self.page(root)? };
        self.walk(root, |_, key, value| visit(key, value))
    }

    fn walk<E: From<BackupError>>(
        &self,
        root: Page,
        mut visit: impl FnMut(u32, Bytes, Bytes) -> Result<(), E>,
    ) -> Result<(), E> {
        // The pages from the root to the current one, each with its next entry.
        let mut stack = vec![(root, 0)];
        // A walk visits each page once, unless damage has made a cycle.
        let mut left = self.pages;
        while let Some((page, next)) = stack.last_mut() {
            if *next == page.entries {
                stack.pop();
                continue;
            }
            let entry = page.entry(*next)?;
            *next += 1;
            match entry {
                Entry::Leaf { kind, key, value } => visit(kind, key, value)?,
                Entry::Branch(below) => {
                    left = left.checked_sub(1).ok_or_else(|| damaged("its pages form a cycle"))?;
                    stack.push((self.page(below)?, 0));
                }
            }
        }
        Ok(())
    }

    /// Reads a page and its overflow pages.
    fn page(&self, id: u64) -> Result<Page, BackupError> {
        let mut bytes = self.read(id, 1)?;
        let found = u64::from_le_bytes(bytes[..8].try_into().expect("8 bytes"));
        let more = u64::from(u32::from_le_bytes(bytes[12..16].try_into().expect("4 bytes")));
        if found != id || id + more >= self.pages {
            return Err(damaged(format!("page {id} has a wrong id or length")));
        }
        if more > 0 {
            bytes.append(&mut self.read(id + 1, more)?);
        }
        parse(Bytes::from(bytes))
    }

    fn read(&self, page: u64, count: u64) -> Result<Vec<u8>, BackupError> {
        let at = page.checked_mul(self.page_bytes).ok_or_else(|| damaged("a page id overflows"))?;
        let len = count * self.page_bytes;
        if at.saturating_add(len) > self.file.metadata()?.len() {
            return Err(damaged(format!("it ends before page {}", page + count)));
        }
        let mut bytes = vec![0; len as usize];
        self.file.read_exact_at(&mut bytes, at)?;
        Ok(bytes)
    }
}

/// An entry of a page.
enum Entry {
    /// The id of a child page.
    Branch(u64),
    Leaf {
        kind: u32,
        key: Bytes,
        value: Bytes,
    },
}

impl Page {
    fn entry(&self, number: usize) -> Result<Entry, BackupError> {
        let Page { kind, content, .. } = self;
        let at = number * ENTRY_BYTES;
        let entry =
            content.get(at..at + ENTRY_BYTES).ok_or_else(|| damaged("a page is cut off"))?;
        let word = |at: usize| u32::from_le_bytes(entry[at..at + 4].try_into().expect("4 bytes"));
        if *kind == BRANCH {
            return Ok(Entry::Branch(u64::from_le_bytes(entry[8..].try_into().expect("8 bytes"))));
        }
        let (key_at, key_len, value_len) =
            (at + word(4) as usize, word(8) as usize, word(12) as usize);
        if key_at + key_len + value_len > content.len() {
            return Err(damaged("an entry extends beyond its page"));
        }
        let key = content.slice(key_at..key_at + key_len);
        let value = content.slice(key_at + key_len..key_at + key_len + value_len);
        Ok(Entry::Leaf { kind: word(0), key, value })
    }
}

/// Decodes an intact meta page into its transaction id and a reader of its tree.
fn meta(bytes: &[u8], file: &File) -> Result<Option<(u64, BoltReader)>, BackupError> {
    let (header, mut meta) = bytes.split_at(PAGE_HEADER_BYTES);
    let kind = u16::from_le_bytes([header[8], header[9]]);
    let checksum = u64::from_le_bytes(meta[META_BYTES..].try_into().expect("8 bytes"));
    if kind != META_PAGE || fnv(&meta[..META_BYTES]) != checksum {
        return Ok(None);
    }
    let (magic, version, page_bytes) = (meta.get_u32_le(), meta.get_u32_le(), meta.get_u32_le());
    if (magic, version) != (MAGIC, VERSION) || !(512..=1 << 20).contains(&page_bytes) {
        return Ok(None);
    }
    meta.advance(4);
    let root = meta.get_u64_le();
    meta.advance(16);
    let (pages, transaction) = (meta.get_u64_le(), meta.get_u64_le());
    let (file, page_bytes) = (file.try_clone()?, u64::from(page_bytes));
    Ok(Some((transaction, BoltReader { file, page_bytes, pages, root })))
}

fn parse(mut page: Bytes) -> Result<Page, BackupError> {
    if page.len() < PAGE_HEADER_BYTES {
        return Err(damaged("a page is cut off"));
    }
    page.advance(8);
    let (kind, entries) = (page.get_u16_le(), usize::from(page.get_u16_le()));
    page.advance(4);
    if kind != LEAF && kind != BRANCH {
        return Err(damaged("a page is neither a leaf nor a branch"));
    }
    Ok(Page { kind, entries, content: page })
}
