//! Which deferred reads watches and clients ask for, and what follows when they are done.

use quorate_member::{Error, Input, Reader, Request, StreamRequest, Timer};
use quorate_mvcc::{PutRequest, Revision, StreamId, WatchId, WatchRequest};

use super::cluster_harness::{Group, SECOND, get, put};
use super::hung_disks::is_stalled_after;
use super::leases::{grant, id};

/// A member that has only on its disk what these requests have written.
fn cold(requests: impl IntoIterator<Item = Request>) -> Group {
    let mut group = Group::with(1, |config| {
        config.store.cache_bytes = 0;
        config.store.flush_bytes = 1;
        config.store.segment_bytes = 200;
        config.snapshot_every = 1;
    });
    group.hold_reads(0);
    group.settle();
    group.write(requests);
    group
}

/// Carries out the next batch of reads, and returns whose it was.
fn read(group: &mut Group) -> Option<Reader> {
    let batch = group.take_read(0)?;
    let reader = batch.reader;
    group.read(0, batch);
    Some(reader)
}

/// Watches the key `a` from the first write on.
fn watch(group: &mut Group, stream: StreamId) {
    let start = Some(Revision(2));
    let watch = WatchRequest { key: "a".into(), start, prev_kv: true, ..WatchRequest::default() };
    for request in [StreamRequest::Room(1 << 20), StreamRequest::Create(watch)] {
        group.input(0, Input::Watch { stream, request });
    }
    group.fire(0, Timer::Watches);
}

fn position(group: &Group, stream: StreamId) -> Revision {
    group.members[0].watches().position(stream, WatchId(0)).expect("the watch exists")
}

#[test]
fn a_watch_gets_its_event_with_its_last_read_and_waits_for_no_timer() {
    let mut group = cold([put("a", "1")]);
    watch(&mut group, StreamId(1));
    assert_eq!(position(&group, StreamId(1)), Revision(2));
    while read(&mut group).is_some() {}
    assert_eq!(position(&group, StreamId(1)), Revision(3));
}

#[test]
fn what_a_watch_has_read_is_kept_for_the_next_one_only_if_it_is_damaged() {
    for is_damaged in [false, true] {
        let mut group = cold([put("a", "1")]);
        if is_damaged {
            group.rot(0, &[".data"]);
        }
        watch(&mut group, StreamId(1));
        while read(&mut group).is_some() {}
        assert_eq!(group.members[0].health().found > 0, is_damaged);
        watch(&mut group, StreamId(2));
        assert_eq!(read(&mut group).is_none(), is_damaged);
    }
}

#[test]
fn nothing_is_read_for_a_position_that_a_watch_has_left() {
    let mut group = cold((0..20).map(|_| put("a", "a value that fills a part of a segment")));
    watch(&mut group, StreamId(1));
    for _ in 0..100 {
        let reader = Reader::Watches(position(&group, StreamId(1)));
        match read(&mut group) {
            Some(served) => assert_eq!(served, reader),
            None => group.fire(0, Timer::Watches),
        }
    }
    assert_eq!(position(&group, StreamId(1)), Revision(22));
}

#[test]
fn nothing_is_read_for_a_request_that_has_timed_out() {
    let mut group = cold([put("a", "1")]);
    let tokens = Vec::from_iter((0..20).map(|_| group.ask(0, get("a"))));
    group.now.0 += 8 * SECOND;
    group.fire(0, Timer::Housekeeping);
    assert!(tokens.into_iter().all(|token| group.answer(token) == Err(Error::TimedOut)));
    // Only the batches that were under way have reached the driver.
    assert_eq!(std::iter::from_fn(|| read(&mut group)).count(), 16);
}

#[test]
fn a_disk_whose_reads_delay_entries_is_stalled_eight_timeouts_after_the_last_one() {
    let mut group = cold([put("a", "1"), put("b", "1")]);
    for key in ["a", "b"] {
        let put = PutRequest { key: key.into(), prev_kv: true, ..PutRequest::default() };
        group.ask(0, Request::Put(put));
    }
    group.settle();
    assert!(!is_stalled_after(&mut group, 7));
    assert_eq!(read(&mut group), Some(Reader::Apply));
    assert!(!is_stalled_after(&mut group, 7));
    assert!(is_stalled_after(&mut group, 1));
}

/// Asks for a write whose answer needs a read.
fn overwrite(group: &mut Group, key: &'static str) {
    let put = PutRequest { key: key.into(), prev_kv: true, ..PutRequest::default() };
    group.ask(0, Request::Put(put));
    group.settle();
}

#[test]
fn an_entry_that_gets_by_without_its_read_is_no_progress_of_the_disk() {
    let mut group = cold([put("a", "1"), put("b", "1")]);
    overwrite(&mut group, "a");
    while group.take_read(0).is_some() {}
    assert!(!is_stalled_after(&mut group, 7));
    // The client's time is up, so nobody needs the old value.
    group.fire(0, Timer::Housekeeping);
    group.fire(0, Timer::Upkeep);
    group.settle();
    assert!(!is_stalled_after(&mut group, 2), "nothing waits for the read");
    overwrite(&mut group, "b");
    assert!(group.members[0].is_disk_stalled());
}

#[test]
fn a_lease_expires_while_some_entry_always_waits_for_a_read() {
    let keys = ["a", "b", "c", "d", "e", "f", "g", "h"];
    let mut group = cold(keys.map(|key| put(key, "1")).into_iter().chain([grant(1, 2)]));
    overwrite(&mut group, keys[0]);
    for key in &keys[1..] {
        overwrite(&mut group, key);
        group.now.0 += SECOND;
        group.fire(0, Timer::Upkeep);
        while read(&mut group).expect("an entry waits") != Reader::Apply {}
        group.settle();
        assert!(group.members[0].applied() < group.members[0].view().commit);
    }
    assert!(group.members[0].store().leases().get(id(1)).is_none());
}
