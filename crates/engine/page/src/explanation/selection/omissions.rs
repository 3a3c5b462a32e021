//! What the twin did, and the failing run did not.

use std::collections::BTreeSet;

use super::evidence::{Evidence, Steps, TwinEvidence, few_of_each_kind};
use super::faults;
use super::named_value::NamedValue;
use super::turns::{Priority, by_priority};
use crate::explanation::observation::{Category, Observation};

const MAX_STEPS: usize = 4;

/// The twin's steps, the most telling first.
pub(super) fn choose<'a>(evidence: &Evidence<'a>, values: &[NamedValue]) -> Steps<'a> {
    let Some(twin) = evidence.twin else { return Vec::new() };
    let own = own_work(evidence, twin);
    let ranked = by_priority([
        (Priority::Normal, mentions_of_subject(twin, values, &own)),
        // The step that the fault has prevented is most often the one that is missing.
        (Priority::High, uninterrupted_work(evidence, &own)),
        (Priority::Low, without_counterpart(twin, &own)),
        (Priority::Low, Vec::from_iter(answered_request(evidence, twin))),
    ]);
    let mut steps = Vec::from_iter(few_of_each_kind(ranked, 1).take(2 * MAX_STEPS));
    // What others see of a node comes before what it does by itself.
    steps.sort_by_key(|it| !matches!(it.category, Category::Request | Category::Operation));
    steps.truncate(MAX_STEPS);
    steps
}

/// The twin's work after the runs have parted. A node that the fault has not reached yet does the
/// same in both, at the same time.
fn own_work<'a>(evidence: &Evidence<'a>, twin: TwinEvidence<'a>) -> Steps<'a> {
    let failing =
        BTreeSet::from_iter(evidence.steps.iter().map(|it| (it.time, it.identity(), &it.answer)));
    twin.steps
        .iter()
        .filter(|it| !twin.shares(it) && evidence.is_work(it))
        .filter(|it| !failing.contains(&(it.time, it.identity(), &it.answer)))
        .collect()
}

/// What becomes of the failure's first value.
fn mentions_of_subject<'a>(
    twin: TwinEvidence<'a>,
    values: &[NamedValue],
    own: &[&Observation],
) -> Steps<'a> {
    let Some(subject) = values.first() else { return Vec::new() };
    // It takes all steps of a kind to tell a value from a constant.
    let mut steps = subject.mentions(&Vec::from_iter(twin.steps));
    steps.retain(|step| own.binary_search_by_key(&step.position, |it| it.position).is_ok());
    steps.truncate(MAX_STEPS / 2);
    steps
}

/// How the work goes on that the deciding fault has interrupted.
fn uninterrupted_work<'a>(evidence: &Evidence<'_>, own: &[&'a Observation]) -> Steps<'a> {
    let Some(fault) = evidence.deciding_fault() else { return Vec::new() };
    faults::work_of_affected(evidence, fault, own.iter().copied())
}

fn without_counterpart<'a>(twin: TwinEvidence<'_>, own: &[&'a Observation]) -> Steps<'a> {
    let mut steps = Vec::from_iter(own.iter().copied().filter(|it| twin.alone_has(it)));
    steps.sort_by_key(|it| it.category);
    steps
}

/// The last request that both runs have sent, and whose answer the fault has cut off.
fn answered_request<'a>(
    evidence: &Evidence<'_>,
    twin: TwinEvidence<'a>,
) -> Option<&'a Observation> {
    twin.steps.iter().rfind(|it| twin.shares(it) && twin.alone_has(it) && !evidence.is_echo(it))
}
