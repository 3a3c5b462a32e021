//! Explains a failure by the few steps that led to it.

pub(crate) mod causal_links;
pub(crate) mod describe_event;
mod extract_facts;
mod relevance;
mod relevance_weights;
mod stack_traces;

use std::collections::BTreeSet;
use std::fmt;

use quorate_history::Step;
use quorate_history::units::TimeUnit;

use self::causal_links::CausalLinks;
use self::describe_event::Sentence;
pub use self::describe_event::message_in_words;
use crate::trace::Entity;
use crate::{Finding, TracedRun, Wording};

/// A failure is about the requests of at most this many of its operations. A long cycle of
/// transactions would otherwise be about every key.
const MAX_OPERATIONS: usize = 4;

/// The steps that led to a failure. `Display` writes a line for each.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Explanation {
    /// The steps, in the order of time.
    pub steps: Vec<ExplainedStep>,
    /// How the run differs from its [twin](TracedRun::twin).
    pub comparison: Option<Comparison>,
}

/// The differences between a failing run and its twin, up to the failure.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Comparison {
    /// The number of events at the beginning that both traces have.
    pub shared: usize,
    /// The positions of the failing run's events that have no counterpart in the twin.
    pub only_failing: BTreeSet<usize>,
    /// The positions of the twin's events that have no counterpart in the failing run.
    pub only_passing: BTreeSet<usize>,
    /// The few steps of the twin that a report shows, in the order of time.
    pub instead: Vec<ExplainedStep>,
}

/// One event of an explanation.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ExplainedStep {
    /// The event's position in the trace.
    pub position: usize,
    /// The [step number](crate::trace::TraceEvent::step); `None` for an event of the world.
    pub step: Option<u64>,
    /// Nanoseconds since the run began.
    pub time: u64,
    /// What happened, in a sentence.
    pub text: String,
}

impl fmt::Display for Explanation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.steps.iter().try_for_each(|ExplainedStep { time, text, .. }| {
            writeln!(f, "  {:>12}  {text}", TimeUnit::SECONDS.format(*time, 6))
        })
    }
}

pub(crate) fn explain(run: &TracedRun<'_>) -> Explanation {
    let links = CausalLinks::new(run.events, run.history);
    let sentences = describe_event::of_events(&links, Wording::of(run.history));
    of_finding(&links, &sentences, run.finding.as_ref())
}

pub(crate) fn of_finding(
    links: &CausalLinks<'_>,
    sentences: &[Sentence],
    finding: Option<&Finding>,
) -> Explanation {
    let Some(finding) = finding.filter(|finding| !finding.is_sound) else {
        return Explanation::default();
    };
    let about = entities_of(finding, links);
    let named = extract_facts::of_entities(&about, links);
    let shared = |clause: &[Entity]| {
        extract_facts::of_entities(clause, links).iter().filter(|it| named.contains(it)).count()
    };
    let steps = relevance::choose(links, sentences, finding, &about).into_iter().map(
        |(position, times)| {
            let event = &links.events[position];
            let mut text = sentences[position].to_text(shared);
            text.extend(times.map(|times| format!(" [{times} times]")));
            ExplainedStep { position, step: event.step, time: event.time, text }
        },
    );
    Explanation { steps: steps.collect(), comparison: None }
}

/// What a failure is about. A trace that quorate has judged says so. Of any other failure there are
/// only the words of whoever has found it.
fn entities_of(finding: &Finding, links: &CausalLinks<'_>) -> Vec<Entity> {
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

#[cfg(test)]
mod tests;
