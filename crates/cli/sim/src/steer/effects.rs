//! What has come of an intervention.

use quorate_engine::campaign::Outcome;
use quorate_history::{ClientId, EventKind, Step};
use quorate_page::Wording;
use quorate_page::trace::Kind;
use quorate_sim::schedule::{Intervention, PlannedChange, Steered};
use serde::Serialize;

#[derive(Serialize)]
pub(super) struct Effect {
    /// When it has shown, in nanoseconds.
    at: u64,
    text: String,
}

/// The time of the last step of a run that has failed.
pub(super) fn failed_at(outcome: &Outcome) -> Option<u64> {
    outcome.failure.as_ref().map(|_| outcome.lived.as_nanos())
}

/// The answer to a request, the end of a change, or that the intervention has changed nothing.
pub(super) fn of(schedule: &Steered, index: usize, outcome: &Outcome) -> Option<Effect> {
    let Steered { interventions, plan } = schedule;
    let own = &interventions[index];
    let since = own.at().as_nanos();
    let events = outcome.history.as_ref()?.events().iter();
    let no_effect = || Effect { at: since, text: "no effect".to_owned() };
    match own {
        _ if failed_at(outcome).is_some_and(|end| end < since) => Some(no_effect()),
        Intervention::Fault(_) => {
            // The run injects them in the order of time, after the planned ones.
            let is_earlier = |(at, it): &(usize, &Intervention)| {
                matches!(it, Intervention::Fault(_)) && (it.at(), *at) < (own.at(), index)
            };
            let earlier = interventions.iter().enumerate().filter(is_earlier).count();
            let took_effect = outcome.took_effect.get(plan.faults.len() + earlier)?;
            (!took_effect).then(no_effect)
        }
        Intervention::Drop { from, to, number, .. } => {
            let is_dropped = outcome.trace.iter().any(|event| {
                matches!(event.kind, Kind::Dropped { from: sender, to: receiver, number: its, .. }
                    if (sender, receiver, its) == (from.0, to.0, *number))
            });
            (!is_dropped).then(no_effect)
        }
        Intervention::Request(_) => {
            // Their clients come after the planned ones, and after a prober for each member.
            let has_client = |it: &&Intervention| {
                matches!(it, Intervention::Request(_) | Intervention::Proposal { .. })
            };
            let earlier = interventions[..index].iter().filter(has_client).count();
            let own = plan.clients.len() + plan.cluster.member_nodes() as usize + earlier;
            events.rev().find_map(|event| match &event.kind {
                EventKind::Operation { client, step, .. } if *client == ClientId(own as u64) => {
                    Some(Effect { at: event.time.0, text: answer(step) })
                }
                _ => None,
            })
        }
        Intervention::Change(change) => {
            let action = change.action.in_words();
            let mut ends = events.filter_map(|event| match &event.kind {
                EventKind::Fault(it) if it["action"] == action && it["outcome"] != "begins" => {
                    Some((event.time.0, it["reason"].as_str()))
                }
                _ => None,
            });
            let (at, reason) = ends.nth(earlier_repeats(schedule, index, change))?;
            Some(Effect { at, text: reason.map_or("done".into(), |why| format!("skipped: {why}")) })
        }
        _ => None,
    }
}

/// How often the operator makes the same change before the intervention with this index.
fn earlier_repeats(schedule: &Steered, index: usize, own: &PlannedChange) -> usize {
    let planned = schedule.plan.operator.operations.iter();
    let planned = planned.filter(|it| it.not_before <= own.not_before);
    let steered = schedule.interventions.iter().enumerate().filter_map(|(at, it)| match it {
        Intervention::Change(it) if (it.not_before, at) < (own.not_before, index) => Some(it),
        _ => None,
    });
    planned.chain(steered).filter(|it| it.action == own.action).count()
}

fn answer(last: &Step) -> String {
    match last {
        Step::Ok(answer) => Wording::Plain.answer(answer),
        Step::Fail(error) | Step::Info(error) => error.to_string(),
        Step::Invoke(_) | Step::Watch(_) => "no answer".to_owned(),
    }
}
