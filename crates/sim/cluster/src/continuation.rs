//! Draws faults and requests with which a run goes on from some moment, and which leave its past alone.

use quorate_engine::nemesis::{FaultKind, Nemesis};
use quorate_engine::{Nanos, NodeId, NoiseSeed, ScheduledFault, Seed, Stream, WorldTime};

use crate::schedule::{Action, ClusterPlan, Intervention, Key, PlannedOperation, Value};

/// Members are configured for the faults of their clocks and disks, so those cannot come unannounced.
const KINDS: [FaultKind; 6] = [
    FaultKind::Crash,
    FaultKind::PowerLoss,
    FaultKind::Pause,
    FaultKind::Partition,
    FaultKind::OneWay,
    FaultKind::SlowLink,
];
const MAX_FAULTS: usize = 24;
/// A rare state lasts only a round trip, so some faults strike at the very start.
const MAX_FAULTS_AT_ONCE: u64 = 3;
const REQUESTS: u32 = 24;
const KEYS: u64 = 3;
/// Above the values of a schedule's clients, and of a story.
const FIRST_VALUE: u32 = 900_000_000;

/// The interventions that `seed` draws for the time from `from` on.
pub fn draw(cluster: &ClusterPlan, from: WorldTime, lasts: Nanos, seed: Seed) -> Vec<Intervention> {
    let mut stream = Stream::new(NoiseSeed(seed.0), "continuation", from.as_nanos(), 0);
    let mut nemesis = Nemesis::swarm(cluster.election_timeout, lasts);
    (nemesis.worlds, nemesis.triggers) = (None, None);
    for kind in nemesis.faults.kinds().into_iter().filter(|kind| !KINDS.contains(kind)) {
        nemesis.faults.leave_out(kind);
    }
    let nodes = cluster.member_nodes();
    let mut faults = nemesis.draw(Seed(stream.next_u64()), nodes, 0).faults;
    faults.truncate(MAX_FAULTS);
    for _ in 0..stream.below(MAX_FAULTS_AT_ONCE + 1).min(faults.len() as u64) {
        let early = stream.below(faults.len() as u64) as usize;
        faults[early].at = WorldTime::ZERO;
    }
    let later = |fault: ScheduledFault| {
        Intervention::Fault(ScheduledFault { at: from + fault.at.since(WorldTime::ZERO), ..fault })
    };
    let requests = (0..REQUESTS).map(|number| {
        let at = from + stream.between(Nanos::ZERO, lasts);
        let key = Key(stream.below(KEYS) as u32);
        let value = Value::short(FIRST_VALUE + number);
        Intervention::Request(PlannedOperation {
            think: Nanos::from_micros(at.as_nanos().div_ceil(1_000)),
            member: NodeId(stream.below(nodes.into()) as u32),
            action: if stream.below(2) == 0 { Action::Put(key, value) } else { Action::Get(key) },
        })
    });
    let all = faults.into_iter().map(later).chain(requests);
    all.filter(|it| it.at() < from + lasts).collect()
}
