//! Judges a history in memory at a consistency level. One pass of the checker gives the verdict,
//! the anomalies and the evidence.

use quorate_base::Error;
use quorate_checker::{Guarantee, Options, Verdict, isolation, longest_valid_prefix};
use quorate_history::{Certificate, Consistency, History, OperationId, WorkloadKind};

use crate::anomaly_report::Levels;
use crate::by_model::{self, WantedEvidence};
use crate::counterexample_report::Counterexample;
use crate::explain_violation::Explanation;
use crate::find_and_verify_evidence::{self, Evidence};
use crate::judgement::{Diagnosis, Support, ValidUntil};
use crate::limits::Limits;
use crate::verdict_scope::Scope;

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
    scope: &Scope,
    history: &History,
    level: Consistency,
    limits: &Limits<'_>,
    wanted: WantedEvidence,
) -> (Diagnosis, Support) {
    let (mut found, verdict) = limits.phase(|options| {
        let found = isolation::check(history, level, options);
        let mut verdict = scope.decide(found.report.verdict.clone());
        limits.advise(&mut verdict, found.report.steps > options.steps);
        (found, verdict)
    });
    // Every level holds for a history in which nothing was observed, and that says nothing.
    if found.report.verdict == Verdict::Valid && verdict != Verdict::Valid {
        return (verdict.into(), Support::default());
    }
    let (level, certificate) = (found.level, found.certificate.take());
    let class = found.anomalies.first().map(isolation::Anomaly::class);
    let levels = Levels::new(history, found);
    // For single operations, the JSON also has the values that the wrong read could have returned.
    let is_of_model = levels.lacks_example()
        || matches!(&verdict, Verdict::Invalid(it) if it.guarantee == Guarantee::Linearizability);
    let (diagnosis, valid_events) = limits.phase(|options| match is_of_model {
        true => by_model::diagnose(history, verdict, class, options),
        false => (Diagnosis { class, ..diagnose(history, verdict, level, &levels, options) }, None),
    });
    let verdict = &diagnosis.verdict;
    let support = limits.phase(|options| match certificate {
        _ if levels.lacks_example() => {
            by_model::support(history, verdict, valid_events, wanted, options)
        }
        Some(Certificate::Invalid { operations })
            if wanted.certificate || wanted.counterexample =>
        {
            let (subset, certificate) =
                refute(history, verdict, level, operations, wanted, options);
            let counterexample = wanted
                .counterexample
                .then(|| Counterexample::new(history, scope.operations, subset));
            wanted.select(counterexample, certificate, Some(level))
        }
        certificate => wanted.select(None, certificate, Some(level)),
    });
    (Diagnosis { levels: Some(levels), ..diagnosis }, support)
}

/// Explains a verdict by its first anomaly.
fn diagnose(
    history: &History,
    verdict: Verdict,
    level: Consistency,
    levels: &Levels,
    options: &Options<'_>,
) -> Diagnosis {
    let prefix = match &verdict {
        Verdict::Invalid(violation)
            if level.is_strict() && history.operations() <= MAX_OPERATIONS_FOR_VALID_PREFIX =>
        {
            longest_valid_prefix(history, violation, options)
        }
        _ => None,
    };
    Diagnosis {
        explanation: levels.report.anomalies.first().map(|it| Explanation::of_anomaly(history, it)),
        valid_until: prefix.and_then(|prefix| ValidUntil::of(history, prefix.valid_events)),
        ..verdict.into()
    }
}

/// Reduces the checker's `operations`, and has the verifier accept them if it can.
fn refute(
    history: &History,
    verdict: &Verdict,
    level: Consistency,
    operations: Vec<OperationId>,
    wanted: WantedEvidence,
    options: &Options<'_>,
) -> (quorate_checker::Counterexample, Option<Certificate>) {
    let found = find_and_verify_evidence::find_at(
        history,
        level,
        &operations,
        wanted.counterexample,
        options,
    )
    .or_else(|| {
        level
            .is_strict()
            .then(|| find_and_verify_evidence::find(history, history, verdict, options))?
    });
    let (operations, minimal) = match &found {
        Some(Evidence { certificate: Certificate::Invalid { operations }, is_minimal }) => {
            (operations.clone(), *is_minimal)
        }
        _ => (operations, false),
    };
    let subset = quorate_checker::Counterexample { operations, minimal, given_revisions: false };
    (subset, found.map(|found| found.certificate))
}
