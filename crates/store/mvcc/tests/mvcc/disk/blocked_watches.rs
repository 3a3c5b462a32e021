//! Watchers that a damaged record blocks leave the others of their stream alone.

use quorate_mvcc::{
    PutRequest, Revision, StreamId, WatchId, WatchNews, WatchOptions, WatchRequest, Watches,
};
use quorate_mvcc_drills::harness::StoreHarness;

use super::support::{dir, empty};

const SLOW: StreamId = StreamId(1);
const OTHER: StreamId = StreamId(2);

fn put(machine: &mut StoreHarness, key: &'static str, value_bytes: usize) {
    let value = vec![b'v'; value_bytes].into();
    let request = PutRequest { key: key.into(), value, ..PutRequest::default() };
    machine.store.applier(&machine.disk).put(&request).expect("it is valid");
}

#[test]
fn a_watcher_that_resumes_at_damage_of_an_unknown_key_keeps_no_credit_reserved() {
    let mut machine = empty();
    put(&mut machine, "old", 1);
    machine.checkpoint();
    let mut watches = Watches::new(WatchOptions::default(), &machine.store);
    let new = WatchRequest { key: "new".into(), ..WatchRequest::default() };
    let old = WatchRequest { key: "old".into(), start: Some(Revision(2)), ..new.clone() };
    watches.create(SLOW, old.clone(), &machine.store);
    watches.create(SLOW, new, &machine.store);
    assert_eq!(watches.catch_up(&machine.store, &machine.disk), []);

    // While the first watcher waits for credit, another one meets damage at its position.
    let segment = machine.store.segments()[0].id;
    assert!(machine.disk.inner.flip_bit(&segment.data_file(&dir()), 0));
    assert!(machine.disk.inner.flip_bit(&segment.keys_file(&dir()), 0));
    watches.create(OTHER, old, &machine.store);
    assert_eq!(watches.catch_up(&machine.store, &machine.disk).len(), 1);
    watches.add_credit(SLOW, 500);
    watches.catch_up(&machine.store, &machine.disk);

    // This event needs all of the credit.
    put(&mut machine, "new", 1000);
    watches.follow(&machine.store, &machine.disk);
    let (stream, last) = std::iter::from_fn(|| watches.poll()).last().unwrap();
    assert_eq!((stream, last.watch), (SLOW, WatchId(1)));
    assert!(matches!(last.news, WatchNews::Events { .. }));
}
