//! Reads that are not ready: the store never takes them for damage, and asks at once for those that
//! its next attempt will need.

use std::cell::{Cell, RefCell};
use std::ops::Range;

use bytes::Bytes;
use quorate_mvcc::{
    Compare, CompareResult, CompareTarget, Damage, DamagedPart, Defect, DeleteRangeRequest,
    Failure, OpenError, PutRequest, RangeRequest, RepairError, Replacement, Revision, Scrubber,
    SegmentId, SnapshotScrubber, SortOrder, StoreOptions, StreamId, TxnRequest, WatchOptions,
    WatchRequest, Watches,
};
use quorate_mvcc_drills::harness::{Request, StoreHarness, all_keys};
use quorate_vfs::{DiskError, DiskOp, DiskPath, MemDisk, ReadDisk, ReadOnly};

use super::support::{Shorthands, dir, empty};

/// The size of a record in a data file, unless a test chooses another.
const FRAME: u64 = 100;
const FIRST: SegmentId = SegmentId(1);

/// A file, a range of its bytes, and whether the read bypasses the page cache.
type Read = (DiskPath, Range<u64>, bool);

/// A disk whose reads are ready only once they have been asked for and completed.
#[derive(Default)]
struct Slow {
    files: MemDisk,
    /// So many more reads are ready at once.
    cached: Cell<usize>,
    /// The unreadable bytes of each data file.
    bad: Range<u64>,
    asked: RefCell<Vec<Read>>,
    ready: RefCell<Vec<Read>>,
}

impl Slow {
    fn of(machine: &StoreHarness) -> ReadOnly<Slow> {
        ReadOnly(Slow { files: machine.disk.inner.clone(), ..Slow::default() })
    }

    /// Completes the reads that were asked for. Returns the number of the record at which each begins.
    fn complete(&self) -> Vec<u64> {
        let asked = self.asked.take();
        self.ready.borrow_mut().extend(asked.clone());
        asked.iter().map(|(_, bytes, _)| bytes.start / FRAME).collect()
    }

    /// Repeats an attempt until it lacks no read, and returns the result of each.
    fn attempts<T>(&self, mut attempt: impl FnMut() -> T) -> Vec<T> {
        let mut results = vec![attempt()];
        while !self.complete().is_empty() {
            results.push(attempt());
        }
        results
    }

    fn get(&self, read: Read) -> Result<Bytes, DiskError> {
        let (path, Range { start, end }, _) = read.clone();
        let is_cached = self.cached.replace(self.cached.get().saturating_sub(1)) > 0;
        if !is_cached && !self.ready.borrow().contains(&read) {
            self.asked.borrow_mut().push(read);
            return Err(DiskError::NotReady { path });
        }
        if path.name().ends_with("data") && start < self.bad.end && self.bad.start < end {
            return Err(DiskError::Io { path, operation: "read", message: "bad sector".into() });
        }
        self.files.read(&path, start, (end - start) as usize)
    }
}

impl ReadDisk for Slow {
    fn list(&self, dir: &DiskPath) -> Result<Vec<DiskPath>, DiskError> {
        self.files.list(dir)
    }

    fn len(&self, file: &DiskPath) -> Result<u64, DiskError> {
        self.files.len(file)
    }

    fn read(&self, file: &DiskPath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        self.get((file.clone(), offset..offset + len as u64, false))
    }

    fn read_uncached(&self, file: &DiskPath, offset: u64, len: usize) -> Result<Bytes, DiskError> {
        self.get((file.clone(), offset..offset + len as u64, true))
    }
}

fn key(number: u64) -> Bytes {
    format!("k{number:03}").into()
}

fn put(machine: &mut StoreHarness, keys: Range<u64>, frame: u64) {
    for number in keys {
        // The rest of a frame is its header, the fixed fields and the key.
        let value = vec![b'v'; frame as usize - 57].into();
        let request = PutRequest { key: key(number), value, ..PutRequest::default() };
        machine.store.applier(&machine.disk).put(&request).expect("it is valid");
    }
}

fn delete(machine: &mut StoreHarness, keys: Range<u64>) {
    let (key, range_end) = (key(keys.start), key(keys.end));
    let request = DeleteRangeRequest { key, range_end, prev_kv: false };
    machine.store.applier(&machine.disk).delete_range(&request).expect("it is valid");
}

/// A store without a cache, whose keys fill one segment. Its keys file has a block for each half.
fn stored(keys: u64, frame: u64) -> StoreHarness {
    let segment_bytes = (keys * frame) as u32;
    let options = StoreOptions { segment_bytes, cache_bytes: 0, ..StoreOptions::default() };
    let mut machine = StoreHarness::empty(options);
    for half in [0..keys / 2, keys / 2..keys] {
        put(&mut machine, half, frame);
        machine.checkpoint();
    }
    machine
}

fn spoil_record(machine: &mut StoreHarness, segment: SegmentId, number: u64) {
    assert!(machine.disk.inner.flip_bit(&segment.data_file(&dir()), (number + 1) * FRAME * 8 - 1));
}

fn spoil_last_keys_block(machine: &mut StoreHarness) {
    let file = FIRST.keys_file(&dir());
    let len = machine.disk.len(&file).expect("it is there");
    assert!(machine.disk.inner.flip_bit(&file, len * 8 - 1));
}

fn keys_damage() -> Damage {
    Damage::of_keys(FIRST, Defect::Body)
}

/// A watch of the coming changes, with their previous values.
fn watch(machine: &StoreHarness, keys: Range<u64>) -> WatchRequest {
    let (key, range_end) = (key(keys.start), key(keys.end));
    let start = Some(machine.store.revision().next());
    WatchRequest { key, range_end, start, prev_kv: true, ..WatchRequest::default() }
}

fn watching(machine: &StoreHarness, requests: &[WatchRequest]) -> Watches {
    let mut watches = Watches::new(WatchOptions::default(), &machine.store);
    for request in requests {
        watches.create(StreamId(1), request.clone(), &machine.store);
    }
    watches.add_credit(StreamId(1), 1 << 20);
    watches
}

#[test]
fn a_scan_asks_for_the_next_records_in_its_direction_as_far_as_its_budget_goes() {
    let mut machine = stored(20, FRAME);
    let old = all_keys(Some(machine.store.revision()));
    put(&mut machine, 0..20, FRAME);
    for (sort_order, next) in [(SortOrder::Ascend, [0, 1, 2]), (SortOrder::Descend, [19, 18, 17])] {
        // The filter needs the record of each key that has changed since.
        let request =
            RangeRequest { sort_order, min_mod_revision: Some(Revision(2)), ..old.clone() };
        let mut scan = machine.store.scan_range(&request).unwrap();
        let disk = Slow::of(&machine);
        scan.step(&machine.store, &disk, machine.store.budget(4000), &mut Vec::new()).unwrap_err();
        let asked = disk.0.complete();
        assert!(asked.starts_with(&next) && asked.len() < 15, "{asked:?}");
    }
}

#[test]
fn a_list_of_old_keys_and_a_condition_on_a_range_ask_for_all_their_records_at_once() {
    let mut machine = stored(20, FRAME);
    let disk = Slow::of(&machine);
    let (result, target) = (CompareResult::Greater, CompareTarget::Value(Bytes::new()));
    let compare = vec![Compare { key: key(0), range_end: key(20), result, target }];
    let txn = TxnRequest { compare, ..TxnRequest::default() };
    machine.store.applier(&disk).txn(&txn).unwrap_err();
    assert_eq!(disk.0.complete(), Vec::from_iter(0..20));

    let disk = Slow::of(&machine);
    let old = RangeRequest { keys_only: true, ..all_keys(Some(machine.store.revision())) };
    put(&mut machine, 0..20, FRAME);
    machine.store.reader(&disk).range(&old).unwrap_err();
    assert_eq!(disk.0.complete(), Vec::from_iter(0..20));
}

#[test]
fn adjacent_records_share_one_read_and_its_memory() {
    let machine = stored(20, FRAME);
    let disk = Slow::of(&machine);
    let results = disk.0.attempts(|| machine.store.reader(&disk).range(&all_keys(None)));
    let [Err(_), Ok(all)] = &results[..] else { panic!("{results:?}") };
    assert_eq!(all.kvs[0].value.as_ptr().wrapping_add(FRAME as usize), all.kvs[1].value.as_ptr());
}

#[test]
fn a_range_finds_its_first_unreadable_record_in_a_few_attempts() {
    let machine = stored(20, FRAME);
    let mut disk = Slow::of(&machine);
    disk.0.bad = 7 * FRAME..9 * FRAME;
    let results = disk.0.attempts(|| machine.store.reader(&disk).range(&all_keys(None)));
    // They lack the shared read, the single ones, the failed one's header, and the keys file.
    let [_, _, _, _, Err(Failure::Damaged(damage))] = &results[..] else { panic!("{results:?}") };
    assert!(
        matches!(&damage.part, DamagedPart::Record { change: Some(it), .. } if it.key == key(7))
    );
}

#[test]
fn intact_files_are_neither_trusted_nor_rewritten_before_the_medium_is_read() {
    let mut machine = stored(20, FRAME);
    let disk = Slow::of(&machine);
    let results = disk.0.attempts(|| machine.store.repair(&keys_damage(), &[], &disk));
    assert_eq!(results, [Err(RepairError::NotYet), Err(RepairError::NotYet), Ok(())]);
    let results = disk.0.attempts(|| machine.store.recheck_record(FIRST, 0, &disk));
    assert_eq!(results, [false, false, true]);
    assert!(!machine.store.has_ops());
}

#[test]
fn a_dead_record_is_given_up_once_its_entry_is_read_and_then_awaits_its_merge() {
    let mut machine = stored(20, FRAME);
    put(&mut machine, 0..1, FRAME);
    machine.submit(&Request::Compact(machine.store.revision()));
    machine.settle().expect("no damage blocks it");
    spoil_record(&mut machine, FIRST, 0);
    // The store itself would remember the entry.
    let damage = machine.store.clone().damage_at(FIRST, 0, &machine.disk).unwrap();
    let disk = Slow::of(&machine);
    let store = &mut machine.store;
    let results = disk.0.attempts(|| (store.give_up(&damage, &disk), store.awaits_rewrite(FIRST)));
    assert_eq!(results, [(false, false), (true, true)]);
    machine.settle().expect("the record no longer blocks it");
    assert!(!machine.store.awaits_rewrite(FIRST));
}

#[test]
fn the_rebuild_of_a_keys_file_stops_at_whichever_read_is_not_ready() {
    let mut machine = stored(20, FRAME);
    spoil_record(&mut machine, FIRST, 1);
    spoil_last_keys_block(&mut machine);
    for cached in 0.. {
        let disk = Slow::of(&machine);
        disk.0.cached.set(cached);
        let result = machine.store.repair(&keys_damage(), &[], &disk);
        match disk.0.complete().len() {
            0 => return assert_eq!(result, Ok(())),
            asked => assert_eq!((asked, result), (1, Err(RepairError::NotYet)), "after {cached}"),
        }
    }
}

#[test]
fn the_rebuild_of_a_misread_keys_file_gets_past_a_damaged_record() {
    let mut machine = stored(20, FRAME);
    spoil_record(&mut machine, FIRST, 19);
    machine.disk.misread(&FIRST.keys_file(&dir()), 0);
    assert_eq!(machine.store.repair(&keys_damage(), &[], &machine.disk), Ok(()));
}

#[test]
fn a_failed_rebuild_says_where_the_data_is_unreadable() {
    let mut machine = stored(5, 64 << 10);
    spoil_last_keys_block(&mut machine);
    let mut disk = Slow::of(&machine);
    disk.0.bad = 256 << 10..257 << 10;
    let result = disk.0.attempts(|| machine.store.repair(&keys_damage(), &[], &disk)).pop();
    assert!(matches!(result, Some(Err(RepairError::Lost { at, .. })) if at == disk.0.bad.start));
}

#[test]
fn a_step_of_the_scrubber_gets_no_new_budget_by_waiting() {
    let mut machine = stored(20, FRAME);
    put(&mut machine, 0..20, FRAME);
    let second = machine.checkpoint().segments[1].id;
    spoil_record(&mut machine, second, 10);
    for budget in (0..100_000).step_by(10_000) {
        let at_once = Scrubber::default().step(&machine.store, &machine.disk, budget);
        let disk = Slow::of(&machine);
        let mut scrubber = Scrubber::default();
        let found = disk.0.attempts(|| scrubber.step(&machine.store, &disk, budget));
        assert_eq!(found.concat(), at_once, "with {budget} bytes");
    }
}

#[test]
fn a_snapshot_is_not_damaged_because_its_files_are_slow() {
    let mut machine = stored(20, FRAME);
    let manifest = machine.checkpoint();
    delete(&mut machine, 0..20);
    put(&mut machine, 0..1, FRAME);
    machine.submit(&Request::Compact(machine.store.revision()));
    machine.settle().expect("no damage blocks it");
    let disk = Slow::of(&machine);
    let mut scrubber = SnapshotScrubber::default();
    let found = disk.0.attempts(|| scrubber.step(&machine.store, &[&manifest], &disk, 1 << 20));
    assert_eq!(found, [false, false]);
}

#[test]
fn a_transfer_waits_for_what_an_earlier_one_left_instead_of_fetching_it_again() {
    let mut sender = stored(20, FRAME);
    let manifest = sender.checkpoint();
    let mut receiver = empty();
    let mut incoming = receiver.store.receive(manifest.clone(), &[], 5 * FRAME as u32);
    let chunk = incoming.next_missing(&receiver.disk).unwrap().unwrap();
    let data = sender.store.reader(&sender.disk).chunk(&chunk).unwrap();
    DiskOp::execute_all(&incoming.accept(&chunk, &data).unwrap(), &mut receiver.disk).unwrap();

    let mut incoming = receiver.store.receive(manifest, &[], 5 * FRAME as u32);
    let disk = Slow::of(&receiver);
    let next = disk.0.attempts(|| incoming.next_missing(&disk)).pop().unwrap();
    assert_eq!(next.unwrap().unwrap().offset, 5 * FRAME);
}

#[test]
fn a_replacement_with_a_damaged_keys_file_does_not_call_its_unread_data_damaged() {
    let mut machine = stored(20, FRAME);
    let mut next = Replacement::new(machine.checkpoint());
    spoil_last_keys_block(&mut machine);
    let disk = Slow::of(&machine);
    let error = (0..10).find_map(|_| {
        disk.0.complete();
        machine.store.prepare(&mut next, &disk, u64::MAX).err()
    });
    assert!(matches!(error, Some(OpenError::Disk(DiskError::Io { .. }))), "{error:?}");
}

#[test]
fn a_watcher_asks_for_all_previous_values_of_its_revision_and_for_some_of_later_ones() {
    let mut machine = stored(200, FRAME);
    let request = watch(&machine, 0..200);
    delete(&mut machine, 0..100);
    put(&mut machine, 100..200, FRAME);
    let disk = Slow::of(&machine);
    watching(&machine, &[request]).catch_up(&machine.store, &disk);
    assert_eq!(disk.0.complete(), Vec::from_iter(0..100 + 64));
}

#[test]
fn watchers_ask_only_for_the_previous_values_that_they_need_and_for_each_once() {
    let mut machine = stored(20, FRAME);
    let requests = [
        WatchRequest { no_delete: true, ..watch(&machine, 0..2) },
        WatchRequest { prev_kv: false, ..watch(&machine, 2..3) },
        watch(&machine, 3..4),
    ];
    put(&mut machine, 0..1, FRAME);
    delete(&mut machine, 1..5);
    let disk = Slow::of(&machine);
    watching(&machine, &requests).catch_up(&machine.store, &disk);
    assert_eq!(disk.0.complete(), [0, 3]);
}

#[test]
fn a_watcher_that_lacks_a_read_gets_another_turn_unless_it_has_asked_in_its_own() {
    let mut machine = stored(20, FRAME);
    let mut watches = watching(&machine, &[0..1, 1..2, 2..3].map(|keys| watch(&machine, keys)));
    spoil_record(&mut machine, FIRST, 0);
    let disk = Slow::of(&machine);
    // The first watcher meets damage, and the second lacks a read.
    disk.0.cached.set(2);
    delete(&mut machine, 0..2);
    let first = machine.store.revision();
    watches.retrying_unless_at(None, |watches| watches.follow(&machine.store, &disk));
    assert!(watches.is_behind() && !watches.is_blocked_at(first));
    watches.retrying_unless_at(Some(first), |watches| watches.catch_up(&machine.store, &disk));
    assert!(!watches.is_behind() && watches.is_blocked_at(first));

    // The third watcher's turn does not wake them.
    delete(&mut machine, 2..3);
    watches.retrying_unless_at(None, |watches| watches.follow(&machine.store, &disk));
    assert!(watches.is_behind() && watches.is_blocked_at(first));
}
