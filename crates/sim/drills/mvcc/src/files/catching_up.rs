//! A watcher that replays the files in short turns gets all events, and rereads little.

use bytes::Bytes;
use quorate_drill_kit::verdict::{at_most, same};
use quorate_drill_kit::{Checked, Drill};
use quorate_mvcc::{
    ChangeEvent, RECORD_WORK, Revision, StreamId, WatchNews, WatchOptions, WatchRequest, Watches,
};

use super::checks::put;
use super::layout::{Checkpointed, patched, set_content};
use super::retention::AgedStore;
use crate::harness::{SLACK, StoreHarness};

const STREAM: StreamId = StreamId(1);

pub(super) fn watch_history(drill: &mut Drill, aged: &AgedStore) -> Checked {
    let mut copy = Checkpointed::copy_of(&aged.harness)?;
    let oldest = copy.manifest.compacted.max(Revision::INITIAL);
    let mut start = Revision(drill.within(oldest.0 as u64..=copy.manifest.current.0 as u64) as i64);
    let read_bytes = drill.pick(&[1, 1, 100, 400]);
    drill.note(|| format!("trial: watchers of a copy read {read_bytes} bytes a turn"));
    if drill.one_in(2) {
        start = pass_damage(drill, &mut copy, oldest).unwrap_or(start);
    }
    let harness = &copy.harness;
    let mut watches = watch(harness, b"\0", start, read_bytes);
    let StoreHarness { store, disk, model, options, .. } = harness;
    let before = store.work_done();
    let records = model.events.len() as u64;
    for _ in 0..SLACK * (records + 1) {
        same("false-damage", watches.catch_up(store, disk), Vec::new())?;
    }
    if u64::from(options.flush_bytes) <= model.largest_bytes {
        // With larger batches, each turn may read part of one again.
        let pass = model.logged_bytes + records * RECORD_WORK;
        at_most("work-of-replay", store.work_done() - before, 2 * SLACK * pass)?;
    }
    // A watcher that has caught up gets the next event at once, from memory.
    let harness = &mut copy.harness;
    put(drill, harness)?;
    watches.follow(&harness.store, &harness.disk);
    let events = received(&mut watches);
    let due = harness.model.events.iter().filter(|event| event.kv.mod_revision >= start);
    let due = Vec::from_iter(due.map(|event| ChangeEvent { prev_kv: None, ..event.clone() }));
    same("watched-events", events, due)
}

/// A watcher of other keys passes a revision whose first record is damaged, which must not hide that
/// record after its repair. Returns the revision.
fn pass_damage(drill: &mut Drill, copy: &mut Checkpointed, oldest: Revision) -> Option<Revision> {
    let pairs =
        copy.segments.iter().flat_map(|it| it.frames.windows(2).map(move |pair| (it, pair)));
    let (segment, pair) =
        drill.any(pairs.filter(|(_, pair)| {
            pair[1].change.sub == 1 && pair[1].change.kv.mod_revision >= oldest
        }))?;
    let at = pair[0].place.start;
    drill.note(|| format!("a watcher passes damage at byte {at} of {}", segment.data_file));
    drill.mark("copies-drill:watcher-passes-damage");
    let harness = &mut copy.harness;
    let damaged = patched(&segment.data, at, &[!segment.data[at]]);
    set_content(&mut harness.disk.inner, &segment.data_file, &damaged);
    let mut watches = watch(harness, b"unused", oldest, 1);
    for _ in 0..=harness.model.events.len() {
        watches.catch_up(&harness.store, &harness.disk);
    }
    set_content(&mut harness.disk.inner, &segment.data_file, &segment.data);
    Some(pair[0].change.kv.mod_revision)
}

/// Watches all keys from `key` on.
fn watch(harness: &StoreHarness, key: &'static [u8], start: Revision, read_bytes: u64) -> Watches {
    let options = WatchOptions { read_bytes, ..WatchOptions::default() };
    let mut watches = Watches::new(options, &harness.store);
    let request = WatchRequest {
        key: Bytes::from_static(key),
        range_end: Bytes::from_static(b"\0"),
        start: Some(start),
        ..WatchRequest::default()
    };
    watches.create(STREAM, request, &harness.store);
    watches.add_credit(STREAM, 1 << 40);
    watches
}

fn received(watches: &mut Watches) -> Vec<ChangeEvent> {
    let mut all = Vec::new();
    while let Some((_, response)) = watches.poll() {
        if let WatchNews::Events { events, .. } = response.news {
            all.extend(events.iter().map(|event| ChangeEvent::clone(event)));
        }
    }
    all
}
