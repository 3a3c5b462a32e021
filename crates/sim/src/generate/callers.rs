//! Generates the callers of a schedule, and the budgets that they meet.

use crate::engine::quantity::Within;
use crate::engine::{Nanos, NodeId, Stream};
use crate::generate::{Draw, is_present};
use crate::scenario::Spec;
use crate::schedule::{Asks, BudgetPlan, CallerPlan, PlannedCall, ROOT, Schedule};

/// The number of calls that each caller has before it begins again.
const CALLS: u32 = 7;
const MAX_COPIES: u64 = 6;
/// Long enough for an eviction.
const UNREAD: Within<Nanos> = Within::new(Nanos::from_millis(20), Nanos::from_millis(2_000));
const MIN_TIMEOUT: Nanos = Nanos::from_millis(1);
/// From less than one answer to a few dozen.
const ANSWER_BYTES: Within<u32> = Within::new(256, 16 << 10);
const MAX_ALLOWANCE_BYTES: u64 = 512;
const MAX_WAITING_LOGINS: u64 = 4;

/// Draws into a schedule that has its users.
pub(super) fn draw(spec: &Spec, draw: Draw, schedule: &mut Schedule) {
    let present = is_present(spec, &mut draw.stream("callers", 0, 0));
    let Some(callers) = spec.callers.as_ref().filter(|_| present) else { return };
    let mut users = vec![None, Some(ROOT.to_owned()), Some(ROOT.to_owned())];
    users.extend(schedule.clients.iter().take(2).map(|client| client.user.clone()));
    let has_users = schedule.clients.iter().any(|client| client.user.is_some());
    let cluster = &schedule.cluster;
    let call = |stream: &mut Stream| {
        let asks = *callers.asks.draw(stream);
        let copies = 1 + stream.below(MAX_COPIES) as u32;
        let unread = UNREAD.draw_magnitude(stream);
        // Most calls get the time to wait for a leader, and then for their request.
        let longest = cluster.request_timeout * 3;
        let haste = Within::new(MIN_TIMEOUT.min(longest), longest).draw_magnitude(stream);
        PlannedCall {
            think: callers.think.draw(stream),
            member: NodeId(stream.below(u64::from(cluster.member_nodes())) as u32),
            asks,
            copies: if matches!(asks, Asks::List | Asks::Login) { copies } else { 1 },
            needs_leader: stream.below(4) == 0,
            patience: if stream.below(4) == 0 { haste } else { longest },
            unread: if asks == Asks::List { unread } else { Nanos::ZERO },
        }
    };
    let plan = |caller: u32| {
        let stream = &mut draw.stream("caller", u64::from(caller), 0);
        CallerPlan {
            user: users[stream.below(users.len() as u64) as usize].clone().filter(|_| has_users),
            reconnects: stream.chance(callers.reconnect.0),
            calls: (0..CALLS).map(|_| call(stream)).collect(),
        }
    };
    let count = callers.count.draw(&mut draw.stream("callers-count", 0, 0));
    schedule.callers = (0..count).map(plan).collect();
    let stream = &mut draw.stream("budgets", 0, 0);
    schedule.budgets = stream.chance(callers.tiny_budgets.0).then(|| BudgetPlan {
        answer_bytes: ANSWER_BYTES.draw_magnitude(stream).into(),
        allowance_bytes: stream.below(MAX_ALLOWANCE_BYTES + 1),
        waiting_logins: 1 + stream.below(MAX_WAITING_LOGINS) as u32,
    });
}
