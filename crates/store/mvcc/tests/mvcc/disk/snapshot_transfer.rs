//! Transfer of a store to a member that is far behind.

use std::cell::Cell;

use bytes::Bytes;
use quorate_mvcc::{ChunkError, ChunkId, Incoming, Manifest, Revision, Store};
use quorate_mvcc_drills::harness::{BESIDE, Request, StoreHarness};
use quorate_vfs::{DiskError, DiskFailure, DiskOp, DiskPath, MemDisk, ReadDisk, ReadOnly};

use super::support::{Content, Draws, OPTIONS, Shorthands, aged, dir, empty, harness_of};

const CHUNK_BYTES: u32 = 170;

/// Fetches up to `limit` chunks. Returns whether the transfer is complete.
fn fetch(
    sender: &StoreHarness,
    receiver: &mut StoreHarness,
    incoming: &mut Incoming,
    limit: usize,
) -> bool {
    for _ in 0..limit {
        let Some(chunk) = incoming.next_missing(&receiver.disk).expect("the disk is sound") else {
            return true;
        };
        let data = sender.store.reader(&sender.disk).chunk(&chunk).expect("it is pinned");
        let operations = incoming.accept(&chunk, &data).expect("it is sound");
        DiskOp::execute_all(&operations, &mut receiver.disk).expect("room");
    }
    incoming.next_missing(&receiver.disk).expect("the disk is sound").is_none()
}

/// Runs a transfer whose sync number `failing` fails, and restarts with the same page cache.
fn fetch_until_sync_fails(
    sender: &StoreHarness,
    receiver: &mut StoreHarness,
    manifest: &Manifest,
    failing: usize,
) {
    let mut incoming = receiver.store.receive(manifest.clone(), &[], CHUNK_BYTES);
    let mut syncs = 0;
    'fetching: loop {
        let chunk = incoming.next_missing(&receiver.disk).expect("the disk is sound");
        let chunk = chunk.expect("a sync fails before all is here");
        let data = sender.store.reader(&sender.disk).chunk(&chunk).expect("it is pinned");
        for operation in incoming.accept(&chunk, &data).expect("it is sound") {
            if matches!(operation, DiskOp::Sync { .. }) {
                if syncs == failing {
                    receiver.disk.inner.arm(DiskFailure::SyncKeepingCache { spared: 0 });
                }
                syncs += 1;
            }
            if operation.execute(&mut receiver.disk).is_err() {
                break 'fetching;
            }
        }
    }
    let opened = Store::open(&mut receiver.disk, &dir(), None, OPTIONS);
    receiver.store = opened.expect("an empty store").0;
}

/// Opens the store that arrived, after a loss of power that spares nothing.
fn install(receiver: &mut StoreHarness, incoming: Incoming) -> Manifest {
    let (manifest, operations) = incoming.finish();
    assert_eq!(manifest.beside, BESIDE, "it comes along");
    DiskOp::execute_all(&operations, &mut receiver.disk).expect("all is there");
    receiver.disk.inner.power_loss(|_| false);
    let opened = Store::open(&mut receiver.disk, &dir(), Some(&manifest), OPTIONS);
    let (store, opened) = opened.expect("all was verified");
    assert_eq!(opened.rebuilt, []);
    receiver.store = store;
    receiver.store.retain(&[&manifest], None);
    receiver.flush();
    manifest
}

fn live_on(machine: &mut StoreHarness, draws: &mut Draws, requests: usize) {
    for _ in 0..requests {
        let request = draws.request(machine.store.revision());
        machine.submit(&request);
    }
}

#[test]
fn a_store_arrives_whole_while_the_sender_writes_and_compacts() {
    let mut sender = aged(21, 150);
    let manifest = sender.checkpoint();
    let content = sender.content();
    let mut receiver = aged(5, 30);
    let mut incoming = receiver.store.receive(manifest.clone(), &[], CHUNK_BYTES);
    let mut draws = Draws::new(1);
    while !fetch(&sender, &mut receiver, &mut incoming, 2) {
        live_on(&mut sender, &mut draws, 3);
        let current = sender.store.revision().0;
        sender.submit(&Request::Compact(Revision(current)));
        sender.settle().expect("no damage blocks it");
        let newer = sender.checkpoint();
        // The sender retains the snapshot during the transfer.
        sender.store.retain(&[&manifest, &newer], None);
        sender.flush();
    }
    let total = manifest.segments.iter().map(|segment| segment.data.len).sum();
    assert_eq!(incoming.received(), (total, total));
    install(&mut receiver, incoming);
    receiver.content().assert_is(&content);
    let left = receiver.disk.list(&dir()).expect("it is there").len();
    assert_eq!(left, 2 * manifest.segments.len(), "nothing else is left");
}

#[test]
fn a_transfer_resumes_after_each_loss_of_power() {
    let mut sender = aged(22, 200);
    let manifest = sender.checkpoint();
    let content = sender.content();
    for seed in 0..12 {
        let mut receiver = empty();
        let mut draws = Draws::new(seed);
        let (mut fetched, mut losses) = (0, 0);
        let incoming = loop {
            let mut incoming = receiver.store.receive(manifest.clone(), &[], CHUNK_BYTES);
            let others = incoming.remove_others(&receiver.disk).expect("the disk is sound");
            assert_eq!(others, []);
            let limit = 1 + draws.below(30) as usize;
            fetched += limit;
            if fetch(&sender, &mut receiver, &mut incoming, limit) {
                break incoming;
            }
            receiver.disk.inner.power_loss(|_| draws.below(2) == 0);
            let opened = Store::open(&mut receiver.disk, &dir(), None, OPTIONS);
            receiver.store = opened.expect("an empty store").0;
            losses += 1;
        };
        install(&mut receiver, incoming);
        receiver.content().assert_is(&content);
        // A restart fetches again what was not synced of one segment.
        let chunks = manifest.total_bytes() as usize / CHUNK_BYTES as usize;
        assert!(fetched <= chunks + losses * 10, "{fetched} chunks for {chunks}");
    }
}

#[test]
fn a_transfer_that_resumes_after_a_failed_sync_does_not_trust_the_page_cache() {
    let mut sender = aged(22, 100);
    let manifest = sender.checkpoint();
    let content = sender.content();
    // Each segment has a sync of its data, and one of its keys.
    for failing in 0..2 * manifest.segments.len() {
        let mut receiver = empty();
        fetch_until_sync_fails(&sender, &mut receiver, &manifest, failing);
        let mut incoming = receiver.store.receive(manifest.clone(), &[], CHUNK_BYTES);
        assert!(fetch(&sender, &mut receiver, &mut incoming, usize::MAX));
        install(&mut receiver, incoming);
        receiver.content().assert_is(&content);
    }
}

/// A disk whose reads return zeros after the first.
struct Fading<'a> {
    disk: &'a dyn ReadDisk,
    has_read: Cell<bool>,
}

impl ReadDisk for Fading<'_> {
    fn list(&self, dir: &DiskPath) -> Result<Vec<DiskPath>, DiskError> {
        self.disk.list(dir)
    }

    fn len(&self, file: &DiskPath) -> Result<u64, DiskError> {
        self.disk.len(file)
    }

    fn read(&self, file: &DiskPath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        match self.has_read.replace(true) {
            true => Ok(vec![0; len].into()),
            false => self.disk.read(file, offset, len),
        }
    }
}

#[test]
fn a_segment_is_fetched_anew_if_its_verified_records_cannot_be_read_again() {
    let mut sender = aged(22, 100);
    let manifest = sender.checkpoint();
    for is_fading in [false, true] {
        let mut receiver = empty();
        let mut incoming = receiver.store.receive(manifest.clone(), &[], CHUNK_BYTES);
        fetch(&sender, &mut receiver, &mut incoming, 1);
        let mut incoming = receiver.store.receive(manifest.clone(), &[], CHUNK_BYTES);
        let fading = ReadOnly(Fading { disk: &receiver.disk, has_read: Cell::new(false) });
        let next = incoming.next_missing(if is_fading { &fading } else { &receiver.disk });
        let next = next.expect("a wrong read is no error").expect("most are missing");
        assert_eq!(next.offset == 0, is_fading);
        assert!(fetch(&sender, &mut receiver, &mut incoming, usize::MAX));
        install(&mut receiver, incoming);
        receiver.content().assert_is(&sender.content());
    }
}

#[test]
fn an_earlier_sync_does_not_vouch_for_a_segment_that_was_fetched_again() {
    let mut sender = aged(22, 100);
    let manifest = sender.checkpoint();
    let mut receiver = empty();
    let mut incoming = receiver.store.receive(manifest.clone(), &[], CHUNK_BYTES);
    assert!(fetch(&sender, &mut receiver, &mut incoming, usize::MAX));
    for file in receiver.disk.list(&dir()).expect("it is there") {
        if matches!(file.name().rsplit_once('.'), Some((_, "data"))) {
            receiver.disk.inner.flip_bit(&file, 100);
        }
    }
    fetch_until_sync_fails(&sender, &mut receiver, &manifest, 0);
    let mut incoming = receiver.store.receive(manifest, &[], CHUNK_BYTES);
    assert!(fetch(&sender, &mut receiver, &mut incoming, usize::MAX));
    for info in install(&mut receiver, incoming).segments {
        let data = receiver.disk.read(&info.id.data_file(&dir()), 0, info.data.len as usize);
        assert_eq!(crc32c::crc32c(&data.expect("it is there")), info.data.crc);
    }
}

#[test]
fn a_second_snapshot_soon_after_the_first_fetches_only_what_is_new() {
    let mut sender = aged(23, 200);
    let first = sender.checkpoint();
    let mut receiver = empty();
    let mut incoming = receiver.store.receive(first.clone(), &[], CHUNK_BYTES);
    assert!(fetch(&sender, &mut receiver, &mut incoming, usize::MAX));
    install(&mut receiver, incoming);
    live_on(&mut sender, &mut Draws::new(9), 10);
    let second = sender.checkpoint();
    let mut incoming = receiver.store.receive(second, &[], CHUNK_BYTES);
    let (here, total) = incoming.received();
    assert!(here * 10 >= total * 8, "{here} of {total} bytes are here");
    assert!(fetch(&sender, &mut receiver, &mut incoming, usize::MAX));
    install(&mut receiver, incoming);
    receiver.content().assert_is(&sender.content());
}

#[test]
fn a_transfer_that_replaces_another_is_not_disturbed_by_its_pending_operations() {
    let mut sender = aged(28, 200);
    let first = sender.checkpoint();
    let mut receiver = empty();
    let mut incoming = receiver.store.receive(first.clone(), &[], CHUNK_BYTES);
    fetch(&sender, &mut receiver, &mut incoming, 6);
    // These operations are on their way to the disk while the next snapshot comes.
    let mut under_way = Vec::new();
    for _ in 0..9 {
        let chunk = incoming.next_missing(&receiver.disk).expect("sound").expect("not all is here");
        let data = sender.store.reader(&sender.disk).chunk(&chunk).expect("it is pinned");
        under_way.extend(incoming.accept(&chunk, &data).expect("it is sound"));
    }
    live_on(&mut sender, &mut Draws::new(4), 5);
    let second = sender.checkpoint();
    sender.store.retain(&[&first, &second], None);
    let mut incoming = receiver.store.receive(second, &[], CHUNK_BYTES);
    let mut behind = Vec::new();
    for _ in 0..3 {
        let chunk = incoming.next_missing(&receiver.disk).expect("sound").expect("not all is here");
        let data = sender.store.reader(&sender.disk).chunk(&chunk).expect("it is pinned");
        behind.extend(incoming.accept(&chunk, &data).expect("it is sound"));
    }
    under_way.extend(behind);
    DiskOp::execute_all(&under_way, &mut receiver.disk).expect("no name is taken twice");
    assert!(fetch(&sender, &mut receiver, &mut incoming, usize::MAX));
    install(&mut receiver, incoming);
    receiver.content().assert_is(&sender.content());
}

/// Nothing that was damaged on the way, or at the sender, becomes part of a store.
#[test]
fn every_bit_that_flips_on_the_way_is_noticed() {
    let mut sender = aged(24, 25);
    let manifest = sender.checkpoint();
    let mut receiver = empty();
    let mut incoming = receiver.store.receive(manifest, &[], CHUNK_BYTES);
    let mut refused = 0;
    while let Some(chunk) = incoming.next_missing(&receiver.disk).expect("the disk is sound") {
        let data = sender.store.reader(&sender.disk).chunk(&chunk).expect("it is there");
        // An incomplete record is verified once its rest arrives.
        for bit in (0..data.len() * 8).step_by(7) {
            let mut trial = incoming.clone();
            let mut flipped = data.to_vec();
            flipped[bit / 8] ^= 1 << (bit % 8);
            let mut error = trial.accept(&chunk, &flipped).err();
            while error.is_none() {
                let next = trial.next_missing(&receiver.disk).expect("the disk is sound");
                let next = next.expect("a damaged segment never is complete");
                let data = sender.store.reader(&sender.disk).chunk(&next).expect("it is there");
                error = trial.accept(&next, &data).err();
            }
            assert!(matches!(error, Some(ChunkError::Damaged { .. })), "{error:?}");
            let again = trial.next_missing(&receiver.disk).expect("the disk is sound");
            let again = again.expect("the record is missing");
            assert!(again.segment == chunk.segment && again.offset <= chunk.offset + 170);
            refused += 1;
        }
        let operations = incoming.accept(&chunk, &data).expect("it is sound");
        DiskOp::execute_all(&operations, &mut receiver.disk).expect("room");
    }
    assert!(refused > 500);
    install(&mut receiver, incoming);
    receiver.content().assert_is(&sender.content());
}

#[test]
fn sound_records_that_are_not_those_of_the_segment_are_fetched_anew() {
    let mut sender = aged(25, 60);
    let honest = sender.checkpoint();
    // A manifest whose checksum is that of other bytes: all records are intact.
    let mut manifest = honest.clone();
    manifest.segments[1].data.crc ^= 1;
    let mut receiver = empty();
    let mut incoming = receiver.store.receive(manifest, &[], CHUNK_BYTES);
    let mut different = 0;
    for _ in 0..100 {
        let chunk = incoming.next_missing(&receiver.disk).expect("the disk is sound");
        let chunk = chunk.expect("the second segment is never complete");
        let data = sender.store.reader(&sender.disk).chunk(&chunk).expect("it is there");
        match incoming.accept(&chunk, &data) {
            Ok(operations) => {
                DiskOp::execute_all(&operations, &mut receiver.disk).expect("room");
            }
            Err(error) => {
                let segment = honest.segments[1].id;
                assert_eq!(error, ChunkError::Different { segment });
                different += 1;
            }
        }
    }
    assert!(different > 3, "it is fetched again and again");
}

#[test]
fn chunks_that_come_late_or_twice_are_not_taken() {
    let mut sender = aged(26, 60);
    let manifest = sender.checkpoint();
    let mut receiver = empty();
    let mut incoming = receiver.store.receive(manifest, &[], CHUNK_BYTES);
    let first = incoming.next_missing(&receiver.disk).expect("sound").expect("all is missing");
    let read = |chunk: &ChunkId| sender.store.reader(&sender.disk).chunk(chunk).expect("there");
    assert_eq!(incoming.accept(&first, b""), Err(ChunkError::Unexpected));
    let operations = incoming.accept(&first, &read(&first)).expect("it is the next");
    DiskOp::execute_all(&operations, &mut receiver.disk).expect("room");
    assert_eq!(incoming.accept(&first, &read(&first)), Err(ChunkError::Unexpected));
    let beyond = ChunkId { offset: first.offset + 1, ..first };
    assert_eq!(incoming.accept(&beyond, &read(&beyond)), Err(ChunkError::Unexpected));
    assert!(fetch(&sender, &mut receiver, &mut incoming, usize::MAX));
    install(&mut receiver, incoming);
    receiver.content().assert_is(&sender.content());
}

#[test]
fn an_empty_store_arrives_too_and_others_transfers_are_removed() {
    let mut receiver = aged(3, 10);
    let mut sender = aged(27, 50);
    let mut incoming = receiver.store.receive(sender.checkpoint(), &[], CHUNK_BYTES);
    fetch(&sender, &mut receiver, &mut incoming, 3);
    let nothing = empty().checkpoint();
    let mut incoming = receiver.store.receive(nothing, &[], CHUNK_BYTES);
    let others = incoming.remove_others(&receiver.disk).expect("the disk is sound");
    assert!(!others.is_empty());
    DiskOp::execute_all(&others, &mut receiver.disk).expect("they are there");
    assert_eq!(incoming.next_missing(&receiver.disk), Ok(None));
    install(&mut receiver, incoming);
    receiver.content().assert_is(&Content::of(&Store::new(), &MemDisk::new()));
    assert_eq!(receiver.disk.list(&dir()), Ok(vec![]));
}

#[test]
fn segments_that_are_known_to_be_damaged_are_fetched_again() {
    let mut sender = aged(30, 200);
    let first = sender.checkpoint();
    let mut receiver = empty();
    let mut incoming = receiver.store.receive(first, &[], CHUNK_BYTES);
    assert!(fetch(&sender, &mut receiver, &mut incoming, usize::MAX));
    let here = install(&mut receiver, incoming);
    let [damaged, ..] = here.segments[..] else { panic!("a store has segments") };
    receiver.disk.inner.flip_bit(&damaged.id.data_file(&dir()), 1000);
    live_on(&mut sender, &mut Draws::new(3), 10);
    let second = sender.checkpoint();
    let mut incoming = receiver.store.receive(second, &[damaged.id], CHUNK_BYTES);
    assert!(fetch(&sender, &mut receiver, &mut incoming, usize::MAX));
    let shares = install(&mut receiver, incoming);
    assert!(shares.segments.iter().all(|info| info.id != damaged.id));
    assert_eq!(shares.segments[1].id, here.segments[1].id, "what is sound is shared");
    receiver.content().assert_is(&sender.content());
}

#[test]
fn segments_that_an_arriving_store_shares_are_retained_until_it_is_complete() {
    let mut sender = aged(31, 200);
    let first = sender.checkpoint();
    let mut receiver = empty();
    let mut incoming = receiver.store.receive(first, &[], CHUNK_BYTES);
    assert!(fetch(&sender, &mut receiver, &mut incoming, usize::MAX));
    install(&mut receiver, incoming);
    live_on(&mut sender, &mut Draws::new(6), 10);
    let second = sender.checkpoint();
    let mut incoming = receiver.store.receive(second, &[], CHUNK_BYTES);
    // Meanwhile the receiver merges all its segments, and drops the old ones.
    receiver.submit(&Request::Compact(receiver.store.revision()));
    receiver.settle().expect("no damage blocks it");
    let merged = receiver.checkpoint();
    receiver.store.retain(&[&merged], Some(&incoming));
    receiver.flush();
    assert!(fetch(&sender, &mut receiver, &mut incoming, usize::MAX));
    install(&mut receiver, incoming);
    receiver.content().assert_is(&sender.content());
}

#[test]
fn a_store_that_replaces_another_reuses_no_segment_name() {
    let mut sender = aged(32, 120);
    let (first, content) = (sender.checkpoint(), sender.content());
    live_on(&mut sender, &mut Draws::new(8), 60);
    let second = sender.checkpoint();
    sender.store.retain(&[&first, &second], None);
    let mut receiver = empty();
    let mut incoming = receiver.store.receive(first, &[], CHUNK_BYTES);
    let mut later = receiver.store.receive(second, &[], CHUNK_BYTES);
    assert!(fetch(&sender, &mut receiver, &mut incoming, usize::MAX));
    let (manifest, operations) = incoming.finish();
    DiskOp::execute_all(&operations, &mut receiver.disk).expect("all is there");
    receiver.store.replace(&manifest, &receiver.disk).expect("all was verified");
    receiver.content().assert_is(&content);
    // It continues to write, and operations that were in progress before still finish.
    live_on(&mut receiver, &mut Draws::new(2), 60);
    let (own, own_content) = (receiver.checkpoint(), receiver.content());
    assert!(fetch(&sender, &mut receiver, &mut later, usize::MAX));
    let (arrived, operations) = later.finish();
    DiskOp::execute_all(&operations, &mut receiver.disk).expect("all is there");
    for (manifest, content) in [(own, own_content), (arrived, sender.content())] {
        let mut disk = receiver.disk.inner.clone();
        let opened = Store::open(&mut disk, &dir(), Some(&manifest), OPTIONS);
        let (store, _) = opened.expect("neither has written over the other");
        harness_of(disk, store).content().assert_is(&content);
    }
}
