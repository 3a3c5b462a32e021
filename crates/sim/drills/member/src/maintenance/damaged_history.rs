//! A hash or a backup that meets a rotten record waits for its repair from a peer, and then ends as
//! it does at that peer.

use quorate_drill_kit::verdict::{require, same};
use quorate_drill_kit::{Checked, Drill};
use quorate_member::{Request, ResponseBody};
use quorate_mvcc::Change;

use crate::harness::{Cluster, check_outputs, put};

const STEPS: u32 = 6;
/// A snapshot makes the store's records durable, so that they can rot.
const SNAPSHOT_EVERY: u64 = 3;
/// Far more than the records of a drill, and the ticks of a repair.
const MAX_BACKUP_READS: u32 = 100;

pub(super) fn run(drill: &mut Drill) -> Checked {
    let budget = drill.pick(&[1, 1 << 20]);
    let mut cluster = Cluster::with_leader(2, &|config| {
        config.snapshot_every = SNAPSHOT_EVERY;
        config.store.cache_bytes = 0;
        config.upkeep_bytes = budget;
    });
    for node in cluster.running() {
        cluster.with_member(node, |member, _| member.set_scrub_interval(None));
    }
    while drill.next_step(STEPS) {
        for _ in 0..SNAPSHOT_EVERY {
            let request = put(drill.pick(&["a", "b"]), "value");
            same("refusal", cluster.call(0, request).err(), None)?;
        }
        let nodes = drill.pick(&[[0, 1], [1, 0]]);
        let repaired = cluster.member(nodes[0]).health().repaired;
        rot(&mut cluster, nodes[0], drill);
        if drill.one_in(2) {
            let [found, expected] = nodes.map(|node| back_up(&mut cluster, node, budget));
            same("backup-after-repair", found, expected)?;
        } else {
            let request = drill.pick(&[Request::Hash, Request::HashKv(None)]);
            let [found, expected] = nodes.map(|node| hash(&mut cluster, node, request.clone()));
            same("hash-after-repair", found, expected)?;
        }
        let health = cluster.member(nodes[0]).health();
        require(health.repaired > repaired, "repairs", || {
            "the member counts no repair".to_owned()
        })?;
        check_outputs(&mut cluster)?;
    }
    Ok(())
}

fn rot(cluster: &mut Cluster, node: usize, drill: &mut Drill) {
    drill.set_time(cluster.now);
    let disk = &mut cluster.nodes[node].disk;
    let file = disk.files().find(|file| file.name().ends_with(".data"));
    let file = file.expect("a snapshot has written the store").clone();
    let bit = drill.within(0..=8 * disk.durable_end(&file) - 1);
    drill.note(|| format!("after some puts, bit {bit} of {file} rots at n{node}"));
    disk.flip_bit(&file, bit);
}

fn hash(cluster: &mut Cluster, node: usize, request: Request) -> Option<ResponseBody> {
    let token = cluster.request(node, request);
    Some(cluster.await_reply(node, token)?.ok()?.body)
}

/// `None` if the backup fails, or does not end.
fn back_up(cluster: &mut Cluster, node: usize, budget: usize) -> Option<Vec<Change>> {
    let mut history =
        cluster.with_member(node, |member, _| member.begin_backup(None)).ok()?.history;
    let mut changes = Vec::new();
    for _ in 0..MAX_BACKUP_READS {
        let read =
            cluster.with_member(node, |it, disk| it.read_history(&mut history, budget, disk));
        let Some(part) = read.ok()? else {
            cluster.advance(cluster.intervals.upkeep);
            continue;
        };
        changes.extend(part.changes);
        if part.is_last {
            return Some(changes);
        }
    }
    None
}
