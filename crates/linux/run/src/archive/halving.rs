//! Finds which of many changes a run can bear, with few trials.

use std::collections::VecDeque;

/// Offers each group to `accept`, and then the halves of those that it refuses, for at most
/// `max_trials` times. Returns what it has not accepted.
pub(super) fn accept_most<'a, T>(
    groups: impl IntoIterator<Item = &'a [T]>,
    max_trials: usize,
    mut accept: impl FnMut(&[T]) -> bool,
) -> Vec<&'a T> {
    let mut groups = VecDeque::from_iter(groups.into_iter().filter(|it| !it.is_empty()));
    let mut refused = Vec::new();
    for _ in 0..max_trials {
        let Some(group) = groups.pop_front() else { break };
        match group {
            _ if accept(group) => {}
            [only] => refused.push(only),
            _ => groups.extend(group.chunks(group.len().div_ceil(2))),
        }
    }
    refused.extend(groups.into_iter().flatten());
    refused
}
