//! Judges what a store writes and when, what it keeps in memory, and which files it leaves.

use std::collections::BTreeSet;

use bytes::Bytes;
use quorate_drill::{Breach, Checked};
use quorate_mvcc::{Manifest, RangeRequest, Revision, SegmentId};
use quorate_vfs::{DiskOp, ReadDisk};

use super::StoreDrill;
use crate::store_harness::{all_keys, rounding};
use quorate_drill::Drill;
use quorate_drill::verdict::require;

impl StoreDrill {
    pub(super) fn advance_disk(&mut self, drill: &mut Drill) -> Checked {
        drill.note(|| "the disk ends its batch, if any, and takes the next".to_owned());
        self.finish_batch()?;
        self.harness.begin_batch();
        Ok(())
    }

    pub(super) fn flush(&mut self) -> Checked {
        while self.harness.begin_batch() {
            self.finish_batch()?;
        }
        Ok(())
    }

    pub(super) fn is_disk_idle(&self) -> bool {
        self.harness.in_flight.is_empty() && !self.harness.store.has_ops()
    }

    fn finish_batch(&mut self) -> Checked {
        let batch = self.harness.in_flight.clone();
        let mut targets = BTreeSet::new();
        for operation in &batch {
            let DiskOp::Write { file, data, .. } = operation else { continue };
            require(!data.is_empty(), "empty-write", || format!("a write to {file} is empty"))?;
            if !file.name().ends_with(".data") {
                continue;
            }
            let positions = self.ledger.decode(data);
            if positions[0] < self.ledger.written {
                let target = SegmentId::of_file(file.name()).expect("a segment's file is written");
                require(targets.insert(target), "merge-outruns-disk", || {
                    format!("a merge has queued two writes to {file}")
                })?;
                self.check_copied(&positions)?;
                self.ledger.segments.entry(target).or_default().extend(positions);
            } else {
                self.ledger.written += positions.len();
                let is_due = data.len() >= self.harness.options.flush_bytes as usize
                    || batch.contains(&DiskOp::Sync { file: file.clone() });
                require(is_due, "early-write", || {
                    format!("only {} bytes are written to {file}, and not for a sync", data.len())
                })?;
            }
        }
        self.harness.finish_batch();
        Ok(())
    }

    pub(super) fn check_unwritten(&self) -> Checked {
        let Self { harness, ledger, .. } = self;
        let bytes = ledger.changes[ledger.written..].iter().map(|change| change.bytes).sum();
        harness.check_within("unwritten-bytes", harness.store.unwritten_bytes(), bytes..=bytes)?;
        let batch = u64::from(harness.options.flush_bytes);
        require(bytes < batch || !self.is_disk_idle(), "late-write", || {
            format!("{bytes} bytes are in memory, and the disk has nothing to do")
        })?;
        let is_ahead = harness.store.is_ahead_of_disk();
        require(is_ahead == (bytes > 2 * batch), "ahead-of-disk", || {
            format!("with {bytes} bytes in memory, is_ahead_of_disk is {is_ahead}")
        })
    }

    /// Compares the size of each segment, and of its dead records, with the ledger.
    pub(super) fn check_segments(&self) -> Checked {
        let Self { harness, ledger, .. } = self;
        for segment in harness.store.segments() {
            let bytes: u64 = ledger.of(segment.id).map(|change| change.bytes).sum();
            // No segment may be empty.
            harness.check_within("segment-bytes", segment.data_bytes, bytes.max(1)..=bytes)?;
            let mut min = 0;
            let mut max = 0;
            for change in ledger.dead(segment.id, harness.state().compacted) {
                let may_be_kept = segment.is_merged && change.hides_since.is_some();
                if !may_be_kept && !harness.store.is_at_work() {
                    min += change.bytes;
                }
                max += change.bytes + rounding(change.bytes);
            }
            harness.check_within("dead-bytes", bytes - segment.live_bytes, min..=max)?;
        }
        Ok(())
    }

    pub(super) fn checkpoint(&mut self, drill: &mut Drill) -> Checked {
        let manifest = self.durable_manifest(drill)?;
        self.harness.store.retain(&[&manifest], None);
        self.flush()?;
        let Self { harness, ledger, .. } = &*self;
        for info in &manifest.segments {
            let first = ledger.of(info.id).next().map(|change| change.revision);
            let is_true = first == Some(info.first_revision())
                && ledger.last_revision(info.id) == info.last_revision();
            require(is_true, "segment-revisions", || format!("{info:?} has other revisions"))?;
        }
        if harness.store.is_at_work() {
            return Ok(());
        }
        let disk = &harness.disk.inner;
        let bytes = disk.files().filter_map(|file| disk.len(file).ok()).sum();
        harness.check_within("file-bytes", harness.store.file_bytes(), bytes..=bytes)?;
        let held = ledger.segments.keys().filter(|id| harness.store.cleaned_at(**id).is_some());
        let named = manifest.segments.len() as u64;
        harness.check_within("segments-held", held.count() as u64, named..=named)
    }

    fn durable_manifest(&mut self, drill: &mut Drill) -> Result<Manifest, Breach> {
        drill.note(|| "the store takes a checkpoint".to_owned());
        let manifest = self.harness.store.checkpoint(Bytes::new());
        drill.observe(manifest.total_bytes());
        self.flush()?;
        let is_named = |id| manifest.segments.iter().any(|info| info.id == id);
        let is_durable = self.harness.disk.inner.is_clean_below(self.harness.dir.name(), |file| {
            SegmentId::of_file(file.name()).is_some_and(is_named)
        });
        require(is_durable, "durable", || "a file of a checkpoint is not synced".to_owned())?;
        Ok(manifest)
    }

    pub(super) fn restart(&mut self, drill: &mut Drill) -> Checked {
        self.check_history()?;
        let manifest = self.durable_manifest(drill)?;
        let harness = &mut self.harness;
        let last = manifest.segments.last();
        // The new limit makes some segment just full, or just small.
        if let Some(info) = drill.any(&manifest.segments).filter(|_| drill.one_in(2)) {
            let factor = drill.pick(&[1, 4, 4, 16]);
            harness.options.segment_bytes = drill.around(factor * info.data.len) as u32;
        }
        drill.note(|| format!("it loses power, and starts with {:?}", harness.options));
        harness.disk.inner.power_loss(|_| false);
        harness.open(&manifest)?;
        // The ids of segments whose files are gone may be used again.
        self.ledger.segments.retain(|id, _| manifest.segments.iter().any(|info| info.id == *id));
        self.open_tail = last.map(|info| info.id);
        self.sweeps.restart(manifest.compacted);
        self.merges = Default::default();
        self.check_history()
    }

    /// Compares all that can be read with the model and with the twin.
    fn check_history(&self) -> Checked {
        let Self { harness, twin, .. } = self;
        let oldest = harness.state().compacted.max(Revision::INITIAL);
        harness.check_keys(oldest)?;
        let reader = harness.store.reader(&harness.disk);
        for revision in [oldest, twin.revision()] {
            let request = RangeRequest { keys_only: true, ..all_keys(revision) };
            let found = reader.range(&request).unwrap_or_default().kvs;
            let expected = harness.keys_at(revision).map(|kv| (&kv.key, kv.version, kv.lease));
            let agree = found.iter().map(|kv| (&kv.key, kv.version, kv.lease)).eq(expected);
            require(agree, "metadata", || format!("at {revision} the index has {found:?}"))?;
        }
        require(reader.hash_kv(None).ok() == twin.hash_kv(None).ok(), "history", || {
            "the history differs from that of an undisturbed store".to_owned()
        })
    }
}
