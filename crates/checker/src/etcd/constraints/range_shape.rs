//! Finds an answer to a range that contradicts itself. It is wrong whatever the store held, so the
//! search need not try other writers.

use quorate_history::{Range, RangeResponse, SortOrder, SortTarget};

/// Whether no state of the store gives an answer with these keys, this count and this `more`.
pub(crate) fn is_impossible(range: &Range, answer: &RangeResponse) -> bool {
    let Some(kvs) = &answer.kvs else { return false };
    if range.count_only {
        return !kvs.is_empty();
    }
    let ascends = range
        .sort
        .is_none_or(|sort| sort.target == SortTarget::Key && sort.order == SortOrder::Ascend);
    if ascends && !kvs.is_sorted_by(|first, second| first.key < second.key) {
        return true;
    }
    let Some(count) = answer.count else { return false };
    let shown = kvs.len() as u64;
    let allowed = if range.limit == 0 { count } else { count.min(range.limit) };
    // The count includes the keys that bounds on revisions leave out.
    let bounds = [range.min_mod, range.max_mod, range.min_create, range.max_create];
    if bounds.iter().any(Option::is_some) {
        return shown > allowed;
    }
    shown != allowed || answer.more.is_some_and(|more| more != (shown < count))
}
