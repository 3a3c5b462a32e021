//! A merge goes on where it was, whichever of its steps a repair or a wrong read meets.

use quorate_mvcc::{PutRequest, Revision, Store, StoreOptions};
use quorate_mvcc_drills::harness::{Request, StoreHarness};
use quorate_vfs::DiskFailure;

use super::support::{OPTIONS, Shorthands, dir, empty};

/// More steps than the merge and a sweep take.
const STEPS: u32 = 30;

/// A store whose merge has copied the first write of `a`, which revision 8 overwrites.
fn merging() -> StoreHarness {
    let mut machine = empty();
    for (key, len) in [("a", 1), ("b", 1), ("c", 1), ("d", 600), ("d", 1), ("e", 1), ("a", 1)] {
        let put = PutRequest { key: key.into(), value: vec![7; len].into(), ..Default::default() };
        machine.submit(&Request::Put(put));
    }
    machine.submit(&Request::Compact(Revision(7)));
    let manifest = machine.checkpoint();
    let options = StoreOptions { changes_a_step: 4, ..OPTIONS };
    machine.store =
        Store::open(&mut machine.disk, &dir(), Some(&manifest), options).expect("it is intact").0;
    step(&mut machine, 1);
    assert!(machine.store.is_at_work());
    machine
}

fn step(machine: &mut StoreHarness, steps: u32) {
    for _ in 0..steps {
        machine.store.work(&machine.disk, 400);
        machine.flush();
    }
}

#[test]
fn a_repair_during_a_merge_counts_no_dead_record_twice() {
    let segments_if_repaired_after = |steps| {
        let mut machine = merging();
        machine.submit(&Request::Compact(Revision(8)));
        step(&mut machine, steps);
        let first = machine.store.segments()[0].id;
        assert!(machine.store.recheck_record(first, 0, &machine.disk));
        machine.settle().expect("no damage blocks it");
        machine.store.segments()
    };
    for steps in 0..STEPS {
        assert_eq!(segments_if_repaired_after(steps), segments_if_repaired_after(STEPS), "{steps}");
    }
}

#[test]
fn after_a_wrong_read_the_next_compaction_lets_a_merge_read_again() {
    for steps in 0..STEPS {
        let mut machine = merging();
        step(&mut machine, steps);
        machine.disk.inner.arm(DiskFailure::MisdirectedRead { dir: dir(), place: 5 });
        step(&mut machine, 1);
        machine.disk.inner.disarm();
        machine.submit(&Request::Compact(Revision(8)));
        machine.settle().expect("no damage blocks it");
        assert!(machine.store.segments()[0].is_merged, "{steps}");
    }
}
