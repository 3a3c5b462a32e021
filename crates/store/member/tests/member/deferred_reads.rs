//! A member whose reads hang goes on with all that needs none, and each kind of work ends once they
//! are done. The disk in memory has no page cache, and the store has no cache here either.

use std::collections::BTreeSet;

use bytes::Bytes;
use quorate_member::{
    Config, Error, Health, Input, ReadBatch, Reader, Request, RequestToken, ResponseBody,
    StreamRequest, Time, Timer,
};
use quorate_mvcc::{
    DeleteRangeRequest, PutRequest, RangeRequest, RequestOp, Revision, StreamId, TxnRequest,
    WatchNews, WatchRequest,
};
use quorate_raft::{NodeId, Role};
use quorate_vfs::{DiskError, MemDisk, ReadDisk};

use super::cluster_harness::{Group, SECOND, get, put, value};

const KEYS: usize = 300;

fn cold(config: &mut Config) {
    config.store.cache_bytes = 0;
    config.store.flush_bytes = 1;
    config.snapshot_every = 200;
}

fn cold_with_snapshots(config: &mut Config) {
    cold(config);
    super::snapshots::often(config);
}

fn deferring(adjust: fn(&mut Config)) -> Group {
    let mut group = Group::with(3, adjust);
    group.hold_reads(0);
    group.campaign(0);
    group.settle();
    group
}

/// A group whose leader has `KEYS` small keys on its disk, too far apart to share a read.
fn scattered() -> Group {
    let mut group = deferring(cold);
    let write = |key: String, value: Bytes| {
        Request::Put(PutRequest { key: key.into(), value, ..PutRequest::default() })
    };
    group.write((0..KEYS).flat_map(|number| {
        let filler = Bytes::from(vec![0; 5_000]);
        [write(format!("a/{number:03}"), "up".into()), write("filler".into(), filler)]
    }));
    group
}

fn take_reads(group: &mut Group) -> Vec<ReadBatch> {
    std::iter::from_fn(|| group.take_read(0)).collect()
}

/// Carries out these reads and all further ones, and returns how many rounds that took.
fn finish_reads(group: &mut Group, mut batches: Vec<ReadBatch>) -> usize {
    let mut rounds = 0;
    loop {
        group.settle();
        batches.extend(take_reads(group));
        if batches.is_empty() {
            let mut timers = [Timer::Compaction, Timer::Watches].into_iter();
            let Some(timer) = timers.find(|timer| group.timers.contains(&(0, *timer))) else {
                return rounds;
            };
            group.fire(0, timer);
            continue;
        }
        rounds += 1;
        for batch in std::mem::take(&mut batches) {
            group.read(0, batch);
        }
    }
}

/// A group whose leader has begun a get, and the reads for which that waits.
fn getting() -> (Group, RequestToken, Vec<ReadBatch>) {
    let mut group = deferring(cold_with_snapshots);
    group.write([put("a", "up")]);
    // These fill its sector and bring a snapshot, so that the record is durable and can rot.
    group.write((0..5).map(|_| put("b", "x".repeat(600).leak())));
    let token = group.ask(0, get("a"));
    group.settle();
    let reads = take_reads(&mut group);
    assert!(!reads.is_empty());
    (group, token, reads)
}

fn list() -> Request {
    Request::Range(RangeRequest { key: "a/".into(), range_end: "a0".into(), ..Default::default() })
}

fn delete_with_values() -> Request {
    let (key, range_end) = ("a/".into(), "a0".into());
    Request::DeleteRange(DeleteRangeRequest { key, range_end, prev_kv: true })
}

fn watch(group: &mut Group, start: Option<Revision>, prev_kv: bool) {
    let (key, range_end) = ("a/".into(), "a0".into());
    let watch = WatchRequest { key, range_end, start, prev_kv, ..WatchRequest::default() };
    for request in [StreamRequest::Room(1 << 30), StreamRequest::Create(watch)] {
        group.input(0, Input::Watch { stream: StreamId(1), request });
    }
}

/// The previous value of each event so far.
fn events(group: &Group) -> Vec<Option<Bytes>> {
    let events = group.told[&(0, StreamId(1))].iter().flat_map(|told| match &told.news {
        WatchNews::Events { events, .. } => events.clone(),
        _ => Vec::new(),
    });
    events.map(|event| event.prev_kv.as_ref().map(|kv| kv.value.clone())).collect()
}

#[test]
fn heartbeats_puts_and_reads_of_the_index_go_on_while_all_reads_hang() {
    let mut group = scattered();
    let [listed, one, hash] = [list(), get("a/007"), Request::Hash].map(|it| group.ask(0, it));
    watch(&mut group, Some(Revision(1)), false);
    group.settle();
    [Timer::Compaction, Timer::Upkeep].into_iter().for_each(|timer| group.fire(0, timer));
    let hung = take_reads(&mut group);
    let readers = BTreeSet::from_iter(hung.iter().map(|batch| batch.reader));
    let clients = [Reader::Client(listed), Reader::Client(one), Reader::Watches(Revision(1))];
    let own = [Reader::Hash, Reader::StoreScrubber, Reader::LogScrubber];
    assert!(clients.iter().chain(&own).all(|reader| readers.contains(reader)), "{readers:?}");

    group.messages.clear();
    group.fire(0, Timer::Heartbeat);
    assert_eq!(group.messages.len(), 2);
    group.write([put("a/007", "down")]);
    let missing = group.ask(0, get("missing"));
    group.settle();
    assert_eq!(value(group.answer(missing)), None);
    assert!(group.replies.is_empty() && events(&group).is_empty());

    finish_reads(&mut group, hung);
    assert_eq!(value(group.answer(one)), Some("up".into()), "as of its beginning");
    let body = group.answer(listed).expect("it is answered").body;
    assert!(matches!(body, ResponseBody::Range(range) if range.kvs.len() == KEYS));
    assert!(matches!(group.answer(hash).expect("it is answered").body, ResponseBody::Hash { .. }));
    assert_eq!(events(&group).len(), KEYS + 1);
    assert_eq!(group.members[0].health().found, 0, "a read that waits is no damage");
}

#[test]
fn an_entry_and_a_watch_get_all_their_previous_values_in_a_few_rounds() {
    let mut group = scattered();
    watch(&mut group, None, true);
    let deleted = group.ask(0, delete_with_values());
    let rounds = finish_reads(&mut group, Vec::new());
    let body = group.answer(deleted).expect("it is applied").body;
    assert!(matches!(body, ResponseBody::DeleteRange(it) if it.prev_kvs.len() == KEYS));
    assert_eq!(events(&group), vec![Some(Bytes::from("up")); KEYS]);
    assert!(rounds < KEYS / 10, "{rounds} rounds");
}

#[test]
fn a_read_that_hangs_times_out_and_its_late_result_is_dropped() {
    let mut group = scattered();
    let token = group.ask(0, get("a/007"));
    group.settle();
    let hung = take_reads(&mut group);
    group.now = Time(group.now.0 + 8 * SECOND);
    group.fire(0, Timer::Housekeeping);
    assert_eq!(group.answer(token).err(), Some(Error::TimedOut));
    assert_eq!(finish_reads(&mut group, hung), 1);
    assert_eq!((group.replies.len(), group.members[0].waiting()), (0, 0));
}

#[test]
fn each_scrubber_finds_rot_through_deferred_reads() {
    for (suffix, found) in [(".data", [1, 0, 0]), (".wal", [0, 1, 0]), (".snap", [0, 0, 1])] {
        let mut group = scattered();
        let disk = &mut group.disks[0];
        let file = disk.files().find(|file| file.name().ends_with(suffix)).cloned();
        assert!(disk.flip_bit(&file.expect("there is one"), 8 * 20));
        for _ in 0..6 {
            group.fire(0, Timer::Upkeep);
            finish_reads(&mut group, Vec::new());
        }
        let Health { found_by_scrubbing, logs_damaged, snapshots_rewritten, .. } =
            group.members[0].health();
        assert_eq!([found_by_scrubbing, logs_damaged, snapshots_rewritten], found, "{suffix}");
    }
}

#[test]
fn a_repair_makes_no_read_in_its_step() {
    for kind in [".data", ".keys"] {
        let mut group = scattered();
        let disk = &mut group.disks[0];
        let file = disk.files().find(|file| file.name().ends_with(kind)).cloned();
        assert!(disk.flip_bit(&file.expect("there is one"), 8 * 20));
        let mut repair_reads = 0;
        for _ in 0..40 {
            // A step that read for itself would find no file, and take that for damage.
            group.members[0].handle(group.now, Input::Timer(Timer::Upkeep), &MemDisk::new());
            while let Some(batch) = group.take_read(0) {
                repair_reads += usize::from(batch.reader == Reader::Repair);
                let results = Input::Reads(batch.execute(&group.disks[0]));
                group.members[0].handle(group.now, results, &MemDisk::new());
            }
            finish_reads(&mut group, Vec::new());
            group.write([put("next", "segment")]);
        }
        let Health { found, repaired, .. } = group.members[0].health();
        assert!(
            repair_reads > 0 && found > 0 && repaired == found,
            "{kind}: {repaired} of {found}"
        );
        assert!(group.halted.is_empty(), "{kind}: {:?}", group.halted);
    }
}

#[test]
fn a_leader_hands_over_only_if_an_entry_waits_for_a_read_that_hangs() {
    let mut group = scattered();
    let pass = |group: &mut Group, seconds: u64| {
        for _ in 0..seconds * 2 {
            group.now = Time(group.now.0 + SECOND / 2);
            [Timer::Upkeep, Timer::Heartbeat].into_iter().for_each(|timer| group.fire(0, timer));
            group.settle();
        }
        group.members[0].view().role
    };
    assert_eq!(pass(&mut group, 30), Role::Leader, "only its scrubbers wait");
    group.ask(0, delete_with_values());
    group.settle();
    assert_eq!(pass(&mut group, 7), Role::Leader);
    assert_eq!(pass(&mut group, 2), Role::Follower);
}

#[test]
fn a_member_that_has_halted_answers_no_read_whose_result_comes_later() {
    let (mut group, token, reads) = getting();
    group.ask(0, put("b", "up"));
    let (batch, operations) = group.batches[0].pop_front().expect("the put is written");
    let error = DiskError::NoSpace { path: operations[0].path().clone() };
    group.input(0, Input::Disk { batch, result: Err(error) });
    reads.into_iter().for_each(|batch| group.read(0, batch));
    assert!(!group.replies.contains_key(&token));
}

#[test]
fn the_result_of_a_read_tells_the_time_like_any_other_input() {
    let (mut group, _, reads) = getting();
    group.ask(0, put("b", "up"));
    group.now.0 += SECOND;
    group.fire(0, Timer::Housekeeping);
    assert!(!group.members[0].is_disk_stalled());
    group.now.0 += SECOND;
    reads.into_iter().for_each(|batch| group.read(0, batch));
    assert!(group.members[0].is_disk_stalled(), "the log has waited for two seconds");
}

#[test]
fn a_get_whose_read_shows_damage_waits_for_the_repair() {
    let (mut group, token, reads) = getting();
    group.rot(0, &[".data"]);
    finish_reads(&mut group, reads);
    assert_eq!(group.members[0].waiting(), 1);
    for timer in [Timer::Upkeep, Timer::Housekeeping] {
        group.fire(0, timer);
        finish_reads(&mut group, Vec::new());
    }
    assert_eq!(value(group.answer(token)), Some("up".into()));
}

#[test]
fn a_list_takes_its_further_steps_after_a_read() {
    let mut group = deferring(cold);
    let large = &*"x".repeat(5_000).leak();
    group.write(["a/1", "a/2", "a/3"].map(|key| put(key, large)));
    group.members[0].set_step_limit(1);
    let token = group.ask(0, list());
    finish_reads(&mut group, Vec::new());
    let body = group.answer(token).expect("it is answered").body;
    assert!(matches!(body, ResponseBody::Range(range) if range.kvs.len() == 3));
}

#[test]
fn an_answer_that_has_waited_for_a_read_is_limited_like_any_other() {
    let mut group = deferring(|config| {
        cold(config);
        config.max_answer_bytes = 3_000;
    });
    group.write([put("a", "x".repeat(2_000).leak())]);
    let range = RequestOp::Range(RangeRequest { key: "a".into(), ..RangeRequest::default() });
    let twice = TxnRequest { success: vec![range; 2], ..TxnRequest::default() };
    let token = group.ask(0, Request::Txn(twice));
    assert!(finish_reads(&mut group, Vec::new()) > 0);
    assert_eq!(group.answer(token).err(), Some(Error::AnswerTooLarge { took_effect: false }));
}

#[test]
fn the_disk_is_spared_the_reads_that_the_driver_gives_up() {
    let mut group = deferring(cold);
    let disk = &group.disks[0];
    let file = disk.files().next().expect("there is a log");
    let (_, has_lacked) = group.members[0].attempt(7, disk, |_, disk| disk.len(file));
    group.members[0].abandon_reads(7);
    assert!(has_lacked && take_reads(&mut group).is_empty());
}

#[test]
fn a_disk_that_reads_for_the_transfer_of_a_snapshot_is_not_stalled() {
    let mut group = deferring(cold_with_snapshots);
    group.hold_reads(2);
    // An entry waits for a read that hangs, at the follower.
    let touch = || {
        Request::Put(PutRequest { key: "a".into(), ignore_value: true, ..PutRequest::default() })
    };
    group.write([put("a", "up")]);
    group.ask(0, touch());
    finish_reads(&mut group, Vec::new());
    for _ in 0..12 {
        group.ask(0, put("a", "down"));
        group.settle_without(&[NodeId(3)]);
    }
    group.beat(0);

    let mut unseen = vec![Reader::Chunk(NodeId(3)), Reader::Load];
    while !unseen.is_empty() {
        group.settle();
        let mut polled = [0, 2].into_iter();
        let next = polled.find_map(|index| Some((index, group.take_read(index)?)));
        let (index, batch) = next.expect("the transfer goes on");
        if batch.reader == Reader::Apply {
            continue;
        }
        if batch.reader == unseen[0] {
            unseen.remove(0);
            for _ in 0..8 {
                group.now.0 += SECOND;
                group.fire(index, Timer::Housekeeping);
            }
            assert!(group.members[index].is_disk_stalled());
        }
        group.read(index, batch);
        assert!(!group.members[index].is_disk_stalled(), "{unseen:?}");
    }
}

#[test]
fn a_single_member_serves_while_it_searches_its_log_and_keeps_that_for_the_search() {
    let mut group = Group::with(1, |config| {
        cold(config);
        config.snapshot_every = 5;
        config.wal.segment_bytes = 1 << 10;
        config.store.segment_bytes = 1 << 10;
    });
    group.campaign(0);
    group.settle();
    group.write([put("a", "only in the log")]);
    group.write((0..4).map(|_| put("b", "x".repeat(600).leak())));
    group.hold_reads(0);
    let disk = &mut group.disks[0];
    let file = disk.files().find(|file| file.name().ends_with(".data")).cloned().expect("a file");
    let bytes = disk.read(&file, 0, 512).expect("it is there");
    let value_at = bytes.windows(4).position(|it| it == b"only").expect("it is written") as u64;
    assert!((0..2).all(|bit| disk.flip_bit(&file, 8 * value_at + bit)));
    group.fire(0, Timer::Upkeep);
    for _ in 0..100 {
        let Some(batch) = group.take_read(0) else { break };
        // A step that read for itself would find no file.
        let results = Input::Reads(batch.execute(&group.disks[0]));
        group.members[0].handle(group.now, results, &MemDisk::new());
        group.collect(0);
        if group.members[0].health().found > 0 {
            // Each of these brings a snapshot.
            group.write((0..5).map(|_| put("b", "up")));
        }
    }
    assert_eq!(group.members[0].health().repaired, 1);
    let read = group.ask(0, get("a"));
    group.fire(0, Timer::Upkeep);
    finish_reads(&mut group, Vec::new());
    assert_eq!(value(group.answer(read)), Some("only in the log".into()));
    assert_eq!(group.members[0].manifests().len(), 2, "the old snapshots are released");
}

#[test]
fn a_watch_whose_reads_are_slower_than_another_of_its_stream_gets_its_share_of_the_credit() {
    let mut group = scattered();
    let deleted_at = group.members[0].store().revision().next();
    group.ask(0, delete_with_values());
    finish_reads(&mut group, Vec::new());
    let ask = |group: &mut Group, request| {
        group.input(0, Input::Watch { stream: StreamId(1), request });
    };
    for (start, prev_kv) in [(Revision(1), false), (deleted_at, true)] {
        let (key, range_end, start) = ("a/".into(), "a0".into(), Some(start));
        let watch = WatchRequest { key, range_end, start, prev_kv, ..WatchRequest::default() };
        ask(&mut group, StreamRequest::Create(watch));
    }
    // Each time there is credit for one response.
    let mut granted = 0;
    for _ in 0..4 {
        let mut slow = Vec::new();
        for _ in 0..8 {
            group.members[0].handle(group.now, Input::Timer(Timer::Watches), &group.disks[0]);
            let mut batches = take_reads(&mut group);
            slow.extend(batches.extract_if(.., |it| it.reader == Reader::Watches(deleted_at)));
            batches.into_iter().for_each(|batch| group.read(0, batch));
        }
        finish_reads(&mut group, slow);
        let used = group.told[&(0, StreamId(1))].iter().map(|it| it.size() as u64).sum::<u64>();
        ask(&mut group, StreamRequest::Room(used + 1 - granted));
        granted = used + 1;
    }
    let events = events(&group);
    let (with_previous, without) = events.iter().partition::<Vec<_>, _>(|it| it.is_some());
    assert!(with_previous.len() == KEYS && without.len() < KEYS, "{}", without.len());
}

#[test]
fn a_watch_whose_read_hangs_passes_its_credit_on() {
    let mut group = scattered();
    let ask = |group: &mut Group, request| {
        group.input(0, Input::Watch { stream: StreamId(1), request });
    };
    for (key, start) in [("a/000", Some(Revision(1))), ("new", None)] {
        let watch = WatchRequest { key: key.into(), start, ..WatchRequest::default() };
        ask(&mut group, StreamRequest::Create(watch));
    }
    finish_reads(&mut group, Vec::new());
    // The first watch has waited for this credit, and reads its event again.
    ask(&mut group, StreamRequest::Room(1_000));
    assert!(!take_reads(&mut group).is_empty());
    group.write([put("new", "x".repeat(2_000).leak())]);
    for expected in [0, 1] {
        for timer in [Timer::Upkeep].into_iter().chain([Timer::Watches; 16]) {
            group.members[0].handle(group.now, Input::Timer(timer), &group.disks[0]);
            let mut others = take_reads(&mut group);
            others.retain(|it| matches!(it.reader, Reader::Watches(at) if at.0 > KEYS as i64));
            others.into_iter().for_each(|batch| group.read(0, batch));
        }
        assert_eq!(events(&group).len(), expected);
        group.now.0 += SECOND;
    }
}
