//! The sizes of a store's buffers. No answer shows them, so the simulator asks for them.

/// The memory of a store.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Footprint {
    /// The chunks of the index, in order.
    pub chunks: Vec<ChunkFootprint>,
    /// The records that are only in memory.
    pub records: BufferSize,
    /// The bytes that the cache has allocated.
    pub cache_bytes: usize,
    /// The entries in the list of pins.
    pub pins: usize,
}

/// The memory of one chunk of the index.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ChunkFootprint {
    /// The lower bound of its keys.
    pub fence: Vec<u8>,
    /// The keys with their newest changes.
    pub keys: BufferSize,
    /// The bytes of the keys after their common prefix.
    pub suffixes: BufferSize,
    /// The ends of the suffixes.
    pub ends: BufferSize,
    /// The older changes of each key that has a buffer for them.
    pub older_changes: Vec<BufferSize>,
}

/// The size of a buffer, in items.
#[derive(Clone, Copy, Debug)]
pub struct BufferSize {
    /// The items in use.
    pub len: usize,
    /// The allocated items.
    pub capacity: usize,
}
