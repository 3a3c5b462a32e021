//! Serves reads: selects the keys of a range, and checks whether a revision can be read.
//!
//! Owns limit, filters, order and count. Changes nothing.
//!
//! A read selects its keys in the index, and fetches only their records. Counts, `keys_only`,
//! filters and sorts other than by value need no records, unless a key has changed since the read's
//! revision.
//!
//! Between its steps a read holds keys, never index positions or locations, because the store may
//! change. An immediate read takes the same steps with an unlimited budget.

pub(crate) mod cost_estimate;
pub(crate) mod revision_view;
mod sort;

use quorate_vfs::Disk;

use crate::error::Failure;
use crate::index::VisibleKey;
use crate::index::key_index::KeyMetadata;
use crate::keyspace::Keyspace;
use crate::range::revision_view::{RemainingKeys, View, WalkControl};
use crate::range::sort::Sort;
use crate::request::{RangeRequest, SortOrder, SortTarget};
use crate::response::{KeyValue, RangeResponse};
use crate::response_limit::{KEY_VALUE_BYTES, ResponseLimit};
use crate::revision::Revision;
use crate::validate::validate_range;
use crate::work_budget::Budget;
use crate::work_meter::RECORD_WORK;

/// Validates and reads a range outside a transaction.
pub(crate) fn serve_range(
    keyspace: &Keyspace,
    request: &RangeRequest,
    disk: &dyn Disk,
    mut response_limit: ResponseLimit,
) -> Result<RangeResponse, Failure> {
    validate_range(request)?;
    read_range(keyspace, request, keyspace.current(), disk, &mut response_limit)
}

/// Reads a range as of `current`, which is ahead of the keyspace's revision within a
/// transaction that has written. Charges the response to `response_limit`, which must want one.
pub(crate) fn read_range(
    keyspace: &Keyspace,
    request: &RangeRequest,
    current: Revision,
    disk: &dyn Disk,
    response_limit: &mut ResponseLimit,
) -> Result<RangeResponse, Failure> {
    let mut read = WholeRange::new(request, *response_limit);
    loop {
        let step = (current, Budget::UNLIMITED);
        if let Some(response) = read.step(keyspace, request, step, disk, response_limit)? {
            return Ok(response);
        }
    }
}

/// A range whose keys are gathered into one response.
#[derive(Clone, Debug)]
pub(crate) struct WholeRange {
    read: RangeRead,
    output: Output,
}

impl WholeRange {
    /// `response_limit` must want a response.
    pub(crate) fn new(request: &RangeRequest, response_limit: ResponseLimit) -> WholeRange {
        let sort_bytes = response_limit.remaining().expect("the response is wanted");
        WholeRange {
            read: RangeRead::new(request, sort_bytes),
            output: Output::new(u64::MAX, None),
        }
    }

    /// A step of [`read_range`], which can be repeated after damage. The last one returns the
    /// response.
    pub(crate) fn step(
        &mut self,
        keyspace: &Keyspace,
        request: &RangeRequest,
        (current, budget): (Revision, Budget),
        disk: &dyn Disk,
        response_limit: &mut ResponseLimit,
    ) -> Result<Option<RangeResponse>, Failure> {
        let at = keyspace.readable_revision(request.revision, current)?;
        let view = View { keyspace, disk, at, budget };
        self.read.step(request, view, response_limit, &mut self.output)?;
        // Further passes over the range would make its work quadratic.
        if matches!(&self.read.phase, Phase::Sorting(sort) if sort.has_overflowed()) {
            *response_limit = ResponseLimit::TooLarge;
            return Err(Failure::TooLarge);
        }
        Ok(self.read.is_done().then(|| RangeResponse {
            kvs: std::mem::take(&mut self.output.kvs),
            ..self.read.outline(current)
        }))
    }
}

/// Computes the size of a key-value in some encoding, from its other fields and the length of its
/// value. The value itself may be missing.
pub type KeySize = fn(&KeyValue, usize) -> u64;

/// Takes the keys that a step finds.
#[derive(Clone, Debug)]
pub(crate) struct Output {
    pub(crate) kvs: Vec<KeyValue>,
    /// How much memory further keys may take.
    credit: u64,
    /// The memory for the key at which the credit has run out.
    pub(crate) next_key_bytes: Option<u64>,
    /// If set, the keys only add to `measured`.
    size: Option<KeySize>,
    pub(crate) measured: u64,
}

impl Output {
    pub(crate) fn new(credit: u64, size: Option<KeySize>) -> Output {
        Output { kvs: Vec::new(), credit, next_key_bytes: None, size, measured: 0 }
    }
}

/// The progress of reading one range.
#[derive(Clone, Debug)]
pub(crate) struct RangeRead {
    phase: Phase,
    count: u64,
    /// How many more keys the limit allows.
    left: u64,
    more: bool,
    sort_bytes: u64,
}

#[derive(Clone, Debug)]
enum Phase {
    /// These keys are not counted yet.
    Counting(RemainingKeys),
    /// The response is in the order of the keys, and these come next.
    Listing(RemainingKeys),
    Sorting(Box<Sort>),
    Done,
}

impl RangeRead {
    /// A read whose sort, if it needs one, holds at most `sort_bytes` and one more key.
    pub(crate) fn new(request: &RangeRequest, sort_bytes: u64) -> RangeRead {
        let phase = Phase::Counting(RemainingKeys::of(request));
        RangeRead { phase, count: 0, left: limit(request), more: false, sort_bytes }
    }

    pub(crate) fn is_done(&self) -> bool {
        matches!(self.phase, Phase::Done)
    }

    /// The response of a read that is done, without its keys.
    pub(crate) fn outline(&self, revision: Revision) -> RangeResponse {
        RangeResponse { revision, kvs: Vec::new(), more: self.more, count: self.count }
    }

    /// Continues until the budget is spent or a phase ends, and adds the next keys of the response
    /// to `output`. A step that meets a damaged record adds none, and can be repeated.
    pub(crate) fn step(
        &mut self,
        request: &RangeRequest,
        view: View<'_>,
        response_limit: &mut ResponseLimit,
        output: &mut Output,
    ) -> Result<(), Failure> {
        let mut batch = Batch {
            request,
            output,
            found: Vec::new(),
            left: self.left,
            more: false,
            response_limit: *response_limit,
        };
        match &mut self.phase {
            Phase::Counting(keys) => {
                let (count, rest) = view.count(keys);
                self.count += count;
                self.phase = rest.map_or_else(|| self.after_count(request), Phase::Counting);
            }
            Phase::Listing(keys) => {
                let descends = request.sort_order == SortOrder::Descend;
                let rest = view.visit(keys, descends, |found| {
                    Ok(if passes(request, view, &found)? {
                        batch.add(found)
                    } else {
                        WalkControl::CONTINUE
                    })
                })?;
                batch.fetch(view, response_limit)?;
                self.phase = rest.map_or(Phase::Done, Phase::Listing);
            }
            Phase::Sorting(sort) if sort.is_ranking() => sort.rank(request, view, self.left)?,
            Phase::Sorting(sort) => {
                view.visit_each(sort.keys(), |found| batch.add(found));
                batch.fetch(view, response_limit)?;
                if batch.more || !sort.advance(request, batch.found.len()) {
                    self.phase = Phase::Done;
                }
            }
            Phase::Done => return Ok(()),
        }
        (self.left, self.more) = (batch.left, batch.more);
        Ok(())
    }

    fn after_count(&self, request: &RangeRequest) -> Phase {
        if request.count_only || self.count == 0 {
            Phase::Done
        } else if request.sort_target == SortTarget::Key {
            Phase::Listing(RemainingKeys::of(request))
        } else {
            Phase::Sorting(Box::new(Sort::new(request, self.sort_bytes)))
        }
    }
}

/// The keys that one step returns. Their records are fetched together, once they are known to fit
/// into the response limit.
struct Batch<'a> {
    request: &'a RangeRequest,
    output: &'a mut Output,
    found: Vec<VisibleKey<'a>>,
    left: u64,
    more: bool,
    response_limit: ResponseLimit,
}

impl<'a> Batch<'a> {
    fn add(&mut self, found: VisibleKey<'a>) -> WalkControl {
        if self.left == 0 {
            self.more = true;
            return WalkControl::Stop;
        }
        let bytes = cost(self.request, &found);
        if bytes > self.output.credit {
            self.output.next_key_bytes = Some(bytes);
            return WalkControl::Pause;
        }
        if !self.response_limit.take(bytes) {
            return WalkControl::Stop;
        }
        self.output.credit -= bytes;
        self.left -= 1;
        self.found.push(found);
        let reserved = match self.output.size.is_some() && found.value_len().is_some() {
            true => RECORD_WORK + found.key_len() as u64,
            false => fetch_work(self.request, &found),
        };
        WalkControl::Continue { reserved }
    }

    fn fetch(&mut self, view: View<'_>, response_limit: &mut ResponseLimit) -> Result<(), Failure> {
        if self.response_limit.is_wanted() {
            let (keys_only, kvs) = (self.request.keys_only, &mut self.output.kvs);
            match self.output.size {
                Some(size) => self.output.measured += view.measure(&self.found, keys_only, size)?,
                None if kvs.is_empty() => *kvs = view.fetch(&self.found, keys_only)?,
                None => kvs.extend(view.fetch(&self.found, keys_only)?),
            }
        }
        *response_limit = self.response_limit;
        response_limit.complete(())
    }
}

/// The work of returning a key.
fn fetch_work(request: &RangeRequest, found: &VisibleKey<'_>) -> u64 {
    match request.keys_only && found.metadata().is_some() {
        true => RECORD_WORK + found.key_len() as u64,
        false => RECORD_WORK + found.location().size_bound(),
    }
}

pub(crate) fn limit(request: &RangeRequest) -> u64 {
    if request.limit == 0 { u64::MAX } else { request.limit }
}

fn passes(request: &RangeRequest, view: View<'_>, found: &VisibleKey<'_>) -> Result<bool, Failure> {
    if !is_filtered(request) {
        return Ok(true);
    }
    let KeyMetadata { create_revision, mod_revision, .. } = view.metadata(found)?;
    Ok(request.min_mod_revision.is_none_or(|min| mod_revision >= min)
        && request.max_mod_revision.is_none_or(|max| mod_revision <= max)
        && request.min_create_revision.is_none_or(|min| create_revision >= min)
        && request.max_create_revision.is_none_or(|max| create_revision <= max))
}

/// Whether the response is a prefix or a suffix of the range, in key order.
pub(crate) fn is_plain(request: &RangeRequest) -> bool {
    request.sort_target == SortTarget::Key && !is_filtered(request)
}

fn is_filtered(request: &RangeRequest) -> bool {
    request.min_mod_revision.is_some()
        || request.max_mod_revision.is_some()
        || request.min_create_revision.is_some()
        || request.max_create_revision.is_some()
}

/// The size of a key in the response.
pub(crate) fn cost(request: &RangeRequest, found: &VisibleKey<'_>) -> u64 {
    match request.keys_only {
        true => KEY_VALUE_BYTES + found.key_len() as u64,
        false => with_value(found),
    }
}

pub(crate) fn with_value(found: &VisibleKey<'_>) -> u64 {
    KEY_VALUE_BYTES + found.location().size_bound()
}
