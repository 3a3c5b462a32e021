//! Tells whose disk this is, before a member starts from it.

use std::cell::Cell;

use prost::Message;
use quorate_proto::etcdserverpb::Metadata;
use quorate_raft::NodeId;
use quorate_vfs::Disk;
use quorate_wal::Wal;
use quorate_wal::inspect::{self, ItemKind, SegmentItem};

use super::{Layout, Member};

impl Member {
    /// The cluster id and member id in the log's metadata, if the disk has a readable log.
    #[must_use]
    pub fn owner_of(disk: &dyn Disk) -> Option<(u64, NodeId)> {
        let dir = Layout::default().wal;
        let (segments, _) = inspect::segments(disk, &dir).ok()?;
        let mut metadata = None;
        let is_sealed = Cell::new(None);
        let note = |found: SegmentItem| match found.what {
            ItemKind::Metadata(bytes) if metadata.is_none() => metadata = Some(bytes),
            ItemKind::Seal(_) => is_sealed.set(Some(true)),
            ItemKind::Unreadable { .. } | ItemKind::SealOfDamaged(_) => is_sealed.set(Some(false)),
            _ => {}
        };
        let is_past_header = || is_sealed.get().is_some();
        if let Some(first) = segments.first() {
            inspect::segment_until(disk, first, None, note, is_past_header).ok()?;
        }
        // Reading the whole log is slow, but corrects a flipped bit or finds another copy.
        if is_sealed.get() != Some(true)
            && let Ok(contents) = Wal::read(disk, &dir)
        {
            metadata = Some(contents.metadata().clone());
        }
        let Metadata { node_id, cluster_id } = Metadata::decode(metadata?).ok()?;
        Some((cluster_id, NodeId(node_id)))
    }
}

#[cfg(test)]
mod tests {
    use quorate_proto::raftpb::Entry;
    use quorate_vfs::{DiskOp, MemDisk, ReadDisk};
    use quorate_wal::WalOptions;

    use super::*;

    #[test]
    fn the_owner_is_known_whichever_bit_of_the_header_flips() {
        let mut disk = MemDisk::new();
        let dir = Layout::default().wal;
        disk.create_dir(&dir.parent_dir().unwrap()).unwrap();
        let metadata = Metadata { node_id: 1, cluster_id: 7 }.encode_to_vec();
        let options = WalOptions { segment_bytes: 2048 };
        let mut wal = Wal::create(&mut disk, &dir, metadata.into(), options).unwrap();
        let file = disk.list(&dir).unwrap().remove(0);
        let header_bytes = disk.data_end(&file).unwrap();
        wal.append(None, &[Entry { term: 1, index: 1, ..Entry::default() }]);
        DiskOp::execute_all(&wal.take_ops(), &mut disk).unwrap();
        for bit in 0..8 * header_bytes {
            let mut disk = disk.clone();
            disk.flip_bit(&file, bit);
            assert_eq!(Member::owner_of(&disk), Some((7, NodeId(1))), "bit {bit}");
        }
    }
}
