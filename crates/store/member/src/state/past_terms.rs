//! What a member remembers of its history beyond its log: where each term lies, and its first request.
//!
//! A peer with another history may return long after the log has been compacted. It would then get a
//! snapshot, which would replace the only copy of its writes without a word. Histories part where a
//! term begins, so one record for each term tells them apart.
//!
//! Snapshots hold the records, but no hash covers them: members that were upgraded have begun to
//! keep them at different entries.

use prost::Message as _;
use quorate_mvcc::Manifest;
use quorate_raft::{LogIndex, Term};

use crate::api::log_comparison::{EntryId, Sample};
use crate::api::request::RequestId;

/// The latest terms stay. Each takes about 30 bytes of a snapshot.
const MAX_TERMS: usize = 1_024;

/// Its bytes follow those of `ClusterState` in a manifest, so its tag is none of that message's.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct PastTerms {
    #[prost(message, repeated, tag = "15")]
    spans: Vec<Span>,
}

/// Consecutive entries of one term.
#[derive(Clone, Copy, PartialEq, prost::Message)]
struct Span {
    #[prost(uint64, tag = "1")]
    term: u64,
    #[prost(uint64, tag = "2")]
    first: u64,
    #[prost(uint64, tag = "3")]
    last: u64,
    #[prost(message, optional, tag = "4")]
    first_request: Option<Sample>,
    /// A leader begins with an empty entry, and `--force-new-cluster` with a change of the group.
    #[prost(bool, tag = "5")]
    is_forced: bool,
}

impl PastTerms {
    /// A snapshot of 0.7.0 or before has none.
    pub(crate) fn of(manifest: &Manifest) -> PastTerms {
        PastTerms::decode(&manifest.beside[..]).unwrap_or_default()
    }

    /// An entry is noted again if it has had to wait.
    pub(crate) fn note_entry(&mut self, Term(term): Term, LogIndex(index): LogIndex) {
        match self.spans.last_mut() {
            Some(span) if span.term == term => span.last = index,
            _ => self.spans.push(Span { term, first: index, last: index, ..Span::default() }),
        }
        if self.spans.len() > MAX_TERMS {
            self.spans.remove(0);
        }
    }

    /// The entry that was noted last has this request.
    pub(crate) fn note_request(&mut self, request: RequestId) {
        if let Some(span) = self.spans.last_mut() {
            let entry = EntryId::new((Term(span.term), LogIndex(span.last)));
            span.first_request.get_or_insert(Sample { entry, request: request.0 });
        }
    }

    /// The entry that was noted last changes the group. The first of all founds the cluster.
    pub(crate) fn note_change(&mut self) {
        if let Some(span) = self.spans.last_mut() {
            span.is_forced |= span.last == span.first && span.first > 1;
        }
    }

    /// Whether an operator has chosen this history over that of other members.
    pub(crate) fn is_forced(&self) -> bool {
        self.spans.iter().any(|span| span.is_forced)
    }

    pub(crate) fn term(&self, LogIndex(index): LogIndex) -> Option<Term> {
        let span = self.spans.iter().find(|span| (span.first..=span.last).contains(&index));
        span.map(|span| Term(span.term))
    }

    /// The latest first.
    pub(crate) fn samples(&self) -> impl Iterator<Item = Sample> {
        self.spans.iter().rev().filter_map(|span| span.first_request)
    }
}
