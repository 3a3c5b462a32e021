//! Turns an explanation into the steps of a report, as many as a screen holds.

use quorate_page::{ExplainedStep, Explanation};

use super::failure_report::MAX_REPORT_LINES;
use crate::WorldTime;
use crate::campaign::subject::Schedule;
use crate::campaign::{Happening, Investigation};

/// A report keeps so many steps even if its heading is long.
const MIN_STEPS: usize = 6;
/// The steps give way to the reason for the verdict, down to so many.
const MIN_STEPS_WITH_VERDICT: usize = 3;
/// A report shows a step of the twin for so many of the failing run.
const STEPS_PER_STEP_OF_TWIN: usize = 6;
/// The checker's explanation begins with a title and its first anomaly. Indented paragraphs follow:
/// the transactions of that, and why each has to come before the next.
const PARAGRAPH_OF_TRANSACTIONS: usize = 2;
const INDENT_OF_DETAILS: &str = "    ";
/// So many lines hold a cycle of five transactions.
const MAX_VERDICT_LINES: usize = 22;
const PARTING: &str = "── the passing run diverges here; + marks what differs from it ──";

/// All that a report can say of what happened.
pub(super) struct ReportSteps {
    pub(super) explanation: Explanation,
    /// The time of the first event that the twin lacks.
    pub(super) parted_at: Option<WorldTime>,
    /// The main events that only the twin has, if the subject knows which those are.
    pub(super) chronicle_of_twin: Vec<Happening>,
    /// Why there are no steps, if there is no trace.
    pub(super) remark: Option<Happening>,
    /// The explanation that `quorate check` gives for an invalid history.
    pub(super) verdict: Option<Happening>,
    /// Whether that tells more than the steps can, as it does of a cycle of transactions.
    pub(super) is_verdict_needed: bool,
}

impl ReportSteps {
    /// Gives the report as many of the most telling steps as fit, up to `limit`. A verdict that is
    /// needed stays even if the report then exceeds a screen.
    pub(super) fn fill<S: Schedule>(mut self, report: &mut Investigation<S>, limit: Option<usize>) {
        let lines = |text: &str| text.lines().count();
        let around = lines(&report.to_string()) - lines(&report.steps_to_text());
        // An empty line goes before the steps.
        let room = MAX_REPORT_LINES.saturating_sub(around + usize::from(report.without.is_none()));
        let most = limit.unwrap_or(MAX_REPORT_LINES);
        let whole = self.verdict.take();
        let short = whole.clone().filter(|_| self.is_verdict_needed).map(shortened);
        let fewest = if short.is_some() { MIN_STEPS_WITH_VERDICT } else { MIN_STEPS };
        for (verdict, fewest) in [(whole, most), (short, fewest)] {
            self.verdict = verdict;
            for count in (fewest.min(most)..=most).rev() {
                report.happened = self.happened(count);
                if let Some((_, instead)) = &mut report.without {
                    *instead = self.instead(count.div_ceil(STEPS_PER_STEP_OF_TWIN));
                }
                if lines(&report.steps_to_text()) <= room {
                    return;
                }
            }
        }
    }

    /// The `count` most telling steps of the failing run.
    pub(super) fn happened(&self, count: usize) -> Vec<Happening> {
        let steps = Vec::from_iter(self.explanation.steps.iter().filter(|it| it.rank < count));
        let mut lines = Vec::from_iter(steps.iter().copied().map(happening));
        if let Some((comparison, at)) = self.explanation.comparison.as_ref().zip(self.parted_at)
            && !steps.is_empty()
        {
            for (line, step) in lines.iter_mut().zip(&steps) {
                let is_only_here = comparison.only_failing.contains(&step.position);
                line.text.insert_str(0, if is_only_here { "+ " } else { "  " });
            }
            let shared = steps.partition_point(|step| step.position < comparison.shared);
            lines.insert(shared, Happening { at, text: PARTING.to_owned() });
        }
        self.remark.iter().cloned().chain(lines).chain(self.verdict.clone()).collect()
    }

    fn instead(&self, count: usize) -> Vec<Happening> {
        if !self.chronicle_of_twin.is_empty() {
            return self.chronicle_of_twin.iter().take(count).cloned().collect();
        }
        let steps = self.explanation.comparison.iter().flat_map(|it| &it.instead);
        steps.filter(|step| step.rank < count).map(happening).collect()
    }
}

fn happening(step: &ExplainedStep) -> Happening {
    Happening { at: WorldTime::from_nanos(step.time), text: step.text.clone() }
}

fn shortened(verdict: Happening) -> Happening {
    let mut rest = verdict.text.split("\n\n");
    let mut paragraphs = Vec::from_iter(rest.by_ref().take(PARAGRAPH_OF_TRANSACTIONS));
    paragraphs.extend(rest.take_while(|it| it.starts_with(INDENT_OF_DETAILS)));
    // The reasons quote the operations that matter, so a long cycle does without its transactions.
    if paragraphs.len() > PARAGRAPH_OF_TRANSACTIONS + 1
        && paragraphs.iter().flat_map(|it| it.lines()).count() > MAX_VERDICT_LINES
    {
        paragraphs.remove(PARAGRAPH_OF_TRANSACTIONS);
    }
    let mut lines = Vec::from_iter(paragraphs.into_iter().flat_map(str::lines));
    if lines.len() > MAX_VERDICT_LINES {
        lines.truncate(MAX_VERDICT_LINES - 1);
        lines.push("  … the page has the rest");
    }
    Happening { at: verdict.at, text: lines.join("\n") }
}
