//! Judges a history in memory by the guarantees of its model: the verdict, the first wrong answer
//! and its explanation, and then the evidence that was asked for.

use quorate_checker::{
    AnomalyClass, Options, Verdict, VerdictPerGuarantee, Violation, check_and_classify,
    check_each_guarantee, longest_valid_prefix_and_class, minimize,
};
use quorate_history::{Certificate, Consistency, History};

use crate::certificate_files::Proof;
use crate::counterexample_report::Counterexample;
use crate::explain_violation::Explanation;
use crate::find_and_verify_evidence::{self, Evidence};
use crate::judgement::{Diagnosis, Support, ValidUntil};
use crate::limits::Limits;
use crate::verdict_scope::Scope;

/// The evidence that the caller wants besides the verdict and its explanation.
#[derive(Clone, Copy, Default)]
pub(crate) struct WantedEvidence {
    pub(crate) counterexample: bool,
    pub(crate) witness: bool,
    pub(crate) certificate: bool,
}

pub(crate) fn judge(
    scope: &Scope,
    history: &History,
    limits: &Limits<'_>,
    wanted: WantedEvidence,
) -> (Diagnosis, Support) {
    let (diagnosis, valid_events) = limits.phase(|options| {
        let (report, class) = check_and_classify(history, options);
        let mut verdict = scope.decide(report.verdict);
        limits.advise(&mut verdict, report.steps > options.steps);
        diagnose(history, verdict, class, options)
    });
    let verdict = &diagnosis.verdict;
    let support = limits.phase(|options| support(history, verdict, valid_events, wanted, options));
    (diagnosis, support)
}

/// Explains the first wrong answer. Also returns the number of events before it, if that is found
/// out.
pub(crate) fn diagnose(
    history: &History,
    mut verdict: Verdict,
    mut class: Option<AnomalyClass>,
    options: &Options<'_>,
) -> (Diagnosis, Option<usize>) {
    let mut valid_events = None;
    let mut suspects = Vec::new();
    if let Verdict::Invalid(violation) = &mut verdict
        && let Some(class) = &mut class
        && let Some((prefix, first)) =
            longest_valid_prefix_and_class(history, violation, *class, options)
    {
        *class = first;
        *violation = prefix.violation;
        valid_events = Some(prefix.valid_events);
        suspects = prefix.suspects;
    }
    let valid_until = valid_events.and_then(|events| ValidUntil::of(history, events));
    // All guarantees together may take no more time than the check as a whole.
    let guarantees = if options.is_out_of_time() {
        VerdictPerGuarantee::default()
    } else {
        check_each_guarantee(history, &verdict, options)
    };
    let wrong = valid_until.as_ref().map(|until| until.operation);
    let explanation = match &verdict {
        Verdict::Invalid(it) => {
            Some(Explanation::new(history, it, class, wrong, &suspects, options))
        }
        _ => None,
    };
    (Diagnosis { verdict, class, valid_until, explanation, guarantees, levels: None }, valid_events)
}

pub(crate) fn support(
    history: &History,
    verdict: &Verdict,
    valid_events: Option<usize>,
    wanted: WantedEvidence,
    options: &Options<'_>,
) -> Support {
    // The first wrong answer is refuted by the events before it.
    let valid_events = valid_events.filter(|_| wanted.counterexample || wanted.certificate);
    let beginning = valid_events.map(|events| history.beginning(events + 1));
    let beginning = beginning.as_ref().unwrap_or(history);
    let counterexample = match verdict {
        Verdict::Invalid(violation) if wanted.counterexample => {
            let found = reduced(beginning, violation, verdict, options);
            Some(Counterexample::new(beginning, history.operations(), found))
        }
        _ => None,
    };
    let is_needed = wanted.certificate || wanted.witness && *verdict == Verdict::Valid;
    let found =
        is_needed.then(|| find_and_verify_evidence::find(beginning, history, verdict, options));
    wanted.select(counterexample, found.flatten().map(|it| it.certificate), None)
}

impl WantedEvidence {
    /// Takes from a certificate what is wanted.
    pub(crate) fn select(
        self,
        counterexample: Option<Counterexample>,
        certificate: Option<Certificate>,
        consistency: Option<Consistency>,
    ) -> Support {
        let witness = match &certificate {
            Some(Certificate::Valid { order }) if self.witness => Some(order.clone()),
            _ => None,
        };
        let proof = |certificate| Proof { consistency, from: None, certificate };
        Support {
            counterexample,
            witness,
            proof: certificate.filter(|_| self.certificate).map(proof),
        }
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
