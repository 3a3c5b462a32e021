//! Maelstrom's `pn-counter` and `g-counter`: each final read is the sum of the acknowledged adds and
//! of some of those whose outcome is unknown.

use std::collections::BTreeMap;

use super::{Call, Checked, invalid, misfit, pass, unknown};
use crate::anomaly_class::AnomalyClass;
use crate::budget::Budget;
use crate::verdict::Guarantee;

/// A message lists this many ranges of possible sums.
const MAX_RANGES_SHOWN: usize = 4;

/// The lowest and the highest of some consecutive numbers.
type Range = (i128, i128);

pub(super) fn check(calls: &[Call<'_>], budget: &mut Budget<'_>) -> Checked {
    let reads: Vec<_> = calls.iter().filter(|it| it.is_final_read() && it.got.is_some()).collect();
    let (Some(first), Some(end)) = (reads.first(), reads.iter().map(|it| it.completed()).max())
    else {
        return Err(unknown(
            "nothing was observed: no final read (:final? true) of the counter was answered",
        ));
    };
    let (mut certain, mut optional) = (0, BTreeMap::<i128, i128>::new());
    for add in calls.iter().filter(|call| !call.has_failed() && call.invoked() <= end) {
        pass(budget)?;
        let Some(delta) = add.given else { continue };
        let delta = i128::from(delta.parse::<i64>().map_err(|_| misfit(add.operation))?);
        if add.completed() < first.invoked() {
            certain += delta;
        } else {
            *optional.entry(delta).or_default() += 1;
        }
    }
    let sums = possible_sums(certain, &optional, budget)?;
    let is_possible = |sum: i128| {
        sums.get(sums.partition_point(|(_, high)| *high < sum)).is_some_and(|(low, _)| *low <= sum)
    };
    let mut wrong = reads
        .iter()
        .filter(|read| !read.got.and_then(|it| it.parse().ok()).is_some_and(is_possible));
    let Some(read) = wrong.next() else { return Ok(()) };
    let others = match optional.values().sum::<i128>() {
        0 => String::new(),
        count => format!(", and with some of the {count} others to {}", in_words(&sums)),
    };
    let message = format!(
        "the final read of client {}, {read}, returned {}, but the acknowledged adds sum to {certain}{others} ({} of {} final reads wrong)",
        read.operation.client,
        read.got.unwrap_or_default(),
        1 + wrong.count(),
        reads.len()
    );
    Err(invalid(Guarantee::Convergence, AnomalyClass::WrongTotal, message, &[read]))
}

/// The sums of `certain` and any of the `optional` deltas, each of which comes with its count, as
/// sorted ranges. Small deltas fill few ranges; large ones may need more steps than the budget has.
fn possible_sums(
    certain: i128,
    optional: &BTreeMap<i128, i128>,
    budget: &mut Budget<'_>,
) -> Checked<Vec<Range>> {
    let mut sums = vec![(certain, certain)];
    let mut smallest_first: Vec<_> = optional.iter().collect();
    smallest_first.sort_by_key(|(delta, _)| delta.abs());
    for (delta, count) in smallest_first {
        // Batches of 1, 2, 4, … and the rest add up to every number up to the count.
        let (mut left, mut batch) = (*count, 1);
        while left > 0 {
            budget.spend(sums.len() as u64).map_err(|limit| unknown(limit.to_string()))?;
            let shift = delta * batch.min(left);
            let shifted: Vec<_> =
                sums.iter().map(|(low, high)| (low + shift, high + shift)).collect();
            sums.extend(shifted);
            sums.sort();
            sums.dedup_by(|next, kept| {
                let touches = next.0 <= kept.1 + 1;
                if touches {
                    kept.1 = kept.1.max(next.1);
                }
                touches
            });
            (left, batch) = (left - batch, 2 * batch);
        }
    }
    Ok(sums)
}

fn in_words(sums: &[Range]) -> String {
    let range = |(low, high): &Range| {
        if low == high { low.to_string() } else { format!("{low}..{high}") }
    };
    let shown: Vec<_> = sums.iter().take(MAX_RANGES_SHOWN).map(range).collect();
    shown.join(" or ") + if sums.len() > MAX_RANGES_SHOWN { " or …" } else { "" }
}
