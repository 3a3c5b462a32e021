//! Which results an attempt gets, and which reads the driver does.

use bytes::Bytes;
use quorate_vfs::{DiskError, DiskPath, MemDisk, ReadDisk};

use super::*;
use crate::api::request::RequestToken;

struct Fixture {
    reads: DiskReads,
    disk: MemDisk,
    file: DiskPath,
}

impl Fixture {
    fn new() -> Fixture {
        let file = DiskPath::new("segment").unwrap();
        let mut disk = MemDisk::new();
        disk.create(&file).unwrap();
        disk.write(&file, 0, b"0123456789").unwrap();
        let mut reads = DiskReads::default();
        reads.defer();
        Fixture { reads, disk, file }
    }

    fn read(&self, reader: Reader, offset: u64, len: usize) -> Option<Bytes> {
        let read = |disk: &dyn Disk| disk.read(&self.file, offset, len);
        self.reads.try_with(reader, &self.disk, read).map(Result::unwrap)
    }

    fn execute(&mut self) -> ReadResults {
        self.reads.poll().expect("a read waits").execute(&self.disk)
    }

    fn complete(&mut self) {
        let results = self.execute();
        self.reads.complete(results);
    }

    /// Whether one attempt of the hash gets all of these offsets and lengths.
    fn gets(&self, disk: &dyn Disk, places: &[(u64, usize)]) -> bool {
        let read = |disk: &dyn Disk| {
            places.iter().for_each(|(offset, len)| drop(disk.read(&self.file, *offset, *len)));
        };
        self.reads.try_with(Reader::Hash, disk, read).is_some()
    }

    /// Leaves the hash with results for these places, which it has not used yet.
    fn with_results(places: &[(u64, usize)]) -> Fixture {
        let mut it = Fixture::new();
        assert!(!it.gets(&it.disk, places));
        it.complete();
        it
    }

    fn write(&mut self, offset: u64, data: &'static str) {
        let operations = [DiskOp::Write { file: self.file.clone(), offset, data: data.into() }];
        self.reads.note_submitted(&operations);
        DiskOp::execute_all(&operations, &mut self.disk).unwrap();
        self.reads.note_written();
    }
}

/// A page cache that has what begins at one offset.
struct CachedAt(u64);

impl ReadDisk for CachedAt {
    fn list(&self, _: &DiskPath) -> Result<Vec<DiskPath>, DiskError> {
        panic!("an attempt never waits")
    }

    fn len(&self, _: &DiskPath) -> Result<u64, DiskError> {
        panic!("an attempt never waits")
    }

    fn read(&self, _: &DiskPath, _: u64, _: usize) -> Result<Bytes, DiskError> {
        panic!("an attempt never waits")
    }

    fn read_cached(&self, _: &DiskPath, offset: u64, len: usize) -> Option<Bytes> {
        (offset == self.0).then(|| vec![0; len].into())
    }
}

#[test]
fn a_result_serves_its_own_reader_once_and_also_for_a_part_of_it() {
    for (offset, len, found) in [(2, 20, Some("23456789")), (4, 3, Some("456")), (1, 3, None)] {
        let mut it = Fixture::new();
        assert_eq!(it.read(Reader::Hash, 2, 20), None);
        it.complete();
        assert_eq!(it.read(Reader::Merge, offset, len), None);
        assert_eq!(it.read(Reader::Hash, offset, len), found.map(Bytes::from));
        assert_eq!(it.read(Reader::Hash, offset, len), None);
    }
}

#[test]
fn a_write_outdates_just_the_results_that_it_overlaps_whenever_they_arrive() {
    for arrives_first in [false, true] {
        for (offset, found) in [(1, Some("234")), (2, None), (4, None), (5, Some("234"))] {
            let mut it = Fixture::new();
            it.read(Reader::Apply, 2, 3);
            let mut results = Some(it.execute());
            results.take_if(|_| arrives_first).into_iter().for_each(|all| it.reads.complete(all));
            it.write(offset, "x");
            results.into_iter().for_each(|all| it.reads.complete(all));
            assert_eq!(it.read(Reader::Apply, 2, 3), found.map(Bytes::from), "{offset}");
        }
    }
}

#[test]
fn clients_wait_for_a_place_and_the_member_itself_does_not() {
    let mut it = Fixture::new();
    let client = |number: usize| Reader::Client(RequestToken(number as u64));
    for number in 0..MAX_CLIENT_BATCHES + 2 {
        it.read(client(number), 0, 1);
    }
    let mut under_way = Vec::from_iter(std::iter::from_fn(|| it.reads.poll()));
    assert_eq!(under_way.len(), MAX_CLIENT_BATCHES);
    it.read(Reader::Apply, 0, 1);
    assert_eq!(it.execute().reader, Reader::Apply);

    it.reads.abandon(client(MAX_CLIENT_BATCHES));
    it.reads.complete(under_way.remove(0).execute(&it.disk));
    assert_eq!(it.execute().reader, client(MAX_CLIENT_BATCHES + 1));
}

#[test]
fn work_that_lacks_a_read_in_each_attempt_does_not_collect_all_that_it_has_read() {
    const PIECE: usize = 1 << 20;
    let mut it = Fixture::new();
    it.disk.set_len(&it.file, 8 * PIECE as u64).unwrap();
    for piece in 0..8 {
        assert_eq!(it.read(Reader::Hash, piece * PIECE as u64, PIECE), None);
        it.complete();
    }
    assert_eq!(it.read(Reader::Hash, 0, PIECE), None);
}

#[test]
fn large_results_that_are_still_used_stay_and_so_do_small_ones_that_are_not() {
    const LARGE: usize = 5 << 20;
    for used in [(2, LARGE), (3, 1)] {
        let mut it = Fixture::new();
        it.disk.set_len(&it.file, LARGE as u64).unwrap();
        for places in [[(0, 1), (2, LARGE)], [(1, 1), used]] {
            assert!(!it.gets(&it.disk, &places));
            it.complete();
        }
        assert!(it.gets(&it.disk, &[(0, 1), (1, 1), (2, LARGE)]), "{used:?}");
    }
}

#[test]
fn each_of_several_results_serves_for_a_part_up_to_its_end() {
    let it = Fixture::with_results(&[(0, 3), (5, 3)]);
    assert!(it.gets(&it.disk, &[(1, 2), (6, 2)]));
}

#[test]
fn only_a_repeated_attempt_keeps_a_copy_of_what_the_page_cache_has() {
    for (attempts, is_kept) in [(1, false), (2, true)] {
        let mut it = Fixture::new();
        for _ in 0..attempts {
            assert!(!it.gets(&ReadOnly(CachedAt(0)), &[(0, 1), (5, 1)]));
        }
        it.complete();
        assert_eq!(it.gets(&it.disk, &[(0, 1), (5, 1)]), is_kept);
    }
}

#[test]
fn an_attempt_within_another_has_the_page_cache_too() {
    let it = Fixture::new();
    assert!(it.gets(&it.reads.cached(&ReadOnly(CachedAt(0))), &[(0, 1)]));
}

#[test]
fn a_batch_outdates_the_results_of_the_files_that_it_touches_and_an_unknown_one_all() {
    let [segment, other] = ["segment", "other"].map(|name| DiskPath::new(name).unwrap());
    let write =
        |file: &DiskPath, offset| DiskOp::Write { file: file.clone(), offset, data: "x".into() };
    for (batch, is_kept) in [
        (Some(vec![write(&other, 0)]), true),
        (Some(vec![write(&segment, 0), write(&segment, 9)]), false),
        (Some(vec![DiskOp::Rename { from: segment.clone(), to: other.clone() }]), false),
        (Some(vec![DiskOp::Rename { from: other, to: segment }]), false),
        (None, false),
    ] {
        let it = Fixture::with_results(&[(0, 1)]);
        batch.iter().for_each(|operations| it.reads.note_submitted(operations));
        it.reads.note_written();
        assert_eq!(it.gets(&it.disk, &[(0, 1)]), is_kept, "{batch:?}");
    }
}

#[test]
fn results_that_show_damage_serve_again_until_the_next_upkeep() {
    for has_upkeep in [false, true] {
        let it = Fixture::with_results(&[(0, 1)]);
        let attempt = it.reads.attempt(Reader::Hash, &it.disk);
        attempt.0.note_damage();
        it.reads.finish(attempt);
        if has_upkeep {
            it.reads.run_periodic_tasks();
        }
        assert_eq!(it.gets(&it.disk, &[(0, 1)]), !has_upkeep);
    }
}

#[test]
fn a_read_may_take_any_time_but_its_result_waits_only_for_a_while() {
    for (upkeeps, is_kept) in [(10, true), (100, false)] {
        let mut it = Fixture::new();
        it.read(Reader::Hash, 0, 1);
        (0..100).for_each(|_| it.reads.run_periodic_tasks());
        it.complete();
        (0..upkeeps).for_each(|_| it.reads.run_periodic_tasks());
        assert_eq!(it.read(Reader::Hash, 0, 1).is_some(), is_kept);
    }
}

#[test]
fn a_reader_that_stops_waiting_blocks_nothing_and_gets_its_result_unless_it_is_abandoned() {
    for is_abandoned in [false, true] {
        let mut it = Fixture::new();
        it.read(Reader::Apply, 0, 1);
        let results = it.execute();
        assert!(it.reads.is_waiting(Reader::Apply));
        match is_abandoned {
            true => it.reads.abandon(Reader::Apply),
            false => it.reads.stop_waiting(Reader::Apply),
        }
        assert!(!it.reads.is_waiting(Reader::Apply));
        it.reads.complete(results);
        assert_eq!(it.read(Reader::Apply, 0, 1).is_none(), is_abandoned);
    }
}
