//! Explains a failure by the few steps that led to it, and by how it differs from its twin.
//!
//! | module | job |
//! | --- | --- |
//! | `causal_links` | connects each event with its cause |
//! | `describe_event`, `describe_disk`, `describe_exchange`, `stack_traces` | word an event |
//! | `symptom` | finds where the failure shows |
//! | `observation`, `tokens` | make events comparable |
//! | `differences` | compares the run with its twin |
//! | `selection` | chooses the steps |
//!
//! It knows nothing about the tested system, and works as a person would: it compares the failing
//! run with a similar one that passes, and asks a few standard questions. `docs/evidence.md` says
//! how often the chosen steps reveal the cause.
//!
//! # Limits
//!
//! - Some operations on files enter the trace only if they fail: reads of `/proc`, `/sys`, `/etc`
//!   and `.so` files, and all that touch the caches of Python, pytest and the JVM.
//! - A stack trace with a log's prefix on each line is recognised only for Python.
//! - A report keeps room for six steps even after a long message, so it can exceed 40 lines.

pub(crate) mod causal_links;
mod describe_disk;
pub(crate) mod describe_event;
pub(crate) mod describe_exchange;
mod differences;
mod observation;
mod selection;
mod stack_traces;
pub(crate) mod symptom;
pub(crate) mod tokens;

use std::collections::BTreeSet;
use std::fmt;

use quorate_base::units::TimeUnit;
use quorate_history::History;

use self::causal_links::CausalLinks;
use self::describe_event::Sentence;
pub use self::describe_event::message_in_words;
use self::observation::Observation;
use self::selection::{Chosen, Evidence, TwinEvidence};
use crate::trace::{Entity, TraceEvent};
use crate::{Finding, TracedRun, Wording};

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
    /// Its place if the steps are ordered by how much they tell, from 0. A short report leaves out
    /// the last.
    pub rank: usize,
}

impl fmt::Display for Explanation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.steps.iter().try_for_each(|ExplainedStep { time, text, .. }| {
            writeln!(f, "  {:>12}  {text}", TimeUnit::SECONDS.format(*time, 6))
        })
    }
}

/// A trace with the links between its events, and a sentence for each.
pub(crate) struct DescribedRun<'a> {
    pub(crate) links: CausalLinks<'a>,
    pub(crate) sentences: Vec<Sentence>,
}

pub(crate) fn explain(run: &TracedRun<'_>) -> Explanation {
    let twin = run.twin.map(|twin| DescribedRun::new(twin.events, twin.history));
    DescribedRun::new(run.events, run.history).explain(run.finding.as_ref(), twin.as_ref())
}

impl<'a> DescribedRun<'a> {
    pub(crate) fn new(events: &'a [TraceEvent], history: &'a History) -> DescribedRun<'a> {
        let links = CausalLinks::new(events, history);
        let sentences = describe_event::of_events(&links, Wording::of(history));
        DescribedRun { links, sentences }
    }

    pub(crate) fn explain(
        &self,
        finding: Option<&Finding>,
        twin: Option<&DescribedRun<'_>>,
    ) -> Explanation {
        let Some(finding) = finding.filter(|finding| !finding.is_sound) else {
            return Explanation::default();
        };
        let about = symptom::entities_of(finding, &self.links);
        let ours = observation::of_run(&self.links, &self.sentences);
        let theirs =
            twin.map(|it| observation::of_run(&it.links, &it.sentences)).unwrap_or_default();
        let comparison = twin.map(|twin| self.compare(finding, &ours, twin, &theirs));
        let of_twin =
            comparison.as_ref().map(|comparison| TwinEvidence { steps: &theirs, comparison });
        let evidence = Evidence::new(&self.links, &ours, finding, &about, of_twin);
        let chosen = selection::choose(&evidence);
        let comparison = comparison.zip(twin).map(|(comparison, twin)| Comparison {
            instead: twin.steps(&chosen.passing, &about),
            ..comparison
        });
        Explanation { steps: self.steps(&chosen.failing, &about), comparison }
    }

    fn compare(
        &self,
        finding: &Finding,
        ours: &[Observation],
        twin: &DescribedRun<'_>,
        theirs: &[Observation],
    ) -> Comparison {
        let shared = differences::shared_events(self.links.events, twin.links.events);
        let until_failure = &self.links.events[..symptom::end(&self.links, finding)];
        let failed_at = until_failure.last().map_or(0, |event| event.time);
        let unmatched = |one: &[Observation], other| {
            let end = one.partition_point(|it| it.time <= failed_at);
            differences::unmatched(&one[..end], other, shared)
        };
        // The twin may give the same answer elsewhere, but there it is right.
        let wrong =
            symptom::steps_of(&self.links, finding).filter(|it| finding.wrong == Some(it.1));
        let mut only_failing = unmatched(ours, theirs);
        only_failing.extend(wrong.last().map(|it| it.0).filter(|position| *position >= shared));
        Comparison {
            shared,
            only_failing,
            only_passing: unmatched(theirs, ours),
            instead: Vec::new(),
        }
    }

    /// Words the chosen steps, and puts them in the order of time. A long sentence keeps the clauses
    /// that have most in common with the failure.
    fn steps(&self, chosen: &[Chosen], about: &[Entity]) -> Vec<ExplainedStep> {
        let named = String::from_iter(about.iter().map(|it| format!("{} ", it.to_text())));
        let named = BTreeSet::from_iter(tokens::of(&named));
        let in_common = |clause: &[Entity]| {
            let count = |it: &Entity| {
                tokens::of(&it.to_text()).filter(|token| named.contains(token)).count()
            };
            clause.iter().map(count).sum()
        };
        let positions = BTreeSet::from_iter(chosen.iter().map(|it| it.position));
        let connections = describe_exchange::number_connections(&positions, &self.links);
        let mut steps = Vec::new();
        for (rank, Chosen { position, events, times, offset }) in chosen.iter().enumerate() {
            let sentence = &self.sentences[*position];
            let has_text = self.links.events[*position].disk.iter().any(|it| it.text().is_some());
            let mut text = match events.len() {
                1 if !has_text => sentence.to_text(in_common),
                _ => {
                    let (clauses, is_cut) =
                        describe_disk::of_series(events, *position, *offset, &self.links);
                    sentence.join(&Vec::from_iter(clauses.iter().map(String::as_str)), is_cut)
                }
            };
            text.extend(connections.get(position).map(|it| format!(" [connection {it}]")));
            text.extend(times.map(|times| format!(" [{times} times]")));
            let TraceEvent { step, time, .. } = self.links.events[*position];
            steps.push(ExplainedStep { position: *position, step, time, text, rank });
        }
        steps.sort_by_key(|step| step.position);
        steps
    }
}

#[cfg(test)]
mod tests;
