//! Predicts from the changed frames what reading a log has to find.
//!
//! A change is damage if a seal proves that it was durable, and then costs whole batches. Otherwise
//! it is a torn tail if it looks like one. In all other cases the log has to be refused.

use quorate_proto::raftpb::HardState;
use quorate_proto::walpb::Snapshot;
use quorate_vfs::DiskPath;
use quorate_wal::inspect::ItemKind;
use quorate_wal::{Corruption, Damage, TornTail, WalError};

use super::comparison::Compared;
use super::format::{DIR, HEADER_FRAMES, WORD};
use super::log_state::LogState;
use super::model::Opened;

/// The longest batch in which a flipped bit is located.
pub(super) const MAX_CORRECTED_BYTES: usize = 4 << 10;

/// Why no [`Reading`] is expected.
pub(super) enum Unread {
    Refused(WalError),
    /// The format cannot reveal this damage for certain, so nothing is promised.
    Unpredictable,
}

#[derive(Default)]
pub(super) struct Reading {
    /// What the records before, between and after the damage say.
    pub(super) parts: Vec<LogState>,
    pub(super) damage: Vec<Damage>,
    /// Some damage may be noticed only at a later frame of its batch.
    pub(super) may_notice_late: bool,
    pub(super) flipped: Vec<(DiskPath, u64)>,
    pub(super) torn: Option<TornTail>,
    /// For each file, where its frames end. A last file without a whole header is left out.
    pub(super) ends: Vec<usize>,
    has_metadata: bool,
}

/// A frame, by the number of its file and its own.
#[derive(Clone, Copy)]
struct Place {
    file: usize,
    frame: usize,
}

/// The result of `Wal::read`, which corrects a bit of the first header rather than refuse.
pub(super) fn read(files: &[Compared]) -> Result<Reading, Unread> {
    let dir = DIR.clone();
    let Some(first) = files.first() else { return Err(Unread::Refused(WalError::NoLog { dir })) };
    let mut numbered = files.iter().zip(first.segment.sequence..);
    if let Some((_, missing)) = numbered.find(|(it, number)| it.segment.sequence != *number) {
        return Err(Unread::Refused(WalError::MissingSegment { dir, missing }));
    }
    let refusal = match Reading::of(files) {
        Err(refusal @ Unread::Refused(_)) => refusal,
        other => return other,
    };
    let Ok(Some(at)) = correctable_bit(first, 0) else { return Err(refusal) };
    let mut corrected = files.to_vec();
    corrected[0].correct(at);
    let mut reading = Reading::of(&corrected)
        .map_err(|unread| if matches!(unread, Unread::Unpredictable) { unread } else { refusal })?;
    reading.flipped.push((first.segment.file.clone(), at as u64));
    Ok(reading)
}

/// The result of `Wal::read_alone`, which corrects a bit in any batch.
pub(super) fn read_alone(files: &[Compared]) -> Result<Reading, Unread> {
    let reading = read(files)?;
    for (number, file) in files.iter().enumerate() {
        for damage in reading.damage.iter().filter(|it| it.segment == file.segment.file) {
            if let Some(at) = correctable_bit(file, damage.start as usize)? {
                let mut corrected = files.to_vec();
                corrected[number].correct(at);
                let mut reading = read_alone(&corrected)?;
                reading.flipped.push((damage.segment.clone(), at as u64));
                return Ok(reading);
            }
        }
    }
    Ok(reading)
}

/// The only flipped bit of the batch at an offset, if its seal can locate it.
fn correctable_bit(file: &Compared, start: usize) -> Result<Option<usize>, Unread> {
    let seal = file.next_seal(file.segment.frames.partition_point(|frame| frame.at < start));
    let batch = seal.map(|seal| file.segment.batch_before(seal));
    let Some(batch) = batch.filter(|it| it.start == start && it.len() <= MAX_CORRECTED_BYTES)
    else {
        return Ok(None);
    };
    // CRC-32C keeps the parity, so only an odd number of flips can pass for one by chance.
    match file.changed_bits(batch.clone()) {
        bits @ 3.. if bits % 2 == 1 => Err(Unread::Unpredictable),
        _ => Ok(file.single_flip(batch)),
    }
}

impl Reading {
    fn of(files: &[Compared]) -> Result<Reading, Unread> {
        let parts = vec![LogState::beginning_at(files[0].segment.first_index)];
        let mut reading = Reading { parts, ..Reading::default() };
        let mut next = Some(Place { file: 0, frame: 0 });
        while let Some(from) = next {
            next = reading.read_from(files, from)?;
        }
        match reading.damage.first() {
            // Only the loss of files, or of the record that has released them, leads here.
            None if reading.last().is_replaced => Err(Unread::Unpredictable),
            Some(first) if !reading.has_metadata => {
                Err(reading.refusal(&first.segment, first.found_at, first.found.clone()))
            }
            _ => Ok(reading),
        }
    }

    /// Reads up to the next change or the file's end. Returns where to go on.
    fn read_from(&mut self, files: &[Compared], from: Place) -> Result<Option<Place>, Unread> {
        let file = &files[from.file];
        let segment = &file.segment;
        let stop = file.next_stop(from.frame);
        let flips = (from.frame..stop).filter_map(|frame| file.flip_in_seal(frame));
        self.flipped.extend(flips.map(|at| (segment.file.clone(), at as u64)));
        self.has_metadata |= from.frame == 0 && stop >= HEADER_FRAMES;
        self.last_mut().apply_all(&segment.frames[from.frame..segment.batch_of(stop)]);
        if !file.ends_at(stop) {
            return self.judge(files, Place { frame: stop, ..from });
        }
        self.end_file(file, stop);
        let next = Place { file: from.file + 1, frame: 0 };
        match files.get(next.file) {
            None => Ok(None),
            Some(_) if segment.chain_before(stop) == segment.chain() => Ok(Some(next)),
            Some(_) => self.judge(files, next),
        }
    }

    fn end_file(&mut self, file: &Compared, stop: usize) {
        self.last_mut().apply_all(&file.segment.frames[file.segment.batch_of(stop)..stop]);
        self.ends.push(stop);
    }

    /// Decides about a frame that cannot be read, or does not continue the file before.
    fn judge(&mut self, files: &[Compared], stop: Place) -> Result<Option<Place>, Unread> {
        let file = &files[stop.file];
        let seal_here = file.next_seal(stop.frame);
        let own_seal = seal_here.filter(|seal| {
            file.segment.batch_of(*seal) <= stop.frame && file.resumption(stop.frame, *seal) > *seal
        });
        let is_complete = own_seal.is_some_and(|seal| !file.has_lost_sectors(seal));
        if file.may_pass(stop.frame, stop.file > 0) {
            self.may_notice_late = true;
            // Damage within the first header may or may not leave its metadata readable.
            if !is_complete || !self.has_metadata && stop.frame < HEADER_FRAMES {
                return Err(Unread::Unpredictable);
            }
        }
        let has_later_write = stop.file + 1 < files.len()
            || file.next_seal(own_seal.map_or(stop.frame, |seal| seal + 1)).is_some();
        let is_only_header = !has_later_write && stop.file == 0 && stop.frame < HEADER_FRAMES;
        let was_durable = has_later_write || is_complete || is_only_header;
        let offset = file.segment.offset(stop.frame) as u64;
        if !was_durable
            && file.looks_torn(stop.frame, own_seal)
            && (own_seal.is_some() || !has_later_save_of_etcd(file, stop.frame)?)
        {
            if stop.frame >= HEADER_FRAMES {
                let bytes = file.data_end as u64 - offset;
                self.torn = Some(TornTail { segment: file.segment.file.clone(), offset, bytes });
                self.end_file(file, stop.frame);
            }
            return Ok(None);
        }
        let in_later_file = |file: usize| Some(Place { file, frame: files[file].next_seal(0)? });
        let seal = seal_here.map(|frame| Place { frame, ..stop });
        match seal.or_else(|| (stop.file + 1..files.len()).find_map(in_later_file)) {
            Some(seal) if !is_only_header => Ok(Some(self.skip_damage(files, stop, seal))),
            _ => Err(self.refusal(&file.segment.file, offset, file.finding(stop.frame))),
        }
    }

    /// Notes the damage from `stop` up to the next trusted seal. Returns where reading resumes.
    fn skip_damage(&mut self, files: &[Compared], stop: Place, seal: Place) -> Place {
        let sealed = &files[seal.file];
        let is_same_file = seal.file == stop.file;
        let resumed = sealed.resumption(if is_same_file { stop.frame } else { 0 }, seal.frame);
        let first_lost = self.last().last_index() + 1;
        self.parts.push(LogState::default());
        self.last_mut().apply(&sealed.segment.frames[seal.frame].item);
        let lost = Some((first_lost, self.last().last_index())).filter(|it| it.0 <= it.1);
        let end_in = |file: usize| match file == seal.file {
            true => sealed.segment.offset(resumed),
            false => files[file].len,
        };
        let damage = |file: usize, start: usize, found_at: usize, found| Damage {
            segment: files[file].segment.file.clone(),
            start: start as u64,
            end: end_in(file) as u64,
            found_at: found_at as u64,
            found,
            lost,
        };
        if is_same_file && resumed == 0 {
            let before = stop.file - 1;
            let at = files[before].segment.offset(self.ends[before]);
            self.damage.push(damage(before, at, at, Corruption::EndBeforeNextSegment));
        } else {
            let read = files[stop.file].segment.batch_before(stop.frame);
            let found = match files[stop.file].finding(stop.frame) {
                Corruption::Length { field: 0 } if is_same_file => Corruption::Hole {
                    later: sealed.segment.batch_before(seal.frame).start.max(read.end) as u64,
                },
                found => found,
            };
            self.damage.push(damage(stop.file, read.start, read.end, found));
        }
        let skipped = (stop.file + 1..=seal.file).filter(|file| end_in(*file) > 0);
        self.damage.extend(skipped.map(|file| damage(file, 0, 0, Corruption::NoSeal)));
        self.ends.resize(seal.file, 0);
        Place { frame: resumed, ..seal }
    }

    fn refusal(&self, file: &DiskPath, offset: u64, found: Corruption) -> Unread {
        let error = WalError::Corrupt { segment: file.clone(), offset, found, because: "" };
        if self.may_notice_late { Unread::Unpredictable } else { Unread::Refused(error) }
    }

    pub(super) fn last(&self) -> &LogState {
        self.parts.last().expect("there is a first part")
    }

    fn last_mut(&mut self) -> &mut LogState {
        self.parts.last_mut().expect("there is a first part")
    }

    /// The snapshots that the log can be opened from. Segment 0 needs no record of its beginning.
    pub(super) fn snapshots(&self, first_sequence: u64) -> Vec<Snapshot> {
        let mut snapshots = Vec::from_iter(self.parts[0].continued_snapshots().cloned());
        if snapshots.is_empty() && first_sequence == 0 && !self.damage.is_empty() {
            snapshots.push(Snapshot::default());
        }
        snapshots.extend(self.parts[1..].iter().flat_map(|part| part.snapshots.clone()));
        snapshots
    }

    /// Whether entries after a snapshot are lost.
    pub(super) fn loses(&self, snapshot: &Snapshot) -> bool {
        let last = self.last();
        !self.damage.is_empty()
            && (last.is_replaced || last.may_be_replaced || last.entries_after(snapshot).is_none())
    }

    pub(super) fn opened_from(&self, snapshot: &Snapshot) -> Opened {
        let loses = self.loses(snapshot);
        let kept = if loses { &self.parts[0] } else { self.last() };
        let entries = kept.entries_after(snapshot).unwrap_or_default().to_vec();
        let mut hard_state = self.last().hard_state;
        if hard_state.term < snapshot.term {
            hard_state = HardState { term: snapshot.term, ..HardState::default() };
        }
        // Only where the entries were copied is the commit index cut back to them.
        let last =
            if self.damage.is_empty() { u64::MAX } else { snapshot.index + entries.len() as u64 };
        hard_state.commit = kept.hard_state.commit.clamp(snapshot.index, last);
        let doubtful_up_to = if loses { self.acknowledged() } else { kept.doubtful_up_to };
        Opened { hard_state, doubtful_up_to, snapshot: snapshot.clone(), entries }
    }

    pub(super) fn started_over(&self, snapshot: Snapshot) -> Opened {
        let hard_state = HardState { commit: 0, ..self.last().hard_state };
        Opened { hard_state, doubtful_up_to: self.acknowledged(), snapshot, entries: Vec::new() }
    }

    fn acknowledged(&self) -> u64 {
        let last = self.last();
        last.last_index().max(last.hard_state.commit).max(last.doubtful_up_to)
    }
}

/// Whether a frame that looks torn was durable, although no seal says so. etcd ends a write with the
/// hard state, so an entry after one belongs to a later write.
fn has_later_save_of_etcd(file: &Compared, stop: usize) -> Result<bool, Unread> {
    let frames = &file.segment.frames;
    if stop < HEADER_FRAMES || stop >= frames.len() || file.segment.batch_of(stop) > 0 {
        return Ok(false);
    }
    let has_length =
        |frame: usize| frames.get(frame).is_some_and(|it| file.is_unchanged(it.at..it.at + WORD));
    // With the chain broken, a reader cannot verify the next frame.
    if !file.is_only_erased_from(stop) || has_length(stop + 1) && !file.is_intact(stop + 1) {
        return Err(Unread::Unpredictable);
    }
    let mut later = frames[stop + 1..file.next_stop(stop + 1)].iter().map(|frame| &frame.item);
    Ok(has_length(stop)
        && later.any(|item| matches!(item, ItemKind::HardState(_)))
        && later.any(|item| matches!(item, ItemKind::Entry(_))))
}
