//! The end of an episode: the members agree, their disks are sound and tidy, and they do nothing.

use std::collections::BTreeSet;

use quorate_drill_kit::Checked;
use quorate_drill_kit::verdict::{breach, failed, require, same};
use quorate_member::{Member, Recovery, Time, Timer};
use quorate_mvcc::{Opened, SegmentId};
use quorate_oracle::disk_layout::{directory, rot_to_repair};
use quorate_vfs::{MemDisk, ReadDisk};
use quorate_world::FileKind;

use super::counted_reads::{self, Reads};
use super::files;
use super::monitored_cluster::MonitoredCluster;
use crate::harness::{Delivery, Judged};

/// etcd keeps five.
const MAX_SNAPSHOTS: usize = 8;
/// One upkeep may decide on work that only the next one begins.
const QUIET_UPKEEPS: u64 = 2;

/// Ends all disturbances, and waits until the cluster is at rest.
pub(super) fn reach(run: &mut MonitoredCluster<'_>) -> Checked {
    run.cluster.network = Box::new(|_| Delivery::Deliver);
    run.is_under_load = false;
    run.echo = None;
    run.settle()?;
    run.elect()?;
    run.active_at = run.cluster.now;
    let nodes = 0..run.cluster.nodes.len();
    let unfinished = |run: &MonitoredCluster<'_>| {
        nodes.clone().find_map(|node| Some((node, unfinished_work(run, node)?)))
    };
    let rests = run.wait(run.eventually(), "end-of-the-writing", &|run| {
        run.cluster.now >= run.active_at + QUIET_UPKEEPS * run.cluster.intervals.upkeep
            && unfinished(run).is_none()
    });
    run.cluster.nodes.iter().try_for_each(|node| same("halt", &node.halted, &None))?;
    rests.map_err(|other| {
        let explain = |(node, case)| breach(case, format!("n{node} does not come to rest: {case}"));
        unfinished(run).map_or(other, explain)
    })
}

/// Reaches the rest, and demands that a member's repairs are right and would survive a restart.
pub(super) fn reach_and_verify(run: &mut MonitoredCluster<'_>, node: usize) -> Checked {
    reach(run)?;
    let mut reads = Reads::new();
    run.cluster.with_member(node, |member, _| member.set_scrub_interval(None));
    counted_reads::upkeep(run, node, &mut reads)?;
    require(reads.is_empty(), "reads-at-rest", || format!("n{node} reads at rest\n{reads:?}"))?;
    let hash = |node| run.member(node).store().reader(run.disk(node)).hash_kv(None);
    same("history", hash((node + 1) % run.cluster.nodes.len()), Ok(hash(node).map_err(failed)?))?;
    let mut copy = run.disk(node).clone();
    copy.power_loss(|_| false);
    let (_, report) =
        Member::start(run.config(node).clone(), &mut copy, Time(0)).map_err(failed)?;
    let Recovery { entries, snapshot, .. } = report;
    let store = Opened { read_bytes: report.store.read_bytes, ..Opened::default() };
    same("start-after-repair", report, Recovery { entries, snapshot, store, ..Recovery::default() })
}

fn unfinished_work(run: &MonitoredCluster<'_>, node: usize) -> Option<&'static str> {
    let member = run.member(node);
    let state = &run.cluster.nodes[node];
    let health = member.health();
    let conditions = [
        (member.applied() < run.member(run.leader()).view().log.last_index(), "behind"),
        (member.view().abstains || !member.is_caught_up(), "not-caught-up"),
        (member.is_receiving_snapshot(), "receiving"),
        (member.damage().next().is_some(), "damage-known"),
        (health.logs_damaged != health.logs_renewed, "log-not-renewed"),
        (member.store().is_at_work() || state.timers.contains_key(&Timer::Compaction), "working"),
        (rot_to_repair(member, &state.disk).next().is_some(), "rot-left"),
    ];
    let found = conditions.into_iter().find_map(|(holds, case)| holds.then_some(case));
    found.or_else(|| wasted_space(member, &state.disk, state.config.store.segment_bytes.into()))
}

/// A member keeps its store and a few snapshots, which may at most triple the space that it takes.
fn wasted_space(member: &Member, disk: &MemDisk, segment_bytes: u64) -> Option<&'static str> {
    let snapshots = files::snapshots(disk);
    let named = snapshots.iter().flat_map(|(_, manifest)| &manifest.segments);
    let named = BTreeSet::from_iter(named.map(|info| info.id));
    let own = BTreeSet::from_iter(member.store().segments().iter().map(|segment| segment.id));
    let mut obsolete_bytes = 0;
    for file in disk.files().filter(|file| file.is_in(directory(FileKind::Store))) {
        match SegmentId::of_file(file.name()) {
            Some(id) if own.contains(&id) => {}
            Some(id) if named.contains(&id) => obsolete_bytes += disk.len(file).unwrap_or(0),
            _ => return Some("needless-file"),
        }
    }
    let is_crowded = obsolete_bytes > 2 * member.store().file_bytes() + segment_bytes;
    (snapshots.len() > MAX_SNAPSHOTS || is_crowded).then_some("space-not-freed")
}
