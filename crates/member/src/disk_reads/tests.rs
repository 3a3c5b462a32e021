//! Which results an attempt gets, and which reads the driver does.

use bytes::Bytes;
use quorate_vfs::{DiskPath, MemDisk};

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

    fn write(&mut self, offset: u64, data: &'static str) {
        let operations = [DiskOp::Write { file: self.file.clone(), offset, data: data.into() }];
        self.reads.note_submitted(&operations);
        DiskOp::execute_all(&operations, &mut self.disk).unwrap();
        self.reads.note_written();
    }
}

#[test]
fn a_result_serves_its_own_reader_once_and_also_for_a_part_of_it() {
    for (offset, len, found) in [(2, 20, Some("23456789")), (4, 3, Some("456")), (1, 3, None)] {
        let mut it = Fixture::new();
        assert_eq!(it.read(Reader::Hash, 2, 20), None);
        let results = it.execute();
        it.reads.complete(results);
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
        let results = it.execute();
        it.reads.complete(results);
    }
    assert_eq!(it.read(Reader::Hash, 0, PIECE), None);
}
