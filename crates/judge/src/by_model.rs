//! Judges a history in memory by the guarantees of its model: the verdict, the first wrong answer
//! and its explanation, and then the evidence that was asked for.

use quorate_checker::{
    Options, Verdict, Violation, check, check_each, longest_valid_prefix, minimize,
};
use quorate_history::{Certificate, History};

use crate::certificate_files::Proof;
use crate::counterexample_report::Counterexample;
use crate::explain_violation::Explanation;
use crate::find_and_verify_evidence::{self, Evidence};
use crate::judgement::{Judgement, ValidUntil};
use crate::limits::Limits;

/// The evidence that the caller wants besides the verdict and its explanation.
#[derive(Clone, Copy, Default)]
pub(crate) struct WantedEvidence {
    pub(crate) counterexample: bool,
    pub(crate) witness: bool,
    pub(crate) certificate: bool,
}

pub(crate) fn judge(
    judged: &mut Judgement,
    history: &History,
    limits: &Limits<'_>,
    wanted: WantedEvidence,
) {
    let valid_events = limits.phase(|options| {
        let report = check(history, options);
        judged.decide(report.verdict);
        limits.advise(&mut judged.verdict, report.steps > options.steps);
        explain(judged, history, options)
    });
    limits.phase(|options| add_evidence(judged, history, valid_events, wanted, options));
}

/// Explains the first wrong answer, and returns the number of events before it, if that is found
/// out.
pub(crate) fn explain(
    judged: &mut Judgement,
    history: &History,
    options: &Options<'_>,
) -> Option<usize> {
    let (mut valid_events, mut suspects) = (None, Vec::new());
    if let Verdict::Invalid(violation) = &mut judged.verdict
        && let Some(prefix) = longest_valid_prefix(history, violation, options)
    {
        judged.valid_until = ValidUntil::of(history, prefix.valid_events);
        (*violation, valid_events) = (prefix.violation, Some(prefix.valid_events));
        suspects = prefix.suspects;
    }
    // All guarantees together may take no more time than the check as a whole.
    if !options.is_out_of_time() {
        judged.each = check_each(history, &judged.verdict, options);
    }
    if let Verdict::Invalid(violation) = &judged.verdict {
        let wrong = judged.valid_until.as_ref().map(|until| until.operation);
        judged.explanation = Some(Explanation::new(history, violation, wrong, &suspects, options));
    }
    valid_events
}

pub(crate) fn add_evidence(
    judged: &mut Judgement,
    history: &History,
    valid_events: Option<usize>,
    wanted: WantedEvidence,
    options: &Options<'_>,
) {
    // The first wrong answer is refuted by the events before it.
    let valid_events = valid_events.filter(|_| wanted.counterexample || wanted.certificate);
    let beginning = valid_events.map(|events| history.beginning(events + 1));
    let beginning = beginning.as_ref().unwrap_or(history);
    if let (Verdict::Invalid(violation), true) = (&judged.verdict, wanted.counterexample) {
        let found = reduced(beginning, violation, &judged.verdict, options);
        judged.counterexample = Some(Counterexample::new(beginning, history.operations(), found));
    }
    if wanted.certificate || wanted.witness && judged.is_valid() {
        let certificate =
            find_and_verify_evidence::find(beginning, history, &judged.verdict, options)
                .map(|it| it.certificate);
        if let (Some(Certificate::Valid { order }), true) = (&certificate, wanted.witness) {
            judged.witness = Some(order.clone());
        }
        judged.proof = certificate.filter(|_| wanted.certificate).map(|certificate| Proof {
            consistency: None,
            from: None,
            certificate,
        });
    }
}

/// The few operations that refute a history. Usually the verifier finds a contradiction, which is
/// much faster than repeated checks of the history.
fn reduced(
    history: &History,
    violation: &Violation,
    verdict: &Verdict,
    options: &Options<'_>,
) -> quorate_checker::Counterexample {
    match find_and_verify_evidence::find(history, history, verdict, options) {
        Some(Evidence {
            certificate: Certificate::Invalid { operations },
            is_minimal: minimal,
        }) => quorate_checker::Counterexample { operations, minimal, given_revisions: false },
        _ => minimize(history, violation, options),
    }
}
