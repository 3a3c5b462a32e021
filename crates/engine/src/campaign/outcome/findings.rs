//! What a run tells the front end that has planned it, beside its verdict.
//!
//! Each front end has its own type. The engine only carries it from a job to the campaign's caller,
//! and does so as JSON: the job may be another process, and the released traits can get no further
//! associated type.

use std::collections::BTreeMap;
use std::ops::Deref;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// The findings of one run, or of many. The default is that of no run.
pub trait Findings: Clone + Default + Serialize + DeserializeOwned {
    /// Adds those of other runs. Their order must not matter, since shards are merged in any.
    fn merge(&mut self, other: Self);

    /// The entries of `reached` that the released JSON has for them.
    fn to_marks(&self) -> BTreeMap<String, u64>;

    /// Recovers them from those entries, for a merge: a campaign of 0.6.0 has nothing else, and one of a
    /// later build may have other fields. `None` if its campaigns are never merged.
    fn from_marks(_marks: &BTreeMap<String, u64>) -> Option<Self> {
        None
    }
}

/// In how many runs each thing has happened.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct RunCounts<K: Ord = String>(BTreeMap<K, u64>);

impl<K: Ord> RunCounts<K> {
    /// Notes something in the findings of one run, where a repeat does not count.
    pub fn note(&mut self, key: K) {
        self.0.insert(key, 1);
    }

    /// The sums saturate, since the numbers may come from a file.
    pub fn merge(&mut self, other: Self) {
        for (key, runs) in other.0 {
            let sum = self.0.entry(key).or_default();
            *sum = sum.saturating_add(runs);
        }
    }

    /// A mark for each key, which `name` spells.
    pub fn to_marks(&self, name: impl Fn(&K) -> String) -> impl Iterator<Item = (String, u64)> {
        self.iter().map(move |(key, runs)| (name(key), *runs))
    }

    /// The counts of those marks in which `key` finds one.
    pub fn from_marks(marks: &BTreeMap<String, u64>, key: impl Fn(&str) -> Option<K>) -> Self {
        RunCounts(marks.iter().filter_map(|(mark, runs)| Some((key(mark)?, *runs))).collect())
    }
}

impl<K: Ord> Default for RunCounts<K> {
    fn default() -> Self {
        RunCounts(BTreeMap::new())
    }
}

impl<K: Ord> Deref for RunCounts<K> {
    type Target = BTreeMap<K, u64>;

    fn deref(&self) -> &Self::Target {
        &self.0
    }
}
