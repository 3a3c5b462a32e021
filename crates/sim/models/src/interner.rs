//! Stores each value once, under a small number.

use std::hash::{BuildHasher, Hash, Hasher};

/// Different values in the order of their insertion, with a hash table of their numbers.
#[derive(Debug)]
pub(crate) struct Interner<T> {
    values: Vec<T>,
    /// An open hash table of indexes into `values`, at most half full; free slots are [`EMPTY`].
    table: Vec<u32>,
}

const EMPTY: u32 = u32::MAX;

impl<T: Eq + Hash> Interner<T> {
    pub(crate) fn new() -> Interner<T> {
        Interner { values: Vec::new(), table: vec![EMPTY; 1024] }
    }

    pub(crate) fn len(&self) -> usize {
        self.values.len()
    }

    pub(crate) fn get(&self, number: u32) -> &T {
        &self.values[number as usize]
    }

    /// The number of a value, and whether it is new.
    pub(crate) fn add(&mut self, value: T) -> (u32, bool) {
        let slot = self.slot(&value);
        if self.table[slot] != EMPTY {
            return (self.table[slot], false);
        }
        let number = u32::try_from(self.len()).expect("four billion values do not fit in memory");
        self.table[slot] = number;
        self.values.push(value);
        if self.len() * 2 > self.table.len() {
            self.table = vec![EMPTY; self.table.len() * 2];
            for number in 0..self.values.len() {
                let slot = self.slot(&self.values[number]);
                self.table[slot] = number as u32;
            }
        }
        (number, true)
    }

    /// The slot of a value, or the free slot where it belongs.
    fn slot(&self, value: &T) -> usize {
        let mask = self.table.len() - 1;
        let mut slot = Fold.hash_one(value) as usize & mask;
        while self.table[slot] != EMPTY && self.values[self.table[slot] as usize] != *value {
            slot = (slot + 1) & mask;
        }
        slot
    }
}

/// A hash map with a fixed hash function.
#[expect(
    clippy::disallowed_types,
    reason = "no code iterates over it, and its hashes are the same in every run"
)]
pub(crate) type FoldMap<K, V> = std::collections::HashMap<K, V, Fold>;

/// A hash function without a random seed, since no attacker chooses the states.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Fold;

impl BuildHasher for Fold {
    type Hasher = FoldHasher;

    fn build_hasher(&self) -> FoldHasher {
        FoldHasher(0)
    }
}

/// Hashes eight bytes at a time by a folded multiplication.
#[derive(Debug)]
pub(crate) struct FoldHasher(u64);

impl Hasher for FoldHasher {
    fn finish(&self) -> u64 {
        self.0
    }

    fn write(&mut self, bytes: &[u8]) {
        for chunk in bytes.chunks(8) {
            let mut word = [0; 8];
            word[..chunk.len()].copy_from_slice(chunk);
            self.write_u64(u64::from_le_bytes(word));
        }
    }

    fn write_u64(&mut self, word: u64) {
        let product = u128::from(self.0 ^ word ^ 0x9e37_79b9_7f4a_7c15) * 0xbb67_ae85_84ca_a73b;
        self.0 = (product as u64) ^ (product >> 64) as u64;
    }
}
