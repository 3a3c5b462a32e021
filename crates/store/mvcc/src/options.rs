//! The options of a store on a disk.

/// The sizes of a store. They may differ from one start to the next.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoreOptions {
    /// The data size at which a segment ends, in bytes. At most 1 GiB.
    pub segment_bytes: u32,
    /// The size at which new records are written to the disk, in bytes.
    pub flush_bytes: u32,
    /// The size limit of the cache of records, in bytes.
    pub cache_bytes: usize,
    /// How many changes one step of a compaction looks at; not 0.
    pub changes_a_step: usize,
}

impl StoreOptions {
    /// The maximum `segment_bytes`. Offsets still fit into 32 bits when a transaction exceeds it.
    pub const MAX_SEGMENT_BYTES: u32 = 1 << 30;
}

impl Default for StoreOptions {
    fn default() -> StoreOptions {
        StoreOptions {
            segment_bytes: 16 << 20,
            flush_bytes: 256 << 10,
            cache_bytes: 8 << 20,
            changes_a_step: 4096,
        }
    }
}
