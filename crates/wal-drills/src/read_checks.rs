//! Reads a log after a fault, and compares its findings and their cost with the prediction.

use quorate_drill::{Breach, Checked};
use quorate_proto::walpb::Snapshot;
use quorate_vfs::{MemDisk, ReadDisk};
use quorate_wal::{Contents, Corruption, Damage, LogEnd, OpenPreview, SnapshotId, Wal, WalError};

use super::comparison::{Compared, coarse};
use super::format::{DIR, SEAL_FRAME_BYTES};
use super::log_state::LogState;
use super::model::{Model, Opened};
use super::prediction::{self, Reading, Unread};
use super::recording_disk::RecordingDisk;
use quorate_drill::Drill;
use quorate_drill::verdict::{at_most, failed, mismatch, require, same};

/// An intact segment is read for its header, its frames, the word after them, and the zeros.
const READS_PER_SEGMENT: usize = 4;
/// A larger segment may take a further read for this many bytes.
const MIN_BYTES_PER_READ: usize = 4 << 10;

/// A log that has been read as predicted.
pub(super) struct ReadLog<'a> {
    pub(super) model: &'a Model,
    pub(super) disk: &'a MemDisk,
    pub(super) files: Vec<Compared>,
    pub(super) is_alone: bool,
    pub(super) reading: Reading,
    pub(super) contents: Contents,
}

impl<'a> ReadLog<'a> {
    /// `None` if the log is rightly refused, or nothing is promised.
    pub(super) fn of(
        drill: &mut Drill,
        model: &'a Model,
        disk: &'a MemDisk,
    ) -> Result<Option<ReadLog<'a>>, Breach> {
        let files = Vec::from_iter(model.segments.iter().filter_map(|it| Compared::of(it, disk)));
        let is_alone = drill.one_in(3);
        drill
            .note(|| format!("the log is read{}", if is_alone { " by a sole member" } else { "" }));
        let predict = if is_alone { prediction::read_alone } else { prediction::read };
        match (read(disk, is_alone), predict(&files)) {
            (Ok(contents), Ok(reading)) => {
                let log = ReadLog { model, disk, files, is_alone, reading, contents };
                log.check_findings()?;
                log.check_snapshots()?;
                return Ok(Some(log));
            }
            (_, Err(Unread::Unpredictable)) => drill.mark("wal-drill:nothing-promised"),
            (Err(error), Err(Unread::Refused(expected))) => {
                drill.mark("wal-drill:refused");
                same("refusal", coarse_refusal(error), expected)?;
            }
            (Err(error), _) => return Err(mismatch("refused", &error, &"a usable part")),
            (Ok(contents), Err(_)) => {
                let found = (contents.damage(), contents.torn_tail());
                return Err(mismatch("not-refused", &found, &"a refusal"));
            }
        }
        Ok(None)
    }

    /// A crash causes no damage and loses nothing durable, and a start reads the log about twice.
    pub(super) fn check_after_crash(&self, durable: LogEnd) -> Checked {
        same("damage-by-crash", self.contents.damage(), &[])?;
        let (last, frames) = self.end();
        let end = (last.segment.sequence, last.segment.offset(frames) as u64);
        require(end >= (durable.sequence, durable.offset), "durable-lost", || {
            format!("the log ends at {end:?}, but was durable up to {durable:?}")
        })?;
        // Judging a partial batch takes further reads.
        let is_partial = !self.model.is_of_etcd && last.segment.batch_of(frames) < frames;
        if is_partial || self.reading.torn.is_some() || !self.reading.flipped.is_empty() {
            return Ok(());
        }
        let counted = RecordingDisk::copy_of(self.disk);
        read(&counted, self.is_alone).map_err(failed)?;
        let mut bytes = 0;
        for (file, frames) in self.files.iter().zip(&self.reading.ends) {
            let data_end = self.disk.data_end(&file.segment.file).map_err(failed)? as usize;
            let zeros = data_end.saturating_sub(file.segment.offset(*frames));
            // Where etcd's frames end, the zeros are also searched for a later save.
            bytes += 2 * (data_end + zeros) + SEAL_FRAME_BYTES;
        }
        let reads = READS_PER_SEGMENT * self.files.len() + bytes / MIN_BYTES_PER_READ;
        at_most("reads", counted.reads.get(), reads + 1)?;
        at_most("bytes-read", counted.read_bytes.get(), bytes)
    }

    fn check_findings(&self) -> Checked {
        let ReadLog { contents, reading, .. } = self;
        let comparable = |damage: &[Damage]| {
            Vec::from_iter(damage.iter().cloned().map(|it| match reading.may_notice_late {
                true => Damage { found_at: 0, found: Corruption::Record, ..it },
                false => Damage { found: coarse(it.found), ..it },
            }))
        };
        same("damage", comparable(contents.damage()), comparable(&reading.damage))?;
        same("torn-tail", contents.torn_tail(), reading.torn.as_ref())?;
        let flipped = contents.flipped().iter().map(|bit| (bit.segment.clone(), bit.offset));
        let mut flipped = [flipped.collect(), reading.flipped.clone()];
        flipped.iter_mut().for_each(|bits| bits.sort());
        same("flipped-bits", &flipped[0], &flipped[1])?;
        same("metadata", contents.metadata(), &self.model.metadata)?;
        same("is-sealed", contents.is_sealed(), reading.last().sealed_index.is_some())?;
        let after_damage = reading.parts[1..].last().into_iter().flat_map(|part| &part.entries);
        let entries = reading.parts[0].entries.iter().chain(after_damage);
        same("entries", Vec::from_iter(contents.entries()), entries.collect())
    }

    /// Previews a start from each snapshot that was ever recorded, and from some that were not.
    fn check_snapshots(&self) -> Checked {
        let oldest = &self.files[0].segment;
        let usable = self.reading.snapshots(oldest.sequence);
        same("snapshots", self.contents.snapshots(), &usable)?;
        let written = self.written();
        let base = self.reading.parts[0].base.unwrap_or(0);
        let unknown = Snapshot { index: base, term: u64::MAX, conf_state: None };
        for snapshot in written.snapshots.iter().chain([&unknown]) {
            let start = id(snapshot);
            let is_usable = usable.iter().any(|usable| id(usable) == start);
            same("continues", self.contents.continues(start), is_usable)?;
            let dir = DIR.clone();
            let expected = if is_usable {
                Ok(self.preview(snapshot, &written)?)
            } else if start.index < base {
                Err(WalError::EntriesMissing { dir, snapshot: start, first: base + 1 })
            } else {
                Err(WalError::UnknownSnapshot { dir, snapshot: start })
            };
            same("preview", self.contents.preview_open(start), expected)?;
        }
        let mut needed = written.continued_snapshots().filter(|it| it.index >= oldest.first_index);
        let missing = needed.find(|it| self.reading.damage.is_empty() && !usable.contains(it));
        same("snapshot-released", missing, None)
    }

    /// The prediction goes by what a reader can know. So this also compares it with what was
    /// `written`: the entries are all there, or in doubt.
    fn preview(&self, snapshot: &Snapshot, written: &LogState) -> Result<OpenPreview, Breach> {
        let Opened { hard_state, doubtful_up_to, entries, .. } = self.reading.opened_from(snapshot);
        let loses = self.reading.loses(snapshot);
        same("doubt", self.contents.doubtful_up_to(id(snapshot)), doubtful_up_to)?;
        if loses {
            let acknowledged = written.last_index().min(written.sealed_index.unwrap_or(0));
            require(doubtful_up_to >= acknowledged, "too-little-doubt", || {
                format!("entries up to {doubtful_up_to} are in doubt, of {acknowledged}")
            })?;
        } else if let Some(all) = written.entries_after(snapshot)
            && snapshot.index >= self.files[0].segment.first_index
        {
            same("entries-as-written", &entries[..], all)?;
        }
        let last_index = snapshot.index + entries.len() as u64;
        Ok(OpenPreview { hard_state, last_index, doubtful_up_to, loses })
    }

    /// The last file that counts, and its number of frames.
    pub(super) fn end(&self) -> (&Compared, usize) {
        let last = self.reading.ends.len() - 1;
        (&self.files[last], self.reading.ends[last])
    }

    /// The log by all records up to its end, also the released and the damaged ones.
    fn written(&self) -> LogState {
        let (last, frames) = self.end();
        let mut state = LogState::beginning_at(self.model.segments[0].first_index);
        for segment in self.model.segments.iter().filter(|it| it.sequence < last.segment.sequence) {
            state.apply_all(&segment.frames);
        }
        state.apply_all(&last.segment.frames[..frames]);
        state
    }
}

pub(super) fn read(disk: &dyn ReadDisk, is_alone: bool) -> Result<Contents, WalError> {
    if is_alone { Wal::read_alone(disk, &DIR) } else { Wal::read(disk, &DIR) }
}

pub(super) fn id(snapshot: &Snapshot) -> SnapshotId {
    SnapshotId { term: snapshot.term, index: snapshot.index }
}

/// A refusal without its wording.
fn coarse_refusal(error: WalError) -> WalError {
    let WalError::Corrupt { segment, offset, found, .. } = error else { return error };
    WalError::Corrupt { segment, offset, found: coarse(found), because: "" }
}
