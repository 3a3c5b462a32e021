//! Bounds from the index how much memory the keys of a response would take.

use crate::key_range::KeyRange;
use crate::keyspace::Keyspace;
use crate::range::{cost, is_plain, limit};
use crate::request::{
    DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, SortOrder, TxnRequest,
};
use crate::response_limit::KEY_VALUE_BYTES;
use crate::store::Store;

/// An estimate for one request. Its methods return bytes, or `None` once it has given up.
pub struct AnswerEstimate<'s> {
    keyspace: &'s Keyspace,
    max_bytes: u64,
    keys_left: u64,
    /// The size of the transaction's puts so far, all of which a later range may return.
    written: u64,
}

impl<'s> AnswerEstimate<'s> {
    /// An estimate that gives up at a range of more than `max_bytes`, or after `max_keys`.
    #[must_use]
    pub fn new(store: &'s Store, max_bytes: u64, max_keys: u64) -> AnswerEstimate<'s> {
        AnswerEstimate { keyspace: store.keyspace(), max_bytes, keys_left: max_keys, written: 0 }
    }

    /// The larger of the transaction's two branches.
    pub fn txn(&mut self, request: &TxnRequest) -> Option<u64> {
        Some(self.branch(&request.success)?.max(self.branch(&request.failure)?))
    }

    fn branch(&mut self, operations: &[RequestOp]) -> Option<u64> {
        let sizes = operations.iter().map(|operation| match operation {
            RequestOp::Range(range) => self.range(range),
            RequestOp::Put(put) => self.put(put),
            RequestOp::DeleteRange(delete) => self.delete(delete),
            RequestOp::Txn(nested) => self.txn(nested),
        });
        sizes.sum()
    }

    /// The previous value of a put, if it asks for that.
    pub fn put(&mut self, request: &PutRequest) -> Option<u64> {
        self.written += KEY_VALUE_BYTES + (request.key.len() + request.value.len()) as u64;
        if !request.prev_kv {
            return Some(0);
        }
        self.stored(&RangeRequest { key: request.key.clone(), ..RangeRequest::default() })
    }

    /// The previous values of a delete, if it asks for those.
    pub fn delete(&mut self, request: &DeleteRangeRequest) -> Option<u64> {
        if !request.prev_kv {
            return Some(0);
        }
        let (key, range_end) = (request.key.clone(), request.range_end.clone());
        self.stored(&RangeRequest { key, range_end, ..RangeRequest::default() })
    }

    /// The keys of a range. With a filter or a sort, any of them may be returned.
    pub fn range(&mut self, request: &RangeRequest) -> Option<u64> {
        if request.count_only { Some(0) } else { Some(self.stored(request)? + self.written) }
    }

    fn stored(&mut self, request: &RangeRequest) -> Option<u64> {
        let current = self.keyspace.current();
        let at = self.keyspace.readable_revision(request.revision, current).unwrap_or(current);
        let range = KeyRange::new(&request.key, &request.range_end);
        let mut entries = self.keyspace.index().entries(range, at);
        let descends = request.sort_order == SortOrder::Descend;
        let mut wanted = if is_plain(request) { limit(request) } else { u64::MAX };
        let mut sum = 0;
        let mut largest = 0_u64;
        let mut bytes = 0;
        while wanted > 0
            && let Some(entry) = if descends { entries.next_back() } else { entries.next() }
        {
            self.keys_left = self.keys_left.checked_sub(1)?;
            let Some(found) = entry.found() else { continue };
            let size = cost(request, &found);
            wanted -= 1;
            largest = largest.max(size);
            sum += size;
            bytes = u64::min(sum, largest.saturating_mul(limit(request)));
            if bytes > self.max_bytes {
                return None;
            }
        }
        Some(bytes)
    }
}
