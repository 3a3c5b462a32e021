//! Snapshots, compactions and scrubbing come neither sooner nor later than they are asked for.

use quorate_drill_kit::verdict::{at_most, require};
use quorate_drill_kit::{Breach, Checked};
use quorate_member::{Config, Member, Reader, Timer};
use quorate_oracle::disk_layout::is_set_aside;
use quorate_raft::LogIndex;
use quorate_vfs::DiskPath;

use crate::damage::counted_reads::{self, Reads};
use crate::damage::monitored_cluster::{MAX_STEPS, MonitoredCluster};
use crate::damage::{files, rest};
use crate::harness::{Judged, MAX_JUMP};

/// More upkeeps than a few rounds of scrubbing take, at one file each.
const MAX_SCRUB_STEPS: u32 = 200;

/// Plain writes cause a snapshot when the log reaches a limit, and not long before. The entries that
/// stay before it are within their limits, and use a good part of one.
pub(crate) fn of_snapshots(run: &mut MonitoredCluster<'_>) -> Checked {
    let count = run.drill.within(4..=20);
    run.drill.note(|| format!("{count} writes"));
    let node = run.drill.any(run.cluster.running()).unwrap_or(0);
    let Config { snapshot_every, snapshot_keep, snapshot_bytes, .. } = *run.config(node);
    let sizes = |member: &Member, last: LogIndex| {
        let indexes = (member.view().log.base().0..=last.0).map(LogIndex);
        Vec::from_iter(indexes.filter_map(|at| Some(member.entry(at)?.payload.len() as u64)))
    };
    for _ in 0..count {
        let snapshot = run.member(node).view().snapshot.index;
        let before = sizes(run.member(node), run.member(node).applied());
        run.write()?;
        let member = run.member(node);
        let entries = member.applied().0 - snapshot.0;
        let bytes = before.iter().sum();
        if member.view().snapshot.index == snapshot {
            at_most("entries-without-snapshot", entries, snapshot_every)?;
            at_most("bytes-without-snapshot", bytes, snapshot_bytes)?;
            continue;
        }
        let kept = sizes(member, member.view().snapshot.index);
        at_most("entries-before-snapshot", kept.len() as u64, snapshot_keep + 1)?;
        at_most("bytes-before-snapshot", kept.iter().sum(), snapshot_bytes / 2)?;
        if bytes + run.max_value_bytes < snapshot_bytes / 8 {
            require(2 * entries >= snapshot_every, "snapshot-early", || {
                format!("n{node} takes a snapshot after {entries} of {snapshot_every} entries")
            })?;
            require(kept.len() >= before.len().min(snapshot_keep as usize), "log-short", || {
                format!("n{node} keeps {} of {snapshot_keep} entries", kept.len())
            })?;
        }
    }
    Ok(())
}

/// A compaction pauses after each step. While a client waits, it waits only for the disk.
pub(crate) fn of_compaction(run: &mut MonitoredCluster<'_>) -> Checked {
    let node = run.leader();
    let scan = if run.drill.one_in(3) { run.begin_scan(node) } else { None };
    run.fire(node, Timer::Compaction)?;
    run.compact()?;
    run.drill.note(|| "a client compacts, and waits for the space".to_owned());
    let defragments = run.sometimes(2, "it defragments");
    let is_awaited = !run.sometimes(3, "it leaves");
    let hasten = if defragments { Member::defragment } else { Member::hasten_compactions };
    run.cluster.with_member(node, |member, _| hasten(member));
    require(run.member(node).has_pending_work(), "not-hastened", || format!("n{node} waits"))?;
    if !is_awaited {
        run.cluster.with_member(node, |member, _| member.relax_compactions());
    }
    let is_right = run.member(node).store().is_defragmenting() == (defragments && is_awaited);
    require(is_right, "defragmentation", || format!("n{node} ignores what its client wants"))?;
    run.fire(node, Timer::Compaction)?;
    if let Some(scan) = scan {
        drop(scan);
        run.fire(node, Timer::Upkeep)?;
    }
    finish_compaction(run, node, is_awaited)?;
    rest::reach(run)?;
    run.write()?;
    require(!run.member(node).has_pending_work(), "still-hastened", || {
        format!("n{node} hastens its work, though no client waits any more")
    })
}

/// The disk completes a batch only when the member has nothing else to do.
fn finish_compaction(run: &mut MonitoredCluster<'_>, node: usize, is_awaited: bool) -> Checked {
    for _ in 0..MAX_STEPS {
        let store = run.member(node).store();
        if store.has_carried_out(store.compact_revision()) && !store.is_defragmenting() {
            return Ok(());
        }
        let goes_on = run.member(node).has_pending_work();
        let state = &run.cluster.nodes[node];
        if !goes_on && state.is_writing() {
            run.complete_batch(node)?;
            continue;
        }
        let has_timer = state.timers.contains_key(&Timer::Compaction);
        // A step that has lacked a read is repeated at once. The pause comes after its end.
        let is_repeated = state.readers.contains(&Reader::Merge);
        require(has_timer && goes_on == (is_awaited || is_repeated), "compaction-pace", || {
            format!("the compaction of n{node} {}", if goes_on { "never pauses" } else { "stalls" })
        })?;
        run.fire(node, Timer::Compaction)?;
    }
    require(false, "compaction-spins", || format!("the compaction of n{node} takes steps in vain"))
}

/// Each interval has one round, which reads all files. A round that finds damage has a second one.
pub(crate) fn of_scrubbing(run: &mut MonitoredCluster<'_>) -> Checked {
    rest::reach(run)?;
    let node = run.choose_victim();
    let interval = run.drill.magnitude(2..=MAX_JUMP);
    run.drill.note(|| format!("it scrubs once in {interval} ns"));
    run.cluster.with_member(node, |member, _| member.set_scrub_interval(Some(interval)));
    // The rounds that have begun end, and a whole one finds what earlier repairs have left.
    scrub_after(run, node, 0)?;
    scrub_after(run, node, interval)?;
    let round = scrub_after(run, node, interval)?;
    let disk = run.disk(node);
    let matters = |file: &&DiskPath| !is_set_aside(file) && disk.durable_end(file) > 0;
    let skipped = disk.files().filter(matters).find(|file| !round.contains_key(file));
    require(skipped.is_none(), "scrub-skips", || format!("n{node} skips a file\n{skipped:?}"))?;
    let early = scrub_after(run, node, interval - 1)?;
    require(early.is_empty(), "scrub-early", || format!("n{node} scrubs too early"))?;
    let keys = run.member(node).store().segments().first().map(|it| files::keys_file(it.id));
    if let Some(place) = keys.and_then(|file| files::whole(run.disk(node), file)) {
        run.rot(node, &place);
        let scrubs = run.member(node).health().scrubs;
        scrub_after(run, node, 1)?;
        let repeats = run.member(node).health().scrubs >= scrubs + 2;
        require(repeats, "scrub-once", || format!("n{node} does not scrub again after damage"))?;
    }
    rest::reach_and_verify(run, node)
}

/// Moves the clock, and then runs upkeeps until a few in a row have read nothing.
fn scrub_after(run: &mut MonitoredCluster<'_>, node: usize, delay: u64) -> Result<Reads, Breach> {
    run.cluster.now += delay;
    let mut reads = Reads::new();
    let mut totals = Vec::<u32>::new();
    while !matches!(totals[..], [.., first, _, _, last] if first == last) {
        let is_endless = totals.len() > MAX_SCRUB_STEPS as usize;
        require(!is_endless, "scrub-endless", || format!("n{node} never stops reading its disk"))?;
        counted_reads::upkeep(run, node, &mut reads)?;
        totals.push(reads.values().sum());
    }
    Ok(reads)
}
