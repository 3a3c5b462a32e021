//! Draws the faults that strike a cluster once it has come to rest.

use super::Draw;
use crate::engine::{Fault, FileKind, Nanos, NodeId, Stream};
use crate::scenario::Spec;
use crate::schedule::Schedule;

/// The limit on faults that strike a cluster at rest, and the share that hits the same member.
const MAX_FAULTS_AT_REST: u64 = 4;
const SAME_VICTIM_SHARE: u32 = 800_000;
/// The share of runs in which disks may rot at rest, whatever faults there were.
const ROT_AT_REST_SHARE: u32 = 250_000;
/// The share of runs in which members lose power together, and come back with damaged logs. Faults
/// that are drawn one by one would hardly ever leave a quorum in doubt.
const DAMAGED_LOGS_SHARE: u32 = 300_000;
/// Of those, the share in which one log loses its last batch with its seal.
const LOST_END_SHARE: u32 = 400_000;
const MAX_HOLES_IN_A_LOG: u64 = 3;
const MAX_DOWNTIME_MS: u64 = 300;

/// Draws the faults that strike the cluster at rest: repeats of earlier ones, mostly at one member.
pub(super) fn draw(spec: &Spec, draw: Draw, schedule: &Schedule) -> Vec<Fault> {
    let mut stream = draw.stream("at-rest", 0, 0);
    let is_wanted = stream.chance(spec.phases.at_rest.0) && schedule.phases.quiet;
    let mut of_holes = draw.stream("holes-at-rest", 0, 0);
    if is_wanted && schedule.cluster.members > 1 && of_holes.chance(spec.phases.holes.0) {
        return holes_in_all_logs(&mut of_holes, schedule.cluster.members);
    }
    let mut of_logs = draw.stream("logs-at-rest", 0, 0);
    if is_wanted && schedule.cluster.members > 1 && of_logs.chance(DAMAGED_LOGS_SHARE) {
        return damaged_logs(&mut of_logs, schedule.cluster.members);
    }
    let victim = NodeId(stream.below(u64::from(schedule.cluster.members)) as u32);
    let had = schedule.faults.iter().map(|scheduled| scheduled.fault.clone());
    let mut possible: Vec<Fault> = had.filter(Fault::strikes_at_rest).collect();
    if stream.chance(ROT_AT_REST_SHARE) {
        let files =
            *stream.pick(&[FileKind::Log, FileKind::LogEnd, FileKind::Store, FileKind::Snapshot]);
        let down_for = Nanos::from_millis(1 + stream.below(MAX_DOWNTIME_MS));
        possible.extend([
            Fault::BitRot { node: victim, files, bits: 1 + stream.below(3) as u32 },
            Fault::MisdirectedRead { node: victim, files: FileKind::Snapshot },
            Fault::Crash { node: victim, down_for },
        ]);
    }
    if !is_wanted || possible.is_empty() {
        return Vec::new();
    }
    let count = 1 + stream.below(MAX_FAULTS_AT_REST);
    let mut strikes: Vec<Fault> = (0..count).map(|_| stream.pick(&possible).clone()).collect();
    for fault in &mut strikes {
        if let ([node], true) = (&mut fault.nodes_mut()[..], stream.chance(SAME_VICTIM_SHARE)) {
            **node = victim;
        }
    }
    // Restarts come last, since a member meets rot and misdirected reads when it starts.
    strikes.sort_by_key(|fault| fault.duration().is_some());
    strikes
}

/// A loss of power, after which one log has lost its end, or all logs but one are damaged.
fn damaged_logs(stream: &mut Stream, members: u32) -> Vec<Fault> {
    let chosen = NodeId(stream.below(u64::from(members)) as u32);
    let others = (0..members).map(NodeId).filter(|node| *node != chosen);
    // Two bits, since a checksum corrects one.
    let rot = |node, files| Fault::BitRot { node, files, bits: 2 };
    let (mut nodes, damage) = if stream.chance(LOST_END_SHARE) {
        let of_seal = Fault::BitRot { node: chosen, files: FileKind::LogSeal, bits: 1 };
        (vec![chosen], vec![rot(chosen, FileKind::LogEnd), of_seal])
    } else {
        let files = [FileKind::Log, FileKind::LogEnd];
        (others.clone().collect(), others.map(|node| rot(node, *stream.pick(&files))).collect())
    };
    if stream.chance(500_000) {
        nodes = (0..members).map(NodeId).collect();
    }
    let down_for = Nanos::from_millis(1 + stream.below(MAX_DOWNTIME_MS));
    [vec![Fault::PowerLoss { nodes, down_for }], damage].concat()
}

/// A loss of power, after which no log is whole, as far as the fault model allows that.
fn holes_in_all_logs(stream: &mut Stream, members: u32) -> Vec<Fault> {
    let nodes = Vec::from_iter((0..members).map(NodeId));
    let down_for = Nanos::from_millis(1 + stream.below(MAX_DOWNTIME_MS));
    let mut faults = vec![Fault::PowerLoss { nodes: nodes.clone(), down_for }];
    for node in nodes {
        let holes = 1 + stream.below(MAX_HOLES_IN_A_LOG);
        faults.extend((0..holes).map(|_| Fault::BitRot { node, files: FileKind::Log, bits: 2 }));
    }
    faults
}
