//! Draws the [holds](crate::schedule::holds) of a run, and the requests and faults that are
//! aimed at them.

use super::{Draw, kv};
use crate::engine::{Fault, FileKind, Nanos, NodeId, ScheduledFault, Stream, Trigger, WorldTime};
use crate::scenario::{Spec, Within};
use crate::schedule::Schedule;
use crate::schedule::holds::{End, HELD, Policy, STATES};

/// A run has up to so many holds for each state. Most states come only in some runs.
const MAX_HOLDS: u64 = 2;
const COMMON_STATE_SHARE: u32 = 250_000;
const SLOWED_SHARE: u32 = 600_000;
/// The share of the holds of messages that lose them, so that the member has to ask again.
const LOSING_SHARE: u32 = 300_000;
/// A hold lasts for so many tenths of an election timeout.
const HOLD_TENTHS: Within<u32> = Within::new(2, 40);
/// It takes at most one part in this many of the time of faults, so that clients do not starve.
const MAX_HOLD_SHARE: u64 = 8;
const AIMED_CLIENTS: u32 = 3;
const MAX_AIMED_FAULTS: u64 = 4;
const AIMED_JUMP_SHARE: u32 = 250_000;
/// The steps of held members that an aimed fault lets pass.
const AIMED_FAULT_STEPS: Within<u32> = Within::new(1, 60);
/// Where stores rot, a held member's does so in bursts of so many faults.
const ROT_BURST: Within<u32> = Within::new(3, 12);
const MAX_ROT_BURSTS: u64 = 3;
/// A member waits for four election timeouts before it gives a repair up.
const REPAIR_FACTOR: u64 = 4;

pub(super) fn draw(spec: &Spec, draw: Draw, schedule: &mut Schedule) {
    let stream = &mut draw.stream("holds", 0, 0);
    if !spec.holds.as_ref().is_some_and(|holds| stream.chance(holds.share.0)) {
        return;
    }
    let (nodes, span) = (schedule.cluster.member_nodes(), schedule.phases.heal_at.as_nanos());
    aim_faults(schedule, stream);
    for ((state, end, policy), number) in STATES.into_iter().zip(0..) {
        let stream = &mut draw.stream("holds", 1, number);
        let count = match policy {
            Policy::Common => u64::from(stream.chance(COMMON_STATE_SHARE)),
            Policy::Repair => MAX_HOLDS,
            Policy::Usual | Policy::Slowed => stream.below(MAX_HOLDS + 1),
        };
        if policy == Policy::Slowed && stream.chance(SLOWED_SHARE) {
            let (to, lasts) = ((0..nodes).map(NodeId).collect(), Nanos::from_nanos(span / 2));
            let slow = Fault::Intercept { messages: end.name().into(), to, holds: true, lasts };
            schedule.faults.push(waiting(state, 1, slow, span, stream));
            continue;
        }
        for _ in 0..count {
            let (hold, times) = (hold(end, policy, schedule, stream), stream.below(4).max(1));
            schedule.faults.push(waiting(state, times as u32, hold, span, stream));
        }
    }
    schedule.faults.sort_by_key(|fault| fault.at);
    let first = schedule.clients.len() as u32;
    let has_leases =
        spec.holders.is_some() && schedule.drift_bound().is_some() && stream.below(3) > 0;
    schedule.clients.extend(
        (first..first + AIMED_CLIENTS).map(|it| kv::aimed(spec, draw, (nodes, has_leases), it)),
    );
}

fn hold(end: End, policy: Policy, schedule: &Schedule, stream: &mut Stream) -> Fault {
    let Schedule { cluster, phases, .. } = schedule;
    let factor = if policy == Policy::Repair { REPAIR_FACTOR } else { 1 };
    let lasts =
        cluster.election_timeout.as_nanos() / 10 * u64::from(HOLD_TENTHS.draw_magnitude(stream));
    let lasts = Nanos::from_nanos(lasts.min(phases.heal_at.as_nanos() / MAX_HOLD_SHARE)) * factor;
    let to = (0..if let End::Sends(_) = end { cluster.member_nodes() } else { 1 }).map(NodeId);
    let is_lost = matches!(end, End::Gets(_) | End::Sends(_)) && stream.chance(LOSING_SHARE);
    Fault::Intercept { messages: end.name().into(), to: to.collect(), holds: !is_lost, lasts }
}

/// Adds copies of the run's faults that strike a held member.
fn aim_faults(schedule: &mut Schedule, stream: &mut Stream) {
    let (nodes, span) = (schedule.cluster.member_nodes(), schedule.phases.heal_at.as_nanos());
    // The bounds on clocks and on the delays of links are sums for each node, so those stay put.
    let may_be_aimed = |fault: &&Fault| {
        let is_summed = matches!(
            fault,
            Fault::ClockJump { .. } | Fault::ClockDrift { .. } | Fault::SlowLink { .. }
        );
        !is_summed && fault.nodes().first().is_some_and(|node| node.0 < nodes)
    };
    let faults = schedule.faults.iter().map(|it| &it.fault);
    let faults = Vec::from_iter(faults.filter(may_be_aimed).cloned());
    for _ in 0..stream.below(MAX_AIMED_FAULTS + 1).min(faults.len() as u64) {
        let (fault, times) =
            (stream.pick(&faults).clone(), AIMED_FAULT_STEPS.draw_magnitude(stream));
        schedule.faults.push(waiting(HELD, times, fault, span, stream));
    }
    // A jump is over at once, and would hardly meet a hold by chance. Moving it keeps the sum.
    for scheduled in &mut schedule.faults {
        if matches!(scheduled.fault, Fault::ClockJump { .. }) && stream.chance(AIMED_JUMP_SHARE) {
            let times = AIMED_FAULT_STEPS.draw_magnitude(stream);
            *scheduled = waiting(HELD, times, scheduled.fault.clone(), span, stream);
        }
    }
    // Single flips mostly hit bytes that nobody reads before the scrubber has had them repaired.
    let rots = |fault: &&Fault| matches!(fault, Fault::BitRot { files: FileKind::Store, .. });
    if let Some(rot) = faults.iter().find(rots) {
        for _ in 0..=stream.below(MAX_ROT_BURSTS) {
            let burst =
                waiting(HELD, AIMED_FAULT_STEPS.draw_magnitude(stream), rot.clone(), span, stream);
            schedule.faults.extend(vec![burst; ROT_BURST.draw(stream) as usize]);
        }
    }
}

/// A fault that waits for a moment, from a time within `span` on. Some wait from the beginning, and
/// so also find a state that comes only once.
fn waiting(
    moment: &str,
    times: u32,
    fault: Fault,
    span: u64,
    stream: &mut Stream,
) -> ScheduledFault {
    let at = WorldTime::from_nanos(stream.below(span + 1).saturating_sub(span / 4));
    ScheduledFault { at, on: Some(Trigger { moment: moment.to_owned(), times }), fault }
}
