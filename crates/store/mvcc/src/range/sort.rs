//! Orders a range by something other than its keys, in bounded memory.
//!
//! Each pass over the range keeps the first keys in sort order, up to the request's limit and the
//! memory limit. If more are needed, the next pass keeps the following ones. Ties stay in key
//! order, which etcd leaves open.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use bytes::Bytes;

use super::revision_view::{RemainingKeys, View, WalkControl};
use super::{is_filtered, limit, passes};
use crate::error::Failure;
use crate::index::VisibleKey;
use crate::request::{RangeRequest, SortOrder, SortTarget};
use crate::response_limit::KEY_VALUE_BYTES;
use crate::work_meter::RECORD_WORK;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Number(i64),
    Value(Bytes),
    DescendingValue(Reverse<Bytes>),
}

/// A key with its sort value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Ranked(Rank, Bytes);

impl Ranked {
    fn of(
        request: &RangeRequest,
        view: View<'_>,
        found: &VisibleKey<'_>,
    ) -> Result<Ranked, Failure> {
        let descends = request.sort_order == SortOrder::Descend;
        let number = |number: i64| Rank::Number(if descends { -number } else { number });
        let rank = match request.sort_target {
            SortTarget::Version => number(view.metadata(found)?.version),
            SortTarget::CreateRevision => number(view.metadata(found)?.create_revision.0),
            SortTarget::ModRevision => number(view.metadata(found)?.mod_revision.0),
            SortTarget::Value if descends => Rank::DescendingValue(Reverse(view.kv(found)?.value)),
            SortTarget::Value => Rank::Value(view.kv(found)?.value),
            SortTarget::Key => unreachable!("the keys lie in their order"),
        };
        Ok(Ranked(rank, found.key()))
    }

    fn bytes(&self) -> u64 {
        let value = match &self.0 {
            Rank::Number(_) => 0,
            Rank::Value(value) | Rank::DescendingValue(Reverse(value)) => value.len(),
        };
        KEY_VALUE_BYTES + (value + self.1.len()) as u64
    }
}

#[derive(Clone, Debug)]
pub(super) struct Sort {
    /// The range that this pass has yet to rank, and how many more candidates it takes.
    unranked: Option<(RemainingKeys, u64)>,
    first: TopKeys,
}

/// The first keys in sort order that were not returned yet.
#[derive(Clone, Debug, Default)]
struct TopKeys {
    kept: BTreeSet<Ranked>,
    bytes: u64,
    max_bytes: u64,
    /// The last key that was returned.
    answered: Option<Ranked>,
    /// The first key that this pass has dropped.
    dropped: Option<Ranked>,
    has_overflowed: bool,
}

impl TopKeys {
    /// Keeps at most `max_keys`. Offering a key twice changes nothing.
    fn offer(&mut self, key: Ranked, max_keys: u64) {
        let is_answered = self.answered.as_ref().is_some_and(|answered| key <= *answered);
        let is_late = self.dropped.as_ref().is_some_and(|dropped| key >= *dropped);
        let bytes = key.bytes();
        if is_answered || is_late || !self.kept.insert(key) {
            return;
        }
        self.bytes += bytes;
        if self.kept.len() as u64 > max_keys {
            self.drop_last();
        }
        while self.bytes > self.max_bytes && self.kept.len() > 1 {
            self.has_overflowed = true;
            self.drop_last();
        }
    }

    fn drop_last(&mut self) {
        self.dropped = self.kept.pop_last();
        self.bytes -= self.dropped.as_ref().map_or(0, Ranked::bytes);
    }
}

impl Sort {
    pub(super) fn new(request: &RangeRequest, max_bytes: u64) -> Sort {
        Sort {
            unranked: Some(candidates(request)),
            first: TopKeys { max_bytes, ..TopKeys::default() },
        }
    }

    pub(super) fn is_ranking(&self) -> bool {
        self.unranked.is_some()
    }

    /// Whether the memory has been too small for one pass.
    pub(super) fn has_overflowed(&self) -> bool {
        self.first.has_overflowed
    }

    /// A step of a pass, for a response that takes `left` more keys. The pass keeps one beyond
    /// these, which shows that there are more.
    pub(super) fn rank(
        &mut self,
        request: &RangeRequest,
        view: View<'_>,
        left: u64,
    ) -> Result<(), Failure> {
        let Some((keys, candidates)) = &self.unranked else { return Ok(()) };
        let mut candidates = *candidates;
        let rest = view.visit(keys, false, |found| {
            if passes(request, view, &found)? {
                view.keyspace.count_work(RECORD_WORK);
                self.first.offer(Ranked::of(request, view, &found)?, left.saturating_add(1));
                candidates -= 1;
            }
            Ok(if candidates == 0 { WalkControl::Stop } else { WalkControl::CONTINUE })
        })?;
        self.unranked = rest.map(|rest| (rest, candidates));
        Ok(())
    }

    /// The next keys of the response, once a pass has ended.
    pub(super) fn keys(&self) -> impl Iterator<Item = &[u8]> {
        self.first.kept.iter().map(|Ranked(_, key)| &key[..])
    }

    /// Removes the keys that were returned, and reports whether more follow.
    pub(super) fn advance(&mut self, request: &RangeRequest, answered: usize) -> bool {
        let first = &mut self.first;
        for _ in 0..answered {
            first.answered = first.kept.pop_first();
        }
        if first.kept.is_empty() && first.dropped.take().is_some() {
            first.bytes = 0;
            self.unranked = Some(candidates(request));
        }
        !first.kept.is_empty() || self.is_ranking()
    }
}

/// The range of a pass, and its number of candidates. As in etcd, with `SortOrder::None` and no
/// filters the limit applies before the sort.
fn candidates(request: &RangeRequest) -> (RemainingKeys, u64) {
    let cut_first = request.sort_order == SortOrder::None && !is_filtered(request);
    let candidates = if cut_first { limit(request).saturating_add(1) } else { u64::MAX };
    (RemainingKeys::of(request), candidates)
}
