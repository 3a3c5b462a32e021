//! Extends a run's time and step budgets by what new members need to catch up.
//!
//! Under tight limits, catching up may dominate a run. Messages sent together arrive in any order,
//! and a follower accepts only those that continue its log. So each round is sure to deliver only
//! one message, and the leader resends the others.

use crate::engine::Nanos;
use crate::schedule::Schedule;

/// The rough size of a client's log entry.
const USUAL_ENTRY_BYTES: u64 = 200;
/// A run gets one more event budget for each this many steps of catching up.
const STEPS_PER_BUDGET: u64 = 1_000_000;
/// No run gets more budgets than these, so that a storm still ends soon.
const MAX_BUDGETS: u64 = 10;

/// Adds the time in whole seconds, and the steps in whole budgets. Most schedules get neither.
pub(super) fn allow_for(schedule: &mut Schedule) {
    let Schedule { cluster, network, disk, operator, clients, phases, .. } = schedule;
    let entries = clients.iter().map(|client| client.operations.len() as u64).sum::<u64>();
    let limits = &cluster.limits;
    let at_once = (limits.bytes_per_message.min(limits.inflight_bytes) / USUAL_ENTRY_BYTES)
        .clamp(1, u64::from(limits.entries_per_message).max(1));
    let messages = entries / at_once;
    // The operator adds one newcomer after another.
    let rounds = messages.saturating_mul(operator.operations.len().max(1) as u64);

    let round_trip = (network.base + network.jitter).as_nanos() * 2;
    let round = round_trip + (disk.sync + disk.jitter).as_nanos() * 2;
    let time = Nanos::from_secs(rounds.saturating_mul(round) / 1_000_000_000);
    phases.live_within += time;

    // The follower answers each message of a round.
    let steps = rounds.saturating_mul(2 * messages.min(u64::from(limits.inflight_messages)));
    let budgets = (1 + steps / STEPS_PER_BUDGET).min(MAX_BUDGETS);
    phases.event_budget = phases.event_budget.saturating_mul(budgets);
}
