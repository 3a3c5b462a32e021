//! What a sender or the network can get wrong in a segment, and how the receiver has to refuse it.

use quorate_mvcc::{ChunkError, Defect};

use super::forgery::{other_body, undecodable_body, with_body};
use super::format::{self, KIND_OFFSET};
use super::layout::{Segment, patched};
use quorate_drill::Drill;

/// A wrong version of a segment, which is sent until the receiver refuses it.
pub(super) struct Flaw {
    pub(super) data: Vec<u8>,
    /// The receiver has to notice as soon as it has the data up to here.
    pub(super) visible_at: usize,
    pub(super) error: ChunkError,
}

impl Flaw {
    /// A flaw in a record that begins at `position` or later, if there is one.
    pub(super) fn draw(drill: &mut Drill, segment: &Segment, position: usize) -> Option<Flaw> {
        let mut unsent =
            (0..segment.frames.len()).filter(|it| segment.frames[*it].place.start >= position);
        let index = if drill.one_in(2) { unsent.next() } else { drill.any(unsent) }?;
        let frame = &segment.frames[index];
        let offset = frame.place.start as u64;
        let damaged = |data, visible_at, what| Flaw {
            data,
            visible_at,
            error: ChunkError::Damaged { segment: segment.id, offset, what },
        };
        let flipped = |at: usize| patched(&segment.data, at, &[segment.data[at] ^ 1]);
        let forged = |body: Vec<u8>, what| {
            damaged(with_body(segment, frame, &body), frame.body().start + body.len(), what)
        };
        let flaw = match drill.below(5) {
            0 => damaged(flipped(frame.place.start), frame.body().start, Defect::Header),
            1 => damaged(flipped(frame.place.end - 1), frame.place.end, Defect::Body),
            2 => forged(undecodable_body(drill, frame), Defect::Undecodable),
            3 => {
                // The record has the position of the one before it, or is not the first one.
                let mut other = segment.frames[index.saturating_sub(1)].change.clone();
                other.sub += u32::from(index == 0);
                let position = &format::body(&other)[..KIND_OFFSET];
                forged(patched(segment.body(frame), 0, position), Defect::Foreign)
            }
            _ => Flaw {
                data: with_body(segment, frame, &other_body(frame)),
                visible_at: segment.data.len(),
                error: ChunkError::Different { segment: segment.id },
            },
        };
        drill.note(|| format!("the sender's data gets a flaw: {}", flaw.error));
        Some(flaw)
    }
}
