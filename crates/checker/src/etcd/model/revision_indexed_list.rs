//! A list with one value for each revision, from the first judged one on.

use std::ops::{Index, IndexMut};

#[derive(Clone, Debug)]
pub(crate) struct ByRevision<T> {
    first: u64,
    all: Vec<T>,
}

impl<T> ByRevision<T> {
    pub(crate) const fn new(first: u64, all: Vec<T>) -> Self {
        Self { first, all }
    }

    pub(crate) fn get(&self, revision: u64) -> Option<&T> {
        self.all.get(revision.checked_sub(self.first)? as usize)
    }

    /// The revision after the last one.
    pub(crate) const fn next(&self) -> u64 {
        self.first + self.all.len() as u64
    }

    pub(crate) fn push(&mut self, value: T) {
        self.all.push(value);
    }

    /// Removes the revisions from `next` on.
    pub(crate) fn truncate(&mut self, next: u64) {
        self.all.truncate((next - self.first) as usize);
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (u64, &T)> {
        (self.first..).zip(&self.all)
    }
}

impl<T> Index<u64> for ByRevision<T> {
    type Output = T;

    fn index(&self, revision: u64) -> &T {
        &self.all[(revision - self.first) as usize]
    }
}

impl<T> IndexMut<u64> for ByRevision<T> {
    fn index_mut(&mut self, revision: u64) -> &mut T {
        &mut self.all[(revision - self.first) as usize]
    }
}
