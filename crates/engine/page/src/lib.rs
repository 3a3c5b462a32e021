//! Shows histories and runs to people: the [`trace`] of a run, the
//! [explanation](TracedRun::explain) of its failure, and a page, which is one file of HTML that
//! opens from disk and needs nothing else.
//!
//! The page's time line (`timeline.js`) has rows of clients with their operations as bars, faults
//! as bands, and a lane for each member of a simulated cluster; for an invalid history it opens at
//! the contradiction. A run also has a space-time diagram (`diagram/`), which opens on the
//! explanation. Both draw no more than can be seen. Anomalies of transactions are drawn as cycles
//! (`anomalies.js`).
//!
//! | module | owns |
//! | --- | --- |
//! | [`trace`] | the typed events of a run, which are a crate of their own |
//! | `explanation` | the search for the steps that led to a failure, their sentences, and the comparison with its twin |
//! | `long_trace` | the packed events of a long run, and the window of them that is shown |
//! | `describe_operations` | descriptions of operations and values |
//! | `page_data` | the scripts' data, with parts from `timeline_lanes`, `space_time_diagram` and `transaction_anomalies` |
//! | `picture` | a Raft cluster at each step, on which a run of the store opens |
//! | `perfetto_and_mermaid` | exports for other tools |

mod describe_operations;
mod explanation;
#[doc(hidden)]
pub mod long_trace;
mod page_data;
mod perfetto_and_mermaid;
#[doc(hidden)]
pub mod picture;
mod space_time_diagram;
mod string_table;
mod template;
mod timeline_lanes;
mod transaction_anomalies;

use std::io::{self, Write};

#[doc(hidden)]
pub use describe_operations::{Ending, Phrase};
pub use describe_operations::{NO_ANSWER, Wording, format_of};
#[doc(hidden)]
pub use explanation::tokens::list;
pub use explanation::{Comparison, ExplainedStep, Explanation, message_in_words};
use quorate_history::{History, OperationId};
#[doc(inline)]
pub use quorate_trace as trace;
use serde_json::Value as Json;
#[doc(hidden)]
use trace::TraceEvent;
pub use transaction_anomalies::Anomaly;

/// The colours and the font of all our pages, as CSS.
#[doc(hidden)]
pub const THEME: &str = include_str!("theme.css");

/// The contents of a page.
#[derive(Clone, Debug)]
pub struct Page<'a> {
    /// The title of the history.
    pub title: String,
    /// The clients' operations and answers.
    pub history: &'a History,
    /// The verdict on the history, or the violation in the run.
    pub finding: Option<Finding>,
    /// The lines of a simulated run's trace, with the states of its members. Empty without one.
    pub trace: &'a [Json],
}

/// A run with its typed trace: the input of an explanation and of a page.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct TracedRun<'a> {
    /// The title of its page.
    pub title: String,
    /// The clients' operations and answers.
    pub history: &'a History,
    /// The run's events, in the order of time.
    pub events: &'a [TraceEvent],
    /// The verdict on the run.
    pub finding: Option<Finding>,
    /// The transactional anomalies in the history.
    pub anomalies: Vec<Anomaly>,
    /// The nearest run that passes.
    pub twin: Option<Twin<'a>>,
}

/// A run that passes, and whose schedule lacks one entry of a failing run's.
#[derive(Clone, Copy, Debug)]
pub struct Twin<'a> {
    /// That entry, in words.
    pub without: &'a str,
    /// The clients' operations and answers.
    pub history: &'a History,
    /// All events of the run, also those that the failing run has too.
    pub events: &'a [TraceEvent],
}

/// The result of a check: what is wrong, and where to look.
#[derive(Clone, Debug, Default)]
pub struct Finding {
    /// The result in a few sentences; the first one is a summary.
    pub sentences: Vec<String>,
    /// The operations that prove it.
    pub operations: Vec<OperationId>,
    /// The operation with the wrong answer, if that is known.
    pub wrong: Option<OperationId>,
    /// The time up to which everything is valid, in the history's time.
    pub valid_until: Option<u64>,
    /// The time of the violation, if no operation shows it.
    pub at: Option<u64>,
    /// Whether nothing is wrong.
    pub is_sound: bool,
}

impl Finding {
    /// A violation in a simulated run: its name, what was seen instead, and when it happened.
    #[must_use]
    pub fn of_violation(violation: &str, message: &str, at: Option<u64>) -> Finding {
        Finding { sentences: vec![format!("{violation}: {message}.")], at, ..Finding::default() }
    }

    /// That a simulated run has passed.
    #[must_use]
    pub fn of_passing_run() -> Finding {
        Finding { sentences: vec!["no violation".to_owned()], is_sound: true, ..Finding::default() }
    }
}

impl Page<'_> {
    /// Writes the page.
    ///
    /// # Errors
    /// If `out` cannot be written.
    pub fn write(&self, out: &mut impl Write) -> io::Result<()> {
        self.typed(|run| run.write_page(out))
    }

    /// See [`TracedRun::to_perfetto`].
    #[must_use]
    pub fn to_perfetto(&self) -> Json {
        self.typed(|run| run.to_perfetto())
    }

    /// See [`TracedRun::to_mermaid`].
    #[must_use]
    pub fn to_mermaid(&self) -> String {
        self.typed(|run| run.to_mermaid())
    }

    fn typed<T>(&self, show: impl FnOnce(TracedRun<'_>) -> T) -> T {
        let events = trace::from_lines(self.trace);
        show(TracedRun::new(&self.title, self.history, &events, self.finding.clone()))
    }
}

impl<'a> TracedRun<'a> {
    /// A run that has failed as `finding` says, or has passed.
    #[must_use]
    pub fn new(
        title: impl Into<String>,
        history: &'a History,
        events: &'a [TraceEvent],
        finding: Option<Finding>,
    ) -> TracedRun<'a> {
        let title = title.into();
        TracedRun { title, history, events, finding, anomalies: Vec::new(), twin: None }
    }

    /// The few steps that led to the failure; none if the run has passed.
    #[must_use]
    pub fn explain(&self) -> Explanation {
        explanation::explain(self)
    }

    /// The picture of its cluster, if its nodes are members of quorate's store.
    #[doc(hidden)]
    #[must_use]
    pub fn picture(&self) -> Option<picture::Picture> {
        let described = explanation::DescribedRun::new(self.events, self.history);
        picture::of_run(self, &described, &described.explain(self.finding.as_ref(), None))
    }

    /// Writes the page, which opens on the [explanation](TracedRun::explain).
    ///
    /// # Errors
    /// If `out` cannot be written.
    pub fn write_page(&self, out: &mut impl Write) -> io::Result<()> {
        self.write_page_and_explain(out).map(drop)
    }

    /// Writes the page, and returns its explanation, which takes as long to make as the rest.
    ///
    /// # Errors
    /// If `out` cannot be written.
    #[doc(hidden)]
    pub fn write_page_and_explain(&self, out: &mut impl Write) -> io::Result<Explanation> {
        let (data, explanation) = page_data::with_diagram(self);
        let style =
            [THEME, include_str!("page.css"), include_str!("diagram/diagram.css"), picture::STYLE];
        let parts = [
            ("TITLE", &*template::escaped(&self.title)),
            ("STYLE", &style.concat()),
            ("DATA", &template::pack(&data)?),
            ("DIAGRAM", space_time_diagram::SCRIPT),
            ("PICTURE", picture::SCRIPT),
            ("ANOMALIES", include_str!("anomalies.js")),
            ("SCRIPT", include_str!("timeline.js")),
        ];
        template::fill(include_str!("page.html"), &parts, out)?;
        Ok(explanation)
    }
}

#[cfg(test)]
mod tests;
