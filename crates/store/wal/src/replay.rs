//! Replays the records of a log, batch by batch.
//!
//! Owns which entries, which hard state and which snapshots count. Never reads a disk, and never
//! judges why the frames end where they do.

use bytes::Bytes;
use quorate_proto::raftpb::{Entry, EntryType, HardState};
use quorate_proto::walpb;

use crate::error::Corruption;
use crate::indices_and_terms::{EntryRange, SnapshotFit};
use crate::record::RecordType;
use crate::record::seal::Statement;

/// The state of a log after the records read so far.
#[derive(Debug, Clone)]
pub(crate) struct Replay {
    pub(crate) metadata: Option<Bytes>,
    pub(crate) hard_state: HardState,
    /// The recorded snapshots from which the log can be replayed, in order.
    pub(crate) snapshots: Vec<walpb::Snapshot>,
    /// The entries that count: those of `range`.
    pub(crate) entries: Vec<Entry>,
    pub(crate) range: EntryRange,
    /// The value in the last seal.
    pub(crate) doubtful_up_to: u64,
    /// The index of the log's last entry as the last seal says; none before the first seal.
    pub(crate) stated_last: Option<u64>,
    /// Whether the last seal's last index matches the entries.
    pub(crate) agrees: bool,
    /// A snapshot since the last seal is of the unknown entry just before `entries`. Only its seal
    /// tells whether it has replaced them.
    may_be_replaced: bool,
    /// The last snapshot since the last seal whose entry lies anywhere before the known ones.
    unverified_snapshot: Option<u64>,
    /// The records since the last seal. They are applied at their seal.
    buffered: Vec<UnsealedRecord>,
}

#[derive(Debug, Clone)]
struct UnsealedRecord {
    at: u64,
    kind: RecordType,
    data: Bytes,
}

/// A record that cannot be applied: its offset in the segment, and why.
pub(crate) type RecordError = (u64, Corruption);

impl Replay {
    /// Starts the replay of a log whose oldest remaining segment begins at `first_index`.
    pub(crate) fn beginning_at(first_index: u64) -> Replay {
        Replay {
            metadata: None,
            hard_state: HardState::default(),
            snapshots: Vec::new(),
            entries: Vec::new(),
            range: EntryRange::beginning_at(first_index),
            doubtful_up_to: 0,
            stated_last: None,
            agrees: true,
            may_be_replaced: false,
            unverified_snapshot: None,
            buffered: Vec::new(),
        }
    }

    /// Starts a replay after damage whose seal has `statement`: the damaged entries are unknown,
    /// but the state after them is known.
    pub(crate) fn after_damage(metadata: Option<Bytes>, statement: &Statement) -> Replay {
        Replay {
            metadata,
            hard_state: statement.hard_state,
            range: EntryRange::unknown(),
            doubtful_up_to: statement.doubtful_up_to,
            stated_last: Some(statement.last_index),
            ..Replay::beginning_at(0)
        }
    }

    /// Buffers a record until its seal is read.
    pub(crate) fn buffer(&mut self, at: u64, kind: RecordType, data: Bytes) {
        self.buffered.push(UnsealedRecord { at, kind, data });
    }

    /// Applies the buffered records, and then their seal's statement.
    pub(crate) fn seal(&mut self, statement: &Statement) -> Result<(), RecordError> {
        self.apply_buffered()?;
        // The log ends with that snapshot, so it came from a leader. An interrupted release may have
        // removed the entry that it conflicts with, and left later ones.
        if self.unverified_snapshot.take() == Some(statement.last_index) {
            self.range.discard();
            self.entries.clear();
        }
        self.hard_state = statement.hard_state;
        self.doubtful_up_to = statement.doubtful_up_to;
        self.stated_last = Some(statement.last_index);
        self.agrees = self.range.is_unknown() || self.range.last() == statement.last_index;
        self.may_be_replaced = false;
        Ok(())
    }

    /// Applies the buffered records. Without a seal that is only for a segment that etcd wrote.
    pub(crate) fn apply_buffered(&mut self) -> Result<(), RecordError> {
        let mut buffered = std::mem::take(&mut self.buffered);
        for UnsealedRecord { at, kind, data } in buffered.drain(..) {
            self.record(kind, data).map_err(|found| (at, found))?;
        }
        // The next batch uses the same memory.
        self.buffered = buffered;
        Ok(())
    }

    /// Discards the buffered records of a damaged batch. Returns its metadata, if that had a valid
    /// checksum.
    pub(crate) fn drop_buffered(&mut self) -> Option<Bytes> {
        let dropped = std::mem::take(&mut self.buffered);
        // A record's checksum leaves out its type, so only its place in a header proves that.
        let [UnsealedRecord { at: 0, .. }, metadata, ..] = &dropped[..] else { return None };
        // Without data it proves nothing: a stray copy of the header's first record would pass.
        dropped.iter().any(|record| !record.data.is_empty()).then(|| metadata.data.clone())
    }

    fn record(&mut self, kind: RecordType, data: Bytes) -> Result<(), Corruption> {
        match kind {
            RecordType::Checksum => {}
            RecordType::Metadata => match &self.metadata {
                Some(metadata) if *metadata != data => return Err(Corruption::Metadata),
                _ => self.metadata = Some(data),
            },
            RecordType::Entry => self.entry(decode(data, "an entry")?)?,
            RecordType::State => self.hard_state = decode(data, "a hard state")?,
            RecordType::Snapshot => self.snapshot(decode(data, "a snapshot")?),
        }
        Ok(())
    }

    fn entry(&mut self, entry: Entry) -> Result<(), Corruption> {
        let content = |message: String| Corruption::Content { expected: "an entry", message };
        if let Err(error) = EntryType::try_from(entry.r#type) {
            return Err(content(error.to_string()));
        }
        if entry.index == 0 {
            return Err(content("its index is 0, but entries count from 1".to_owned()));
        }
        // Like etcd's reader, skip entries that a snapshot covers.
        if entry.index <= self.range.snapshot_index() {
            return Ok(());
        }
        let gap = |expected| Corruption::IndexGap { expected, found: entry.index };
        self.range.append(entry.index, entry.term).map_err(gap)?;
        self.entries.truncate((entry.index - self.range.floor() - 1) as usize);
        self.entries.push(entry);
        Ok(())
    }

    fn snapshot(&mut self, snapshot: walpb::Snapshot) {
        let floor = self.range.floor();
        let is_unverified =
            (1..=floor).contains(&snapshot.index) && self.range.term(snapshot.index).is_none();
        if is_unverified && !self.range.is_unknown() {
            self.unverified_snapshot = Some(snapshot.index);
            self.may_be_replaced |= snapshot.index == floor;
        }
        match self.range.snapshot(snapshot.index, snapshot.term) {
            SnapshotFit::OfThisLog => {}
            SnapshotFit::ReplacesLog => self.entries.clear(),
        }
        self.snapshots.push(snapshot);
    }

    /// Forgets the snapshots after which entries are missing, once everything is replayed.
    pub(crate) fn finish(&mut self) {
        let floor = self.range.floor();
        self.snapshots.retain(|snapshot| snapshot.index >= floor);
        let count = self.entries.len() as u64;
        assert_eq!(floor + count, self.range.last(), "the entries are those of the range");
    }

    /// The index of the last entry, as far as it is known: 0 at first.
    pub(crate) fn last_known(&self) -> u64 {
        match self.range.is_unknown() {
            // A snapshot may follow the last seal.
            true => self.stated_last.unwrap_or(0).max(self.range.snapshot_index()),
            false => self.range.last(),
        }
    }

    /// The entries after a snapshot, if the snapshot belongs to this log and no gap follows it.
    pub(crate) fn entries_after(&self, index: u64, term: u64) -> Option<&[Entry]> {
        let at = index.checked_sub(self.range.floor())?;
        let fits = self.range.term(index).is_none_or(|known| known == term);
        self.entries.get(at as usize..).filter(|_| fits)
    }

    /// The entries from a snapshot to the end of the log, if this replay has all of them.
    pub(crate) fn all_entries_after(&self, index: u64, term: u64) -> Option<&[Entry]> {
        if self.range.is_unknown() {
            return (self.stated_last.is_some() && self.last_known() <= index).then_some(&[]);
        }
        self.entries_after(index, term).filter(|_| self.agrees && !self.may_be_replaced)
    }
}

fn decode<M: prost::Message + Default>(
    data: Bytes,
    expected: &'static str,
) -> Result<M, Corruption> {
    M::decode(data).map_err(|error| Corruption::Content { expected, message: error.to_string() })
}
