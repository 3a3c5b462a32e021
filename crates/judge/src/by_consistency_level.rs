//! Judges a history in memory at a consistency level. One pass of the checker gives the verdict,
//! the anomalies and the evidence.

use quorate_checker::{Guarantee, Options, Verdict, isolation, longest_valid_prefix};
use quorate_history::{Certificate, Consistency, History, WorkloadKind};

use crate::anomaly_report::Levels;
use crate::by_model::{self, WantedEvidence};
use crate::certificate_files::Proof;
use crate::counterexample_report::Counterexample;
use crate::error::Error;
use crate::explain_violation::Explanation;
use crate::find_and_verify_evidence::{self, Evidence};
use crate::judgement::{Judgement, ValidUntil};
use crate::limits::Limits;

/// Finding the valid prefix takes many further checks, and an anomaly is clear without it. So
/// longer histories skip it.
const MAX_OPERATIONS_FOR_VALID_PREFIX: usize = 2_000;

/// The level at which the history `name` is judged; `None` if the guarantees of its model decide.
pub(crate) fn choose(
    name: &str,
    history: &History,
    requested: Option<Consistency>,
) -> Result<Option<Consistency>, Error> {
    use WorkloadKind::{CasRegister, Counter, FifoQueue, Mutex, Set};
    if isolation::applies_to(history) {
        let level = requested.or(history.header().consistency()).unwrap_or_default();
        let is_usual = level.is_strict() && history.header().has_real_time();
        return Ok((!is_usual || isolation::has_transactions(history)).then_some(level));
    }
    let workload = history.header().workload();
    let is_linearizable =
        matches!(workload, None | Some(CasRegister | Counter | FifoQueue | Mutex | Set));
    let Some(level) = requested.filter(|level| !(level.is_strict() && is_linearizable)) else {
        return Ok(None);
    };
    let kind = workload.map_or(history.model().name(), WorkloadKind::name);
    Err(Error::with_remedy(
        format!(
            "{name}: {level} is a level of registers, lists and their transactions, and this is a history of {kind}"
        ),
        "leave --consistency out, and it is judged by its own rules",
    ))
}

pub(crate) fn judge(
    judged: &mut Judgement,
    history: &History,
    level: Consistency,
    limits: &Limits<'_>,
    wanted: WantedEvidence,
) {
    let mut found = limits.phase(|options| {
        let found = isolation::check(history, level, options);
        judged.decide(found.report.verdict.clone());
        limits.advise(&mut judged.verdict, found.report.steps > options.steps);
        found
    });
    // Every level holds for a history in which nothing was observed, and that says nothing.
    if found.report.verdict == Verdict::Valid && !judged.is_valid() {
        return;
    }
    let (level, certificate) = (found.level, found.certificate.take());
    let levels = Levels::new(history, found);
    if levels.lacks_example() {
        let valid_events = limits.phase(|options| by_model::explain(judged, history, options));
        limits.phase(|options| {
            by_model::add_evidence(judged, history, valid_events, wanted, options)
        });
    } else {
        judged.explanation =
            levels.report.anomalies.first().map(|it| Explanation::of_anomaly(history, it));
        if matches!(&judged.verdict, Verdict::Invalid(it) if it.guarantee == Guarantee::Linearizability)
        {
            // For single operations, the JSON also has the values that the wrong read could have
            // returned.
            limits.phase(|options| by_model::explain(judged, history, options));
        } else if let Verdict::Invalid(violation) = &judged.verdict
            && level.is_strict()
            && history.operations() <= MAX_OPERATIONS_FOR_VALID_PREFIX
            && let Some(prefix) =
                limits.phase(|options| longest_valid_prefix(history, violation, options))
        {
            judged.valid_until = ValidUntil::of(history, prefix.valid_events);
        }
        if let Some(certificate) = certificate {
            limits.phase(|options| {
                add_evidence(judged, history, level, certificate, wanted, options)
            });
        }
    }
    judged.levels = Some(levels);
}

fn add_evidence(
    judged: &mut Judgement,
    history: &History,
    level: Consistency,
    certificate: Certificate,
    wanted: WantedEvidence,
    options: &Options<'_>,
) {
    let certificate = match &certificate {
        Certificate::Valid { order } => {
            judged.witness = wanted.witness.then(|| order.clone());
            Some(certificate)
        }
        Certificate::Invalid { .. } if !wanted.certificate && !wanted.counterexample => None,
        Certificate::Invalid { operations } => {
            let found = find_and_verify_evidence::find_at(
                history,
                level,
                operations,
                wanted.counterexample,
                options,
            );
            let found = found.or_else(|| {
                level.is_strict().then(|| {
                    find_and_verify_evidence::find(history, history, &judged.verdict, options)
                })?
            });
            let (operations, minimal) = match &found {
                Some(Evidence { certificate: Certificate::Invalid { operations }, is_minimal }) => {
                    (operations.clone(), *is_minimal)
                }
                _ => (operations.clone(), false),
            };
            let subset =
                quorate_checker::Counterexample { operations, minimal, given_revisions: false };
            judged.counterexample = wanted
                .counterexample
                .then(|| Counterexample::new(history, judged.operations, subset));
            found.map(|found| found.certificate)
        }
    };
    let certificate = certificate.filter(|_| wanted.certificate);
    judged.proof =
        certificate.map(|certificate| Proof { consistency: Some(level), from: None, certificate });
}
