//! A map whose entries can be changed by index.

use std::collections::BTreeMap;
use std::ops::{Deref, DerefMut, Index, IndexMut};

/// Values by id. Indexing panics for a missing id.
#[derive(Debug)]
pub(super) struct IdMap<K, V>(BTreeMap<K, V>);

impl<K, V> IdMap<K, V> {
    pub(super) fn new() -> Self {
        IdMap(BTreeMap::new())
    }
}

impl<K: Copy, V> IdMap<K, V> {
    /// The ids of the values that meet a condition.
    pub(super) fn ids(&self, condition: impl Fn(&V) -> bool) -> Vec<K> {
        self.0.iter().filter(|(_, value)| condition(value)).map(|(id, _)| *id).collect()
    }
}

impl<K, V> Deref for IdMap<K, V> {
    type Target = BTreeMap<K, V>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}

impl<K, V> DerefMut for IdMap<K, V> {
    fn deref_mut(&mut self) -> &mut Self::Target {
        &mut self.0
    }
}

impl<K: Ord, V> Index<K> for IdMap<K, V> {
    type Output = V;

    fn index(&self, id: K) -> &V {
        &self.0[&id]
    }
}

impl<K: Ord, V> IndexMut<K> for IdMap<K, V> {
    fn index_mut(&mut self, id: K) -> &mut V {
        self.0.get_mut(&id).expect("the id is in use")
    }
}
