//! bbolt's files: B+ trees of pages, one for each *bucket*, and one above them that names the
//! buckets.
//!
//! Owns the page layout. A file is written once, from front to back, and never changed: there are
//! no transactions and no free pages.
//!
//! ```text
//! page      id u64 · kind u16 · entries u16 · overflow pages u32 · entries
//! leaf      kind u32 (1: a bucket) · relative key offset u32 · key length u32 · value length u32
//! branch    relative key offset u32 · key length u32 · page u64
//! bucket    its root's page u64, 0: the page follows here · sequence u64
//! meta      magic u32 · version u32 · size of a page u32 · flags u32 · root bucket · freelist u64
//!           · number of pages u64 · transaction u64 · checksum u64 (FNV-1a)
//! ```
//! Numbers are little-endian.

pub(crate) mod reader;
#[cfg(test)]
mod tests;
pub(crate) mod writer;

pub(crate) const MAGIC: u32 = 0xED0C_DAED;
pub(crate) const VERSION: u32 = 2;
pub(crate) const PAGE_HEADER_BYTES: usize = 16;
pub(crate) const ENTRY_BYTES: usize = 16;
/// The size of a meta page's fields before the checksum.
pub(crate) const META_BYTES: usize = 56;

pub(crate) const BRANCH: u16 = 1;
pub(crate) const LEAF: u16 = 2;
pub(crate) const META_PAGE: u16 = 4;
pub(crate) const FREE_LIST: u16 = 16;
/// The kind of a leaf's entry that is a bucket.
pub(crate) const BUCKET: u32 = 1;

pub(crate) fn fnv(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x0000_0100_0000_01b3)
    })
}
