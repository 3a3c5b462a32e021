//! Writes, damages, loads and removes the files of snapshots, beside a map of what they should be.

use std::collections::BTreeMap;

use prost::Message as _;
use quorate_drill_kit::verdict::{failed, same};
use quorate_drill_kit::{Breach, Checked, Drill};
use quorate_proto::raftpb::{Snapshot, SnapshotMetadata};
use quorate_proto::snappb;
use quorate_vfs::{Disk, DiskError, DiskFailure, DiskOp, DiskPath, MemDisk, ReadDisk};
use quorate_wal::{SnapshotId, snap};

use super::faults;
use super::workload::MAX_JUMP;

pub(super) struct SnapshotFiles {
    disk: MemDisk,
    dir: DiskPath,
    /// Whether each file is intact.
    files: BTreeMap<SnapshotId, bool>,
    /// All snapshots lie near this index, so that they meet.
    index: u64,
}

impl SnapshotFiles {
    pub(super) fn new(drill: &mut Drill) -> Result<SnapshotFiles, Breach> {
        let mut disk = MemDisk::new();
        let dir = DiskPath::root().join("snap");
        let loaded = snap::load_newest(&disk, &dir, |_| true).map_err(failed)?;
        same("loaded-snapshot", loaded.snapshot, None)?;
        snap::prepare(&mut disk, &dir).map_err(failed)?;
        Ok(SnapshotFiles {
            disk,
            dir,
            files: BTreeMap::new(),
            index: drill.magnitude(3..=MAX_JUMP),
        })
    }

    pub(super) fn step(&mut self, drill: &mut Drill) -> Checked {
        let id = self.draw_id(drill);
        self.change(drill, id).map_err(failed)?;
        same("snapshots-durable", self.disk.is_clean(), true)?;
        let mut files = Vec::from_iter(self.files.keys().map(|id| self.file(*id)));
        let held = self.disk.files().filter(|file| !file.name().ends_with(".snap.damaged"));
        same("snapshot-files", held.cloned().collect(), files.clone())?;
        files.reverse();
        same("listed-snapshots", snap::files(&self.disk, &self.dir).map_err(failed)?, files)?;
        let later = self.files.keys().rev().copied().filter(|other| *other > id);
        same("later-snapshots", snap::later_than(&self.disk, &self.dir, id), Ok(later.collect()))?;
        if self.files.get(&id) == Some(&true) {
            let held = self.disk.read(&self.file(id), 0, usize::MAX).map_err(failed)?;
            same("snapshot-bytes", held.to_vec(), encoded(id))?;
        }
        self.check_load(drill)
    }

    fn change(&mut self, drill: &mut Drill, id: SnapshotId) -> Result<(), DiskError> {
        let file = self.file(id);
        let SnapshotFiles { disk, dir, files, .. } = self;
        let name = || format!("the file of snapshot {}", id.index);
        match drill.below(if files.contains_key(&id) { 8 } else { 3 }) {
            0 => {
                drill.note(|| format!("begin to write {}", name()));
                let operations = snap::write_ops(dir, &snapshot(id));
                let done = faults::crash_point(drill, &operations);
                faults::interrupt(drill, disk, &operations, done)?;
                if disk.read(&file, 0, usize::MAX).is_ok_and(|held| held == encoded(id)) {
                    files.insert(id, true);
                }
                snap::prepare(disk, dir)
            }
            1 | 2 => {
                drill.note(|| format!("write {}", name()));
                files.insert(id, true);
                DiskOp::execute_all(&snap::write_ops(dir, &snapshot(id)), disk)
            }
            3 | 4 => {
                let keep = drill.within(1..=3) as usize;
                drill.note(|| format!("keep {keep} files up to {}", name()));
                let kept = Vec::from_iter(files.range(..=id).rev().take(keep).map(|it| *it.0));
                files.retain(|other, _| *other > id || kept.contains(other));
                DiskOp::execute_all(&snap::remove_ops(disk, dir, id, keep)?, disk)
            }
            5 => {
                drill.note(|| format!("remove {}", name()));
                files.remove(&id);
                DiskOp::execute_all(&snap::removal_ops(dir, id), disk)
            }
            _ => {
                drill.note(|| format!("damage {}", name()));
                files.insert(id, false);
                let mut bytes = encoded(id);
                let middle = bytes.len() / 2;
                match drill.within(0..=2) {
                    0 => bytes[middle] ^= 1,
                    1 => bytes.truncate(middle),
                    _ => bytes = encoded(SnapshotId { index: id.index + 1, ..id }),
                }
                disk.set_len(&file, 0)?;
                disk.write(&file, 0, &bytes)?;
                disk.sync(&file)
            }
        }
    }

    /// Loads the newest of all but one, despite a misdirected read, and sets the damaged ones aside.
    fn check_load(&mut self, drill: &mut Drill) -> Checked {
        let excluded = self.draw_id(drill);
        let place = drill.next_u64();
        self.disk.arm(DiskFailure::MisdirectedRead { dir: self.dir.clone(), place });
        let load = || snap::load_newest(&self.disk, &self.dir, |id| id != excluded).map_err(failed);
        // Like a member, it reads again only what seems damaged.
        let loaded = match load()? {
            first if first.damaged.is_empty() => first,
            first => std::cmp::min_by_key(load()?, first, |loaded| loaded.damaged.len()),
        };
        self.disk.disarm();
        let allowed = self.files.keys().rev().copied().filter(|id| *id != excluded);
        let newest = allowed.clone().find(|id| self.files[id]);
        let damaged = Vec::from_iter(allowed.filter(|id| Some(*id) > newest));
        same("loaded-snapshot", loaded.snapshot, newest.map(snapshot))?;
        let files = Vec::from_iter(loaded.damaged.into_iter().map(|damaged| damaged.file));
        same(
            "damaged-snapshots",
            files.clone(),
            damaged.iter().map(|id| self.file(*id)).collect(),
        )?;
        let names = snap::set_aside(&mut self.disk, &self.dir, &files).map_err(failed)?;
        let expected = files.iter().map(|file| self.dir.join(&format!("{}.damaged", file.name())));
        self.files.retain(|id, _| !damaged.contains(id));
        same("snapshots-set-aside", names, expected.collect())?;
        same("snapshots-durable", self.disk.is_clean(), true)
    }

    fn file(&self, id: SnapshotId) -> DiskPath {
        self.dir.join(&format!("{:016x}-{:016x}.snap", id.term, id.index))
    }

    fn draw_id(&self, drill: &mut Drill) -> SnapshotId {
        let index = drill.within(self.index - 2..=self.index + 1);
        SnapshotId { term: index / 2, index }
    }
}

fn snapshot(SnapshotId { term, index }: SnapshotId) -> Snapshot {
    let metadata = SnapshotMetadata { term, index, ..SnapshotMetadata::default() };
    Snapshot { data: Some(vec![7; 20 << (index % 14)].into()), metadata }
}

fn encoded(id: SnapshotId) -> Vec<u8> {
    let data = snapshot(id).encode_to_vec();
    snappb::Snapshot { crc: crc32c::crc32c(&data), data: Some(data.into()) }.encode_to_vec()
}
