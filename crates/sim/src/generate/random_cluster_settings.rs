//! Draws the cluster's sizes, think times, timeouts and floors for runs with a random world
//! (`[worlds]`). The engine draws the faults and the speeds.

use crate::Seed;
use crate::engine::Stream;
use crate::engine::nemesis::{Nemesis, SeededNemesis};
use crate::scenario::{Bytes, Choices, Ppm, Spec, Within};

const MEMBERS: [u32; 7] = [1, 2, 3, 3, 4, 5, 7];
const CLIENTS: Within<u32> = Within::new(1, 12);
const WAL_SEGMENT_SIZE: Within<Bytes> = Within::new(Bytes(4 << 10), Bytes(256 << 10));
/// The share of worlds in which a request can wait through several elections, as in etcd.
const LONG_REQUESTS_SHARE: u32 = 300_000;

/// Returns the scenario with this run's settings, and the source of the run's faults.
pub(super) fn draw_settings(mut spec: Spec, seed: Seed) -> (Spec, SeededNemesis) {
    let mut shortened = None;
    let nemesis = SeededNemesis::new(spec.nemesis(), seed, |part, stream| {
        shortened = Some(part);
        let thinking = Within::new(part, Ppm::ALL).draw_magnitude(stream);
        spec.workload.think = spec.workload.think.scaled(thinking);
        draw_sizes(&mut spec, stream);
        spec.cluster.members.all()[0]
    });
    spec.phases.fault_time = nemesis.settings().fault_time;
    for floor in [&mut spec.floors.commits, &mut spec.floors.operations] {
        // A series of faults may stall the cluster for much of the run.
        *floor /= 1 + nemesis.series();
        *floor = shortened.map_or(*floor, |part| part.of(*floor) / 10);
    }
    if shortened.is_some() {
        spec.floors.elections = spec.floors.elections.min(1);
        lengthen_timeouts(&mut spec, nemesis.settings());
    }
    (spec, nemesis)
}

/// Draws the sizes of the cluster, the workload and the log.
fn draw_sizes(spec: &mut Spec, stream: &mut Stream) {
    let members = *stream.pick(&MEMBERS);
    // A scenario with a single member keeps it: its author wants to test just that.
    if spec.cluster.members.all().iter().all(|members| *members > 1) {
        spec.cluster.members = Choices::new(vec![members]);
    }
    spec.cluster.clients = Within::exactly(CLIENTS.draw_magnitude(stream));
    spec.cluster.wal_segment = Within::exactly(WAL_SEGMENT_SIZE.draw_magnitude(stream));
    let often = Within::new(1, 200);
    let (every, keep) = (often.draw_magnitude(stream), often.draw_magnitude(stream) - 1);
    if let Some(snapshots) = &mut spec.snapshots {
        (snapshots.every, snapshots.keep) = (Within::exactly(every), Within::exactly(keep));
    }
    if stream.chance(LONG_REQUESTS_SHARE) {
        spec.cluster.request_timeout = spec.cluster.request_timeout * (2 + stream.below(4));
    }
}

/// Lengthens the timeouts on a slow network, as an operator would.
fn lengthen_timeouts(spec: &mut Spec, Nemesis { network, disk, .. }: &Nemesis) {
    let cluster = &mut spec.cluster;
    let round_trip = (network.base.most + network.jitter.most + disk.sync.most) * 2;
    cluster.heartbeat = cluster.heartbeat.max(round_trip);
    let min_timeout = cluster.heartbeat * 4;
    let timeout = &mut cluster.election_timeout;
    *timeout = Within::new(timeout.least.max(min_timeout), timeout.most.max(min_timeout * 2));
    cluster.request_timeout = cluster.request_timeout.max(min_timeout * 2);
    cluster.client_timeout = cluster.client_timeout.max(min_timeout * 3);
    if let Some(watchers) = &mut spec.watchers {
        let least = watchers.stays.least.max(cluster.client_timeout);
        watchers.stays = Within::new(least, watchers.stays.most.max(least));
    }
}
