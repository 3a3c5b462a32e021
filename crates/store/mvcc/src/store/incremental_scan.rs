//! Reads a range, or a transaction that writes nothing, in bounded steps.
//!
//! The result equals that of an atomic read when the scan began, whatever is written or compacted
//! between the steps. A scan returns keys as it finds them, so the caller need not hold the whole
//! response.

use std::slice;

use quorate_vfs::Disk;

use crate::compaction::pinned_revisions::Pin;
use crate::error::{Error, Failure};
use crate::range::revision_view::View;
use crate::range::{KeySize, Output, RangeRead};
use crate::request::{RangeRequest, RequestOp, SortTarget};
use crate::response::{KeyValue, RangeResponse, ResponseOp, TxnResponse};
use crate::response_limit::ResponseLimit;
use crate::revision::Revision;
use crate::store::Store;
use crate::txn::branch;
use crate::txn_branches::Branches;
use crate::work_budget::Budget;
use crate::work_meter::KEY_WORK;

/// A read in progress. Until it is dropped, later compactions [free
/// nothing](Store::delayed_compaction).
#[derive(Clone, Debug)]
pub struct Scan {
    request: RequestOp,
    /// The store's revision when the scan began.
    revision: Revision,
    /// Pins the store's last compaction at that time.
    pin: Pin,
    branches: Branches,
    /// The ranges in these branches, in the order of the response.
    ranges: Vec<RangeRequest>,
    /// The responses of the finished ranges, without their keys.
    outlines: Vec<RangeResponse>,
    reading: Option<RangeRead>,
    response_limit: ResponseLimit,
    sort_bytes: u64,
    step_bytes: u64,
    next_key_bytes: Option<u64>,
    /// Set if the scan measures its keys instead of returning them.
    size: Option<KeySize>,
    sizes: Vec<u64>,
}

/// The next keys of a scan's response.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ScanPart {
    /// The index of the keys' range among all ranges of the response, nested ones included.
    pub range: usize,
    /// The keys; never empty.
    pub kvs: Vec<KeyValue>,
}

impl ScanPart {
    /// Keys for [`Scan::response`] to put into a range.
    #[must_use]
    pub fn new(range: usize, kvs: Vec<KeyValue>) -> ScanPart {
        ScanPart { range, kvs }
    }
}

impl Scan {
    pub(super) fn new(request: RequestOp, revision: Revision, pin: Pin) -> Scan {
        Scan {
            branches: Branches::of(request.clone()),
            request,
            revision,
            pin,
            ranges: Vec::new(),
            outlines: Vec::new(),
            reading: None,
            response_limit: ResponseLimit::UNBOUNDED,
            sort_bytes: u64::MAX,
            step_bytes: u64::MAX,
            next_key_bytes: None,
            size: None,
            sizes: Vec::new(),
        }
    }

    /// The revision of the response's header: the store's when the scan began.
    #[must_use]
    pub fn revision(&self) -> Revision {
        self.revision
    }

    /// Makes the scan fail as too large once its keys would take more memory together.
    pub fn limit_answer(&mut self, bytes: u64) {
        self.response_limit = ResponseLimit::Within(bytes);
    }

    /// Limits the memory for sorting. A sort that needs more passes over its range several times.
    pub fn limit_sorts(&mut self, bytes: u64) {
        self.sort_bytes = bytes;
    }

    /// Limits the memory for the keys of each further step. A step ends before a key that would
    /// exceed it, even if that is its first: see [`Scan::next_key_bytes`].
    pub fn limit_steps(&mut self, bytes: u64) {
        self.step_bytes = bytes;
    }

    /// The memory for the next key, if the last step has ended because that key did not fit.
    #[must_use]
    pub fn next_key_bytes(&self) -> Option<u64> {
        self.next_key_bytes
    }

    /// A copy whose steps add up the [sizes](Scan::sizes) of the remaining keys, and return none.
    /// The index suffices for that, except for keys that have changed since the read's revision.
    /// The copy sorts in memory of its own.
    #[must_use]
    pub fn measuring(&self, size: KeySize) -> Scan {
        Scan { size: Some(size), step_bytes: u64::MAX, ..self.clone() }
    }

    /// The size of the keys that were [measured](Scan::measuring) so far, for each
    /// [range](ScanPart::range) that is known so far.
    #[must_use]
    pub fn sizes(&self) -> &[u64] {
        &self.sizes
    }

    /// How many keys a sort may have to hold; 0 if all ranges are in the order of their keys.
    #[must_use]
    pub fn sorted_keys(&self) -> u64 {
        sorted_keys(&self.request)
    }

    /// Whether all keys were returned.
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.branches.is_done() && self.outlines.len() == self.ranges.len()
    }

    /// Whether the store can still serve the scan. This can be false only if the store is in
    /// memory, has [broken its pins](Store::break_pins), or was replaced.
    #[must_use]
    pub fn is_readable(&self, store: &Store) -> bool {
        store.still_has(self.pin.revision())
    }

    /// Makes the next steps return the same keys once more, without a limit on the response.
    pub fn rewind(&mut self) {
        self.outlines.clear();
        self.sizes.fill(0);
        (self.reading, self.response_limit) = (None, ResponseLimit::UNBOUNDED);
    }

    /// Continues until the budget is spent, and adds the keys that it finds to `parts`.
    ///
    /// # Errors
    /// Refused: a range of a transaction names a revision that was unreadable when the scan began,
    /// or the store no longer has the scan's revision ([`Error::Compacted`]). Too large: the
    /// response exceeds its limit. Damaged: the added parts are valid, and the scan can continue
    /// after a repair.
    ///
    /// # Panics
    /// If the chosen branch of a transaction has a put or a delete.
    pub fn step(
        &mut self,
        store: &Store,
        disk: &dyn Disk,
        budget: Budget,
        parts: &mut Vec<ScanPart>,
    ) -> Result<(), Failure> {
        let view = View { keyspace: store.keyspace(), disk, at: self.revision, budget };
        if !store.still_has(self.revision) {
            return Err(Error::Compacted.into());
        }
        let mut output = Output::new(self.step_bytes, self.size);
        self.next_key_bytes = None;
        while !self.is_done() {
            // Operations that meet no key take time as well.
            store.count_work(KEY_WORK);
            if self.branches.is_done() {
                self.read(store, view, &mut output, parts)?
            } else {
                self.decide(view)?
            }
            self.next_key_bytes = output.next_key_bytes;
            if budget.is_spent(store) || self.next_key_bytes.is_some() {
                break;
            }
        }
        Ok(())
    }

    /// Decides or checks the next operation. No key is returned before all are decided.
    fn decide(&mut self, view: View<'_>) -> Result<(), Failure> {
        if let Some(RequestOp::Range(range)) = self.branches.peek() {
            match range.revision {
                Some(at) if at > self.revision => return Err(Error::FutureRevision.into()),
                Some(at) if at < self.pin.revision() => return Err(Error::Compacted.into()),
                _ => {}
            }
        }
        match self.branches.step(view)? {
            None => {}
            Some(RequestOp::Range(range)) => {
                self.ranges.push(range);
                self.sizes.push(0);
            }
            Some(_) => panic!("a scan writes nothing"),
        }
        Ok(())
    }

    fn read(
        &mut self,
        store: &Store,
        view: View<'_>,
        output: &mut Output,
        parts: &mut Vec<ScanPart>,
    ) -> Result<(), Failure> {
        let range = self.outlines.len();
        let request = &self.ranges[range];
        let at = request.revision.filter(|at| at.0 > 0).unwrap_or(self.revision);
        if !store.still_has(at) {
            return Err(Error::Compacted.into());
        }
        let read = self.reading.get_or_insert_with(|| RangeRead::new(request, self.sort_bytes));
        read.step(request, View { at, ..view }, &mut self.response_limit, output)?;
        self.sizes[range] += std::mem::take(&mut output.measured);
        if !output.kvs.is_empty() {
            parts.push(ScanPart { range, kvs: std::mem::take(&mut output.kvs) });
        }
        if let Some(read) = self.reading.take_if(|read| read.is_done()) {
            self.outlines.push(read.outline(self.revision));
        }
        Ok(())
    }

    /// Builds the response from `parts`. Pass all parts for the whole response, or none for a
    /// response without keys.
    ///
    /// # Panics
    /// If the scan is not done.
    #[must_use]
    pub fn response(&self, parts: Vec<ScanPart>) -> ResponseOp {
        assert!(self.is_done(), "only a scan that is done has a response");
        let mut ranges = self.outlines.clone();
        parts.into_iter().for_each(|part| ranges[part.range].kvs.extend(part.kvs));
        match respond(&self.request, &mut self.branches.path().iter(), &mut ranges.into_iter()) {
            ResponseOp::Txn(txn) => ResponseOp::Txn(TxnResponse { revision: self.revision, ..txn }),
            range => range,
        }
    }
}

fn respond(
    request: &RequestOp,
    path: &mut slice::Iter<'_, bool>,
    ranges: &mut impl Iterator<Item = RangeResponse>,
) -> ResponseOp {
    let RequestOp::Txn(txn) = request else {
        return ResponseOp::Range(ranges.next().expect("every range was read"));
    };
    let succeeded = *path.next().expect("every transaction was decided");
    let responses = branch(txn, succeeded).iter().map(|next| respond(next, path, ranges)).collect();
    ResponseOp::Txn(TxnResponse { revision: Revision(0), succeeded, responses })
}

fn sorted_keys(request: &RequestOp) -> u64 {
    match request {
        RequestOp::Range(range) if range.sort_target != SortTarget::Key && !range.count_only => {
            crate::range::limit(range).saturating_add(1)
        }
        RequestOp::Txn(txn) => {
            txn.success.iter().chain(&txn.failure).map(sorted_keys).max().unwrap_or(0)
        }
        _ => 0,
    }
}
