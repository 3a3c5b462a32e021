//! Fills an empty keyspace from the keys files that a manifest names, in steps.
//!
//! Checks that the files match the manifest. Never writes or repairs one.

use bytes::Bytes;
use quorate_vfs::Disk;

use crate::key_range::KeyRange;
use crate::keyspace::Keyspace;
use crate::manifest::Manifest;
use crate::revision::ChangeRevision;
use crate::revision_log::damage::Defect;
use crate::revision_log::keys_file::{KeysEntry, KeysReader};
use crate::revision_log::segment::{Segment, SegmentId, SegmentInfo};
use crate::revision_log::{Location, Slot};
use crate::work_budget::Budget;

/// A keyspace that is being loaded.
#[derive(Debug)]
pub(crate) struct Loader {
    pub(crate) keyspace: Keyspace,
    /// The total size of the keys files that were read completely.
    pub(crate) read_bytes: u64,
    /// The segments after the current one.
    segments: std::vec::IntoIter<SegmentInfo>,
    segment: Option<SegmentLoader>,
    /// The first key that is not attached to its lease yet; `None` once all are.
    unattached: Option<Bytes>,
}

/// A segment whose records are being entered into the index.
#[derive(Debug)]
struct SegmentLoader {
    slot: Slot,
    info: SegmentInfo,
    reader: KeysReader,
    block: std::vec::IntoIter<KeysEntry>,
    /// The last loaded record, its end offset, and the number of loaded records.
    newest: Option<ChangeRevision>,
    end: u64,
    records: u64,
}

impl Loader {
    /// `segments` are the manifest's, with new extents for rebuilt keys files.
    pub(crate) fn new(
        mut keyspace: Keyspace,
        manifest: &Manifest,
        segments: Vec<SegmentInfo>,
    ) -> Loader {
        keyspace.load_manifest(manifest);
        let (segments, unattached) = (segments.into_iter(), Some(Bytes::new()));
        Loader { keyspace, read_bytes: 0, segments, segment: None, unattached }
    }

    /// Loads for about `work` units, and returns whether the keyspace is complete. The error names
    /// a segment and its inconsistency.
    pub(crate) fn step(
        &mut self,
        disk: &dyn Disk,
        work: u64,
    ) -> Result<bool, (SegmentId, &'static str)> {
        let keyspace = &mut self.keyspace;
        let budget = Budget::new(keyspace, work.max(1));
        while let Some(mut segment) = self
            .segment
            .take()
            .or_else(|| Some(SegmentLoader::new(self.segments.next()?, keyspace)))
        {
            if !segment.step(keyspace, disk, budget).map_err(|reason| (segment.info.id, reason))? {
                self.segment = Some(segment);
                return Ok(false);
            }
            self.read_bytes += segment.info.keys.len;
        }
        if let Some(first) = self.unattached.take() {
            self.unattached =
                keyspace.index().cut(KeyRange::From(&first), &mut budget.remaining(keyspace));
            keyspace.attach_keys(match &self.unattached {
                Some(rest) => KeyRange::Between(&first, rest),
                None => KeyRange::From(&first),
            });
        }
        Ok(self.unattached.is_none())
    }
}

impl SegmentLoader {
    fn new(info: SegmentInfo, keyspace: &mut Keyspace) -> SegmentLoader {
        let slot = keyspace.log_mut().restore(Segment::restored(info));
        let storage = keyspace.log().storage.as_ref().expect("a store with files has a directory");
        let (reader, block) = (KeysReader::new(&storage.dir, &info), Vec::new().into_iter());
        SegmentLoader { slot, info, reader, block, newest: None, end: 0, records: 0 }
    }

    /// Returns whether the index has all records of the segment.
    fn step(
        &mut self,
        keyspace: &mut Keyspace,
        disk: &dyn Disk,
        budget: Budget,
    ) -> Result<bool, &'static str> {
        while budget.remaining(keyspace) > 0 {
            if self.block.len() == 0 {
                let block = self.reader.next_block(disk);
                if block.as_ref().is_err_and(Defect::is_not_ready) {
                    break;
                }
                self.block = block.map_err(|_| "its keys file cannot be read")?.into_iter();
            }
            match self.block.next() {
                Some(entry) => self.load_entry(&entry, keyspace)?,
                None => return self.check_end().map(|()| true),
            }
        }
        Ok(false)
    }

    fn load_entry(
        &mut self,
        entry: &KeysEntry,
        keyspace: &mut Keyspace,
    ) -> Result<(), &'static str> {
        let KeysEntry { record, offset, frame_len, .. } = entry;
        let is_newer = match self.newest {
            Some(newest) => newest < record.revision,
            None => self.info.first == record.revision,
        };
        if !is_newer {
            return Err("a change is not newer than the one before");
        }
        self.newest = Some(record.revision);
        (self.records, self.end) = (self.records + 1, u64::from(entry.end()));
        let location = Location::new(self.slot, *offset, *frame_len);
        keyspace.load_record(record, entry.value_len(), location)
    }

    fn check_end(&self) -> Result<(), &'static str> {
        let info = &self.info;
        if self.reader.extent() != info.keys {
            return Err("its keys file does not match the manifest");
        }
        if (self.newest, self.records, self.end) != (Some(info.last), info.records, info.data.len) {
            return Err("its records do not match the manifest");
        }
        Ok(())
    }
}
