//! Reads that take several steps.

use quorate_member::{Error, Request, RequestToken, ResponseBody, Time, Timer};
use quorate_mvcc::{CompactRequest, Error as StoreError, RangeRequest};

use super::cluster_harness::{Group, put};

/// A member that has begun to list three large keys. Then they were overwritten, and compacted.
fn overtaken<T>(when_begun: impl FnOnce(&mut Group, RequestToken) -> T) -> (Group, T) {
    let mut group = Group::led(1);
    let old = &*"o".repeat(600_000).leak();
    group.write(["a", "b", "c"].map(|key| put(key, old)));
    let all = RangeRequest { key: "a".into(), range_end: "z".into(), ..RangeRequest::default() };
    let token = group.ask(0, Request::Range(RangeRequest { serializable: true, ..all }));
    assert!(group.members[0].has_pending_work());
    let begun = when_begun(&mut group, token);
    let revision = quorate_mvcc::Revision(group.members[0].store().revision().0 + 3);
    let writes = ["a", "c", "d"].map(|key| put(key, "new"));
    for write in writes.into_iter().chain([Request::Compact(CompactRequest { revision })]) {
        let token = group.ask(0, write);
        while group.sync_or_deliver() {}
        group.answer(token).expect("writes pass a list");
    }
    group.fire(0, Timer::Upkeep);
    assert_eq!(group.members[0].store().delayed_compaction(), Some(revision));
    (group, begun)
}

#[test]
fn a_list_keeps_its_revision_while_writes_and_a_compaction_pass() {
    let (mut group, token) = overtaken(|_, token| token);
    group.fire(0, Timer::Compaction);
    assert!(!group.replies.contains_key(&token), "it takes two steps");
    group.fire(0, Timer::Compaction);
    let ResponseBody::Range(list) = group.answer(token).expect("it is answered").body else {
        panic!("it is a range");
    };
    let sizes: Vec<_> = list.kvs.iter().map(|kv| kv.value.len()).collect();
    assert_eq!((list.revision.0, list.count, sizes), (4, 3, vec![600_000; 3]));
    assert_eq!(group.members[0].store().delayed_compaction(), None);
}

#[test]
fn a_drivers_scan_delays_a_compaction_for_five_minutes() {
    let (mut group, taken) = overtaken(|group, token| group.members[0].take_scan(token));
    let (_, mut scan) = taken.expect("it has just begun");
    for (seconds, expected) in [(299, Ok(true)), (2, Err(Error::Store(StoreError::Compacted)))] {
        group.now = Time(group.now.0 + seconds * 1_000_000_000);
        group.fire(0, Timer::Upkeep);
        group.fire(0, Timer::Upkeep);
        let result = group.members[0].continue_scan(&mut scan, &mut Vec::new(), &group.disks[0]);
        assert_eq!(result, expected);
    }
}
