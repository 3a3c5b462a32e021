//! Words a request and its answer: `POST /charges {"order":1} → 200`.

use std::collections::{BTreeMap, BTreeSet};

use quorate_base::units::TimeUnit;

use super::causal_links::CausalLinks;
use crate::trace::{Answer, Exchange, excerpt};

const MAX_REQUEST_CHARS: usize = 160;
const MAX_ANSWER_CHARS: usize = 120;
/// An exchange stands at the time of its request. If it takes longer than this, other steps may lie
/// within it, so its text says when it ended. A round trip on a healthy network takes far less.
const SLOW_NANOS: u64 = 100_000_000;

/// The text of an exchange that began at this time.
pub(super) fn text(exchange: &Exchange, began: u64, links: &CausalLinks<'_>) -> String {
    shortened_by(excerpt, exchange, began, links)
}

/// The same with all of the request and the answer, for the page.
pub(crate) fn whole_text(exchange: &Exchange, began: u64, links: &CausalLinks<'_>) -> String {
    shortened_by(|text, _| text.to_owned(), exchange, began, links)
}

fn shortened_by(
    excerpt: fn(&str, usize) -> String,
    exchange: &Exchange,
    began: u64,
    links: &CausalLinks<'_>,
) -> String {
    let late = |step: Option<u64>| {
        let time = links.events[links.position_of(step?)?].time;
        (time.saturating_sub(began) > SLOW_NANOS).then(|| TimeUnit::SECONDS.format(time, 3))
    };
    let mut text = excerpt(&exchange.request, MAX_REQUEST_CHARS);
    text.extend(late(exchange.received_in).map(|time| format!(" (arrives at {time})")));
    let arrival =
        if exchange.received_in.is_some() { "arrives, but no answer" } else { "no answer" };
    match &exchange.answer {
        Answer::NotExpected if exchange.received_in.is_none() && !exchange.is_in_flight => {
            text += " (has not arrived when the run ends)"
        }
        Answer::NotExpected => {}
        Answer::Ok(answer) | Answer::Error(answer) => {
            text += &format!(" → {}", excerpt(answer, MAX_ANSWER_CHARS));
            text.extend(late(exchange.completed_in).map(|time| format!(" (at {time})")));
            text.extend(exchange.is_answer_lost().then_some(" (this answer never arrives)"));
        }
        Answer::Missing(reason) => text += &format!(" → {arrival}: {reason}"),
        Answer::Pending if exchange.is_in_flight => {}
        Answer::Pending => text += &format!(" → {arrival} before the run ends"),
    }
    text.extend(exchange.is_in_flight.then_some(" (on its way when the run ends)"));
    text
}

/// Numbers the connections of the steps at these positions, wherever a node takes turns between
/// several to one server. Otherwise a reader could not tell two transactions apart.
pub(super) fn number_connections(
    positions: &BTreeSet<usize>,
    links: &CausalLinks<'_>,
) -> BTreeMap<usize, usize> {
    let mut pairs: BTreeMap<_, Vec<(usize, u64)>> = BTreeMap::new();
    for position in positions {
        let event = &links.events[*position];
        if let Some(exchange) = event.exchanges.first() {
            pairs
                .entry((event.node, exchange.to))
                .or_default()
                .push((*position, exchange.connection));
        }
    }
    let mut numbered = BTreeMap::new();
    for steps in pairs.values() {
        let connections = BTreeSet::from_iter(steps.iter().map(|(_, connection)| connection));
        let turns = steps.chunk_by(|one, next| one.1 == next.1).count();
        if turns > connections.len() {
            let number = |own: u64| connections.iter().filter(|it| ***it <= own).count();
            numbered.extend(steps.iter().map(|(position, own)| (*position, number(*own))));
        }
    }
    numbered
}
