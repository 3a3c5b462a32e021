//! What has come of an intervention.

use quorate_engine::campaign::Outcome;
use quorate_history::{ClientId, EventKind, Step};
use quorate_page::Wording;
use quorate_sim::schedule::{Intervention, Steered};

/// The answer to a request, or why the intervention of this index has changed nothing.
pub(super) fn of(schedule: &Steered, index: usize, outcome: &Outcome) -> Option<String> {
    let Steered { interventions, plan } = schedule;
    let own = &interventions[index];
    let events = outcome.history.as_ref()?.events().iter();
    match own {
        Intervention::Fault(_) => {
            // The run injects them in the order of time, after the planned ones.
            let is_earlier = |(at, it): &(usize, &Intervention)| {
                matches!(it, Intervention::Fault(_)) && (it.at(), *at) < (own.at(), index)
            };
            let earlier = interventions.iter().enumerate().filter(is_earlier).count();
            let took_effect = outcome.took_effect.get(plan.faults.len() + earlier)?;
            (!took_effect).then(|| "no effect".to_owned())
        }
        Intervention::Request(_) => {
            // Their clients come after the planned ones, and after a prober for each member.
            let is_request = |it: &&Intervention| matches!(it, Intervention::Request(_));
            let earlier = interventions[..index].iter().filter(is_request).count();
            let own = plan.clients.len() + plan.cluster.member_nodes() as usize + earlier;
            events.rev().find_map(|event| match &event.kind {
                EventKind::Operation { client, step, .. } if *client == ClientId(own as u64) => {
                    Some(match step {
                        Step::Ok(answer) => Wording::Plain.answer(answer),
                        Step::Fail(error) | Step::Info(error) => error.to_string(),
                        Step::Invoke(_) | Step::Watch(_) => "no answer".to_owned(),
                    })
                }
                _ => None,
            })
        }
        Intervention::Change(change) => {
            let later = events.filter(|event| event.time.0 >= own.at().as_nanos());
            let mut ends = later.filter_map(|event| match &event.kind {
                EventKind::Fault(fault) if fault["outcome"] != "begins" => Some(fault),
                _ => None,
            });
            let end = ends.find(|fault| fault["action"] == change.action.to_string())?;
            Some(end["reason"].as_str().map_or("done".to_owned(), |why| format!("skipped: {why}")))
        }
        _ => None,
    }
}
