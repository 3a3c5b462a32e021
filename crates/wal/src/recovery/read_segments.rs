//! Reads all of a log, also past damage.
//!
//! Walks through the segments and [replays](crate::replay) the records, and where frames end the
//! [recovery table](crate::torn_tail_or_damage) decides how to continue. Changes nothing.

use bytes::Bytes;
use quorate_proto::walpb;

use crate::batch_reader::{HEADER, Item, Resume, Scan};
use crate::disk::{DiskError, DiskPath, ReadDisk};
use crate::error::{Corruption, Damage, WalError, corrupt};
use crate::frame_reader::{Frame, Reader};
use crate::record::seal::{Batch, LocatedSeal, Statement};
use crate::recovery::{Contents, FlippedBit, TornTail};
use crate::replay::{RecordError, Replay};
use crate::segment::SegmentName;
use crate::torn_tail_or_damage::{self, Decision, Evidence, Region, Rest, Row, Tear, Witness};
use crate::writer::Wal;

/// Where a segment's frames end.
#[derive(Debug, Clone, Copy)]
pub(super) struct SegmentEnd {
    pub(super) at: u64,
    /// The chain's value there.
    pub(super) chain: Option<u32>,
    /// The records that no seal covers.
    pub(super) unsealed: Batch,
    /// The last sealed batch.
    pub(super) sealed: Option<Batch>,
}

/// A log that is being read.
pub(super) struct LogReader<'a> {
    disk: &'a dyn ReadDisk,
    dir: DiskPath,
    segments: Vec<SegmentName>,
    replaced: Vec<SegmentName>,
    /// The replay since the last damage.
    replay: Replay,
    /// The replay up to the first damage.
    before: Option<Replay>,
    /// The snapshots recorded between the first damage and the last.
    between: Vec<walpb::Snapshot>,
    /// That of the last damaged header. It counts only if no header is intact: damage to the value
    /// that the chain begins with can hide damage to the metadata.
    unsealed_metadata: Option<Bytes>,
    damage: Vec<Damage>,
    flipped: Vec<FlippedBit>,
}

/// Where the log ends, and what lies after its end.
struct LogTail {
    ending: SegmentEnd,
    torn: Option<TornTail>,
    half_created: Option<DiskPath>,
}

/// Where frames end, and what was found there.
struct Stop<'a> {
    /// The index in `segments`.
    segment_index: usize,
    file: &'a DiskPath,
    scan: &'a Scan<'a>,
    bad: Option<Corruption>,
    rest: Rest,
    seal: Option<NextSeal>,
}

/// The first seal at or after the end of the frames.
#[derive(Debug, Clone, Copy)]
struct NextSeal {
    /// The index in `segments` of the seal's segment.
    segment_index: usize,
    found: LocatedSeal,
    /// Whether the seal's batch begins after the stop, or at the stop if only the chain to it is
    /// broken.
    is_later: bool,
}

impl NextSeal {
    fn resume(&self) -> Resume {
        Resume::from(&self.found, self.is_later)
    }
}

impl<'a> LogReader<'a> {
    pub(super) fn of(disk: &'a dyn ReadDisk, dir: &DiskPath) -> Result<LogReader<'a>, WalError> {
        let mut segments = names(disk, dir)?;
        let begins = begins_at(disk, dir, &segments)?;
        let replaced = segments.drain(..begins).collect();
        for pair in segments.windows(2) {
            if pair[1].sequence != pair[0].sequence + 1 {
                let missing = pair[0].sequence + 1;
                return Err(WalError::MissingSegment { dir: dir.clone(), missing });
            }
        }
        let replay = Replay::beginning_at(segments[0].first_index);
        Ok(LogReader {
            disk,
            dir: dir.clone(),
            segments,
            replaced,
            replay,
            before: None,
            between: Vec::new(),
            unsealed_metadata: None,
            damage: Vec::new(),
            flipped: Vec::new(),
        })
    }

    pub(super) fn finish(mut self) -> Result<Contents, WalError> {
        let LogTail { ending, torn, half_created } = self.walk()?;
        let file = self.file(self.segments.len() - 1);
        // Checked only at the end: after segments were released, a snapshot record may be the first
        // to reveal which entries the log held.
        if self.before.is_none() && !self.replay.agrees {
            return Err(corrupt(&file, ending.at, Corruption::Statement));
        }
        let Some(metadata) = self.replay.metadata.clone().or(self.unsealed_metadata) else {
            return Err(match self.damage.first() {
                Some(damage) => WalError::Corrupt {
                    segment: damage.segment.clone(),
                    offset: damage.found_at,
                    found: damage.found.clone(),
                    because: "no other header has the log's metadata",
                },
                None => corrupt(&file, ending.at, Corruption::NoHeader),
            });
        };
        let first = self.before.as_mut().unwrap_or(&mut self.replay);
        first.finish();
        let mut recorded = first.snapshots.clone();
        if self.before.is_some() {
            // Segment 0 always begins with the empty snapshot, even if its header is lost.
            if self.segments[0].sequence == 0 && recorded.is_empty() {
                recorded.push(walpb::Snapshot::default());
            }
            recorded.append(&mut self.between);
            recorded.extend(self.replay.snapshots.iter().cloned());
        }
        Ok(Contents {
            dir: self.dir,
            segments: self.segments,
            replaced: self.replaced,
            replay: self.replay,
            before: self.before,
            damage: self.damage,
            flipped: self.flipped,
            recorded,
            metadata,
            end: ending,
            torn,
            half_created,
        })
    }

    /// Replays the segments in order. Wherever frames end, the recovery table decides how to go on.
    fn walk(&mut self) -> Result<LogTail, WalError> {
        let (mut segment_index, mut resume) = (0, None);
        let mut previous: Option<SegmentEnd> = None;
        loop {
            let file = self.file(segment_index);
            let name = self.segments[segment_index];
            let chain = previous.and_then(|ending| ending.chain);
            let mut scan = Scan::open(self.disk, &file, name, chain)?;
            if let Some(resume) = resume.take() {
                scan.resume(&resume);
            }
            let bad = self.replay_segment(&file, &mut scan)?;
            let flipped = std::mem::take(&mut scan.flipped).into_iter();
            let in_file = |(offset, was)| FlippedBit { segment: file.clone(), offset, was };
            self.flipped.extend(flipped.map(in_file));
            let ending = SegmentEnd {
                at: scan.at,
                chain: scan.chain,
                unsealed: scan.batch,
                sealed: scan.sealed,
            };
            let (stop, row) = self.judge(segment_index, &file, &scan, bad)?;
            let end = match row.decision {
                Decision::NextSegment => {
                    self.apply_buffered(&file)?;
                    (segment_index, previous) = (segment_index + 1, Some(ending));
                    continue;
                }
                Decision::Damaged => {
                    let next = stop.seal.expect("this decision needs a seal");
                    self.record_damage(&stop, &next, previous)?;
                    (segment_index, previous, resume) =
                        (next.segment_index, None, Some(next.resume()));
                    continue;
                }
                Decision::Refuse => {
                    let (offset, found, because) = (scan.at, stop.finding(), row.because);
                    return Err(WalError::Corrupt {
                        segment: file.clone(),
                        offset,
                        found,
                        because,
                    });
                }
                Decision::End => LogTail { ending, torn: None, half_created: None },
                Decision::CutOff => {
                    let bytes = scan.reader.end_of_data(scan.at)? - scan.at;
                    let torn = TornTail { segment: file.clone(), offset: scan.at, bytes };
                    LogTail { ending, torn: Some(torn), half_created: None }
                }
                Decision::RemoveSegment => {
                    self.segments.pop();
                    self.drop_buffered();
                    let ending = previous.expect("the segment before was read to its end");
                    LogTail { ending, torn: None, half_created: Some(file.clone()) }
                }
            };
            self.apply_buffered(&file)?;
            return Ok(end);
        }
    }

    /// Replays a segment up to where its frames end.
    fn replay_segment(
        &mut self,
        file: &DiskPath,
        scan: &mut Scan<'_>,
    ) -> Result<Option<Corruption>, WalError> {
        loop {
            match scan.next()? {
                Item::Record { at, kind, data } => self.replay.buffer(at, kind, scan.data(data)),
                Item::Seal(seal) => {
                    let misfit = |(at, found): RecordError| corrupt(file, at, found);
                    self.replay.seal(&seal.statement).map_err(misfit)?;
                }
                Item::Stop(bad) => return Ok(bad),
            }
        }
    }

    fn apply_buffered(&mut self, file: &DiskPath) -> Result<(), WalError> {
        self.replay.apply_buffered().map_err(|(at, found)| corrupt(file, at, found))
    }

    fn drop_buffered(&mut self) {
        if let Some(metadata) = self.replay.drop_buffered() {
            self.unsealed_metadata = Some(metadata);
        }
    }

    /// Gathers the evidence where frames end, and looks up the decision.
    fn judge<'s>(
        &self,
        segment_index: usize,
        file: &'s DiskPath,
        scan: &'s Scan<'s>,
        bad: Option<Corruption>,
    ) -> Result<(Stop<'s>, &'static Row), WalError> {
        let rest = scan.reader.rest(scan.at, bad.as_ref())?;
        let region = match (scan.header < HEADER.len(), segment_index) {
            (true, 0) => Region::FirstHeader,
            (true, _) => Region::Header,
            (false, _) => Region::Batches,
        };
        let followed = segment_index + 1 < self.segments.len();
        // A segment that ends in zeros needs no search.
        let seal = match (region, rest) {
            (Region::Batches, Rest::Zeros) => None,
            _ => self.find_seal(segment_index, scan)?,
        };
        let witness = match &seal {
            None if self.was_continued_by_etcd(segment_index, scan)? => Witness::Unsealed,
            None => Witness::None,
            Some(next) if next.is_later => Witness::Later,
            Some(next) => match scan.find_seal(next.found.end)? {
                Some(_) => Witness::Later,
                None if self.has_record_after(next)? => Witness::Later,
                None if next.found.lacks_sectors => Witness::Own,
                None => Witness::OwnComplete,
            },
        };
        let tear = match followed || rest == Rest::Zeros {
            true => Tear::RuledOut,
            false => {
                // A wrong length must not make the zeros after the log part of the batch.
                let limit = seal.map(|next| next.found.at);
                scan.reader.tear(scan.at, scan.chain, bad.as_ref(), limit)?
            }
        };
        let row = torn_tail_or_damage::judge(&Evidence { region, followed, rest, witness, tear });
        Ok((Stop { segment_index, file, scan, bad, rest, seal }, row))
    }

    /// Whether a record continues the chain after a seal, so that a later batch was begun.
    fn has_record_after(&self, seal: &NextSeal) -> Result<bool, DiskError> {
        let file = self.file(seal.segment_index);
        let mut reader = Reader::open(self.disk, &file, self.segments[seal.segment_index])?;
        Ok(matches!(reader.frame(seal.found.end, Some(seal.found.chain))?, Frame::Record { .. }))
    }

    /// Whether etcd wrote more records after the offset where a scan stopped. A batch that reaches
    /// back to its segment's header without a seal is etcd's: we seal headers.
    fn was_continued_by_etcd(
        &self,
        segment_index: usize,
        scan: &Scan<'_>,
    ) -> Result<bool, DiskError> {
        if scan.header < HEADER.len() || scan.batch.start.offset > 0 {
            return Ok(false);
        }
        let file = self.file(segment_index);
        Reader::open(self.disk, &file, self.segments[segment_index])?.has_later_save(scan.at)
    }

    /// The first seal from where a scan stopped, in this segment or a later one.
    fn find_seal(
        &self,
        segment_index: usize,
        scan: &Scan<'_>,
    ) -> Result<Option<NextSeal>, WalError> {
        if let Some(found) = scan.find_seal(scan.at)? {
            let broken_chain = found.is_intact && scan.chain.is_some();
            let is_later = found.start > scan.at || (found.start == scan.at && broken_chain);
            return Ok(Some(NextSeal { segment_index, found, is_later }));
        }
        for later in segment_index + 1..self.segments.len() {
            let file = self.file(later);
            let reader = Reader::open(self.disk, &file, self.segments[later])?;
            if let Some(found) = reader.find_seal(0)? {
                return Ok(Some(NextSeal { segment_index: later, found, is_later: true }));
            }
        }
        Ok(None)
    }

    /// Records the damage between `stop` and the offset where reading resumes.
    fn record_damage(
        &mut self,
        stop: &Stop<'_>,
        next: &NextSeal,
        previous: Option<SegmentEnd>,
    ) -> Result<(), WalError> {
        let statement = next.found.seal.statement;
        let (known, said) = (self.replay.hard_state.term, statement.hard_state.term);
        if said < known {
            let found = Corruption::TermGoesBack { known, found: said };
            return Err(corrupt(stop.file, stop.scan.at, found));
        }
        self.drop_buffered();
        let resumed = next.resume().at;
        let first = self.replay.last_known() + 1;
        let lost = (first <= statement.last_index).then_some((first, statement.last_index));
        match previous.filter(|_| {
            stop.scan.at == 0 && next.segment_index == stop.segment_index && resumed == 0
        }) {
            // This segment is intact; the previous one has lost its end.
            Some(ending) => {
                let segment = self.file(stop.segment_index - 1);
                let end = self.disk.len(&segment)?.max(ending.at);
                self.damage.push(Damage {
                    segment,
                    start: ending.at,
                    end,
                    found_at: ending.at,
                    found: Corruption::EndBeforeNextSegment,
                    lost,
                });
            }
            None => {
                self.damage.push(Damage {
                    segment: stop.file.clone(),
                    start: stop.scan.batch.start.offset,
                    end: if next.segment_index == stop.segment_index {
                        resumed
                    } else {
                        stop.scan.reader.len()
                    },
                    found_at: stop.scan.at,
                    found: stop.finding(),
                    lost,
                });
                self.note_unread(stop.segment_index + 1, next.segment_index, resumed, lost)?;
            }
        }
        self.restart_replay(&statement);
        Ok(())
    }

    /// Records as damage the segments, and the start of segment `next`, that have no seal.
    fn note_unread(
        &mut self,
        from: usize,
        next: usize,
        resumed: u64,
        lost: Option<(u64, u64)>,
    ) -> Result<(), WalError> {
        for segment_index in from..=next {
            let segment = self.file(segment_index);
            let end = if segment_index == next { resumed } else { self.disk.len(&segment)? };
            if end > 0 {
                let found = Corruption::NoSeal;
                self.damage.push(Damage { segment, start: 0, end, found_at: 0, found, lost });
            }
        }
        Ok(())
    }

    /// Starts a new replay after damage.
    fn restart_replay(&mut self, statement: &Statement) {
        let metadata = self.replay.metadata.clone();
        let after = Replay::after_damage(metadata, statement);
        let so_far = std::mem::replace(&mut self.replay, after);
        match self.before {
            None => self.before = Some(so_far),
            Some(_) => self.between.extend(so_far.snapshots),
        }
    }

    fn file(&self, segment_index: usize) -> DiskPath {
        self.segments[segment_index].path(&self.dir)
    }
}

impl Stop<'_> {
    /// The corruption to report.
    fn finding(&self) -> Corruption {
        let here = self.seal.filter(|seal| seal.segment_index == self.segment_index);
        match (&self.bad, here) {
            (Some(found), _) => found.clone(),
            (None, _) if self.scan.header < HEADER.len() => Corruption::NoHeader,
            (None, Some(next)) => Corruption::Hole { later: next.found.start.max(self.scan.at) },
            (None, None) if self.rest == Rest::Zeros => Corruption::EndBeforeNextSegment,
            (None, None) => Corruption::Length { field: 0 },
        }
    }
}

/// The log's segments in order.
pub(super) fn names(disk: &dyn ReadDisk, dir: &DiskPath) -> Result<Vec<SegmentName>, WalError> {
    if !Wal::exists(disk, dir)? {
        return Err(WalError::NoLog { dir: dir.clone() });
    }
    let mut names: Vec<SegmentName> =
        disk.list(dir)?.iter().filter_map(|file| SegmentName::parse(file.name())).collect();
    names.sort_unstable();
    Ok(names)
}

/// The index of the segment that the log begins with: the first, or one that has replaced those
/// before it and says so in its header.
fn begins_at(
    disk: &dyn ReadDisk,
    dir: &DiskPath,
    segments: &[SegmentName],
) -> Result<usize, WalError> {
    for (segment_index, name) in segments.iter().enumerate().skip(1).rev() {
        let file = name.path(dir);
        let mut scan = Scan::open(disk, &file, *name, None)?;
        let seal = loop {
            match scan.next()? {
                // Our headers are shorter, so this segment is etcd's and has no seal to look for.
                Item::Record { .. } if scan.header > 2 * HEADER.len() => break None,
                Item::Record { .. } => {}
                Item::Seal(seal) => break Some(seal.statement),
                Item::Stop(_) => break None,
            }
        };
        if seal.is_some_and(|statement| statement.begins_log) {
            return Ok(segment_index);
        }
    }
    Ok(0)
}
