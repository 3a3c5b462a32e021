//! What the twin did, and the failing run did not.

use super::evidence::{Evidence, Steps, few_of_each_kind, in_turns};
use super::{faults, values};

const MAX_STEPS: usize = 4;

/// The twin's steps, the most telling first: how the struck nodes go on, what becomes of the
/// failure's values, and the kinds of steps that the failing run has no more.
pub(crate) fn choose<'a>(evidence: &Evidence<'a>) -> Steps<'a> {
    let Some(twin) = evidence.twin else { return Vec::new() };
    let all = Vec::from_iter(twin.steps);
    let struck = evidence.deciding_fault().map(|it| faults::struck_by(evidence, it));
    let struck = struck.unwrap_or_default();
    let is_own = |position| position >= twin.shared || twin.only_passing.contains(&position);

    let next = twin.steps.iter().filter(|it| is_own(it.position) && it.involves(&struck));
    let mentions = values::of_failure(evidence).first().map(|value| value.mentions(&all));
    let mentions = mentions.into_iter().flatten().filter(|it| is_own(it.position));
    let missing = twin.steps.iter().filter(|it| twin.only_passing.contains(&it.position));
    let steps = in_turns([faults::varied(next), mentions.collect(), faults::varied(missing)]);
    few_of_each_kind(steps, 1).take(MAX_STEPS).collect()
}
