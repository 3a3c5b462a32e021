//! Judges where watchers that are behind begin to read the files, turn by turn.

use bytes::Bytes;
use quorate_drill::Checked;
use quorate_mvcc::{Event, Revision, StreamId, WatchNews, WatchOptions, WatchRequest, Watches};

use super::checks::put;
use super::layout::{Checkpointed, patched, set_content};
use super::retention::AgedStore;
use crate::store_harness::{LoggedRead, StoreHarness};
use quorate_drill::Drill;
use quorate_drill::verdict::{at_most, require_of, same};

/// A turn may read this fraction of `flush_bytes` again before it reaches its position.
const REREAD_DIVISOR: u64 = 4;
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
    let mut events = Vec::new();
    let reread = u64::from(harness.options.flush_bytes) / REREAD_DIVISOR;
    // Each turn passes a revision.
    for _ in 0..=copy.manifest.current.0 {
        harness.disk.begin_read_log();
        let damage = watches.catch_up(&harness.store, &harness.disk);
        require_of(damage.is_empty(), "watch-meets-no-damage", &damage)?;
        let reads = harness.disk.take_reads();
        let of_turn = received(&mut watches);
        if let Some((event, read)) = of_turn.first().zip(reads.first()) {
            let limit = if events.is_empty() { reread.max(read_bytes) } else { reread };
            at_most("bytes-before-position", distance(&copy, read, event), limit)?;
        }
        let is_idle = of_turn.is_empty() && !events.is_empty() && watches.is_behind();
        require_of(!is_idle, "turn-resumes-at-position", &reads)?;
        events.extend(of_turn);
    }
    // A watcher that has caught up gets the next event at once, from memory.
    let harness = &mut copy.harness;
    put(drill, harness)?;
    watches.follow(&harness.store, &harness.disk);
    events.extend(received(&mut watches));
    let due = harness.model.events.iter().filter(|event| event.kv.mod_revision >= start);
    let due = Vec::from_iter(due.map(|event| Event { prev_kv: None, ..event.clone() }));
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
    for _ in 0..=copy.manifest.current.0 {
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

fn received(watches: &mut Watches) -> Vec<Event> {
    let mut all = Vec::new();
    while let Some((_, response)) = watches.poll() {
        if let WatchNews::Events { events, .. } = response.news {
            all.extend(events.iter().map(|event| Event::clone(event)));
        }
    }
    all
}

/// The bytes from the beginning of a read to the first record of an event's revision.
fn distance(copy: &Checkpointed, read: &LoggedRead, event: &Event) -> u64 {
    let segments = copy.segments.iter().skip_while(|segment| segment.data_file != read.file);
    let frames = segments.flat_map(|segment| &segment.frames);
    let before = frames.take_while(|frame| frame.change.kv.mod_revision < event.kv.mod_revision);
    before.map(|frame| frame.place.len() as u64).sum::<u64>().saturating_sub(read.offset)
}
