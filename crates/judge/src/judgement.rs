//! The result for one history, and its report as text.

use std::fmt::{self, Display};

use quorate_base::counts::plural;
use quorate_base::units::ExactNanos;
use quorate_checker::isolation::IsolationReport;
use quorate_checker::{AnomalyClass, Verdict, VerdictPerGuarantee};
use quorate_history::{Effect, EventKind, EventLocation, History, Model, OperationId, Time};
use quorate_page::Finding;
use serde::Serialize;

use crate::anomaly_report::Levels;
use crate::certificate_files::Proof;
use crate::counterexample_report::Counterexample;
use crate::explain_violation::Explanation;
use crate::guarantee_report;
use crate::headline::with_details;
use crate::text::{Paint, sentence};
use crate::unchecked_input_notes::{self, notes, report_lines};
use crate::verdict_scope::Scope;

/// The result for one history. It displays as the report of `quorate check`, and serializes as the
/// fields of its JSON.
#[derive(Debug)]
pub struct Judgement {
    pub(crate) scope: Scope,
    pub(crate) diagnosis: Diagnosis,
    pub(crate) support: Support,
    pub(crate) history: Option<History>,
}

/// A verdict, and why.
#[derive(Debug)]
pub(crate) struct Diagnosis {
    pub(crate) verdict: Verdict,
    /// The class of the violation, unless it was found while the history was read.
    pub(crate) class: Option<AnomalyClass>,
    /// The end of an invalid history's valid prefix, if it was found.
    pub(crate) valid_until: Option<ValidUntil>,
    /// Why an invalid history is invalid, in words.
    pub(crate) explanation: Option<Explanation>,
    /// The verdict for each guarantee.
    pub(crate) guarantees: VerdictPerGuarantee,
    /// Set if the history was judged at a consistency level.
    pub(crate) levels: Option<Levels>,
}

impl From<Verdict> for Diagnosis {
    fn from(verdict: Verdict) -> Self {
        Self {
            verdict,
            class: None,
            valid_until: None,
            explanation: None,
            guarantees: VerdictPerGuarantee::default(),
            levels: None,
        }
    }
}

/// The evidence for a verdict, as far as it was asked for.
#[derive(Debug, Default)]
pub(crate) struct Support {
    /// The few operations that refute an invalid history.
    pub(crate) counterexample: Option<Counterexample>,
    /// An order that explains all answers of a valid history.
    pub(crate) witness: Option<Vec<Effect>>,
    pub(crate) proof: Option<Proof>,
}

impl Judgement {
    /// A judgement of a history that was not kept.
    pub(crate) fn without_history(scope: Scope, diagnosis: Diagnosis) -> Self {
        Self { scope, diagnosis, support: Support::default(), history: None }
    }

    /// Turns a valid verdict into an unknown one, for a reason that the history does not show.
    pub fn doubt(&mut self, reason: impl Into<String>) {
        if self.is_valid() {
            self.diagnosis.verdict = Verdict::Unknown { reason: reason.into() };
        }
    }

    /// Valid, invalid with the violation, or unknown with the reason.
    pub fn verdict(&self) -> &Verdict {
        &self.diagnosis.verdict
    }

    /// The class of the violation, if the history is invalid and was judged in memory.
    #[doc(hidden)]
    pub fn class(&self) -> Option<AnomalyClass> {
        self.diagnosis.class
    }

    /// What is wrong, in one short sentence.
    #[doc(hidden)]
    pub fn headline(&self) -> Option<&str> {
        let Verdict::Invalid(violation) = &self.diagnosis.verdict else { return None };
        Some(self.diagnosis.explanation.as_ref().map_or(&violation.message, |it| &it.headline))
    }

    /// The headline, and a line that names the same operations as the report does.
    #[doc(hidden)]
    pub fn failure_message(&self) -> Option<String> {
        let Verdict::Invalid(violation) = &self.diagnosis.verdict else { return None };
        let explained = self.diagnosis.explanation.as_ref().and_then(|it| it.summary.as_deref());
        // A report that shows anomalies of transactions leaves the explanation out.
        let is_shown = self.diagnosis.levels.as_ref().is_none_or(Levels::lacks_example);
        let details = explained.filter(|_| is_shown).unwrap_or(&violation.message);
        Some(with_details(self.headline()?, details))
    }

    /// Whether the verdict is neither invalid nor unknown.
    pub fn is_valid(&self) -> bool {
        self.diagnosis.verdict == Verdict::Valid
    }

    /// The operations that refute an invalid history: the fewest, if it was
    /// [minimized](crate::Judge::minimize).
    pub fn counterexample(&self) -> Option<&[OperationId]> {
        let Verdict::Invalid(violation) = &self.diagnosis.verdict else { return None };
        Some(
            self.support
                .counterexample
                .as_ref()
                .map_or(&violation.operations, |subset| &subset.operations),
        )
    }

    /// The anomalies and the strongest levels: of transactions, and of anything that was judged
    /// below the strict level. Its certificate has moved to [`Judgement::proof`].
    pub fn isolation(&self) -> Option<&IsolationReport> {
        self.diagnosis.levels.as_ref().map(|levels| &levels.report)
    }

    /// The anomalies as a page draws them.
    pub fn drawings(&self) -> Vec<quorate_page::Anomaly> {
        self.diagnosis.levels.as_ref().map(Levels::drawings).unwrap_or_default()
    }

    /// The certificate, if one was [asked for](crate::Judge::certificate) and found within the
    /// limits.
    pub fn proof(&self) -> Option<&Proof> {
        self.support.proof.as_ref()
    }

    /// The history that was read, unless it was too large to be kept.
    pub fn history(&self) -> Option<&History> {
        self.history.as_ref()
    }

    /// What the verdict does not cover, and what it assumes: a line for each.
    pub fn notes(&self) -> Vec<String> {
        let is_invalid = matches!(self.diagnosis.verdict, Verdict::Invalid(_));
        let mut notes = notes(&self.scope.name, &self.scope.remarks, is_invalid);
        notes.extend(
            self.scope.no_proof.iter().map(|reason| format!("{}: {reason}", self.scope.name)),
        );
        notes
    }

    /// The first line of the report, with the time that judging took if the caller has measured it.
    pub fn heading(&self, paint: Paint, took: Option<&dyn Display>) -> String {
        let verdict = format!("{:<7}", self.diagnosis.verdict.name());
        let verdict = match self.diagnosis.verdict {
            Verdict::Valid => paint.green(verdict),
            Verdict::Invalid(_) => paint.bold_red(verdict),
            Verdict::Unknown { .. } => paint.yellow(verdict),
        };
        let size = match self
            .scope
            .coverage
            .own_rules
            .map(|it| it.name())
            .or(self.scope.model.map(Model::name))
        {
            Some(model) => {
                format!("{model}, {}", plural(self.scope.operations as u64, "operation"))
            }
            None => "not read".to_owned(),
        };
        let took = took.map_or_else(String::new, |took| format!(", {took}"));
        format!("{verdict}  {}  {}", self.scope.name, paint.dim(format_args!("({size}{took})")))
    }

    /// The other lines of the report, each after a line break.
    pub fn details(&self, paint: Paint) -> String {
        self.reasons(paint) + &unchecked_input_notes::outcomes_in_words(&self.scope.remarks)
    }

    /// The [details](Judgement::details) without the statistics.
    #[doc(hidden)]
    pub fn reasons(&self, paint: Paint) -> String {
        let mut text = String::new();
        let levels: String =
            self.level_lines().map(|(label, line)| format!("\n  {label:<11} {line}")).collect();
        match (&self.diagnosis.verdict, &self.diagnosis.explanation) {
            (Verdict::Invalid(violation), Some(explanation)) => {
                if self.diagnosis.levels.as_ref().is_none_or(Levels::lacks_example) {
                    text += &explanation.in_words(paint);
                }
                text.extend(
                    self.diagnosis.levels.iter().map(|levels| levels.anomalies_in_words(paint)),
                );
                if self.diagnosis.levels.is_none() {
                    text += &format!("\n  guarantee:  {}", violation.guarantee);
                }
                text += &levels;
                if let Some(until) = &self.diagnosis.valid_until {
                    text += &format!("\n  valid for:  {}", until.in_words());
                }
                if let Some(counterexample) = &self.support.counterexample {
                    text += &counterexample.in_words(explanation, paint);
                }
            }
            (Verdict::Unknown { reason }, _) => text += &format!("\n  {reason}{levels}"),
            _ => text += &levels,
        }
        text + &guarantee_report::in_words(&self.diagnosis.guarantees, &self.diagnosis.verdict)
            + &self.scope.coverage.in_words()
            + &unchecked_input_notes::in_words(&self.scope.remarks)
    }

    /// The results as a page shows them.
    pub fn finding(&self) -> Finding {
        let mut finding = self.finding_without_levels();
        if self.diagnosis.levels.as_ref().is_some_and(|levels| !levels.lacks_example()) {
            // The drawing has the sentences of the edges.
            finding.sentences.truncate(1);
        }
        if let Some(headline) = self.headline().map(|it| sentence("", it))
            && finding.sentences.first() != Some(&headline)
        {
            finding.sentences.insert(0, headline);
        }
        let lines = self.level_lines().chain(report_lines(&self.scope.remarks));
        finding
            .sentences
            .extend(lines.map(|(label, line)| sentence("", &format!("{label} {line}"))));
        finding
    }

    fn level_lines(&self) -> impl Iterator<Item = (&'static str, String)> {
        self.diagnosis.levels.iter().flat_map(|levels| levels.summary(&self.diagnosis.verdict))
    }

    fn finding_without_levels(&self) -> Finding {
        let Some(explanation) = &self.diagnosis.explanation else {
            let is_sound = self.diagnosis.verdict == Verdict::Valid;
            let mut sentences = match &self.diagnosis.verdict {
                Verdict::Unknown { reason } => {
                    vec![format!("Nobody knows whether it is valid: {reason}.")]
                }
                _ => vec!["Valid: the store could have answered so.".to_owned()],
            };
            sentences.extend(
                self.scope.coverage.not_judged.iter().map(|it| format!("Not judged: {it}.")),
            );
            return Finding { sentences, is_sound, ..Finding::default() };
        };
        Finding {
            sentences: explanation.sentences.clone(),
            operations: explanation.rows.iter().map(|row| row.operation).collect(),
            wrong: match explanation.wrong[..] {
                [only] => Some(only),
                // Of answers that contradict each other, the last one is the first that is wrong.
                ref several => self
                    .diagnosis
                    .valid_until
                    .as_ref()
                    .map(|until| until.operation)
                    .filter(|first| several.contains(first)),
            },
            valid_until: self.diagnosis.valid_until.as_ref().map(|until| until.time.0),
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
