//! Creates a log and appends records to it.
//!
//! Owns the checksum chain and the write offset. Never touches a disk after the log was created or
//! opened: it hands out operations.

use std::borrow::Borrow;
use std::collections::VecDeque;

use bytes::{Bytes, BytesMut};
use prost::Message as _;
use quorate_proto::raftpb::{Entry, HardState};
use quorate_proto::walpb;

use crate::disk::{Disk, DiskOp, DiskPath, ReadDisk, SECTOR_BYTES};
use crate::error::WalError;
use crate::indices_and_terms::{EntryRange, UNKNOWN_LAST_INDEX};
use crate::record::seal::{self, Batch, LogPosition, Statement};
use crate::record::{self, Fields, RecordType};
use crate::segment::{self, SegmentName};
use crate::witness::{Marks, Witness};

/// How a log is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WalOptions {
    /// The size that a segment is preallocated with, in bytes, rounded up to whole sectors. A
    /// batch that begins below it goes into the segment as a whole, so that it may grow larger.
    pub segment_bytes: u64,
}

impl Default for WalOptions {
    /// Segments of 64 MiB.
    fn default() -> WalOptions {
        WalOptions { segment_bytes: 64 << 20 }
    }
}

impl WalOptions {
    pub(crate) fn whole_sectors(self) -> u64 {
        self.segment_bytes.next_multiple_of(SECTOR_BYTES)
    }
}

/// A write-ahead log that can be appended to.
///
/// [`append`](Wal::append) gathers records, [`take_ops`](Wal::take_ops) hands out the operations
/// that make all of them durable with one sync: that is group commit. The driver carries the
/// operations out in order, those of one call before those of the next. When the last one of a call
/// is done, everything appended before that call is durable. If one fails, the driver must stop:
/// what is on the disk is then unknown until the log is [opened](Wal::open) again.
#[derive(Debug)]
pub struct Wal {
    pub(crate) dir: DiskPath,
    pub(crate) metadata: Bytes,
    pub(crate) segment_bytes: u64,
    /// The segments before the one that is appended to, oldest first.
    pub(crate) earlier: VecDeque<SegmentName>,
    /// The segment that is appended to.
    pub(crate) segment: SegmentName,
    pub(crate) file: DiskPath,
    /// The file's length.
    pub(crate) file_len: u64,
    /// Where in the file the next batch begins.
    pub(crate) end: u64,
    /// The chain's value after everything appended.
    pub(crate) chain: u32,
    pub(crate) range: EntryRange,
    pub(crate) hard_state: HardState,
    /// The highest index that was perhaps acknowledged and is lost; 0 if nothing is in doubt.
    pub(crate) doubtful_up_to: u64,
    /// No entry or snapshot that the log ever had is of a later term.
    pub(crate) entry_term: u64,
    /// The value of `entry_term` when the log was opened: no entry in doubt has a later term.
    pub(crate) opened_in: u64,
    /// What the witness says once all operations are done; `None` while the log is being opened.
    pub(crate) witnessed: Option<Marks>,
    /// Whether the witness may be damaged or gone, so that it needs a new file.
    pub(crate) replaces_witness: bool,
    /// As in [`Witness::has_etcd_segments`].
    pub(crate) has_etcd_segments: bool,
    /// Segments up to this sequence number may have the damage that the scrubber found.
    pub(crate) damaged_through: Option<u64>,
    /// The frames appended since operations were last taken.
    pub(crate) batch: BytesMut,
    /// Operations that come before the write of the batch.
    pub(crate) ops: Vec<DiskOp>,
    /// Operations that come after the batch is durable.
    pub(crate) removals: Vec<DiskOp>,
}

/// The end of a log at some moment. Bytes before it no longer change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogEnd {
    /// The number of its last segment.
    pub sequence: u64,
    /// How many bytes of that segment were written.
    pub offset: u64,
}

impl Wal {
    /// Creates a log in a directory, which is created as well if only its parent exists. It is
    /// durable on return. `metadata` identifies the log's owner; it is kept in each segment and
    /// returned by [`open`](Wal::open).
    ///
    /// # Errors
    /// [`WalError::AlreadyExists`] if the directory has a log, [`WalError::Disk`] if the disk
    /// fails.
    pub fn create(
        disk: &mut dyn Disk,
        dir: &DiskPath,
        metadata: Bytes,
        options: WalOptions,
    ) -> Result<Wal, WalError> {
        if Wal::exists(disk, dir)? {
            return Err(WalError::AlreadyExists { dir: dir.clone() });
        }
        if let Some(parent) = dir.parent_dir() {
            disk.create_dir(dir)?;
            disk.sync_dir(&parent)?;
        }
        for file in disk.list(dir)? {
            if segment::is_temporary(file.name()) {
                disk.remove(&file)?;
            }
        }
        let name = SegmentName { sequence: 0, first_index: 0 };
        let mut chain = 0;
        let start = walpb::Snapshot::default();
        let statement = Statement {
            hard_state: HardState::default(),
            last_index: 0,
            doubtful_up_to: 0,
            begins_log: false,
        };
        let header = segment::header(name, &mut chain, &metadata, Some(&start), &statement);
        let end = header.len() as u64;
        let segment_bytes = options.whole_sectors();
        DiskOp::execute_all(&segment::creation(dir, name, header, segment_bytes), disk)?;
        let mut wal = Wal {
            dir: dir.clone(),
            metadata,
            segment_bytes,
            earlier: VecDeque::new(),
            segment: name,
            file: name.path(dir),
            file_len: segment_bytes.max(end),
            end,
            chain,
            range: EntryRange::beginning_at(1),
            hard_state: HardState::default(),
            doubtful_up_to: 0,
            entry_term: 0,
            opened_in: 0,
            witnessed: None,
            replaces_witness: false,
            has_etcd_segments: false,
            damaged_through: None,
            batch: BytesMut::new(),
            ops: Vec::new(),
            removals: Vec::new(),
        };
        wal.finish_opening(disk)?;
        Ok(wal)
    }

    /// Writes the witness of a log that is durable. A crash may have left it behind the log, and
    /// after a failed sync it may only seem to be written.
    pub(crate) fn finish_opening(&mut self, disk: &mut dyn Disk) -> Result<(), WalError> {
        let last_term = self.range.term(self.range.last());
        self.entry_term = self.entry_term.max(last_term.unwrap_or(0));
        self.opened_in = self.entry_term;
        self.witnessed = Some(self.marks());
        Ok(self.witness().save(disk, &self.dir)?)
    }

    /// Whether a directory has a log: whether to [open](Wal::open) or to [create](Wal::create). A
    /// log whose creation was interrupted does not exist yet. One that has lost all its segments
    /// still does, as long as it has its witness.
    ///
    /// # Errors
    /// [`WalError::Disk`] if the disk fails. A directory that does not exist has no log.
    pub fn exists(disk: &dyn ReadDisk, dir: &DiskPath) -> Result<bool, WalError> {
        let is_of_log =
            |name: &str| name == segment::WITNESS_FILE || SegmentName::parse(name).is_some();
        match disk.list(dir) {
            Ok(files) => Ok(files.iter().any(|file| is_of_log(file.name()))),
            Err(crate::disk::DiskError::NotFound { .. }) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    /// Appends entries, then a hard state, to the batch that [`take_ops`](Wal::take_ops) hands out.
    /// An entry at an existing index replaces all entries from that index on.
    ///
    /// # Panics
    /// If an entry leaves a gap to those before it, or one that a snapshot covers is replaced: then
    /// consensus itself is broken.
    pub fn append<E: Borrow<Entry>>(
        &mut self,
        hard_state: Option<HardState>,
        entries: impl IntoIterator<Item = E>,
    ) {
        for entry in entries {
            self.append_entry(entry.borrow());
        }
        if let Some(state) = hard_state {
            self.begin();
            self.hard_state = state;
            let HardState { term, vote, commit } = state;
            let fields = Fields::new()
                .byte(1 << 3)
                .varint(term)
                .byte(2 << 3)
                .varint(vote)
                .byte(3 << 3)
                .varint(commit);
            let (batch, chain) = (&mut self.batch, &mut self.chain);
            record::put(batch, chain, RecordType::State, fields.as_bytes(), &[]);
        }
    }

    fn append_entry(&mut self, entry: &Entry) {
        let Entry { r#type, term, index, ref data } = *entry;
        let snapshot = self.range.snapshot_index();
        assert!(
            index > snapshot,
            "entry {index} of term {term} does not follow the snapshot at entry {snapshot}"
        );
        self.begin();
        if let Err(next) = self.range.append(index, term) {
            panic!("entry {index} of term {term} does not follow entry {}", next - 1);
        }
        self.entry_term = self.entry_term.max(term);
        let kind = u64::try_from(r#type).expect("an entry's type is not negative");
        let mut fields = Fields::new()
            .byte(1 << 3)
            .varint(kind)
            .byte(2 << 3)
            .varint(term)
            .byte(3 << 3)
            .varint(index);
        // The payload is the last field, so it is copied straight into the write buffer.
        let mut payload = &[][..];
        if let Some(data) = data {
            fields = fields.byte(4 << 3 | 2).varint(data.len() as u64);
            payload = data;
        }
        let (batch, chain) = (&mut self.batch, &mut self.chain);
        record::put(batch, chain, RecordType::Entry, fields.as_bytes(), payload);
    }

    /// Records a snapshot, whose file must be durable already: from the moment that the batch is
    /// durable, the log can be [opened](crate::Contents::open) from it.
    ///
    /// If the log has the snapshot's last entry, with the same term, its entries stay. Any other
    /// snapshot came from a leader and replaces the whole log: the next entry is the one after it.
    /// Append the hard state and the entries that come with such a snapshot after it.
    ///
    /// # Panics
    /// If the snapshot is older than the one recorded last: the state never goes back.
    pub fn append_snapshot(&mut self, snapshot: &walpb::Snapshot) {
        let walpb::Snapshot { index, term, .. } = *snapshot;
        let newest = self.range.snapshot_index();
        assert!(index >= newest, "the snapshot at entry {index} is older than that at {newest}");
        self.begin();
        let _ = self.range.snapshot(index, term);
        self.entry_term = self.entry_term.max(term);
        let data = snapshot.encode_to_vec();
        record::put(&mut self.batch, &mut self.chain, RecordType::Snapshot, &data, &[]);
    }

    /// Releases entries that a snapshot covers: lets [`take_ops`](Wal::take_ops) remove the
    /// segments that are not needed to open the log from any snapshot recorded at or above `index`.
    /// Entries up to `index` may still be there afterwards.
    ///
    /// # Panics
    /// If no snapshot at or above `index` was recorded: the entries would be lost.
    pub fn release_to(&mut self, index: u64) {
        let newest = self.range.snapshot_index();
        assert!(index <= newest, "entries above the snapshot at {newest} are not to be released");
        // A segment's first index is one past the log's last index when the segment began. So the
        // last segment that starts at or below `index`, with its successors, has the current
        // version of that entry and of all later ones.
        let needed = match self.segment.first_index <= index {
            true => self.earlier.len(),
            false => self.earlier.iter().rposition(|name| name.first_index <= index).unwrap_or(0),
        };
        for name in self.earlier.drain(..needed) {
            // One by one: a loss of power must not leave a gap.
            self.removals.push(DiskOp::Remove { file: name.path(&self.dir) });
            self.removals.push(DiskOp::SyncDir { dir: self.dir.clone() });
        }
    }

    /// Reports that durable records are [damaged](crate::LogScrubber): the next batch begins a new
    /// segment, so that all earlier ones can be [released](Self::release_to) soon. The new segment
    /// begins with the hard state, so that it needs none of them.
    pub fn renew(&mut self) {
        self.damaged_through = Some(self.segment.sequence);
        self.replaces_witness = true;
    }

    /// Whether the log still needs a segment that was damaged when it was last
    /// [renewed](Self::renew).
    #[must_use]
    pub fn is_damaged(&self) -> bool {
        let oldest = self.segments().next().expect("a log has a segment");
        self.damaged_through.is_some_and(|damaged| oldest.sequence <= damaged)
    }

    /// Its segments, oldest first.
    pub(crate) fn segments(&self) -> impl Iterator<Item = SegmentName> {
        self.earlier.iter().chain([&self.segment]).copied()
    }

    /// The end of the log once the operations from [`take_ops`](Self::take_ops) are done. Valid
    /// only if nothing was appended since that call.
    #[must_use]
    pub fn end(&self) -> LogEnd {
        LogEnd { sequence: self.segment.sequence, offset: self.end }
    }

    /// Begins a new segment if the current one is full, or damaged. Only between batches: a
    /// segment's header is part of the chain.
    fn begin(&mut self) {
        let is_over =
            self.end >= self.segment_bytes || self.damaged_through == Some(self.segment.sequence);
        if !self.batch.is_empty() || !is_over {
            return;
        }
        let mut trim = Vec::new();
        if self.file_len > self.end {
            trim.push(DiskOp::SetLen { file: self.file.clone(), len: self.end });
            trim.push(DiskOp::Sync { file: self.file.clone() });
        }
        let next =
            SegmentName { sequence: self.segment.sequence + 1, first_index: self.range.last() + 1 };
        self.earlier.push_back(std::mem::replace(&mut self.segment, next));
        self.file = self.segment.path(&self.dir);
        let statement = self.statement();
        let header =
            segment::header(self.segment, &mut self.chain, &self.metadata, None, &statement);
        self.end = header.len() as u64;
        self.file_len = self.segment_bytes.max(self.end);
        self.ops.extend(segment::creation(&self.dir, self.segment, header, self.segment_bytes));
        // Only now: a newest file that has become shorter counts as damaged.
        self.ops.extend(trim);
    }

    /// Returns the operations that make all records appended since the last call durable, and that
    /// remove released segments. Empty if there is nothing to do.
    #[must_use = "the operations are handed out once"]
    pub fn take_ops(&mut self) -> Vec<DiskOp> {
        if !self.batch.is_empty() {
            let start = LogPosition { sequence: self.segment.sequence, offset: self.end };
            self.take_batch(Batch::of(start, &self.batch));
        }
        if self.witnessed.is_some_and(|witnessed| witnessed != self.marks()) {
            self.witnessed = Some(self.marks());
            match std::mem::take(&mut self.replaces_witness) {
                true => self.ops.extend(self.witness().replacement_ops(&self.dir)),
                false => self.ops.extend(self.witness().write_ops(&self.dir)),
            }
        }
        // Remove segments only after the snapshot record that makes them obsolete is durable.
        self.ops.append(&mut self.removals);
        std::mem::take(&mut self.ops)
    }

    /// Takes the removals out of the next [`take_ops`](Wal::take_ops), for another queue. They may
    /// begin once the operations of that call are done.
    #[doc(hidden)]
    #[must_use = "the operations are handed out once"]
    pub fn take_removals(&mut self) -> Vec<DiskOp> {
        std::mem::take(&mut self.removals)
    }

    /// Seals and syncs a batch, whose records are either buffered or on the disk already.
    pub(crate) fn take_batch(&mut self, batch: Batch) {
        let statement = self.statement();
        seal::put(&mut self.batch, self.chain, batch, &statement);
        let data = self.batch.split().freeze();
        let offset = self.end;
        self.end += data.len() as u64;
        self.file_len = self.file_len.max(self.end);
        self.ops.push(DiskOp::Write { file: self.file.clone(), offset, data });
        self.ops.push(DiskOp::Sync { file: self.file.clone() });
    }

    fn marks(&self) -> Marks {
        let HardState { term, vote, .. } = self.hard_state;
        Marks { term, vote, entry_term: self.entry_term, segment: self.segment }
    }

    /// The witness of the batches that were taken.
    fn witness(&self) -> Witness {
        Witness {
            marks: self.marks(),
            end: self.end,
            file_len: self.file_len,
            has_etcd_segments: self.has_etcd_segments,
            metadata: Some(self.metadata.clone()),
        }
    }

    /// The state of the log after all that was appended.
    pub(crate) fn statement(&self) -> Statement {
        Statement {
            hard_state: self.hard_state,
            last_index: self.range.last(),
            doubtful_up_to: self.doubtful_up_to,
            begins_log: false,
        }
    }

    /// Whether something was appended or released that [`take_ops`](Wal::take_ops) has not handed
    /// out yet.
    #[must_use]
    pub fn has_pending(&self) -> bool {
        !self.batch.is_empty() || !self.removals.is_empty()
    }

    /// How many bytes were appended that [`take_ops`](Wal::take_ops) has not handed out yet.
    #[must_use]
    pub fn pending_bytes(&self) -> u64 {
        self.batch.len() as u64
    }

    /// The index of the last entry appended or, if a snapshot replaced all, of the last one that
    /// it covers; 0 for none.
    #[must_use]
    pub fn last_index(&self) -> u64 {
        self.range.last()
    }

    /// The index of the newest snapshot recorded, 0 for none: no older one can be
    /// [recorded](Wal::append_snapshot) any more. A log that was opened from an older one, since
    /// the file of the newest is damaged, still returns the newest.
    #[must_use]
    pub fn newest_snapshot(&self) -> u64 {
        self.range.snapshot_index()
    }

    /// The hard state appended last.
    #[must_use]
    pub fn hard_state(&self) -> HardState {
        self.hard_state
    }

    /// The highest index of an entry that may have been acknowledged and was lost to damage, until
    /// the member has [caught up](Wal::caught_up); 0 if nothing is in doubt. It is written with
    /// each batch.
    #[must_use]
    pub fn doubtful_up_to(&self) -> u64 {
        self.doubtful_up_to
    }

    /// No entry that is [in doubt](Wal::doubtful_up_to) has a later term than this.
    #[must_use]
    pub fn doubtful_term(&self) -> u64 {
        self.opened_in
    }

    /// Ends the doubt: the entries appended so far, together with the snapshots recorded, include
    /// all that is committed up to [`doubtful_up_to`](Wal::doubtful_up_to), as a later leader says.
    /// That is durable with the next batch; until then a restart brings the doubt back.
    ///
    /// # Panics
    /// If the log ends before that index, and not with an entry of a later term than any when it
    /// was opened: then it cannot have caught up. If that index is
    /// [unknown](UNKNOWN_LAST_INDEX), only the caller can tell.
    pub fn caught_up(&mut self) {
        let (last, doubtful) = (self.range.last(), self.doubtful_up_to);
        // A log that has an entry of a later term has all that was committed before that term.
        let is_of_later_leader = self.range.term(last).is_some_and(|term| term > self.opened_in);
        assert!(
            last >= doubtful || is_of_later_leader || doubtful == UNKNOWN_LAST_INDEX,
            "the log ends with entry {last}, but {doubtful} is in doubt"
        );
        self.doubtful_up_to = 0;
    }

    /// The directory of the segments.
    #[must_use]
    pub fn directory(&self) -> &DiskPath {
        &self.dir
    }

    /// The metadata that was passed to [`create`](Wal::create).
    #[must_use]
    pub fn metadata(&self) -> &Bytes {
        &self.metadata
    }
}
