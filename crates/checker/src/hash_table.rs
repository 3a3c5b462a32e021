//! Hash tables with a fixed seed. No verdict depends on the order of their entries.

use foldhash::fast::FixedState;

pub(crate) type Table<K, V> = hashbrown::HashMap<K, V, FixedState>;
pub(crate) type Set<K> = hashbrown::HashSet<K, FixedState>;

/// The peak memory of a table or vector with this many entries: when it doubles, both allocations
/// exist for a moment.
pub(crate) const fn entry_bytes<T>(entries: usize) -> u64 {
    (3 * entries * size_of::<T>()) as u64
}
