//! The result for one history, and its report as text.

use std::fmt::{self, Display};

use quorate_checker::isolation::IsolationReport;
use quorate_checker::{Guarantee, Verdict};
use quorate_history::units::ExactNanos;
use quorate_history::{
    Effect, EventKind, EventLocation, History, Model, OperationId, Remarks, Time,
};
use quorate_page::Finding;
use serde::Serialize;

use crate::anomaly_report::Levels;
use crate::certificate_files::Proof;
use crate::counterexample_report::Counterexample;
use crate::explain_violation::Explanation;
use crate::guarantee_report;
use crate::text::{Paint, plural, sentence};
use crate::unchecked_input_notes::{self, notes, report_lines};
use crate::verdict_scope::Coverage;

/// The result for one history. It displays as the report of `quorate check`, and serializes as the
/// fields of its JSON.
#[derive(Debug)]
pub struct Judgement {
    name: String,
    /// `None` if the file was too large to be read.
    pub(crate) model: Option<Model>,
    pub(crate) verdict: Verdict,
    pub(crate) operations: usize,
    /// The end of an invalid history's valid prefix, if it was found.
    pub(crate) valid_until: Option<ValidUntil>,
    /// Why an invalid history is invalid, in words.
    pub(crate) explanation: Option<Explanation>,
    /// The few operations that refute an invalid history, if they were asked for.
    pub(crate) counterexample: Option<Counterexample>,
    /// An order that explains all answers of a valid history, if it was asked for.
    pub(crate) witness: Option<Vec<Effect>>,
    /// The verdict for each guarantee.
    pub(crate) each: Vec<(Guarantee, Verdict)>,
    /// Set if the history was judged at a consistency level.
    pub(crate) levels: Option<Levels>,
    pub(crate) proof: Option<Proof>,
    /// Why the requested certificate cannot exist.
    pub(crate) no_proof: Option<String>,
    pub(crate) coverage: Coverage,
    /// The parts of the file that the verdict does not cover.
    pub(crate) remarks: Remarks,
    pub(crate) history: Option<History>,
}

impl Judgement {
    /// A judgement that has no verdict yet.
    pub(crate) fn new(
        name: String,
        model: Option<Model>,
        operations: usize,
        remarks: Remarks,
    ) -> Self {
        Self {
            name,
            model,
            verdict: Verdict::Unknown { reason: "it was not judged".to_owned() },
            operations,
            valid_until: None,
            explanation: None,
            counterexample: None,
            witness: None,
            each: Vec::new(),
            levels: None,
            proof: None,
            no_proof: None,
            coverage: Coverage::default(),
            remarks,
            history: None,
        }
    }

    /// Takes the checker's verdict. A history without any informative answer cannot count as valid.
    pub(crate) fn decide(&mut self, verdict: Verdict) {
        self.verdict = verdict;
        if let Some(reason) = self.coverage.why_unobserved(&self.remarks) {
            self.doubt(reason);
        }
    }

    /// Turns a valid verdict into an unknown one, for a reason that the history does not show.
    pub fn doubt(&mut self, reason: impl Into<String>) {
        if self.is_valid() {
            self.verdict = Verdict::Unknown { reason: reason.into() };
        }
    }

    /// Valid, invalid with the violation, or unknown with the reason.
    pub fn verdict(&self) -> &Verdict {
        &self.verdict
    }

    /// Whether the verdict is neither invalid nor unknown.
    pub fn is_valid(&self) -> bool {
        self.verdict == Verdict::Valid
    }

    /// The operations that refute an invalid history: the fewest, if it was
    /// [minimized](crate::Judge::minimize).
    pub fn counterexample(&self) -> Option<&[OperationId]> {
        let Verdict::Invalid(violation) = &self.verdict else { return None };
        Some(
            self.counterexample.as_ref().map_or(&violation.operations, |subset| &subset.operations),
        )
    }

    /// The anomalies and the strongest levels: of transactions, and of anything that was judged
    /// below the strict level. Its certificate has moved to [`Judgement::proof`].
    pub fn isolation(&self) -> Option<&IsolationReport> {
        self.levels.as_ref().map(|levels| &levels.report)
    }

    /// The anomalies as a page draws them.
    pub fn drawings(&self) -> Vec<quorate_page::Anomaly> {
        self.levels.as_ref().map(Levels::drawings).unwrap_or_default()
    }

    /// The certificate, if one was [asked for](crate::Judge::certificate) and found within the
    /// limits.
    pub fn proof(&self) -> Option<&Proof> {
        self.proof.as_ref()
    }

    /// The history that was read, unless it was too large to be kept.
    pub fn history(&self) -> Option<&History> {
        self.history.as_ref()
    }

    /// What the verdict does not cover, and what it assumes: a line for each.
    pub fn notes(&self) -> Vec<String> {
        let is_invalid = matches!(self.verdict, Verdict::Invalid(_));
        let mut notes = notes(&self.name, &self.remarks, is_invalid);
        notes.extend(self.no_proof.iter().map(|reason| format!("{}: {reason}", self.name)));
        notes
    }

    /// The first line of the report, with the time that judging took if the caller has measured it.
    pub fn heading(&self, paint: Paint, took: Option<&dyn Display>) -> String {
        let verdict = format!("{:<7}", self.verdict.name());
        let verdict = match self.verdict {
            Verdict::Valid => paint.green(verdict),
            Verdict::Invalid(_) => paint.bold_red(verdict),
            Verdict::Unknown { .. } => paint.yellow(verdict),
        };
        let size = match self.coverage.own_rules.map(|it| it.name()).or(self.model.map(Model::name))
        {
            Some(model) => format!("{model}, {}", plural(self.operations as u64, "operation")),
            None => "not read".to_owned(),
        };
        let took = took.map_or_else(String::new, |took| format!(", {took}"));
        format!("{verdict}  {}  {}", self.name, paint.dim(format_args!("({size}{took})")))
    }

    /// The other lines of the report, each after a line break.
    pub fn details(&self, paint: Paint) -> String {
        let mut text = String::new();
        let levels: String =
            self.level_lines().map(|(label, line)| format!("\n  {label:<11} {line}")).collect();
        match (&self.verdict, &self.explanation) {
            (Verdict::Invalid(violation), Some(explanation)) => {
                if self.levels.as_ref().is_none_or(Levels::lacks_example) {
                    text += &explanation.in_words(paint);
                }
                text.extend(self.levels.iter().map(|levels| levels.anomalies_in_words(paint)));
                if self.levels.is_none() {
                    text += &format!("\n  guarantee:  {}", violation.guarantee);
                }
                text += &levels;
                if let Some(until) = &self.valid_until {
                    text += &format!("\n  valid for:  {}", until.in_words());
                }
                if let Some(counterexample) = &self.counterexample {
                    text += &counterexample.in_words(explanation, paint);
                }
            }
            (Verdict::Unknown { reason }, _) => text += &format!("\n  {reason}{levels}"),
            _ => text += &levels,
        }
        text + &guarantee_report::in_words(&self.each, &self.verdict)
            + &self.coverage.in_words()
            + &unchecked_input_notes::in_words(&self.remarks)
    }

    /// The results as a page shows them.
    pub fn finding(&self) -> Finding {
        let mut finding = self.finding_without_levels();
        if self.levels.as_ref().is_some_and(|levels| !levels.lacks_example()) {
            // The drawing has the sentences of the edges.
            finding.sentences.truncate(1);
        }
        let lines = self.level_lines().chain(report_lines(&self.remarks));
        finding
            .sentences
            .extend(lines.map(|(label, line)| sentence("", &format!("{label} {line}"))));
        finding
    }

    fn level_lines(&self) -> impl Iterator<Item = (&'static str, String)> {
        self.levels.iter().flat_map(|levels| levels.summary(&self.verdict))
    }

    fn finding_without_levels(&self) -> Finding {
        let Some(explanation) = &self.explanation else {
            let is_sound = self.verdict == Verdict::Valid;
            let mut sentences = match &self.verdict {
                Verdict::Unknown { reason } => {
                    vec![format!("Nobody knows whether it is valid: {reason}.")]
                }
                _ => vec!["Valid: the store could have answered so.".to_owned()],
            };
            sentences
                .extend(self.coverage.not_judged.iter().map(|it| format!("Not judged: {it}.")));
            return Finding { sentences, is_sound, ..Finding::default() };
        };
        Finding {
            sentences: explanation.sentences.clone(),
            operations: explanation.rows.iter().map(|row| row.operation).collect(),
            wrong: if let [only] = explanation.wrong[..] { Some(only) } else { None },
            valid_until: self.valid_until.as_ref().map(|until| until.time.0),
            ..Finding::default()
        }
    }
}

impl Display for Judgement {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let plain = Paint::new(false);
        write!(f, "{}{}", self.heading(plain, None), self.details(plain))
    }
}

/// The first answer that no store would have given after the events before it.
#[derive(Debug, Serialize)]
pub(crate) struct ValidUntil {
    /// The number of events before it.
    pub(crate) events: usize,
    pub(crate) operation: OperationId,
    pub(crate) time: Time,
    #[serde(skip)]
    pub(crate) place: Option<EventLocation>,
}

impl ValidUntil {
    pub(crate) fn of(history: &History, events: usize) -> Option<Self> {
        let event = &history.events()[events];
        let EventKind::Operation { id: operation, .. } = event.kind else { return None };
        let (place, events) = (history.location(events), history.in_file(events));
        Some(Self { events, operation, time: event.time, place })
    }

    /// The location by line and time, as far as the file has them.
    fn in_words(&self) -> String {
        let events = plural(self.events as u64, "event");
        let time = match self.place {
            Some(EventLocation { is_timed: false, .. }) => String::new(),
            _ => format!(", at {}", ExactNanos(self.time.0)),
        };
        match self.place {
            Some(EventLocation { line, .. }) => format!("{events}, before line {line}{time}"),
            None => format!("{events}, before operation {}'s answer{time}", self.operation),
        }
    }
}
