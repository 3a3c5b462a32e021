//! Damaged records of a store without peers, and their repair from other copies on its disk.

use bytes::Bytes;
use quorate_mvcc::{
    Damage, DamagedPart, DeleteRangeRequest, PutRequest, Revision, Scrubber, StoreOptions,
};
use quorate_mvcc_drills::harness::{Request, StoreHarness};
use quorate_vfs::{Disk, ReadDisk};

use super::support::{Draws, OPTIONS, Shorthands, age, dir, harness_of};

/// A cache would have the records that a test has read, and make the copies on the disk needless.
fn uncached() -> StoreHarness {
    StoreHarness::empty(StoreOptions { cache_bytes: 0, ..OPTIONS })
}

fn scrub(machine: &StoreHarness) -> Vec<Damage> {
    let (mut scrubber, mut found) = (Scrubber::default(), Vec::new());
    while scrubber.rounds() == 0 {
        found.extend(scrubber.step(&machine.store, &machine.disk, 200));
    }
    found
}

/// Flips bits of one byte in a record's value, key or fixed fields.
fn spoil(machine: &mut StoreHarness, damage_at: (&Damage, u64), bits: u8) {
    let (Damage { segment, part: DamagedPart::Record { offset, .. }, .. }, at) = damage_at else {
        panic!("it is a record")
    };
    let (file, at) = (segment.data_file(&dir()), u64::from(*offset) + at);
    let byte = machine.disk.read(&file, at, 1).expect("it is there")[0];
    machine.disk.write(&file, at, &[byte ^ bits]).expect("it is there");
}

#[test]
fn any_single_flipped_bit_of_a_record_is_corrected() {
    let (mut whole, mut draws) = (uncached(), Draws::new(5));
    for _ in 0..12 {
        whole.submit(&Request::Put(draws.put()));
    }
    whole.checkpoint();
    let (content, mut repaired) = (whole.content(), 0);
    for segment in whole.store.segments() {
        let file = segment.id.data_file(&dir());
        for bit in (0..segment.data_bytes * 8).step_by(3) {
            let mut machine = harness_of(whole.disk.inner.clone(), whole.store.clone());
            let byte = machine.disk.read(&file, bit / 8, 1).expect("it is there")[0];
            machine.disk.write(&file, bit / 8, &[byte ^ 1 << (bit % 8)]).expect("it is there");
            let found = scrub(&machine);
            let [damage] = &found[..] else { panic!("{file}, bit {bit}: {found:?}") };
            assert!(machine.store.salvage(damage, &[], &machine.disk), "{file}, bit {bit}");
            let DamagedPart::Record { offset, .. } = damage.part else { panic!("{damage}") };
            assert!(
                machine.store.recheck_record(segment.id, offset, &machine.disk),
                "it is queued"
            );
            machine.flush();
            assert_eq!(scrub(&machine), [], "{file}, bit {bit}");
            if bit % 201 == 0 {
                machine.content().assert_is(&content);
            }
            repaired += 1;
        }
    }
    assert!(repaired > 1000, "{repaired}");
}

#[test]
fn a_damaged_record_is_copied_from_a_merged_segment_that_is_still_there() {
    let mut machine = age(uncached(), 3, 150);
    let older = machine.checkpoint();
    machine.submit(&Request::Compact(Revision(machine.store.revision().0 - 5)));
    machine.settle().expect("no damage blocks it");
    let newer = machine.checkpoint();
    machine.store.retain(&[&older, &newer], None);
    machine.flush();
    let content = machine.content();
    let is_merged = |id| older.segments.iter().all(|info| info.id != id);
    let merged = newer.segments.iter().find(|info| is_merged(info.id));
    let merged = merged.expect("the compaction has merged some");
    // Damage every record of the file in more than one bit.
    let file = merged.id.data_file(&dir());
    let bytes = machine.disk.read(&file, 0, merged.data.len as usize).expect("it is there");
    let spoilt: Vec<u8> = bytes.iter().map(|byte| byte ^ 0x81).collect();
    machine.disk.write(&file, 0, &spoilt).expect("it is there");
    let found = scrub(&machine);
    assert!(found.len() > 1, "{found:?}");
    for damage in &found {
        assert!(!machine.store.salvage(damage, &[&newer], &machine.disk), "{damage}");
        assert!(machine.store.salvage(damage, &[&older, &newer], &machine.disk), "{damage}");
    }
    machine.flush();
    assert_eq!(scrub(&machine), []);
    machine.content().assert_is(&content);
}

#[test]
fn a_value_repairs_only_the_record_that_had_it() {
    let mut machine = uncached();
    let put = |value: &'static str| {
        Request::Put(PutRequest { key: "k".into(), value: value.into(), ..PutRequest::default() })
    };
    machine.submit(&put("one"));
    machine.submit(&put("two"));
    // This put keeps the previous value.
    let keeps = PutRequest { key: "k".into(), ignore_value: true, ..PutRequest::default() };
    machine.submit(&Request::Put(keeps));
    machine.checkpoint();
    let content = machine.content();
    let id = machine.store.segments()[0].id;
    let offsets: Vec<u32> = {
        // Every record is found where the last one ends.
        let len = machine.store.segments()[0].data_bytes as u32 / 3;
        (0..3).map(|number| number * len).collect()
    };
    for (offset, value) in offsets.iter().zip([Some("one"), Some("two"), None]) {
        assert_eq!(machine.store.damage_at(id, *offset, &machine.disk), None);
        let part = DamagedPart::Record { offset: *offset, change: None };
        let place = Damage::of_keys(id, quorate_mvcc::Defect::Body);
        spoil(&mut machine, (&Damage { part, ..place }, 50), 0x18);
        let damage = machine.store.damage_at(id, *offset, &machine.disk).expect("it is damaged");
        match value {
            // The key's previous record has the value.
            None => assert!(machine.store.salvage(&damage, &[], &machine.disk)),
            Some(value) => {
                for wrong in ["", "six", "long"] {
                    let wrong = Bytes::from(wrong);
                    assert!(!machine.store.salvage_with(&damage, &wrong, &machine.disk));
                }
                assert!(!machine.store.salvage(&damage, &[], &machine.disk));
                assert!(machine.store.salvage_with(&damage, &value.into(), &machine.disk));
            }
        }
        machine.flush();
        assert_eq!(machine.store.damage_at(id, *offset, &machine.disk), None);
    }
    machine.content().assert_is(&content);
    assert_eq!(machine.store.revision(), Revision(4));
}

#[test]
fn a_record_without_a_value_is_repaired_from_the_keys_file_though_nothing_came_before_it() {
    let put = |key: &'static str, value: &'static str| {
        Request::Put(PutRequest { key: key.into(), value: value.into(), ..PutRequest::default() })
    };
    let delete = DeleteRangeRequest { key: "k".into(), ..DeleteRangeRequest::default() };
    for last in [Request::DeleteRange(delete), put("new", "")] {
        let mut machine = uncached();
        machine.submit(&put("k", "one"));
        machine.checkpoint();
        let before = machine.store.segments()[0];
        machine.submit(&last);
        machine.submit(&Request::Compact(Revision(3)));
        machine.checkpoint();
        let content = machine.content();
        let (id, offset) = (before.id, before.data_bytes as u32);
        let part = DamagedPart::Record { offset, change: None };
        let place = Damage { part, ..Damage::of_keys(id, quorate_mvcc::Defect::Body) };
        spoil(&mut machine, (&place, 26), 0x18);
        let damage = machine.store.damage_at(id, offset, &machine.disk).expect("it is damaged");
        assert!(machine.store.salvage(&damage, &[], &machine.disk), "{damage}");
        machine.flush();
        assert_eq!(machine.store.damage_at(id, offset, &machine.disk), None);
        machine.content().assert_is(&content);
    }
}
