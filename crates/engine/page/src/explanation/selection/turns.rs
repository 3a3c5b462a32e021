//! Merges lists of steps by letting them take turns.
//!
//! Steps of different lists have no common measure, so they get no scores. Turns make sure that even
//! a short report has the first step of most lists.

use std::collections::BTreeSet;

use super::evidence::Steps;

/// A list's share of each round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Priority {
    /// Two turns. The second follows those of the normal lists.
    High,
    /// One turn.
    Normal,
    /// One turn, at the end of the round.
    Low,
}

/// Whose turn it is in each pass of a round over the lists.
const PASSES: [&[Priority]; 3] =
    [&[Priority::High, Priority::Normal], &[Priority::High], &[Priority::Low]];

/// In its turn, a list adds its first step that no other has added.
pub(super) fn by_priority<'a>(lists: impl IntoIterator<Item = (Priority, Steps<'a>)>) -> Steps<'a> {
    let mut lists =
        Vec::from_iter(lists.into_iter().map(|(priority, steps)| (priority, steps.into_iter())));
    let mut seen = BTreeSet::new();
    let mut merged = Vec::new();
    while lists.iter().any(|(_, rest)| rest.len() > 0) {
        for pass in PASSES {
            for (_, rest) in lists.iter_mut().filter(|(priority, _)| pass.contains(priority)) {
                merged.extend(rest.find(|step| seen.insert(step.position)));
            }
        }
    }
    merged
}

/// Merges lists that matter equally.
pub(super) fn in_turns<'a>(lists: impl IntoIterator<Item = Steps<'a>>) -> Steps<'a> {
    by_priority(lists.into_iter().map(|steps| (Priority::Normal, steps)))
}
