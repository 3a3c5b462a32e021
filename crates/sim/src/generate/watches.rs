//! Generates the watchers of a schedule, and their watches.

use crate::engine::{Nanos, NodeId, Stream};
use crate::generate::{Draw, is_present};
use crate::scenario::Spec;
use crate::schedule::{Key, PlannedWatch, WatchStart, WatchedKeys, WatcherPlan};

/// A watch begins at most this many revisions back or ahead.
const MAX_START_OFFSET: u64 = 30;

pub(super) fn draw(spec: &Spec, draw: Draw, nodes: u32) -> Vec<WatcherPlan> {
    let present = is_present(spec, &mut draw.stream("watchers", 0, 0));
    let Some(watchers) = spec.watchers.as_ref().filter(|_| present) else { return Vec::new() };
    let keys = spec.workload.keys.draw(&mut draw.stream("keys", 0, 0));
    let count = watchers.count.draw(&mut draw.stream("watchers-count", 0, 0));
    let plan = |watcher: u32| {
        let mut stream = draw.stream("watcher", u64::from(watcher), 0);
        let begins_by = spec.phases.fault_time.as_nanos() / 2;
        let begin_at = Nanos::from_nanos(stream.below(begins_by + 1));
        let member = NodeId(stream.below(u64::from(nodes)) as u32);
        let room = watchers.room.draw(&mut stream).0 as u32;
        let reading = watchers.reading.draw(&mut stream);
        let stays = watchers.stays.draw(&mut stream);
        let watches = (0..watchers.watches.draw(&mut stream)).map(|number| {
            watch(keys, &mut draw.stream("watch", u64::from(watcher), u64::from(number)))
        });
        WatcherPlan {
            begin_at,
            member,
            room,
            piece: room / 4 * stream.below(4) as u32,
            reading,
            stays,
            // The user is drawn later.
            user: None,
            watches: watches.collect(),
        }
    };
    (0..count).map(plan).collect()
}

/// Draws a watch. Every kind takes the same number of draws.
fn watch(keys: u32, stream: &mut Stream) -> PlannedWatch {
    let first = Key(stream.below(u64::from(keys)) as u32);
    let apart = 1 + stream.below(u64::from(keys) - 1) as u32;
    let other = Key((first.0 + apart) % keys);
    let keys = match stream.below(5) {
        4 => WatchedKeys::Range(first, first),
        0 => WatchedKeys::One(first),
        // The store compares bytes: k10 comes before k2.
        1 if first.to_string() < other.to_string() => WatchedKeys::Range(first, other),
        1 => WatchedKeys::Range(other, first),
        _ => WatchedKeys::All,
    };
    let (kind, far) = (stream.below(6), stream.below(MAX_START_OFFSET + 1) as u32);
    let passing = stream.chance(150_000);
    let start = match kind {
        0 | 1 => WatchStart::Now,
        2..=4 => WatchStart::Back(far),
        // A watch that is canceled at once may begin far ahead: nobody waits for its events.
        _ if passing => WatchStart::Ahead(far * 100),
        _ => WatchStart::Ahead(far),
    };
    PlannedWatch {
        keys,
        start,
        prev_kv: stream.chance(500_000),
        fragment: stream.chance(300_000),
        no_put: stream.chance(100_000),
        no_delete: stream.chance(100_000),
        passing,
    }
}
