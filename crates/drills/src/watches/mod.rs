//! Drills of the watches of one store, with clients that read at their own pace.
//!
//! `clients` judges each response against the model's history and its own account of the credit.
//! `requests` predicts the responses to requests, `changes` writes and damages the store, and
//! `turns` judges how far and in which order watchers catch up.

mod changes;
mod clients;
mod requests;
mod turns;

use std::collections::BTreeMap;

use changes::Rot;
use clients::{Stream, Watcher, WatcherId};
use quorate_drill::Checked;
use quorate_mvcc::{Revision, StreamId, WatchOptions, Watches};

use super::store_harness::{StoreHarness, tiny_options};
use quorate_drill::Component;
use quorate_drill::Drill;

pub(super) const COMPONENT: Component = Component {
    name: "watches",
    invariant: "WatchesAsPromised",
    statement: "each watcher gets exactly its events, as soon as credit and damage allow, in \
        bounded turns and in a fair order",
    run,
};

const STEPS: u32 = 220;

struct WatchDrill {
    harness: StoreHarness,
    watches: Watches,
    options: WatchOptions,
    /// The streams that clients use at present. The store may not have heard of them yet.
    connections: Vec<StreamId>,
    streams: BTreeMap<StreamId, Stream>,
    watchers: BTreeMap<WatcherId, Watcher>,
    max_watchers: usize,
    /// Counts creations of watches and deliveries of events.
    clock: u64,
    rot: Option<Rot>,
}

fn run(drill: &mut Drill) -> Checked {
    let mut state = WatchDrill::new(drill);
    let has_rot = drill.one_in(2);
    let compacts = drill.one_in(2);
    while drill.next_step(STEPS) {
        match drill.below(40) {
            0..11 => state.write(drill),
            11..18 if state.watchers.len() < state.max_watchers => state.create(drill),
            11..20 => state.cancel(drill),
            20..25 => state.add_credit(drill),
            25..27 => state.request_progress(drill),
            27 => state.notify_progress(drill),
            28 if drill.one_in(3) => state.close(drill),
            29 if compacts => state.compact(drill),
            30..32 if has_rot => state.damage_or_repair(drill),
            32..36 => state.catch_up_fully(drill),
            _ => state.turn(drill),
        }?;
        state.watches.audit();
        drill.observe(state.clock);
    }
    state.audit_many_ranges(drill);
    state.repair(drill);
    for stream in state.connections.clone() {
        state.grant(drill, stream, clients::AMPLE_CREDIT);
    }
    state.catch_up_fully(drill)
}

impl WatchDrill {
    fn new(drill: &mut Drill) -> WatchDrill {
        let store_options = tiny_options(drill);
        let mut harness = StoreHarness::new(drill, store_options);
        // Without values all events have one size, so that their sums meet the limits exactly.
        if drill.one_in(4) {
            harness.workload.max_value_bytes = 0;
        }
        let event_bytes = clients::smallest_event_bytes();
        let options = WatchOptions {
            read_bytes: drill.pick(&[1, 3, 8, 30, 1000]) * event_bytes as u64,
            gathered_events: drill.pick(&[1, 4, 16, 1000, 1000]),
            response_bytes: drill.pick(&[0, 2, 3, 10]) * event_bytes,
            let_in_at_once: drill.pick(&[1, 2, 64]),
        };
        drill.note(|| format!("{options:?}"));
        WatchDrill {
            watches: Watches::new(options, &harness.store),
            harness,
            options,
            connections: (0..drill.within(1..=3)).map(StreamId).collect(),
            streams: BTreeMap::new(),
            watchers: BTreeMap::new(),
            max_watchers: drill.pick(&[3, 6, 10, 24]),
            clock: 0,
            rot: None,
        }
    }

    /// The last revision that watchers can see. During a long write the model is ahead of it.
    fn head(&self) -> Revision {
        Revision(self.harness.state().revision.0 - i64::from(self.harness.store.is_in_long_write()))
    }

    fn behind(&self) -> impl Iterator<Item = (&WatcherId, &Watcher)> {
        let head = self.head();
        self.watchers.iter().filter(move |(_, watcher)| watcher.position <= head)
    }
}
