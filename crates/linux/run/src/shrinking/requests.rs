//! Narrows the triggers that wait for requests.

use quorate_engine::WorldTime;

use super::attempts::Attempts;
use crate::plan::FaultTrigger;

/// Each costs a run of the plan's whole length.
const MAX_TRIED_ALONE: usize = 4;

/// Comes before the plan is cut short, since a request comes at another time without the other
/// faults.
pub(super) fn reduce(attempts: &mut Attempts<'_>) {
    pin(attempts);
    let triggers = attempts.best().triggers.clone();
    let mut first = triggers.into_iter().filter(|it| it.request.is_some()).take(MAX_TRIED_ALONE);
    if first.any(|trigger| attempt_alone(attempts, trigger)) {
        pin(attempts);
    }
}

/// Lets each name the request that it has found, and drops those that have found none. The run stays
/// the same.
fn pin(attempts: &mut Attempts<'_>) {
    let mut plan = attempts.best().clone();
    let pinned = Vec::from_iter(attempts.fired_triggers().filter_map(|(at, fired)| {
        let listed = plan.triggers.get(fired.number)?.clone();
        Some(FaultTrigger { at, request: Some(fired.point.filter()), times: 1, ..listed })
    }));
    plan.triggers.retain(|it| it.request.is_none());
    plan.triggers.extend(pinned);
    plan.triggers.sort_by_key(|it| it.at);
    attempts.attempt(plan);
}

fn attempt_alone(attempts: &mut Attempts<'_>, trigger: FaultTrigger) -> bool {
    attempts.attempt_with(|plan| {
        plan.world.faults.clear();
        plan.actions.clear();
        plan.set_stalls(Vec::new());
        // A later branch would drop the trigger if that still waited.
        plan.branches.retain(|it| it.at == WorldTime::ZERO);
        plan.triggers = vec![FaultTrigger { at: WorldTime::ZERO, ..trigger }];
    })
}
