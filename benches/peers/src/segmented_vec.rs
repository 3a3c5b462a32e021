//! A vector that grows in fixed-size segments, without moving its items.
//!
//! Both systems store their payloads in it, so that neither pays for copying its log or for unused
//! capacity when a `Vec` doubles.

const SEGMENT_LEN: usize = 1024;

/// A vector in segments of [`SEGMENT_LEN`] items.
#[derive(Debug)]
pub(crate) struct SegmentedVec<T> {
    /// Every segment is full except the last, which is never empty.
    segments: Vec<Vec<T>>,
}

impl<T> SegmentedVec<T> {
    pub(crate) fn new() -> SegmentedVec<T> {
        SegmentedVec { segments: Vec::new() }
    }

    pub(crate) fn len(&self) -> usize {
        self.segments.last().map_or(0, |last| (self.segments.len() - 1) * SEGMENT_LEN + last.len())
    }

    /// Appends one item.
    pub(crate) fn push(&mut self, item: T) {
        match self.segments.last_mut() {
            Some(last) if last.len() < SEGMENT_LEN => last.push(item),
            _ => {
                let mut segment = Vec::with_capacity(SEGMENT_LEN);
                segment.push(item);
                self.segments.push(segment);
            }
        }
    }

    /// Appends all items.
    pub(crate) fn extend(&mut self, items: impl IntoIterator<Item = T>) {
        let mut items = items.into_iter();
        if let Some(last) = self.segments.last_mut() {
            let free_slots = SEGMENT_LEN - last.len();
            last.extend(items.by_ref().take(free_slots));
        }
        while let Some(item) = items.next() {
            let mut segment = Vec::with_capacity(SEGMENT_LEN);
            segment.push(item);
            segment.extend(items.by_ref().take(SEGMENT_LEN - 1));
            self.segments.push(segment);
        }
    }

    pub(crate) fn get(&self, position: usize) -> Option<&T> {
        self.segments.get(position / SEGMENT_LEN)?.get(position % SEGMENT_LEN)
    }

    /// Drops all items from position `len` on, if there are any.
    pub(crate) fn truncate(&mut self, len: usize) {
        if len >= self.len() {
            return;
        }
        self.segments.truncate(len.div_ceil(SEGMENT_LEN));
        if let Some(last) = self.segments.last_mut()
            && !len.is_multiple_of(SEGMENT_LEN)
        {
            last.truncate(len % SEGMENT_LEN);
        }
    }

    /// The items `start..end`, as one slice per segment.
    ///
    /// # Panics
    /// If `end` exceeds the length.
    pub(crate) fn slices(&self, start: usize, end: usize) -> impl Iterator<Item = &[T]> {
        let mut position = start;
        std::iter::from_fn(move || {
            if position >= end {
                return None;
            }
            let (segment, first) = (position / SEGMENT_LEN, position % SEGMENT_LEN);
            let last = SEGMENT_LEN.min(first + end - position);
            position += last - first;
            Some(&self.segments[segment][first..last])
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn behaves_like_a_vec_across_segment_boundaries() {
        let mut list = SegmentedVec::new();
        let mut plain = Vec::new();
        for len in [1, 1023, 1024, 1025, 2048, 3000, 2049, 2048, 2047, 5, 0, 1500] {
            list.truncate(len);
            plain.truncate(len);
            let new: Vec<usize> = (plain.len()..len).map(|position| position * 7 + len).collect();
            let (at_once, one_by_one) = new.split_at(new.len() / 2);
            list.extend(at_once.iter().copied());
            for &item in one_by_one {
                list.push(item);
            }
            plain.extend(new);
            assert_eq!(list.len(), len);
            assert_eq!(list.get(len), None);
            assert_eq!(list.get(len / 2), plain.get(len / 2));
            for (start, end) in [(0, len), (len / 3, len / 2), (len, len), (len / 2, len)] {
                let items: Vec<usize> = list.slices(start, end).flatten().copied().collect();
                assert_eq!(items, plain[start..end], "{start}..{end} of {len}");
            }
        }
    }
}
