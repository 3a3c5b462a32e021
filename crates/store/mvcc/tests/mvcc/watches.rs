//! The guarantees of watches, each by the number that it has in `docs/guarantees.md`, and etcd's
//! own bugs that broke them. `disk/watches.rs` has all of them at once, at random.

use std::sync::Arc;

use bytes::Bytes;
use proptest::prelude::*;
use quorate_mvcc::{
    CancelReason, ChangeEvent, CompactRequest, DeleteRangeRequest, EventKind, PutRequest,
    RequestOp, Revision, Store, StreamId, TxnRequest, WatchId, WatchNews, WatchOptions,
    WatchRequest, WatchResponse, Watches,
};
use quorate_vfs::MemDisk;

const STREAM: StreamId = StreamId(1);
const OTHER: StreamId = StreamId(2);

/// An in-memory store with its watches.
struct Watched {
    store: Store,
    watches: Watches,
}

impl Watched {
    fn new() -> Watched {
        let store = Store::new();
        let watches = Watches::new(
            WatchOptions { read_bytes: 400, response_bytes: 300, ..WatchOptions::default() },
            &store,
        );
        let mut watched = Watched { store, watches };
        watched.watches.add_credit(STREAM, 1 << 30);
        watched
    }

    /// One transaction a word: `a+` puts the key a, `a-` deletes it, and `a+b-` does both at once.
    fn write(&mut self, script: &str) {
        for word in script.split_whitespace() {
            let changes = word.as_bytes().chunks(2).map(|change| {
                let key = Bytes::copy_from_slice(&change[..1]);
                match change[1] {
                    b'+' => RequestOp::Put(PutRequest { key, ..PutRequest::default() }),
                    _ => RequestOp::DeleteRange(DeleteRangeRequest {
                        key,
                        ..DeleteRangeRequest::default()
                    }),
                }
            });
            let request = TxnRequest { success: changes.collect(), ..TxnRequest::default() };
            self.store.txn(&request).expect("the script is valid");
            assert_eq!(self.watches.follow(&self.store, &MemDisk::new()), []);
        }
    }

    fn compact(&mut self, revision: i64) {
        let request = CompactRequest { revision: Revision(revision) };
        self.store.compact(&request).expect("the revision is there");
    }

    fn watch(&mut self, stream: StreamId, request: WatchRequest) {
        self.watches.create(stream, request, &self.store);
    }

    fn turn(&mut self) {
        assert_eq!(self.watches.catch_up(&self.store, &MemDisk::new()), []);
    }

    fn catch_up(&mut self) {
        while self.watches.is_behind() {
            self.turn();
        }
    }

    fn responses(&mut self) -> Vec<(StreamId, WatchResponse)> {
        std::iter::from_fn(|| self.watches.poll()).collect()
    }

    /// The responses, a line for each: `stream.watch` and the content.
    fn sent(&mut self) -> Vec<String> {
        let line = |(stream, response): (StreamId, WatchResponse)| {
            let news = match &response.news {
                WatchNews::Events { events, is_fragment } => {
                    let events: Vec<_> = events.iter().map(show).collect();
                    format!("{}{}", events.join(" "), if *is_fragment { " …" } else { "" })
                }
                WatchNews::Created => "created".to_owned(),
                WatchNews::Progress => format!("at {}", response.revision),
                WatchNews::Canceled(CancelReason::Compacted(oldest)) => format!("oldest {oldest}"),
                WatchNews::Canceled(reason) => format!("{reason:?}"),
            };
            format!("{}.{}: {news}", stream.0, response.watch.0)
        };
        self.responses().into_iter().map(line).collect()
    }
}

fn show(event: &Arc<ChangeEvent>) -> String {
    let sign = if event.kind == EventKind::Put { '+' } else { '-' };
    let key = String::from_utf8_lossy(&event.kv.key).into_owned();
    let before = event.prev_kv.as_ref().map(|kv| format!("({})", kv.mod_revision));
    format!("{}:{key}{sign}{}", event.kv.mod_revision, before.unwrap_or_default())
}

fn keys(key: &'static str, range_end: &'static str) -> WatchRequest {
    WatchRequest { key: key.into(), range_end: range_end.into(), ..WatchRequest::default() }
}

fn from(start: i64, request: WatchRequest) -> WatchRequest {
    WatchRequest { start: Some(Revision(start)), ..request }
}

#[test]
fn guarantee_15_events_come_in_the_order_of_their_revisions_to_late_watches_too() {
    let mut watched = Watched::new();
    watched.write("a+ b+a+ x+");
    watched.watch(STREAM, from(2, keys("a", "c")));
    watched.write("b-a+");
    assert_eq!(watched.sent(), ["1.0: created"], "it is behind, and waits for its turn");
    watched.catch_up();
    assert_eq!(watched.sent(), ["1.0: 2:a+ 3:b+ 3:a+ 5:b- 5:a+"]);
    watched.write("x+ a-b+ a+");
    assert_eq!(watched.sent(), ["1.0: 7:a- 7:b+", "1.0: 8:a+"]);
}

/// etcd's bug 17247: a transaction's buffer gave a watch an event twice.
#[test]
fn guarantee_16_and_bug_17247_no_event_comes_twice_while_a_watch_catches_up() {
    let mut watched = Watched::new();
    for count in 0..40 {
        watched.write("a+b+");
        watched.watches.add_credit(OTHER, 200);
        if count % 7 == 0 {
            watched.watch(OTHER, from(2, keys("a", "")));
        }
        watched.turn();
    }
    watched.watches.add_credit(OTHER, 1 << 20);
    watched.catch_up();
    let mut received = vec![Vec::new(); 6];
    for (_, response) in watched.responses() {
        let WatchNews::Events { events, .. } = response.news else { continue };
        let sent = events.iter().map(|event| event.kv.mod_revision.0);
        received[response.watch.0 as usize].extend(sent);
    }
    let all: Vec<i64> = (2..42).collect();
    assert_eq!(received, vec![all; 6]);
}

#[test]
fn guarantee_18_a_revision_comes_as_a_whole_or_in_marked_fragments() {
    let mut watched = Watched::new();
    watched.watch(STREAM, WatchRequest { fragment: true, ..keys("a", "z") });
    watched.watch(STREAM, keys("a", "z"));
    watched.write("a+b+c+d+e+f+");
    let all = "2:a+ 2:b+ 2:c+ 2:d+ 2:e+ 2:f+";
    let expected = ["1.0: created", "1.1: created", "1.0: 2:a+ 2:b+ 2:c+ 2:d+ …", "1.0: 2:e+ 2:f+"];
    assert_eq!(watched.sent(), [&expected[..], &[&format!("1.1: {all}")]].concat());
}

#[test]
fn guarantee_19_a_watch_resumes_from_any_revision_on_another_stream() {
    let mut watched = Watched::new();
    watched.write("a+ a+ a+ a-");
    watched.watches.add_credit(OTHER, 1 << 20);
    for start in 2..=6 {
        watched.watch(OTHER, from(start, keys("a", "")));
    }
    watched.catch_up();
    watched.write("a+");
    let mut sent = watched.sent();
    sent.retain(|line| !line.ends_with("created"));
    sent.sort();
    let expected = [
        "2.0: 2:a+ 3:a+ 4:a+ 5:a-",
        "2.0: 6:a+",
        "2.1: 3:a+ 4:a+ 5:a-",
        "2.1: 6:a+",
        "2.2: 4:a+ 5:a-",
        "2.2: 6:a+",
        "2.3: 5:a-",
        "2.3: 6:a+",
        "2.4: 6:a+",
    ];
    assert_eq!(sent, expected);
}

/// etcd's bug 15220: a notification overtook events that were queued.
#[test]
fn guarantee_20_and_bug_15220_progress_is_sent_after_all_events_before_it() {
    let mut watched = Watched::new();
    watched.write("a+ a+");
    watched.watch(STREAM, from(2, keys("a", "")));
    watched.watch(STREAM, keys("b", ""));
    watched.watches.request_progress(STREAM);
    assert_eq!(watched.sent(), ["1.0: created", "1.1: created"], "one is behind");
    watched.catch_up();
    assert_eq!(watched.sent(), ["1.0: 2:a+ 3:a+", "1.-1: at 3"]);
    // Without credit an event waits, and so does the progress that comes after it.
    watched.watches.request_progress(OTHER);
    watched.watch(OTHER, keys("a", ""));
    watched.write("a+");
    watched.watches.request_progress(OTHER);
    assert_eq!(watched.sent(), ["2.0: created", "1.0: 4:a+"]);
    watched.watches.add_credit(OTHER, 1000);
    watched.catch_up();
    assert_eq!(watched.sent(), ["2.0: 4:a+", "2.-1: at 4"]);
}

#[test]
fn guarantee_20_idle_watches_that_asked_for_progress_are_sent_it_periodically() {
    let mut watched = Watched::new();
    watched.watch(STREAM, WatchRequest { progress: true, ..keys("a", "") });
    watched.watch(STREAM, keys("a", ""));
    watched.sent();
    watched.write("b+");
    watched.watches.notify_progress();
    assert_eq!(watched.sent(), ["1.0: at 2"]);
    watched.write("a+");
    watched.watches.notify_progress();
    assert_eq!(watched.sent(), ["1.0: 3:a+", "1.1: 3:a+"], "it was sent something");
    watched.watches.notify_progress();
    assert_eq!(watched.sent(), ["1.0: at 3"]);
}

#[test]
fn an_idle_watch_is_notified_beside_a_busy_one_for_as_long_as_its_client_reads() {
    let mut watched = Watched::new();
    watched.watch(OTHER, WatchRequest { progress: true, ..keys("b", "") });
    watched.watch(OTHER, keys("a", ""));
    watched.watches.add_credit(OTHER, 1_000);
    watched.write(&"a+ ".repeat(50));
    watched.sent();
    watched.watches.notify_progress();
    assert_eq!(watched.sent(), ["2.0: at 51"]);
    watched.watches.notify_progress();
    assert!(watched.sent().is_empty(), "nothing was read since");
}

#[test]
fn guarantee_21_events_have_the_filters_and_previous_values_of_the_request() {
    let mut watched = Watched::new();
    watched.write("a+ a+");
    watched.watch(STREAM, WatchRequest { prev_kv: true, ..from(2, keys("a", "")) });
    watched.watch(STREAM, WatchRequest { no_put: true, ..from(2, keys("a", "")) });
    watched.watch(STREAM, WatchRequest { no_delete: true, ..from(2, keys("a", "")) });
    watched.catch_up();
    watched.write("a- a+");
    let mut sent = watched.sent();
    sent.retain(|line| !line.ends_with("created"));
    sent.sort();
    let expected = [
        "1.0: 2:a+ 3:a+(2)",
        "1.0: 4:a-(3)",
        "1.0: 5:a+",
        "1.1: 4:a-",
        "1.2: 2:a+ 3:a+",
        "1.2: 5:a+",
    ];
    assert_eq!(sent, expected);
}

/// etcd dropped the tombstone at the compaction, and a watch that began there was never sent the
/// deletion.
#[test]
fn guarantee_22_and_bugs_18089_and_19179_a_watch_is_canceled_below_the_compaction_and_not_at_it() {
    let mut watched = Watched::new();
    watched.write("a+ b+ a- b+");
    watched.compact(4);
    watched.watch(STREAM, from(3, keys("a", "z")));
    watched.watch(STREAM, WatchRequest { prev_kv: true, ..from(4, keys("a", "z")) });
    watched.catch_up();
    let expected = ["1.0: created", "1.0: oldest 4", "1.1: created", "1.1: 4:a- 5:b+(3)"];
    assert_eq!(watched.sent(), expected, "what was before revision 4 nobody knows any more");
    // A compaction overtakes a watch that waits for credit.
    watched.watch(OTHER, keys("a", "z"));
    watched.write("a+ a+ a+");
    watched.compact(7);
    watched.watches.add_credit(OTHER, 1000);
    watched.catch_up();
    let sent = watched.sent();
    assert_eq!(sent.last().map(String::as_str), Some("2.0: oldest 7"), "{sent:?}");
}

/// etcd's bug 20221: a watch on a future revision was sent the progress of others, or older events.
#[test]
fn guarantee_23_and_bug_20221_a_watch_from_a_future_revision_is_sent_nothing_earlier() {
    let mut watched = Watched::new();
    watched.write("a+");
    watched.watch(STREAM, WatchRequest { progress: true, ..from(5, keys("a", "")) });
    watched.watches.request_progress(STREAM);
    watched.write("a+ a+");
    watched.watches.notify_progress();
    assert_eq!(watched.sent(), ["1.0: created"]);
    watched.write("a+ a+");
    assert_eq!(watched.sent(), ["1.0: 5:a+", "1.0: 6:a+", "1.-1: at 6"]);
}

/// etcd's bug 17529: a watch that was starved lost events.
#[test]
fn guarantee_24_and_bug_17529_a_slow_stream_delays_no_other_and_loses_no_event() {
    let mut watched = Watched::new();
    let count = 30;
    for _ in 0..count {
        watched.watch(OTHER, keys("a", ""));
    }
    watched.watch(STREAM, keys("a", ""));
    watched.sent();
    let mut received = vec![Vec::new(); count];
    for revision in 2..200 {
        watched.write("a+");
        assert_eq!(watched.sent(), [format!("1.0: {revision}:a+")]);
        // The credit is too small for all events.
        watched.watches.add_credit(OTHER, 2500);
        watched.catch_up();
        for (_, response) in watched.responses() {
            let WatchNews::Events { events, .. } = response.news else { panic!("an event") };
            let sent = events.iter().map(|event| event.kv.mod_revision.0);
            received[response.watch.0 as usize].extend(sent);
        }
    }
    for (watch, received) in received.iter().enumerate() {
        assert!(received.len() > 100, "watch {watch} was sent {} events", received.len());
        let expected: Vec<_> = (2..2 + received.len() as i64).collect();
        assert_eq!(*received, expected, "watch {watch}");
    }
}

#[test]
fn guarantee_24_a_watch_slightly_behind_does_not_wait_for_one_far_behind() {
    let mut watched = Watched::new();
    for _ in 0..1000 {
        watched.write("a+");
    }
    watched.watch(STREAM, from(2, keys("b", "")));
    watched.watch(STREAM, from(1000, keys("a", "")));
    watched.sent();
    let mut turns = 0;
    while watched.sent().is_empty() {
        watched.turn();
        turns += 1;
    }
    assert!(turns <= 2 * 3, "{turns} turns, where all of it takes hundreds");
}

#[test]
fn guarantee_24_a_stream_without_credit_causes_no_work_however_many_of_its_watches_wait() {
    let mut watched = Watched::new();
    watched.watches.add_credit(OTHER, 0);
    for _ in 0..300 {
        watched.watch(OTHER, keys("a", ""));
    }
    watched.write("a+");
    let taken: usize = watched.responses().iter().map(|(_, response)| response.size()).sum();
    watched.watches.add_credit(OTHER, taken as u64 + 1);
    for _ in 0..10 {
        watched.turn();
    }
    assert_eq!(watched.sent(), ["2.0: 2:a+"]);
    assert!(!watched.watches.is_behind(), "299 watches wait, and nothing can be done for them");
}

/// The client reads one response at a time. After each, a write comes before the waiting watch's
/// turn, so the synced watch could take all the credit.
#[test]
fn guarantee_24_a_busy_watch_does_not_starve_another_of_its_stream() {
    let mut watched = Watched::new();
    watched.watches.add_credit(OTHER, 1);
    watched.watch(OTHER, keys("a", ""));
    watched.watch(OTHER, keys("b", ""));
    watched.write("b+");
    let mut told = Vec::new();
    for _ in 0..10 {
        for (_, response) in watched.responses() {
            watched.watches.add_credit(OTHER, response.size() as u64);
            if let WatchNews::Events { events, .. } = &response.news {
                told.extend(events.iter().map(show));
            }
        }
        watched.write("a+");
        watched.catch_up();
    }
    assert_eq!(told[..3], ["3:a+", "2:b+", "4:a+"]);
}

proptest! {
    #![proptest_config(quorate_testing::proptest_config())]

    /// A client need not add credit while some is left, so no watch may wait for that.
    #[test]
    fn guarantee_24_no_watch_waits_while_its_stream_has_credit(
        steps in prop::collection::vec((0..8_u8, 0..6_usize, 0..600_u64), 0..120),
    ) {
        let mut watched = Watched::new();
        let mut credit = 0_i64;
        let ranges = [("a", ""), ("b", "e"), ("e", "k"), ("k", ""), ("a", "z"), ("c", "g")];
        for (key, range_end) in ranges {
            watched.watch(OTHER, keys(key, range_end));
        }
        for (kind, which, bytes) in steps {
            match kind {
                0..3 => watched.write(["a+", "b+c+d+", "e+f+g+h+i+j+", "k+", "a+b+c+d+", "x+"][which]),
                3 | 4 => {
                    watched.watches.add_credit(OTHER, bytes);
                    credit += bytes as i64;
                }
                5 | 6 => watched.turn(),
                _ => watched.catch_up(),
            }
            credit -= watched.responses().iter().map(|(_, told)| told.size() as i64).sum::<i64>();
            if credit > 0 && !watched.watches.is_behind() {
                let in_step = Some(watched.store.revision().next());
                for watch in (0..6).map(WatchId) {
                    prop_assert_eq!(watched.watches.position(OTHER, watch), in_step);
                }
            }
        }
    }
}

/// A tombstone is small, but the deleted value may be large.
#[test]
fn previous_values_count_towards_the_limit_of_a_turn() {
    let mut watched = Watched::new();
    let value = Bytes::from(vec![b'v'; 1000]);
    let names: Vec<_> = (b'a'..=b'z').map(|name| Bytes::from(vec![name])).collect();
    for key in names {
        let put = PutRequest { key, value: value.clone(), ..PutRequest::default() };
        let request = TxnRequest { success: vec![RequestOp::Put(put)], ..TxnRequest::default() };
        watched.store.txn(&request).expect("it is valid");
        assert_eq!(watched.watches.follow(&watched.store, &MemDisk::new()), []);
    }
    watched.write(&('a'..='z').map(|name| format!("{name}- ")).collect::<String>());
    watched.watch(STREAM, WatchRequest { prev_kv: true, ..from(28, keys("a", "{")) });
    watched.sent();
    let mut received = 0;
    while watched.watches.is_behind() {
        watched.turn();
        let responses = watched.responses();
        let events = responses.iter().flat_map(|(_, response)| match &response.news {
            WatchNews::Events { events, .. } => events.as_slice(),
            other => panic!("{other:?}"),
        });
        let sizes: Vec<_> = events.map(|event| event.size()).collect();
        received += sizes.len();
        let before_the_last = sizes.iter().rev().skip(1).sum::<usize>();
        assert!(before_the_last < 400, "one turn holds {sizes:?}");
    }
    assert_eq!(received, 26);
}

#[test]
fn an_invalid_watch_is_refused_and_does_not_affect_others() {
    let mut watched = Watched::new();
    let named = |request| WatchRequest { id: Some(WatchId(3)), ..request };
    watched.watch(STREAM, named(keys("a", "")));
    watched.watch(STREAM, named(keys("b", "")));
    watched.watch(STREAM, keys("b", "a"));
    watched.watch(OTHER, named(keys("b", "")));
    let expected = ["1.3: created", "1.-1: DuplicateId", "1.-1: EmptyRange", "2.3: created"];
    assert_eq!(watched.sent(), expected);
    watched.watches.cancel(STREAM, WatchId(3), CancelReason::Asked);
    watched.watches.cancel(STREAM, WatchId(3), CancelReason::Asked);
    watched.write("a+");
    assert_eq!(watched.sent(), ["1.3: Asked"], "it ends once, and hears nothing more");
    watched.watches.close(OTHER);
    assert!(watched.watches.is_empty());
}
