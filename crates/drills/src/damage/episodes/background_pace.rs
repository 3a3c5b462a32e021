//! Snapshots, compactions and scrubbing come neither sooner nor later than they are asked for.

use quorate_drill::{Breach, Checked};
use quorate_member::{Member, Timer};
use quorate_oracle::disk_layout::{directory, is_set_aside};
use quorate_raft::LogIndex;
use quorate_vfs::DiskPath;
use quorate_world::FileKind;

use crate::damage::counted_reads::{self, Reads};
use crate::damage::monitored_cluster::{MAX_STEPS, MonitoredCluster, TICK};
use crate::damage::{files, rest};
use quorate_drill::verdict::require;

/// More upkeeps than a few rounds of scrubbing take, at one file each.
const MAX_SCRUB_STEPS: u32 = 200;

/// Plain writes cause a snapshot just when the log has enough entries or bytes for one.
pub(crate) fn of_snapshots(run: &mut MonitoredCluster<'_>) -> Checked {
    let count = run.drill.within(4..=20);
    run.drill.note(|| format!("{count} writes"));
    let node = run.drill.any(run.cluster.running()).unwrap_or(0);
    let size = |member: &Member, index| member.entry(index).map(|it| it.payload.len() as u64);
    for _ in 0..count {
        let member = run.member(node);
        let snapshot = member.view().snapshot.index;
        let entries = (member.view().log.base().0..=member.applied().0).map(LogIndex);
        let bytes: u64 = entries.filter_map(|index| size(member, index)).sum();
        run.write()?;
        let member = run.member(node);
        let config = &run.cluster.nodes[node].config;
        let Some(added) = size(member, member.applied()) else { continue };
        let entries = member.applied().0 - snapshot.0;
        let is_due = entries >= config.snapshot_every || bytes + added >= config.snapshot_bytes;
        require(is_due == (member.view().snapshot.index > snapshot), "snapshot-pace", || {
            let article = if is_due { "no" } else { "a" };
            format!("n{node} takes {article} snapshot after {entries} entries and {bytes} bytes")
        })?;
    }
    Ok(())
}

/// A compaction pauses after each step. While a client waits, it waits only for the disk.
pub(crate) fn of_compaction(run: &mut MonitoredCluster<'_>) -> Checked {
    let node = run.leader();
    let scan = if run.drill.one_in(3) { run.begin_scan(node) } else { None };
    run.fire(node, Timer::Compaction)?;
    run.compact()?;
    let defragments = run.drill.one_in(2);
    let is_awaited = !run.drill.one_in(3);
    run.drill.note(|| format!("a client defragments: {defragments}, and stays: {is_awaited}"));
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
        if !goes_on && state.batch.is_some() {
            run.cluster.complete_batch(node);
            run.judge()?;
            continue;
        }
        let has_timer = state.timers.contains_key(&Timer::Compaction);
        require(has_timer && goes_on == is_awaited, "compaction-pace", || {
            format!("n{node} has a timer for its next step: {has_timer}, and hastens it: {goes_on}")
        })?;
        run.fire(node, Timer::Compaction)?;
    }
    require(false, "compaction-spins", || format!("the compaction of n{node} takes steps in vain"))
}

/// Each interval has one round, which reads all files. A round that finds damage has a second one.
pub(crate) fn of_scrubbing(run: &mut MonitoredCluster<'_>) -> Checked {
    rest::reach(run)?;
    let node = run.choose_victim();
    let interval = run.drill.within(2..=TICK);
    run.drill.note(|| format!("it scrubs once in {interval} ns"));
    run.cluster.with_member(node, |member, _| member.set_scrub_interval(Some(interval)));
    // The rounds that have begun end, and a whole one finds what earlier repairs have left.
    scrub_after(run, node, 0)?;
    scrub_after(run, node, interval)?;
    let round = scrub_after(run, node, interval)?;
    let disk = run.disk(node);
    let matters = |file: &&DiskPath| !is_set_aside(file) && disk.durable_end(file) > 0;
    let skipped = disk.files().filter(matters).find(|file| !round.contains_key(file));
    require(skipped.is_none(), "scrub-skips", || format!("n{node} does not scrub {skipped:?}"))?;
    let early = scrub_after(run, node, interval - 1)?;
    require(early.is_empty(), "scrub-early", || format!("n{node} reads {early:?} at rest"))?;
    let kind = run.drill.pick(&[FileKind::Log, FileKind::Store]);
    let keys = run.member(node).store().segments().first().map(|it| files::keys_file(it.id));
    let mut places = files::places(run.disk(node), kind);
    places.retain(|place| kind == FileKind::Log || Some(&place.file) == keys.as_ref());
    if let Some(place) = places.first() {
        run.rot(node, place);
        let scrubs = run.member(node).health().scrubs;
        let reads = scrub_after(run, node, 1)?;
        // A round over the log ends with a look at each snapshot.
        let looks = |reads: &Reads| reads.get(directory(FileKind::Snapshot)).copied().unwrap_or(0);
        let repeats = match kind {
            FileKind::Log => looks(&reads) >= 2 * looks(&round),
            _ => run.member(node).health().scrubs >= scrubs + 2,
        };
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
