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

mod sort;
pub(crate) mod view;

use quorate_vfs::Disk;

use self::sort::Sort;
use self::view::{Keys, Next, View};
use crate::budget::Budget;
use crate::error::{Error, Failure};
use crate::index::Found;
use crate::index::key_index::Summary;
use crate::key_range::KeyRange;
use crate::meter::RECORD_WORK;
use crate::request::{DeleteRangeRequest, RangeRequest, SortOrder, SortTarget};
use crate::response::{KeyValue, RangeResponse};
use crate::response_limit::{Answer, KEY_VALUE_BYTES};
use crate::revision::Revision;
use crate::store::Store;

impl Store {
    /// Whether the response to a delete would have more than `bytes` bytes of previous key-values,
    /// as the store is now. The index answers this without a read.
    #[must_use]
    pub fn answers_beyond(&self, request: &DeleteRangeRequest, bytes: u64) -> bool {
        let range = KeyRange::new(&request.key, &request.range_end);
        let found = self.index.find(range, self.current);
        let mut answer = Answer::Within(bytes);
        request.prev_kv && found.map(|found| with_value(&found)).any(|cost| !answer.take(cost))
    }

    /// Reads a range as of `current`, which is ahead of the keyspace's revision within a
    /// transaction that has written. Charges the response to `answer`, which must want one.
    pub(crate) fn read(
        &self,
        request: &RangeRequest,
        current: Revision,
        disk: &dyn Disk,
        answer: &mut Answer,
    ) -> Result<RangeResponse, Failure> {
        let at = self.readable_revision(request.revision, current)?;
        let view = View { store: self, disk, at, budget: Budget::UNLIMITED };
        let mut read = RangeRead::new(request, answer.room().expect("the response is wanted"));
        let mut kvs = Vec::new();
        while !read.is_done() {
            read.step(request, view, answer, &mut kvs)?;
            // Further passes over the range would all fall into this one step.
            if matches!(&read.phase, Phase::Sorting(sort) if sort.has_overflowed()) {
                *answer = Answer::TooLarge;
                return Err(Failure::TooLarge);
            }
        }
        Ok(RangeResponse { kvs, ..read.outline(current) })
    }

    /// Resolves and checks the revision of a read. As in etcd, zero or less means `current`.
    pub(crate) fn readable_revision(
        &self,
        requested: Option<Revision>,
        current: Revision,
    ) -> Result<Revision, Error> {
        let revision = requested.filter(|revision| revision.0 > 0).unwrap_or(current);
        if revision > current {
            return Err(Error::FutureRevision);
        }
        if revision < self.compacted {
            return Err(Error::Compacted);
        }
        Ok(revision)
    }
}

/// The progress of reading one range.
#[derive(Debug)]
pub(crate) struct RangeRead {
    phase: Phase,
    count: u64,
    /// How many more keys the limit allows.
    left: u64,
    more: bool,
    sort_bytes: u64,
}

#[derive(Debug)]
enum Phase {
    /// These keys are not counted yet.
    Counting(Keys),
    /// The response is in the order of the keys, and these come next.
    Listing(Keys),
    Sorting(Box<Sort>),
    Done,
}

impl RangeRead {
    /// A read whose sort, if it needs one, holds at most `sort_bytes` and one more key.
    pub(crate) fn new(request: &RangeRequest, sort_bytes: u64) -> RangeRead {
        let phase = Phase::Counting(Keys::of(request));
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
    /// to `kvs`. A step that meets a damaged record adds none, and can be repeated.
    pub(crate) fn step(
        &mut self,
        request: &RangeRequest,
        view: View<'_>,
        answer: &mut Answer,
        kvs: &mut Vec<KeyValue>,
    ) -> Result<(), Failure> {
        let mut batch =
            Batch { request, found: Vec::new(), left: self.left, more: false, answer: *answer };
        match &mut self.phase {
            Phase::Counting(keys) => {
                let (count, rest) = view.count(keys);
                self.count += count;
                self.phase = rest.map_or_else(|| self.after_count(request), Phase::Counting);
            }
            Phase::Listing(keys) => {
                let descends = request.sort_order == SortOrder::Descend;
                let rest = view.visit(keys, descends, |found| {
                    Ok(if passes(request, view, &found)? { batch.add(found) } else { Next::GO_ON })
                })?;
                batch.fetch(view, answer, kvs)?;
                self.phase = rest.map_or(Phase::Done, Phase::Listing);
            }
            Phase::Sorting(sort) if sort.is_ranking() => sort.rank(request, view, self.left)?,
            Phase::Sorting(sort) => {
                view.visit_each(sort.keys(), |found| batch.add(found));
                batch.fetch(view, answer, kvs)?;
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
            Phase::Listing(Keys::of(request))
        } else {
            Phase::Sorting(Box::new(Sort::new(request, self.sort_bytes)))
        }
    }
}

/// The keys that one step returns. Their records are fetched together, once they are known to fit
/// into the response limit.
struct Batch<'a> {
    request: &'a RangeRequest,
    found: Vec<Found<'a>>,
    left: u64,
    more: bool,
    answer: Answer,
}

impl<'a> Batch<'a> {
    fn add(&mut self, found: Found<'a>) -> Next {
        if self.left == 0 {
            self.more = true;
            return Next::Stop;
        }
        if !self.answer.take(cost(self.request, &found)) {
            return Next::Stop;
        }
        self.left -= 1;
        self.found.push(found);
        Next::Continue { reserved: fetch_work(self.request, &found) }
    }

    fn fetch(
        &self,
        view: View<'_>,
        answer: &mut Answer,
        kvs: &mut Vec<KeyValue>,
    ) -> Result<(), Failure> {
        if self.answer.is_wanted() {
            let fetched = view.fetch(&self.found, self.request.keys_only)?;
            if kvs.is_empty() { *kvs = fetched } else { kvs.extend(fetched) }
        }
        *answer = self.answer;
        answer.complete(())
    }
}

/// The work of returning a key.
pub(crate) fn fetch_work(request: &RangeRequest, found: &Found<'_>) -> u64 {
    match request.keys_only && found.summary().is_some() {
        true => RECORD_WORK + found.key_len() as u64,
        false => RECORD_WORK + found.location().size_bound(),
    }
}

pub(crate) fn limit(request: &RangeRequest) -> u64 {
    if request.limit == 0 { u64::MAX } else { request.limit }
}

fn passes(request: &RangeRequest, view: View<'_>, found: &Found<'_>) -> Result<bool, Failure> {
    if !is_filtered(request) {
        return Ok(true);
    }
    let Summary { create_revision, mod_revision, .. } = view.summary(found)?;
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
fn cost(request: &RangeRequest, found: &Found<'_>) -> u64 {
    match request.keys_only {
        true => KEY_VALUE_BYTES + found.key_len() as u64,
        false => with_value(found),
    }
}

fn with_value(found: &Found<'_>) -> u64 {
    KEY_VALUE_BYTES + found.location().size_bound()
}
