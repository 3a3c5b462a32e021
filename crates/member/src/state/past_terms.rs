//! What a member remembers of the entries that it has applied since its start, beyond its log.
//!
//! A peer with another history may return long after the log has been compacted. It would then get a
//! snapshot, which would replace the only copy of its writes without a word.

use quorate_raft::{LogIndex, Term};

use crate::api::log_comparison::{EntryId, Sample};
use crate::api::request::RequestId;

/// The earliest terms stay, since histories part when members start.
const MAX_TERMS: usize = 1_024;
/// So do the earliest requests. A peer's log has to reach back to one of them.
const MAX_SAMPLES: usize = 16_384;

#[derive(Debug, Default)]
pub(crate) struct PastTerms {
    spans: Vec<Span>,
    samples: Vec<Sample>,
}

/// Consecutive entries of one term.
#[derive(Debug)]
struct Span {
    term: Term,
    first: LogIndex,
    last: LogIndex,
}

impl PastTerms {
    pub(crate) fn note_entry(&mut self, term: Term, index: LogIndex) {
        let has_room = self.spans.len() < MAX_TERMS;
        match self.spans.last_mut() {
            Some(span) if span.term == term && index <= span.last.next() => span.last = index,
            _ if has_room => {
                self.spans.push(Span { term, first: index, last: index });
            }
            _ => {}
        }
    }

    /// An entry is noted again if it has had to wait.
    pub(crate) fn note_request(&mut self, term: Term, index: LogIndex, request: RequestId) {
        let sample = Sample { entry: EntryId::new((term, index)), request: request.0 };
        if self.samples.len() < MAX_SAMPLES && self.samples.last() != Some(&sample) {
            self.samples.push(sample);
        }
    }

    pub(super) fn term(&self, index: LogIndex) -> Option<Term> {
        self.spans
            .iter()
            .find(|span| (span.first..=span.last).contains(&index))
            .map(|span| span.term)
    }

    /// The latest first.
    pub(super) fn samples(&self) -> impl Iterator<Item = Sample> {
        self.samples.iter().rev().copied()
    }
}
