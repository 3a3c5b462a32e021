//! Repairs damaged records of a store without peers, from other copies in its cache or on its disk.
//!
//! The keys file has each record's checksum, so any bytes that match it are as good as a peer's
//! copy. The member itself searches its Raft log for the value.

use std::collections::BTreeSet;

use bytes::Bytes;
use quorate_vfs::Disk;
use quorate_wal::bit_flip;

use crate::manifest::Manifest;
use crate::range::serve_range;
use crate::repair::Repairer;
use crate::request::RangeRequest;
use crate::response_limit::ResponseLimit;
use crate::revision::Revision;
use crate::revision_log::damage::{Damage, DamagedPart};
use crate::revision_log::keys_file::{KeysEntry, KeysReader};
use crate::revision_log::read_frame;
use crate::revision_log::record::HEADER_BYTES;
use crate::revision_log::segment::{Segment, SegmentId, SegmentInfo};

impl Repairer<'_> {
    /// Tries each local source of a damaged record, and returns whether one repaired it.
    pub(crate) fn salvage(
        &mut self,
        damage: &Damage,
        manifests: &[&Manifest],
        disk: &dyn Disk,
    ) -> bool {
        let Some(entry) = self.damaged_entry(damage, disk) else { return false };
        let body = (self.keyspace.log().cached_body(damage))
            .or_else(|| self.copy_elsewhere(damage.segment, &entry, manifests, disk))
            .or_else(|| self.own_bytes(damage.segment, &entry, disk));
        if let Some(body) = body
            && self.repair(damage, &body, disk).is_ok()
        {
            return true;
        }
        if self.salvage_with(damage, &Bytes::new(), disk) {
            return true;
        }
        let before = Revision(entry.record.revision.main.0 - 1);
        let key = entry.record.kv.key.clone();
        let request = RangeRequest { key, revision: Some(before), ..RangeRequest::default() };
        let found = serve_range(self.keyspace, &request, disk, ResponseLimit::UNBOUNDED);
        let kept = found.ok().and_then(|range| range.kvs.into_iter().next());
        kept.is_some_and(|kv| self.salvage_with(damage, &kv.value, disk))
    }

    /// Repairs a damaged record if `value` is its original value.
    pub(crate) fn salvage_with(&mut self, damage: &Damage, value: &Bytes, disk: &dyn Disk) -> bool {
        let Some(KeysEntry { mut record, frame_len, .. }) = self.damaged_entry(damage, disk) else {
            return false;
        };
        record.kv.value = value.clone();
        if record.frame_len() != frame_len {
            return false;
        }
        let mut body = Vec::new();
        record.encode_body(&mut body);
        self.repair(damage, &body, disk).is_ok()
    }

    /// The entry of a damaged record in the keys file.
    fn damaged_entry(&self, damage: &Damage, disk: &dyn Disk) -> Option<KeysEntry> {
        let DamagedPart::Record { offset, .. } = damage.part else { return None };
        let segment = self.keyspace.log().segment(self.keyspace.log().slot_of(damage.segment)?);
        self.keyspace.log().keys_entry(segment, offset, disk)
    }

    /// The record's body in another segment.
    fn copy_elsewhere(
        &self,
        damaged: SegmentId,
        wanted: &KeysEntry,
        manifests: &[&Manifest],
        disk: &dyn Disk,
    ) -> Option<Bytes> {
        let revision = wanted.record.revision;
        let mut looked = BTreeSet::from([damaged]);
        let segments = manifests.iter().flat_map(|manifest| &manifest.segments);
        let mut may_have_it = segments.filter(|info| {
            info.first <= revision && revision <= info.last && looked.insert(info.id)
        });
        may_have_it.find_map(|info| self.body_in(info, wanted, disk))
    }

    fn body_in(&self, info: &SegmentInfo, wanted: &KeysEntry, disk: &dyn Disk) -> Option<Bytes> {
        let dir = &self.keyspace.log().storage.as_ref()?.dir;
        let mut reader = KeysReader::new(dir, info);
        while let Ok(entries) = reader.next_block(disk) {
            let last = entries.last()?;
            if last.record.revision < wanted.record.revision {
                continue;
            }
            let same = entries.iter().find(|entry| {
                (entry.record.revision, entry.body_crc) == (wanted.record.revision, wanted.body_crc)
            })?;
            let (segment, bound) = (Segment::restored(*info), same.frame_len as usize);
            return read_frame(dir, &segment, same.offset, bound, disk).ok().map(|(_, body)| body);
        }
        None
    }

    /// The record's own body, if only its header is damaged, or a single bit.
    fn own_bytes(&self, segment: SegmentId, entry: &KeysEntry, disk: &dyn Disk) -> Option<Bytes> {
        let file = segment.data_file(&self.keyspace.log().storage.as_ref()?.dir);
        let start = u64::from(entry.offset) + HEADER_BYTES as u64;
        let body = disk.read(&file, start, entry.body_len() as usize).ok()?;
        if body.len() < entry.body_len() as usize {
            return None;
        }
        if crc32c::crc32c(&body) == entry.body_crc {
            return Some(body);
        }
        bit_flip::correct(&body, entry.body_crc).map(Bytes::from)
    }
}
