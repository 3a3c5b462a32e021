//! Generates the lockers of a schedule, and their turns.

use crate::engine::{Nanos, NodeId, Stream};
use crate::generate::{Draw, is_present};
use crate::scenario::Spec;
use crate::schedule::{Ending, LockerPlan, Schedule, ServicePlan, Turn, Wants};

/// The number of locks. There are few, so that lockers compete for them.
const NAMES: u64 = 2;
/// The number of turns that each locker has before it begins again.
const TURNS: u32 = 5;
/// The share of lockers that do not wait for answers that take longer than usual.
const HASTY_SHARE: u32 = 300_000;
const MAX_WRITES: u64 = 3;
const MAX_PACE: Nanos = Nanos::from_millis(60);
const MAX_ACQUIRE_TIMEOUT: Nanos = Nanos::from_millis(900);

/// Draws the lockers. There are none where a lease may end early.
pub(super) fn draw(spec: &Spec, draw: Draw, schedule: &Schedule) -> Vec<LockerPlan> {
    let present = is_present(spec, &mut draw.stream("lockers", 0, 0));
    let lockers = spec.lockers.as_ref().filter(|_| present && schedule.drift_bound().is_some());
    let Some(lockers) = lockers else { return Vec::new() };
    let nodes = schedule.cluster.member_nodes();
    let count = lockers.count.draw(&mut draw.stream("lockers-count", 0, 0));
    let plan = |locker: u32| {
        let mut stream = draw.stream("locker", u64::from(locker), 0);
        let session = stream.below(3) == 0;
        let begins_by = spec.phases.fault_time.as_nanos() / 4;
        let service = {
            let stream = &mut draw.stream("lock-service", u64::from(locker), 0);
            stream.chance(lockers.service.0).then(|| ServicePlan {
                unnoticed: lockers.unnoticed.draw(stream) * stream.below(2),
                needs_leader: stream.below(3) == 0,
            })
        };
        LockerPlan {
            begin_at: Nanos::from_nanos(stream.below(begins_by + 1)),
            member: NodeId(stream.below(u64::from(nodes)) as u32),
            // At least two lockers want the same lock.
            name: stream.below(NAMES) as u32 * u32::from(locker >= 2),
            ttl: lockers.ttl.draw(&mut stream),
            session,
            haste: haste(schedule, &mut draw.stream("haste", u64::from(locker), 0)),
            service,
            turns: (0..TURNS)
                .map(|_| turn(&mut stream))
                .map(|turn| with_session(session && service.is_none(), turn))
                .collect(),
        }
    };
    (0..count).map(plan).collect()
}

/// Draws a hasty locker's request timeout, which mostly suffices for an immediate answer.
fn haste(schedule: &Schedule, stream: &mut Stream) -> Option<Nanos> {
    let is_hasty = stream.chance(HASTY_SHARE);
    let round_trip = crate::generate::round_trip(schedule);
    let most = schedule.cluster.client_timeout.min(round_trip * 16);
    let haste = stream.between(round_trip.min(most), most);
    is_hasty.then_some(haste)
}

/// A locker with a session that sends its own requests campaigns in every turn, and waits until it is elected.
fn with_session(session: bool, turn: Turn) -> Turn {
    let wants = if session { Wants::Lead } else { turn.wants };
    let patience = if session { Nanos::ZERO } else { turn.patience };
    Turn { wants, patience, ..turn }
}

/// Draws a turn. Every kind takes the same number of draws.
fn turn(stream: &mut Stream) -> Turn {
    let wants = match stream.below(8) {
        0 => Wants::Observe,
        1 | 2 => Wants::Lead,
        _ => Wants::Lock,
    };
    let (is_patient, patience) =
        (stream.below(4) > 0, stream.between(Nanos::ZERO, MAX_ACQUIRE_TIMEOUT));
    Turn {
        wants,
        patience: if is_patient && wants != Wants::Observe { Nanos::ZERO } else { patience },
        writes: stream.below(MAX_WRITES + 1) as u32,
        pace: stream.between(Nanos::ZERO, MAX_PACE),
        ends: match stream.below(7) {
            0 => Ending::Die,
            1 => Ending::Sleep,
            2 => Ending::AskAgain,
            _ => Ending::Release,
        },
    }
}
