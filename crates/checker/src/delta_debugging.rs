//! Delta debugging, which makes counterexamples small.

/// Removes everything that a refutation does not need, first in large chunks and finally one by
/// one, until no single element can be removed (1-minimality; Zeller and Hildebrandt 2002).
pub(crate) fn shrink<T: Clone>(kept: &mut Vec<T>, mut refutes: impl FnMut(&[T]) -> bool) {
    shrink_while(kept, |rest| Some(refutes(rest)));
}

/// Like [`shrink`], but ends as soon as `refutes` answers `None`, since its budget is spent.
pub(crate) fn shrink_while<T: Clone>(
    kept: &mut Vec<T>,
    mut refutes: impl FnMut(&[T]) -> Option<bool>,
) {
    let mut chunk = kept.len().div_ceil(2).max(1);
    loop {
        let before = kept.len();
        let mut from = 0;
        while from < kept.len() {
            let to = kept.len().min(from + chunk);
            let rest = [&kept[..from], &kept[to..]].concat();
            match refutes(&rest) {
                Some(true) => *kept = rest,
                Some(false) => from = to,
                None => return,
            }
        }
        if chunk > 1 {
            chunk = chunk.div_ceil(2).min(kept.len().max(1));
        } else if kept.len() == before {
            return;
        }
    }
}
