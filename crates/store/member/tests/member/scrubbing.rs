//! The scrubbers read the medium below the page cache, and rest between their rounds.

use std::cell::Cell;

use bytes::Bytes;
use quorate_member::{Input, Member, Output, Time, Timer};
use quorate_vfs::{Disk, DiskError, DiskOp, DiskPath, MemDisk, ReadDisk};

use super::cluster_harness::{Group, SECOND, put};
use super::snapshots::often;

/// A disk whose cache has every file, and stays intact when the medium rots.
struct CachedDisk {
    cache: MemDisk,
    medium: MemDisk,
    reads_of_medium: Cell<u64>,
}

impl ReadDisk for CachedDisk {
    fn list(&self, dir: &DiskPath) -> Result<Vec<DiskPath>, DiskError> {
        self.cache.list(dir)
    }
    fn len(&self, file: &DiskPath) -> Result<u64, DiskError> {
        self.cache.len(file)
    }
    fn read(&self, file: &DiskPath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        self.cache.read(file, offset, len)
    }
    fn read_uncached(&self, file: &DiskPath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        self.reads_of_medium.set(self.reads_of_medium.get() + 1);
        self.medium.read(file, offset, len)
    }
}

impl Disk for CachedDisk {
    fn create_dir(&mut self, dir: &DiskPath) -> Result<(), DiskError> {
        self.cache.create_dir(dir).and(self.medium.create_dir(dir))
    }
    fn create(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        self.cache.create(file).and(self.medium.create(file))
    }
    fn set_len(&mut self, file: &DiskPath, len: u64) -> Result<(), DiskError> {
        self.cache.set_len(file, len).and(self.medium.set_len(file, len))
    }
    fn write(&mut self, file: &DiskPath, offset: u64, data: &[u8]) -> Result<(), DiskError> {
        self.cache.write(file, offset, data).and(self.medium.write(file, offset, data))
    }
    fn sync(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        self.cache.sync(file).and(self.medium.sync(file))
    }
    fn sync_dir(&mut self, dir: &DiskPath) -> Result<(), DiskError> {
        self.cache.sync_dir(dir).and(self.medium.sync_dir(dir))
    }
    fn rename(&mut self, from: &DiskPath, to: &DiskPath) -> Result<(), DiskError> {
        self.cache.rename(from, to).and(self.medium.rename(from, to))
    }
    fn remove(&mut self, file: &DiskPath) -> Result<(), DiskError> {
        self.cache.remove(file).and(self.medium.remove(file))
    }
}

/// A single member that has written a log, snapshots and a store.
fn single_member() -> (Member, CachedDisk) {
    let mut group = Group::with(1, often);
    group.campaign(0);
    group.settle();
    group.write((0..40).map(|_| put("a", "1")));
    let cache = group.disks.remove(0);
    let medium = cache.clone();
    (group.members.remove(0), CachedDisk { cache, medium, reads_of_medium: Cell::new(0) })
}

/// Lets the member idle at a time, and returns how often it has read the medium.
fn idle(member: &mut Member, disk: &mut CachedDisk, seconds: u64) -> u64 {
    let now = Time(seconds * SECOND);
    for _ in 0..30 {
        member.handle(now, Input::Timer(Timer::Upkeep), disk);
        while let Some(output) = member.poll() {
            let input = match output {
                Output::Disk { batch, operations, .. } => {
                    Input::Disk { batch, result: DiskOp::execute_all(&operations, disk) }
                }
                Output::Reads(batch) => Input::Reads(batch.execute(disk)),
                _ => continue,
            };
            member.handle(now, input, disk);
        }
    }
    disk.reads_of_medium.take()
}

#[test]
fn rot_below_an_intact_cache_is_found_and_repaired() {
    for (directory, suffix) in
        [("wal", ".wal"), ("snap", ".snap"), ("store", ".data"), ("store", ".keys")]
    {
        let (mut member, mut disk) = single_member();
        member.set_scrub_interval(Some(3600 * SECOND));
        let directory = DiskPath::new(&format!("member/{directory}")).expect("a valid name");
        let files = disk.list(&directory).expect("it is there");
        let file = files.iter().rfind(|file| file.name().ends_with(suffix)).expect("a file");
        let middle = disk.medium.durable_end(file) / 2;
        // One flipped bit could be corrected without any copy.
        for byte in middle..middle + 4 {
            assert!(disk.medium.flip_bit(file, byte * 8));
        }
        assert_ne!(disk.medium.read(file, 0, 1 << 20), disk.cache.read(file, 0, 1 << 20));
        idle(&mut member, &mut disk, 1);
        assert_eq!(disk.medium.read(file, 0, 1 << 20), disk.cache.read(file, 0, 1 << 20), "{file}");
        assert_eq!(member.damage().count(), 0, "{file}");
    }
}

#[test]
fn a_round_begins_at_the_start_and_then_once_in_each_interval() {
    let (mut member, mut disk) = single_member();
    member.set_scrub_interval(Some(100 * SECOND));
    let reads = [1, 100, 101, 150].map(|seconds| idle(&mut member, &mut disk, seconds));
    assert!(reads[0] > 0);
    assert_eq!(reads, [reads[0], 0, reads[0], 0]);
    assert_eq!(member.health().scrubs, 2);
    member.set_scrub_interval(None);
    assert_eq!(idle(&mut member, &mut disk, 1000), 0);
}
