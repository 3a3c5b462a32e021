//! A judgement as the fields of a line of `quorate check --format json`.

use quorate_checker::Verdict;
use quorate_history::{Effect, Model, OperationId, Remarks};
use serde::{Serialize, Serializer};

use crate::anomaly_report::Levels;
use crate::explain_violation::{self, Explanation};
use crate::guarantee_report;
use crate::judgement::{Judgement, ValidUntil};

impl Serialize for Judgement {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        Fields::new(self).serialize(serializer)
    }
}

/// `docs/formats.md` describes these fields.
#[derive(Serialize)]
struct Fields<'a> {
    verdict: &'static str,
    model: Option<Model>,
    #[serde(skip_serializing_if = "Option::is_none")]
    workload: Option<&'static str>,
    operations: u64,
    #[serde(skip_serializing_if = "<[_]>::is_empty")]
    not_judged: &'a [String],
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    guarantee: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    valid_until: Option<&'a ValidUntil>,
    #[serde(skip_serializing_if = "Option::is_none")]
    explanation: Option<explain_violation::Json<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    counterexample: Option<&'a [OperationId]>,
    /// False if a smaller counterexample may exist.
    #[serde(skip_serializing_if = "Option::is_none")]
    minimal: Option<bool>,
    /// True if the counterexample also needs the revisions of all other writes.
    #[serde(skip_serializing_if = "Option::is_none")]
    given_revisions: Option<bool>,
    #[serde(skip_serializing_if = "Option::is_none")]
    witness: Option<&'a [Effect]>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    guarantees: Vec<guarantee_report::GuaranteeVerdict>,
    #[serde(flatten)]
    levels: Option<&'a Levels>,
    #[serde(flatten)]
    remarks: &'a Remarks,
}

impl<'a> Fields<'a> {
    fn new(judged: &'a Judgement) -> Self {
        let (reason, guarantee) = match &judged.diagnosis.verdict {
            Verdict::Valid => (None, None),
            Verdict::Unknown { reason } => (Some(reason.clone()), None),
            Verdict::Invalid(it) => (Some(it.message.clone()), Some(it.guarantee.to_string())),
        };
        Self {
            verdict: judged.diagnosis.verdict.name(),
            model: judged.scope.model,
            workload: judged.scope.coverage.workload.map(|it| it.name()),
            not_judged: &judged.scope.coverage.not_judged,
            operations: judged.scope.operations as u64,
            reason,
            guarantee,
            valid_until: judged.diagnosis.valid_until.as_ref(),
            explanation: judged.diagnosis.explanation.as_ref().map(Explanation::to_json),
            counterexample: judged.counterexample(),
            minimal: judged.support.counterexample.as_ref().map(|it| it.minimal).filter(|it| !it),
            given_revisions: judged
                .support
                .counterexample
                .as_ref()
                .map(|it| it.given_revisions)
                .filter(|it| *it),
            witness: judged.support.witness.as_deref(),
            guarantees: judged
                .diagnosis
                .guarantees
                .each
                .iter()
                .map(guarantee_report::GuaranteeVerdict::new)
                .collect(),
            levels: judged.diagnosis.levels.as_ref(),
            remarks: &judged.scope.remarks,
        }
    }
}
