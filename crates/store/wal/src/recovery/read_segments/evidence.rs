//! Gathers the evidence for the [recovery table](crate::torn_tail_or_damage), where the sealed
//! batches of a segment end. Decides nothing.

use super::LogReader;
use crate::batch_reader::{HEADER, Resume, Scan};
use crate::disk::{DiskError, SECTOR_BYTES};
use crate::error::Corruption;
use crate::frame_reader::{Frame, Reader};
use crate::record::seal::LocatedSeal;
use crate::torn_tail_or_damage::{Beyond, Evidence, NextSeal, Rest, Tear};

/// Where the sealed batches of a segment end, and what was found there.
pub(super) struct Stop {
    /// The index in the reader's `segments`.
    pub(super) segment_index: usize,
    /// The offset after the last seal.
    pub(super) start: u64,
    /// The offset of the first frame that cannot be read.
    pub(super) found_at: u64,
    /// What to report if this is damage.
    pub(super) found: Corruption,
    pub(super) file_len: u64,
    pub(super) seal: Option<SealAhead>,
    pub(super) evidence: Evidence,
}

/// The first seal at or after the end of the frames.
#[derive(Debug, Clone, Copy)]
pub(super) struct SealAhead {
    /// The index of the seal's segment in the reader's `segments`.
    pub(super) segment_index: usize,
    pub(super) found: LocatedSeal,
    /// Whether the seal's batch begins after the stop, or at the stop if only the chain to it is
    /// broken.
    is_later: bool,
}

impl SealAhead {
    pub(super) fn resume(&self) -> Resume {
        Resume::from(&self.found, self.is_later)
    }
}

impl LogReader<'_> {
    /// Looks at a scan that has stopped, with a `bad` frame or none.
    pub(super) fn examine(
        &self,
        segment_index: usize,
        scan: &Scan<'_>,
        bad: Option<Corruption>,
    ) -> Result<Stop, DiskError> {
        let start = scan.batch.start.offset;
        let rest = match start {
            0 => Rest::NoHeader,
            _ if bad.is_none() && scan.reader.zero_from(start)? => Rest::Zeros,
            _ => Rest::Data,
        };
        let beyond = self.beyond(segment_index, scan, bad.as_ref());
        // A segment that ends as it should needs no search.
        let is_regular = rest == Rest::Zeros && beyond != Beyond::Missing;
        let seal = if is_regular { None } else { self.find_seal(segment_index, scan)? };
        let tear = match (rest, beyond) {
            (Rest::Data, Beyond::Nothing) => {
                // A wrong length must not make the zeros after the log part of the batch.
                let limit = seal.map(|seal| seal.found.at);
                let is_cut = limit.is_none() && ends_within_batch(scan, bad.as_ref());
                scan.reader.tear(start, scan.at, scan.chain, limit, is_cut)?
            }
            _ => Tear::RuledOut,
        };
        let kind = seal.map_or(Ok(NextSeal::None), |seal| self.kind_of(&seal, scan))?;
        let found = match (bad, seal) {
            (Some(found), _) => found,
            (None, _) if scan.header < HEADER.len() => Corruption::NoHeader,
            (None, Some(seal)) if seal.segment_index == segment_index => {
                Corruption::Hole { later: seal.found.start.max(scan.at) }
            }
            (None, _) if !scan.reader.zero_from(scan.at)? => Corruption::Length { field: 0 },
            (None, _) if beyond == Beyond::NextSegment => Corruption::EndBeforeNextSegment,
            (None, _) if self.had_later_segment(segment_index) => {
                Corruption::NextSegmentMissing(self.segments[segment_index].sequence + 1)
            }
            (None, _) => Corruption::LostEnd,
        };
        Ok(Stop {
            segment_index,
            start,
            found_at: scan.at,
            found,
            file_len: scan.reader.len(),
            seal,
            evidence: Evidence {
                rest,
                beyond,
                seal: kind,
                tear,
                has_witness: self.witness.is_some(),
            },
        })
    }

    fn had_later_segment(&self, segment_index: usize) -> bool {
        let newest = self.witness.as_ref().map(|witness| witness.marks.segment);
        segment_index + 1 < self.segments.len() || newest > Some(self.segments[segment_index])
    }

    fn beyond(&self, segment_index: usize, scan: &Scan<'_>, bad: Option<&Corruption>) -> Beyond {
        if self.next_segment(segment_index).is_some() {
            return Beyond::NextSegment;
        }
        let name = self.segments[segment_index];
        let sealed = (name.sequence, scan.batch.start.offset);
        let witness = self.witness.as_ref();
        let known_len = witness.filter(|it| it.marks.segment == name).map(|it| it.file_len);
        let len = scan.reader.len();
        // A batch may make its file grow. A crash then leaves the old length, or whole sectors.
        let is_odd = Some(len) != known_len && !len.is_multiple_of(SECTOR_BYTES);
        let is_missing = segment_index + 1 < self.segments.len()
            || witness.is_some_and(|witness| sealed < witness.position())
            || known_len.is_some_and(|known_len| len < known_len)
            || ends_within_batch(scan, bad) && is_odd;
        if is_missing { Beyond::Missing } else { Beyond::Nothing }
    }

    /// The first seal from where a scan stopped, in this segment or a later one.
    fn find_seal(
        &self,
        segment_index: usize,
        scan: &Scan<'_>,
    ) -> Result<Option<SealAhead>, DiskError> {
        if let Some(found) = scan.find_seal(scan.at)? {
            let broken_chain = found.is_intact && scan.chain.is_some();
            let is_later = found.start > scan.at || (found.start == scan.at && broken_chain);
            return Ok(Some(SealAhead { segment_index, found, is_later }));
        }
        for later in segment_index + 1..self.segments.len() {
            let file = self.file(later);
            let reader = Reader::open(self.disk, &file, self.segments[later])?;
            if let Some(found) = reader.find_seal(0)? {
                return Ok(Some(SealAhead { segment_index: later, found, is_later: true }));
            }
        }
        Ok(None)
    }

    fn kind_of(&self, seal: &SealAhead, scan: &Scan<'_>) -> Result<NextSeal, DiskError> {
        let is_followed = seal.is_later
            || scan.find_seal(seal.found.end)?.is_some()
            || self.has_record_after(seal)?;
        Ok(match (is_followed, seal.found.lacks_sectors) {
            (true, _) => NextSeal::Later,
            (false, true) => NextSeal::Own,
            (false, false) => NextSeal::OwnComplete,
        })
    }

    /// Whether a record continues the chain after a seal, so that a later batch was begun.
    fn has_record_after(&self, seal: &SealAhead) -> Result<bool, DiskError> {
        let file = self.file(seal.segment_index);
        let mut reader = Reader::open(self.disk, &file, self.segments[seal.segment_index])?;
        Ok(matches!(reader.frame(seal.found.end, Some(seal.found.chain))?, Frame::Record { .. }))
    }
}

/// Whether the file ends before the seal of its last batch: within a frame, or between two.
fn ends_within_batch(scan: &Scan<'_>, bad: Option<&Corruption>) -> bool {
    matches!(bad, Some(Corruption::Truncated { .. }))
        || scan.batch.len > 0 && scan.at == scan.reader.len()
}
