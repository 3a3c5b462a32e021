//! Finds an answer to a range that contradicts itself.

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

#[cfg(test)]
mod tests {
    use quorate_history::{KeyValue, Revision, Sort};

    use super::*;

    fn answer(keys: &[&str], count: u64, more: bool) -> RangeResponse {
        let kvs = keys.iter().map(|&key| KeyValue { key: key.into(), ..KeyValue::default() });
        RangeResponse { kvs: Some(kvs.collect()), count: Some(count), more: Some(more) }
    }

    #[test]
    fn a_count_comes_without_keys() {
        let range = Range { count_only: true, ..Range::default() };
        assert!(!is_impossible(&range, &answer(&[], 1, false)));
        assert!(is_impossible(&range, &answer(&["a"], 1, false)));
    }

    #[test]
    fn keys_ascend_unless_the_request_has_another_order() {
        let sorted =
            |target, order| Range { sort: Some(Sort { target, order }), ..Range::default() };
        let descending = answer(&["b", "a"], 2, false);
        assert!(is_impossible(&Range::default(), &answer(&["a", "a"], 2, false)));
        assert!(is_impossible(&Range::default(), &descending));
        assert!(is_impossible(&sorted(SortTarget::Key, SortOrder::Ascend), &descending));
        assert!(!is_impossible(&sorted(SortTarget::Key, SortOrder::Descend), &descending));
        assert!(!is_impossible(&sorted(SortTarget::Value, SortOrder::Ascend), &descending));
    }

    #[test]
    fn all_counted_keys_are_shown_up_to_the_limit() {
        let range = Range { limit: 2, ..Range::default() };
        assert!(!is_impossible(&range, &answer(&["a", "b"], 3, true)));
        assert!(is_impossible(&range, &answer(&["a"], 3, true)));
        assert!(is_impossible(&range, &answer(&["a", "b", "c"], 3, false)));
    }

    #[test]
    fn more_says_whether_the_limit_left_keys_out() {
        let range = Range { limit: 1, ..Range::default() };
        assert!(!is_impossible(&range, &answer(&["a"], 1, false)));
        assert!(is_impossible(&range, &answer(&["a"], 1, true)));
        assert!(is_impossible(&range, &answer(&["a"], 2, false)));
    }

    #[test]
    fn a_bound_on_revisions_may_hide_counted_keys_but_adds_none() {
        let range = Range { min_mod: Some(Revision(5)), ..Range::default() };
        assert!(!is_impossible(&range, &answer(&["a"], 2, false)));
        assert!(!is_impossible(&range, &answer(&["a", "b"], 2, false)));
        assert!(is_impossible(&range, &answer(&["a", "b"], 1, false)));
    }

    #[test]
    fn a_field_that_was_not_recorded_contradicts_nothing() {
        let range = Range { limit: 1, ..Range::default() };
        let whole = || answer(&["a"], 2, true);
        assert!(!is_impossible(&range, &RangeResponse { kvs: None, ..whole() }));
        assert!(!is_impossible(&range, &RangeResponse { count: None, ..whole() }));
        assert!(!is_impossible(&range, &RangeResponse { more: None, ..whole() }));
    }
}
