//! Recovers the requests that clients and the operator sent for a schedule's operations.
//!
//! A schedule holds an operation as it was drawn (`anything k1 k0 v0 127977208`). The request also
//! depends on the client's earlier responses, so only a run reveals it.

use std::collections::BTreeMap;
use std::sync::Arc;

use quorate_engine::{NodeId, WorldTime};
use quorate_page::long_trace::PackedEvents;

use crate::run::{Tracing, simulate_tracing};
use crate::schedule::{Intervention, PlannedChange, Schedule};

/// The last request sent for each operation; earlier ones are logins and failed attempts.
#[derive(Default)]
pub(crate) struct SentRequests {
    /// By the client and the operation's position in its plan.
    clients: BTreeMap<(usize, usize), (WorldTime, String)>,
    /// By the text of the planned change.
    operator: BTreeMap<String, String>,
}

impl SentRequests {
    pub(crate) fn of(schedule: &Schedule, interventions: &[Intervention]) -> SentRequests {
        let tracing = Tracing::Packed(PackedEvents::default());
        let run = simulate_tracing(&Arc::new(schedule.clone()), interventions, tracing);
        let mut requests = SentRequests::default();
        for event in run.iter().flat_map(|run| run.earlier_events.events_with(&run.trace)) {
            let Some(sent) = event.sent.last() else { continue };
            let (at, text) =
                (WorldTime::from_nanos(event.time), sent.text.as_deref().unwrap_or(""));
            let line = |who: &str| format!("at {at}: {who} asks {}: {text}", NodeId(sent.to));
            let number = |field| event.field(field).as_u64().map(|number| number as usize);
            if let Some(change) = event.field("operator").as_str() {
                requests.operator.insert(change.to_owned(), line("the operator"));
            } else if let Some((client, position)) = number("client").zip(number("position"))
                && client < schedule.clients.len()
            {
                requests
                    .clients
                    .insert((client, position), (at, line(&format!("client {client}"))));
            }
        }
        requests
    }

    /// A line for each operation that was sent, in the order of time.
    pub(crate) fn of_clients(&self) -> Vec<String> {
        let mut all: Vec<_> = self.clients.values().cloned().collect();
        all.sort();
        all.into_iter().map(|(_, line)| line).collect()
    }

    /// The line of one operation, if it was sent.
    pub(crate) fn of_client(&self, client: usize, position: usize) -> Option<String> {
        self.clients.get(&(client, position)).map(|(_, line)| line.clone())
    }

    /// The line of an operator's change; the planned action if it needed no request.
    pub(crate) fn of_operator(&self, change: &PlannedChange) -> String {
        let PlannedChange { not_before, action } = change;
        let planned = || format!("from {not_before} on: the operator: {}", action.in_words());
        self.operator.get(&change.to_string()).cloned().unwrap_or_else(planned)
    }
}
