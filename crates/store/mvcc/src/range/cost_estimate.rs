//! Estimates from the index whether a read fits into one step.

use crate::index::VisibleKey;
use crate::key_range::KeyRange;
use crate::keyspace::Keyspace;
use crate::range::{fetch_work, is_plain, limit};
use crate::request::{RangeRequest, RequestOp, SortOrder, TxnRequest};
use crate::revision::Revision;
use crate::work_meter::{KEY_WORK, RECORD_WORK};

pub(crate) fn range_fits(keyspace: &Keyspace, request: &RangeRequest, work: u64) -> bool {
    Estimate { keyspace, left: work }.range(request).is_some()
}

pub(crate) fn txn_fits(keyspace: &Keyspace, request: &TxnRequest, work: u64) -> bool {
    Estimate { keyspace, left: work }.txn(request).is_some()
}

/// The remaining work of an estimate. Its methods return `None` once that runs out.
struct Estimate<'s> {
    keyspace: &'s Keyspace,
    left: u64,
}

impl Estimate<'_> {
    fn txn(&mut self, request: &TxnRequest) -> Option<()> {
        for condition in &request.compare {
            let range = KeyRange::new(&condition.key, &condition.range_end);
            self.walk((range, self.keyspace.current()), false, u64::MAX, record_work)?;
        }
        request.success.iter().chain(&request.failure).try_for_each(|operation| match operation {
            RequestOp::Range(range) => self.range(range),
            RequestOp::Txn(nested) => self.txn(nested),
            RequestOp::Put(put) if put.prev_kv || put.ignore_value || put.ignore_lease => {
                self.records(KeyRange::Key(&put.key))
            }
            RequestOp::DeleteRange(delete) if delete.prev_kv => {
                self.records(KeyRange::new(&delete.key, &delete.range_end))
            }
            RequestOp::Put(_) | RequestOp::DeleteRange(_) => Some(()),
        })
    }

    fn records(&mut self, range: KeyRange<'_>) -> Option<()> {
        self.walk((range, self.keyspace.current()), false, u64::MAX, record_work)
    }

    fn range(&mut self, request: &RangeRequest) -> Option<()> {
        let keyspace = self.keyspace;
        let Ok(at) = keyspace.readable_revision(request.revision, keyspace.current()) else {
            return Some(());
        };
        let range = KeyRange::new(&request.key, &request.range_end);
        let descends = request.sort_order == SortOrder::Descend;
        if !request.count_only && is_plain(request) {
            let max_keys = limit(request).saturating_add(1);
            self.walk((range, at), descends, max_keys, |found| fetch_work(request, found))?;
        } else if !request.count_only {
            // A record may be fetched to be filtered, to be ranked, and to be answered.
            self.walk((range, at), false, u64::MAX, |found| 3 * record_work(found))?;
        }
        if matches!(range, KeyRange::Key(_)) {
            return Some(());
        }
        let before = keyspace.work_done();
        let (_, rest) = keyspace.index().count_some(range, at, self.left / KEY_WORK);
        self.take(keyspace.work_done() - before).filter(|()| rest.is_none())
    }

    fn walk(
        &mut self,
        (range, at): (KeyRange<'_>, Revision),
        descends: bool,
        mut max_keys: u64,
        work: impl Fn(&VisibleKey<'_>) -> u64,
    ) -> Option<()> {
        self.take(KEY_WORK)?;
        let mut entries = self.keyspace.index().entries(range, at);
        while max_keys > 0
            && let Some(entry) = if descends { entries.next_back() } else { entries.next() }
        {
            let found = entry.found();
            max_keys -= u64::from(found.is_some());
            self.take(KEY_WORK + found.as_ref().map_or(0, &work))?;
        }
        Some(())
    }

    fn take(&mut self, work: u64) -> Option<()> {
        self.left = self.left.checked_sub(work)?;
        Some(())
    }
}

fn record_work(found: &VisibleKey<'_>) -> u64 {
    RECORD_WORK + found.location().size_bound()
}
