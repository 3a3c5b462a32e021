//! Streams of watches at members that stop, fall behind and are brought back.

use quorate_mvcc::{
    CancelReason, CompactRequest, Revision, StreamId, WatchId, WatchNews, WatchRequest,
};

use super::cluster_harness::{Group, put};
use super::snapshots::{led, write, write_without};
use quorate_member::{Input, Request, StreamRequest, Timer};

const STREAM: StreamId = StreamId(7);

fn ask(group: &mut Group, index: usize, request: StreamRequest) {
    group.input(index, Input::Watch { stream: STREAM, request });
}

fn watch(group: &mut Group, index: usize, start: Option<i64>) {
    let request =
        WatchRequest { key: "a".into(), start: start.map(Revision), ..WatchRequest::default() };
    ask(group, index, StreamRequest::Create(request));
}

/// The revisions that a stream has received since the last call, and the compacted revision if its
/// watch was canceled.
fn told(group: &mut Group, index: usize) -> (Vec<i64>, Option<i64>) {
    let (mut revisions, mut compacted) = (Vec::new(), None);
    for response in group.told.remove(&(index, STREAM)).unwrap_or_default() {
        match response.news {
            WatchNews::Events { events, .. } => {
                revisions.extend(events.iter().map(|event| event.kv.mod_revision.0));
            }
            WatchNews::Canceled(CancelReason::Compacted(oldest)) => compacted = Some(oldest.0),
            _ => {}
        }
    }
    (revisions, compacted)
}

#[test]
fn guarantee_17_every_member_tells_what_is_written_through_any() {
    let mut group = led(3);
    for index in 0..3 {
        ask(&mut group, index, StreamRequest::Room(1 << 20));
        watch(&mut group, index, None);
    }
    write(&mut group, 3);
    group.beat(0);
    for index in 0..3 {
        assert_eq!(told(&mut group, index), (vec![2, 3, 4], None));
    }
}

/// etcd's bug 15271: a watch went back in time when its member had received a snapshot.
#[test]
fn bug_15271_a_snapshot_that_is_installed_leaves_nothing_out_and_repeats_nothing() {
    let mut group = led(3);
    write(&mut group, 2);
    group.beat(0);
    ask(&mut group, 2, StreamRequest::Room(1 << 20));
    watch(&mut group, 2, Some(2));
    assert_eq!(told(&mut group, 2), (vec![2, 3], None));
    write_without(&mut group, 2);
    assert!(group.members[0].view().log.base() > group.members[2].view().log.last_index());
    group.beat(0);
    assert_eq!(group.members[2].applied(), group.members[0].applied());
    while group.members[2].watches().is_behind() {
        group.fire(2, Timer::Watches);
    }
    assert_eq!(told(&mut group, 2), ((4..=23).collect(), None));
    write(&mut group, 1);
    group.beat(0);
    assert_eq!(told(&mut group, 2), (vec![24], None));
}

#[test]
fn guarantee_22_what_a_snapshot_has_compacted_cancels() {
    let mut group = led(3);
    ask(&mut group, 2, StreamRequest::Room(1 << 20));
    watch(&mut group, 2, None);
    write_without(&mut group, 2);
    let compact = Request::Compact(CompactRequest { revision: Revision(15) });
    group.ask(0, compact);
    write_without(&mut group, 2);
    group.beat(0);
    while group.members[2].watches().is_behind() {
        group.fire(2, Timer::Watches);
    }
    assert_eq!(told(&mut group, 2), (vec![], Some(15)));
}

#[test]
fn guarantee_11_a_restarted_member_hears_streams_once_it_has_caught_up() {
    let mut group = led(3);
    write(&mut group, 5);
    group.beat(0);
    group.power_loss(2);
    ask(&mut group, 2, StreamRequest::Room(1 << 20));
    watch(&mut group, 2, None);
    ask(&mut group, 2, StreamRequest::Progress);
    assert!(!group.told.contains_key(&(2, STREAM)), "its revision may be an old one");
    group.beat(0);
    let told = &group.told[&(2, STREAM)];
    assert_eq!(told.len(), 2, "{told:?}");
    assert_eq!((told[0].watch, &told[0].news), (WatchId(0), &WatchNews::Created));
    assert_eq!((told[1].watch, &told[1].news), (WatchId::ALL, &WatchNews::Progress));
    assert!(told.iter().all(|response| response.revision == Revision(6)));
}

#[test]
fn a_stream_without_room_costs_a_position_and_goes_on_from_there() {
    let mut group = led(1);
    watch(&mut group, 0, None);
    write(&mut group, 30);
    assert_eq!(told(&mut group, 0), (vec![], None));
    assert_eq!(group.members[0].watches().position(STREAM, WatchId(0)), Some(Revision(2)));
    ask(&mut group, 0, StreamRequest::Room(1 << 20));
    while group.members[0].watches().is_behind() {
        group.fire(0, Timer::Watches);
    }
    group.write([put("a", "2")]);
    assert_eq!(told(&mut group, 0), ((2..=32).collect(), None));
}

#[test]
fn requests_that_follow_an_error_do_not_open_the_stream_again() {
    // Without a leader, the stream's requests wait until they are too many.
    let mut group = Group::new(3);
    while group.ended.is_empty() {
        watch(&mut group, 0, None);
    }
    ask(&mut group, 0, StreamRequest::Room(1 << 20));
    watch(&mut group, 0, None);
    group.campaign(0);
    group.settle();
    group.write([put("a", "1")]);
    assert_eq!(group.told.get(&(0, STREAM)), None);
    assert_eq!(group.members[0].watches().stream_count(), 0);
}
