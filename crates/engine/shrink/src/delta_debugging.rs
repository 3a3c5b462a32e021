//! Delta debugging: reduces a failing list until no single item can be removed.

use std::ops::Range;

/// Takes away as much of `items` as it can while `fails` says that the rest still fails.
///
/// It first tries to remove everything at once, then one half and then the other, each in the same
/// way. Where few items of many matter, that takes about two tests for each halving that leads to
/// one of them. At last it tries single items again, since one may have been needed only beside
/// others that are now removed.
pub fn minimize<T: Clone>(items: &[T], mut fails: impl FnMut(&[T]) -> bool) -> Vec<T> {
    let mut kept = items.to_vec();
    remove(&mut kept, 0..items.len(), false, &mut fails);
    let mut before = items.len();
    while kept.len() > 1 && kept.len() < before {
        before = kept.len();
        for at in (0..before).rev() {
            remove(&mut kept, at..at + 1, false, &mut fails);
        }
    }
    kept
}

/// Removes as much as it can from a part of the kept items, and returns whether it removed the
/// whole part. If some of the part is known to be `needed`, it does not try to remove all of it
/// again.
fn remove<T: Clone>(
    kept: &mut Vec<T>,
    part: Range<usize>,
    needed: bool,
    fails: &mut impl FnMut(&[T]) -> bool,
) -> bool {
    if part.is_empty() {
        return true;
    }
    if !needed {
        let rest = [&kept[..part.start], &kept[part.end..]].concat();
        if fails(&rest) {
            *kept = rest;
            return true;
        }
    }
    if part.len() > 1 {
        let middle = part.start + part.len() / 2;
        // The second half comes first, so that the first half keeps its indexes. If all of it is
        // removed, some of the first half is needed: removing both has just failed.
        let went = remove(kept, middle..part.end, false, fails);
        remove(kept, part.start..middle, went, fails);
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn minimize_keeps_only_the_needed_items() {
        for needed in [vec![], vec![0], vec![99], vec![13, 14], vec![3, 50, 97]] {
            let items: Vec<u32> = (0..100).collect();
            let mut tests = 0;
            let kept = minimize(&items, |part| {
                tests += 1;
                needed.iter().all(|item| part.contains(item))
            });
            assert_eq!(kept, needed);
            assert!(tests < 60, "{tests} tests for {needed:?}");
        }
    }

    #[test]
    fn no_item_can_go_when_all_are_needed_and_a_short_budget_keeps_the_rest() {
        let items = [1, 2, 3];
        assert_eq!(minimize(&items, |part| part.len() == 3), items);
        let mut budget = 2;
        let kept = minimize(&[1, 2, 3, 4], |_| {
            budget -= 1;
            budget == 0
        });
        assert_eq!(kept.len(), 2);
    }
}
