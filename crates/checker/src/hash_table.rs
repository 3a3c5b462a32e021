//! Look-ups by hash. They are never iterated, and hash the same way each time, so that no order of
//! theirs gets into a verdict.

use foldhash::fast::FixedState;

pub(crate) type Table<K, V> = hashbrown::HashMap<K, V, FixedState>;
pub(crate) type Set<K> = hashbrown::HashSet<K, FixedState>;

/// The memory that this many entries of a table or a vector may take: it doubles when it is full, and
/// for a moment there are both.
pub(crate) const fn entry_bytes<T>(entries: usize) -> u64 {
    (3 * entries * size_of::<T>()) as u64
}
