//! Reads all of a log of ours, also past damage.
//!
//! Walks through the segments and [replays](crate::replay) their sealed batches. Where those end,
//! the [recovery table](crate::torn_tail_or_damage) decides how to continue. A record without its
//! seal never counts, since nothing else covers its type. Changes nothing.

mod evidence;

use bytes::Bytes;
use quorate_proto::raftpb::HardState;
use quorate_proto::walpb;

use self::evidence::{SealAhead, Stop};
use crate::batch_reader::{HEADER, Item, Scan};
use crate::disk::{DiskPath, ReadDisk};
use crate::error::{Corruption, Damage, WalError, corrupt};
use crate::frame_reader::{Frame, Reader};
use crate::indices_and_terms::UNKNOWN_LAST_INDEX;
use crate::record::seal::Statement;
use crate::recovery::{Contents, FlippedBit, SegmentEnd, TornTail, Writer};
use crate::replay::{RecordError, Replay};
use crate::segment::SegmentName;
use crate::torn_tail_or_damage::{self, Decision};
use crate::witness::{self, Marks, Witness};

/// A log that is being read.
pub(super) struct LogReader<'a> {
    disk: &'a dyn ReadDisk,
    dir: DiskPath,
    segments: Vec<SegmentName>,
    replaced: Vec<SegmentName>,
    witness: Option<Witness>,
    /// The replay since the last damage.
    replay: Replay,
    /// The replay up to the first damage.
    before: Option<Replay>,
    /// The snapshots recorded between the first damage and the last.
    between: Vec<walpb::Snapshot>,
    /// That of the last damaged header. It counts only if neither a header nor the witness is
    /// intact: damage to the value that the chain begins with can hide damage to the metadata.
    unsealed_metadata: Option<Bytes>,
    has_etcd_segments: bool,
    damage: Vec<Damage>,
    flipped: Vec<FlippedBit>,
    torn: Option<TornTail>,
}

impl<'a> LogReader<'a> {
    pub(super) fn new(
        disk: &'a dyn ReadDisk,
        dir: &DiskPath,
        mut segments: Vec<SegmentName>,
        witness: Option<Witness>,
    ) -> Result<LogReader<'a>, WalError> {
        let begins = begins_at(disk, dir, &segments)?;
        let replaced = segments.drain(..begins).collect();
        let replay = Replay::beginning_at(segments.first().map_or(0, |name| name.first_index));
        Ok(LogReader {
            disk,
            dir: dir.clone(),
            segments,
            replaced,
            witness,
            replay,
            before: None,
            between: Vec::new(),
            unsealed_metadata: None,
            has_etcd_segments: false,
            damage: Vec::new(),
            flipped: Vec::new(),
            torn: None,
        })
    }

    pub(super) fn finish(mut self) -> Result<Contents, WalError> {
        let end = self.walk()?;
        // Checked only at the end: after segments were released, a snapshot record may be the first
        // to reveal which entries the log held.
        if let Some(end) = end.filter(|_| self.before.is_none() && !self.replay.agrees) {
            let file = self.file(self.segments.len() - 1);
            return Err(corrupt(&file, end.at, Corruption::Statement));
        }
        let metadata = self.metadata()?;
        let first = self.before.as_mut().unwrap_or(&mut self.replay);
        first.finish();
        let mut recorded = first.snapshots.clone();
        if self.before.is_some() {
            // Segment 0 always begins with the empty snapshot, even if its header is lost.
            if self.segments.first().is_some_and(|name| name.sequence == 0) && recorded.is_empty() {
                recorded.push(walpb::Snapshot::default());
            }
            recorded.append(&mut self.between);
            recorded.extend(self.replay.snapshots.iter().cloned());
        }
        let marks = self.witness.map(|witness| witness.marks);
        let newest = self.segments.last().copied().max(marks.map(|marks| marks.segment));
        // A crash may have left the witness a batch behind, and damage may hide that batch's entries.
        let is_behind = |marks: &Marks| marks.term < self.replay.hard_state.term;
        let current = marks.filter(|marks| self.before.is_none() || !is_behind(marks));
        Ok(Contents {
            dir: self.dir,
            next_sequence: newest.expect("a log has a segment or a witness").sequence + 1,
            segments: self.segments,
            replaced: self.replaced,
            replay: self.replay,
            before: self.before,
            damage: self.damage,
            flipped: self.flipped,
            recorded,
            metadata,
            end,
            torn: self.torn,
            writer: Writer::Quorate {
                entry_term: current.map(|marks| marks.entry_term),
                has_etcd_segments: self.has_etcd_segments,
            },
        })
    }

    /// The metadata of the best source that is left.
    fn metadata(&self) -> Result<Bytes, WalError> {
        let witnessed = self.witness.as_ref().and_then(|witness| witness.metadata.as_ref());
        let sealed = self.replay.metadata.as_ref();
        if sealed.zip(witnessed).is_some_and(|(sealed, witnessed)| sealed != witnessed) {
            return Err(WalError::Corrupt {
                segment: witness::path(&self.dir),
                offset: 0,
                found: Corruption::Metadata,
                because: "this is the witness of another member's log",
            });
        }
        match (sealed.or(witnessed).or(self.unsealed_metadata.as_ref()), self.damage.first()) {
            (Some(metadata), _) => Ok(metadata.clone()),
            (None, Some(damage)) => Err(WalError::Corrupt {
                segment: damage.segment.clone(),
                offset: damage.found_at,
                found: damage.found.clone(),
                because: "no other header has the log's metadata",
            }),
            (None, None) => Err(corrupt(&self.file(0), 0, Corruption::NoHeader)),
        }
    }

    /// Replays the segments in order. Returns where the last one ends, unless the end is lost.
    fn walk(&mut self) -> Result<Option<SegmentEnd>, WalError> {
        if let (Some(witness), []) = (&self.witness, &self.segments[..]) {
            let segment = witness.marks.segment.path(&self.dir);
            let found = Corruption::NextSegmentMissing(witness.marks.segment.sequence);
            self.lose_end(
                Damage { segment, start: 0, end: 0, found_at: 0, found, lost: None },
                None,
            );
            return Ok(None);
        }
        let mut segment_index = 0;
        let mut resume = None;
        let mut previous: Option<SegmentEnd> = None;
        loop {
            let file = self.file(segment_index);
            let name = self.segments[segment_index];
            let mut scan = Scan::open(self.disk, &file, name, previous.and_then(|end| end.chain))?;
            if let Some(resume) = resume.take() {
                scan.resume(&resume);
            }
            let bad = self.replay_segment(&file, &mut scan)?;
            if bad.is_none() && self.was_finished_by_etcd(segment_index, &scan)? {
                self.replay.apply_buffered().map_err(|(at, found)| corrupt(&file, at, found))?;
                self.has_etcd_segments = true;
                previous = Some(SegmentEnd { at: scan.at, chain: scan.chain, last_batch: None });
                segment_index += 1;
                continue;
            }
            if let Some(metadata) = self.replay.drop_buffered() {
                self.unsealed_metadata = Some(metadata);
            }
            let at = scan.batch.start.offset;
            let end = SegmentEnd { at, chain: scan.chain_before_batch, last_batch: scan.sealed };
            let stop = self.examine(segment_index, &scan, bad)?;
            let row = torn_tail_or_damage::judge(&stop.evidence);
            match row.decision {
                Decision::NextSegment => {
                    previous = Some(end);
                    segment_index += 1;
                }
                Decision::End => return Ok(Some(end)),
                Decision::CutOff => {
                    let bytes = scan.reader.end_of_data(at)? - at;
                    self.torn = Some(TornTail { segment: file.clone(), offset: at, bytes });
                    return Ok(Some(end));
                }
                Decision::Damaged => {
                    let seal = stop.seal.expect("this decision needs a seal");
                    self.record_damage(&stop, &seal, previous.take())?;
                    resume = Some(seal.resume());
                    segment_index = seal.segment_index;
                }
                Decision::EndLost => {
                    let damage = self.damage_up_to(&stop, stop.file_len.max(at), None);
                    self.lose_end(damage, Some((name.sequence, at)));
                    return Ok(None);
                }
                Decision::Refuse => {
                    let Stop { found_at: offset, found, .. } = stop;
                    let segment = file.clone();
                    return Err(WalError::Corrupt { segment, offset, found, because: row.because });
                }
            }
        }
    }

    /// Replays a segment up to where its frames end.
    fn replay_segment(
        &mut self,
        file: &DiskPath,
        scan: &mut Scan<'_>,
    ) -> Result<Option<Corruption>, WalError> {
        let bad = loop {
            match scan.next()? {
                Item::Record { at, kind, data } => self.replay.buffer(at, kind, scan.data(data)),
                Item::Seal(seal) => {
                    let misfit = |(at, found): RecordError| corrupt(file, at, found);
                    self.replay.seal(&seal.statement).map_err(misfit)?;
                }
                Item::Stop(bad) => break bad,
            }
        };
        let in_file = |(offset, was)| FlippedBit { segment: file.clone(), offset, was };
        self.flipped.extend(scan.flipped.drain(..).map(in_file));
        Ok(bad)
    }

    /// Whether this is a whole segment of a log that we have taken over from etcd. It comes before
    /// all seals, and the next segment's chain stands in for one.
    fn was_finished_by_etcd(
        &self,
        segment_index: usize,
        scan: &Scan<'_>,
    ) -> Result<bool, WalError> {
        let is_possible = self.replay.stated_last.is_none()
            && self.witness.as_ref().is_none_or(|witness| witness.has_etcd_segments)
            && scan.header >= HEADER.len();
        let Some(next) = self.next_segment(segment_index).filter(|_| is_possible) else {
            return Ok(false);
        };
        let file = next.path(&self.dir);
        let first = Reader::open(self.disk, &file, next)?.frame(0, scan.chain)?;
        Ok(matches!(first, Frame::Record { .. }) && scan.reader.zero_from(scan.at)?)
    }

    /// Records the damage between `stop` and the offset where reading resumes.
    fn record_damage(
        &mut self,
        stop: &Stop,
        seal: &SealAhead,
        previous: Option<SegmentEnd>,
    ) -> Result<(), WalError> {
        let statement = seal.found.seal.statement;
        let known = self.replay.hard_state.term;
        if statement.hard_state.term < known {
            let found = Corruption::TermGoesBack { known, found: statement.hard_state.term };
            return Err(corrupt(&self.file(stop.segment_index), stop.found_at, found));
        }
        let resumed = seal.resume().at;
        let first = self.replay.last_known() + 1;
        let lost = (first <= statement.last_index).then_some((first, statement.last_index));
        let is_here = seal.segment_index == stop.segment_index;
        match previous.filter(|_| stop.found_at == 0 && is_here && resumed == 0) {
            // This segment is intact; the previous one has lost its end.
            Some(SegmentEnd { at, .. }) => {
                let segment = self.file(stop.segment_index - 1);
                let end = self.disk.len(&segment)?.max(at);
                let found = Corruption::EndBeforeNextSegment;
                self.damage.push(Damage { segment, start: at, end, found_at: at, found, lost });
            }
            None => {
                let end = if is_here { resumed } else { stop.file_len };
                self.damage.push(self.damage_up_to(stop, end, lost));
                self.note_unread(stop.segment_index + 1, seal.segment_index, resumed, lost)?;
            }
        }
        self.restart_replay(&statement);
        Ok(())
    }

    fn damage_up_to(&self, stop: &Stop, end: u64, lost: Option<(u64, u64)>) -> Damage {
        Damage {
            segment: self.file(stop.segment_index),
            start: stop.start,
            end,
            found_at: stop.found_at,
            found: stop.found.clone(),
            lost,
        }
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

    /// Gives up all after the last intact seal, which ends at `sealed`. Term and vote are those of
    /// that seal or of the witness, whichever was written later.
    fn lose_end(&mut self, damage: Damage, sealed: Option<(u64, u64)>) {
        let witness = self.witness.as_ref().expect("this decision needs a witness");
        let Marks { term, vote, .. } = witness.marks;
        let mut hard_state = self.replay.hard_state;
        // Without its header, a segment says nothing that the witness does not know.
        let sealed = sealed.filter(|(_, offset)| *offset > 0);
        if sealed <= Some(witness.position()) {
            hard_state = HardState { term, vote, ..hard_state };
        }
        self.damage.push(damage);
        self.restart_replay(&Statement {
            hard_state,
            last_index: UNKNOWN_LAST_INDEX,
            doubtful_up_to: UNKNOWN_LAST_INDEX,
            begins_log: false,
        });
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

    /// The segment that continues this one, if it is there.
    fn next_segment(&self, segment_index: usize) -> Option<SegmentName> {
        let next = self.segments.get(segment_index + 1).copied();
        next.filter(|next| next.sequence == self.segments[segment_index].sequence + 1)
    }

    fn file(&self, segment_index: usize) -> DiskPath {
        self.segments[segment_index].path(&self.dir)
    }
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
