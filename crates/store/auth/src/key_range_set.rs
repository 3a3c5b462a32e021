//! A set of keys as merged ranges. One lookup decides whether it covers a range, even if that takes
//! several permissions.

use bytes::Bytes;

/// The half-open range `start..end`, unbounded if `end` is `None`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Span {
    start: Bytes,
    end: Option<Bytes>,
}

/// A set of keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct KeySet {
    /// Sorted ranges that neither overlap nor touch.
    spans: Vec<Span>,
}

impl Span {
    /// An empty `range_end` means one key, a zero byte no upper bound, and any other a half-open
    /// range.
    fn new(key: &Bytes, range_end: &Bytes) -> Span {
        let end = match range_end.as_ref() {
            [] => Some([key.as_ref(), &[0]].concat().into()),
            [0] => None,
            _ => Some(range_end.clone()),
        };
        Span { start: key.clone(), end }
    }
}

impl KeySet {
    /// The union of ranges, each given as `(key, range_end)`.
    pub(crate) fn of<'a>(ranges: impl Iterator<Item = (&'a Bytes, &'a Bytes)>) -> KeySet {
        let mut all: Vec<Span> = ranges.map(|(key, end)| Span::new(key, end)).collect();
        all.sort_unstable_by(|one, other| one.start.cmp(&other.start));
        let mut spans: Vec<Span> = Vec::with_capacity(all.len());
        for span in all {
            match spans.last_mut() {
                Some(last) if last.end.as_ref().is_none_or(|end| span.start <= *end) => {
                    last.end = match (last.end.take(), span.end) {
                        (Some(one), Some(other)) => Some(one.max(other)),
                        _ => None,
                    };
                }
                _ => spans.push(span),
            }
        }
        KeySet { spans }
    }

    /// Whether all keys of a range are in the set.
    pub(crate) fn covers(&self, key: &[u8], range_end: &[u8]) -> bool {
        let after = self.spans.partition_point(|span| span.start <= key);
        let Some(span) = after.checked_sub(1).map(|index| &self.spans[index]) else { return false };
        match (&span.end, range_end) {
            (None, _) => true,
            (Some(_), [0]) => false,
            (Some(end), []) => key < end,
            (Some(end), range_end) => key < end && range_end <= end,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn set(ranges: &[(&'static str, &'static str)]) -> KeySet {
        let ranges: Vec<(Bytes, Bytes)> =
            ranges.iter().map(|(key, end)| ((*key).into(), (*end).into())).collect();
        KeySet::of(ranges.iter().map(|(key, end)| (key, end)))
    }

    #[test]
    fn several_permissions_cover_a_range_together() {
        let keys = set(&[("c", "e"), ("a", "c"), ("x", "")]);
        assert!(keys.covers(b"a", b"e"));
        assert!(keys.covers(b"b", b""));
        assert!(keys.covers(b"x", b""));
        assert!(keys.covers(b"x", b"x\0"));
        for (key, end) in [("a", "e\0"), ("e", ""), ("x", "x\0\0"), ("x", "y"), ("", "b")] {
            assert!(!keys.covers(key.as_bytes(), end.as_bytes()), "{key:?} to {end:?}");
        }
    }

    /// Etcd took the end of a watch from a key on for that of one key (GHSA-xg4h-6gfc-h4m8).
    #[test]
    fn a_permission_for_one_key_does_not_cover_the_keys_behind_it() {
        let keys = set(&[("k", "")]);
        assert!(keys.covers(b"k", b""));
        assert!(!keys.covers(b"k", b"\0"));
        let keys = set(&[("k", "\0")]);
        assert!(keys.covers(b"k", b"\0") && keys.covers(b"z", b"\0"));
        assert!(!keys.covers(b"\0", b"\0"));
    }
}
