//! Where in a trace a failure shows, and what it is about.

use quorate_history::{OperationId, Step};

use super::causal_links::CausalLinks;
use crate::Finding;
use crate::trace::Entity;

/// A failure is about the requests of at most this many of its operations. A long cycle of
/// transactions would otherwise be about every key.
pub(super) const MAX_OPERATIONS: usize = 4;

/// The number of events up to the one in which the failure shows.
pub(crate) fn end(links: &CausalLinks<'_>, finding: &Finding) -> usize {
    let shown = steps_of(links, finding).map(|(position, ..)| position + 1).max();
    let at = finding.at.unwrap_or(u64::MAX);
    shown.unwrap_or_else(|| links.events.partition_point(|event| event.time <= at))
}

/// The steps of clients in which the finding's operations had an event. A watch goes on after its
/// wrong notification, so its later ones are left out.
pub(crate) fn steps_of<'a>(
    links: &'a CausalLinks<'a>,
    finding: &'a Finding,
) -> impl Iterator<Item = (usize, OperationId, &'a Step)> {
    let until = finding.valid_until.or(finding.at).unwrap_or(u64::MAX);
    let all =
        links.observed.iter().flat_map(|(at, all)| all.iter().map(|(id, step)| (*at, *id, *step)));
    all.filter(move |(at, id, step)| {
        let is_late = matches!(step, Step::Watch(_)) && links.events[*at].time > until;
        finding.operations.contains(id) && !is_late
    })
}

/// What a failure is about. A trace that quorate has judged says so. Of any other failure there are
/// only the words of whoever has found it.
pub(super) fn entities_of(finding: &Finding, links: &CausalLinks<'_>) -> Vec<Entity> {
    let Some(last) = links.events.iter().rfind(|event| !event.failure.is_empty()) else {
        return finding.sentences.iter().take(1).map(Entity::text).collect();
    };
    let mut about = last.failure.clone();
    let requests = finding.operations.iter().filter_map(|id| links.requests.get(id));
    about.extend(requests.take(MAX_OPERATIONS).flat_map(Entity::of_operation));
    for (id, step) in links.observed.values().flatten() {
        if let Step::Ok(answer) = step
            && finding.wrong == Some(*id)
        {
            about.extend(Entity::of_operation(answer));
        }
    }
    about
}
