//! What the twin did, and the failing run did not.

use std::collections::BTreeSet;

use super::evidence::{Evidence, Steps, few_of_each_kind, in_turns};
use super::{faults, values};
use crate::explanation::observation::{Category, Observation};

const MAX_STEPS: usize = 4;

/// The twin's steps, the most telling first: what becomes of the failure's values, how the work goes
/// on that the fault has interrupted, and the kinds of steps that the failing run has no more.
pub(crate) fn choose<'a>(evidence: &Evidence<'a>) -> Steps<'a> {
    let Some(twin) = evidence.twin else { return Vec::new() };
    let ours =
        BTreeSet::from_iter(evidence.steps.iter().map(|it| (it.time, it.identity(), &it.answer)));
    let is_own = |step: &&Observation| {
        step.position >= twin.shared
            && !ours.contains(&(step.time, step.identity(), &step.answer))
            && !evidence.repeats_an_operation(step)
            && !evidence.is_periodic(step)
            && !step.is_between_replicas
    };
    let own = || twin.steps.iter().filter(is_own);

    let all = Vec::from_iter(twin.steps);
    let mentions = values::of_failure(evidence).first().map(|value| value.mentions(&all));
    let mentions = mentions.into_iter().flatten().filter(is_own).take(MAX_STEPS / 2);
    let work = evidence.deciding_fault().map(|it| faults::work_of_affected(evidence, it, own()));
    let work = work.unwrap_or_default();
    let mut missing = Vec::from_iter(own().filter(|it| twin.only_passing.contains(&it.position)));
    // The answer that the twin got to a request which the fault has cut off.
    let earlier = twin
        .steps
        .iter()
        .rev()
        .filter(|it| it.position < twin.shared && !evidence.repeats_an_operation(it));
    let answered = earlier
        .filter(|it| twin.only_passing.contains(&it.position) && !it.is_between_replicas)
        .take(1);
    missing.sort_by_key(|it| it.category);
    let steps = in_turns([mentions.collect(), work.clone(), work, missing, answered.collect()]);
    let mut steps = Vec::from_iter(few_of_each_kind(steps, 1).take(2 * MAX_STEPS));
    // What others see of a node comes before what it does by itself.
    steps.sort_by_key(|it| !matches!(it.category, Category::Request | Category::Operation));
    steps.truncate(MAX_STEPS);
    steps
}
