//! Explains a failure by the few steps that led to it.

pub(crate) mod causal_links;
pub(crate) mod describe_event;
mod extract_facts;
mod relevance;
mod relevance_weights;
mod stack_traces;

use std::fmt;

use quorate_history::units::TimeUnit;

use self::causal_links::CausalLinks;
use self::describe_event::Sentence;
pub use self::describe_event::message_in_words;
use crate::{Finding, TracedRun, Wording};

/// The steps that led to a failure. `Display` writes a line for each.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Explanation {
    /// The steps, in the order of time.
    pub steps: Vec<ExplainedStep>,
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
    let named = extract_facts::of_text(&finding.sentences.join(" "));
    let shared = |clause: &str| {
        extract_facts::of_text(clause).iter().filter(|it| named.contains(it)).count()
    };
    let steps =
        relevance::choose(links, sentences, finding).into_iter().map(|(position, times)| {
            let (event, mut text) = (&links.events[position], sentences[position].to_text(shared));
            text.extend(times.map(|times| format!(" [{times} times]")));
            ExplainedStep { position, step: event.step, time: event.time, text }
        });
    Explanation { steps: steps.collect() }
}

#[cfg(test)]
mod tests;
