//! Finds out before a delete whether its previous key-values would be too large for an answer.

use crate::key_range::KeyRange;
use crate::range::with_value;
use crate::request::DeleteRangeRequest;
use crate::response_limit::ResponseLimit;
use crate::store::Store;
use crate::work_meter::KEY_WORK;

/// A step visits at least this many keys, so that a small delete never waits for another step.
const MIN_KEYS: u64 = 128;

/// Adds up the keys of a delete in steps, each as the store is then. It needs only the index.
#[derive(Clone, Debug)]
pub struct PrevKvSizing {
    /// The delete of the keys that are left.
    rest: DeleteRangeRequest,
    limit: ResponseLimit,
}

impl PrevKvSizing {
    /// Begins to compare the answer to a delete with a limit in bytes.
    #[must_use]
    pub fn new(delete: &DeleteRangeRequest, max_bytes: u64) -> PrevKvSizing {
        PrevKvSizing { rest: delete.clone(), limit: ResponseLimit::Within(max_bytes) }
    }

    /// Whether the answer exceeds the limit. `None`: that takes another step of so much work.
    pub fn exceeds(&mut self, store: &Store, work: u64) -> Option<bool> {
        if !self.rest.prev_kv {
            return Some(false);
        }
        let range = KeyRange::new(&self.rest.key, &self.rest.range_end);
        let mut entries = store.keyspace().index().entries(range, store.revision());
        let keys = usize::try_from((work / KEY_WORK).max(MIN_KEYS)).unwrap_or(usize::MAX);
        let mut found = entries.by_ref().take(keys).filter_map(|entry| entry.found());
        if found.any(|found| !self.limit.take(with_value(&found))) {
            return Some(true);
        }
        let Some(next) = entries.next() else { return Some(false) };
        self.rest.key = next.key().into();
        None
    }
}
