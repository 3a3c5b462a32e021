//! Makes a log ready to be appended to again: cuts off a torn tail, or replaces a damaged log.
//!
//! Owns every change that opening makes to a disk, in an order in which a crash at any moment
//! leaves a log that opens the same way again.
//!
//! A damaged log keeps:
//! - the entries before the damage, in whole batches; or those after the last damage, if they reach
//!   back to the snapshot that the member starts from;
//! - the last term and vote that an intact seal or the witness names, since a forgotten vote could
//!   elect two leaders;
//! - the commit index from before the damage, since the lost part may have replaced entries that
//!   stay.
//!
//! The new segment is synced under a temporary name, renamed, and marked as the log's beginning.
//! Only then does the witness name it, and are the old ones set aside.

use bytes::BytesMut;
use quorate_proto::raftpb::Entry;
use quorate_proto::walpb;

use crate::disk::{Disk, DiskError, DiskOp, DiskPath};
use crate::error::WalError;
use crate::indices_and_terms::EntryRange;
use crate::record::seal::{Batch, Statement};
use crate::recovery::{
    Contents, Recovered, Remainder, SegmentEnd, Side, SnapshotId, TornTail, UsablePart, Writer,
};
use crate::segment::{self, SegmentName};
use crate::writer::{Wal, WalOptions};

/// The payload bytes that are copied in one batch.
const COPY_BATCH_BYTES: usize = 4 << 20;
/// How often the last batch is read before the disk counts as failing.
const MAX_READS: u32 = 3;

impl Contents {
    /// Opens a log that is whole, but for a torn tail.
    pub(super) fn open_whole(
        self,
        disk: &mut dyn Disk,
        snapshot: walpb::Snapshot,
        options: WalOptions,
    ) -> Result<Recovered, WalError> {
        let UsablePart { hard_state, doubtful_up_to, .. } = self.usable_part(id(&snapshot));
        let entry_term = self.entry_term();
        let Contents { dir, mut segments, replaced, replay, metadata, end, torn, flipped, .. } =
            self;
        let end = end.expect("a log without damage has its end");
        let has_etcd_segments = match self.writer {
            Writer::Quorate { has_etcd_segments, .. } => has_etcd_segments,
            Writer::Etcd { .. } => segments.len() > 1,
        };
        let (mut entries, range) = (replay.entries, replay.range);
        entries.drain(..(snapshot.index - range.floor()) as usize);
        let segment = segments.pop().expect("a log has a segment");
        let file = segment.path(&dir);
        let mut wal = Wal {
            metadata: metadata.clone(),
            segment_bytes: options.whole_sectors(),
            earlier: segments.into(),
            segment,
            file_len: disk.len(&file)?,
            file: file.clone(),
            end: end.at,
            chain: end.chain.expect("a log with metadata has a chain"),
            range,
            hard_state,
            doubtful_up_to,
            entry_term,
            opened_in: 0,
            witnessed: None,
            replaces_witness: false,
            has_etcd_segments,
            damaged_through: None,
            batch: BytesMut::new(),
            ops: Vec::new(),
            removals: Vec::new(),
            dir,
        };
        for bit in &flipped {
            disk.write(&bit.segment, bit.offset, &[bit.was])?;
        }
        // No remains of torn frames may follow future frames. If an earlier start could not sync, only
        // the cache has the zeros with which it erased them, so zeros are written again too.
        let remains = disk.data_end(&file)?.saturating_sub(end.at);
        if remains > 0 {
            disk.write(&file, end.at, &vec![0; remains as usize])?;
        }
        // Writes of a process that died may be in the page cache only. In earlier segments such a
        // write can only be a corrected bit.
        rewrite_last_batch(disk, &file, &end)?;
        for segment in &wal.earlier {
            disk.sync(&segment.path(&wal.dir))?;
        }
        disk.sync(&file)?;
        let removed = self.writer.remove_half_created(disk)?;
        remove_temporaries(disk, &wal.dir)?;
        let set_aside = set_aside(disk, &wal.dir, &replaced)?;
        // One seal for etcd's last segment makes the log ours.
        if let (Writer::Etcd { .. }, Some(unsealed)) = (&self.writer, end.last_batch) {
            wal.take_batch(unsealed);
            DiskOp::execute_all(&std::mem::take(&mut wal.ops), disk)?;
        }
        wal.finish_opening(disk)?;
        let repaired = torn.or(removed);
        let damage = Vec::new();
        Ok(Recovered {
            wal,
            metadata,
            hard_state,
            snapshot,
            entries,
            repaired,
            doubtful_up_to,
            damage,
            flipped,
            set_aside,
        })
    }

    /// Replaces a damaged log by its usable part.
    pub(super) fn replace(
        mut self,
        disk: &mut dyn Disk,
        snapshot: walpb::Snapshot,
        options: WalOptions,
    ) -> Result<Recovered, WalError> {
        let UsablePart { count, hard_state, doubtful_up_to, .. } = self.usable_part(id(&snapshot));
        let (side, count) = count.expect("a damaged log has two sides");
        let entries = match side {
            Side::After => &mut self.replay.entries,
            Side::Before => &mut self.before.as_mut().expect("it is damaged").entries,
        };
        let entries = entries.split_off(entries.len() - count);
        self.replace_with(
            disk,
            Remainder { snapshot, entries, hard_state, doubtful_up_to },
            options,
        )
    }

    /// Replaces the log by one new segment, whose seal has `begins_log` set. Renaming that segment
    /// commits the replacement; only then are the old segments set aside.
    pub(super) fn replace_with(
        self,
        disk: &mut dyn Disk,
        remainder: Remainder,
        options: WalOptions,
    ) -> Result<Recovered, WalError> {
        let Remainder { snapshot, entries, hard_state, doubtful_up_to } = remainder;
        let entry_term = self.entry_term();
        let Contents { dir, segments, replaced, damage, flipped, metadata, .. } = self;
        let name = SegmentName { sequence: self.next_sequence, first_index: snapshot.index };
        remove_temporaries(disk, &dir)?;
        let mut wal = Wal {
            metadata: metadata.clone(),
            // Everything goes into one segment, so that one rename commits it.
            segment_bytes: u64::MAX,
            earlier: Default::default(),
            segment: name,
            file: segment::temporary_path(&dir, name),
            file_len: 0,
            end: 0,
            chain: 0,
            range: EntryRange::beginning_at(snapshot.index),
            hard_state,
            doubtful_up_to,
            entry_term,
            opened_in: 0,
            witnessed: None,
            replaces_witness: false,
            has_etcd_segments: false,
            damaged_through: None,
            batch: BytesMut::new(),
            ops: Vec::new(),
            removals: Vec::new(),
            dir,
        };
        copy(disk, &mut wal, &snapshot, &entries, options)?;
        wal.file = name.path(&wal.dir);
        wal.segment_bytes = options.whole_sectors();
        wal.finish_opening(disk)?;
        self.writer.remove_half_created(disk)?;
        let set_aside = set_aside(disk, &wal.dir, &[replaced, segments].concat())?;
        Ok(Recovered {
            wal,
            metadata,
            hard_state,
            snapshot,
            entries,
            repaired: self.torn,
            doubtful_up_to,
            damage,
            flipped,
            set_aside,
        })
    }

    /// No entry that the log has lost is of a later term. Without a witness, any term that the log
    /// has reached may have had entries.
    fn entry_term(&self) -> u64 {
        let of_snapshots = self.recorded.iter().map(|snapshot| snapshot.term);
        let last_term =
            self.entries().map(|entry| entry.term).chain(of_snapshots).max().unwrap_or(0);
        match self.writer {
            Writer::Quorate { entry_term: Some(witnessed), .. } => witnessed.max(last_term),
            _ => self.replay.hard_state.term.max(last_term),
        }
    }
}

impl Writer {
    /// Removes a segment that etcd was creating, if there is one.
    fn remove_half_created(&self, disk: &mut dyn Disk) -> Result<Option<TornTail>, DiskError> {
        let Writer::Etcd { half_created: Some(segment) } = self else { return Ok(None) };
        disk.remove(segment)?;
        Ok(Some(TornTail { segment: segment.clone(), offset: 0, bytes: 0 }))
    }
}

/// Writes the last batch again, with the same bytes. If its sync has failed, the page cache may
/// show it as written, and no sync would ever bring it to the medium. Each earlier batch was
/// durable before the next one was written.
fn rewrite_last_batch(
    disk: &mut dyn Disk,
    file: &DiskPath,
    end: &SegmentEnd,
) -> Result<(), DiskError> {
    let Some(Batch { start, len, checksum, .. }) = end.last_batch else { return Ok(()) };
    for _ in 0..MAX_READS {
        let bytes = disk.read(file, start.offset, (end.at - start.offset) as usize)?;
        // The bytes of a misdirected read would destroy the batch.
        let frames = bytes.get(..len as usize);
        if frames.is_some_and(|frames| Batch::of(start, frames).checksum == checksum) {
            return disk.write(file, start.offset, &bytes);
        }
    }
    let message = "its last batch has changed since it was first read".to_owned();
    Err(DiskError::Io { path: file.clone(), operation: "read the file", message })
}

/// Writes a log's only segment, and renames it to its final name. Durable on return.
fn copy(
    disk: &mut dyn Disk,
    wal: &mut Wal,
    snapshot: &walpb::Snapshot,
    entries: &[Entry],
    options: WalOptions,
) -> Result<(), WalError> {
    let _ = wal.range.snapshot(snapshot.index, snapshot.term);
    let statement = Statement { begins_log: true, ..wal.statement() };
    let header =
        segment::header(wal.segment, &mut wal.chain, &wal.metadata, Some(snapshot), &statement);
    wal.end = header.len() as u64;
    wal.file_len = options.whole_sectors().max(wal.end);
    let [prepare @ .., rename, sync_dir] =
        segment::creation(&wal.dir, wal.segment, header, wal.file_len);
    DiskOp::execute_all(&prepare, disk)?;
    let mut rest = entries;
    while !rest.is_empty() {
        let mut bytes = 0;
        let is_within = |entry: &&Entry| {
            bytes += entry.data.as_ref().map_or(0, |data| data.len());
            bytes <= COPY_BATCH_BYTES
        };
        let count = rest.iter().take_while(is_within).count().max(1);
        let (batch, others) = rest.split_at(count);
        wal.append(None, batch);
        DiskOp::execute_all(&wal.take_ops(), disk)?;
        rest = others;
    }
    DiskOp::execute_all(&[rename, sync_dir], disk)?;
    Ok(())
}

/// Renames obsolete segments. On return the renames and all earlier removals are durable.
fn set_aside(
    disk: &mut dyn Disk,
    dir: &DiskPath,
    segments: &[SegmentName],
) -> Result<Vec<DiskPath>, DiskError> {
    let mut names = Vec::new();
    for name in segments {
        let aside = dir.join(&format!("{name}{}", segment::DAMAGED_SUFFIX));
        disk.rename(&name.path(dir), &aside)?;
        names.push(aside);
    }
    disk.sync_dir(dir)?;
    Ok(names)
}

/// Removes segments that were being created.
fn remove_temporaries(disk: &mut dyn Disk, dir: &DiskPath) -> Result<(), DiskError> {
    for file in disk.list(dir)? {
        if segment::is_temporary(file.name()) {
            disk.remove(&file)?;
        }
    }
    Ok(())
}

fn id(snapshot: &walpb::Snapshot) -> SnapshotId {
    SnapshotId { term: snapshot.term, index: snapshot.index }
}
