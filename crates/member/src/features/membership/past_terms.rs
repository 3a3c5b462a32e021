//! What a member remembers of the entries that it has applied since its start, beyond its log.
//!
//! A peer with another history may return long after the log has been compacted. It would then get a
//! snapshot, which would replace the only copy of its writes without a word.

use quorate_raft::{LogIndex, Term};

use crate::api::log_comparison::{EntryId, Sample};
use crate::api::request::RequestId;

/// The earliest terms stay, since histories part when members start.
const MAX_TERMS: usize = 1_024;

#[derive(Debug, Default)]
pub(crate) struct PastTerms(Vec<Span>);

/// Consecutive entries of one term.
#[derive(Debug)]
struct Span {
    term: Term,
    first: LogIndex,
    last: LogIndex,
    first_request: Option<Sample>,
}

impl PastTerms {
    pub(crate) fn note_entry(&mut self, term: Term, index: LogIndex) {
        let has_room = self.0.len() < MAX_TERMS;
        match self.0.last_mut() {
            Some(span) if span.term == term && index <= span.last.next() => span.last = index,
            _ if has_room => {
                self.0.push(Span { term, first: index, last: index, first_request: None });
            }
            _ => {}
        }
    }

    /// The entry that was just noted has this request.
    pub(crate) fn note_request(&mut self, index: LogIndex, request: RequestId) {
        if let Some(span) = self.0.last_mut().filter(|span| span.last == index) {
            let entry = EntryId::new((span.term, index));
            span.first_request.get_or_insert(Sample { entry, request: request.0 });
        }
    }

    pub(super) fn term(&self, index: LogIndex) -> Option<Term> {
        self.0.iter().find(|span| (span.first..=span.last).contains(&index)).map(|span| span.term)
    }

    /// The first request of each term, the latest first.
    pub(super) fn samples(&self) -> impl Iterator<Item = Sample> {
        self.0.iter().rev().filter_map(|span| span.first_request)
    }
}
