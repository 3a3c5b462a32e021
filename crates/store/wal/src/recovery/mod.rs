//! Opens a log: from which snapshots that is possible, and with which entries and hard state.
//!
//! Decides where a log is opened from, and when it is refused. [`read_segments`] reads the bytes
//! of our own logs and [`etcd_log`] those of etcd's, and [`repair`] makes all changes to the disk.

mod etcd_log;
mod flipped_bits;
mod read_segments;
mod repair;

use bytes::Bytes;
use quorate_proto::raftpb::{ConfState, Entry, HardState};
use quorate_proto::walpb;

use crate::disk::{Disk, DiskPath, ReadDisk};
use crate::error::{Damage, WalError};
use crate::frame_reader::Reader;
use crate::record::seal::Batch;
use crate::replay::Replay;
use crate::segment::SegmentName;
use crate::snap::SnapshotId;
use crate::witness::Witness;
use crate::writer::{Wal, WalOptions};
use read_segments::LogReader;

/// A log as it was read, with the snapshots from which it can be [opened](Contents::open) and its
/// [damage](Contents::damage). Reading has changed nothing on the disk, and nothing must change
/// there until the log is opened.
#[derive(Debug)]
pub struct Contents {
    dir: DiskPath,
    /// Oldest first.
    segments: Vec<SegmentName>,
    /// No segment has ever had this number, or a higher one.
    next_sequence: u64,
    /// The segments that an interrupted repair has replaced but not set aside yet.
    replaced: Vec<SegmentName>,
    /// The result of replaying the log; if it is damaged, of the part after the last damage.
    replay: Replay,
    /// The result of replaying the part before the first damage, if there is any.
    before: Option<Replay>,
    damage: Vec<Damage>,
    flipped: Vec<FlippedBit>,
    recorded: Vec<walpb::Snapshot>,
    metadata: Bytes,
    /// Where the last segment's records end; `None` if the end of the log is lost.
    end: Option<SegmentEnd>,
    torn: Option<TornTail>,
    writer: Writer,
}

/// Who wrote the end of a log.
#[derive(Debug)]
enum Writer {
    Quorate {
        /// As the witness says, if it can be relied on.
        entry_term: Option<u64>,
        has_etcd_segments: bool,
    },
    Etcd {
        /// A last segment that lacks its header.
        half_created: Option<DiskPath>,
    },
}

/// Where the records of a segment end that count.
#[derive(Debug, Clone, Copy)]
struct SegmentEnd {
    at: u64,
    /// The chain's value there.
    chain: Option<u32>,
    /// The last batch without its seal, if it was read. In etcd's log that is the whole segment.
    last_batch: Option<Batch>,
}

/// The content of a log after a crash, and the log itself, ready to be appended to. All of it is
/// durable.
#[derive(Debug)]
pub struct Recovered {
    /// The log.
    pub wal: Wal,
    /// The metadata that it was created with.
    pub metadata: Bytes,
    /// The last hard state appended; the default if none was. If it is older than `snapshot`,
    /// since none was appended with that, it is raised to the snapshot's index and, without a vote, to
    /// its term: a snapshot covers only committed entries.
    ///
    /// Even a damaged log yields the last term and vote. Its commit index is the one known where
    /// the entries end, because the lost part may have replaced entries above that index.
    pub hard_state: HardState,
    /// The log's record of the snapshot that it was opened from; at index 0 for the beginning.
    pub snapshot: walpb::Snapshot,
    /// The entries after the snapshot, without gaps and without replaced entries.
    pub entries: Vec<Entry>,
    /// The bytes that were cut off, if the last batch was being written when the power failed. None
    /// of them were durable, so none were acknowledged.
    pub repaired: Option<TornTail>,
    /// The highest index of an entry that may have been acknowledged and is lost, to damage found
    /// now or to earlier damage from which the member has not caught up. 0 if nothing is in doubt;
    /// [`UNKNOWN_LAST_INDEX`](crate::UNKNOWN_LAST_INDEX) if the end of the log is lost.
    ///
    /// The member's acknowledgement may have committed a lost entry. So until a leader has sent it
    /// all committed entries up to this index, it must not vote for a log that may lack one, not
    /// even for its own. The doubt survives restarts until [`Wal::caught_up`] ends it.
    pub doubtful_up_to: u64,
    /// The damage that was found now, harmless or not.
    pub damage: Vec<Damage>,
    /// Single bits that had flipped, and were corrected.
    pub flipped: Vec<FlippedBit>,
    /// The files that were set aside because of damage, or because the log was [restarted
    /// empty](Contents::start_over), under their new names. They are never removed, since they
    /// may have the [last copy](crate::salvage()) of an entry.
    pub set_aside: Vec<DiskPath>,
}

/// A single bit that has flipped. A checksum tells which one it is, so that nothing is lost:
/// opening the log corrects it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FlippedBit {
    /// The segment's file.
    pub segment: DiskPath,
    /// The offset of the byte with the flipped bit.
    pub offset: u64,
    /// The byte's original value.
    pub(crate) was: u8,
}

/// A batch that was only partly written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TornTail {
    /// The segment's file.
    pub segment: DiskPath,
    /// The offset from which the file was zeroed; 0 for a segment of etcd's that was removed
    /// because its header was incomplete.
    pub offset: u64,
    /// The number of bytes that were zeroed.
    pub bytes: u64,
}

impl Wal {
    /// Opens a log from its very beginning: [`read`](Wal::read) and [`open`](Contents::open) at
    /// once, for a member without a snapshot.
    ///
    /// # Errors
    /// Those of [`Wal::read`] and [`Contents::open`].
    pub fn open(
        disk: &mut dyn Disk,
        dir: &DiskPath,
        options: WalOptions,
    ) -> Result<Recovered, WalError> {
        Wal::read(disk, dir)?.open(disk, SnapshotId::BEGINNING, options)
    }

    /// Reads a log, to find out from where it can be opened, and whether it is
    /// [damaged](Contents::damage). Changes nothing.
    ///
    /// # Errors
    /// [`WalError::NoLog`], [`WalError::MissingSegment`] and [`WalError::Corrupt`] if the log is
    /// unusable, and neither a seal nor the witness has its vote. [`WalError::Disk`] if the disk
    /// fails.
    pub fn read(disk: &dyn ReadDisk, dir: &DiskPath) -> Result<Contents, WalError> {
        match read_as_it_is(disk, dir) {
            // Perhaps only the header with the metadata is damaged.
            Err(error @ WalError::Corrupt { .. }) => {
                flipped_bits::read_past_header(disk, dir).ok_or(error)
            }
            read => read,
        }
    }
}

/// Chooses the reader: we write a seal into each segment's header, and etcd never does.
fn read_as_it_is(disk: &dyn ReadDisk, dir: &DiskPath) -> Result<Contents, WalError> {
    let segments = segment_names(disk, dir)?;
    if let Some(witness) = Witness::read(disk, dir)? {
        return LogReader::new(disk, dir, segments, Some(witness))?.finish();
    }
    if segments.is_empty() {
        return Err(WalError::MissingSegment { dir: dir.clone(), missing: 0 });
    }
    if !has_seal(disk, dir, &segments)?
        && let Some(contents) = etcd_log::read(disk, dir, &segments)?
    {
        return Ok(contents);
    }
    LogReader::new(disk, dir, segments, None)?.finish()
}

fn has_seal(disk: &dyn ReadDisk, dir: &DiskPath, names: &[SegmentName]) -> Result<bool, WalError> {
    for &name in names {
        if Reader::open(disk, &name.path(dir), name)?.find_seal(0)?.is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// The log's segments in order.
fn segment_names(disk: &dyn ReadDisk, dir: &DiskPath) -> Result<Vec<SegmentName>, WalError> {
    if !Wal::exists(disk, dir)? {
        return Err(WalError::NoLog { dir: dir.clone() });
    }
    let mut names: Vec<SegmentName> =
        disk.list(dir)?.iter().filter_map(|file| SegmentName::parse(file.name())).collect();
    names.sort_unstable();
    Ok(names)
}

impl Contents {
    /// The snapshots from which the log can be opened, in the order they were recorded. The default
    /// one stands for the beginning, which is there until it is
    /// [released](Wal::release_to).
    ///
    /// etcd leaves out those that the last hard state's commit index does not cover, because its
    /// consensus refuses such a pair. Here they count: they are durable before they are recorded,
    /// and [`open`](Contents::open) raises the hard state.
    #[must_use]
    pub fn snapshots(&self) -> &[walpb::Snapshot] {
        &self.recorded
    }

    /// Whether the log can be opened from a snapshot. The newest one for which this holds, and of
    /// which there is an intact file, is the one to choose.
    #[must_use]
    pub fn continues(&self, snapshot: SnapshotId) -> bool {
        self.recorded(snapshot).is_some()
    }

    /// The log's last record of a snapshot.
    fn recorded(&self, snapshot: SnapshotId) -> Option<&walpb::Snapshot> {
        let SnapshotId { index, term } = snapshot;
        self.recorded.iter().rfind(|recorded| (recorded.index, recorded.term) == (index, term))
    }

    /// The metadata that the log was created with.
    #[must_use]
    pub fn metadata(&self) -> &Bytes {
        &self.metadata
    }

    /// Whether the log has a seal or a witness. We seal everything that we write, from the first
    /// header on, so a log without either was written by etcd alone.
    #[must_use]
    pub fn is_sealed(&self) -> bool {
        matches!(self.writer, Writer::Quorate { .. })
    }

    /// The entries that were read, up to the first damage and after the last.
    pub fn entries(&self) -> impl Iterator<Item = &Entry> {
        let before = self.before.iter().flat_map(|before| &before.entries);
        before.chain(&self.replay.entries)
    }

    /// The index up to which those [entries](Contents::entries) are known to be committed.
    #[must_use]
    pub fn committed(&self) -> u64 {
        let HardState { term, commit, .. } = self.replay.hard_state;
        let Some(before) = &self.before else { return commit };
        if self.replay.entries.iter().any(|entry| entry.index <= commit) {
            return commit;
        }
        // The lost part may have replaced an entry before it, but not one of the last term.
        let kept = before.entries.iter().filter(|it| it.term == term && it.index <= commit);
        kept.map(|entry| entry.index).fold(before.hard_state.commit, u64::max)
    }

    /// The parts of the log that were durable and cannot be read any more, in the order of the
    /// log. A torn tail is no damage.
    #[must_use]
    pub fn damage(&self) -> &[Damage] {
        &self.damage
    }

    /// The highest index of an entry that may have been acknowledged and is missing if the log is
    /// opened from this snapshot; 0 if nothing is. Damage to entries that only older snapshots need
    /// is harmless. An earlier doubt counts for as long as it lasts.
    #[must_use]
    pub fn doubtful_up_to(&self, start: SnapshotId) -> u64 {
        self.usable_part(start).doubtful_up_to
    }

    /// Opens the log from a snapshot: repairs a torn tail, and syncs the records that were read.
    /// Also repairs damage that affects no entry after the snapshot, as
    /// [`open_damaged`](Contents::open_damaged) does.
    ///
    /// # Errors
    /// [`WalError::UnknownSnapshot`] and [`WalError::EntriesMissing`] if the log does not
    /// [continue](Contents::continues) that snapshot, [`WalError::Damaged`] if entries after it
    /// are lost; nothing was changed then. [`WalError::Disk`] if the disk fails.
    pub fn open(
        self,
        disk: &mut dyn Disk,
        start: SnapshotId,
        options: WalOptions,
    ) -> Result<Recovered, WalError> {
        let usable_part = self.usable_part(start);
        match self.damage.first() {
            Some(first) if usable_part.loses && self.continues(start) => Err(WalError::Damaged {
                damage: Box::new(first.clone()),
                others: self.damage.len() - 1,
                doubtful_up_to: usable_part.doubtful_up_to,
            }),
            _ => self.open_damaged(disk, start, options),
        }
    }

    /// Opens the log from a snapshot even if entries after it are lost. The entries before the
    /// damage stay; the member has to get the rest from its peers, as
    /// [`doubtful_up_to`](Recovered::doubtful_up_to) says.
    ///
    /// The remaining entries go into a new segment, with the last hard state that the log knew; the
    /// old segments are renamed to end in `.damaged`. If this is interrupted at any moment, it is
    /// complete or can be repeated.
    ///
    /// # Errors
    /// [`WalError::UnknownSnapshot`] and [`WalError::EntriesMissing`] if the log does not
    /// [continue](Contents::continues) that snapshot; nothing was changed then.
    /// [`WalError::Disk`] if the disk fails.
    pub fn open_damaged(
        self,
        disk: &mut dyn Disk,
        start: SnapshotId,
        options: WalOptions,
    ) -> Result<Recovered, WalError> {
        let Some(snapshot) = self.recorded(start).cloned() else {
            return Err(self.refusal(start));
        };
        match self.damage.is_empty() {
            true => self.open_whole(disk, snapshot, options),
            false => self.replace(disk, snapshot, options),
        }
    }

    /// Restarts the log empty, for a member that has no usable snapshot and can get everything from
    /// its peers. It keeps the term and the vote that the log knew last; nothing is committed, and
    /// all entries that the member may have acknowledged are in doubt, as
    /// [`doubtful_up_to`](Recovered::doubtful_up_to) says.
    ///
    /// `members` are those of the newest snapshot, if there was one. The log records them at its
    /// beginning, since after a restart nothing else may name them.
    ///
    /// The old segments are renamed to end in `.damaged`. If this is interrupted at any moment, it
    /// is complete or can be repeated.
    ///
    /// # Errors
    /// [`WalError::Disk`] if the disk fails.
    pub fn start_over(
        self,
        disk: &mut dyn Disk,
        members: Option<ConfState>,
        options: WalOptions,
    ) -> Result<Recovered, WalError> {
        let remainder = Remainder {
            snapshot: walpb::Snapshot { index: 0, term: 0, conf_state: members },
            entries: Vec::new(),
            hard_state: HardState { commit: 0, ..self.replay.hard_state },
            doubtful_up_to: self.last_acknowledged(),
        };
        self.replace_with(disk, remainder, options)
    }

    /// The bytes that were being written when the power failed, and will be cut off. None of them
    /// were durable.
    #[must_use]
    pub fn torn_tail(&self) -> Option<&TornTail> {
        self.torn.as_ref()
    }

    /// Single bits that have flipped, and will be corrected: of seals, and of any record if the log
    /// was [read for a single member](Wal::read_alone).
    #[must_use]
    pub fn flipped(&self) -> &[FlippedBit] {
        &self.flipped
    }

    /// The result that opening from a snapshot would have, damaged or not. Changes nothing.
    ///
    /// # Errors
    /// [`WalError::UnknownSnapshot`] and [`WalError::EntriesMissing`] if the log does not
    /// [continue](Contents::continues) that snapshot.
    pub fn preview_open(&self, start: SnapshotId) -> Result<OpenPreview, WalError> {
        if !self.continues(start) {
            return Err(self.refusal(start));
        }
        let UsablePart { count, hard_state, doubtful_up_to, loses } = self.usable_part(start);
        let last_index = match count {
            None => self.replay.range.last(),
            Some((_, count)) => start.index + count as u64,
        };
        Ok(OpenPreview { hard_state, last_index, doubtful_up_to, loses })
    }

    /// The part of the log that remains when it is opened from a snapshot.
    fn usable_part(&self, start: SnapshotId) -> UsablePart {
        let Replay { ref hard_state, doubtful_up_to, .. } = self.replay;
        let raised = |commit: u64, last: u64| {
            let current = hard_state.term >= start.term;
            let (term, vote) =
                if current { (hard_state.term, hard_state.vote) } else { (start.term, 0) };
            HardState { term, vote, commit: commit.min(last).max(start.index) }
        };
        let Some(before) = &self.before else {
            let hard_state = raised(hard_state.commit, u64::MAX);
            return UsablePart { count: None, hard_state, doubtful_up_to, loses: false };
        };
        if let Some(entries) = self.replay.all_entries_after(start.index, start.term) {
            let hard_state = raised(hard_state.commit, start.index + entries.len() as u64);
            let count = Some((Side::After, entries.len()));
            return UsablePart { count, hard_state, doubtful_up_to, loses: false };
        }
        let entries = before.entries_after(start.index, start.term).unwrap_or_default();
        UsablePart {
            count: Some((Side::Before, entries.len())),
            // Not the latest commit index: the lost part may have replaced a remaining entry, and
            // then the replacement is the committed one.
            hard_state: raised(before.hard_state.commit, start.index + entries.len() as u64),
            doubtful_up_to: self.last_acknowledged(),
            loses: true,
        }
    }

    /// The highest index that may have been acknowledged and was not truncated later.
    fn last_acknowledged(&self) -> u64 {
        let Replay { hard_state, doubtful_up_to, .. } = &self.replay;
        self.replay.last_known().max(hard_state.commit).max(*doubtful_up_to)
    }

    /// Why the log cannot be opened from a snapshot that it does not continue.
    fn refusal(&self, snapshot: SnapshotId) -> WalError {
        let dir = self.dir.clone();
        let floor = self.before.as_ref().unwrap_or(&self.replay).range.floor();
        match snapshot.index < floor {
            true => WalError::EntriesMissing { dir, snapshot, first: floor + 1 },
            false => WalError::UnknownSnapshot { dir, snapshot },
        }
    }
}

/// The result of opening a log from a snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OpenPreview {
    /// As in [`Recovered::hard_state`].
    pub hard_state: HardState,
    /// The index of the last entry; the snapshot's if there is none after it.
    pub last_index: u64,
    /// As in [`Recovered::doubtful_up_to`].
    pub doubtful_up_to: u64,
    /// Whether damage has destroyed needed entries, so that [`Contents::open`] refuses.
    pub loses: bool,
}

/// The part of a log that is kept when it is opened from a snapshot.
#[derive(Debug)]
struct UsablePart {
    /// The side of the damage whose last entries remain, and their number; `None` without damage.
    count: Option<(Side, usize)>,
    hard_state: HardState,
    doubtful_up_to: u64,
    /// Whether damage has destroyed needed entries.
    loses: bool,
}

/// The content of the log that replaces a damaged one.
#[derive(Debug)]
struct Remainder {
    /// The snapshot after which the new log begins.
    snapshot: walpb::Snapshot,
    entries: Vec<Entry>,
    hard_state: HardState,
    doubtful_up_to: u64,
}

/// A side of the damage.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Side {
    Before,
    After,
}
