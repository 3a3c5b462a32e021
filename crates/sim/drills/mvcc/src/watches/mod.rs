//! Drills of the watches of one store, with clients that read at their own pace.
//!
//! `clients` judges each response against the model's history and its own account of the credit.
//! `requests` predicts the responses to requests, `changes` writes and damages the store, and
//! `turns` judges the cost of catching up, and that no watcher starves.

mod changes;
mod clients;
mod requests;
mod turns;

use std::collections::BTreeMap;

use changes::Rot;
use clients::{Stream, Watcher, WatcherId};
use quorate_drill_kit::{Checked, Component, Drill};
use quorate_mvcc::{Revision, StreamId, WatchOptions, Watches};

use crate::harness::{StoreHarness, draw_options, mostly, show_options};

pub const WATCHES: Component = Component {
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
    rot: Option<Rot>,
}

fn run(drill: &mut Drill) -> Checked {
    let mut state = WatchDrill::new(drill);
    let has_rot = drill.one_in(2) && state.harness.is_on_disk;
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
            32..36 => {
                drill.note(|| "the watchers catch up".to_owned());
                state.catch_up_fully(drill)
            }
            36 if drill.one_in(2) => {
                let stream = drill.pick(&state.connections);
                state.serve_under_load(drill, stream)
            }
            37 if state.rot.is_none() => state.work_in_background(drill),
            _ => {
                drill.note(|| "a turn".to_owned());
                state.turn(drill)
            }
        }?;
        state.watches.audit();
        drill.observe(state.harness.store.work_done());
    }
    state.audit_many_ranges(drill);
    state.repair(drill);
    drill.note(|| "all streams get ample credit, and catch up".to_owned());
    for stream in state.connections.clone() {
        state.grant(stream, clients::AMPLE_CREDIT);
    }
    state.catch_up_fully(drill)?;
    state.check_crowd(drill)
}

impl WatchDrill {
    fn new(drill: &mut Drill) -> WatchDrill {
        let store_options = draw_options(drill);
        let mut harness = StoreHarness::new(drill, store_options);
        if drill.one_in(12) {
            harness.move_to_memory(drill);
        }
        // Without values all events have one size, so that their sums meet the limits exactly.
        if drill.one_in(4) {
            harness.workload.max_value_bytes = 0;
        }
        let events = |count| count * clients::smallest_event_bytes() as u64;
        let options = WatchOptions {
            read_bytes: mostly(drill, &[1, 3, 8, 30].map(events), 1..=1 << 40),
            gathered_events: mostly(drill, &[1, 4, 16, 1000], 1..=u64::MAX) as usize,
            response_bytes: mostly(drill, &[0, 2, 3, 10].map(events), 0..=u64::MAX) as usize,
            let_in_at_once: mostly(drill, &[1, 2, 64], 1..=u64::MAX) as usize,
        };
        drill.note(|| format!("it has watches{}", show_options(&options)));
        WatchDrill {
            watches: Watches::new(options, &harness.store),
            harness,
            options,
            connections: (0..drill.within(1..=3)).map(StreamId).collect(),
            streams: BTreeMap::new(),
            watchers: BTreeMap::new(),
            max_watchers: drill.pick(&[3, 6, 10, 24]),

            rot: None,
        }
    }

    /// The last revision that watchers can see. During a long write the model is ahead of it.
    fn head(&self) -> Revision {
        Revision(
            self.harness.model.state.revision.0 - i64::from(self.harness.store.is_in_long_write()),
        )
    }

    fn behind(&self) -> impl Iterator<Item = (&WatcherId, &Watcher)> {
        let head = self.head();
        self.watchers.iter().filter(move |(_, watcher)| watcher.position <= head)
    }
}
