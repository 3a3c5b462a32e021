//! What a run tells the front end that has planned it, beside its verdict.
//!
//! Each front end has its own type, and several of them share one subject. So the engine carries
//! findings from a job to the campaign's caller without knowing their type.

use std::any::Any;
use std::collections::BTreeMap;
use std::fmt::Debug;
use std::ops::Deref;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

/// The findings of one run, or of many. The default is that of no run.
pub trait Findings:
    Clone + Debug + Default + Serialize + DeserializeOwned + Send + Sync + 'static
{
    /// Adds those of other runs. Their order must not matter, since shards are merged in any.
    fn merge(&mut self, other: Self);

    /// The entries of `reached` that a campaign's JSON has for them.
    fn to_marks(&self) -> BTreeMap<String, u64>;

    /// Recovers them from those entries, for a merge: a campaign of 0.6.0 has nothing else, and one of a
    /// later build may have other fields. `None` if its campaigns are never merged.
    fn from_marks(_marks: &BTreeMap<String, u64>) -> Option<Self> {
        None
    }
}

/// For a caller that wants none. It ignores whatever a job sends.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct NoFindings {}

impl Findings for NoFindings {
    fn merge(&mut self, _: NoFindings) {}

    fn to_marks(&self) -> BTreeMap<String, u64> {
        BTreeMap::new()
    }
}

/// The findings of a run, on their way to the code that knows their type.
#[derive(Debug)]
pub(crate) enum RunFindings {
    Own(Box<dyn AnyFindings>),
    /// A job in another process has sent them.
    Received(Value),
}

pub(crate) trait AnyFindings: Any + Debug + Send + Sync {
    fn to_json(&self) -> Value;
}

impl<F: Findings> AnyFindings for F {
    fn to_json(&self) -> Value {
        serde_json::json!(self)
    }
}

impl RunFindings {
    /// Findings of another type say nothing to this front end.
    pub(crate) fn get<F: Findings>(&self) -> F {
        match self {
            RunFindings::Own(own) => {
                let own: &dyn Any = &**own;
                own.downcast_ref().cloned().unwrap_or_default()
            }
            RunFindings::Received(json) => {
                F::deserialize(json).expect("the job runs the campaign's front end")
            }
        }
    }
}

impl Serialize for RunFindings {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            RunFindings::Own(own) => own.to_json().serialize(serializer),
            RunFindings::Received(json) => json.serialize(serializer),
        }
    }
}

impl<'de> Deserialize<'de> for RunFindings {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Value::deserialize(deserializer).map(RunFindings::Received)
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

    /// Takes back what was noted.
    pub fn forget<Q: Ord + ?Sized>(&mut self, key: &Q)
    where
        K: std::borrow::Borrow<Q>,
    {
        self.0.remove(key);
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
