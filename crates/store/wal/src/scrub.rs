//! Scrubs a log that is being appended to, a little at a time, so that rot is found before a
//! restart needs the damaged records.
//!
//! Owns the position of the scrub. It reads only records that were durable, so that any mismatch is
//! damage and never a torn tail. Changes nothing; the remedy is to [renew](Wal::renew) the log.

use std::cmp::Ordering;

use crate::batch_reader::{Cursor, HEADER, Item, Scan};
use crate::disk::{DiskError, DiskPath, ReadDisk};
use crate::error::Corruption;
use crate::segment::SegmentName;
use crate::witness;
use crate::writer::{LogEnd, Wal};

/// Damage to a log that was found while it is in use.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{segment}: damaged at byte {offset}: {what}")]
pub struct Rot {
    /// The file of the segment, or of the witness.
    pub segment: DiskPath,
    /// The byte offset of the bad frame; 0 if the file cannot be read.
    pub offset: u64,
    /// The kind of damage.
    pub what: RotKind,
}

/// What is wrong with a part of a log that was durable.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RotKind {
    /// The bytes differ from those that were written.
    #[error(transparent)]
    Changed(#[from] Corruption),
    /// The read fails.
    #[error(transparent)]
    Unreadable(#[from] DiskError),
}

/// Reads the durable part of a log in repeated rounds.
#[derive(Debug, Clone, Default)]
pub struct LogScrubber {
    at: Option<ScrubPosition>,
    /// A segment that failed a check. It is read once more from its start, since the read itself
    /// may have been faulty.
    suspect: Option<u64>,
    /// The same for the witness, whose read may also have met a write.
    is_witness_suspect: bool,
    rounds: u64,
}

/// The scrubber's position in the log.
#[derive(Debug, Clone, Copy)]
struct ScrubPosition {
    /// The segment.
    sequence: u64,
    /// The chain's value where the segment begins; `None` if it is not known.
    chain: Option<u32>,
    /// The position in the segment; `None` at its start.
    cursor: Option<Cursor>,
}

/// The result of reading a part of a segment.
enum ReadOutcome {
    /// The segment has more to read.
    More(Cursor),
    /// The segment ends here, and the chain has this value.
    EndOfSegment(Option<u32>),
    /// The durable part of the log ends here.
    EndOfLog,
    Rotten(u64, Corruption),
}

impl LogScrubber {
    /// The number of completed rounds.
    #[must_use]
    pub fn rounds(&self) -> u64 {
        self.rounds
    }

    /// Whether a file has failed a check and is being read again.
    #[must_use]
    pub fn is_in_doubt(&self) -> bool {
        self.suspect.is_some() || self.is_witness_suspect
    }

    /// Reads about `budget` bytes more, from where the last step ended. The log before `end` has to
    /// be durable. Returns the damage that it found.
    pub fn step(
        &mut self,
        wal: &Wal,
        end: LogEnd,
        disk: &dyn ReadDisk,
        budget: u64,
    ) -> Option<Rot> {
        let begin = ScrubPosition { sequence: 0, chain: None, cursor: None };
        let at = self.at.unwrap_or(begin);
        // Skip segments that were released meanwhile.
        let Some(name) = wal.segments().find(|name| name.sequence >= at.sequence) else {
            self.finish_round();
            return None;
        };
        let is_same_segment = name.sequence == at.sequence;
        let at =
            if is_same_segment { at } else { ScrubPosition { sequence: name.sequence, ..begin } };
        let limit = match name.sequence.cmp(&end.sequence) {
            Ordering::Less => None,
            Ordering::Equal => Some(end.offset),
            Ordering::Greater => {
                self.finish_round();
                return None;
            }
        };
        let file = if name == wal.segment { wal.file.clone() } else { name.path(&wal.dir) };
        let (offset, what) = match read(disk, &file, name, at, limit, budget) {
            Ok(ReadOutcome::More(cursor)) => {
                self.at = Some(ScrubPosition { cursor: Some(cursor), ..at });
                return None;
            }
            Ok(ReadOutcome::EndOfSegment(chain)) => {
                self.pass(name, chain);
                return None;
            }
            Ok(ReadOutcome::EndOfLog) => {
                let rot = check_witness(wal, disk);
                if rot.is_some() && !self.is_witness_suspect {
                    self.is_witness_suspect = true;
                    return None;
                }
                self.finish_round();
                return rot;
            }
            Ok(ReadOutcome::Rotten(offset, found)) => (offset, RotKind::Changed(found)),
            Err(error) => (0, RotKind::Unreadable(error)),
        };
        if self.suspect != Some(name.sequence) {
            self.suspect = Some(name.sequence);
            self.at = Some(ScrubPosition { cursor: None, ..at });
            return None;
        }
        self.pass(name, None);
        Some(Rot { segment: file, offset, what })
    }

    /// Continues with the next segment.
    fn pass(&mut self, name: SegmentName, chain: Option<u32>) {
        self.suspect = None;
        self.at = Some(ScrubPosition { sequence: name.sequence + 1, chain, cursor: None });
    }

    fn finish_round(&mut self) {
        (self.at, self.suspect) = (None, None);
        self.is_witness_suspect = false;
        self.rounds += 1;
    }
}

/// Reads the witness. A renewed log writes it again, since it names the newest segment.
fn check_witness(wal: &Wal, disk: &dyn ReadDisk) -> Option<Rot> {
    let (offset, what) = match witness::damaged_copy(disk, &wal.dir) {
        Ok(damaged) => (damaged?, RotKind::Changed(Corruption::WitnessCopy)),
        Err(error) => (0, RotKind::Unreadable(error)),
    };
    Some(Rot { segment: witness::path(&wal.dir), offset, what })
}

/// Reads about `budget` bytes of a segment. In the last segment, `limit` is the end of the log.
fn read(
    disk: &dyn ReadDisk,
    file: &DiskPath,
    name: SegmentName,
    at: ScrubPosition,
    limit: Option<u64>,
    budget: u64,
) -> Result<ReadOutcome, DiskError> {
    let mut scan = Scan::open(disk, file, name, at.chain)?;
    if let Some(cursor) = at.cursor {
        scan.continue_at(cursor);
    }
    scan.reader.chunk_bytes = scan.reader.chunk_bytes.min(budget);
    scan.reader.passes_bad_sectors = false;
    let until = scan.at + budget;
    loop {
        if limit.is_some_and(|limit| scan.at >= limit) {
            return Ok(ReadOutcome::EndOfLog);
        }
        if scan.at >= until {
            return Ok(ReadOutcome::More(scan.cursor()));
        }
        match scan.next()? {
            Item::Record { .. } => {}
            // The next segment's chain reveals a lost end only if this one's was read.
            Item::Stop(None) if scan.header < HEADER.len() => {
                return Ok(ReadOutcome::Rotten(scan.at, Corruption::NoHeader));
            }
            // A seal that could be corrected is damaged all the same.
            Item::Seal(_) => {
                if let Some((offset, _)) = scan.flipped.first() {
                    return Ok(ReadOutcome::Rotten(*offset, Corruption::FlippedBit));
                }
            }
            Item::Stop(None) if limit.is_none() && scan.reader.zero_from(scan.at)? => {
                return Ok(ReadOutcome::EndOfSegment(scan.chain));
            }
            Item::Stop(found) => {
                let found = found.unwrap_or(Corruption::Length { field: 0 });
                return Ok(ReadOutcome::Rotten(scan.at, found));
            }
        }
    }
}
