//! Notices when two threads touch the same memory, one after the other.

use std::collections::BTreeMap;

use crate::places::{Address, Hit, Place};

/// Each checkpoint has a copy, so it starts afresh at this size.
const MAX_ADDRESSES: usize = 2048;

#[derive(Clone, Debug, Default)]
pub(super) struct Conflicts {
    last_hits: BTreeMap<Address, Hit>,
}

impl Conflicts {
    /// Returns the place of the last hit of the same memory, if that was another thread's and their
    /// order can matter.
    pub(super) fn note(&mut self, hit: &Hit) -> Option<Place> {
        if self.last_hits.len() >= MAX_ADDRESSES {
            self.last_hits.clear();
        }
        let last = self.last_hits.insert(hit.address?, hit.clone())?;
        (last.actor != hit.actor && last.access.conflicts_with(hit.access)).then_some(last.place)
    }
}
